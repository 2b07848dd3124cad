"""Checks the parameters of a statement for mistakes that the engine would not notice."""

from __future__ import annotations

import sys
from collections.abc import Collection, Mapping
from typing import Any

__all__ = ["merge_parameters", "reject_driver_values"]

_SCALARS = frozenset({type(None), bool, int, float, str, bytes})


def merge_parameters(
    parameters: Mapping[str, Any] | None, named: Mapping[str, Any]
) -> dict[str, Any]:
    """Return all parameters of a call. Those passed by name take precedence.

    Raises:
        TypeError: A keyword ends in ``_``, which marks an option in Neo4j's driver.
    """
    for name in named:
        if name.endswith("_"):
            raise TypeError(
                f"this method has no option `{name}`; see the options of execute_query and session."
                " Pass a parameter whose name ends in _ in the parameter mapping"
            )
    return {**(parameters or {}), **named}


def reject_driver_values(parameters: Mapping[str, Any]) -> None:
    """Reject the Neo4j driver's durations and points: they are tuples, and would be treated as lists.

    Raises:
        TypeError: The parameters contain such a value, at any depth.
    """
    if "neo4j" not in sys.modules:
        return
    pending: list[Collection[Any]] = [parameters.values()]
    # Guard against cyclic lists, which the engine rejects later.
    seen: set[int] = set()
    while pending:
        values = pending.pop()
        if _SCALARS.issuperset(map(type, values)):
            continue
        for value in values:
            if isinstance(value, (dict, list, tuple)) and id(value) not in seen:
                seen.add(id(value))
                if isinstance(value, tuple) and type(value) is not tuple:
                    _reject_driver_value(value)
                pending.append(value.values() if isinstance(value, dict) else value)


def _reject_driver_value(value: object) -> None:
    from neo4j.spatial import Point
    from neo4j.time import Duration

    for kind in (Duration, Point):
        if isinstance(value, kind):
            name = kind.__name__
            raise TypeError(f"a {name} of Neo4j's driver cannot be a parameter; use samyama.{name}")
