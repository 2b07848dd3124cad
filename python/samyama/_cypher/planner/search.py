"""Plans SEARCH as a call of the procedure that searches a vector index.

The pattern is then matched starting from its results.
"""

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.expressions import Lowering, add_filters

__all__ = ["plan_search"]


def plan_search(
    lowering: Lowering, source: p.Operator, search: ast.Search
) -> tuple[p.Operator, dict[str, int]]:
    """Returns the operator, and the slots of all variables after it."""
    vector, limit, found, score = (lowering.context.new_slot() for _ in range(4))
    source = p.Projection(source, [vector, limit], lowering.all([search.vector, search.limit]))
    # The procedure rejects a null vector and a limit of 0. SEARCH finds nothing then.
    is_zero = p.Function(
        "coalesce", [p.Comparison([p.Slot(limit), p.Literal(0)], ["="]), p.Literal(False)]
    )
    source = add_filters(source, [p.Unary("is_not_null", p.Slot(vector)), p.Unary("not", is_zero)])
    source = p.ProcedureCall(
        input=source,
        name="db.index.vector.query" + ("Nodes" if search.is_node else "Relationships"),
        arguments=[
            p.Literal(search.index),
            p.Slot(limit),
            p.Slot(vector),
            _options(lowering, search),
        ],
        yield_columns=["node" if search.is_node else "relationship", "score"],
        yield_slots=[found, score],
    )
    names = lowering.names | ({} if search.score is None else {search.score: score})
    if search.variable in names:
        source = p.Filter(
            source, p.Comparison([p.Slot(names[search.variable]), p.Slot(found)], ["="])
        )
    return source, {search.variable: found} | names


def _options(lowering: Lowering, search: ast.Search) -> p.Expression:
    """Returns a map such as ``{filter: {year: {gte: 2000, lt: 2010}}}``."""
    by_key: dict[str, dict[str, p.Expression]] = {}
    for condition in search.conditions:
        by_key.setdefault(condition.key, {})[condition.operator] = lowering.lower(condition.operand)
    return _map({"filter": _map({key: _map(tests) for key, tests in by_key.items()})})


def _map(entries: dict[str, p.Expression]) -> p.Expression:
    return p.MapLiteral([*entries], [*entries.values()])
