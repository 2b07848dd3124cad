"""Settings for tests that need the same leader from start to end.

With the default timeouts, a leader that gets no CPU time for 300 ms is replaced. That is correct, and it happens on
a machine that runs many tests concurrently. Tests that examine elections or failover keep the defaults.
"""

__all__ = ["STEADY"]

STEADY = {"raft": {"election_timeout_ms_min": 1_000, "election_timeout_ms_max": 2_000}}
