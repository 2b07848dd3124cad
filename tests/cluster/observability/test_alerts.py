"""Every alert fires on its condition, and not on similar healthy ones."""

from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import NamedTuple

import pytest
from tests.cluster.observability.promql import Series, evaluate, metric_names
from tests.support.paths import ROOT

from samyama._engine.observability import ALERTS, METRICS, Alert
from samyama._engine.observability.dashboard import PANELS

STEP_S = 5.0
#: Long enough for every window and every `for`.
SPAN_S = 4_000.0

Value = Callable[[float], float]


def constant(value: float) -> Value:
    return lambda _: value


def step_at(timestamp: float, value: float, before: float = 0.0) -> Value:
    return lambda time_s: value if time_s >= timestamp else before


def growing(per_second: float, since: float = 0.0) -> Value:
    return lambda timestamp: per_second * max(0.0, timestamp - since)


def series(name: str, *values: Value, job: str = "samyama", **labels: str) -> list[Series]:
    """Return one series per node."""
    timestamps = [i * STEP_S for i in range(int(SPAN_S / STEP_S) + 1)]
    return [
        Series(
            name,
            {"job": job, "instance": f"n{i}", **labels},
            [(timestamp, value(timestamp)) for timestamp in timestamps],
        )
        for i, value in enumerate(values, 1)
    ]


def histogram(name: str, bounds: dict[str, float]) -> list[Series]:
    """Return one node's histogram, from the rate per second up to each bound."""
    return [
        bucket
        for bound, per_second in bounds.items()
        for bucket in series(f"samyama_{name}_bucket", growing(per_second), le=bound)
    ]


def disk(free: Value) -> list[Series]:
    """The disk of one node, with 100 GB."""
    total = series("samyama_disk_total_bytes", constant(100e9))
    return [*total, *series("samyama_disk_free_bytes", free)]


class AlertCase(NamedTuple):
    alert: str
    fires: bool
    inputs: Sequence[Series]


