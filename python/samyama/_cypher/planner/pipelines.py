"""Finds the clauses around a committing GDS call that must run row by row.

Stages normally run one after another, each on all rows. If each row projects, writes and drops a graph of the same
name, it must pass through all of those clauses before the next row starts. Where it cannot, the GDS call fails
(``samyama._engine.gds.undo``).
"""

from itertools import count, groupby, takewhile

from samyama._cypher import ast
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.gds import calls_gds, has_drop
from samyama._cypher.planner.graphs import writes
from samyama._cypher.semantic.aggregation import find_aggregate

__all__ = ["commits", "pipelined_clauses", "starts_stage"]


def commits(context: Context, clause: ast.Clause) -> bool:
    """Returns whether a clause calls a procedure that commits its own transactions."""
    procedure = (
        context.registry.find(clause.name) if isinstance(clause, ast.ProcedureCall) else None
    )
    return procedure is not None and procedure.commits


def starts_stage(context: Context, clauses: list[ast.Clause], pipelined: set[int], at: int) -> bool:
    """Returns whether a pipeline begins or ends before a clause, or must split its rows there."""
    if at in pipelined and at - 1 in pipelined:
        # Within one stage, rows already stream one by one.
        later = takewhile(pipelined.__contains__, count(at))
        return calls_gds(clauses[at]) and any(commits(context, clauses[index]) for index in later)
    return at in pipelined or at - 1 in pipelined


def pipelined_clauses(context: Context, clauses: list[ast.Clause]) -> set[int]:
    """Returns their positions."""
    if not any(map(has_drop, clauses)):
        return set()
    committing = {at for at, clause in enumerate(clauses) if commits(context, clause)}
    found: set[int] = set()
    for is_row_wise, group in groupby(
        range(len(clauses)), lambda at: at in committing or _is_row_wise(context, clauses[at])
    ):
        calls = [at for at in group if at in committing or calls_gds(clauses[at])]
        if is_row_wise and committing.intersection(calls):
            found.update(range(calls[0], calls[-1] + 1))
    return found


def _is_row_wise(context: Context, clause: ast.Clause) -> bool:
    """Returns whether a clause only reads, and handles each row independently."""
    match clause:
        case ast.Projection(is_return=False, distinct=False, order=[], skip=None, limit=None):
            return not any(map(find_aggregate, clause.items))
        case (
            ast.Match()
            | ast.Unwind()
            | ast.ProcedureCall()
            | ast.CallSubquery(in_transactions=False)
        ):
            return not writes(context, ast.SingleQuery(0, 0, [clause]))
    return False
