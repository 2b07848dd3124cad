"""The procedures that create, list and drop projections."""

from collections.abc import Iterator
from typing import Any

from msgspec import field

from samyama._engine.gds import operations as ops
from samyama._engine.gds.catalog import Caller, Entry
from samyama._engine.gds.configuration import Config, JobConfig, Name, as_map, parse_names, read_all
from samyama._engine.gds.declaration import ESTIMATE, Stopwatch, estimate_row, format_size, gds
from samyama._engine.gds.distribution import distribution
from samyama._engine.gds.filtering import filter_projection
from samyama._engine.gds.native import NativeConfig, NativeProjection, SizeConfig
from samyama._engine.gds.projection import (
    NodeProperty,
    Projection,
    RelationshipProperty,
    Relationships,
    Subgraph,
)
from samyama._engine.procedures import Map, ProcedureError

_PROJECT_COLUMNS = "graphName :: STRING, nodeCount :: INTEGER, relationshipCount :: INTEGER, projectMillis :: INTEGER"
_LIST_COLUMNS = (
    "graphName :: STRING, database :: STRING, databaseLocation :: STRING, memoryUsage :: STRING,"
    " sizeInBytes :: INTEGER, nodeCount :: INTEGER, relationshipCount :: INTEGER, configuration :: MAP,"
    " density :: FLOAT, creationTime :: ZONED DATETIME, modificationTime :: ZONED DATETIME, schema :: MAP,"
    " schemaWithOrientation :: MAP"
)
#: The memory for one schema entry (a label and a property).
_SCHEMA_ENTRY_BYTES = 160


def _register(
    caller: Caller, name: str, projection: Projection, stopwatch: Stopwatch
) -> dict[str, Any]:
    caller.add(name, projection)
    return {
        "graphName": name,
        "nodeCount": projection.ids.count,
        "relationshipCount": projection.relationship_count,
        "projectMillis": stopwatch.lap_ms(),
    }


@gds(
    "gds.graph.project(graphName :: STRING, nodeProjection :: ANY, relationshipProjection :: ANY,"
    f" configuration = {{}} :: MAP) :: (nodeProjection :: MAP, relationshipProjection :: MAP, {_PROJECT_COLUMNS})",
    projects_graph=True,
)
def project(
    caller: Caller, name: str, nodes: object, relationships: object, config: Map
) -> Iterator[Map]:
    """Project the given labels and relationship types into an in-memory graph."""
    (job, conf), stopwatch = read_all(config, JobConfig, NativeConfig), Stopwatch()
    caller.check_new(name)
    with caller.job("Loading", job):
        projection = NativeProjection(caller.engine, nodes, relationships, conf).load()
    yield {**projection.configuration, **_register(caller, name, projection, stopwatch)}


@gds(
    "gds.graph.project.estimate(nodeProjection :: ANY, relationshipProjection :: ANY, configuration = {} :: MAP)"
    f" :: ({ESTIMATE})",
    projects_graph=True,
)
def estimate(caller: Caller, nodes: object, relationships: object, config: Map) -> Iterator[Map]:
    """The memory that gds.graph.project would reserve."""
    _, conf, size = read_all(config, JobConfig, NativeConfig, SizeConfig)
    native = NativeProjection(caller.engine, nodes, relationships, conf)
    native.override_counts(size)
    yield estimate_row(
        caller, native.estimate_bytes(), native.node_count, native.relationship_count
    )


def _from_rows(
    outputs: tuple[Any, ...], undirected: list[str], configuration: Map, *, are_stored: bool
) -> Projection:
    ids, labels, properties, types = outputs
    if unknown := set(undirected) - {"*", *(name for name, *_ in types)}:
        raise ProcedureError(
            f"`undirectedRelationshipTypes` lists {sorted(unknown)[:10]}, which no row contains"
        )
    relationships = {
        name: Relationships(
            adjacency,
            "*" in undirected or name in undirected,
            dict(zip(keys, map(RelationshipProperty, arrays), strict=True)),
        )
        for name, (adjacency, arrays), keys in types
    }
    node_properties = {
        key: NodeProperty(values, frozenset(owners)) for key, values, owners in properties
    }
    return Projection(ids, dict(labels), node_properties, relationships, configuration, are_stored)


class _RowConfig(Config, kw_only=True):
    undirected_relationship_types: list[Name] = field(default_factory=list)
    #: A hint. An algorithm that needs the incoming relationships finds them either way.
    inverse_indexed_relationship_types: list[Name] = field(default_factory=list)


