"""The procedures that stream, write, drop and derive the properties and relationships of a projection."""

from collections.abc import Iterator, Mapping
from typing import Any

from samyama._engine.gds import operations as ops
from samyama._engine.gds.catalog import Caller
from samyama._engine.gds.configuration import (
    Config,
    JobConfig,
    Name,
    as_map,
    parse_names,
    read,
    read_all,
)
from samyama._engine.gds.declaration import Stopwatch, gds
from samyama._engine.gds.engine import Array, Engine
from samyama._engine.gds.modes import require_stored
from samyama._engine.gds.native import AGGREGATIONS, choice
from samyama._engine.gds.projection import Projection, Relationships, Subgraph, select_entries
from samyama._engine.gds.requests import EmitLookup
from samyama._engine.gds.results import add_relationships, write_node_property, write_relationships
from samyama._engine.procedures import Map, ProcedureError

_LABELS = "nodeLabels = '*' :: ANY, configuration = {} :: MAP"
_TYPES = "relationshipTypes = '*' :: ANY, configuration = {} :: MAP"
_ENDS = "sourceNodeId :: INTEGER, targetNodeId :: INTEGER, relationshipType :: STRING"


def _node_values(
    engine: Engine, projection: Projection, keys: list[str], labels: object
) -> dict[str, Subgraph]:
    """Returns the nodes that have each property. ``*`` selects the labels that have all the properties."""
    properties = select_entries(keys, projection.node_properties, "node properties")
    engine.undo_log.check_current(projection.node_properties, properties)
    names = parse_names(labels or "*", "`nodeLabels`")
    if "*" in names:
        names = [
            label
            for label in projection.labels
            if all(label in prop.labels for prop in properties.values())
        ]
    if not names and projection.labels:
        raise ProcedureError(
            f"Expecting at least one node projection to contain property key(s) {keys[:10]}."
        )
    return dict.fromkeys(properties, Subgraph(engine, projection, names, ()))


class _StreamConfig(JobConfig, kw_only=True):
    list_node_labels: bool = False


def _stream_nodes(
    caller: Caller, name: str, keys: list[str], labels: object, config: Map, *, has_key: bool
) -> None:
    engine, projection, label_lists = caller.engine, caller.get(name), None
    if read(config, _StreamConfig).list_node_labels:
        memory_bytes = 96 * projection.ids.count + 8 * sum(
            positions.memory_bytes for positions in projection.labels.values()
        )
        named = tuple(projection.labels.items())
        label_lists = engine.compute(
            ops.LabelLists(count=projection.ids.count, labels=named), memory_bytes
        )
    selected = _node_values(engine, projection, keys, labels)
    arrays = {key: graph.node_property(key) for key, graph in selected.items()}
    for key, graph in selected.items():
        listed: object = engine.gather(label_lists, graph.positions) if label_lists else []
        engine.emit(graph.ids, *([key] if has_key else []), arrays[key], listed)


@gds(
    f"gds.graph.nodeProperties.stream(graphName :: STRING, nodeProperties :: ANY, {_LABELS})"
    " :: (nodeId :: INTEGER, nodeProperty :: STRING, propertyValue :: ANY, nodeLabels :: LIST<STRING>)"
)
def stream_node_properties(
    caller: Caller, name: str, keys: object, labels: object, config: Map
) -> None:
    """A row for each node of a projection and each of these properties."""
    _stream_nodes(caller, name, parse_names(keys, "`nodeProperties`"), labels, config, has_key=True)


@gds(
    f"gds.graph.nodeProperty.stream(graphName :: STRING, nodeProperties :: STRING, {_LABELS})"
    " :: (nodeId :: INTEGER, propertyValue :: ANY, nodeLabels :: LIST<STRING>)"
)
def stream_node_property(caller: Caller, name: str, key: str, labels: object, config: Map) -> None:
    """One property of each node of a projection."""
    _stream_nodes(caller, name, [key], labels, config, has_key=False)


