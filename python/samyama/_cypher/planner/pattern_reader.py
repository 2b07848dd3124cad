"""Turns the patterns of the syntax tree into a query graph.

Nodes and relationships become slots. Labels, property maps and WHERE conditions become predicates. A per-hop predicate
stays with its variable-length path, unless it uses variables that the same clause binds.
"""

from typing import Any

import msgspec

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering, slots_of
from samyama._cypher.planner.query_graph import (
    Predicate,
    QueryGraph,
    Relationship,
    group_names,
    type_names,
)
from samyama._cypher.semantic.scope import SINGLETON_SUFFIX
from samyama._cypher.tree import conjuncts

__all__ = ["PatternReader"]

_DIRECTIONS: dict[str, p.Direction] = {"out": "out", "in": "in", "both": "both", "bidir": "both"}


class PatternReader:
    """Adds patterns to ``graph``."""

    def __init__(self, context: Context, graph: QueryGraph) -> None:
        self.context, self.graph = context, graph
        self._nodes: set[int] = set()

    def defer_hops(self, relationship: Relationship, local_slots: set[int]) -> None:
        """Moves a predicate out of a variable-length path if it uses other variables of this clause.

        It becomes a predicate on the list of the path's relationships, which is tested when those
        variables are bound.
        """
        hop, predicate = relationship.hop, relationship.hop_predicate
        if hop is None or predicate is None or not slots_of(predicate) & local_slots:
            return
        relationship.hop = relationship.hop_predicate = None
        self.add_predicate(p.Quantifier("all", hop, p.Slot(relationship.slot), predicate))

    def add_predicate(self, expression: p.Expression) -> None:
        """Adds a predicate with the slots that it needs."""
        if self.graph.paths:
            expression = self._with_ends(expression)
        for part in _split_comparison(expression):
            self.graph.predicates.append(Predicate(part, slots_of(part)))

    def _with_ends(self, expression: Any) -> Any:
        """Replaces references to a path's first and last node with their slots, if this clause binds the path.

        Then ``WHERE last(nodes(p)).id = 7`` does not need the path, and the search can begin there.
        """
        if isinstance(expression, p.Function) and expression.name in ("head", "last"):
            match expression.arguments:
                case [p.Function(name="nodes", arguments=[p.Slot(slot=path)])]:
                    slots = next((slots for slot, slots in self.graph.paths if slot == path), None)
                    if slots is not None:
                        return p.Slot(slots[0] if expression.name == "head" else slots[-1])
        if isinstance(expression, p.Subplan) or not isinstance(expression, p.Node_):
            return expression
        changes: dict[str, Any] = {}
        for name in expression.__struct_fields__:
            old = getattr(expression, name)
            is_list = isinstance(old, list)
            new = [self._with_ends(item) for item in old] if is_list else self._with_ends(old)
            if new != old if is_list else new is not old:
                changes[name] = new
        return msgspec.structs.replace(expression, **changes) if changes else expression

    def add_path(self, names: Names, path: ast.PathPattern) -> tuple[list[int], list[Relationship]]:
        """Adds the parts of a path.

        Returns the slots of its nodes and the relationships between them, in order.
        """
        slots = [self._add_node(names, path.nodes[0])]
        between: list[Relationship] = []
        for pattern, node in zip(path.relationships, path.nodes[1:], strict=True):
            left, right = slots[-1], self._add_node(names, node)
            if isinstance(pattern, ast.Quantified):
                relationship = self._add_quantified(names, pattern, left, right)
            else:
                relationship = self._add_relationship(names, pattern, left, right)
                relationship.shortest = path.shortest
            self.graph.relationships.append(relationship)
            self.context.has_long_paths |= relationship.length is not None
            between.append(relationship)
            slots += [relationship.slot, right]
        # A selector tests this while it searches.
        tests_cycles = path.mode == "acyclic" and not path.selector
        if path.variable is not None or tests_cycles:
            slot = self.context.new_slot()
            self.graph.paths.append((slot, slots))
            if path.variable is not None:
                names[path.variable] = slot
            if tests_cycles:
                self.add_predicate(p.Function("is acyclic", [p.Slot(slot)]))
            for relationship in between:
                relationship.is_named = True
        return slots[::2], between

    def add_path_conditions(
        self,
        lowering: Lowering,
        path: ast.PathPattern,
        nodes: list[int],
        between: list[Relationship],
    ) -> None:
        """Adds the predicates of a path: its labels, properties and conditions."""
        for node, slot in zip(path.nodes, nodes, strict=True):
            self._add_conditions(lowering, slot, node.labels, node.properties, node.where)
        for pattern, relationship in zip(path.relationships, between, strict=True):
            if isinstance(pattern, ast.RelationshipPattern):
                self._add_relationship_conditions(lowering, pattern, relationship)
        for condition in conjuncts(path.where):
            self.add_predicate(lowering.lower(condition))

    def _add_quantified(
        self, names: Names, pattern: ast.Quantified, left: int, right: int
    ) -> Relationship:
        slot, length = self.context.new_slot(), (pattern.low, pattern.high)
        types, direction = _inner_types(pattern)
        relationship = Relationship(
            slot, left, right, direction, types, length, True, quantified=pattern
        )
        for name in group_names(pattern):
            group = self.context.new_slot()
            relationship.groups[name] = names[name.removesuffix(SINGLETON_SUFFIX)] = group
        return relationship

    def _add_node(self, names: Names, node: ast.NodePattern) -> int:
        slot = names.get(node.variable) if node.variable is not None else None
        if slot is None:
            slot = self.context.new_slot()
            if node.variable is not None:
                names[node.variable] = slot
        if slot not in self._nodes:
            self._nodes.add(slot)
            self.graph.nodes.append(slot)
        return slot

    def _add_relationship(
        self, names: Names, pattern: ast.RelationshipPattern, left: int, right: int
    ) -> Relationship:
        name = pattern.variable
        relationship = Relationship(
            -1,
            left,
            right,
            _DIRECTIONS[pattern.direction],
            type_names(pattern.types) or [],
            pattern.length,
            name is not None,
        )
        if (
            name is not None
            and name in names
            and any(
                rel.slot == names[name] and not rel.is_bound for rel in self.graph.relationships
            )
        ):
            # With REPEATABLE ELEMENTS, a variable can appear twice.
            relationship.slot = self.context.new_slot()
            self.add_predicate(
                p.Comparison([p.Slot(names[name]), p.Slot(relationship.slot)], ["="])
            )
            return relationship
        if name is not None and name in names:
            relationship.slot, relationship.is_bound = names[name], True
            relationship.is_list = bool(pattern.length)
            return relationship
        relationship.slot = self.context.new_slot()
        if name is not None:
            names[name] = relationship.slot
        return relationship

    def _add_conditions(
        self,
        lowering: Lowering,
        slot: int,
        labels: ast.LabelExpr | None,
        properties: ast.Expr | None,
        where: ast.Expr | None,
    ) -> None:
        if labels is not None:
            for part in labels.operands if isinstance(labels, ast.LabelAnd) else [labels]:
                self.add_predicate(lowering.has_labels(p.Slot(slot), part))
        for condition in self._property_conditions(lowering, slot, properties):
            self.add_predicate(condition)
        for conjunct in conjuncts(where):
            self.add_predicate(lowering.lower(conjunct))

    def _property_conditions(
        self, lowering: Lowering, slot: int, properties: ast.Expr | None
    ) -> list[p.Expression]:
        if properties is None:
            return []
        assert isinstance(properties, ast.MapLiteral), "semantic analysis rejects a parameter here"
        pairs = zip(properties.keys, properties.values, strict=True)
        return [
            p.Comparison([p.Property(p.Slot(slot), key), lowering.lower(value)], ["="])
            for key, value in pairs
        ]

    def _add_relationship_conditions(
        self,
        lowering: Lowering,
        pattern: ast.RelationshipPattern,
        relationship: Relationship,
    ) -> None:
        labels = pattern.types if type_names(pattern.types) is None else None
        if pattern.length is None and relationship.shortest is None:
            self._add_conditions(
                lowering, relationship.slot, labels, pattern.properties, pattern.where
            )
            return
        hop = self.context.new_slot()
        inner = lowering.inner({pattern.variable: hop}) if pattern.variable else lowering
        conditions = self._property_conditions(lowering, hop, pattern.properties)
        if labels is not None:
            conditions.append(lowering.has_labels(p.Slot(hop), labels))
        if pattern.where is not None:
            conditions.append(inner.lower(pattern.where))
        if not conditions:
            return
        predicate = p.And(conditions) if len(conditions) > 1 else conditions[0]
        if relationship.is_bound:
            self.add_predicate(p.Quantifier("all", hop, p.Slot(relationship.slot), predicate))
        else:
            relationship.hop, relationship.hop_predicate = hop, predicate


