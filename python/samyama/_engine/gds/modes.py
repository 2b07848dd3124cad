"""Generates the procedures of an algorithm: ``stream``, ``stats``, ``mutate``, ``write``, and their estimates."""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from msgspec import field

from samyama._engine.gds.algorithm import Algorithm, Size
from samyama._engine.gds.catalog import Caller
from samyama._engine.gds.configuration import (
    Config,
    JobConfig,
    Names,
    as_map,
    parse_names,
    read_all,
)
from samyama._engine.gds.declaration import ESTIMATE, GdsProcedure, Stopwatch, estimate_row, gds
from samyama._engine.gds.native import NativeConfig, NativeProjection, SizeConfig
from samyama._engine.gds.projection import Projection, Subgraph
from samyama._engine.procedures import Map, ProcedureError

__all__ = ["SubgraphConfig", "mode_configs", "procedures_of", "require_stored", "subgraph_of"]

_TIMES = (
    "postProcessingMillis :: INTEGER, preProcessingMillis :: INTEGER, computeMillis :: INTEGER,"
    " configuration :: MAP"
)
_PURPOSES = {
    "stream": "Returns the result.",
    "stats": "Returns a summary.",
    "mutate": "Adds the result to the projection.",
    "write": "Writes the result to the database in separate transactions.",
}


class SubgraphConfig(Config, kw_only=True):
    node_labels: Names = field(default_factory=lambda: ["*"])
    relationship_types: Names = field(default_factory=lambda: ["*"])


class _AnonymousConfig(Config, kw_only=True):
    """An anonymous projection, which lasts for one call."""

    node_projection: Any = "*"
    relationship_projection: Any = "*"


def _native(
    caller: Caller, config: object, *kinds: type[Config]
) -> tuple[NativeProjection, list[Any]]:
    if not isinstance(config, Mapping):
        raise ProcedureError(
            "the graph must be a name, or a map with `nodeProjection` and `relationshipProjection`"
        )
    anonymous, conf, *others = read_all(config, _AnonymousConfig, NativeConfig, *kinds)
    return NativeProjection(
        caller.engine, anonymous.node_projection, anonymous.relationship_projection, conf
    ), others


def subgraph_of(caller: Caller, graph: object, conf: SubgraphConfig) -> Subgraph:
    """``graph`` is the name of a projection, or describes one."""
    projection = caller.get(graph) if isinstance(graph, str) else _native(caller, graph)[0].load()
    labels = parse_names(conf.node_labels, "`nodeLabels`")
    if not labels:
        raise ProcedureError("`nodeLabels` must not be empty")
    return Subgraph(
        caller.engine,
        projection,
        labels,
        parse_names(conf.relationship_types, "`relationshipTypes`"),
    )


def require_stored(projection: Projection) -> None:
    if not projection.are_stored:
        raise ProcedureError(
            "The graph was projected from integers, and not from nodes, so it cannot be written back."
        )


def mode_configs(kind: type[Algorithm]) -> Mapping[str, type[Config]]:
    """Returns the keys of the modes ``mutate`` and ``write``, if the algorithm has them."""
    return kind.CONFIGS or kind.RESULT.CONFIGS


def _read(kind: type[Algorithm], mode: str, config: Map) -> list[Any]:
    return read_all(config, kind, mode_configs(kind).get(mode, Config), SubgraphConfig, JobConfig)


def _run(
    kind: type[Algorithm], mode: str, caller: Caller, graph: object, config: Map
) -> Iterator[Map]:
    stopwatch, (algorithm, mode_config, selection, job) = Stopwatch(), _read(kind, mode, config)
    if mode == "mutate" and not isinstance(graph, str):
        raise ProcedureError("mutate mode requires a named projection")
    with caller.job(kind.NAME, job):
        subgraph = subgraph_of(caller, graph, selection)
        if mode == "write":
            require_stored(subgraph.projection)
        row: dict[str, Any] = {"preProcessingMillis": stopwatch.lap_ms()}
        result, statistics = algorithm.run(subgraph)
        if mode != "stream":
            row |= {
                "computeMillis": stopwatch.lap_ms(),
                **statistics(),
                "postProcessingMillis": stopwatch.lap_ms(),
            }
        if mode in ("mutate", "write"):
            count = result.mutate(mode_config) if mode == "mutate" else result.write(mode_config)
            row |= {kind.RESULT.COUNT: count, f"{mode}Millis": stopwatch.lap_ms()}
    if mode == "stream":
        result.stream()
    else:
        yield row | {"configuration": as_map(algorithm, mode_config, selection, job)}


def _estimate(
    kind: type[Algorithm], mode: str, caller: Caller, graph: object, config: Map
) -> Iterator[Map]:
    algorithm, _, selection, job = _read(kind, mode, config)
    counted: Subgraph | NativeProjection
    if isinstance(graph, str):
        counted = subgraph_of(caller, graph, selection)
        data_bytes = algorithm.sampled_bytes(counted)
    else:
        counted, (size, _) = _native(caller, graph, SizeConfig, JobConfig)
        counted.override_counts(size)
        data_bytes = counted.estimate_bytes()
    nodes, relationships = counted.node_count, counted.relationship_count
    threads = min(caller.engine.threads, job.concurrency or caller.engine.threads)
    size_bytes = data_bytes + algorithm.memory_bytes(Size(nodes, relationships, threads))
    yield estimate_row(caller, size_bytes, nodes, relationships)


def _columns(kind: type[Algorithm], mode: str) -> str:
    if mode == "stream":
        return kind.STREAM
    written = f"{mode}Millis :: INTEGER, {kind.RESULT.COUNT} :: INTEGER" if mode != "stats" else ""
    return ", ".join(filter(None, (written, kind.STATISTICS, _TIMES)))


def procedures_of(kind: type[Algorithm]) -> Iterator[GdsProcedure]:
    description = " ".join((kind.__doc__ or "").split())
    for mode in ("stream", "stats", *mode_configs(kind)):
        name = f"gds.{kind.NAME}.{mode}"
        yield gds(
            f"{name}(graphName :: ANY, configuration = {{}} :: MAP) :: ({_columns(kind, mode)})",
            f"{description} {_PURPOSES[mode]}",
            writes=mode == "write",
        )(partial(_run, kind, mode))
        yield gds(
            f"{name}.estimate(graphNameOrConfiguration :: ANY, algoConfiguration = {{}} :: MAP) :: ({ESTIMATE})",
            f"The memory that {name} would reserve.",
        )(partial(_estimate, kind, mode))