@gds(
    "gds.graph.nodeProperty.get(graphName :: STRING, nodeId :: ANY, propertyKey :: STRING, nodeLabel = '*' :: STRING)"
    " :: (value :: ANY)"
)
def get_node_property(caller: Caller, name: str, node: object, key: str, label: str | None) -> None:
    """Implements the function gds.util.nodeProperty."""
    engine, projection, label = caller.engine, caller.get(name), label or "*"
    found = select_entries([key], projection.node_properties, "node properties").get(key)
    engine.undo_log.check_current(projection.node_properties, [key])
    labels = select_entries([label], projection.labels, "`nodeLabel`")
    if found:
        members = tuple(labels[shared] for shared in found.labels & labels.keys())
        engine.context.send(
            EmitLookup((name, node, key, label), projection.ids, members, found.values)
        )


@gds(
    f"gds.graph.nodeProperties.write(graphName :: STRING, nodeProperties :: ANY, {_LABELS}) :: (writeMillis :: INTEGER,"
    " graphName :: STRING, nodeProperties :: LIST<STRING>, propertiesWritten :: INTEGER, configuration :: MAP)",
    writes=True,
)
def write_node_properties(
    caller: Caller, name: str, properties: Any, labels: object, config: Map
) -> Iterator[Map]:
    """Write projected properties to the database in separate transactions. Pass a map to rename them."""
    stopwatch, job, projection, renamed = (
        Stopwatch(),
        read(config, JobConfig),
        caller.get(name),
        dict[str, str](),
    )
    for item in properties if isinstance(properties, list) else [properties]:
        for key, new in item.items() if isinstance(item, Mapping) else [(item, item)]:
            if _name(key) in renamed or _name(new) in renamed.values():
                raise ProcedureError(
                    f"`{key}` is written twice, or two properties get the key `{new}`"
                )
            renamed[key] = new
    require_stored(projection)
    selected = _node_values(caller.engine, projection, list(renamed), labels)
    arrays = {key: graph.node_property(key) for key, graph in selected.items()}
    with caller.job("WriteNodeProperties", job):
        count = sum(
            write_node_property(caller.engine, graph.ids, renamed[key], arrays[key])
            for key, graph in selected.items()
        )
    yield {
        "writeMillis": stopwatch.lap_ms(),
        "graphName": name,
        "nodeProperties": sorted(renamed.values()),
        "propertiesWritten": count,
        "configuration": as_map(job),
    }


def _name(config: object) -> str:
    if not isinstance(config, str) or config == "*":
        raise ProcedureError("a property must be given by its name")
    return parse_names(config, "a property")[0]


class _DropConfig(JobConfig, kw_only=True):
    fail_if_missing: bool = True


@gds(
    "gds.graph.nodeProperties.drop(graphName :: STRING, nodeProperties :: ANY, configuration = {} :: MAP)"
    " :: (graphName :: STRING, nodeProperties :: LIST<STRING>, propertiesRemoved :: INTEGER)"
)
def drop_node_properties(
    caller: Caller, name: str, properties: object, config: Map
) -> Iterator[Map]:
    """Drop node properties from a projection."""
    projection, keys = caller.get(name), parse_names(properties, "`nodeProperties`")
    if not read(config, _DropConfig).fail_if_missing:
        keys = [key for key in keys if key in projection.node_properties]
    dropped = select_entries(keys, projection.node_properties, "node properties")
    for key in dropped:
        projection.remove(caller.engine, projection.node_properties, key)
    count = sum(prop.values.count for prop in dropped.values())
    yield {"graphName": name, "nodeProperties": sorted(dropped), "propertiesRemoved": count}


def _positions(engine: Engine, relationships: Relationships) -> tuple[Array, Array]:
    return engine.compute(
        ops.Edges(adjacency=relationships.adjacency), 16 * relationships.adjacency.count
    )


def _ids(engine: Engine, projection: Projection, relationships: Relationships) -> list[Array]:
    return [engine.gather(projection.ids, end) for end in _positions(engine, relationships)]


