"""Checks the parameters of a statement for mistakes that the engine would not notice."""

from collections.abc import Mapping
from typing import Any

__all__ = ["merge_parameters"]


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
