"""The state that the modules of the semantic analysis share: the text, the names in use and the types found."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NoReturn

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import CypherError, Problem, did_you_mean
from samyama._cypher.lexer import NAME, QUOTED, tokenize
from samyama._cypher.semantic.graphs import UsedGraph
from samyama._cypher.semantic.scope import Scope, Symbol, display_name, numbered
from samyama._cypher.semantic.types import Type

if TYPE_CHECKING:
    from samyama._cypher.procedures import Registry

__all__ = ["Analyser", "Analysis"]


#: Each clause and inner scope keeps a list of its variables, so memory use can be quadratic in the query length. This
#: many take about 40 MB.
VARIABLES_PASSED_MAX = 1_000_000


@dataclass(slots=True)
class Analysis:
    """The analysis results that the planner needs."""

    #: The type of every variable, by its unique name.
    types: dict[str, Type] = field(default_factory=dict)
    #: Whether the statement matches a pattern.
    has_pattern: bool = False
    #: The graphs that must be the statement's own database.
    graphs: list[UsedGraph] = field(default_factory=list)


class Analyser:
    """The state of the analysis of one statement, or of the body of one procedure.

    ``parameters`` holds the parameters that the client sent, or None if they are not known. ``no_aggregates`` says why
    an aggregate cannot appear at the current position, and is empty if it can. ``no_writes`` does the same for write
    clauses.
    """

    def __init__(
        self, text: str, registry: Registry, parameters: Mapping[str, str] | None = None
    ) -> None:
        self.text, self.registry, self.parameters = text, registry, parameters
        self.analysis = Analysis()
        self.no_aggregates = "here"
        self.no_writes = ""
        #: The input variables of a composed query's operand. Its RETURN may rebind them.
        self.replaceable: set[str] = set()
        self._taken: dict[str, int] = {}
        self._variables_passed = 0

    def fail(self, node: ast.Node | int, problem: Problem, message: str) -> NoReturn:
        """Raises an error at a node or position."""
        raise CypherError(
            self.text, node if isinstance(node, int) else node.start, message, problem
        )

    def pass_variables(self, node: ast.Node | int, count: int) -> None:
        """Counts variables that reach a clause or an inner scope, and fails if the statement has too many of those."""
        self._variables_passed += count
        if self._variables_passed > VARIABLES_PASSED_MAX:
            message = "The query carries too many variables through too many clauses; keep fewer with WITH, or split it"
            self.fail(node, e.TOO_MANY_VARIABLES, message)

    def fail_shadowed(self, node: ast.Node, name: str) -> NoReturn:
        """Reports that a subquery variable shadows an outer one."""
        message = f"Variable `{name}` is already declared outside of this subquery; give this one another name"
        self.fail(self.name_position(node, name), e.SHADOWED_VARIABLE, message)

    def name_position(self, node: ast.Node, name: str) -> int:
        """Returns the position at which a node introduces a name.

        That is the name after AS if there is one, else its first occurrence in the text of the
        node.
        """
        tokens = tokenize(self.text[node.start : node.end])
        found = [
            at
            for at, kind in enumerate(tokens.kinds)
            if kind in (NAME, QUOTED) and tokens.values[at] == name
        ]
        aliases = [at for at in found if tokens.uppers[at - 1] == "AS"]
        return node.start + (tokens.starts[(aliases or found)[0]] if found else 0)

    def location(self, node: ast.Node) -> str:
        """Returns a string such as `` in line 3``, for messages about another location, or an empty string.

        It is empty if the statement has only one line.
        """
        if "\n" not in self.text.strip():
            return ""
        return f" in line {self.text.count(chr(10), 0, node.start) + 1}"

    # ------------------------------------------------------------------------------------------------ variables

    def symbol(self, name: str, kind: Type) -> Symbol:
        """Creates a variable with a unique name."""
        number = self._taken.get(name, 0)
        self._taken[name] = number + 1
        unique = numbered(name, number) if number else name
        self.analysis.types[unique] = kind
        return Symbol(unique, kind)

    def declare(self, scope: Scope, name: str, kind: Type, node: ast.Node) -> Symbol:
        """Creates a variable that is visible from here on.

        Raises: CypherError: a variable with this name is already visible.
        """
        if name in scope.names:
            at = self.name_position(node, name)
            self.fail(at, e.ALREADY_BOUND, f"Variable `{name}` already declared")
        if name in scope.outer:
            self.fail_shadowed(node, name)
        symbol = scope.names[name] = self.symbol(name, kind)
        return symbol

    def resolve(self, scope: Scope, name: str, node: ast.Node) -> Symbol:
        """Returns the visible variable with this name.

        Raises: CypherError: there is none. If an earlier clause has hidden the variable, the
        message says which.
        """
        symbol = scope.find(name)
        if symbol is not None:
            return symbol
        if name in scope.hidden:
            problem, reason = scope.hidden[name]
            shown = display_name(name)
            self.fail(node, problem, f"Variable `{shown}` not defined. `{shown}` {reason}")
        hint = did_you_mean(name, scope.visible())
        self.fail(node, e.UNDEFINED_VARIABLE, f"Variable `{name}` not defined{hint}")

    # ---------------------------------------------------------------------------------------- what is allowed here

    def aggregates(self, reason: str) -> _Aggregates:
        """Sets, for the duration of a ``with``, why aggregates are not allowed. An empty string allows them."""
        return _Aggregates(self, reason)

    @contextmanager
    def writes(self, reason: str) -> Iterator[None]:
        """Forbids write clauses, for the duration of a ``with``. An earlier reason stays in force."""
        before, self.no_writes = self.no_writes, self.no_writes or reason
        try:
            yield
        finally:
            self.no_writes = before


class _Aggregates:
    """The context manager of :meth:`Analyser.aggregates`.

    Nearly every expression is analysed inside one, and a generator would take three times as long.
    """

    __slots__ = ("analyser", "before", "reason")

    def __init__(self, analyser: Analyser, reason: str) -> None:
        self.analyser, self.reason = analyser, reason

    def __enter__(self) -> None:
        self.before, self.analyser.no_aggregates = self.analyser.no_aggregates, self.reason

    def __exit__(self, *_: object) -> None:
        self.analyser.no_aggregates = self.before
