"""Determines which graph each part of a statement uses, and checks where USE appears.

A statement on a standard database runs on one graph, whatever it consists of. On a composite database, each query
after a USE runs on the graph that it names. The enclosing query processes their rows and has no graph.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.tree import children, walk

if TYPE_CHECKING:
    from samyama._cypher.semantic.analyser import Analyser

__all__ = ["UsedGraph", "find_graphs"]

#: Constructs that need a graph, and so cannot appear outside USE on a composite database.
_NEEDS_GRAPH = (
    *(ast.Match, ast.Create, ast.Merge, ast.Set, ast.Delete, ast.Foreach),
    *(ast.PatternPredicate, ast.PatternComprehension),
)


class UsedGraph(NamedTuple):
    """A graph that a USE names. ``is_dynamic`` is set if a function does that, whose call is then the name."""

    name: str
    is_dynamic: bool


def find_graphs(analyser: Analyser, statement: ast.Statement, composite: str) -> list[UsedGraph]:
    """Checks every USE of a statement on the composite database of this name, or on a standard one if it is empty.

    On a composite database, only the queries that run on another graph keep their USE. On a standard one, none
    does, and the graphs are returned that have to be the statement's own database.
    """
    if not composite:
        return _on_one_graph(analyser.text, statement)
    if isinstance(statement.body, ast.Query):
        statement.database = None
        _Composite(analyser, composite).outside(statement.body)
    elif isinstance(statement.body, ast.CreateSchema | ast.Drop) and statement.database in (
        None,
        composite,
    ):
        _fail_without_graph(analyser, statement.body)
    return []


def _on_one_graph(text: str, statement: ast.Statement) -> list[UsedGraph]:
    found = []
    if isinstance(statement.body, ast.Query):
        if any(part.use is None for part in statement.body.parts):
            # A part of a UNION without USE means the database of the session, so no other part can choose another one.
            statement.database = None
        for part in _queries(statement.body):
            # A USE is dropped only if it names the database to which the statement is sent.
            is_chosen = part is statement.body.parts[0] and statement.database is not None
            if part.use is not None and not (is_chosen and part.use.name == statement.database):
                found.append(_shown(text, part.use))
            part.use = None
    return found


def _queries(node: ast.Node) -> Iterator[ast.SingleQuery]:
    return (part for part in walk(node) if isinstance(part, ast.SingleQuery))


def _shown(text: str, use: ast.Use) -> UsedGraph:
    name = use.name or text[use.start + len("USE") : use.end].strip()
    return UsedGraph(name, use.name is None)


def _fail_without_graph(analyser: Analyser, node: ast.Node) -> None:
    message = (
        "Graph access operations are not supported on composite databases;"
        " select a graph with USE first"
    )
    analyser.fail(node, e.NO_GRAPH_HERE, message)


class _Composite:
    """Checks a query on a composite database."""

    def __init__(self, analyser: Analyser, name: str) -> None:
        self.analyser, self.name = analyser, name

    def outside(self, node: ast.Node) -> None:
        """Checks what runs on no graph."""
        if isinstance(node, ast.SingleQuery) and node.use is not None:
            if node.use.name != self.name:
                self._inside(node)
                return
            node.use = None
        if isinstance(node, _NEEDS_GRAPH):
            _fail_without_graph(self.analyser, node)
        if isinstance(node, ast.ProcedureCall):
            procedure = self.analyser.registry.find(node.name)
            if procedure is not None and procedure.is_write:
                _fail_without_graph(self.analyser, node)
        self._check_batches(node)
        for child in children(node):
            self.outside(child)

    def _inside(self, part: ast.SingleQuery) -> None:
        """Checks a query that runs on one graph, to its end."""
        for node in walk(part):
            self._check_batches(node)
            if not isinstance(node, ast.SingleQuery) or node.use is None or node is part:
                continue
            assert part.use is not None, "checked by the caller"
            if node.use.name is None or node.use.name != part.use.name:
                message = (
                    "Nested subqueries must use the same graph as their parent query."
                    f" Attempted to access graph {_shown(self.analyser.text, node.use).name}"
                )
                self.analyser.fail(node.use, e.OTHER_GRAPH_INSIDE, message)

    def _check_batches(self, node: ast.Node) -> None:
        if isinstance(node, ast.CallSubquery) and node.in_transactions:
            message = (
                "CALL { } IN TRANSACTIONS is not supported on composite databases:"
                " run it on the database that it changes"
            )
            self.analyser.fail(node, e.NOT_SUPPORTED, message)