def _inner_types(pattern: ast.Quantified) -> tuple[list[str], p.Direction]:
    """Returns the types of all relationships inside a quantified path pattern, and their direction.

    No types means any type. The direction is only used for estimates.
    """
    types: list[str] = []
    directions = set()
    for inner in pattern.path.relationships:
        names = type_names(inner.types) if isinstance(inner, ast.RelationshipPattern) else []
        if not isinstance(inner, ast.RelationshipPattern) or not names:
            return [], "both"
        types += names
        directions.add(_DIRECTIONS[inner.direction])
    is_one_way = len(directions) == 1 and directions <= {"out", "in"}
    return list(dict.fromkeys(types)), directions.pop() if is_one_way else "both"


def _split_comparison(expression: p.Expression) -> list[p.Expression]:
    """Splits ``a < b < c`` into ``a < b`` and ``b < c``, so that an index can be used for each.

    This is done only if the operands in the middle are cheap to evaluate twice.
    """
    simple = p.Slot | p.Property | p.Literal | p.AutoParameter | p.Parameter
    if not isinstance(expression, p.Comparison) or not all(
        isinstance(o, simple) for o in expression.operands[1:-1]
    ):
        return [expression]
    pairs = zip(expression.operands, expression.operands[1:], expression.operators, strict=False)
    return [p.Comparison([left, right], [operator]) for left, right, operator in pairs]
