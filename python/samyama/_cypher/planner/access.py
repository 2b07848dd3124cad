"""Access paths: the scans and seeks from which a pattern can start."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from samyama._cypher import plan as p
from samyama._cypher.planner.query_graph import Predicate, Relationship

__all__ = ["HINTED", "Access", "all_nodes", "label_scan", "relationship_scan", "scan_cost"]

#: The cost of an access that a hint forces. It is lower than every estimated cost.
HINTED = -1.0


@dataclass(slots=True)
class Access:
    """An access path and its cost."""

    #: The slots that it fills: a node, or a relationship with its two nodes.
    binds: set[int]
    #: The estimated number of rows per input row.
    cost: float
    #: The predicates that are true for every row it returns, so that no filter is needed for them.
    covers: list[Predicate]
    #: It returns at most one row for each input row.
    single: bool
    #: Builds the operator on top of an input operator.
    build: Callable[[p.Operator], p.Operator]
    #: The relationship, if it finds one.
    relationship: Relationship | None = None


def scan_cost(count: int) -> float:
    """Returns the cost of a scan of this many entities, which is at least 1.

    A scan of an empty label must not look free, or it would be preferred to an index seek. The
    label will probably not stay empty. In a transaction, a scan also conflicts with every node that
    is added to the label, while a seek conflicts only with nodes that have the same key.
    """
    return float(max(1, count))


def all_nodes(slot: int, nodes: int) -> Access:
    return Access({slot}, scan_cost(nodes) + 1, [], False, partial(p.AllNodesScan, slot=slot))


def label_scan(slot: int, label: str, predicate: Predicate, cost: float) -> Access:
    build = partial(p.NodeByLabelScan, slot=slot, label=label)
    return Access({slot}, cost, [predicate], False, build)


def relationship_scan(relationship: Relationship, cost: float) -> Access:
    def build(source: p.Operator) -> p.Operator:
        return p.RelationshipScan(
            input=source,
            relationship=relationship.slot,
            start=relationship.left,
            end=relationship.right,
            types=relationship.types,
            direction=relationship.direction,
        )

    binds = {relationship.slot, relationship.left, relationship.right}
    return Access(binds, cost, [], False, build, relationship)
