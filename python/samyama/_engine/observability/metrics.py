"""Every metric of a node: name, type, unit, labels and meaning. The reference page is generated from this table."""

from typing import Literal, NamedTuple

__all__ = ["HELP", "METRICS", "PREFIX", "Metric"]

PREFIX = "samyama_"
#: Name prefixes of the metrics that have a ``database`` label.
_PER_DATABASE = (
    *("raft_", "database_", "writer_", "commit_", "keys_", "graph_", "plan_"),
    *("history_", "archive_"),
    *("log_fsyncs_", "log_bytes", "log_has_space"),
)


class Metric(NamedTuple):
    """One metric.

    ``name`` lacks the prefix, ``labels`` pairs names with the meaning of their values, and ``note``
    is printed after ``help`` in the reference.
    """

    group: str
    name: str
    kind: Literal["counter", "gauge", "histogram"]
    unit: str
    help: str
    labels: tuple[tuple[str, str], ...] = ()
    note: str = ""

    @property
    def all_labels(self) -> tuple[tuple[str, str], ...]:
        """``labels``, and ``database`` if each database has its own series."""
        is_per_database = self.name.startswith(_PER_DATABASE)
        return (*self.labels, ("database", "its name")) if is_per_database else self.labels


def _counter(group: str, name: str, unit: str, help: str, **labels: str) -> Metric:
    return Metric(group, name, "counter", unit, help, tuple(labels.items()))


def _gauge(group: str, name: str, unit: str, help: str, note: str = "", **labels: str) -> Metric:
    return Metric(group, name, "gauge", unit, help, tuple(labels.items()), note)


def _histogram(group: str, name: str, help: str) -> Metric:
    return Metric(group, name, "histogram", "seconds", help)


_LEADER = "only the leader has a value"

