"""Functions by name."""

import uuid
from typing import Any

from tests.support.reference.context import Context
from tests.support.reference.errors import fail_static
from tests.support.reference.functions import conversion, lists, mathematics, strings
from tests.support.reference.functions.temporals import call_temporal, is_temporal
from tests.support.reference.points import construct_point, distance, within_box
from tests.support.reference.types import is_of_type

__all__ = ["STRICT", "call", "is_known"]

STRICT = {
    **strings.FUNCTIONS,
    **mathematics.FUNCTIONS,
    **conversion.FUNCTIONS,
    **lists.FUNCTIONS,
    "point": construct_point,
    "point.distance": distance,
    "point.withinbbox": within_box,
}
_CONTEXT_FUNCTIONS = {
    "rand": lambda context: context.random.random(),
    "randomuuid": lambda context: str(uuid.UUID(int=context.random.getrandbits(128), version=4)),
    "timestamp": lambda context: context.now_ns // 10**6,
}
#: The parser lowers `IS ::` and SET n[key] = value to these.
_INTERNAL = {
    "is ::": is_of_type,
    "map from pairs": dict,
}


def is_known(name: str) -> bool:
    return (
        name in STRICT
        or name in _CONTEXT_FUNCTIONS
        or name in _INTERNAL
        or name in lists.NULL_AWARE
        or is_temporal(name)
    )


def call(context: Context, name: str, arguments: list[Any]) -> Any:
    name = name.lower()
    if name in _INTERNAL:
        return _INTERNAL[name](*arguments)
    if name in lists.NULL_AWARE:
        return lists.NULL_AWARE[name](*arguments)
    if name in _CONTEXT_FUNCTIONS:
        return _CONTEXT_FUNCTIONS[name](context)
    if is_temporal(name):
        return call_temporal(context, name, arguments)
    if name not in STRICT:
        fail_static("UnknownFunction", name)
    if any(argument is None for argument in arguments):
        return None
    return STRICT[name](*arguments)
