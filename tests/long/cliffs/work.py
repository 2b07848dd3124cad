"""Measures the work of queries, and finds those whose work grows faster than that of an equivalent query."""

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from tests.long.cliffs.graphs import Statement

from samyama.testing.bolt import BoltConnection, BoltFailure

__all__ = ["Outcome", "differences", "run"]

#: Growth is checked only if a query exceeds an equivalent one's work by this factor plus this allowance.
WORK_FACTOR, WORK_ALLOWANCE = 10, 1_000
_WRITES = re.compile("CREATE|MERGE|SET|DELETE")


@dataclass(frozen=True)
class Outcome:
    #: The rows and the counters. None if the query failed.
    result: object
    #: The rows and database hits of all operators of a PROFILE.
    work: float = math.inf
    error: str = ""


def _work(plan: dict[str, Any]) -> int:
    return int(plan["rows"] + plan["dbHits"] + sum(map(_work, plan.get("children", ()))))


def run(
    connection: BoltConnection,
    text: str,
    parameters: dict[str, Any],
    timeout_s: float,
    **extra: Any,
) -> Outcome:
    """Run a statement in a transaction that is rolled back."""
    try:
        connection.begin(
            tx_timeout=math.ceil(1000 * timeout_s),
            mode="w" if _WRITES.search(text) else "r",
            **extra,
        )
        reply = connection.run(text, parameters)
        connection.rollback()
    except BoltFailure as failure:
        return Outcome(None, error=str(failure))
    counters = {
        key: count
        for key, count in reply.summary.get("stats", {}).items()
        if key.endswith(("-created", "-deleted"))
    }
    return Outcome(
        (reply.rows, counters), _work(reply.summary["profile"]) if "profile" in reply.summary else 0
    )


def differences(
    family: Sequence[Statement], small: Sequence[Outcome], large: Sequence[Outcome]
) -> Iterator[str]:
    """Yield the problems in a family's outcomes on two graphs, one four times as large as the other."""
    best = min(range(len(family)), key=lambda i: large[i].work)
    for i, (text, _) in enumerate(family):
        work, baseline = ((small[index].work, large[index].work) for index in (i, best))
        if large[i].error and not any(
            limit in large[i].error for limit in ("TimedOut", "OutOfMemory")
        ):
            yield f"fails: {text}\n  {large[i].error}"
        elif large[i].result not in (None, large[best].result):
            yield f"returns {large[i].result}: {text}\n  but {large[best].result}: {family[best][0]}"
        elif (
            work[1] > WORK_FACTOR * baseline[1] + WORK_ALLOWANCE
            and work[1] * baseline[0] >= 2 * work[0] * baseline[1]
        ):
            yield f"grows {work}: {text}\n  but {baseline}: {family[best][0]}"