#: All metrics, in the order of the reference page.
METRICS = (
    _gauge("Consensus", "raft_is_leader", "0 or 1", "1 while this node leads."),
    _gauge("Consensus", "raft_term", "term", "Current term."),
    _gauge("Consensus", "raft_leader_known", "0 or 1", "1 while a leader is known."),
    _counter(
        "Consensus",
        "raft_elections_started_total",
        "elections",
        "Elections this node has started.",
    ),
    _counter("Consensus", "raft_elections_won_total", "elections", "Elections this node has won."),
    _counter(
        "Consensus",
        "raft_heartbeat_timeouts_total",
        "timeouts",
        "Timeouts waiting for the leader's heartbeat.",
    ),
    _gauge(
        "Consensus",
        "raft_is_idle",
        "0 or 1",
        "1 while the database is idle and its heartbeats are suspended.",
    ),
    _gauge(
        "Consensus",
        "database_is_quarantined",
        "0 or 1",
        "1 while this replica is quarantined as divergent or corrupt.",
    ),
    _gauge(
        "Consensus",
        "database_has_leader",
        "0 or 1",
        "1 while any member leads the database, whether or not this node hosts it.",
    ),
    _gauge("Consensus", "raft_last_log_index", "log index", "Last index in the log."),
    _gauge("Consensus", "raft_flushed_index", "log index", "Last index that is on this disk."),
    _gauge("Consensus", "raft_committed_index", "log index", "Last index known to be committed."),
    _gauge("Consensus", "raft_applied_index", "log index", "Last index applied."),
    _gauge("Consensus", "raft_snapshot_index", "log index", "Last index in the newest snapshot."),
    _gauge("Consensus", "raft_snapshot_bytes", "bytes", "Size of the newest snapshot's file."),
    _gauge(
        "Consensus", "raft_purged_index", "log index", "Last index that is no longer in the log."
    ),
    _gauge(
        "Consensus",
        "raft_quorum_acked_ms",
        "milliseconds",
        "Milliseconds since a quorum last acknowledged this leader.",
        _LEADER,
    ),
    _gauge(
        "Consensus",
        "raft_replication_lag_entries",
        "entries",
        "Follower lag in entries, reported by the leader.",
        _LEADER,
        follower="the follower's id",
    ),
    _gauge(
        "Consensus",
        "raft_replication_lag_ms",
        "milliseconds",
        "Follower lag in ms, reported by the leader.",
        _LEADER,
        follower="the follower's id",
    ),
    _counter("Log", "log_fsyncs_total", "calls", "fdatasync calls of the log."),
    _histogram("Log", "log_fsync_seconds", "Latency of log fdatasync calls."),
    _gauge("Log", "log_bytes", "bytes", "Bytes of the entries that no snapshot has replaced yet."),
    _gauge("Log", "log_disk_bytes", "bytes", "Size of the log's files, which all databases share."),
    _gauge(
        "Log",
        "log_sync_pending_ms",
        "milliseconds",
        "How long the log has been waiting for its oldest unfinished sync, in ms; 0 if there is none.",
    ),
    _gauge("Log", "log_has_space", "0 or 1", "0 while the disk is full and writes are rejected."),
    _counter(
        "Writes",
        "writer_statements_total",
        "statements",
        "Statements and commits submitted to the writer.",
    ),
    _counter("Writes", "writer_transactions_total", "transactions", "Transactions proposed."),
    _counter("Writes", "writer_entries_total", "entries", "Log entries proposed."),
    _counter("Writes", "writer_bytes_total", "bytes", "Bytes proposed."),
    _counter("Writes", "writer_epochs_total", "epochs", "Times that the writer has opened."),
    _counter(
        "Writes",
        "writer_lock_waits_total",
        "statements",
        "Statements and commits that waited for a lock.",
    ),
    _counter(
        "Writes",
        "writer_lock_timeouts_total",
        "transactions",
        "Transactions that reached `limits.lock_timeout_ms`.",
    ),
    _counter(
        "Writes",
        "writer_reruns_total",
        "statements",
        "Long statements that ran again after a conflict. Clients do not notice.",
    ),
    _counter(
        "Writes",
        "writer_conflicts_total",
        "transactions",
        "Transactions that were aborted by a conflict. Drivers retry them.",
    ),
    _counter(
        "Writes",
        "writer_deadlocks_total",
        "transactions",
        "Transactions that were aborted to resolve a deadlock.",
    ),
    _counter(
        "Writes",
        "writer_pool_runs_total",
        "statements",
        "Long writes moved from the writer to the thread pool.",
    ),
    _counter(
        "Writes",
        "writer_rejected_entries_total",
        "entries",
        "Proposed entries that were rejected.",
    ),
    _counter(
        "Writes",
        "writer_unknown_outcomes_total",
        "entries",
        "Entries whose outcome was in doubt.",
    ),
    _gauge(
        "Writes", "writer_entries_in_flight", "entries", "Entries proposed and not applied yet."
    ),
    _gauge("Writes", "writer_bytes_in_flight", "bytes", "Bytes proposed and not applied yet."),
    _histogram(
        "Writes",
        "commit_seconds",
        "Time from proposing an entry to applying it, reported by the leader.",
    ),
    _gauge(
        "Writes",
        "keys_retained",
        "keys",
        "Retained idempotency keys.",
        source="`members` (that forward), `clients`",
    ),
    _gauge(
        "Writes",
        "history_bytes",
        "bytes",
        "Size of the history files (`history.bytes_max`).",
    ),
    _gauge("Writes", "history_memory_bytes", "bytes", "The newest transactions, in memory."),
    _gauge(
        "Writes",
        "archive_backlog_bytes",
        "bytes",
        "History files that are retained for the archiver.",
    ),
    _gauge(
        "Writes",
        "archive_backlog_bytes_max",
        "bytes",
        "The backlog at which the archive gets a gap: `history.unarchived_bytes_max`, or less if the disk is small.",
    ),
    _gauge(
        "Writes",
        "archive_lag_ms",
        "ms",
        "Age of the oldest transaction that the archive lacks. Only after `samyama archive` has reported to this node.",
    ),
    _gauge(
        "Writes",
        "archive_verified_age_ms",
        "ms",
        "Age of the last restore point that `samyama archive` has read back and verified.",
    ),
    _counter(
        "Integrity",
        "quarantines_total",
        "replicas",
        "Times that a replica was found divergent, corrupt or unusable.",
    ),
    _counter(
        "Integrity",
        "scrub_problems_total",
        "problems",
        "Corrupt graphs and files that scrubs have found.",
    ),
    _gauge(
        "Integrity",
        "scrub_age_ms",
        "ms",
        "Time since the last background scrub ended, or since startup.",
    ),
    _gauge(
        "Integrity",
        "node_is_stalled",
        "0 or 1",
        "1 while this node cannot serve, apply or write its log.",
    ),
    _gauge(
        "Integrity",
        "clock_error_ms",
        "ms",
        "Difference between the system clock and the cluster's time; 0 up to 500 ms.",
    ),
    _counter(
        "Integrity",
        "archive_failures_total",
        "failures",
        "Times that `samyama archive` has found a point that it could not restore.",
    ),
    _gauge("Graph", "graph_nodes", "nodes", "Nodes."),
    _gauge(
        "Graph",
        "graph_bytes",
        "bytes",
        "Size of the data without indexes, as shares.bytes_by_database counts it.",
    ),
    _gauge("Graph", "graph_relationships", "relationships", "Relationships."),
    _counter(
        "Graph",
        "graph_transactions_total",
        "transactions",
        "Transactions applied over the life of the database.",
    ),
    _counter(
        "Queries",
        "plan_cache_lookups_total",
        "look-ups",
        "Plan cache lookups by outcome.",
        outcome="`hit_raw` (exact match), `hit_stripped` (match ignoring literals), `miss`",
    ),
    _counter(
        "Queries",
        "plan_compilations_total",
        "compilations",
        "Query compilations.",
    ),
    _counter("Queries", "plan_compile_errors_total", "compilations", "Failed compilations."),
    _counter(
        "Queries",
        "plan_compile_us_total",
        "microseconds",
        "Microseconds spent waiting for compilations.",
    ),
    _gauge("Queries", "plan_cache_bytes", "bytes", "Plan cache size in bytes."),
    _gauge("Queries", "plan_cache_entries", "plans", "Plan cache entries."),
    _counter(
        "Queries",
        "plan_cache_evictions_total",
        "plans",
        "Entries dropped from the plan cache.",
    ),
    _gauge(
        "Queries",
        "planner_queue_length",
        "compilations",
        "Compilations queued for the planner.",
    ),
    _gauge(
        "Queries",
        "pool_threads_busy",
        "threads",
        "Pool threads running long statements.",
    ),
    _gauge("Clients", "transactions_open", "transactions", "Explicit transactions open."),
    _gauge(
        "Clients",
        "results_unsent_bytes",
        "bytes",
        "Buffered result rows that clients have not read.",
        "A few megabytes for each client that reads slowly.",
    ),
    _gauge(
        "Clients",
        "results_waiting",
        "statements",
        "Statements blocked on a slow client.",
        "They use no CPU, and are limited to 1,024. See `SHOW TRANSACTIONS`.",
    ),
    _counter(
        "Clients",
        "statements_total",
        "statements",
        "Completed statements, by type.",
        kind="`read`, `write`, `read_write`, `schema`",
    ),
    _counter(
        "Clients",
        "statement_failures_total",
        "failures",
        "Failed statements, by error class.",
        **{"class": "`client`, `transient`, `database`"},
    ),
    _histogram(
        "Clients",
        "statement_seconds",
        "Statement latency, excluding waits for slow clients.",
    ),
    _gauge("Clients", "statements_running", "statements", "Running statements."),
    _counter("Clients", "statement_rows_total", "rows", "Rows sent to clients."),
    _counter(
        "Clients",
        "slow_statements_total",
        "statements",
        "Statements at or above log.slow_query_ms.",
    ),
    _counter(
        "Clients",
        "transactions_total",
        "transactions",
        "Explicit transactions, by outcome.",
        outcome="`committed`, `rolled_back`, `commit_failed`",
    ),
    _gauge("Clients", "bolt_connections_open", "connections", "Bolt connections open."),
    _counter(
        "Clients", "bolt_connections_accepted_total", "connections", "Bolt connections accepted."
    ),
    _counter(
        "Clients",
        "bolt_connections_rejected_total",
        "connections",
        "Bolt connections rejected at the limit.",
    ),
    _counter(
        "Clients",
        "bolt_connections_forwarded_total",
        "connections",
        "Connections forwarded here by other members.",
    ),
    _gauge(
        "Clients",
        "certificate_expires_seconds",
        "seconds",
        "Time until the certificate of this node expires; below 0 while it is not valid.",
        "It has no value without TLS.",
    ),
    _gauge(
        "Process",
        "process_resident_memory_bytes",
        "bytes",
        "Resident memory.",
    ),
    _gauge("Process", "process_open_fds", "files", "Open files and sockets."),
    _gauge(
        "Process",
        "disk_total_bytes",
        "bytes",
        "Size of the file system with the data directory.",
    ),
    _gauge(
        "Process",
        "disk_free_bytes",
        "bytes",
        "Free space of the file system with the data directory.",
    ),
    _counter("Process", "process_cpu_seconds_total", "seconds", "CPU time of the process."),
    _gauge(
        "Process",
        "process_start_time_seconds",
        "seconds",
        "When the node started, in seconds since 1970.",
    ),
    _gauge(
        "Process",
        "start_percent",
        "per cent",
        "Progress of the current startup step; 100 once running.",
        "While a node starts, it shows only the metrics of this group.",
    ),
    _gauge(
        "Process",
        "memory_limit_bytes",
        "bytes",
        "Effective memory limit.",
        "`limits.memory_bytes_max`, or 80 % of what the machine or its container has.",
    ),
    _gauge(
        "Process",
        "memory_used_bytes",
        "bytes",
        "Used and reserved memory, as counted against the limit.",
        "Above 90 % of the limit the graph cannot grow: [memory](memory.md).",
    ),
    _gauge(
        "Process",
        "memory_reserved_bytes",
        "bytes",
        "Memory held by statements, unread results and incoming messages.",
    ),
    _gauge(
        "Process",
        "memory_consumer_bytes",
        "bytes",
        "Memory by consumer.",
        "They add up to `samyama_memory_used_bytes`.",
        consumer="see [memory](memory.md#where-the-memory-goes)",
        database="its name, or empty for the node itself",
    ),
    _counter(
        "Process",
        "memory_rejections_total",
        "rejections",
        "Rejected memory requests, by consumer.",
        consumer="`statements` (with their results and messages), `graph` (writes that would make it grow)",
    ),
    _counter(
        "Process",
        "defragmentation_passes_total",
        "passes",
        "Passes of [defragmentation](memory.md#defragmentation), each over one graph.",
    ),
    _gauge(
        "Process",
        "log_queued_bytes",
        "bytes",
        "Log lines that are waiting to be written.",
        log="`server` (standard error), `audit` (`security.audit_file`)",
    ),
    _counter(
        "Process",
        "log_lines_dropped_total",
        "lines",
        "Log lines that were dropped because their destination was stalled or failed.",
        log="`server`, `audit`",
    ),
    _counter("Process", "panics_total", "panics", "Panics (internal errors)."),
    _gauge(
        "Process",
        "build_info",
        "1",
        "Always 1; the labels identify the build.",
        version="the Samyama version",
    ),
)

#: The help texts by name. The engine writes them into ``/metrics``.
HELP = {metric.name: metric.help for metric in METRICS}
