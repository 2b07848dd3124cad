"""Plans the queries after USE on a composite database.

Such a query is a separate statement for another database, which plans it with its own catalog. So its text is sent
there, with the variables from outside as parameters.
``CALL (x) { USE shop.europe MATCH (n {id: x}) RETURN n.name AS name }`` becomes::

    WITH $`@@x` AS `x` CALL (`x`) { MATCH (n {id: x}) RETURN n.name AS name } RETURN `name`
"""

from samyama._base.escaping import quoted_name
from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.gds import calls_gds, has_drop
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.planner.procedures import is_write as is_write_call
from samyama._cypher.planner.projection import Column
from samyama._cypher.planner.slots import is_volatile_call
from samyama._cypher.semantic.projection import EMPTY_ROW
from samyama._cypher.semantic.queries import WRITES
from samyama._cypher.semantic.scope import display_name
from samyama._cypher.tree import walk

__all__ = ["plan_on_graph", "writes"]

#: For each kind of subquery expression, the text around its body. It yields a row count, or the collected values.
_WRAPPERS = {
    "exists": ("WITH toInteger(EXISTS { ", " })"),
    "count": ("WITH COUNT { ", " }"),
    "collect": ("UNWIND COLLECT { ", " }"),
}


def writes(context: Context, part: ast.SingleQuery) -> bool:
    """Returns whether a query changes its graph."""
    return any(
        isinstance(node, WRITES) or (isinstance(node, ast.Clause) and is_write_call(context, node))
        for node in walk(part)
    )


def plan_on_graph(
    context: Context,
    source: p.Operator,
    names: Names,
    part: ast.SingleQuery,
    *,
    top: bool,
    may_prefetch: bool = False,
) -> tuple[p.Operator, list[Column]]:
    """Plans a query after USE, which runs once for each row of ``source``. Returns the operator and the columns.

    ``top`` means that the query is the whole statement, or a part of its UNION. ``may_prefetch`` means that no write
    of the statement can come before it. Only then may a single result, fetched before ``source`` runs, serve all
    rows.
    """
    assert part.use is not None, "checked by the caller"
    graph = part.use.argument or ast.Literal(part.use.start, part.use.end, part.use.name)
    lowering = Lowering(context, names, Patterns)
    for node in walk(part):
        if isinstance(node, ast.Parameter):
            context.use_parameter(node.name)
    parameters = {node.name for node in walk(part) if isinstance(node, ast.Parameter)}
    # Each subquery is a statement of its own, so nothing would notice that a later row has replaced a projection.
    if context.has_constituent_drop and calls_gds(part):
        context.not_supported(
            part,
            "On a composite database, a subquery cannot use GDS after another one has dropped a projection."
            " Move both into one subquery",
        )
    context.has_constituent_drop |= not top and has_drop(part)
    is_write = writes(context, part)
    context.writes = context.writes or is_write
    columns = _columns(context, part, top=top)
    slots = [slot for _, slot, _ in columns]
    if part.wrapped_in:
        # Without a slot, the operator would return one row, like a unit subquery.
        slots = slots or [context.new_slot()]
    operator = p.RunOnGraph(
        input=source,
        graph=lowering.lower(graph),
        by_element_id=part.use.function == "graph.byelementid",
        text=_text(context, part, [name for name, _, _ in columns]),
        parameters=sorted(parameters),
        imports=[_parameter_for(name) for name in part.imports],
        values=[p.Slot(names[name]) for name in part.imports],
        slots=slots,
        writes=is_write,
        uses_projections=calls_gds(part),
        # With a single input row there is no need to cache the result.
        once=may_prefetch
        and not isinstance(source, p.Argument)
        and bool(slots)
        and not is_write
        and _is_same_for_all_rows(part),
    )
    if part.wrapped_in in ("exists", "count"):
        # Only the number travels. The enclosing expression needs that many rows.
        rows = p.Function("range", [p.Literal(1), p.Slot(slots[0])])
        return p.Unwind(operator, context.new_slot(), rows), columns
    return operator, columns


