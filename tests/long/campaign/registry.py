"""The operation registry. Functions in ``operations`` register with ``@operation()``."""

import importlib
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from tests.long.campaign.run import Run

__all__ = ["FOLDER", "Operation", "operation", "operations"]

FOLDER = Path(__file__).with_name("operations")
Function = Callable[[Run], object]


@dataclass(frozen=True)
class Operation:
    name: str
    #: The name of its module. A seed draws a few kinds, and then operations of these.
    kind: str
    function: Function
    #: How often it is drawn, compared with the others of its kind.
    weight: float


_OPERATIONS: dict[str, Operation] = {}


def operation(weight: float = 1) -> Callable[[Function], Function]:
    """Add a function to the campaign. It does one thing with the cluster, and changes the model to match."""

    def register(function: Function) -> Function:
        name, kind = function.__name__, function.__module__.rpartition(".")[2]
        assert name not in _OPERATIONS, f"two operations have the name {name}"
        _OPERATIONS[name] = Operation(name, kind, function, weight)
        return function

    return register


def operations() -> dict[str, Operation]:
    """Return all operations by name, independent of import order."""
    for path in FOLDER.glob("*.py"):
        importlib.import_module(f"tests.long.campaign.operations.{path.stem}")
    return dict(sorted(_OPERATIONS.items(), key=lambda item: (item[1].kind, item[0])))