FAST = {"0.001": 90.0, "0.25": 100.0, "+Inf": 100.0}
NEAR_END_S = SPAN_S - 20
SHOP_HAS_LEADER = series("samyama_raft_is_leader", constant(1), database="shop")
CASES = [
    AlertCase(
        "SamyamaNoLeader", True, series("samyama_raft_is_leader", constant(0)) + SHOP_HAS_LEADER
    ),
    AlertCase(
        "SamyamaTwoLeaders", False, series("samyama_raft_is_leader", constant(1)) + SHOP_HAS_LEADER
    ),
    AlertCase("SamyamaNodeDown", True, series("up", constant(1), step_at(3000, 0, 1), constant(1))),
    AlertCase(
        "SamyamaNodeDown", False, series("up", constant(1), step_at(NEAR_END_S, 0, 1), constant(1))
    ),
    AlertCase("SamyamaNodeDown", False, series("up", constant(0), job="other")),
    AlertCase("SamyamaQuorumLost", True, series("up", constant(1), constant(0), constant(0))),
    AlertCase("SamyamaQuorumLost", True, series("up", constant(1), constant(0))),
    AlertCase("SamyamaQuorumLost", False, series("up", constant(1), constant(1), constant(0))),
    AlertCase("SamyamaNoTargets", True, series("up", constant(1), job="other")),
    AlertCase("SamyamaNoTargets", False, series("up", constant(0))),
    AlertCase("SamyamaNoLeader", True, series("samyama_raft_is_leader", *[constant(0)] * 3)),
    AlertCase("SamyamaNoLeader", False, series("samyama_raft_is_leader", constant(0), constant(1))),
    AlertCase(
        "SamyamaNoLeader",
        False,
        series("samyama_raft_is_leader", step_at(SPAN_S - 5, 0, 1), constant(0)),
    ),
    AlertCase(
        "SamyamaLeaderUnknown", True, series("samyama_raft_leader_known", constant(1), constant(0))
    ),
    AlertCase(
        "SamyamaLeaderUnknown", False, series("samyama_raft_leader_known", constant(1), constant(1))
    ),
    AlertCase(
        "SamyamaTwoLeaders", True, series("samyama_raft_is_leader", constant(1), constant(1))
    ),
    AlertCase(
        "SamyamaTwoLeaders",
        False,
        series("samyama_raft_is_leader", step_at(SPAN_S - 10, 0, 1), step_at(NEAR_END_S, 1)),
    ),
    AlertCase(
        "SamyamaElectionsUnstable",
        True,
        series("samyama_raft_elections_started_total", step_at(3600, 3), step_at(3700, 2)),
    ),
    AlertCase(
        "SamyamaElectionsUnstable",
        False,
        series("samyama_raft_elections_started_total", step_at(100, 30), constant(2)),
    ),
    AlertCase(
        "SamyamaHeartbeatTimeouts",
        True,
        series("samyama_raft_heartbeat_timeouts_total", growing(0.01)),
    ),
    AlertCase(
        "SamyamaHeartbeatTimeouts",
        False,
        series("samyama_raft_heartbeat_timeouts_total", *[step_at(3600, 3)] * 2),
    ),
    AlertCase(
        "SamyamaFollowerLagging",
        True,
        series("samyama_raft_replication_lag_ms", step_at(3900, 6000), follower="2"),
    ),
    AlertCase(
        "SamyamaFollowerLagging",
        False,
        series("samyama_raft_replication_lag_ms", step_at(NEAR_END_S, 6000, 10), follower="2"),
    ),
    *(
        AlertCase(
            alert,
            fires,
            series("samyama_memory_used_bytes", constant(used))
            + series("samyama_memory_limit_bytes", constant(1000)),
        )
        for alert, used, fires in (
            ("SamyamaMemoryHigh", 810, True),
            ("SamyamaMemoryHigh", 790, False),
            ("SamyamaMemoryFull", 910, True),
            ("SamyamaMemoryFull", 890, False),
        )
    ),
    AlertCase(
        "SamyamaLeaderIsolated", True, series("samyama_raft_quorum_acked_ms", constant(2000))
    ),
    AlertCase("SamyamaLeaderIsolated", False, series("samyama_raft_quorum_acked_ms", constant(60))),
    AlertCase(
        "SamyamaSlowDisk",
        True,
        histogram("log_fsync_seconds", {"0.001": 90.0, "0.25": 100.0, "+Inf": 100.0}),
    ),
    AlertCase(
        "SamyamaSlowDisk",
        False,
        histogram("log_fsync_seconds", {"0.001": 99.5, "0.25": 100.0, "+Inf": 100.0}),
    ),
    AlertCase(
        "SamyamaSlowDisk", False, histogram("log_fsync_seconds", {"0.001": 0.0, "+Inf": 0.0})
    ),
    AlertCase(
        "SamyamaSlowCommits",
        True,
        histogram("commit_seconds", {"0.5": 90.0, "1": 100.0, "+Inf": 100.0}),
    ),
    AlertCase("SamyamaSlowCommits", False, histogram("commit_seconds", FAST)),
    AlertCase(
        "SamyamaUnknownOutcomes",
        True,
        series("samyama_writer_unknown_outcomes_total", step_at(3900, 1)),
    ),
    AlertCase(
        "SamyamaUnknownOutcomes",
        False,
        series("samyama_writer_unknown_outcomes_total", constant(7)),
    ),
    AlertCase(
        "SamyamaDatabaseErrors",
        True,
        series("samyama_statement_failures_total", step_at(3900, 1), **{"class": "database"}),
    ),
    AlertCase(
        "SamyamaDatabaseErrors",
        False,
        series("samyama_statement_failures_total", growing(5), **{"class": "client"}),
    ),
    AlertCase(
        "SamyamaTransientErrors",
        True,
        series("samyama_statement_failures_total", growing(1), **{"class": "transient"})
        + series("samyama_statements_total", growing(10), kind="write"),
    ),
    AlertCase(
        "SamyamaTransientErrors",
        False,
        series("samyama_statement_failures_total", growing(1), **{"class": "transient"})
        + series("samyama_statements_total", growing(100), kind="write"),
    ),
    AlertCase(
        "SamyamaTransientErrors",
        False,
        series("samyama_statement_failures_total", constant(0), **{"class": "transient"})
        + series("samyama_statements_total", constant(0), kind="write"),
    ),
    AlertCase(
        "SamyamaConnectionsRejected",
        True,
        series("samyama_bolt_connections_rejected_total", step_at(3900, 1)),
    ),
    AlertCase(
        "SamyamaConnectionsRejected",
        False,
        series("samyama_bolt_connections_rejected_total", step_at(100, 9)),
    ),
    AlertCase("SamyamaPlannerBusy", True, series("samyama_planner_queue_length", constant(50))),
    AlertCase(
        "SamyamaPlannerBusy",
        False,
        series("samyama_planner_queue_length", step_at(SPAN_S - 30, 50)),
    ),
    AlertCase(
        "SamyamaPlanCacheMisses",
        True,
        series("samyama_plan_cache_lookups_total", growing(20), outcome="miss"),
    ),
    AlertCase(
        "SamyamaPlanCacheMisses",
        False,
        series("samyama_plan_cache_lookups_total", growing(20), outcome="hit_raw"),
    ),
    AlertCase(
        "SamyamaLogGrowing",
        True,
        [
            *series("samyama_log_bytes", constant(2e9)),
            *series("samyama_raft_snapshot_bytes", constant(1e8)),
        ],
    ),
    AlertCase(
        "SamyamaLogGrowing",
        False,
        [
            *series("samyama_log_bytes", constant(2e9)),
            *series("samyama_raft_snapshot_bytes", constant(8e9)),
        ],
    ),
    AlertCase(
        "SamyamaCertificateExpiring",
        True,
        series("samyama_certificate_expires_seconds", constant(2e7), constant(2e6)),
    ),
    AlertCase(
        "SamyamaCertificateExpiring",
        False,
        series("samyama_certificate_expires_seconds", constant(2e7)),
    ),
    AlertCase(
        "SamyamaReplicaQuarantined", True, series("samyama_database_is_quarantined", constant(1))
    ),
    AlertCase(
        "SamyamaReplicaQuarantined", False, series("samyama_database_is_quarantined", constant(0))
    ),
    *(
        AlertCase(
            "SamyamaLogNotReclaimed",
            fires,
            [
                *series("samyama_log_disk_bytes", constant(9e9)),
                *series("samyama_log_bytes", constant(1e6)),
                *series("samyama_log_bytes", constant(needed_bytes), database="films"),
            ],
        )
        for fires, needed_bytes in ((True, 1e6), (False, 4e9))
    ),
    AlertCase("SamyamaDiskStalled", True, series("samyama_log_sync_pending_ms", growing(1_000))),
    AlertCase("SamyamaDiskStalled", False, series("samyama_log_sync_pending_ms", constant(40))),
    AlertCase("SamyamaLogFull", True, series("samyama_log_has_space", constant(0))),
    AlertCase("SamyamaLogFull", False, series("samyama_log_has_space", constant(1))),
    AlertCase("SamyamaDiskFillingUp", True, disk(free=lambda timestamp: 40e9 - 4e6 * timestamp)),
    # It takes longer than four hours; more than half is free; a file was written just now.
    AlertCase("SamyamaDiskFillingUp", False, disk(free=lambda timestamp: 40e9 - 1e6 * timestamp)),
    AlertCase("SamyamaDiskFillingUp", False, disk(free=lambda timestamp: 90e9 - 6e6 * timestamp)),
    AlertCase("SamyamaDiskFillingUp", False, disk(free=step_at(NEAR_END_S, 20e9, 40e9))),
    AlertCase("SamyamaSlowStatements", True, series("samyama_slow_statements_total", growing(0.1))),
    AlertCase(
        "SamyamaSlowStatements", False, series("samyama_slow_statements_total", growing(0.01))
    ),
    AlertCase(
        "SamyamaLogLinesDropped",
        True,
        series("samyama_log_lines_dropped_total", step_at(3900, 1), log="audit"),
    ),
    AlertCase(
        "SamyamaLogLinesDropped",
        False,
        series("samyama_log_lines_dropped_total", constant(3), log="audit"),
    ),
    AlertCase("SamyamaPanics", True, series("samyama_panics_total", step_at(3900, 1))),
    AlertCase("SamyamaPanics", False, series("samyama_panics_total", constant(3))),
    AlertCase(
        "SamyamaRestartLoop",
        True,
        series("samyama_process_start_time_seconds", lambda timestamp: timestamp // 200 * 200),
    ),
    AlertCase(
        "SamyamaRestartLoop",
        False,
        series("samyama_process_start_time_seconds", step_at(3900, 3900)),
    ),
    AlertCase("SamyamaArchiveLagging", True, series("samyama_archive_lag_ms", growing(1_000))),
    # An isolated member knows of no new transaction.
    AlertCase(
        "SamyamaArchiveLagging",
        True,
        series("samyama_archive_lag_ms", growing(1_000), constant(0))
        + series("samyama_raft_is_leader", constant(1), constant(0)),
    ),
    # A member that the archiver cannot reach reports stale progress.
    AlertCase(
        "SamyamaArchiveLagging",
        False,
        series("samyama_archive_lag_ms", growing(1_000), constant(900)),
    ),
    AlertCase(
        "SamyamaArchiveMissing",
        True,
        [Series("samyama_archive_lag_ms", {"job": "samyama"}, [(0, 0), (5, 0)])],
    ),
    *(
        AlertCase(
            "SamyamaArchiveBacklog",
            size > 50,
            series("samyama_archive_backlog_bytes", constant(size))
            + series("samyama_archive_backlog_bytes_max", constant(100)),
        )
        for size in (40, 60)
    ),
    *(
        AlertCase(alert, value == bad, series(f"samyama_{metric}", constant(value)))
        for alert, metric, good, bad in (
            ("SamyamaNoLeader", "database_has_leader", 1, 0),
            ("SamyamaNodeStalled", "node_is_stalled", 0, 1),
            ("SamyamaClockWrong", "clock_error_ms", 0, 700),
            ("SamyamaArchiveUnverified", "archive_verified_age_ms", 4e6, 3e7),
        )
        for value in (good, bad)
    ),
    *(
        AlertCase(
            "SamyamaCorruptionFound",
            scrubs + quarantines > 0,
            series("samyama_scrub_problems_total", step_at(3900, scrubs))
            + series("samyama_quarantines_total", step_at(3900, quarantines)),
        )
        for scrubs, quarantines in ((0, 0), (1, 0), (0, 1))
    ),
    AlertCase(
        "SamyamaArchiveCorrupt", True, series("samyama_archive_failures_total", step_at(3900, 1))
    ),
    AlertCase(
        "SamyamaArchiveCorrupt", False, series("samyama_archive_failures_total", constant(1))
    ),
    AlertCase("SamyamaArchiveMissing", False, series("samyama_archive_lag_ms", constant(0))),
    AlertCase(
        "SamyamaVersionMismatch",
        True,
        series("samyama_build_info", constant(1), version="1")
        + series("samyama_build_info", constant(1), version="2"),
    ),
    AlertCase(
        "SamyamaVersionMismatch",
        False,
        series("samyama_build_info", *[constant(1)] * 3, version="1"),
    ),
]


def is_firing(alert: Alert, inputs: Sequence[Series]) -> bool:
    """Return whether any label set has matched for the alert's `for` duration, up to the last sample."""
    timestamps = [SPAN_S - i * STEP_S for i in range(int(alert.for_s / STEP_S) + 1)]
    active: set[object] | None = None
    for timestamp in timestamps:
        result = evaluate(alert.expression, inputs, timestamp)
        assert isinstance(result, dict), f"{alert.name} gives a number, not a vector"
        active = set(result) if active is None else active & set(result)
    return bool(active)


@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case.alert}-{case.fires}")
def test_the_alert_fires_when_it_should(case: AlertCase) -> None:
    alert = next(alert for alert in ALERTS if alert.name == case.alert)
    assert is_firing(alert, case.inputs) == case.fires


