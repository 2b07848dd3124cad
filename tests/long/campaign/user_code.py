"""The module that every node of the campaign has in ``procedures.modules``."""

import os
import time
from collections.abc import Iterator

from samyama import Node, ProcedureContext, Row, function, procedure


class Count(Row):
    count: int


@function("campaign.next")
def next_version(node: Node) -> int:
    return node["version"] + 1


@function("campaign.delayed")
def delayed(value: int, delay_s: float) -> int:
    time.sleep(delay_s)
    return value


@function("campaign.crash")
def crash() -> int:
    os._exit(1)


@procedure("campaign.incrementInPython", mode="WRITE")
def increment_version(context: ProcedureContext, batch: int) -> None:
    """Reads and writes in two queries, so a lost update would show."""
    rows = context.run(
        "MATCH (n:Item {batch: $batch}) RETURN max(n.version) AS version", batch=batch
    )
    context.run(
        "MATCH (n:Item {batch: $batch}) SET n.version = $version + 1", batch=batch, **rows[0]
    )


@procedure("campaign.loops")
def count_loops(context: ProcedureContext, graph_name: str) -> Iterator[Count]:
    graph = context.projection(graph_name)
    yield Count(sum(target == position for position, target in enumerate(graph.targets.tolist())))