def _is_same_for_all_rows(part: ast.SingleQuery) -> bool:
    """Returns whether a read-only query's result is independent of the input row."""
    assert part.use is not None, "checked by the caller"
    argument = walk(part.use.argument) if part.use.argument else ()
    if part.imports or any(isinstance(node, ast.Variable) for node in argument):
        return False
    return not any(
        isinstance(node, ast.ProcedureCall) or is_volatile_call(node) for node in walk(part)
    )


def _columns(context: Context, part: ast.SingleQuery, *, top: bool) -> list[Column]:
    if returned := part.final_return:
        return [(item.name, context.new_slot(), item) for item in returned.items]
    last = part.clauses[-1]
    if isinstance(last, ast.ProcedureCall) and top and len(part.clauses) == 1:
        # A CALL that is the whole statement returns its columns.
        return [(variable, context.new_slot(), None) for _, variable in last.yields or []]
    return []


def _text(context: Context, part: ast.SingleQuery, columns: list[str]) -> list[str | int]:
    """Returns the text of the statement, in pieces. A number stands for a literal that was stripped."""
    if part.imports and part.keeps_imports and (last := _unreturnable_projection(part)):
        columns = [f"@@{at}" for at in range(len(columns))]
        body = _body_with_columns(context, part, last, columns)
    else:
        body = _body(context, part, [])
    if part.wrapped_in:
        before, after = _WRAPPERS[part.wrapped_in]
        items = ", ".join(f"`@@value` AS `@@{number}`" for number in range(len(columns) or 1))
        body = [before, *body, f"{after} AS `@@value` RETURN {items}"]
    if not part.imports:
        return body
    bound = ", ".join(
        f"${quoted_name(_parameter_for(name))} AS {_quoted([name])}" for name in part.imports
    )
    if not part.keeps_imports:
        return [f"WITH {bound} ", *body]
    suffix = f" }} RETURN {_quoted(columns)}" if columns else " }"
    return [f"WITH {bound} CALL ({_quoted(part.imports)}) {{ ", *body, suffix]


def _unreturnable_projection(part: ast.SingleQuery) -> ast.Projection | None:
    """Returns the final RETURN if it is valid in ``COUNT { }``, but not in ``CALL (imports) { }``."""
    if (last := part.final_return) is None:
        return None
    is_valid = all(item.aliased and item.name not in part.imports for item in last.items)
    return None if is_valid else last


def _body_with_columns(
    context: Context, part: ast.SingleQuery, last: ast.Projection, columns: list[str]
) -> list[str | int]:
    """Returns the text after USE. A second query renames its result to ``columns``."""
    edits, items = [], []
    for item, column in zip(last.items, map(quoted_name, columns), strict=True):
        if item.aliased:
            items.append(f"{_quoted([item.name])} AS {column}")
        else:
            edits.append((item.end, item.end, f" AS {column}"))
            items.append(column)
    return [*_body(context, part, edits), f" NEXT RETURN {', '.join(items)}"]


def _body(
    context: Context, part: ast.SingleQuery, edits: list[tuple[int, int, str]]
) -> list[str | int]:
    """Returns the text after USE, with each range of ``edits`` replaced.

    A USE further inside names the same graph, and is omitted.
    """
    assert part.use is not None, "checked by the caller"
    uses = (
        node.use for node in walk(part) if isinstance(node, ast.SingleQuery) and node is not part
    )
    edits = [*edits, *((use.start, use.end, "") for use in uses if use)]
    # A key of an enclosing GROUP BY is imported as a value, without the variables that its text uses.
    edits += [(start, end, _quoted([name])) for start, end, name in part.grouping_keys]
    if (last := part.final_return) and display_name(last.items[0].name) == EMPTY_ROW:
        edits.append((last.start, last.start, f"WITH true AS {_quoted([EMPTY_ROW])} "))
    pieces: list[str | int] = []
    at = max(part.start, part.use.end)
    for start, end, text in sorted(edits):
        pieces += [*context.pieces(at, start), *filter(None, [text])]
        at = end
    pieces += context.pieces(at, part.end)
    if pieces and isinstance(pieces[0], str):
        pieces[0] = pieces[0].lstrip()
    return pieces


def _parameter_for(imported: str) -> str:
    return f"@@{display_name(imported)}"


def _quoted(names: list[str]) -> str:
    return ", ".join(quoted_name(display_name(name)) for name in names)