def test_every_alert_has_a_firing_and_a_quiet_case() -> None:
    covered = {(case.alert, case.fires) for case in CASES}
    assert covered == {(alert.name, fires) for alert in ALERTS for fires in (True, False)}


def exposed_metrics() -> set[str]:
    """Return all sample names. Prometheus itself adds ``up``."""
    names = {"up"}
    for metric in METRICS:
        full = f"samyama_{metric.name}"
        parts = ("_bucket", "_sum", "_count") if metric.kind == "histogram" else ("",)
        names |= {full + part for part in parts}
    return names


def test_expressions_reference_metrics_that_exist() -> None:
    referenced = {name for alert in ALERTS for name in metric_names(alert.expression)}
    referenced |= {
        name
        for panel in PANELS
        for query in panel.queries
        for name in metric_names(query.expression.replace("$job", "samyama"))
    }
    assert referenced <= exposed_metrics(), referenced - exposed_metrics()


def test_the_dashboard_shows_the_key_metrics() -> None:
    covered = {
        name
        for panel in PANELS
        for query in panel.queries
        for name in metric_names(query.expression)
    }
    assert {
        "samyama_raft_elections_started_total",
        "samyama_raft_heartbeat_timeouts_total",
        "samyama_raft_replication_lag_entries",
        "samyama_raft_replication_lag_ms",
        "samyama_raft_committed_index",
        "samyama_commit_seconds_bucket",
        "samyama_log_fsync_seconds_bucket",
        "samyama_plan_cache_lookups_total",
        "samyama_bolt_connections_open",
        "samyama_transactions_open",
        "samyama_process_resident_memory_bytes",
        "samyama_planner_queue_length",
    } <= covered


def test_panels_do_not_overlap() -> None:
    import json

    from samyama._engine.observability.dashboard import COLUMNS, render_dashboard

    cells: dict[tuple[int, int], str] = {}
    document = json.loads(render_dashboard())
    for panel in document["panels"]:
        grid = panel["gridPos"]
        assert grid["x"] + grid["w"] <= COLUMNS
        for x in range(grid["x"], grid["x"] + grid["w"]):
            for y in range(grid["y"], grid["y"] + grid["h"]):
                assert (x, y) not in cells, (panel["title"], cells[x, y])
                cells[x, y] = panel["title"]
    rows = [panel for panel in document["panels"] if panel["type"] == "row"]
    assert [a["gridPos"]["y"] < b["gridPos"]["y"] for a, b in pairwise(rows)] == [True] * (
        len(rows) - 1
    )
    assert len({panel["id"] for panel in document["panels"]}) == len(document["panels"])


def test_links_of_the_alerts_lead_to_their_pages() -> None:
    for alert in ALERTS:
        page = ROOT / "docs/operations/alerts" / alert.page
        assert page.exists(), page
        assert alert.expression in page.read_text("utf-8")
