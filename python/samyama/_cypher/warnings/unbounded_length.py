"""Warns about unbounded paths, where the number of possible paths can be very large."""

from samyama._base import codes
from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.warnings.nodes import Nodes

__all__ = ["check_lengths"]

TITLE = (
    "The provided pattern is unbounded, consider adding an upper limit to the number of node hops."
)
GQL_STATUS = "03N91"


def check_lengths(context: Context, nodes: Nodes) -> None:
    unbounded: list[ast.Node] = [
        *(
            pattern
            for pattern in nodes.of(ast.RelationshipPattern)
            if pattern.length and pattern.length[1] is None
        ),
        *(pattern for pattern in nodes.of(ast.Quantified) if pattern.high is None),
    ]
    if not unbounded:
        return
    # A search for shortest paths stops when it has found them, so it needs no limit.
    searched = {
        id(part)
        for path in nodes.of(ast.PathPattern)
        if path.shortest or path.selector
        for part in path.relationships
    }
    for node in unbounded:
        if id(node) not in searched:
            context.notify(
                node,
                codes.UNBOUNDED_VARIABLE_LENGTH_PATTERN,
                TITLE,
                "This pattern has no upper bound: every trail of any length is followed. Consider "
                "adding one, such as *..5 or {1,5}.",
                "PERFORMANCE",
                GQL_STATUS,
                severity="INFORMATION",
            )
