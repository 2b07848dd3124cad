"""Measures the work of queries, and finds those whose work grows faster than that of an equivalent text."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from tests.long.cliffs.graphs import Statement

from samyama.testing.bolt import BoltConnection, BoltFailure

__all__ = ["Outcome", "differences", "run"]

#: A text may take this many times the work of its twin, and this much more, before its growth is looked at.
TWIN_FACTOR, WORK_FREE = 10, 1_000
_WRITES = re.compile("CREATE|MERGE|SET|DELETE")


@dataclass(frozen=True)
class Outcome:
    #: The rows and the counters. None if the query has failed.
    answer: object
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
    """Yield what is wrong with the outcomes of a family on two graphs, of which one is four times as large."""
    best = min(range(len(family)), key=lambda at: large[at].work)
    for at, (text, _) in enumerate(family):
        own, twin = ((small[one].work, large[one].work) for one in (at, best))
        if large[at].error and not any(
            limit in large[at].error for limit in ("TimedOut", "OutOfMemory")
        ):
            yield f"fails: {text}\n  {large[at].error}"
        elif large[at].answer not in (None, large[best].answer):
            yield f"answers {large[at].answer}: {text}\n  but {large[best].answer}: {family[best][0]}"
        elif (
            own[1] > TWIN_FACTOR * twin[1] + WORK_FREE and own[1] * twin[0] >= 2 * own[0] * twin[1]
        ):
            yield f"grows {own}: {text}\n  but {twin}: {family[best][0]}"
