"""APOC's descriptions of a whole graph: its labels and types with their properties, connections and counts."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import msgspec
from msgspec import field

from samyama._engine.procedures import EMPTY, Context, Map, Row, procedure
from samyama._engine.procedures.library.options import Options, read_options
from samyama._engine.procedures.library.sampling import SAMPLED_NODES, Counts
from samyama.types import Node, Relationship

# Libraries expect a single type, so the first entity's type is used, as in APOC.
_PROPERTIES = f"""{SAMPLED_NODES}
    UNWIND keys(n) AS key WITH key, min(n) AS first
    RETURN key, valueType(first[key]) AS type, labels(first) AS labels"""
_DEGREES = f"""{SAMPLED_NODES}
    MATCH (n)-[r]->() WITH n, type(r) AS type, count(*) AS out
    RETURN type, count(*) AS nodes, sum(out) AS out, max(out) AS most,
        sum(COUNT {{ (n)<-[r]-() WHERE type(r) = type }}) AS `in`"""
_ENDS = f"""{SAMPLED_NODES}
    MATCH (n)-[r]->(end) UNWIND labels(end) AS label RETURN type(r) AS type, collect(DISTINCT label) AS labels"""
_RELATIONSHIP_PROPERTIES = f"""{SAMPLED_NODES}
    MATCH (n)-[r]->() UNWIND keys(r) AS key WITH type(r) AS owner, key, min(r) AS first
    RETURN owner, key, valueType(first[key]) AS type"""
_EXISTING = """
    UNWIND $patterns AS pattern
    RETURN EXISTS { MATCH (:$(pattern[0]))-[:$(pattern[1])]->(:$(pattern[2])) } AS exists"""

_APOC_TYPES = {
    "ZONED DATETIME": "DATE_TIME",
    "LOCAL DATETIME": "LOCAL_DATE_TIME",
    "ZONED TIME": "TIME",
    "LOCAL TIME": "LOCAL_TIME",
    "BYTES": "LIST",
}


class _Sampling(Options):
    #: The approximate sample size per label. -1 means all nodes.
    sample: int = 1_000
    #: APOC reads all relationships of these nodes, regardless of this option. Libraries pass it.
    max_rels: int = -1


class MetaData(Row):
    label: str
    property: str
    count: int = 0
    unique: bool = False
    index: bool = False
    existence: bool = False
    type: str = "RELATIONSHIP"
    array: bool = False
    sample: list[Any] | None = None
    left: int = 0
    right: int = 0
    other: list[str] = field(default_factory=list)
    other_labels: list[str] = field(default_factory=list)
    element_type: str = "node"


class _SchemaSample:
    """The rows of ``apoc.meta.data``. ``degrees`` has the outgoing and incoming relationships of each connection."""

    def __init__(self, context: Context, config: Map) -> None:
        self._rules = context.call("engine.indexes", False) + context.call("engine.constraints")
        self.counts, size = Counts.read(context), read_options(config, _Sampling).sample
        self.rows: list[MetaData] = []
        self.degrees: dict[tuple[str, str], tuple[int, int]] = {}
        type_rows: dict[tuple[str, str], MetaData] = {}
        for label in self.counts.labels:
            sample = self.counts.sample_of(label, size)
            self._add_connections(context, label, sample)
            for key, kind, labels in map(dict.values, context.run(_PROPERTIES, **sample)):
                self.rows.append(row := self._property("node", label, key, kind))
                row.other_labels = [other for other in labels if row.unique and other != label]
            for owner, key, kind in map(
                dict.values, context.run(_RELATIONSHIP_PROPERTIES, **sample)
            ):
                type_rows.setdefault((owner, key), self._property("relationship", owner, key, kind))
        self.rows += type_rows.values()

    def _add_connections(self, context: Context, label: str, sample: dict[str, Any]) -> None:
        ends = {row["type"]: row["labels"] for row in context.run(_ENDS, **sample)}
        for kind, nodes, out, degree_max, into in map(dict.values, context.run(_DEGREES, **sample)):
            row = MetaData(
                label, kind, nodes, array=degree_max > 1, left=out // nodes, right=into // nodes
            )
            row.other, self.degrees[label, kind] = ends.get(kind, []), (out, into)
            mirrored = msgspec.structs.replace(
                row, label=kind, property=label, element_type="relationship"
            )
            self.rows += [row, mirrored]

    def _property(self, element_type: str, owner: str, key: str, value_type: str) -> MetaData:
        name = value_type.removesuffix(" NOT NULL").partition("<")[0]
        rules = [
            rule
            for rule in self._rules
            if rule["entityType"] == element_type.upper()
            and owner in rule["labels"]
            and key in rule["keys"]
        ]
        return MetaData(
            owner,
            key,
            unique=any(rule["type"].endswith(("UNIQUENESS", "KEY")) for rule in rules),
            index=any("provider" in rule for rule in rules),
            existence=any(rule["type"].endswith(("EXISTENCE", "KEY")) for rule in rules),
            type=(kind := _APOC_TYPES.get(name, name)),
            array=kind == "LIST",
            element_type=element_type,
        )


@procedure("apoc.meta.data")
def data(context: Context, config: Map = EMPTY) -> Iterator[MetaData]:
    """Labels, types and typed properties, from a sample of each label. `config`: `sample` (1000; -1: all)."""
    yield from _SchemaSample(context, config).rows


class MetaSchema(Row):
    value: Map


@procedure("apoc.meta.schema")
def schema(context: Context, config: Map = EMPTY) -> Iterator[MetaSchema]:
    """The schema from apoc.meta.data, as one map."""
    sample = _SchemaSample(context, config)
    nodes: dict[str, Any] = {
        label: {"type": "node", "count": count, "labels": [], "properties": {}, "relationships": {}}
        for label, count in sample.counts.labels.items()
    }
    types: dict[str, Any] = {
        name: {"type": "relationship", "count": count, "properties": {}}
        for name, count in sample.counts.types.items()
    }
    incoming: dict[tuple[str, str], list[str]] = defaultdict(list)

    def connection(direction: str, kind: str, count: int, labels: list[str]) -> dict[str, Any]:
        return {
            "direction": direction,
            "count": count,
            "labels": labels,
            "properties": types[kind]["properties"],
        }

    for row in sample.rows:
        details = {"type": row.type, "indexed": row.index, "existence": row.existence}
        if row.type != "RELATIONSHIP" and row.element_type == "node":
            nodes[row.label]["properties"][row.property] = details | {"unique": row.unique}
            nodes[row.label]["labels"] = row.other_labels or nodes[row.label]["labels"]
        elif row.type != "RELATIONSHIP":
            types[row.label]["properties"][row.property] = details | {"array": row.array}
        elif row.element_type == "node":
            # APOC swaps the incoming and outgoing counts.
            count = sample.degrees[row.label, row.property][1]
            nodes[row.label]["relationships"][row.property] = connection(
                "out", row.property, count, row.other
            )
            for end in row.other:
                incoming[end, row.property].append(row.label)
    for (end, kind), starts in incoming.items():
        count = sample.degrees[starts[0], kind][0]
        nodes[end]["relationships"].setdefault(kind, connection("in", kind, count, starts))
    yield MetaSchema(
        nodes
        | {
            f"{name} (RELATIONSHIP)" if name in nodes else name: entry
            for name, entry in types.items()
        }
    )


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
    """Graph statistics from the count store."""
    counts = Counts.read(context)
    patterns = {f"()-[:{name}]->()": count for name, count in counts.types.items()}
    for (label, kind), (out, into) in counts.patterns.items():
        patterns |= {f"(:{label})-[:{kind}]->()": out, f"()-[:{kind}]->(:{label})": into}
    summary: dict[str, Any] = {
        "labelCount": len(counts.labels),
        "relTypeCount": len(counts.types),
        "propertyKeyCount": len(context.call("db.propertyKeys")),
        "nodeCount": context.run("MATCH (n) RETURN count(n) AS count")[0]["count"],
        "relCount": sum(counts.types.values()),
        "labels": counts.labels,
        "relTypes": {pattern: count for pattern, count in patterns.items() if count},
    }
    columns: list[Any] = [*summary.values(), counts.types, summary]
    yield MetaStats(*columns)


class MetaGraph(Row):
    nodes: list[Node]
    relationships: list[Relationship]


class _GraphFilter(_Sampling):
    include_labels: tuple[str, ...] = ()
    include_rels: tuple[str, ...] = ()
    exclude_labels: tuple[str, ...] = ()
    exclude_rels: tuple[str, ...] = ()
    #: The older names. ``excludes`` has labels and types.
    labels: tuple[str, ...] = ()
    rels: tuple[str, ...] = ()
    excludes: tuple[str, ...] = ()


@procedure("apoc.meta.subGraph")
def sub_graph(context: Context, config: Map | None) -> Iterator[MetaGraph]:
    """apoc.meta.graph with `includeLabels`, `includeRels`, `excludeLabels` and `excludeRels` in `config`."""
    options = read_options(config, _GraphFilter)
    [schema] = context.call("db.schema.visualization")
    labels, types = options.labels or options.include_labels, options.rels or options.include_rels
    excluded = {*options.excludes, *options.exclude_labels}
    nodes = [
        node
        for node in schema["nodes"]
        if node["name"] not in excluded and node["name"] in (labels or node.labels)
    ]
    names = {node.element_id: node["name"] for node in nodes}
    patterns = {
        rel: [names.get(rel.start_node.element_id), rel.type, names.get(rel.end_node.element_id)]
        for rel in schema["relationships"]
        if rel.type not in {*excluded, *options.exclude_rels} and rel.type in (types or [rel.type])
    }
    patterns = {rel: pattern for rel, pattern in patterns.items() if None not in pattern}
    found = context.run(_EXISTING, patterns=list(patterns.values()))
    yield MetaGraph(nodes, [rel for rel, row in zip(patterns, found, strict=True) if row["exists"]])


@procedure("apoc.meta.graph")
def graph(context: Context, config: Map = EMPTY) -> Iterator[MetaGraph]:
    """db.schema.visualization without the relationships that the graph lacks. It is exact for any `sample`."""
    read_options(config, _Sampling)
    yield from sub_graph.function(context, None) or ()  # type: ignore[misc]
