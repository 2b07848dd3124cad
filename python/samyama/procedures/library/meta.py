"""APOC's descriptions of a whole graph: its labels and types with their properties, connections and counts."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from samyama.procedures import EMPTY, Context, Map, ProcedureError, Row, procedure
from samyama.types import Node, Relationship

_PROPERTIES = {
    "node": """
        MATCH (n) UNWIND labels(n) AS owner UNWIND keys(n) AS key
        RETURN owner, key, count(*) AS count, collect(DISTINCT valueType(n[key])) AS types""",
    "relationship": """
        MATCH ()-[r]->() UNWIND keys(r) AS key
        RETURN type(r) AS owner, key, count(*) AS count, collect(DISTINCT valueType(r[key])) AS types""",
}
_CONNECTIONS = """
    MATCH (a)-[r]->(b) UNWIND labels(a) AS label
    RETURN label, type(r) AS type, count(*) AS count, collect(DISTINCT labels(b)) AS ends"""
_LABEL_COUNTS = "MATCH (n) UNWIND labels(n) AS name RETURN name, count(*) AS count"
_TYPE_COUNTS = "MATCH ()-[r]->() RETURN type(r) AS name, count(*) AS count"

_APOC_TYPES = {
    "ZONED DATETIME": "DATE_TIME",
    "LOCAL DATETIME": "LOCAL_DATE_TIME",
    "ZONED TIME": "TIME",
    "LOCAL TIME": "LOCAL_TIME",
}


class _Feature(NamedTuple):
    """A property of a label or type, or a connection between a label and a type. Its type is then ``RELATIONSHIP``."""

    element_type: str
    owner: str
    name: str
    type: str
    occurrences: int
    end_labels: list[str]


def _features(context: Context) -> list[_Feature]:
    found = []
    for element_type, query in _PROPERTIES.items():
        for row in context.run(query):
            # Libraries expect a single type, so this is the first one found, as in APOC.
            name = row["types"][0].removesuffix(" NOT NULL").partition("<")[0]
            kind = _APOC_TYPES.get(name, name)
            found.append(_Feature(element_type, row["owner"], row["key"], kind, row["count"], []))
    for row in context.run(_CONNECTIONS):
        label, kind, count = row["label"], row["type"], row["count"]
        ends = list(dict.fromkeys(end for labels in row["ends"] for end in labels))
        found.append(_Feature("node", label, kind, "RELATIONSHIP", count, ends))
        found.append(_Feature("relationship", kind, label, "RELATIONSHIP", count, ends))
    return sorted(found)


def _counts(context: Context, query: str) -> dict[str, int]:
    return {row["name"]: row["count"] for row in context.run(query)}


class MetaData(Row):
    label: str
    property: str
    count: int
    unique: bool
    index: bool
    existence: bool
    type: str
    array: bool
    sample: list[Any]
    left: int
    right: int
    other: list[str]
    other_labels: list[str]
    element_type: str


def _covering(rules: list[dict[str, Any]], feature: _Feature, *kinds: str) -> list[list[str]]:
    """Returns the keys of each index or constraint that covers a property, and whose type ends with one of
    ``kinds``.
    """
    return [
        rule["properties"]
        for rule in rules
        if rule["labelsOrTypes"] == [feature.owner]
        and feature.name in rule["properties"]
        and rule["type"].endswith(kinds or "")
    ]


@procedure("apoc.meta.data")
def data(context: Context, config: Map = EMPTY) -> Iterator[MetaData]:
    """Labels, types and properties with their types. Reads the whole graph; samples are not taken."""
    indexes = context.call("show.indexes", [], [])
    constraints = context.call("show.constraints", [], [])
    for one in _features(context):
        degree = int(one.type == "RELATIONSHIP")
        yield MetaData(
            label=one.owner,
            property=one.name,
            count=one.occurrences,
            unique=[one.name] in _covering(constraints, one, "UNIQUENESS", "KEY"),
            index=bool(_covering(indexes, one)),
            existence=bool(_covering(constraints, one, "EXISTENCE", "KEY")),
            type=one.type,
            array=one.type == "LIST",
            sample=[],
            left=degree,
            right=degree,
            other=one.end_labels,
            other_labels=[],
            element_type=one.element_type,
        )


class MetaSchema(Row):
    value: Map


@procedure("apoc.meta.schema")
def schema(context: Context, config: Map = EMPTY) -> Iterator[MetaSchema]:
    """The schema as one map. Reads the whole graph."""
    counts = {
        "node": _counts(context, _LABEL_COUNTS),
        "relationship": _counts(context, _TYPE_COUNTS),
    }
    owners: dict[tuple[str, str], dict[str, Any]] = {}
    for one in _features(context):
        count = counts[one.element_type][one.owner]
        new = {"type": one.element_type, "count": count, "properties": {}, "relationships": {}}
        owner = owners.setdefault((one.element_type, one.owner), new)
        if one.type != "RELATIONSHIP":
            owner["properties"][one.name] = {"type": one.type}
        elif one.element_type == "node":
            connection = {
                "direction": "out",
                "count": one.occurrences,
                "labels": sorted(one.end_labels),
            }
            owner["relationships"][one.name] = connection
    yield MetaSchema({name: owner for (_, name), owner in owners.items()})


class MetaStats(Row):
    label_count: int
    rel_type_count: int
    property_key_count: int
    node_count: int
    rel_count: int
    labels: Map
    rel_types: Map
    rel_types_count: Map
    stats: Map


@procedure("apoc.meta.stats")
def stats(context: Context) -> Iterator[MetaStats]:
    """Counts, from the store."""
    labels, types = _counts(context, _LABEL_COUNTS), _counts(context, _TYPE_COUNTS)
    summary: dict[str, Any] = {
        "labelCount": len(labels),
        "relTypeCount": len(types),
        "propertyKeyCount": len(context.call("db.propertyKeys")),
        "nodeCount": context.run("MATCH (n) RETURN count(n) AS count")[0]["count"],
        "relCount": sum(types.values()),
        "labels": labels,
        "relTypes": {f"()-[:{name}]->()": count for name, count in types.items()},
    }
    columns: list[Any] = [*summary.values(), types, summary]
    yield MetaStats(*columns)


class MetaGraph(Row):
    nodes: list[Node]
    relationships: list[Relationship]


@procedure("apoc.meta.subGraph")
def sub_graph(context: Context, config: Map | None) -> Iterator[MetaGraph]:
    """The schema as a graph, as apoc.meta.graph gives it; filters in the map are refused."""
    if filters := [
        key for key, value in (config or {}).items() if value and key not in ("sample", "maxRels")
    ]:
        raise ProcedureError(f"filters are not supported: {', '.join(filters)}")
    for graph in context.call("apoc.meta.graph", {}):
        yield MetaGraph(**graph)
