"""Plans patterns: turns the patterns of one MATCH into operators.

``PatternReader`` first builds a query graph. Then the planner repeats these steps until everything is bound:

1. It follows the cheapest relationship from a node that is bound.
2. If there is none, it begins a new part, where the rest of the pattern costs least.
3. It adds each predicate as soon as all slots that the predicate needs are bound.

The rules in ``planner/rules`` choose among alternatives by cost. This module carries out their decisions.
"""

from collections.abc import Sequence
from typing import cast

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.access import Access
from samyama._cypher.planner.access_paths import AccessPaths
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.estimates import Estimates
from samyama._cypher.planner.expressions import Lowering, add_filters
from samyama._cypher.planner.hints import usable_hints
from samyama._cypher.planner.pattern_reader import PatternReader
from samyama._cypher.planner.quantified import plan_repeat
from samyama._cypher.planner.query_graph import (
    DEFERRED_SLOT,
    Predicate,
    Predicates,
    QueryGraph,
    Relationship,
    differs,
    is_plain,
    may_be_same,
)
from samyama._cypher.planner.rules import (
    expand_direction,
    hash_join,
    materialize_side,
    once_per_row,
    plain_repeat,
    seek_neighbour,
    start_point,
)
from samyama._cypher.planner.selectors import plan_selected
from samyama._cypher.planner.slots import is_volatile
from samyama._cypher.planner.steps import bound_step, shortest_step, step
from samyama._cypher.tree import conjuncts

__all__ = ["Patterns"]

#: Below this many rows, caching subexpressions of predicates does not pay off.
SCAN_ROWS_MIN = 8.0


