"""Determines which graph each part of a statement uses, and checks where USE appears.

A statement on a standard database runs on a single graph. On a composite database, each query after a USE runs on the
graph that it names. The enclosing query processes their rows and has no graph.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, NamedTuple

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.semantic import signatures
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
    """A graph named by USE. With ``is_dynamic``, the name is the text of a function call."""

    name: str
    is_dynamic: bool


def find_graphs(analyser: Analyser, statement: ast.Statement, composite: str) -> list[UsedGraph]:
    """Checks every USE in a statement. ``composite`` is the composite database's name, or empty for a standard one.

    On a composite database, only the queries that run on another graph keep their USE. On a standard one, every USE is
    removed, and the returned graphs must all be the statement's own database.
    """
    if not composite:
        return _check_single_graph(analyser.text, statement)
    if isinstance(statement.body, ast.Query):
        statement.database = None
        _Composite(analyser, composite, statement.body).check_outside_use(statement.body)
    elif isinstance(statement.body, ast.CreateSchema | ast.Drop) and statement.database in (
        None,
        composite,
    ):
        _fail_without_graph(analyser, statement.body)
    return []


def _check_single_graph(text: str, statement: ast.Statement) -> list[UsedGraph]:
    found = []
    if isinstance(statement.body, ast.Query):
        if any(part.use is None for part in statement.body.parts):
            # A UNION branch without USE runs on the session's database, so the other branches must too.
            statement.database = None
        for part in _queries(statement.body):
            # A USE is dropped only if it names the database to which the statement is sent.
            is_chosen = part is statement.body.parts[0] and statement.database is not None
            if part.use is not None and not (is_chosen and part.use.name == statement.database):
                found.append(_graph_name(text, part.use))
            part.use = None
    return found


def _queries(node: ast.Node) -> Iterator[ast.SingleQuery]:
    return (part for part in walk(node) if isinstance(part, ast.SingleQuery))


def _graph_name(text: str, use: ast.Use) -> UsedGraph:
    name = use.name or text[use.start + len("USE") : use.end].strip()
    return UsedGraph(name, use.name is None)


def _fail_without_graph(analyser: Analyser, node: ast.Node) -> None:
    message = (
        "Graph access operations are not supported on composite databases;"
        " select a graph with USE first"
    )
    analyser.fail(node, e.NO_GRAPH_SELECTED, message)


class _Composite:
    """Checks a query on a composite database."""

    def __init__(self, analyser: Analyser, name: str, query: ast.Query) -> None:
        self.analyser, self.name = analyser, name
        self._has_csv = any(isinstance(node, ast.LoadCsv) for node in walk(query))
        #: The queries with USE that have begun a LOAD CSV, by identity. None stands for the parts outside USE.
        self._loading: set[int | None] = set()

    def check_outside_use(self, node: ast.Node) -> None:
        """Checks the parts outside any USE."""
        if isinstance(node, ast.SingleQuery) and node.use is not None:
            if node.use.name != self.name:
                self._check_inside_use(node)
                return
            node.use = None
        function = signatures.find(node.name) if isinstance(node, ast.Call) else None
        if isinstance(node, _NEEDS_GRAPH) or (function and function.is_by_id):
            _fail_without_graph(self.analyser, node)
        if isinstance(node, ast.ProcedureCall):
            procedure = self.analyser.registry.find(node.name)
            if procedure is not None and procedure.is_write:
                _fail_without_graph(self.analyser, node)
        self._check_batches(node)
        self._check_csv_position(node, None)
        for child in children(node):
            self.check_outside_use(child)

    def _check_inside_use(self, part: ast.SingleQuery) -> None:
        """Checks a query that runs entirely on one graph."""
        for node in walk(part):
            self._check_batches(node)
            self._check_csv_position(node, id(part))
            if not isinstance(node, ast.SingleQuery) or node.use is None or node is part:
                continue
            assert part.use is not None, "checked by the caller"
            if node.use.name is None or node.use.name != part.use.name:
                message = (
                    "Nested subqueries must use the same graph as their parent query."
                    f" Attempted to access graph {_graph_name(self.analyser.text, node.use).name}"
                )
                self.analyser.fail(node.use, e.NESTED_GRAPH_MISMATCH, message)

    def _check_batches(self, node: ast.Node) -> None:
        if isinstance(node, ast.CallSubquery) and node.in_transactions:
            message = (
                "CALL { } IN TRANSACTIONS is not supported on composite databases:"
                " run it on the database that it changes"
            )
            self.analyser.fail(node, e.NOT_SUPPORTED, message)

    def _check_csv_position(self, node: ast.Node, side: int | None) -> None:
        """Rejects ``linenumber()`` and ``file()`` on the other side of a USE from their LOAD CSV."""
        if isinstance(node, ast.LoadCsv):
            self._loading.add(side)
        name = node.name.lower() if isinstance(node, ast.Call) else ""
        if name in signatures.CSV_POSITION and self._has_csv and side not in self._loading:
            message = f"{name}() cannot see a LOAD CSV on the other side of USE; pass its value in a variable"
            self.analyser.fail(node, e.NOT_SUPPORTED, message)
