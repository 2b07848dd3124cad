"""Avoid collecting a subquery's whole list if only a prefix or its length is used.

``head([(a)-->(b) | b])`` stops at the first relationship, and so do ``[...][0]`` and ``[...][..1]``.
Generated queries, such as those of GraphQL libraries, read single neighbours in this way.
``size([(a)-->(b) | b])`` counts the rows, which for a single relationship is the degree of the node.

This is correct because a list preserves its subquery's row order. As under LIMIT, a row that is not needed can no
longer fail the query.

The rule does not apply if a position is computed. A negative position counts from the end, so it sets no limit.
"""

from msgspec.structs import replace

from samyama._cypher import plan as p
from samyama._cypher.parser.expressions import IS_TYPE

__all__ = ["apply"]

_SIMPLE_VALUES = (p.Literal, p.Parameter, p.AutoParameter)
#: Expressions that cannot fail.
_PLAIN = (p.Slot, p.PathBuild, *_SIMPLE_VALUES)
_NO_LIMIT = p.Literal(2**63 - 1)


def apply(expression: p.Expression) -> p.Expression | None:
    """Returns the new expression, or None if the rule does not apply."""
    match expression:
        case p.Function(name="size", arguments=[p.Subplan(kind="collect", input=rows)]):
            if isinstance(rows, p.Projection) and all(
                isinstance(column, _PLAIN) for column in rows.expressions
            ):
                rows = rows.input
            return p.Subplan("count", rows)
        case p.Function(name="head", arguments=[p.Subplan(kind="collect") as subplan]):
            first = replace(subplan, input=p.Limit(subplan.input, p.Literal(1)))
            return replace(expression, arguments=[first])
        case p.Index(container=p.Subplan(kind="collect") as subplan, index=index):
            limited = _add_limit(subplan, [index], p.Binary("add", index, p.Literal(1)))
            return limited and replace(expression, container=limited)
        case p.Slice(list=p.Subplan(kind="collect") as subplan, start=start, end=end) if end:
            limited = _add_limit(subplan, [bound for bound in (start, end) if bound], end)
            return limited and replace(expression, list=limited)
    return None


def _add_limit(
    subplan: p.Subplan, positions: list[p.Expression], count: p.Expression
) -> p.Subplan | None:
    """Returns a subplan that stops after ``count`` rows if all positions count from the beginning."""
    if not all(isinstance(position, _SIMPLE_VALUES) for position in positions):
        return None
    tests: list[p.Expression] = []
    for position in positions:
        tests += [
            p.Function(IS_TYPE, [position, p.Literal("INTEGER NOT NULL")]),
            p.Comparison([p.Literal(0), position, _NO_LIMIT], ["<=", "<"]),
        ]
    limit = p.Case(None, [p.And(tests)], [count], _NO_LIMIT)
    return replace(subplan, input=p.Limit(subplan.input, limit))
