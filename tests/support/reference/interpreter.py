"""The reference Cypher interpreter: slow, simple, and written from the language specification.

It shares only the syntax tree of ``samyama._cypher.parser`` with the product. A clause maps a table to a table and
processes all rows before the next clause starts, so it sees the effects of all earlier clauses and of no later one
(CIP2015-10-27). A failed statement changes nothing.

>>> from tests.support.reference.graph import Graph
>>> run(Graph(), "UNWIND [1, 2, 3] AS x RETURN sum(x) AS total").rows
[{'total': 6}]

Layout: ``static/`` has the compile-time checks; ``matching`` and ``search`` evaluate patterns; ``projection`` and
``grouping`` implement WITH and RETURN; ``writes`` and ``merging`` implement updates; ``expressions``, ``functions/``
and ``temporal/`` compute values; ``equality``, ``comparability``, ``equivalence`` and ``order`` compare them.

Not supported: LOAD CSV, CALL { } IN TRANSACTIONS, schema and administration commands, procedures other than test
tables.
"""

import functools
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from tests.support.reference.context import STEPS_MAX, Context, Counters, Env, Procedure
from tests.support.reference.errors import CypherFailure
from tests.support.reference.expressions import evaluate
from tests.support.reference.graph import Graph
from tests.support.reference.matching import match_paths, new_names
from tests.support.reference.merging import merge
from tests.support.reference.procedures import call_procedure
from tests.support.reference.projection import project
from tests.support.reference.search import match_with_search
from tests.support.reference.static.check import check_statement
from tests.support.reference.table import Table, distinct
from tests.support.reference.writes import check_no_dangling, create, delete, set_items

from samyama._cypher import ast
from samyama._cypher.errors import CypherError
from samyama._cypher.parser import parse

__all__ = ["Outcome", "run"]


@dataclass
class Outcome:
    """The result of a statement. ``graph`` is the new state; the input graph is not modified."""

    names: list[str]
    rows: list[Env]
    graph: Graph
    counters: Counters


def run(
    graph: Graph,
    text: str,
    parameters: Mapping[str, Any] | None = None,
    procedures: Mapping[str, Procedure] | None = None,
    *,
    now_ns: int | None = None,
    steps_max: int = STEPS_MAX,
) -> Outcome:
    """Run one statement.

    Raises:
        CypherFailure: the statement is invalid or fails.
        StepLimitExceeded: it exceeds the step limit.
    """
    try:
        statement = _parse(text)
    except CypherError as error:
        raise CypherFailure(error.error_type, error.phase, error.detail, error.summary) from None
    if not isinstance(statement.body, ast.Query):
        raise CypherFailure("SyntaxError", "compile time", "NotSupported", "a command")
    context = Context(graph.copy(), text, parameters or {}, procedures or {})
    context.now_ns = time.time_ns() if now_ns is None else now_ns
    context.run_query = _run_subquery
    context.steps_left = steps_max
    check_statement(context, statement.body)
    table = _run_query(context, statement.body, Table([], [{}]), top=True)
    check_no_dangling(context)
    rows = table.rows if table.names else []
    return Outcome(table.names, rows, context.graph, context.counters)


@functools.lru_cache(maxsize=1024)
def _parse(text: str) -> ast.Statement:
    """Cached, because trees are never modified and the same query runs on several graphs."""
    return parse(text)


def _run_query(context: Context, query: ast.Query, table: Table, *, top: bool) -> Table:
    """Run the parts of a UNION in order."""
    results = []
    for part in query.parts:
        start = Table(list(table.names), [dict(row) for row in table.rows], table.outer)
        results.append(_run_part(context, part, start, top=top))
    if len(results) == 1:
        return results[0]
    names = results[0].names
    rows = [row for result in results for row in result.rows]
    return Table(names, rows if query.all[0] else distinct(names, rows))


def _operand(context: Context, clause: ast.Operand, table: Table) -> Table:
    """A query in braces sees all rows at once.

    A branch of WHEN runs for each row, whose variables it sees throughout.
    """
    if not clause.per_row:
        combined = _run_query(context, clause.query, table, top=False)
        return Table(combined.names, combined.rows, table.outer)
    names = returned_names(clause.query)
    result = (new for row in table.rows for new in _run_subquery(context, clause.query, row).rows)
    return Table(
        names, [table.outer | {name: row[name] for name in names} for row in result], table.outer
    )


def _run_part(context: Context, part: ast.SingleQuery, table: Table, *, top: bool) -> Table:
    """All clauses; a part that does not end with RETURN has no columns."""
    returned = False
    for clause in part.clauses:
        standalone = top and len(part.clauses) == 1
        if isinstance(clause, ast.Next):
            # The columns of the previous query are the variables of the next one (Neo4j Cypher manual, "Sequential
            # queries").
            table = table if returned else Table([], [dict(table.outer)], table.outer)
            continue
        table = _run_clause(context, clause, table, standalone=standalone)
        returned = isinstance(clause, ast.Projection) and clause.is_return
        returned = returned or (isinstance(clause, ast.Operand) and bool(table.names))
        returned = returned or (standalone and isinstance(clause, ast.ProcedureCall))
    return table if returned else Table([], table.rows)