def _stream_relationships(
    caller: Caller, name: str, keys: list[str], types: object, config: Map, *, has_key: bool
) -> None:
    """With ``*``, it streams the types that have all the properties."""
    read(config, JobConfig)
    projection, names = caller.get(name), parse_names(types or "*", "`relationshipTypes`")
    selected = select_entries(names, projection.relationships, "`relationshipTypes`")
    matching = {
        type_name: rels
        for type_name, rels in selected.items()
        if rels.properties.keys() >= set(keys)
    }
    if keys and (not matching or ("*" not in names and len(matching) < len(selected))):
        raise ProcedureError(
            f"Expecting the relationship projections to contain property key(s) {keys[:10]}."
        )
    caller.engine.undo_log.check_current(projection.relationships, matching)
    for type_name, rels in matching.items():
        ends = _ids(caller.engine, projection, rels)
        for tail in [
            (*([key] if has_key else []), rels.properties[key].values) for key in keys
        ] or [()]:
            caller.engine.emit(*ends, type_name, *tail)


@gds(f"gds.graph.relationships.stream(graphName :: STRING, {_TYPES}) :: ({_ENDS})")
def stream_relationships(caller: Caller, name: str, types: object, config: Map) -> None:
    """The relationships of a projection."""
    _stream_relationships(caller, name, [], types, config, has_key=False)


@gds(
    f"gds.graph.relationshipProperty.stream(graphName :: STRING, relationshipProperty :: STRING, {_TYPES})"
    f" :: ({_ENDS}, propertyValue :: FLOAT)"
)
def stream_relationship_property(
    caller: Caller, name: str, key: str, types: object, config: Map
) -> None:
    """The relationships of a projection, with one property."""
    _stream_relationships(caller, name, [key], types, config, has_key=False)


@gds(
    f"gds.graph.relationshipProperties.stream(graphName :: STRING, relationshipProperties :: LIST<STRING>, {_TYPES})"
    f" :: ({_ENDS}, relationshipProperty :: STRING, propertyValue :: FLOAT)"
)
def stream_relationship_properties(
    caller: Caller, name: str, keys: object, types: object, config: Map
) -> None:
    """A row for each relationship of a projection and each of these properties."""
    if not keys:
        raise ProcedureError("`relationshipProperties` must not be empty")
    _stream_relationships(
        caller, name, parse_names(keys, "`relationshipProperties`"), types, config, has_key=True
    )


def _find_type(projection: Projection, name: str) -> Relationships:
    return select_entries([_name(name)], projection.relationships, "relationship type")[name]


def _write_type(
    caller: Caller, name: str, type_name: str, keys: list[str], config: Map
) -> dict[str, Any]:
    stopwatch, job, projection = Stopwatch(), read(config, JobConfig), caller.get(name)
    require_stored(projection)
    relationships = _find_type(projection, type_name)
    caller.engine.undo_log.check_current(projection.relationships, [type_name])
    properties = {
        key: prop.values
        for key, prop in select_entries(keys, relationships.properties, "properties").items()
    }
    with caller.job("WriteRelationships", job):
        sources, targets = _ids(caller.engine, projection, relationships)
        count = write_relationships(caller.engine, type_name, sources, targets, properties)
    return {
        "writeMillis": stopwatch.lap_ms(),
        "graphName": name,
        "relationshipType": type_name,
        "relationshipsWritten": count,
        "propertiesWritten": count * len(properties),
        "configuration": as_map(job),
    }


_WRITE_COLUMNS = (
    "relationshipsWritten :: INTEGER, propertiesWritten :: INTEGER, configuration :: MAP"
)


@gds(
    "gds.graph.relationship.write(graphName :: STRING, relationshipType :: STRING, relationshipProperty = '' :: STRING,"
    " configuration = {} :: MAP) :: (writeMillis :: INTEGER, graphName :: STRING, relationshipType :: STRING,"
    f" relationshipProperty :: STRING, {_WRITE_COLUMNS})",
    writes=True,
)
def write_relationship(
    caller: Caller, name: str, type_name: str, key: str | None, config: Map
) -> Iterator[Map]:
    """Write a projected relationship type to the database in separate transactions."""
    yield _write_type(caller, name, type_name, [key] if key else [], config) | {
        "relationshipProperty": key or None
    }


