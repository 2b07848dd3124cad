"""The evaluation context of a statement: graph, parameters, clock and procedures."""

import random
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from tests.support.reference.graph import Graph

__all__ = ["Context", "Counters", "Procedure", "StepLimitExceeded"]

#: Variable to value.
Env = dict[str, Any]


#: Enumeration grows quickly, so the reference interpreter aborts after this many steps.
STEPS_MAX = 2_000_000


class StepLimitExceeded(Exception):
    """The query is too expensive for the reference interpreter. This is not a query error."""


@dataclass
class Counters:
    """Update statistics, counted as in Neo4j's result summary."""

    nodes_created: int = 0
    nodes_deleted: int = 0
    relationships_created: int = 0
    relationships_deleted: int = 0
    properties_set: int = 0
    labels_added: int = 0
    labels_removed: int = 0

    def by_name(self) -> dict[str, int]:
        """Return the nonzero counters under their Bolt names."""
        counts = {name.replace("_", "-"): count for name, count in vars(self).items()}
        return {name: count for name, count in counts.items() if count}


@dataclass
class Procedure:
    """``inputs`` and ``outputs`` are (name, type) pairs. Each row lists the inputs, then the outputs."""

    name: str
    inputs: list[tuple[str, str]]
    outputs: list[tuple[str, str]]
    rows: list[list[Any]]


@dataclass
class Context:
    graph: Graph
    text: str = ""
    parameters: Mapping[str, Any] = field(default_factory=dict)
    procedures: Mapping[str, Procedure] = field(default_factory=dict)
    counters: Counters = field(default_factory=Counters)
    random: random.Random = field(default_factory=random.Random)
    #: Nanoseconds since 1970, sampled once per statement.
    now_ns: int = field(default_factory=time.time_ns)
    steps_left: int = STEPS_MAX
    #: Runs a subquery for one row. Set by the interpreter.
    run_query: Callable[..., Any] = field(default=lambda *_: None)

    def step(self) -> None:
        self.steps_left -= 1
        if self.steps_left < 0:
            raise StepLimitExceeded