class Patterns:
    """Plans the patterns of one clause."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.single = True  # each input row gives at most one row
        self.access_paths = AccessPaths(context)
        self.outer: Names = {}  # the variables from before the clause
        self.walked: list[Relationship] = []  # relationships that were used before this pattern
        self.rows = 1.0  # the estimated rows so far
        self.splits: list[p.Expression] = []  # the equalities that join a split pattern
        self.mode: p.PathMode = "trail"  # what the paths may contain twice
        self.is_first = False  # no operator but Argument is below this pattern

    def plan(
        self,
        source: p.Operator,
        outer: Names,
        paths: list[ast.PathPattern],
        where: ast.Expr | None,
        hints: Sequence[ast.Hint] = (),
    ) -> tuple[p.Operator, Names]:
        """Extends each row of ``source`` by every match of the patterns.

        Returns the operator, and the slots of all variables after the clause.
        """
        assert len(paths) == 1 or not any(path.selector for path in paths), (
            "a path with a selector is the only pattern"
        )
        self.mode = cast(p.PathMode, paths[0].mode)
        if paths[0].selector and paths[0].relationships:
            return plan_selected(self, source, outer, paths[0], where)
        names, graph = dict(outer), QueryGraph()
        self.outer = outer
        paths, renamed = plain_repeat.apply(paths, self.context.disabled)
        reader = PatternReader(self.context, graph)
        parts = [reader.add_path(names, path) for path in paths]
        names = {renamed.get(name, name): slot for name, slot in names.items()}
        lowering = Lowering(self.context, names, Patterns)
        for path, slots in zip(paths, parts, strict=True):
            reader.add_path_conditions(lowering, path, *slots)
        for condition in conjuncts(where):
            reader.add_predicate(lowering.lower(condition))
        self.access_paths.hints = usable_hints(self.context, names, hints)
        bound = set(outer.values())
        # A predicate has to wait only for slots that this clause binds.
        local_slots = self._bound_slots(graph) - bound
        for relationship in graph.relationships:
            reader.defer_hops(relationship, local_slots)
        # A previously bound variable on its own, as in `MATCH (n)`, can hold null (no match) or a non-node (an error).
        # Expansions perform this check themselves.
        walked = {end for r in graph.relationships for end in (r.left, r.right)}
        for slot in sorted(set(graph.nodes) & bound - walked):
            is_node = p.Function("is pattern node", [p.Slot(slot)])
            graph.predicates.append(Predicate(is_node, set()))
        for predicate in graph.predicates:
            predicate.needs &= local_slots
            if self.context.has_volatile_call and is_volatile(predicate.expression):
                predicate.needs = {DEFERRED_SLOT}
        self.estimates = Estimates(self.context.catalog, graph)
        if not set(graph.nodes) & bound:
            self._split(graph)
        return self._join(source, graph, bound), names

    def rows_at(self, node: int, graph: QueryGraph, bound: set[int]) -> float:
        """Returns the estimated number of nodes that satisfy the predicates on one node."""
        access = self.access_paths.node_access(node, graph, bound)
        return access.cost * Estimates(self.context.catalog, graph).residual_selectivity(access)

    def bind(self, source: p.Operator, graph: QueryGraph, bound: set[int]) -> p.Operator:
        """Plans a query graph that is a part of the clause, and adds its slots to ``bound``."""
        self.estimates = Estimates(self.context.catalog, graph)
        return self._join(source, graph, bound)

    # ---------------------------------------------------------------------------------------------------- joining

    def _join(self, source: p.Operator, graph: QueryGraph, bound: set[int]) -> p.Operator:
        """Adds operators until all nodes, relationships and predicates of the graph are in the plan."""
        pending = list(graph.relationships)
        used = list(self.walked)
        self.is_first = isinstance(source, p.Argument)
        source = self._filter(source, graph, bound)
        while True:
            relationship = self._next_step(pending, bound)
            if relationship is not None:
                source = self._seek_end(source, graph, relationship, bound)
                source = self._step(source, graph, relationship, used, bound)
                pending.remove(relationship)
                used.append(relationship)
            elif any(slot not in bound for slot in graph.nodes) or pending:
                source = self._start(source, graph, pending, used, bound)
            else:
                break
            source = self._filter(source, graph, bound)
        source = self._filter(source, graph, bound | {DEFERRED_SLOT})
        assert not graph.predicates, "every predicate has been placed"
        return source

    def _filter(self, source: p.Operator, graph: QueryGraph, bound: set[int]) -> p.Operator:
        """Adds the filters, lists and paths whose inputs are bound.

        Building a list or path takes linear time, so the other filters come first.
        """
        lists, graph.backwards = graph.backwards, []
        source = self._apply_predicates(source, graph, bound - set(lists))
        if not lists and not graph.paths:
            return source
        for slot in lists:
            source = p.Projection(source, [slot], [p.Function("reverse", [p.Slot(slot)])])
        for path in [path for path in graph.paths if path[0] not in bound]:
            slot, slots = path
            if all(part in bound for part in slots) and graph.walked.issuperset(slots[1::2]):
                source = p.Projection(input=source, slots=[slot], expressions=[p.PathBuild(slots)])
                bound.add(slot)
        return self._apply_predicates(source, graph, bound)

    def _apply_predicates(
        self, source: p.Operator, graph: QueryGraph, bound: set[int]
    ) -> p.Operator:
        ready = [predicate for predicate in graph.predicates if predicate.needs <= bound]
        for predicate in ready:
            graph.predicates.remove(predicate)
        expressions = [predicate.expression for predicate in ready]
        if "once_per_row" not in self.context.disabled:
            expressions = [
                once_per_row.constants(self.context, expression) for expression in expressions
            ]
        return add_filters(source, expressions)

    def _cache_invariants(
        self, source: p.Operator, graph: QueryGraph, access: Access, bound: set[int]
    ) -> p.Operator:
        """Caches predicate subexpressions that are invariant during a scan.

        Only predicates that are tested directly after the scan are considered.
        """
        if access.cost < SCAN_ROWS_MIN or "once_per_row" in self.context.disabled:
            return source
        slots: list[int] = []
        for predicate in graph.predicates.using(access.binds):
            if predicate.needs <= bound | access.binds:
                predicate.expression, found = once_per_row.parts(
                    self.context, predicate.expression, access.binds
                )
                slots += found
        if not slots:
            return source
        nulls: list[p.Expression] = [p.Literal(None) for _ in slots]
        return p.Projection(input=source, slots=slots, expressions=nulls)

    def _next_step(self, pending: list[Relationship], bound: set[int]) -> Relationship | None:
        """Returns the next relationship to expand, or None if none is adjacent to a bound node."""
        if "expand_direction" not in self.context.disabled:
            return expand_direction.cheapest(pending, bound, self.estimates)
        ready = (r for r in pending if expand_direction.cost(r, bound, self.estimates) is not None)
        return next(ready, None)

    def _seek_end(
        self, source: p.Operator, graph: QueryGraph, relationship: Relationship, bound: set[int]
    ) -> p.Operator:
        """Binds the far end of a relationship by a seek, if that is cheaper than testing all neighbours."""
        start, end, _ = expand_direction.orient(relationship, bound)
        if end in bound or not is_plain(relationship) or "seek_neighbour" in self.context.disabled:
            return source
        access = self.access_paths.node_access(end, graph, bound)
        if not seek_neighbour.is_cheaper(
            access, self.rows, self.estimates.fan_out(relationship, start), self.estimates
        ):
            return source
        for predicate in access.covers:
            graph.predicates.remove(predicate)
        bound.add(end)
        return access.build(source)

    def _step(
        self,
        source: p.Operator,
        graph: QueryGraph,
        relationship: Relationship,
        used: list[Relationship],
        bound: set[int],
    ) -> p.Operator:
        """Adds the operator that follows a relationship."""
        self.single = False
        graph.walked.add(relationship.slot)
        if not {relationship.left, relationship.right} <= bound:
            start, end, _ = expand_direction.orient(relationship, bound)
            self.rows *= self.estimates.fan_out(relationship, start)
            self.rows *= self.estimates.step_selectivity(relationship, end)
        exclude = [other.slot for other in self._must_differ(relationship, used)]
        if relationship.is_bound:
            return bound_step(self.context, source, relationship, exclude, bound)
        if relationship.quantified is not None:
            return plan_repeat(self, source, graph, relationship, exclude, bound)
        if relationship.shortest is not None:
            return shortest_step(
                self.context,
                source,
                graph,
                relationship,
                bound,
                lambda right: self._filter(right, graph, bound),
            )
        return step(self.context, source, graph, relationship, exclude, bound, self.mode)

    def _must_differ(
        self, relationship: Relationship, used: list[Relationship]
    ) -> list[Relationship]:
        """Returns the earlier relationships that need a uniqueness check against this one."""
        return [rel for rel in used if self.mode != "walk" and may_be_same(rel, relationship)]

    # --------------------------------------------------------------------------------------------------- starting

    def _start(
        self,
        source: p.Operator,
        graph: QueryGraph,
        pending: list[Relationship],
        used: list[Relationship],
        bound: set[int],
    ) -> p.Operator:
        """Binds a node or relationship that cannot be reached from a bound one."""
        access = self._choose(graph, pending, bound)
        joined = self._join_component(source, graph, access, pending, used, bound)
        if joined is not None:
            return joined
        self.rows *= max(access.cost, 0.0)
        self.rows *= self.estimates.residual_selectivity(access)
        for predicate in access.covers:
            graph.predicates.remove(predicate)
        if access.relationship is not None:
            self._begin_with(graph, access.relationship, pending, used)
        source = self._cache_invariants(source, graph, access, bound)
        self.single = self.single and access.single
        bound |= access.binds
        return access.build(source)

    def _choose(self, graph: QueryGraph, pending: list[Relationship], bound: set[int]) -> Access:
        """Returns the best way to begin a new part of the pattern."""
        if "start_point" in self.context.disabled:
            free = next(slot for slot in graph.nodes if slot not in bound)
            return self.access_paths.node_access(free, graph, bound)
        accesses: Sequence[Access] = self.access_paths.accesses(graph, pending, bound)
        if bound and len(accesses) > 1 and self._may_hash():
            accesses = hash_join.probe_side_accesses(accesses, graph, pending, bound)
        return start_point.choose(accesses, pending, bound, self.estimates)

    def _begin_with(
        self,
        graph: QueryGraph,
        relationship: Relationship,
        pending: list[Relationship],
        used: list[Relationship],
    ) -> None:
        """Records that a relationship and both its nodes are bound in one step."""
        for other in self._must_differ(relationship, used):
            graph.predicates.append(Predicate(differs(relationship, other), set()))
        pending.remove(relationship)
        used.append(relationship)
        graph.walked.add(relationship.slot)

    # ------------------------------------------------------------------------------------------------------ joins

    def _may_hash(self) -> bool:
        return "hash_join" not in self.context.disabled

    def _split(self, graph: QueryGraph) -> None:
        """Splits a pattern in two if expanding it would produce too many intermediate rows.

        The pattern is split at a node. The node gets a second slot for the second part, and a predicate requires that
        both slots hold the same node.
        """
        is_small = 2 <= len(graph.relationships) <= hash_join.SPLIT_RELATIONSHIPS_MAX
        if not is_small or not self._may_hash():
            return
        accesses = self.access_paths.accesses(graph, graph.relationships, set())
        found = hash_join.find_split(graph, accesses, self.estimates)
        if found is None:
            return
        relationship, node = found
        half = self.context.new_slot()
        if relationship.left == node:
            relationship.left = half
        else:
            relationship.right = half
        graph.nodes.append(half)
        same = p.Comparison([p.Slot(node), p.Slot(half)], ["="])
        graph.predicates.append(Predicate(same, {node, half}))
        # The split invalidates these cached results.
        graph.accesses.clear()
        self.estimates.costs.clear()
        self.splits.append(same)

    def _join_component(
        self,
        source: p.Operator,
        graph: QueryGraph,
        access: Access,
        pending: list[Relationship],
        used: list[Relationship],
        bound: set[int],
    ) -> p.Operator | None:
        """Plans the next part of the pattern on its own, and joins it with the rows so far.

        If an equality connects the two, it uses a hash join. Returns None if it is cheaper to match the part again for
        each row.
        """
        if self.rows < 2 and not self.splits:
            return None
        part = hash_join.find_component(access.binds & set(graph.nodes), graph, pending, bound)
        if part is None or not hash_join.can_compare(part.relationships, used):
            return None
        relevant = graph.predicates.using(part.slots)
        found = hash_join.keys(relevant, part, bound) if self._may_hash() else []
        join_on = [key.predicate for key in found]
        filters = [q for q in relevant if hash_join.is_independent(q, part) and q not in join_on]
        subgraph = QueryGraph(part.nodes, part.relationships, Predicates(filters))
        estimates = Estimates(self.context.catalog, subgraph)
        nested = start_point.estimate_from(access, pending, bound, self.estimates)[0]
        best = start_point.choose(
            self.access_paths.accesses(subgraph, part.relationships, set()),
            part.relationships,
            set(),
            estimates,
        )
        cost, rows = start_point.estimate_from(best, part.relationships, set(), estimates)
        # If both sides begin with the argument row, they can be swapped. The right side is kept in memory and should
        # be the smaller one.
        is_swapped = bool(found) and self.is_first and self.rows < rows
        if found:
            is_split = any(predicate.expression in self.splits for predicate in join_on)
            if not is_split and not hash_join.is_cheaper(self.rows, nested, cost, rows):
                return None
        elif "materialize_side" in self.context.disabled or not materialize_side.is_cheaper(
            self.rows, nested, cost, rows
        ):
            return None
        inner = Patterns(self.context)
        inner.access_paths, inner.estimates, inner.mode = self.access_paths, estimates, self.mode
        right = inner._join(p.Argument(), subgraph, set())
        for predicate in [*join_on, *filters]:
            graph.predicates.remove(predicate)
        for relationship in part.relationships:
            self._begin_with(graph, relationship, pending, used)
        self.single = False
        sides, build_slots = (source, right), part.slots
        if is_swapped:
            sides, build_slots = sides[::-1], bound & self._bound_slots(graph)
        bound |= part.slots
        if not found:
            self.rows *= max(1.0, rows)
            return p.CartesianProduct(input=source, right=right, right_slots=sorted(build_slots))
        self.rows *= max(1.0, rows) * 0.1
        keys = [key.left for key in found], [key.right for key in found]
        if is_swapped:
            keys = keys[::-1]
        return p.HashJoin(
            input=sides[0],
            right=sides[1],
            left_keys=keys[0],
            right_keys=keys[1],
            right_slots=sorted(build_slots),
        )

    @staticmethod
    def _bound_slots(graph: QueryGraph) -> set[int]:
        """Returns every slot that this pattern binds."""
        return {
            *graph.nodes,
            *(r.slot for r in graph.relationships),
            *(slot for slot, _ in graph.paths),
            *(slot for r in graph.relationships for slot in r.groups.values()),
        }