@gds(
    "gds.graph.relationshipProperties.write(graphName :: STRING, relationshipType :: STRING,"
    " relationshipProperties :: LIST<STRING>, configuration = {} :: MAP) :: (writeMillis :: INTEGER,"
    f" graphName :: STRING, relationshipType :: STRING, relationshipProperties :: LIST<STRING>, {_WRITE_COLUMNS})",
    writes=True,
)
def write_relationship_properties(
    caller: Caller, name: str, type_name: str, keys: object, config: Map
) -> Iterator[Map]:
    """Write a projection's relationships with several properties."""
    names = parse_names(keys, "`relationshipProperties`")
    yield _write_type(caller, name, type_name, names, config) | {"relationshipProperties": names}


@gds(
    "gds.graph.relationships.drop(graphName :: STRING, relationshipType :: STRING) :: (graphName :: STRING,"
    " relationshipType :: STRING, deletedRelationships :: INTEGER, deletedProperties :: MAP)"
)
def drop_relationships(caller: Caller, name: str, type_name: str) -> Iterator[Map]:
    """Drop a relationship type from a projection."""
    projection = caller.get(name)
    dropped = _find_type(projection, type_name)
    projection.remove(caller.engine, projection.relationships, type_name)
    yield {
        "graphName": name,
        "relationshipType": type_name,
        "deletedRelationships": dropped.adjacency.count,
        "deletedProperties": dict.fromkeys(dropped.properties, dropped.adjacency.count),
    }


class _UndirectedConfig(Config, kw_only=True):
    relationship_type: Name
    mutate_relationship_type: Name
    #: A single aggregation, or one per property. Defaults to the projection's.
    aggregation: str | dict[Name, str] | None = None

    def aggregations(self, source: Relationships) -> tuple[str, ...] | None:
        requested = self.aggregation
        by_key = (
            requested
            if isinstance(requested, dict)
            else dict.fromkeys(source.properties, requested)
        )
        select_entries(by_key, source.properties, "properties")
        found = [by_key.get(key) or prop.aggregation for key, prop in source.properties.items()]
        words = [
            choice(word, AGGREGATIONS, "aggregation")
            for word in found or [str(requested or "NONE")]
        ]
        keeps_parallel = {word in ("DEFAULT", "NONE") for word in words}
        if len(keeps_parallel) > 1:
            raise ProcedureError("either all properties need an aggregation, or none")
        return None if keeps_parallel.pop() else tuple(words[: len(found)])


@gds(
    "gds.graph.relationships.toUndirected(graphName :: STRING, configuration = {} :: MAP) :: (inputRelationships ::"
    " INTEGER, relationshipsWritten :: INTEGER, mutateMillis :: INTEGER, postProcessingMillis :: INTEGER,"
    " preProcessingMillis :: INTEGER, computeMillis :: INTEGER, configuration :: MAP)"
)
def to_undirected(caller: Caller, name: str, config: Map) -> Iterator[Map]:
    """Add an undirected copy of one type to a projection."""
    stopwatch, (conf, job), projection = (
        Stopwatch(),
        read_all(config, _UndirectedConfig, JobConfig),
        caller.get(name),
    )
    source = _find_type(projection, conf.relationship_type)
    caller.engine.undo_log.check_current(projection.relationships, [conf.relationship_type])
    if source.is_undirected:
        raise ProcedureError(
            f"The specified relationship type `{conf.relationship_type}` is already undirected."
        )
    with caller.job("ToUndirected", job):
        count = add_relationships(
            Subgraph(caller.engine, projection, "*", ()),
            conf.mutate_relationship_type,
            _positions(caller.engine, source),
            {key: prop.values for key, prop in source.properties.items()},
            conf.aggregations(source),
            is_undirected=True,
        )
    yield {
        "inputRelationships": source.adjacency.count,
        "relationshipsWritten": count,
        "computeMillis": stopwatch.lap_ms(),
        "configuration": as_map(conf, job),
        **dict.fromkeys(("mutateMillis", "preProcessingMillis", "postProcessingMillis"), 0),
    }
