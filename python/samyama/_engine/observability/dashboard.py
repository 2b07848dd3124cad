"""A dashboard for Grafana, as the JSON that Grafana imports. It shows one Prometheus job, which is one cluster."""

import json
from typing import Any, NamedTuple

__all__ = ["PANELS", "Panel", "render_dashboard"]

COLUMNS = 24
WIDTH, HEIGHT = 8, 8


class Query(NamedTuple):
    """One query of a panel. It draws one curve for each set of labels."""

    expression: str
    legend: str


class Panel(NamedTuple):
    """One panel. ``unit`` is a Grafana unit name."""

    row: str
    title: str
    unit: str
    queries: tuple[Query, ...]


_JOB_FILTER = '{job="$job"}'
#: The second label is empty for node-wide metrics.
_NODE = "{{instance}} {{database}}"


def _quantiles(metric: str) -> tuple[Query, ...]:
    return tuple(
        Query(
            f"histogram_quantile({quantile}, sum by (instance, database, le) (rate({metric}_bucket{_JOB_FILTER}[$__rate_interval])))",
            f"{_NODE} p{round(quantile * 100)}",
        )
        for quantile in (0.5, 0.99)
    )


def _rate(metric: str, legend: str = _NODE, by: str = "instance, database") -> Query:
    return Query(f"sum by ({by}) (rate({metric}{_JOB_FILTER}[$__rate_interval]))", legend)


def _gauge(metric: str, legend: str = _NODE) -> Query:
    return Query(f"{metric}{_JOB_FILTER}", legend)


PANELS = (
    Panel("Consensus", "Leader", "none", (_gauge("samyama_raft_is_leader"),)),
    Panel("Consensus", "Term", "none", (_gauge("samyama_raft_term"),)),
    Panel(
        "Consensus",
        "Elections and heartbeat timeouts",
        "none",
        (
            Query(
                f"increase(samyama_raft_elections_started_total{_JOB_FILTER}[$__rate_interval])",
                f"{_NODE} started",
            ),
            Query(
                f"increase(samyama_raft_elections_won_total{_JOB_FILTER}[$__rate_interval])",
                f"{_NODE} won",
            ),
            Query(
                f"increase(samyama_raft_heartbeat_timeouts_total{_JOB_FILTER}[$__rate_interval])",
                f"{_NODE} heartbeat timeouts",
            ),
        ),
    ),
    Panel(
        "Consensus",
        "Replication lag, entries",
        "none",
        (_gauge("samyama_raft_replication_lag_entries", "node {{follower}} {{database}}"),),
    ),
    Panel(
        "Consensus",
        "Replication lag, time",
        "ms",
        (_gauge("samyama_raft_replication_lag_ms", "node {{follower}} {{database}}"),),
    ),
    Panel(
        "Consensus",
        "Indexes",
        "none",
        (
            _gauge("samyama_raft_committed_index", f"{_NODE} committed"),
            _gauge("samyama_raft_applied_index", f"{_NODE} applied"),
            _gauge("samyama_raft_snapshot_index", f"{_NODE} snapshot"),
        ),
    ),
    Panel(
        "Consensus",
        "Time since quorum acknowledgement",
        "ms",
        (_gauge("samyama_raft_quorum_acked_ms"),),
    ),
    Panel("Writes", "Transactions committed", "ops", (_rate("samyama_graph_transactions_total"),)),
    Panel("Writes", "Commit latency", "s", _quantiles("samyama_commit_seconds")),
    Panel("Writes", "fdatasync latency", "s", _quantiles("samyama_log_fsync_seconds")),
    Panel("Writes", "fdatasync calls", "ops", (_rate("samyama_log_fsyncs_total"),)),
    Panel(
        "Writes",
        "Entries in flight",
        "none",
        (_gauge("samyama_writer_entries_in_flight", f"{_NODE} entries"),),
    ),
    Panel("Writes", "Bytes in flight", "bytes", (_gauge("samyama_writer_bytes_in_flight"),)),
    Panel(
        "Writes",
        "Transactions per entry",
        "none",
        (
            Query(
                f"sum by (instance, database) (rate(samyama_writer_transactions_total{_JOB_FILTER}[$__rate_interval]))"
                f" / sum by (instance, database) (rate(samyama_writer_entries_total{_JOB_FILTER}[$__rate_interval]))",
                _NODE,
            ),
        ),
    ),
    Panel(
        "Writes",
        "Rejected entries, unknown outcomes",
        "none",
        (
            Query(
                f"increase(samyama_writer_rejected_entries_total{_JOB_FILTER}[$__rate_interval])",
                f"{_NODE} rejected",
            ),
            Query(
                f"increase(samyama_writer_unknown_outcomes_total{_JOB_FILTER}[$__rate_interval])",
                f"{_NODE} unknown",
            ),
        ),
    ),
    Panel("Writes", "Log size", "bytes", (_gauge("samyama_log_bytes"),)),
    Panel("Writes", "Log size on disk", "bytes", (_gauge("samyama_log_disk_bytes"),)),
    Panel(
        "Queries",
        "Statements",
        "ops",
        (_rate("samyama_statements_total", "{{instance}} {{kind}}", "instance, kind"),),
    ),
    Panel("Queries", "Statement latency", "s", _quantiles("samyama_statement_seconds")),
    Panel(
        "Queries",
        "Failures",
        "ops",
        (_rate("samyama_statement_failures_total", "{{instance}} {{class}}", "instance, class"),),
    ),
    Panel("Queries", "Running statements", "none", (_gauge("samyama_statements_running"),)),
    Panel("Queries", "Slow statements", "ops", (_rate("samyama_slow_statements_total"),)),
    Panel(
        "Queries",
        "Plan cache",
        "ops",
        (
            _rate(
                "samyama_plan_cache_lookups_total", "{{instance}} {{outcome}}", "instance, outcome"
            ),
        ),
    ),
    Panel("Queries", "Size of the plan cache", "bytes", (_gauge("samyama_plan_cache_bytes"),)),
    Panel(
        "Queries",
        "Queues",
        "none",
        (
            _gauge("samyama_planner_queue_length", f"{_NODE} waiting for the planner"),
            _gauge("samyama_pool_threads_busy", f"{_NODE} long statements"),
        ),
    ),
    Panel("Clients", "Connections", "none", (_gauge("samyama_bolt_connections_open"),)),
    Panel("Clients", "Open transactions", "none", (_gauge("samyama_transactions_open"),)),
    Panel(
        "Clients",
        "Transactions ended",
        "ops",
        (_rate("samyama_transactions_total", "{{instance}} {{outcome}}", "instance, outcome"),),
    ),
    Panel(
        "Integrity",
        "Archive",
        "ms",
        (
            _gauge("samyama_archive_lag_ms", f"{_NODE} lag"),
            _gauge("samyama_archive_verified_age_ms", f"{_NODE} last verified"),
        ),
    ),
    Panel(
        "Integrity",
        "Corruption found",
        "none",
        (
            _gauge("samyama_scrub_problems_total", f"{_NODE} scrub"),
            _gauge("samyama_quarantines_total", f"{_NODE} quarantines"),
        ),
    ),
    Panel("Integrity", "Clock error", "ms", (_gauge("samyama_clock_error_ms"),)),
    Panel("Node", "Memory", "bytes", (_gauge("samyama_process_resident_memory_bytes"),)),
    Panel("Node", "Free space on the disk", "bytes", (_gauge("samyama_disk_free_bytes"),)),
    Panel("Node", "CPU", "none", (_rate("samyama_process_cpu_seconds_total"),)),
    Panel(
        "Node",
        "Nodes and relationships",
        "none",
        (
            _gauge("samyama_graph_nodes", f"{_NODE} nodes"),
            _gauge("samyama_graph_relationships", f"{_NODE} relationships"),
        ),
    ),
)