@gds(
    "gds.graph.project.rows(graphName :: STRING, rows :: LIST<ANY>, areStored :: BOOLEAN, configuration = {} :: MAP)"
    " :: (value :: MAP)",
    engine_arguments=("rows",),
    projects_graph=True,
)
def project_rows(
    caller: Caller, name: str, _: None, are_stored: bool, config: Map
) -> Iterator[Map]:
    """Implements the aggregating function gds.graph.project, which encodes `rows`."""
    (job, conf), stopwatch = read_all(config, JobConfig, _RowConfig), Stopwatch()
    caller.check_new(name)
    undirected = conf.undirected_relationship_types
    with caller.job("Loading", job):
        outputs = caller.engine.compute(ops.ReadRows(rows=None, undirected=tuple(undirected)))
    shown = {"undirectedRelationshipTypes": sorted(set(undirected))}
    projection = _from_rows(outputs, undirected, shown, are_stored=are_stored)
    yield {
        "value": {
            "configuration": as_map(conf),
            "query": "",
            **_register(caller, name, projection, stopwatch),
        }
    }


class _Parameters(Config, kw_only=True):
    parameters: dict[str, Any] = field(default_factory=dict)


@gds(
    "gds.graph.filter(graphName :: STRING, fromGraphName :: STRING, nodeFilter :: STRING,"
    " relationshipFilter :: STRING, configuration = {} :: MAP)"
    f" :: (fromGraphName :: STRING, nodeFilter :: STRING, relationshipFilter :: STRING, {_PROJECT_COLUMNS})"
)
def filter_graph(
    caller: Caller, name: str, source: str, nodes: str, relationships: str, config: Map
) -> Iterator[Map]:
    """Copy the part of a projection that satisfies predicates such as `n:Person AND n.age > 30` and `r.weight > $w`."""
    (job, conf), stopwatch = read_all(config, JobConfig, _Parameters), Stopwatch()
    caller.check_new(name)
    with caller.job("Filtering", job):
        graph = Subgraph(caller.engine, caller.get(source), "*", "*")
        projection = filter_projection(graph, nodes, relationships, conf.parameters)
    yield {
        "fromGraphName": source,
        **projection.configuration,
        **_register(caller, name, projection, stopwatch),
    }


class _QueryConfig(_Parameters, kw_only=True):
    validate_relationships: bool = True


@gds(
    "gds.graph.project.cypher(graphName :: STRING, nodeQuery :: STRING, relationshipQuery :: STRING,"
    f" configuration = {{}} :: MAP) :: (nodeQuery :: STRING, relationshipQuery :: STRING, {_PROJECT_COLUMNS})",
    projects_graph=True,
)
def project_cypher(
    caller: Caller, name: str, nodes: str, relationships: str, config: Map
) -> Iterator[Map]:
    """Project a graph from two queries. The first returns `id` and `labels`, and the second `source`, `target` and
    `type`. Other columns are properties.
    """
    (job, conf), stopwatch = read_all(config, JobConfig, _QueryConfig), Stopwatch()
    caller.check_new(name)
    queries = {"nodeQuery": nodes, "relationshipQuery": relationships}
    with caller.job("Loading", job):
        outputs = caller.engine.compute(
            ops.ReadQueries(
                node_query=nodes,
                relationship_query=relationships,
                parameters=conf.parameters,
                validates=conf.validate_relationships,
            )
        )
    shown = {key: text[:10_000] for key, text in queries.items()}
    yield queries | _register(
        caller, name, _from_rows(outputs, [], shown, are_stored=True), stopwatch
    )


def _type_text(type_name: str, default: object, *words: str, is_persistent: bool) -> str:
    missing = {"Integer": str(-(2**63)), "Float": "NaN"}.get(type_name, "null")
    default = missing if default is None else default
    parts = (f"DefaultValue({default})", "PERSISTENT" if is_persistent else "TRANSIENT", *words)
    return f"{type_name} ({', '.join(parts)})"


def _is_schema_yielded(caller: Caller) -> bool:
    return any(map(caller.engine.is_yielded, ("schema", "schemaWithOrientation")))


