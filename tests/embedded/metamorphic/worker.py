"""A campaign worker process: runs rounds of cases, and reports counts and findings."""

import gc
import multiprocessing
import os
import threading
from multiprocessing.queues import Queue
from multiprocessing.sharedctypes import Synchronized
from typing import Any

from tests.embedded.metamorphic.campaign import LARGE_ROUND, Campaign, Tally

__all__ = ["work"]


def _exit_with_parent() -> None:
    """A campaign that was killed cannot stop its workers."""
    parent = multiprocessing.parent_process()
    assert parent is not None, "a worker is started by multiprocessing"
    parent.join()
    os._exit(1)


def work(
    seed: int, names: list[str], next_case: Synchronized[int], stop: Any, reports: Queue[Any]
) -> None:
    """Run rounds of cases until stopped."""
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    # Syntax trees and results rarely have cycles, and cycle collection costs a fifth of the time.
    gc.set_threshold(100_000, 50, 1_000)
    campaign = Campaign(seed, names, on_finding=reports.put)
    try:
        while not stop.is_set():
            with next_case.get_lock():
                first = next_case.value
                next_case.value = first + LARGE_ROUND.cases
            for number in range(first, first + LARGE_ROUND.cases, LARGE_ROUND.queries):
                if stop.is_set():
                    return
                campaign.run(number, number + LARGE_ROUND.queries)
                reports.put(campaign.tally)
                campaign.tally = Tally()
    finally:
        campaign.close()
