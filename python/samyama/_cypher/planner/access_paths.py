"""Lists the scans and seeks with which a pattern can begin."""

from collections.abc import Callable, Sequence
from functools import partial

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.access import (
    HINTED,
    Access,
    all_nodes,
    label_scan,
    relationship_scan,
    scan_cost,
)
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.estimates import label_of
from samyama._cypher.planner.query_graph import Predicate, QueryGraph, Relationship, is_plain
from samyama._cypher.planner.rules import dynamic_label, id_range, id_seek, index_seek, union_seek

__all__ = ["AccessPaths"]


class AccessPaths:
    """The access paths for the patterns of one clause."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.hints: dict[int, ast.Hint] = {}  # the hints that can be followed, by slot

    def accesses(
        self, graph: QueryGraph, pending: list[Relationship], bound: set[int]
    ) -> list[Access]:
        found: list[Access] = []
        for slot in graph.nodes:
            if slot not in bound:
                found += self._cached(
                    graph,
                    slot,
                    bound,
                    lambda at=slot: [self.node_access(at, graph, bound)],  # type: ignore[misc]
                )
        for relationship in pending:
            ends = {relationship.left, relationship.right}
            if is_plain(relationship) and not ends & bound and len(ends) == 2:
                find = partial(self._access_paths, relationship, graph, bound)
                found += self._cached(graph, relationship.slot, bound, find)
        return found

    @staticmethod
    def _cached(
        graph: QueryGraph, slot: int, bound: set[int], find: Callable[[], list[Access]]
    ) -> list[Access]:
        """Returns the access paths for a slot, and caches them in the graph.

        They change only when another predicate on the slot becomes evaluable.
        """
        known = graph.accesses.get(slot)
        if known is not None and not known[0]:
            return known[1]
        waiting = sum(not q.needs - {slot} <= bound for q in graph.predicates.using((slot,)))
        if known is None or known[0] != waiting:
            known = graph.accesses[slot] = waiting, find()
        return known[1]

    def _access_paths(
        self, relationship: Relationship, graph: QueryGraph, bound: set[int]
    ) -> list[Access]:
        """Returns the seeks and scans for one relationship."""
        found: list[Access] = []
        hint = self.hints.get(relationship.slot)
        relevant = graph.predicates.using((relationship.slot,))
        if "id_seek" not in self.context.disabled:
            found += id_seek.relationship_accesses(relationship, relevant, bound)
        if len(relationship.types) == 1 and "index_seek" not in self.context.disabled:
            found += index_seek.relationship_seeks(
                self.context, relationship, relevant, bound, hint
            )
        bounds = self._id_bounds(relationship.slot, relevant)
        if (
            (relationship.types or bounds)
            and hint is None
            and not {relationship.left, relationship.right} & set(self.hints)
        ):
            cost = scan_cost(self.context.catalog.count_relationships(relationship.types))
            found.append(id_range.restrict_scan(relationship_scan(relationship, cost), bounds))
        return found

    def _id_bounds(self, slot: int, predicates: Sequence[Predicate]) -> p.IdBounds | None:
        return None if "id_range" in self.context.disabled else id_range.bounds_of(slot, predicates)

    def node_access(self, slot: int, graph: QueryGraph, bound: set[int]) -> Access:
        """Returns the cheapest way to find one node."""
        predicates = graph.predicates.using((slot,))
        best = self._single_access(slot, predicates, bound)
        if best.cost > 1 and "union_seek" not in self.context.disabled:
            unions = union_seek.accesses(
                slot, predicates, bound, lambda known: self._single_access(slot, known, bound)
            )
            best = min([best, *unions], key=lambda access: access.cost)
        return best

    def _single_access(self, slot: int, predicates: Sequence[Predicate], bound: set[int]) -> Access:
        """Returns the cheapest way to find one node with a single scan or seek."""
        catalog = self.context.catalog
        bounds = self._id_bounds(slot, predicates)
        best = id_range.restrict_scan(all_nodes(slot, catalog.nodes), bounds)
        if "id_seek" not in self.context.disabled:
            ids = id_seek.access(slot, predicates, bound)
            if ids is not None:
                return ids
        hint = self.hints.get(slot)
        for predicate in predicates:
            name = label_of(predicate.expression, slot)
            if name is None:
                continue
            scan = label_scan(slot, name, predicate, scan_cost(catalog.labels.get(name, 0)))
            scan = id_range.restrict_scan(scan, bounds)
            if hint is not None and hint.kind == "scan" and hint.name == name:
                scan.cost = HINTED
                return scan
            if scan.cost < best.cost or (scan.cost == best.cost and not best.covers):
                best = scan
            if "index_seek" in self.context.disabled:
                continue
            for seek in index_seek.node_seeks(
                self.context, slot, predicate, name, predicates, bound, hint
            ):
                if seek.cost <= best.cost:
                    best = seek
        is_seek = len(best.covers) > 1
        if not is_seek and "dynamic_label" not in self.context.disabled:
            lookup = dynamic_label.access(catalog, slot, predicates, bound)
            return lookup if lookup and lookup.cost < best.cost else best
        return best
