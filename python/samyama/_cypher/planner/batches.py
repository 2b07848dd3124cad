"""Plans a statement with CALL { } IN TRANSACTIONS as stages, which pass rows to each other in a parameter.

The clauses before such a CALL become the outer plan of a stage, whose rows are split into batches. The inner plan
gets one batch, runs the subquery for each of its rows, and is one transaction. The clauses after the last CALL become
the root of the statement's plan. It gets the rows of all batches.

Other write clauses form a single-transaction stage without an inner plan. A call to a procedure that commits its own
transactions also has no inner plan.
"""

from dataclasses import replace
from typing import Any

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.graphs import writes
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.planner.pipelines import commits, pipelined_clauses, starts_stage
from samyama._cypher.planner.projection import Column
from samyama._cypher.planner.query import SingleQueryPlanner
from samyama._cypher.planner.rules import optimize
from samyama._cypher.semantic.signatures import CSV_POSITION
from samyama._cypher.tree import variable_names, walk

__all__ = ["ROWS", "is_batched", "plan_batches"]

#: The parameter that holds the rows. No query can write this name.
ROWS = "\0rows"
#: The default number of rows per batch.
DEFAULT_ROWS = 1_000
#: Each stage looks through all later clauses for the variables that they use.
STAGES_MAX = 100
#: The column that stands for a row if the subquery uses no variables.
_ROW = "\0row"


def is_batched(context: Context, query: ast.Query) -> bool:
    """Returns whether a query runs in multiple transactions."""
    clauses = query.parts[0].clauses
    return len(query.parts) == 1 and any(
        commits(context, clause) or _has_batches(clause) for clause in clauses
    )


def _has_batches(clause: ast.Clause) -> bool:
    return isinstance(clause, ast.CallSubquery) and clause.in_transactions


def plan_batches(
    context: Context, query: ast.Query
) -> tuple[p.Operator, list[Column], list[p.Batched]]:
    """Plans the query. Returns the root's operator and columns, and the stages that run before it."""
    clauses, stages = query.parts[0].clauses, _Stages(context)
    pipelined = pipelined_clauses(context, clauses)
    pending: list[ast.Clause] = []
    for at, clause in enumerate(clauses):
        if pending and starts_stage(context, clauses, pipelined, at) and not stages.writes(pending):
            stages.add_single_transaction(
                pending, _used_variables(clauses[at:]), per_row=at - 1 in pipelined
            )
            pending = []
        if isinstance(clause, ast.ProcedureCall) and commits(context, clause):
            yielded = [variable for _, variable in clause.yields or []]
            if at > 0 and clause.optional:
                context.not_supported(
                    clause, f"OPTIONAL CALL of {clause.name} must be the first clause"
                )
            if stages.writes(pending):
                context.not_supported(
                    clause,
                    f"{clause.name} commits its own transactions, so run the writes before it separately",
                )
            used = _used_variables(clauses[at:])
            if pending:
                stages.add_single_transaction(pending, used, per_row=at - 1 in pipelined)
                pending = []
            stages.add_committing_call(
                clause, used.union(yielded), is_pipelined=at + 1 in pipelined
            )
            if len(clauses) == 1:
                return stages.root([(name, 0, None) for name in yielded])
        elif isinstance(clause, ast.CallSubquery) and clause.in_transactions:
            if stages.writes(pending):
                stages.add_single_transaction(pending, _used_variables(clauses[at:]))
                pending = []
            stages.add_batches(pending, clause, _used_variables(clauses[at:]))
            pending = []
        else:
            pending.append(clause)
    if stages.writes(pending):
        return stages.root(stages.add_last(pending))
    if all(isinstance(clause, ast.Finish) for clause in pending):
        return stages.root([])
    part = _unwind_rows(context, stages.names or [])
    # As after any write, a LIMIT does not skip rows.
    context.writes = True
    part.run(pending)
    return part.source, part.columns, stages.found


