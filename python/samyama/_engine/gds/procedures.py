"""Collects all ``gds.*`` procedures, and defines those that describe the library and its jobs."""

import os
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import cache

from samyama._cypher.semantic.signatures import FUNCTIONS
from samyama._engine.gds import (
    buffers,
    centrality,
    communities,
    contents,
    embedding,
    paths,
    project,
    scaling,
    similarity,
    walks,
)
from samyama._engine.gds import operations as ops
from samyama._engine.gds.algorithm import Algorithm, Size
from samyama._engine.gds.catalog import Caller
from samyama._engine.gds.configuration import Config, JobConfig, Name, read_all
from samyama._engine.gds.declaration import GdsProcedure, gds
from samyama._engine.gds.modes import SubgraphConfig, procedures_of, subgraph_of
from samyama._engine.procedures import Map, ProcedureError

__all__ = ["ALGORITHMS", "procedures"]

ALGORITHMS: tuple[type[Algorithm], ...] = (
    *centrality.ALGORITHMS,
    *communities.ALGORITHMS,
    *paths.ALGORITHMS,
    *similarity.ALGORITHMS,
    *embedding.ALGORITHMS,
    *walks.ALGORITHMS,
    *scaling.ALGORITHMS,
)
_BAR_CHARACTERS = 10


@cache
def procedures() -> list[GdsProcedure]:
    modules = (vars(project), vars(contents), vars(buffers), globals())
    declared = [value for module in modules for value in module.values()]
    generated = (proc for kind in ALGORITHMS for proc in procedures_of(kind))
    return [*(value for value in declared if isinstance(value, GdsProcedure)), *generated]


class _AllPairsConfig(Config, kw_only=True):
    relationship_weight_property: Name | None = None


@gds(
    "gds.allShortestPaths.stream(graphName :: ANY, configuration = {} :: MAP)"
    " :: (sourceNodeId :: INTEGER, targetNodeId :: INTEGER, distance :: FLOAT)"
)
def all_pairs(caller: Caller, name: object, config: Map) -> None:
    """The cost of the cheapest path from each node to each other node that it reaches."""
    conf, selection, job = read_all(config, _AllPairsConfig, SubgraphConfig, JobConfig)
    with caller.job("allShortestPaths", job):
        engine, graph = caller.engine, subgraph_of(caller, name, selection)
        topology = graph.topology(conf.relationship_weight_property)
        memory_bytes = paths.SingleSource(source_node=0).memory_bytes(
            Size(graph.node_count, topology[0].count, 1)
        )
        for source in range(graph.node_count):
            forest = engine.compute(ops.Dijkstra(graph=topology, source=source), memory_bytes)
            *ends, costs = engine.compute(ops.PathEnds(forest=forest, is_traversal=False))
            # The first path leads to the source itself. GDS returns it only with weights.
            engine.emit(
                *(engine.gather(graph.ids, end) for end in ends),
                costs,
                first=int(topology[1] is None),
            )


class _SortConfig(Config, kw_only=True):
    compute_max_distance_from_source: bool = False


@gds(
    "gds.dag.topologicalSort.stream(graphName :: ANY, configuration = {} :: MAP)"
    " :: (nodeId :: INTEGER, maxDistanceFromSource :: FLOAT)"
)
def topological_sort(caller: Caller, name: object, config: Map) -> None:
    """The nodes that no cycle reaches, each after all nodes that point to it."""
    conf, selection, job = read_all(config, _SortConfig, SubgraphConfig, JobConfig)
    with caller.job("topologicalSort", job):
        engine, graph = caller.engine, subgraph_of(caller, name, selection)
        order, depths = engine.compute(
            ops.TopologicalSort(adjacency=graph.topology()[0]), 40 * graph.node_count
        )
    engine.emit(
        engine.gather(graph.ids, order), depths if conf.compute_max_distance_from_source else None
    )


@gds(
    "gds.list(name = '' :: STRING) :: (name :: STRING, description :: STRING, signature :: STRING, type :: STRING)"
)
def list_all(_: Caller, part: str | None) -> list[Map]:
    """The procedures and functions `gds.*` whose names contain a string."""
    declarations = (proc.declaration for proc in procedures())
    found = [(proc.name, proc.description, proc.signature, "procedure") for proc in declarations]
    found += [
        (function.name, function.description, function.signature, "function")
        for function in FUNCTIONS
        if function.name.startswith("gds.")
    ]
    columns = ("name", "description", "signature", "type")
    return [dict(zip(columns, row, strict=True)) for row in sorted(found) if (part or "") in row[0]]


@gds(
    "gds.listProgress(jobId = '' :: STRING) :: (username :: STRING, jobId :: STRING, taskName :: STRING,"
    " progress :: STRING, progressBar :: STRING, status :: STRING, timeStarted :: LOCAL TIME, elapsedTime :: STRING)"
)
def list_progress(caller: Caller, job_id: str | None) -> Iterator[Map]:
    """Running jobs on this database that belong to you, or to users whose transactions you may terminate."""
    jobs = [job for job in caller.jobs() if not job_id or job.id == job_id]
    if job_id and not jobs:
        raise ProcedureError(f"No task with job id `{job_id[:100]}` was found.")
    for job in jobs:
        fraction = job.gauge.fraction()
        yield {
            "username": job.user,
            "jobId": job.id,
            "taskName": job.task,
            "progress": f"{100 * fraction:.4g}%" if fraction >= 0.0001 else "0%",
            "progressBar": f"[{'#' * int(fraction * _BAR_CHARACTERS):~<{_BAR_CHARACTERS}}]",
            "status": "RUNNING",
            "timeStarted": job.began_at.time(),
            "elapsedTime": f"{int((datetime.now(UTC) - job.began_at).total_seconds())} seconds",
        }


@gds("gds.debug.sysInfo() :: (key :: STRING, value :: ANY)")
def system_information(caller: Caller) -> list[Map]:
    """Library information for GDS clients."""
    (row,) = caller.engine.context.run("RETURN gds.version() AS version")
    facts = {"gdsVersion": row["version"], "gdsEdition": "Samyama", "availableCPUs": os.cpu_count()}
    return [{"key": key, "value": value} for key, value in facts.items()]


@gds(
    "gds.debug.arrow() :: (running :: BOOLEAN, enabled :: BOOLEAN, listenAddress :: STRING, versions :: LIST<STRING>)"
)
def arrow_status(_: Caller) -> Iterator[Map]:
    """Reports that Arrow Flight is unavailable, so clients use Cypher."""
    yield {"running": False, "enabled": False, "listenAddress": "", "versions": []}
