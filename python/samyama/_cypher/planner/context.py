"""Planner state for one compilation: text, catalog, slots, parameters and warnings."""

from collections.abc import Set
from typing import Literal as Lit
from typing import NoReturn

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.errors import CypherError
from samyama._cypher.procedures import Registry
from samyama._cypher.semantic import Analysis
from samyama._cypher.semantic.scope import display_name

__all__ = ["Context", "Names"]

#: The maximum number of warnings for one statement. All of them are sent with every result.
NOTIFICATIONS_MAX = 100

#: The slots of variables by name. The semantic analysis gives every variable a name that is unique
#: in the statement.
Names = dict[str, int]


class Context:
    """The state of one compilation."""

    def __init__(
        self,
        text: str,
        catalog: Catalog,
        spans: list[tuple[int, int]],
        registry: Registry,
        analysis: Analysis,
        disabled: Set[str] = frozenset(),
    ) -> None:
        self.text, self.catalog, self.spans, self.registry = text, catalog, spans, registry
        self.analysis = analysis
        #: The names of rules to disable, so that tests can compare plans with and without them.
        self.disabled = disabled
        self.slots = 0
        #: The names of variables by slot, for EXPLAIN.
        self.slot_names: dict[int, str] = {}
        #: The names of all variables, for EXPLAIN.
        self.variables: set[str] = set()
        self.parameters: list[str] = []
        self.writes = False
        #: The number of inlined function calls.
        self.expanded_calls = 0
        #: A pattern has a variable-length relationship or a quantifier.
        self.has_long_paths = False
        #: Some clause writes, perhaps one that is not planned yet. It is only set on a composite database.
        self.statement_writes = False
        #: A subquery on a constituent of a composite database has dropped a GDS projection.
        self.has_constituent_drop = False
        #: The statement calls a volatile function, such as rand().
        self.has_volatile_call = False
        #: The statement reads a file or calls a procedure, so it must not read ahead or run twice.
        self.has_external_call = False
        self.calls_user_function = False
        self.notifications: list[p.Notification] = []
        #: The required privileges; see ``Plan.requires``.
        self.requires: list[tuple[str, str]] = []
        #: The one call that may commit its own transactions.
        self.committing_call: ast.ProcedureCall | None = None
        #: See ``Plan.reads_system`` and ``Plan.administration``.
        self.reads_system = False
        self.administration: p.Administration | None = None
        self.shows_transactions = False

    def require(self, *actions: str, name: str = "") -> None:
        """Records that a user needs the privileges for these actions.

        ``name`` is the procedure or function that they apply to, if any.
        """
        found = [(action, name) for action in actions]
        self.requires += [requirement for requirement in found if requirement not in self.requires]

    def new_slot(self) -> int:
        self.slots += 1
        return self.slots - 1

    def name_slots(self, names: Names) -> None:
        """Records the names of slots. A slot keeps its first name if a variable is passed on under another one."""
        self.variables.update(names)
        for name, slot in names.items():
            self.slot_names.setdefault(slot, display_name(name))

    def notify(
        self,
        node: ast.Node,
        code: str,
        title: str,
        description: str,
        category: str,
        gql_status: str,
        *,
        severity: Lit["WARNING", "INFORMATION"] = "WARNING",
        unknown: tuple[str, str] | None = None,
    ) -> None:
        """Adds a warning that is sent with every result of the plan.

        If ``unknown`` (a kind and a name) is set, the warning applies only while the graph lacks that name.
        """
        if self.has_max_notifications:
            return
        line = self.text.count("\n", 0, node.start) + 1
        column = node.start - self.text.rfind("\n", 0, node.start)
        notification = p.Notification(
            code=code,
            title=title,
            description=description,
            severity=severity,
            category=category,
            gql_status=gql_status,
            offset=node.start,
            line=line,
            column=column,
            unknown=None if unknown is None else p.UnknownName(*unknown),  # type: ignore[arg-type]
        )
        if notification not in self.notifications:
            self.notifications.append(notification)

    @property
    def has_max_notifications(self) -> bool:
        """Whether the limit of warnings is reached, so that the search for more can stop."""
        return len(self.notifications) >= NOTIFICATIONS_MAX

    def use_parameter(self, name: str) -> None:
        """Records that the client must send this parameter."""
        if name not in self.parameters:
            self.parameters.append(name)

    def not_supported(self, node: ast.Node, message: str) -> NoReturn:
        """Raises the only kind of error that the planner reports. The semantic analysis has found all others."""
        raise CypherError(self.text, node.start, message, e.NOT_SUPPORTED)

    def pieces(self, start: int, end: int) -> list[str | int]:
        """Returns a part of the source text as a column name: strings, and the numbers of stripped literals."""
        result: list[str | int] = []
        at = start
        for number, (first, last) in enumerate(self.spans):
            if start <= first and last <= end:
                if first > at:
                    result.append(self.text[at:first])
                result.append(number)
                at = last
        if at < end:
            result.append(self.text[at:end])
        return result
