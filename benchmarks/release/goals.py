"""The required and target ratios of the release benchmarks.

Absolute times vary between machines, so each is divided by a baseline (``baselines.py``) from the same run. Lower
is better.
"""

from collections.abc import Mapping

import msgspec

__all__ = ["METRICS", "Metric"]


class Metric(msgspec.Struct, frozen=True):
    """A benchmark. Its ratio must not exceed ``limit``; ``goal`` is the target."""

    name: str
    title: str
    unit: str
    #: How many of each baseline one operation is compared with. A size has none.
    baseline: dict[str, float]
    limit: float
    goal: float

    def ratio(self, value: float, baselines_us: Mapping[str, float]) -> float:
        """Return the time of one operation relative to its baseline. A size is returned unchanged."""
        if not self.baseline:
            return value
        if self.unit == "/s":
            operation_us = 1e6 / value if value else float("inf")
        else:
            operation_us = value * {"us": 1, "ms": 1000}[self.unit]
        return operation_us / sum(
            count * baselines_us[name] for name, count in self.baseline.items()
        )


# A single write needs a flush, an echo to the leader and one to a follower. Concurrent writes
# share their flush.
# fmt: off
_TABLE = (
    #      name                  title                                           unit  baseline                       limit goal
    Metric("write_p50_1x1",      "three nodes, CREATE, one client, P50",         "ms", {"flush": 1, "echo": 2},        8,    3.5),
    Metric("writes_64x1",        "three nodes, CREATE, 64 connections",          "/s", {"flush": 1 / 64, "echo": 1},   7,    3.5),
    Metric("writes_64x16",       "three nodes, CREATE, 64 connections x 16",     "/s", {"flush": 1 / 1024, "echo": 1}, 3.5,  1.5),
    Metric("reads_64x1",         "one node, point read, 64 connections",         "/s", {"echo": 1},                    3,    1.5),
    Metric("reads_64x16",        "one node, point read, 64 connections x 16",    "/s", {"echo": 1},                    0.9,  0.35),
    Metric("count_3_hops",       "3-hop count in the engine, a thousand paths",  "us", {"array": 1},                   6,    1.5),
    Metric("relationship_bytes", "memory of a relationship without properties",  "B",  {},                             72,   48),
    Metric("embedded_read",      "embedded point read from Python, plan cached", "us", {"sqlite": 1},                  12,   1.5),
    Metric("plan_hit",           "plan of a cached query found",                 "us", {"sqlite": 1},                  0.1,  0.03),
    Metric("plan_miss",          "five clauses compiled in Python",              "ms", {"sqlite": 1},                  750,  300),
)
# fmt: on

METRICS = {metric.name: metric for metric in _TABLE}
