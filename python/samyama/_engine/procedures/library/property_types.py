"""Procedures that list which properties nodes and relationships have, and the types of their values."""

import itertools
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from samyama._base.escaping import quoted_name
from samyama._engine.procedures import EMPTY, Context, Map, Row, procedure
from samyama._engine.procedures.library.options import Options, read_options
from samyama._engine.procedures.library.sampling import SAMPLED_NODES, Counts

# Each query counts the values by group, key and type. The row whose key is null counts the entities of the group.
_NODES = """
    MATCH (n) UNWIND [null] + keys(n) AS key
    RETURN [labels(n)] AS group, key, valueType(n[key]) AS type, count(*) AS count"""
_RELATIONSHIPS = """
    MATCH ()-[r]->() UNWIND [null] + keys(r) AS key
    RETURN [[type(r)]] AS group, key, valueType(r[key]) AS type, count(*) AS count"""
# APOC omits a node if all its relationships are filtered out.
_FILTER = "NOT type(r) IN $excluded AND (isEmpty($included) OR type(r) IN $included)"
_OBSERVED = f"""{SAMPLED_NODES} AND ($all OR NOT EXISTS {{ (n)--() }} OR EXISTS {{ (n)-[r]-() WHERE {_FILTER} }})"""
_SAMPLED_NODES = f"""{_OBSERVED}
    UNWIND [null] + keys(n) AS key RETURN [labels(n)] AS group, key, valueType(n[key]) AS type, count(*) AS count"""
_SAMPLED_RELATIONSHIPS = f"""{_OBSERVED}
    MATCH (n)-[r]->(end) WHERE {_FILTER} WITH [[type(r)], labels(n), labels(end)] AS group, collect(r) AS all
    RETURN group, size(all) AS count, [r IN all[..$most] | [key IN keys(r) | [key, valueType(r[key])]]] AS observed"""

_JAVA_TYPES = {
    "INTEGER": "Long",
    "FLOAT": "Double",
    "STRING": "String",
    "BOOLEAN": "Boolean",
    "POINT": "Point",
    "DATE": "Date",
    "ZONED DATETIME": "DateTime",
    "LOCAL DATETIME": "LocalDateTime",
    "ZONED TIME": "Time",
    "LOCAL TIME": "LocalTime",
    "DURATION": "Duration",
    "VECTOR": "Vector",
    "UUID": "UUID",
}


def _java_type(value_type: str) -> str:
    """Returns the name that Neo4j's schema procedures have for a result of ``valueType()``.

    >>> _java_type("LIST<INTEGER NOT NULL> NOT NULL"), _java_type("ZONED TIME NOT NULL")
    ('LongArray', 'Time')
    """
    name = re.split(" NOT NULL|[<>]", value_type.removeprefix("LIST<"))[0]
    if value_type.startswith("LIST<"):
        return _JAVA_TYPES.get(name, "Any") + "Array"
    return _JAVA_TYPES.get(name, "ByteArray")


class _Usage(NamedTuple):
    """One group's usage of one property. A group without properties has a single entry with the key None."""

    #: The node labels or relationship type, optionally followed by the labels of both endpoints.
    group: list[list[str]]
    key: str | None
    types: list[str] | None
    present: int
    total: int

    @property
    def name(self) -> str:
        return "".join(f":{quoted_name(name)}" for name in self.group[0])

    def is_required(self, required: set[tuple[str, str]]) -> bool:
        return any((name, self.key) in required for name in self.group[0])


def _usages(rows: Iterable[Map]) -> list[_Usage]:
    groups: dict[Any, dict[Any, Counter[str]]] = defaultdict(lambda: defaultdict(Counter))
    for row in rows:
        group = tuple(tuple(sorted(names)) for names in row["group"])
        groups[group][row["key"]][_java_type(row["type"])] += row["count"]
    found = []
    for group, keys in groups.items():
        names, total = [list(names) for names in group], keys.pop(None).total()
        used = [
            _Usage(names, key, sorted(types), types.total(), total) for key, types in keys.items()
        ]
        found += used or [_Usage(names, None, None, 0, total)]
    return sorted(found, key=lambda usage: (usage.name, usage.group, usage.key or ""))


def _required(context: Context, entity_type: str) -> set[tuple[str, str]]:
    """Returns the labels or types with the keys that a constraint requires. Only these are mandatory for APOC."""
    return {
        (rule["labelsOrTypes"][0], key)
        for rule in context.call("show.constraints", [], [])
        if rule["entityType"] == entity_type and rule["type"].endswith(("EXISTENCE", "KEY"))
        for key in rule["properties"]
    }


