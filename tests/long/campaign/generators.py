"""Generates writes. A write's effect and database addressing are chosen independently of how it is sent."""

from dataclasses import replace
from typing import Any

from tests.long.campaign.model import DEFAULT, Batch, Database, Write
from tests.long.campaign.run import Run

__all__ = [
    "CREATE",
    "DELETE",
    "Address",
    "draw_address",
    "draw_batch",
    "draw_use",
    "draw_write",
    "new_batch",
]

#: The statement prefix, and the fields of RUN or BEGIN.
Address = tuple[str, dict[str, Any]]

CREATE = (
    "UNWIND range(1, $nodes) AS i CREATE (n:Item {batch: $batch, number: i, version: 0, text: $text,"
    " title: 'batch' + $batch, at: point({x: $batch, y: i}), key: uuid($batch, i),"
    " embedding: CASE i % 2 WHEN 0 THEN [1.0, toFloat(i)] ELSE vector([1, i], 2, FLOAT32) END})-[:OF]->(n)"
)
#: Each of these increments the version of a batch.
UPDATES = (
    "MATCH (n:Item {batch: $batch}) SET n.version = n.version + 1",
    "MATCH (n:Item {batch: $batch}) WITH collect(n) AS items"
    " FOREACH (n IN items | SET n += {version: n.version + 1})",
    "MATCH (n:Item {batch: $batch}) MERGE (n)-[:OF]->(n) ON MATCH SET n.version = n.version + 1 FINISH",
    "{ MATCH (n:Item {batch: $batch}) RETURN n NEXT WHEN n IS NULL THEN FINISH ELSE SET n.version = n.version + 1 }",
    "CALL campaign.increment($batch)",
)
DELETE = "MATCH (n:Item {batch: $batch}) DETACH DELETE n"
#: A large write takes up to this much, and a database gets no more large writes once it is as large.
LARGE_BYTES = 24 << 20
LARGE_NODES = 20_000


def draw_use(run: Run, name: str) -> Address:
    """Name a database with USE, in a session on ``system`` or, if every node serves that, on the default database."""
    default = run.model.resolve(DEFAULT)
    has_default = default is not None and not default.is_stopped and default.topology is None
    return f"USE {name} ", run.pick([{"db": "system"}, *[{}, {}] * has_default])


def draw_address(run: Run, database: Database) -> Address:
    """Return one of the ways to name a database: by name, by alias or as a constituent; with USE or in the request."""
    names = [database.name, *(a for a, name in run.model.aliases.items() if name == database.name)]
    name = run.pick(names)
    options: list[Address] = [draw_use(run, name)]
    if "." in name:
        options.append((f"USE {name} ", {"db": name.partition(".")[0]}))
    else:
        options.append(("", {"db": name}))
    if name == DEFAULT:
        options.append(("", {}))
    return run.pick(options)


def draw_batch(run: Run, database: Database, *, is_large: bool = False) -> Batch:
    """Return the size of a new batch. A large one has many nodes, or long strings."""
    nodes, characters = database.size()
    if not is_large or nodes > LARGE_NODES or characters > LARGE_BYTES:
        return Batch(run.magnitude(1, 20), run.magnitude(1, 200))
    nodes = run.magnitude(4, LARGE_NODES)
    return Batch(nodes, run.magnitude(LARGE_BYTES // 32, LARGE_BYTES) // nodes)


def new_batch(run: Run, database: Database, batch: Batch, address: Address) -> Write:
    """Return the write that creates a batch."""
    number = run.model.number()
    parameters = {"batch": number, "nodes": batch.nodes, "text": "x" * batch.characters}
    return Write(database, number, None, batch, address[0] + CREATE, parameters, dict(address[1]))


def draw_write(
    run: Run,
    database: Database | None = None,
    address: Address | None = None,
    *,
    is_large: bool = False,
) -> Write:
    """Return a write that creates, updates or deletes a batch. The caller records its outcome."""
    database = database or run.pick(run.model.writable())
    address = address or draw_address(run, database)
    existing = database.known_batches()
    change = run.pick(["create", "create", "update", "update", "delete"])
    if change == "create" or is_large or not existing:
        return new_batch(run, database, draw_batch(run, database, is_large=is_large), address)
    number = run.pick(existing)
    before = existing[number]
    after = replace(before, version=before.version + 1) if change == "update" else None
    query = address[0] + (run.pick(UPDATES) if after else DELETE)
    return Write(database, number, before, after, query, {"batch": number}, dict(address[1]))