def _run_subquery(context: Context, query: ast.Query, env: Env) -> Table:
    """EXISTS, COUNT, COLLECT: all variables of the row are in scope throughout (Neo4j Cypher manual, "Subqueries").

    Without RETURN, the result is the matched rows.
    """
    return _run_query(context, query, Table([], [dict(env)], dict(env)), top=False)


def _run_clause(context: Context, clause: ast.Clause, table: Table, *, standalone: bool) -> Table:
    match clause:
        case ast.Operand():
            return _operand(context, clause, table)
        case ast.Match():
            return _match(context, clause, table)
        case ast.Unwind():
            return _unwind(context, clause, table)
        case ast.Projection():
            return project(context, clause, table)
        case ast.Create():
            names = new_names(clause.paths, {})
            return table.flat_map(names, lambda row: [create(context, clause.paths, row)])
        case ast.Merge():
            names = new_names([clause.path], {})
            return table.flat_map(names, lambda row: merge(context, clause, row))
        case ast.Set() | ast.Delete() | ast.Foreach():
            for row in table.rows:
                _update(context, clause, row)
            return table
        case ast.ProcedureCall() if not clause.optional:
            return call_procedure(context, clause, table, standalone=standalone)
        case ast.CallSubquery():
            return _call(context, clause, table)
        case ast.Finish():
            return Table([], [])
    raise CypherFailure("SyntaxError", "compile time", "NotSupported", type(clause).__name__)


def _update(context: Context, clause: ast.Clause, row: Env) -> None:
    """Run a write clause for one row, discarding its output rows."""
    match clause:
        case ast.Set():
            set_items(context, clause.items, row)
        case ast.Delete():
            delete(context, clause, row)
        case ast.Foreach():
            _foreach(context, clause, row)
        case _:
            raise AssertionError(f"FOREACH allows only write clauses: {clause}")


def _match(context: Context, clause: ast.Match, table: Table) -> Table:
    names, search = new_names(clause.paths, {}), clause.search
    if search and search.score:
        names = [*names, search.score]

    def expand(row: Env) -> list[Env]:
        if search:
            result = match_with_search(context, clause, search, row)
        else:
            result = match_paths(context, clause.paths, clause.where, row)
        if not result and clause.optional:
            return [{**dict.fromkeys(names), **row}]
        return result

    return table.flat_map(names, expand)


def _unwind(context: Context, clause: ast.Unwind, table: Table) -> Table:
    """Null yields no row, and a non-list value yields itself (Neo4j Cypher manual, "UNWIND")."""

    def expand(row: Env) -> list[Env]:
        value = evaluate(context, clause.list, row)
        if value is None:
            return []
        items = value if isinstance(value, list) else [value]
        return [{**row, clause.variable: item} for item in items]

    return table.flat_map([clause.variable], expand)


def _foreach(context: Context, clause: ast.Foreach, row: Env) -> None:
    """Run the clauses for each element. Their variables are local to the FOREACH."""
    items = evaluate(context, clause.list, row)
    if items is None:
        return
    for item in items if isinstance(items, list) else [items]:
        inner = Table([*row, clause.variable], [{**row, clause.variable: item}])
        for update in clause.body:
            inner = _run_clause(context, update, inner, standalone=False)


def _call(context: Context, clause: ast.CallSubquery, table: Table) -> Table:
    """Row by row, in order, each seeing what the rows before it wrote. A unit subquery keeps the row."""
    columns = returned_names(clause.query)
    rows: list[Env] = []
    for row in table.rows:
        inner = _run_inside(context, clause, row)
        if not columns:
            rows.append(row)
            continue
        rows += [{**row, **{name: new[name] for name in columns}} for new in inner.rows]
        if clause.optional and not inner.rows:
            rows.append({**row, **dict.fromkeys(columns)})
    return table.extended(columns, rows)


def _run_inside(context: Context, clause: ast.CallSubquery, row: Env) -> Table:
    """``CALL (a, b) { }`` sees the listed variables throughout. The legacy form imports with a leading WITH."""
    if clause.imports is not None:
        names = list(row) if clause.import_all else clause.imports
        outer = {name: row[name] for name in names}
        return _run_query(context, clause.query, Table([], [dict(outer)], outer), top=False)
    results = []
    for part in clause.query.parts:
        first = part.clauses[0]
        imports = isinstance(first, ast.Projection) and not first.is_return
        start = Table(list(row), [dict(row)]) if imports else Table([], [{}])
        results.append(_run_part(context, part, start, top=False))
    names = results[0].names
    rows = [new for result in results for new in result.rows]
    is_all = len(results) == 1 or clause.query.all[0]
    return Table(names, rows if is_all else distinct(names, rows))


def returned_names(query: ast.Query) -> list[str]:
    """Columns of a subquery; none if it does not return."""
    last = query.parts[0].clauses[-1]
    if isinstance(last, ast.Operand):
        return returned_names(last.query)
    if not isinstance(last, ast.Projection) or not last.is_return:
        return []
    if last.star:
        raise CypherFailure("SyntaxError", "compile time", "NotSupported", "RETURN * of CALL { }")
    return [item.name for item in last.items]