def _describe(caller: Caller, entry: Entry, *, has_schema: bool) -> dict[str, Any]:
    """A user who may not read a projection sees only its name and memory usage."""
    projection, is_readable = entry.projection, caller.may_read(entry)
    count, relationship_count = projection.ids.count, projection.relationship_count
    if has_schema:
        entries = sum(len(column.labels) for column in projection.node_properties.copy().values())
        caller.engine.context.allocate(_SCHEMA_ENTRY_BYTES * entries)
    nodes = {
        label: {
            key: _type_text(prop.values.type_name, prop.default, is_persistent=prop.is_persistent)
            for key, prop in projection.node_properties.copy().items()
            if label in prop.labels
        }
        for label in projection.labels
        if has_schema
    }
    types: dict[str, Map] = {
        name: {
            "direction": "UNDIRECTED" if rels.is_undirected else "DIRECTED",
            "properties": {
                key: _type_text(
                    "Float",
                    prop.default,
                    f"Aggregation.{prop.aggregation}",
                    is_persistent=prop.is_persistent,
                )
                for key, prop in rels.properties.items()
            },
        }
        for name, rels in projection.relationships.copy().items()
        if has_schema
    }
    schema = {"graphProperties": {}, "nodes": nodes, "relationships": types}
    content = {
        "nodeCount": count,
        "relationshipCount": relationship_count,
        "density": relationship_count / (count * (count - 1)) if count > 1 else 0.0,
        "schema": schema
        | {"relationships": {name: rels["properties"] for name, rels in types.items()}},
        "schemaWithOrientation": schema,
    }
    return {
        **(content if is_readable else dict.fromkeys(content)),
        "graphName": entry.name,
        "database": caller.database,
        "databaseLocation": "local" if projection.are_stored else "none",
        "memoryUsage": format_size(projection.memory_bytes),
        "sizeInBytes": projection.memory_bytes,
        "configuration": {
            **(projection.configuration if is_readable else {}),
            "username": entry.user,
        },
        "creationTime": projection.created_at,
        "modificationTime": projection.modified_at,
    }


@gds(f"gds.graph.list(graphName = '' :: STRING) :: (degreeDistribution :: MAP, {_LIST_COLUMNS})")
def list_graphs(caller: Caller, name: str | None) -> Iterator[Map]:
    """Projections of this database that belong to you, or to users whose transactions you may terminate."""
    owned, has_schema = caller.find(name or ""), _is_schema_yielded(caller)
    has_degrees = caller.engine.is_yielded("degreeDistribution")
    for entry in [owned] if owned else caller.entries():
        if not name or entry.name == name:
            caller.check_current(entry.name)
            degrees = None
            if has_degrees and caller.may_read(entry):
                graph = Subgraph(caller.engine, entry.projection, "*", "*").topology()
                scores = caller.engine.compute(
                    ops.DegreeCentrality(graph=graph, orientation="NATURAL")
                )
                degrees = distribution(caller.engine, scores, "degrees")
            yield {
                "degreeDistribution": degrees,
                **_describe(caller, entry, has_schema=has_schema),
            }


@gds("gds.graph.exists(graphName :: STRING) :: (graphName :: STRING, exists :: BOOLEAN)")
def exists(caller: Caller, name: str) -> Iterator[Map]:
    """Whether you have a projection with this name."""
    yield {"graphName": name, "exists": caller.find(name) is not None}


@gds(
    "gds.graph.drop(graphName :: ANY, failIfMissing = true :: BOOLEAN, dbName = '' :: STRING,"
    f" username = '' :: STRING) :: ({_LIST_COLUMNS})"
)
def drop(
    caller: Caller, config: object, must_exist: bool | None, database: str | None, user: str | None
) -> list[Map]:
    """Drop one or more projections. `username` selects another user, whose transactions you must be allowed to
    terminate.
    """
    if database and database.lower() != caller.database:
        raise ProcedureError(
            f"a projection of `{database[:100]}` can only be dropped in a session on that database"
        )
    others = [entry for entry in caller.entries() if entry.user == user] if user else []
    entries = []
    for name in parse_names(config, "`graphName`"):
        owned = caller.find(name)
        found = (
            [entry for entry in others if entry.name == name] if user else [owned] if owned else []
        )
        if not found and must_exist is not False:
            raise caller.missing(name)
        entries += found
    has_schema = _is_schema_yielded(caller)
    rows: list[Map] = [_describe(caller, entry, has_schema=has_schema) for entry in entries]
    for entry in entries:
        caller.remove(entry)
    return rows