class NodeProperty(Row):
    node_type: str
    node_labels: list[str]
    property_name: str | None
    property_types: list[str] | None
    mandatory: bool


@procedure("db.schema.nodeTypeProperties")
def node_properties(context: Context) -> Iterator[NodeProperty]:
    """The properties of nodes by their combination of labels. Reads every node."""
    for usage in _usages(context.run(_NODES)):
        yield NodeProperty(
            usage.name, usage.group[0], usage.key, usage.types, usage.present == usage.total
        )


class RelationshipProperty(Row):
    rel_type: str
    property_name: str | None
    property_types: list[str] | None
    mandatory: bool


@procedure("db.schema.relTypeProperties")
def relationship_properties(context: Context) -> Iterator[RelationshipProperty]:
    """The properties of relationships by type. Reads every relationship."""
    for usage in _usages(context.run(_RELATIONSHIPS)):
        yield RelationshipProperty(usage.name, usage.key, usage.types, usage.present == usage.total)


class _Filter(Options):
    include_labels: tuple[str, ...] = ()
    include_rels: tuple[str, ...] = ()
    exclude_labels: tuple[str, ...] = ()
    exclude_rels: tuple[str, ...] = ()
    #: The older names of the first three.
    labels: tuple[str, ...] = ()
    rels: tuple[str, ...] = ()
    excludes: tuple[str, ...] = ()
    #: The approximate sample size per label. -1 means all nodes.
    sample: int = 1_000
    #: The number of relationships of each kind whose properties are read. -1 means all.
    max_rels: int = 100


def _sample_rows(context: Context, query: str, options: _Filter) -> Iterator[dict[str, Any]]:
    """Yields the rows of a query for each label. As in APOC, a node counts once for each of its labels."""
    counts, types = Counts.read(context), options.rels or options.include_rels
    limit = options.max_rels if options.max_rels >= 0 else sum(counts.types.values())
    filters = {
        "included": types,
        "excluded": options.exclude_rels,
        "all": not types + options.exclude_rels,
    }
    for label in counts.labels:
        is_included = label in (options.labels or options.include_labels or [label])
        if is_included and label not in (options.excludes or options.exclude_labels):
            yield from context.run(
                query, **counts.sample_of(label, options.sample), **filters, most=limit
            )


def _observed_relationships(context: Context, options: _Filter) -> Iterator[Map]:
    seen = Counter[str]()
    for group, count, observed in map(
        dict.values, _sample_rows(context, _SAMPLED_RELATIONSHIPS, options)
    ):
        yield {"group": group, "key": None, "type": "NULL", "count": count}
        remaining = None if options.max_rels < 0 else max(0, options.max_rels - seen[str(group)])
        seen[str(group)] += count
        for key, kind in itertools.chain.from_iterable(observed[:remaining]):
            yield {"group": group, "key": key, "type": kind, "count": 1}


class CountedNodeProperty(NodeProperty):
    property_observations: int
    total_observations: int


@procedure("apoc.meta.nodeTypeProperties")
def counted_node_properties(context: Context, config: Map = EMPTY) -> Iterator[CountedNodeProperty]:
    """The properties of nodes by their combination of labels, counted in a sample. `config`: `includeLabels`,
    `includeRels`, `excludeLabels`, `excludeRels`, `sample` (1000; -1: all), `maxRels` (100).
    """
    required = _required(context, "NODE")
    for usage in _usages(_sample_rows(context, _SAMPLED_NODES, read_options(config, _Filter))):
        is_required = usage.is_required(required)
        yield CountedNodeProperty(
            usage.name,
            usage.group[0],
            usage.key,
            usage.types,
            is_required,
            usage.present,
            usage.total,
        )


class CountedRelationshipProperty(Row):
    rel_type: str
    source_node_labels: list[str]
    target_node_labels: list[str]
    property_name: str | None
    property_types: list[str] | None
    mandatory: bool
    property_observations: int
    total_observations: int


@procedure("apoc.meta.relTypeProperties")
def counted_relationship_properties(
    context: Context, config: Map = EMPTY
) -> Iterator[CountedRelationshipProperty]:
    """The properties of relationships by type and the labels of both ends, counted in a sample.
    `config` as for apoc.meta.nodeTypeProperties.
    """
    required = _required(context, "RELATIONSHIP")
    for usage in _usages(_observed_relationships(context, read_options(config, _Filter))):
        (_, source, target), is_required = usage.group, usage.is_required(required)
        yield CountedRelationshipProperty(
            usage.name,
            source,
            target,
            usage.key,
            usage.types,
            is_required,
            usage.present,
            usage.total,
        )
