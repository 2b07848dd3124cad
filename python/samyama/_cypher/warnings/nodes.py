"""The nodes of a query by their class. The tree is walked once for all kinds of warnings."""

from collections.abc import Sequence

from samyama._cypher import ast
from samyama._cypher.tree import children

__all__ = ["Nodes"]


class Nodes:
    """``of(kind)`` returns all nodes of exactly this class, in no particular order."""

    def __init__(self, query: ast.Query) -> None:
        self.query = query
        self._by_kind: dict[type[ast.Node], list[ast.Node]] = {}
        stack: list[ast.Node] = [query]
        while stack:
            node = stack.pop()
            self._by_kind.setdefault(node.__class__, []).append(node)
            stack += children(node)

    def of[N: ast.Node](self, kind: type[N]) -> Sequence[N]:
        return self._by_kind.get(kind, ())  # type: ignore[return-value]
