"""Generates expressions of a given kind over the variables in scope. By default they evaluate without errors.

Each kind has productions: methods named after what they generate. ``Writer.risky`` allows expressions that may fail
through division by zero, overflow or a type error.
"""

from collections.abc import Sequence

from tests.support.generators.collections import Collections
from tests.support.generators.predicates import Predicates
from tests.support.generators.scalars import Scalars
from tests.support.generators.writer import Production

__all__ = ["Expressions"]


class Expressions(Predicates, Scalars, Collections):
    def productions(self, kind: str) -> Sequence[Production]:
        return _PRODUCTIONS.get(kind) or (_leaf(kind),)


def _leaf(kind: str) -> Production:
    return lambda self, scope, _: self.leaf(kind, scope)


def _with_shared(kind: str, *productions: Production) -> tuple[Production, ...]:
    shared: list[Production] = [
        _leaf(kind),
        lambda self, scope, depth: self.case(kind, scope, depth),
        lambda self, scope, depth: self.coalesce(kind, scope, depth),
    ]
    return (shared[0], shared[0], *productions, *shared[1:])


def _temporal_productions(kind: str) -> tuple[Production, ...]:
    return _with_shared(
        kind,
        lambda self, scope, depth: self.temporal_arithmetic(kind, scope, depth),
        lambda self, scope, depth: self.temporal_of(kind, scope, depth),
    )


def _list_productions(kind: str, *productions: Production) -> tuple[Production, ...]:
    return _with_shared(
        f"list of {kind}",
        lambda self, scope, depth: self.list_literal(kind, scope, depth),
        lambda self, scope, depth: self.list_arithmetic(kind, scope, depth),
        lambda self, scope, depth: self.list_comprehension(kind, scope, depth),
        *productions,
    )


_E = Expressions
_PRODUCTIONS: dict[str, tuple[Production, ...]] = {
    "boolean": (
        _E.comparison,
        _E.comparison,
        _E.comparison,
        _E.null_test,
        _E.logic,
        _E.logic,
        _E.negation,
        _E.membership,
        _E.string_test,
        _E.label_test,
        _E.label_test,
        _E.quantifier,
        _E.exists,
        _E.same_entity,
        _E.type_test,
        _E.empty_test,
        _E.boolean_of,
        *_with_shared("boolean"),
    ),
    "integer": _with_shared(
        "integer",
        _E.integer_arithmetic,
        _E.integer_arithmetic,
        _E.integer_of,
        _E.integer_of_entity,
        _E.integer_part,
        _E.reduction,
        _E.count_subquery,
        lambda self, scope, depth: self.element("integer", scope, depth),
    ),
    "float": _with_shared("float", _E.float_arithmetic, _E.float_of, _E.trigonometry),
    "string": _with_shared(
        "string",
        _E.concatenation,
        _E.string_of,
        _E.to_string,
        _E.type_of,
        _E.value_type,
        _E.to_string_or_null,
        lambda self, scope, depth: self.element("string", scope, depth),
    ),
    "date": _with_shared("date", _E.date_arithmetic, _E.date_of),
    "localdatetime": _temporal_productions("localdatetime"),
    "localtime": _temporal_productions("localtime"),
    "time": _temporal_productions("time"),
    "datetime": _temporal_productions("datetime"),
    "duration": _with_shared("duration", _E.duration_of, _E.duration_arithmetic),
    "list of integer": _list_productions(
        "integer", _E.range_of, lambda self, scope, depth: self.converted("integer", scope, depth)
    ),
    "list of string": _list_productions(
        "string", _E.split_string, lambda self, scope, depth: self.converted("string", scope, depth)
    ),
    "list of any": _list_productions("any"),
    "map": _with_shared("map", _E.map_literal, _E.map_projection, _E.properties_of),
    "any": _with_shared(
        "any", _E.any_value, _E.unchecked_operation, _E.any_of_map, _E.any_key, _E.null_if
    ),
    "node": (_leaf("node"), _E.end_of),
}
