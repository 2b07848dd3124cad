"""APOC's exports and imports. A batch is exported, and imported under a new number, into any database."""

import re
from typing import Any

from tests.long.campaign.model import Batch, Database, Write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run

#: An export and an import each have the whole text in the memory of one statement.
NODES_MAX = 5_000
CHARACTERS_MAX = 4 << 20
BATCH = "MATCH (n:Item {batch: $batch})-[r:OF]->()"
#: These formats do not preserve the types of these properties. The JSON import splits a point into several.
NORMALIZE = """YIELD nodes MATCH (n:Item {batch: $batch})
    SET n.at = point({x: $batch, y: n.number}) REMOVE n.key, n.embedding, n.`at.crs`, n.`at.x`, n.`at.y`, n.`at.z`"""
IMPORTS = {
    "json": f"CALL apoc.import.json($data, {{cleanup: true}}) {NORMALIZE}",
    "graphml": f"CALL apoc.import.graphml($data, {{readLabels: true}}) {NORMALIZE}",
}


def _pick_batch(run: Run) -> tuple[Database, int, Batch]:
    return run.pick(
        (database, number, batch)
        for database in run.model.started()
        for number, batch in database.known_batches().items()
        if batch.nodes <= NODES_MAX and batch.nodes * batch.characters <= CHARACTERS_MAX
    )


def _export(run: Run, source: Database, format_name: str, query: str, keys: dict[str, Any]) -> str:
    export = f"CALL apoc.export.{format_name}.query($query, null, $keys) YIELD data"
    rows = run.read(export, {"query": query, "keys": keys | {"stream": True}}, db=source.name)
    return "".join(data for [data] in rows)


def _import(run: Run, number: int, batch: Batch, query: str, **strings: str) -> None:
    target = run.pick(run.model.writable())
    parameters = {"batch": number} | {name: text.encode() for name, text in strings.items()}
    run.write(Write(target, number, None, batch, query, parameters, {"db": target.name}))


@operation(2)
def export_and_import_a_graph(run: Run) -> None:
    (source, old, batch), new, format_name = _pick_batch(run), run.model.number(), run.pick(IMPORTS)
    if format_name == "json":
        export = f"""{BATCH} WITH collect(n) AS items, collect(r) AS loops
            CALL apoc.export.json.data(items, loops, null, {{stream: true}}) YIELD data RETURN data"""
        [[text]] = run.read(export, {"batch": old}, db=source.name)
    else:
        keys = {"params": {"batch": old}, "useTypes": True}
        text = _export(run, source, format_name, f"{BATCH} RETURN n, r", keys)
    # The number is the value of the property `batch`, and the end of the title.
    text = re.sub(rf'(batch(?:":|">)?){old}\b', rf"\g<1>{new}", text)
    _import(run, new, batch, IMPORTS[format_name], data=text)


@operation()
def export_and_import_tables(run: Run) -> None:
    """The names of the exported columns are the header that the import reads."""
    (source, old, batch), new = _pick_batch(run), run.model.number()
    keys = {"params": {"batch": old, "new": new}, "batchSize": run.magnitude(1, 20_000)}
    items, loops = (
        _export(run, source, "csv", f"{BATCH} RETURN {columns}", keys)
        for columns in (
            "id(n) AS `:ID`, $new AS `batch:long`, n.number AS `number:long`, n.version AS `version:long`,"
            " 'batch' + $new AS title, n.text AS text",
            "id(startNode(r)) AS `:START_ID`, id(endNode(r)) AS `:END_ID`",
        )
    )
    query = (
        "CALL apoc.import.csv([{data: $items, labels: ['Item']}], [{data: $loops, type: 'OF'}], {})"
    )
    _import(run, new, batch, f"{query} {NORMALIZE}", items=items, loops=loops)
