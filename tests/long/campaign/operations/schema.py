"""Indexes and constraints, and searches in them."""

from tests.long.campaign.generators import draw_address, draw_write, new_batch
from tests.long.campaign.model import Batch, Database
from tests.long.campaign.registry import operation
from tests.long.campaign.run import LINEARIZABLE, Finding, Run

from samyama.testing.bolt import BoltConnection

INDEXES = {
    "by_batch": "CREATE INDEX by_batch IF NOT EXISTS FOR (n:Item) ON (n.batch)",
    "by_version": "CREATE INDEX by_version IF NOT EXISTS FOR (n:Item) ON (n.batch, n.version)",
    "by_title": "CREATE TEXT INDEX by_title IF NOT EXISTS FOR (n:Item) ON (n.title)",
    "by_place": "CREATE POINT INDEX by_place IF NOT EXISTS FOR (n:Item) ON (n.at)",
    "words": "CREATE FULLTEXT INDEX words IF NOT EXISTS FOR (n:Item) ON EACH [n.title]",
    "near": "CREATE VECTOR INDEX near IF NOT EXISTS FOR (n:Item) ON n.embedding",
}
CONSTRAINTS = {
    "once": "CREATE CONSTRAINT once IF NOT EXISTS FOR (n:Item) REQUIRE (n.batch, n.number) IS UNIQUE",
    "versioned": "CREATE CONSTRAINT versioned IF NOT EXISTS FOR (n:Item) REQUIRE n.version IS NOT NULL",
}
FULLTEXT_SEARCH = "CALL db.index.fulltext.queryNodes('words', $text) YIELD node RETURN count(node)"
#: Search syntax characters, alone and with a word.
SEARCH_FRAGMENTS = [*'()[]{}+-!"*?~/\\', "NOT ", "a AND ", "a OR ", "a:", "^2"]


def _create(run: Run, name: str, database: Database | None = None) -> Database:
    database = database or run.pick(run.model.writable())
    run.administer((INDEXES | CONSTRAINTS)[name], db=database.name)
    database.schema[name] = "index" if name in INDEXES else "constraint"
    return database


def _database_with_index(run: Run, index: str) -> Database:
    """Return a database with this index, which is created if none has it."""
    candidates = [database for database in run.model.started() if index in database.schema]
    return run.pick(candidates) if candidates else _create(run, index)


@operation()
def create_index(run: Run) -> None:
    _create(run, run.pick(INDEXES))


@operation()
def create_constraint(run: Run) -> None:
    _create(run, run.pick(CONSTRAINTS))


@operation(2)
def build_during_writes(run: Run) -> None:
    """An index or constraint on enough nodes for a background build catches up with the writes before its commit."""
    database = run.pick(run.model.writable())
    name, address = (
        run.pick(sorted((INDEXES | CONSTRAINTS).keys() - database.schema.keys())),
        ("", {"db": database.name}),
    )
    create = (INDEXES | CONSTRAINTS)[name]
    run.write(new_batch(run, database, Batch(run.magnitude(150, 2_000), 1), address))

    def transaction(connection: BoltConnection) -> None:
        connection.begin(db=database.name)
        run.statement(create)(connection)
        for _ in range(3):
            run.write(draw_write(run, database, address))
        connection.commit()

    run.send(transaction)
    # The outcome may be unknown.
    _create(run, name, database)


@operation()
def drop_from_schema(run: Run) -> None:
    database, name = run.pick((db, name) for db in run.model.writable() for name in db.schema)
    if database.schema[name] == "index":
        run.administer("DROP INDEX $name IF EXISTS", db=database.name, name=name)
    else:
        run.administer("DROP CONSTRAINT $name IF EXISTS", db=database.name, name=name)
    del database.schema[name]


def _search_batch(run: Run, index: str, query: str) -> None:
    """The query counts all nodes of a batch."""
    database = _database_with_index(run, index)
    number, batch = run.pick(database.known_batches().items())
    use, extra = draw_address(run, database)
    rows = run.read(use + query, {"text": f"batch{number}", "batch": number}, **extra)
    if rows != [[batch.nodes]]:
        raise Finding("wrong search", f"{rows} of batch {number} in {database.name}: {batch}")


@operation()
def search_words(run: Run) -> None:
    _search_batch(run, "words", FULLTEXT_SEARCH)


@operation(0.5)
def search_points(run: Run) -> None:
    box = "point({x: $batch, y: 0}), point({x: $batch, y: 1e9})"
    _search_batch(
        run, "by_place", f"MATCH (n:Item) WHERE point.withinBBox(n.at, {box}) RETURN count(n)"
    )


@operation(0.5)
def search_paths(run: Run) -> None:
    """Each node has one relationship, to itself, so there is no second path."""
    _search_batch(
        run, "by_batch", "MATCH SHORTEST 2 (:Item {batch: $batch})-[:OF]->+() RETURN count(*)"
    )


@operation()
def search_anything(run: Run) -> None:
    """Arbitrary search input must return rows or an error."""
    name = _database_with_index(run, "words").name
    for part in SEARCH_FRAGMENTS:
        text = (part + run.pick(["", "", run.pick(SEARCH_FRAGMENTS)])) * run.pick(
            [1, 30, 1_000, 20_000]
        )
        action = run.statement(FULLTEXT_SEARCH, {"text": text + "a"}, db=name, **LINEARIZABLE)
        if run.send(action, expected="ProcedureCallFailed").error in ("fault", "ConnectionLost"):
            return  # Each further search would wait for its timeout, too.


@operation()
def search_vectors(run: Run) -> None:
    """The vector index finds no node that was deleted."""
    database = _database_with_index(run, "near")
    deleted = {number for number, states in database.batches.copy().items() if states == {None}}
    query = "CALL db.index.vector.queryNodes('near', 50, [1.0, 2.0]) YIELD node RETURN node.batch"
    result = {number for [number] in run.read(query, db=database.name)}
    if unexpected := result & deleted | result - database.batches.copy().keys():
        raise Finding("wrong search", f"{database.name} does not have the batches {unexpected}")
