"""Chooses the runtime of a plan: row by row, or in chunks of columns.

The column runtime is several times as fast for each row, and can use several cores. It takes a few
microseconds longer to start, so statements that read little run row by row. Both return the same
rows in the same order.

A query can choose with Neo4j's prefix: ``CYPHER runtime=slotted`` runs row by row, ``pipelined`` in
chunks on one thread, and ``parallel`` in chunks on all spare cores.
"""

from collections.abc import Iterator
from typing import Any

from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.expressions import has_subplan
from samyama._cypher.planner.slots import slot_uses

__all__ = ["choose"]

#: The columns of a chunk of this size fit into the L1 cache.
CHUNK_ROWS = 1_024
#: A graph with fewer nodes and relationships than this is always read row by row.
ENTITIES_MIN = 500

_ROW_RUNTIMES = ("slotted", "interpreted", "legacy")
_SCANS = (p.AllNodesScan, p.NodeByLabelScan, p.RelationshipScan, p.VarLengthExpand, p.Repeat)
_SEARCHES = (p.VarLengthExpand, p.Repeat, p.ShortestPath, p.StatefulShortestPath, p.Apply)
_SEEKS = (p.NodeIndexSeek, p.RelationshipIndexSeek)


def choose(context: Context, source: p.Operator, requested: str) -> p.Chunks | None:
    """Returns how a read-only plan runs in chunks, or None if it runs row by row.

    ``requested`` is the lowercase runtime that the query specifies, or empty.
    """
    if requested in _ROW_RUNTIMES or context.has_volatile_call or context.has_external_call:
        return None
    operators = list(_operators(source))
    # Only the row runtime lets a sort stop early.
    if any(isinstance(operator, p.Sort) and operator.presorted for operator in operators):
        return None
    if requested in ("pipelined", "parallel"):
        return p.Chunks(CHUNK_ROWS, "one" if requested == "pipelined" else "always")
    is_small = context.catalog.nodes + context.catalog.relationships < ENTITIES_MIN
    if (
        is_small
        or _has_long_lists(operators)
        or not _may_read_many_rows(operators)
        or any(map(_limits_a_search, operators))
    ):
        return None
    return p.Chunks(CHUNK_ROWS, "if_large")


def _operators(operator: Any, ends: tuple[type, ...] = ()) -> Iterator[p.Operator]:
    """Yields an operator and its descendants, stopping at the classes in ``ends``."""
    stack = [operator]
    while stack:
        if isinstance(node := stack.pop(), ends):
            continue
        yield node
        stack += [getattr(node, name) for name in ("input", "right") if hasattr(node, name)]
        stack += getattr(node, "inputs", ())


def _has_long_lists(operators: list[p.Operator]) -> bool:
    """Returns whether unbounded paths are materialized as lists.

    A chunk has a list for each, while a row reuses one.
    """
    lists = [
        node.relationships
        for node in operators
        if isinstance(node, p.VarLengthExpand | p.Repeat) and node.max is None
    ]
    return bool(lists) and any(
        count > 1 for slot, count in slot_uses(operators[0]).items() if slot in lists
    )


def _limits_a_search(limit: p.Operator) -> bool:
    """Returns whether a LIMIT bounds potentially expensive per-row work, which rules out reading ahead."""
    return isinstance(limit, p.Limit) and any(
        isinstance(node, _SEARCHES)
        or (isinstance(node, p.Filter) and has_subplan(node.predicate))
        or (isinstance(node, p.Projection) and any(map(has_subplan, node.expressions)))
        for node in _operators(limit, ends=(p.Sort, p.Aggregation))
    )


def _may_read_many_rows(operators: list[p.Operator]) -> bool:
    """Returns False for a plan that finds nodes by key and follows at most one relationship."""
    steps = 0
    for operator in operators:
        if isinstance(operator, _SCANS) or (isinstance(operator, _SEEKS) and not operator.equal):
            return True
        steps += isinstance(operator, p.Expand) + 2 * isinstance(operator, p.Aggregation | p.Sort)
    return steps >= 2
