"""Derives a projection from the nodes and relationships of another that satisfy two predicates.

As in GDS, a missing float fails every comparison, and a missing integer is the minimum integer.
"""

from dataclasses import dataclass, replace
from functools import partial, reduce

from samyama._cypher import ast
from samyama._cypher.errors import CypherError
from samyama._cypher.parser import parse_expression
from samyama._cypher.tree import label_parts
from samyama._engine.gds import operations as ops
from samyama._engine.gds.engine import Array
from samyama._engine.gds.projection import Projection, Relationships, Subgraph, select_entries
from samyama._engine.procedures import Map, ProcedureError

__all__ = ["filter_projection"]

_CHARACTERS_MAX = 10_000


@dataclass
class _Predicate:
    """Evaluates a predicate on all nodes, or on the relationships of one type."""

    graph: Subgraph
    text: str
    parameters: Map
    type_name: str | None = None

    def evaluate(self) -> Array:
        if len(self.text) > _CHARACTERS_MAX:
            raise ProcedureError(f"a filter can have at most {_CHARACTERS_MAX} characters")
        try:
            mask = self._mask(parse_expression("true" if self.text.strip() == "*" else self.text))
        except (CypherError, RecursionError) as error:
            raise ProcedureError(f"invalid filter: {error}") from None
        return self._combine("AND", mask, self._constant(1))

    @property
    def _variable(self) -> str:
        return "n" if self.type_name is None else "r"

    def _constant(self, number: float) -> Array:
        return self.graph.engine.array([number])

    def _combine(self, operator: str, left: Array, right: Array) -> Array:
        graph = self.graph
        count = graph.types[self.type_name].adjacency.count if self.type_name else graph.node_count
        return graph.engine.compute(
            ops.Combine(count=count, left=left, operator=operator, right=right), 8 * count
        )

    def _mask(self, node: ast.Expr) -> Array:
        match node:
            case ast.Literal(value=bool(value)):
                return self._constant(int(value))
            case ast.Unary(operator="NOT"):
                return self._combine("=", self._mask(node.operand), self._constant(0))
            case ast.Binary(operator="AND" | "OR" | "XOR"):
                return self._combine(
                    node.operator.replace("XOR", "<>"),
                    self._mask(node.left),
                    self._mask(node.right),
                )
            case ast.Comparison():
                values = [self._numbers(operand) for operand in node.operands]
                return reduce(
                    partial(self._combine, "AND"),
                    map(self._combine, node.operators, values, values[1:], strict=False),
                )
            case ast.HasLabels(entity=ast.Variable(name=self._variable)):
                names, dynamic, other = label_parts(node.labels)
                if not dynamic and other is None:
                    # As in GDS, `r:A:B` accepts either type.
                    operator = "AND" if self.type_name is None else "OR"
                    return reduce(partial(self._combine, operator), map(self._has_label, names))
        raise self._unexpected(node, f"a comparison, {self._variable}:Name, AND, OR, XOR or NOT")

    def _has_label(self, name: str) -> Array:
        if self.type_name is None:
            return self.graph.label_mask(name)
        return self._constant(
            int(self.type_name in select_entries([name], self.graph.types, "relationship types"))
        )

    def _numbers(self, node: ast.Expr) -> Array:
        match node:
            case ast.Literal(value=int(number) | float(number)):
                return self._constant(number)
            case ast.Unary(operator="-", operand=ast.Literal(value=int(number) | float(number))):
                return self._constant(-number)
            case ast.Parameter() if isinstance(
                value := self.parameters.get(node.name), int | float
            ):
                return self._constant(value)
            case ast.Property(entity=ast.Variable(name=self._variable)) if values := self._property(
                node.key
            ):
                return values
            case ast.Call() if node.name.lower() == "degree" and self.type_name is None:
                types = [
                    str(item.value) for item in node.arguments if isinstance(item, ast.Literal)
                ]
                if len(types) == len(node.arguments):
                    graph = Subgraph(self.graph.engine, self.graph.projection, "*", types or "*")
                    return graph.engine.compute(
                        ops.DegreeCentrality(graph=graph.topology(), orientation="NATURAL")
                    )
        raise self._unexpected(
            node,
            f"a number, one of `parameters`, or a projected numeric property of `{self._variable}`",
        )

    def _property(self, key: str) -> Array | None:
        if self.type_name is None:
            found = self.graph.projection.node_properties.get(key)
            return (
                found.values if found and found.values.type_name in ("Integer", "Float") else None
            )
        if weights := self.graph.types[self.type_name].properties.get(key):
            return weights.values
        is_known = any(key in other.properties for other in self.graph.types.values())
        return self._constant(float("nan")) if is_known else None

    def _unexpected(self, node: ast.Expr, expected: str) -> ProcedureError:
        return ProcedureError(
            f"invalid filter: expected {expected}, got `{self.text[node.start : node.end]:.100}`"
        )


def filter_projection(
    graph: Subgraph, nodes: str, relationships: str, parameters: Map
) -> Projection:
    """``graph`` is a whole projection. Labels and types that become empty are dropped."""
    engine, source = graph.engine, graph.projection
    engine.undo_log.check_current(source.node_properties, list(source.node_properties))
    positions = engine.compute(
        ops.MaskPositions(mask=_Predicate(graph, nodes, parameters).evaluate())
    )
    labels: dict[str, Array] = {}
    for label in source.labels:
        members = engine.compute(
            ops.MaskPositions(mask=engine.gather(graph.label_mask(label), positions))
        )
        labels |= {label: members} if members.count else {}
    properties = {
        key: replace(prop, values=engine.gather(prop.values, positions), labels=owners)
        for key, prop in source.node_properties.copy().items()
        if (owners := prop.labels.intersection(labels))
    }
    types = {}
    for name, rels in graph.types.items():
        mask = _Predicate(graph, relationships, parameters, name).evaluate()
        adjacency, indexes = engine.compute(
            ops.FilterRelationships(adjacency=rels.adjacency, positions=positions, mask=mask)
        )
        if adjacency.count:
            weights = {
                key: replace(prop, values=engine.gather(prop.values, indexes))
                for key, prop in rels.properties.items()
            }
            types[name] = Relationships(adjacency, rels.is_undirected, weights)
    filters = {"nodeFilter": nodes, "relationshipFilter": relationships[:_CHARACTERS_MAX]}
    return Projection(
        engine.gather(source.ids, positions), labels, properties, types, filters, source.are_stored
    )
