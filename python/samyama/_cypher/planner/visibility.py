"""Decides which clauses can interfere with each other and so need an Eager between them (CIP2015-10-27).

A clause sees everything that earlier clauses did, for all rows, and nothing that later clauses do.
But rows pass through the operators one by one. So all rows must arrive before the next clause
begins if one of the two clauses writes and the other reads, or if both can write the same thing.

A write clause can also read: MERGE searches for its pattern, and an expression can read a property.
"""

from samyama._cypher import ast
from samyama._cypher.semantic.signatures import BY_NAME, READS, Reads
from samyama._cypher.tree import walk

__all__ = ["reads_graph", "writes_conflict"]

_READERS = (
    ast.Match,
    ast.Merge,
    ast.CallSubquery,
    ast.ProcedureCall,
    ast.Property,
    ast.Index,
    ast.HasLabels,
    ast.MapProjection,
    ast.Subquery,
    ast.PatternPredicate,
    ast.PatternComprehension,
)
#: Arguments that cannot be entities. With these, a function that reads properties does not access the graph.
_NO_ENTITIES = (ast.MapLiteral, ast.Literal)


def reads_graph(node: ast.Node) -> bool:
    """Returns whether a clause may read the graph.

    Every property counts as a property of an entity, because it is not known here what a variable
    holds.
    """
    return any(map(_reads, walk(node)))


def writes_conflict(earlier: type[ast.Clause], later: type[ast.Clause]) -> bool:
    """Returns whether two write clauses can interfere with each other.

    If so, the earlier one must finish all rows before the later one begins. CREATE creates new entities for each row,
    which no other row can see. So it does not conflict with another CREATE, nor with SET.
    """
    compatible = ((ast.Create, ast.Create), (ast.Create, ast.Set), (ast.Set, ast.Create))
    return (earlier, later) not in compatible


def _reads(node: ast.Node) -> bool:
    kind = node.__class__
    if kind is ast.SetProperties:
        return isinstance(node.value, ast.Variable)  # type: ignore[attr-defined]
    if kind is ast.Call:
        return _call_reads(node)  # type: ignore[arg-type]
    return kind in _READERS


def _call_reads(call: ast.Call) -> bool:
    name = call.name.lower()
    reads = READS.get(name)
    if reads is None:
        # A user-defined function gets the labels and properties of each entity among its arguments.
        return "." in name and name not in BY_NAME
    # `point({x: 1, y: 2})` reads nothing, `point(node)` does.
    return reads != {Reads.PROPERTIES} or not isinstance(call.arguments[0], _NO_ENTITIES)
