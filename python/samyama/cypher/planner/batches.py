"""Plans CALL { } IN TRANSACTIONS as three plans, which pass rows to each other in a parameter.

The clauses before the CALL become the outer plan, whose rows are cut into batches. The inner plan
gets one batch, runs the subquery for each of its rows, and is one transaction. The clauses after
the CALL become the root of the statement's plan. It gets the rows of all batches.

The call of a procedure that commits transactions by itself is an outer plan without an inner one.
"""

from __future__ import annotations

from samyama.cypher import ast
from samyama.cypher import plan as p
from samyama.cypher.planner.context import Context, Names
from samyama.cypher.planner.expressions import Lowering
from samyama.cypher.planner.patterns import Patterns
from samyama.cypher.planner.projection import Column
from samyama.cypher.planner.query import Part
from samyama.cypher.planner.rules import improved
from samyama.cypher.tree import walk

__all__ = ["ROWS", "find_batched", "plan_batches"]

#: The parameter that holds the rows. No query can write this name.
ROWS = "\0rows"
#: The number of rows of a batch if the query does not say it.
DEFAULT_ROWS = 1_000
#: The column that stands for a row if the subquery uses no variables.
_ROW = "\0row"


def find_batched(context: Context, query: ast.Query) -> int | None:
    """Returns the position of the CALL among the clauses of the query, or None."""
    first, *others = query.parts[0].clauses
    procedure = context.registry.find(first.name) if isinstance(first, ast.ProcedureCall) else None
    if procedure and procedure.commits and len(query.parts) == 1:
        for clause in others:
            if isinstance(clause, ast.CallSubquery) and clause.in_transactions:
                context.not_supported(
                    clause, f"CALL {{ }} IN TRANSACTIONS behind {procedure.name} is not supported"
                )
        return 0
    for at, clause in enumerate(query.parts[0].clauses):
        if isinstance(clause, ast.CallSubquery) and clause.in_transactions:
            return at
    return None


def plan_batches(
    context: Context, query: ast.Query, at: int
) -> tuple[p.Operator, list[Column], p.Batched]:
    """Plans the query. Returns the root's operator and columns, and the two plans that run before it."""
    clauses = query.parts[0].clauses
    call, behind = clauses[at], clauses[at + 1 :]
    if isinstance(call, ast.ProcedureCall):
        return _committing_call(context, call, behind)
    assert isinstance(call, ast.CallSubquery), "what was found"
    assert call.batches is not None, "what was found"
    used = _used([call, *behind])
    outer, names = _outer(context, clauses[:at], call, used)
    inner, found = _inner(context, names, call)
    status = call.batches.report
    if status is not None:
        found = [*found, status]
    batched = p.Batched(
        outer=outer,
        inner=inner,
        rows=_rows(context, call.batches),
        on_error=call.batches.on_error,  # type: ignore[arg-type]
        status=status is not None,
    )
    if not behind:
        nothing = p.Unwind(input=p.Argument(), slot=context.new_slot(), list=p.ListLiteral([]))
        return nothing, [], batched
    part = _over_rows(context, found)
    part.run(behind)
    if context.writes:
        message = "A write behind CALL { } IN TRANSACTIONS is not supported"
        context.not_supported(behind[0], message)
    return part.source, part.columns, batched


def _committing_call(
    context: Context, call: ast.ProcedureCall, behind: list[ast.Clause]
) -> tuple[p.Operator, list[Column], p.Batched]:
    outer, names = _outer(context, [call], call, {variable for _, variable in call.yields or []})
    part = _over_rows(context, names)
    part.run(behind)
    if context.writes:
        context.not_supported(behind[0], f"A write behind {call.name} is not supported")
    yielded: list[Column] = (
        [] if behind else [(name, part.names[name], None) for _, name in call.yields or []]
    )
    batched = p.Batched(outer=outer, inner=None, rows=p.Literal(1), on_error="fail", status=False)
    return part.source, yielded or part.columns, batched


def _used(clauses: list[ast.Clause]) -> set[str]:
    """Returns the names of all variables in these clauses."""
    found: set[str] = set()
    for clause in clauses:
        for node in walk(clause):
            if isinstance(node, ast.Variable):
                found.add(node.name)
            elif isinstance(node, ast.NodePattern | ast.RelationshipPattern | ast.PathPattern):
                found |= {node.variable} if node.variable is not None else set()
            elif isinstance(node, ast.Hint):
                found.update(node.variables)
    return found


def _separate(context: Context) -> Context:
    """Returns a context with its own slots. It shares parameters, warnings and requirements with the statement."""
    other = Context(
        context.text,
        context.catalog,
        context.spans,
        context.registry,
        context.analysis,
        context.without,
    )
    other.parameters, other.notifications = context.parameters, context.notifications
    other.requires = context.requires
    return other


def _outer(
    context: Context, clauses: list[ast.Clause], call: ast.Clause, used: set[str]
) -> tuple[p.Plan, list[str]]:
    """Returns the plan of the clauses before the CALL, and the variables it returns, in the order of its columns."""
    own = _separate(context)
    own.committing_call = call if isinstance(call, ast.ProcedureCall) else None
    part = Part(own, p.Argument(), {}, top=True)
    part.run(clauses)
    if own.writes:
        message = "CALL { } IN TRANSACTIONS after a clause that writes is not supported"
        own.not_supported(call, message)
    names = sorted(used & set(part.names))
    if not names:
        # A row needs at least one column, so that it can be passed on.
        names, slot = [_ROW], own.new_slot()
        part.names = {_ROW: slot}
        part.source = p.Projection(input=part.source, slots=[slot], expressions=[p.Literal(True)])
    columns: list[Column] = [(name, part.names[name], None) for name in names]
    return _plan(own, part.source, columns, "r"), names


def _inner(context: Context, names: list[str], call: ast.CallSubquery) -> tuple[p.Plan, list[str]]:
    """Returns the plan that runs the subquery for one batch, and the names of its columns."""
    own = _separate(context)
    part = _over_rows(own, names)
    part.batch = True
    part.call_subquery(call)
    every = [*names, *(name for name in part.names if name not in names)]
    columns: list[Column] = [(name, part.names[name], None) for name in every]
    return _plan(own, part.source, columns, "rw"), every


def _over_rows(context: Context, names: list[str]) -> Part:
    """Returns a part of a query whose variables come from the parameter, in the order of ``names``."""
    row = context.new_slot()
    bound: Names = {name: context.new_slot() for name in names}
    source: p.Operator = p.Unwind(input=p.Argument(), slot=row, list=p.Parameter(ROWS))
    values: list[p.Expression] = [
        p.Index(p.Slot(row), p.Literal(place)) for place in range(len(bound))
    ]
    source = p.Projection(input=source, slots=list(bound.values()), expressions=values)
    part = Part(context, source, bound, top=True)
    part.single = False
    return part


def _plan(context: Context, source: p.Operator, columns: list[Column], kind: str) -> p.Plan:
    root = improved(context, source, [slot for _, slot, _ in columns])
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