class _Stages:
    """The stages so far. ``names`` are the variables in the rows of the last one."""

    def __init__(self, context: Context) -> None:
        self.context, self.found = context, list[p.Batched]()
        self.names: list[str] | None = None

    def writes(self, clauses: list[ast.Clause]) -> bool:
        return writes(self.context, ast.SingleQuery(0, 0, clauses))

    def _plan_clauses(
        self, clauses: list[ast.Clause], committing_call: ast.ProcedureCall | None = None
    ) -> SingleQueryPlanner:
        if len(self.found) >= STAGES_MAX:
            message = (
                f"More than {STAGES_MAX} CALL {{ }} IN TRANSACTIONS in a query are not supported"
            )
            self.context.not_supported(ast.Node(0, 0), message)
        stage_context = _stage_context(self.context)
        stage_context.committing_call = committing_call
        part = (
            SingleQueryPlanner(stage_context, p.Argument(), {}, top=True)
            if self.names is None
            else _unwind_rows(stage_context, self.names)
        )
        part.run(clauses)
        return part

    def _plan_returning(self, part: SingleQueryPlanner, used: set[str]) -> p.Plan:
        """Returns a plan that outputs the variables needed later."""
        if not (names := sorted(used & set(part.names))):
            # A row needs at least one column, so that it can be passed on.
            names, slot = [_ROW], part.context.new_slot()
            part.names = {_ROW: slot}
            part.source = p.Projection(
                input=part.source, slots=[slot], expressions=[p.Literal(True)]
            )
        self.names = names
        columns: list[Column] = [(name, part.names[name], None) for name in names]
        return _plan(part.context, part.source, columns, "rw" if part.context.writes else "r")

    def _add_unbatched(self, plan: p.Plan, *, per_row: bool = False) -> None:
        self.found.append(
            p.Batched(plan, None, p.Literal(1), "fail", status=False, per_row=per_row)
        )

    def add_single_transaction(
        self, clauses: list[ast.Clause], used: set[str], *, per_row: bool = False
    ) -> None:
        self._add_unbatched(
            self._plan_returning(self._plan_clauses(clauses), used), per_row=per_row
        )

    def add_committing_call(
        self, call: ast.ProcedureCall, used: set[str], *, is_pipelined: bool
    ) -> None:
        """Adds the call, and then its WHERE, which must see what the call has committed."""
        bare = replace(call, where=None, optional=False)
        self._add_unbatched(
            self._plan_returning(self._plan_clauses([bare], bare), used), per_row=True
        )
        if call.where is None and not call.optional:
            return
        part = self._plan_clauses([])
        if call.where is not None:
            predicate = Lowering(part.context, part.names, Patterns).lower(call.where)
            part.source = p.Filter(input=part.source, predicate=predicate)
        if call.optional:
            slots = list(part.names.values())
            part.source = p.OptionalApply(input=p.Argument(), right=part.source, slots=slots)
        self._add_unbatched(self._plan_returning(part, used), per_row=is_pipelined)

    def add_batches(self, before: list[ast.Clause], call: ast.CallSubquery, used: set[str]) -> None:
        assert call.batches is not None, "checked by the caller"
        outer = self._plan_returning(self._plan_clauses(before), used)
        inner, names = _inner(self.context, self.names or [], call)
        status, rows = call.batches.report, _rows(self.context, call.batches)
        self.names = names if status is None else [*names, status]
        on_error: Any = call.batches.on_error
        retry_seconds = Lowering(self.context, {}, Patterns).optional(call.batches.retry_seconds)
        self.found.append(
            p.Batched(outer, inner, rows, on_error, status is not None, retry_seconds)
        )

    def add_last(self, clauses: list[ast.Clause]) -> list[Column]:
        """Adds the statement's final clauses and returns its columns."""
        part = self._plan_clauses(clauses)
        columns = part.columns if isinstance(clauses[-1], ast.Projection) else []
        self._add_unbatched(_plan(part.context, part.source, columns, "rw" if columns else "w"))
        self.names = [name for name, _, _ in columns]
        return columns

    def root(self, columns: list[Column]) -> tuple[p.Operator, list[Column], list[p.Batched]]:
        """Returns the root that only returns these columns of the last stage."""
        if not columns:
            slot = self.context.new_slot()
            return p.Unwind(input=p.Argument(), slot=slot, list=p.ListLiteral([])), [], self.found
        part = _unwind_rows(self.context, self.names or [])
        return (
            part.source,
            [(name, part.names[name], item) for name, _, item in columns],
            self.found,
        )


def _used_variables(clauses: list[ast.Clause]) -> set[str]:
    """Returns the names of all variables in these clauses."""
    found: set[str] = set()
    for clause in clauses:
        for node in walk(clause):
            found.update(variable_names(node))
            if isinstance(node, ast.Call) and node.name.lower() in CSV_POSITION:
                found.add(CSV_POSITION[node.name.lower()])
    return found


def _stage_context(context: Context) -> Context:
    """Returns a context with its own slots. It shares parameters, warnings and requirements with the statement."""
    other = Context(
        context.text,
        context.catalog,
        context.spans,
        context.registry,
        context.analysis,
        context.disabled,
    )
    other.parameters, other.notifications = context.parameters, context.notifications
    other.requires = context.requires
    return other


def _inner(context: Context, names: list[str], call: ast.CallSubquery) -> tuple[p.Plan, list[str]]:
    """Returns the plan that runs the subquery for one batch, and the names of its columns."""
    stage_context = _stage_context(context)
    part = _unwind_rows(stage_context, names)
    part.batch = True
    part.call_subquery(call)
    all_names = [*names, *(name for name in part.names if name not in names)]
    columns: list[Column] = [(name, part.names[name], None) for name in all_names]
    return _plan(stage_context, part.source, columns, "rw"), all_names


def _unwind_rows(context: Context, names: list[str]) -> SingleQueryPlanner:
    """Returns a part of a query whose variables come from the parameter, in the order of ``names``."""
    row = context.new_slot()
    bound: Names = {name: context.new_slot() for name in names}
    source: p.Operator = p.Unwind(input=p.Argument(), slot=row, list=p.Parameter(ROWS))
    values: list[p.Expression] = [
        p.Index(p.Slot(row), p.Literal(index)) for index in range(len(bound))
    ]
    source = p.Projection(input=source, slots=list(bound.values()), expressions=values)
    part = SingleQueryPlanner(context, source, bound, top=True)
    part.single = False
    return part


def _plan(context: Context, source: p.Operator, columns: list[Column], kind: str) -> p.Plan:
    root = optimize(context, source, [slot for _, slot, _ in columns])
    return p.Plan(
        version=p.IR_VERSION,
        kind=kind,  # type: ignore[arg-type]
        mode="run",
        slots=max(1, context.slots),
        columns=[p.Column([name]) for name, _, _ in columns],
        parameters=[],
        root=root,
    )


def _rows(context: Context, batches: ast.Batches) -> p.Expression:
    if batches.rows is None:
        return p.Literal(DEFAULT_ROWS)
    return Lowering(context, {}, Patterns).lower(batches.rows)