def render_dashboard() -> str:
    """Return the dashboard as JSON."""
    source = {"type": "prometheus", "uid": "${datasource}"}
    document: dict[str, Any] = {
        "title": "Samyama",
        "uid": "samyama",
        "tags": ["samyama"],
        "schemaVersion": 39,
        "editable": True,
        "refresh": "10s",
        "time": {"from": "now-1h", "to": "now"},
        "templating": {
            "list": [
                {"name": "datasource", "type": "datasource", "query": "prometheus"},
                {
                    "name": "job",
                    "label": "cluster",
                    "type": "query",
                    "datasource": source,
                    "query": "label_values(samyama_build_info, job)",
                    "refresh": 2,
                },
            ]
        },
        "panels": _panels(source),
    }
    return json.dumps(document, indent=2) + "\n"


def _panels(source: dict[str, str]) -> list[dict[str, Any]]:
    """Lay out rows from top to bottom, and panels from left to right."""
    rendered: list[dict[str, Any]] = []
    row, x, y = "", 0, 0
    for panel in PANELS:
        if panel.row != row:
            y += HEIGHT if x else 0
            row, x = panel.row, 0
            grid = {"h": 1, "w": COLUMNS, "x": 0, "y": y}
            rendered.append({"id": len(rendered) + 1, "type": "row", "title": row, "gridPos": grid})
            y += 1
        elif x + WIDTH > COLUMNS:
            x, y = 0, y + HEIGHT
        grid = {"h": HEIGHT, "w": WIDTH, "x": x, "y": y}
        rendered.append(_panel(len(rendered) + 1, panel, grid, source))
        x += WIDTH
    return rendered


def _panel(
    number: int, panel: Panel, grid: dict[str, int], source: dict[str, str]
) -> dict[str, Any]:
    return {
        "id": number,
        "type": "timeseries",
        "title": panel.title,
        "datasource": source,
        "gridPos": grid,
        "fieldConfig": {"defaults": {"unit": panel.unit, "min": 0}, "overrides": []},
        "options": {"legend": {"displayMode": "list", "placement": "bottom"}},
        "targets": [
            {
                "refId": chr(ord("A") + i),
                "datasource": source,
                "expr": query.expression,
                "legendFormat": query.legend,
            }
            for i, query in enumerate(panel.queries)
        ],
    }
