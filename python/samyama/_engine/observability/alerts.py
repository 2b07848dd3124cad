"""The alert rules for Prometheus, each with its meaning, diagnostic steps and remedies.

The rules assume that the nodes of one cluster form one Prometheus job, whose name begins with
``samyama``. ``tests/cluster/observability`` tests the expressions on sample series.
"""

import re
from typing import Literal, NamedTuple

__all__ = ["ALERTS", "Alert"]

Severity = Literal["critical", "warning", "info"]


class Alert(NamedTuple):
    """One alert. It fires when ``expression`` has held for ``for_s`` seconds; the fields after that explain it."""

    name: str
    severity: Severity
    for_s: int
    expression: str
    summary: str
    meaning: str
    checks: tuple[str, ...]
    actions: tuple[str, ...]

    @property
    def page(self) -> str:
        """The file name of the alert's page.

        >>> ALERTS[0].page
        'node_down.md'
        """
        return (
            re.sub(r"(?<=[a-z])(?=[A-Z])", "_", self.name.removeprefix("Samyama")).lower() + ".md"
        )


_STATUS = "`samyama cluster status NODE:7474`, on any reachable node."
_LOG = "The last lines of the node's log."

ALERTS = (
    Alert(
        "SamyamaNodeDown",
        "warning",
        60,
        'up{job=~"samyama.*"} == 0',
        "Node {{ $labels.instance }} is unreachable.",
        "Prometheus cannot scrape this node. The cluster stays available while a majority is up, with "
        "reduced fault tolerance.",
        (_STATUS, "Whether the process and its machine are running.", _LOG),
        (
            "Restart the node with its data directory. It catches up automatically.",
            "If its disk is lost, do not start it on an empty directory under its old id: see [disaster "
            "recovery](../disaster_recovery.md).",
        ),
    ),
    Alert(
        "SamyamaQuorumLost",
        "critical",
        10,
        'sum by (job) (up{job=~"samyama.*"}) <= count by (job) (up{job=~"samyama.*"}) / 2',
        "{{ $labels.job }} has lost quorum and cannot accept writes.",
        "At least half of the nodes are unreachable. Writes and linearizable reads fail, and stale reads "
        "still work. Acknowledged writes are safe.",
        (_STATUS, "Whether the nodes are down, or only unreachable from Prometheus."),
        ("Bring nodes back until a majority is up: [disaster recovery](../disaster_recovery.md).",),
    ),
    Alert(
        "SamyamaNoTargets",
        "critical",
        60,
        'absent(up{job=~"samyama.*"})',
        "Prometheus has no Samyama targets.",
        "Prometheus has no target in any job whose name begins with `samyama`. The nodes were deleted, or Prometheus no"
        " longer finds them. No other alert can fire in this state, because there are no series to compare.",
        (
            "The page `Status > Targets` of Prometheus, and its service discovery.",
            _STATUS,
            "In Kubernetes: the pods, their labels, and the namespace in which Prometheus looks.",
        ),
        (
            "If the nodes are running, fix the scrape configuration: the job name must start with `samyama`.",
            "If the nodes are gone, start them with their data directories: [disaster "
            "recovery](../disaster_recovery.md).",
        ),
    ),
    Alert(
        "SamyamaNoLeader",
        "critical",
        10,
        "max by (job, database) (samyama_raft_is_leader) == 0"
        " or max by (job, database) (samyama_database_has_leader) == 0",
        "{{ $labels.database }} in {{ $labels.job }} has no leader and cannot accept writes.",
        "The database has had no leader for longer than an election takes. If the database is "
        "`system`, users, databases and members cannot be changed.",
        (
            _STATUS,
            "Can the nodes reach each other's peer ports (7688 by default)?",
            "`samyama_raft_elections_started_total`: elections that nobody wins mean lost messages or slow disks.",
        ),
        (
            "Restore the network between the nodes, or bring nodes back until a majority is up.",
            "If its primaries are lost for good, [promote a surviving replica](../replicas.md#losing-the-primaries).",
            "If elections keep failing, check for CPU starvation or flushes slower than the election timeout.",
        ),
    ),
    Alert(
        "SamyamaLeaderUnknown",
        "warning",
        10,
        "samyama_raft_leader_known == 0",
        "Node {{ $labels.instance }} sees no leader for {{ $labels.database }}.",
        "The node is partitioned from the leader: it acknowledges no writes and serves no linearizable reads. Its stale reads"
        " work.",
        (_STATUS, "The network between this node and the others, peer port (7688 by default)."),
        ("Restore the network; the node catches up automatically.",),
    ),
    Alert(
        "SamyamaTwoLeaders",
        "warning",
        30,
        "sum by (job, database) (samyama_raft_is_leader) > 1",
        "{{ $value }} nodes of {{ $labels.job }} claim to be leaders of {{ $labels.database }}.",
        "A former leader is partitioned and has not seen the new term. It cannot acknowledge writes, so "
        "consistency is not at risk.",
        (
            "`samyama_raft_term`: the true leader's is the highest.",
            "`samyama_raft_quorum_acked_ms` keeps growing on the stale leader.",
        ),
        ("Restore connectivity to the node with the lower term.",),
    ),
    Alert(
        "SamyamaElectionsUnstable",
        "warning",
        0,
        "sum by (job, database) (increase(samyama_raft_elections_started_total[10m])) > 3",
        "{{ $value }} elections for {{ $labels.database }} in {{ $labels.job }} within ten minutes.",
        "Leadership is flapping, or a node keeps campaigning. Each election costs a few hundred "
        "milliseconds of writes.",
        (
            "`samyama_log_fsync_seconds`: slow flushes delay heartbeat responses.",
            "CPU load on the machines.",
            "Packet loss and latency between the nodes.",
        ),
        (
            "Fix the cause: a faster or less shared disk, CPU for the node, a better network.",
            "If the network has high latency, raise `raft.election_timeout_ms_min` and `_max` on all nodes.",
        ),
    ),
    Alert(
        "SamyamaHeartbeatTimeouts",
        "warning",
        0,
        "increase(samyama_raft_heartbeat_timeouts_total[10m]) > 3",
        "Node {{ $labels.instance }} timed out waiting for the leader of {{ $labels.database }} {{ $value"
        " }} times within ten minutes.",
        "Heartbeats are arriving late. If other nodes are unaffected, suspect this node's network, CPU or"
        " disk.",
        (
            "The same metric of the other nodes.",
            "CPU and disk of this machine; loss on its network.",
        ),
        ("Fix the cause on this machine. Stopping the node relieves the cluster meanwhile.",),
    ),
    Alert(
        "SamyamaFollowerLagging",
        "warning",
        30,
        "samyama_raft_replication_lag_ms > 5000",
        "Follower {{ $labels.follower }} is {{ $value }} ms behind in {{ $labels.database }}.",
        "The follower is slow or down. Fault tolerance is reduced, and its stale reads are out of date.",
        (
            "`samyama_raft_replication_lag_entries`: does it shrink?",
            "Disk and CPU of the follower; the network to it.",
        ),
        ("Wait if the lag is shrinking. Otherwise check the follower's log.",),
    ),
    Alert(
        "SamyamaLeaderIsolated",
        "critical",
        10,
        "samyama_raft_quorum_acked_ms > 1000",
        "No quorum has acknowledged leader {{ $labels.instance }} of {{ $labels.database }} for {{ $value }} ms.",
        "The leader is in a minority: it acknowledges nothing. If the others have a majority, they have elected another.",
        (_STATUS, "The network between the nodes."),
        ("Restore the network; bring nodes back.",),
    ),
    Alert(
        "SamyamaDiskStalled",
        "critical",
        5,
        "samyama_log_sync_pending_ms > 5000",
        "A log sync on {{ $labels.instance }} has not returned for {{ $value }} ms.",
        "The disk is unresponsive, so the node cannot flush or vote, and gives up leadership. "
        "[SamyamaSlowDisk](slow_disk.md) sees a sync only when it has ended.",
        (_STATUS, "`dmesg` and `iostat -x 1` on the machine; the state of a network volume."),
        ("Repair the disk and start the node again, or replace the node.",),
    ),
    Alert(
        "SamyamaSlowDisk",
        "warning",
        300,
        "histogram_quantile(0.99, sum by (job, instance, le) (rate(samyama_log_fsync_seconds_bucket[5m]))) > 0.1",
        "fdatasync takes {{ $value }} s on {{ $labels.instance }} (99th percentile).",
        "The log disk is slow. On the leader every write waits for it; on a follower writes wait only "
        "when it is needed for the majority. Above the election timeout it costs leadership.",
        (
            "`iostat -x 1` on the machine; other writers on the same disk.",
            "Volume limits of a cloud disk.",
        ),
        ("Move the log to a dedicated or faster disk.",),
    ),
    Alert(
        "SamyamaSlowCommits",
        "warning",
        300,
        "histogram_quantile(0.99, sum by (job, instance, database, le) (rate(samyama_commit_seconds_bucket[5m]))) > 0.5",
        "Commits to {{ $labels.database }} take {{ $value }} s on {{ $labels.instance }} (99th percentile).",
        "Commit latency covers the leader's disk, the network, the fastest majority's disks, and applying"
        " the entry.",
        (
            "`samyama_log_fsync_seconds` of all nodes; replication lags.",
            "`samyama_writer_bytes_in_flight`: large transactions delay others.",
            "`/log/INDEX?database=NAME` of the leader shows where the time of one entry went.",
        ),
        ("Fix the slowest stage, or split very large transactions.",),
    ),
    Alert(
        "SamyamaUnknownOutcomes",
        "warning",
        0,
        "increase(samyama_writer_unknown_outcomes_total[10m]) > 0",
        "The outcome of {{ $value }} entries of {{ $labels.database }} on {{ $labels.instance }} was in "
        "doubt.",
        "Leadership was lost while entries were in flight, or no majority confirmed them within "
        "`limits.commit_timeout_ms`. The node tried to resolve them. Where that took too long, clients "
        "received `Neo.DatabaseError.Transaction.TransactionCommitFailed`, which no driver retries.",
        (
            "The alerts for elections: why did leadership move?",
            "Logs of applications for that code.",
        ),
        (
            "Applications must check whether the write committed before retrying: see "
            "[errors](../../reference/errors.md).",
        ),
    ),
    Alert(
        "SamyamaDatabaseErrors",
        "critical",
        0,
        'sum by (job, instance) (increase(samyama_statement_failures_total{class="database"}[10m])) > 0',
        "{{ $value }} statements failed on {{ $labels.instance }} with a server error.",
        "Statements failed because of an unknown outcome, a disk failure or a bug.",
        (_LOG, "The code that the client received, in [errors](../../reference/errors.md)."),
        ("Follow the advice for that code. Report bugs with the query and the log.",),
    ),
    Alert(
        "SamyamaTransientErrors",
        "warning",
        300,
        'sum by (job) (rate(samyama_statement_failures_total{class="transient"}[5m]))'
        " > 0.05 * sum by (job) (rate(samyama_statements_total[5m]))",
        "More than 5 % of the statements of {{ $labels.job }} fail with retryable errors.",
        "Conflicts, leader changes or resource limits are causing driver retries, which add latency.",
        ("The codes in the applications' logs, in [errors](../../reference/errors.md).",),
        (
            "Shorten conflicting transactions, raise limits or reduce load, and check the election alerts.",
        ),
    ),
    Alert(
        "SamyamaConnectionsRejected",
        "warning",
        0,
        "increase(samyama_bolt_connections_rejected_total[10m]) > 0",
        "{{ $labels.instance }} rejected {{ $value }} connections.",
        "`limits.connections_max` is reached.",
        ("`samyama_bolt_connections_open`; `CALL dbms.listConnections()` shows their owners.",),
        ("Close unused connections and share one driver per process, or raise the limit.",),
    ),
    Alert(
        "SamyamaPlannerBusy",
        "warning",
        60,
        "samyama_planner_queue_length > 10",
        "{{ $value }} compilations are queued on {{ $labels.instance }}.",
        "Queries arrive faster than they compile, probably because each is unique and misses the plan cache.",
        (
            'The share of `samyama_plan_cache_lookups_total{outcome="miss"}`.',
            "`CALL dbms.listConnections()`, `SHOW TRANSACTIONS`: which application is it?",
        ),
        ("Pass values as parameters instead of writing them into the text.",),
    ),
    Alert(
        "SamyamaPlanCacheMisses",
        "info",
        600,
        'sum by (job, instance) (rate(samyama_plan_cache_lookups_total{outcome="miss"}[5m])) > 5',
        "{{ $value }} plans a second are compiled on {{ $labels.instance }}.",
        "A compilation takes about a millisecond, and a cache hit a microsecond.",
        (
            "`samyama_plan_cache_evictions_total`: is the cache too small, or are the queries all different?",
        ),
        ("Use parameters, or raise `limits.plan_cache_bytes_max`.",),
    ),
    Alert(
        "SamyamaLogGrowing",
        "warning",
        600,
        "samyama_log_bytes > 1073741824 + samyama_raft_snapshot_bytes",
        "The log of {{ $labels.database }} on {{ $labels.instance }} is {{ $value }} bytes long.",
        "The log is not being compacted, because snapshots are failing or a follower is far behind. This "
        "slows down startup.",
        (
            "`samyama_raft_snapshot_index` and `samyama_raft_purged_index`: do they move?",
            "`samyama_raft_replication_lag_entries` of the followers.",
            _LOG,
        ),
        ("Free disk space for a snapshot, or restore the follower.",),
    ),
    Alert(
        "SamyamaLogNotReclaimed",
        "warning",
        600,
        "sum by (job, instance) (samyama_log_disk_bytes)"
        " > 4294967296 + 2 * sum by (job, instance) (samyama_log_bytes)",
        "The log files of {{ $labels.instance }} take {{ $value }} bytes, far more than its open databases need.",
        "All databases of a node share the files of the log. A database that is stopped or quarantined takes no snapshot,"
        " so the files with its last entries stay. They do not grow, but many such databases add up.",
        (
            "`SHOW DATABASES`: which ones are not online?",
            "`samyama log verify DIRECTORY` lists the entries of each.",
        ),
        (
            "Start such a database for a while: it takes a snapshot once the others have filled a few more files. Or drop it.",
        ),
    ),
    Alert(
        "SamyamaLogFull",
        "critical",
        5,
        "min by (job, instance) (samyama_log_has_space) == 0",
        "The disk of {{ $labels.instance }} is full: it rejects writes.",
        "The next log segment cannot be allocated. Reads continue, and acknowledged writes are safe. A "
        "leader transfers leadership to a node with free space.",
        (
            "Disk usage on the volume of `node.data_directory`.",
            "`samyama_raft_snapshot_index` and `samyama_raft_purged_index`: is the log compacted?",
            _LOG,
        ),
        (
            "Free space or enlarge the volume. Writes resume without a restart.",
            "`DROP DATABASE` is accepted although the disk is full, and frees the space of that database.",
        ),
    ),
    Alert(
        "SamyamaReplicaQuarantined",
        "critical",
        5,
        "samyama_database_is_quarantined == 1",
        "The replica of {{ $labels.database }} on {{ $labels.instance }} is quarantined.",
        "Its graph differs from the majority's, its files cannot be read, or it does not fit in memory. The node does "
        "not serve this database and keeps its files. Its other databases are unaffected.",
        ("`samyama cluster status` names the database and the reason.", _LOG),
        (
            "It is rebuilt automatically once a majority of the other primaries is up. After three rebuilds, use "
            "`samyama cluster rebuild DATABASE NODE` ([quarantine](../replicas.md#quarantine)).",
            "If the database is `system`, [replace the node](../membership.md) instead.",
            "If it [does not fit](../memory.md#when-a-database-does-not-fit), add memory or stop another database.",
        ),
    ),
    Alert(
        "SamyamaCorruptionFound",
        "critical",
        0,
        "increase(samyama_scrub_problems_total[2h]) + increase(samyama_quarantines_total[2h]) > 0",
        "{{ $labels.instance }} has found a corrupt graph or file.",
        "Most corruption is [repaired automatically](../corruption.md), but its cause remains.",
        (
            _STATUS,
            "The errors in the node's log.",
            "The machine's memory and disk (`dmesg`, `smartctl`).",
        ),
        (
            "Replace faulty hardware. Otherwise report a bug, with the node's `quarantine` directory.",
        ),
    ),
    Alert(
        "SamyamaNodeStalled",
        "critical",
        10,
        "samyama_node_is_stalled == 1",
        "{{ $labels.instance }} is running, but cannot serve, apply or write its log.",
        "The node has given up leadership and left the routing tables. Unless the disk is the cause, it fails its"
        " liveness probe, so that systemd or Kubernetes restarts it.",
        ("`samyama cluster status` and the node's log name the part that is stuck.",),
        ("Restart the node. SIGABRT first writes a crash report to its log.",),
    ),
    Alert(
        "SamyamaClockWrong",
        "warning",
        60,
        "samyama_clock_error_ms > 0",
        "The clock of {{ $labels.instance }} is off by {{ $value }} ms.",
        "The node uses the majority's time instead. Without one, as on a single node for ten minutes after a step,"
        " commit times are marked unreliable for point-in-time recovery.",
        ("`timedatectl` or `chronyc tracking` on the machine.",),
        ("Fix time synchronization. The node needs no restart.",),
    ),
    Alert(
        "SamyamaCertificateExpiring",
        "warning",
        60,
        "samyama_certificate_expires_seconds < 2592000",
        "The certificate of {{ $labels.instance }} expires in less than 30 days.",
        "Clients that check certificates cannot connect to this node once its certificate has expired. With"
        " tls.peers, neither can the other nodes. Open connections stay open.",
        (
            "`samyama_certificate_expires_seconds` of all nodes: they may have been issued together.",
            "The node's log, if the certificate was renewed: a line says why the new one cannot be used.",
        ),
        (
            "Install a new certificate and key at `tls.certificate_file` and `tls.key_file`. The node uses them"
            " within seconds; no restart is needed.",
            "Use `samyama cluster renew DIRECTORY` for certificates from `samyama cluster create`.",
        ),
    ),
    Alert(
        "SamyamaDiskFillingUp",
        "warning",
        900,
        "samyama_disk_free_bytes < 0.5 * samyama_disk_total_bytes"
        " and predict_linear(samyama_disk_free_bytes[1h], 14400) < 0",
        "The disk of {{ $labels.instance }} will be full within four hours.",
        "More than half of the disk is in use, and at the last hour's rate it will be full in four hours."
        " The node then rejects writes ([SamyamaLogFull](log_full.md)).",
        (
            "`samyama_log_disk_bytes` and `samyama_raft_snapshot_bytes`: is it the database that grows, or something else on"
            " the same disk?",
            "`samyama_raft_purged_index`: is the log compacted?",
        ),
        (
            "Enlarge the volume, or free space on it. The node needs no restart.",
            "Keep space for one more snapshot: a new one is written before the old one is deleted.",
        ),
    ),
    Alert(
        "SamyamaMemoryHigh",
        "warning",
        300,
        "samyama_memory_used_bytes > 0.8 * samyama_memory_limit_bytes",
        "{{ $labels.instance }} uses {{ $value }} bytes of memory, more than 80 % of its limit.",
        "The graph keeps growing, or many large queries run at the same time. Above 90 %, writes that make the graph grow"
        " are rejected.",
        (
            "`CALL samyama.memory()` or `samyama_memory_consumer_bytes`: which database and consumer has the memory.",
            "`samyama_graph_nodes` and `samyama_graph_relationships`: how fast do they grow?",
        ),
        (
            "Plan for more memory, on all nodes: [memory](../memory.md) has the bytes per node and relationship.",
            "If queries are the cause, lower `limits.query_memory_bytes_max` or reduce concurrency.",
        ),
    ),
    Alert(
        "SamyamaMemoryFull",
        "critical",
        30,
        "samyama_memory_used_bytes > 0.9 * samyama_memory_limit_bytes",
        "{{ $labels.instance }} uses {{ $value }} bytes of memory: the graph cannot grow.",
        "If this node leads, writes that make the graph grow fail with "
        "`Neo.TransientError.General.OutOfMemoryError`. Reads and deletes continue. Above 100 %, "
        "they also fail in the databases that it only follows.",
        (
            "`samyama_memory_rejections_total`: what is rejected?",
            "`samyama_memory_limit_bytes` of all nodes: it should be the same everywhere.",
        ),
        (
            "Delete unneeded data.",
            "Give the machine or container more memory, and restart the nodes one after the other:"
            " [memory](../memory.md).",
        ),
    ),
    Alert(
        "SamyamaSlowStatements",
        "info",
        0,
        "sum by (job, instance) (increase(samyama_slow_statements_total[10m])) > 10",
        "{{ $value }} slow statements on {{ $labels.instance }} within ten minutes.",
        "Statements took `log.slow_query_ms` or longer.",
        (
            "The lines `slow query` in the node's log: text, time, rows, whether the plan was cached.",
        ),
        ("`PROFILE` the query: an index that is missing shows as a scan with many rows.",),
    ),
    Alert(
        "SamyamaPanics",
        "critical",
        0,
        "increase(samyama_panics_total[10m]) > 0",
        "{{ $labels.instance }} had {{ $value }} panics.",
        "A thread hit a bug. Where it is safe, only the statement fails, with "
        "`Neo.DatabaseError.General.UnknownError`, and the node continues.",
        (
            "Log lines containing `panicked`, and the backtrace with the same `panic-` id.",
            "Application logs: the client's error has the same id.",
        ),
        ("Report it, and avoid the statement until it is fixed: see [panics](../panics.md).",),
    ),
    Alert(
        "SamyamaLogLinesDropped",
        "warning",
        0,
        "increase(samyama_log_lines_dropped_total[10m]) > 0",
        "{{ $labels.instance }} dropped {{ $value }} lines of its {{ $labels.log }} log.",
        "The destination of a log is stalled or fails. The node keeps serving, and drops what does not fit into a queue of 4 MiB.",
        (
            "The process that reads standard error, such as journald; the disk of `security.audit_file`.",
        ),
        ("Restart the reader, or free disk space. Logging resumes without a restart of the node.",),
    ),
    Alert(
        "SamyamaRestartLoop",
        "warning",
        0,
        "changes(samyama_process_start_time_seconds[15m]) > 2",
        "{{ $labels.instance }} started {{ $value }} times within fifteen minutes.",
        "The node is in a crash loop. Likely causes are a failed disk, a corrupt log or insufficient memory.",
        (
            _LOG,
            "The exit code (4: it could not start; 6: its disk failed; 70: [a bug](../panics.md)); the kernel's log for the"
            " out-of-memory killer.",
        ),
        ("Follow the instructions in the last log line.",),
    ),
    Alert(
        "SamyamaArchiveLagging",
        "warning",
        60,
        "min by (job, database) (samyama_archive_lag_ms) > 60000"
        " or max by (job, database) (samyama_archive_lag_ms and samyama_raft_is_leader == 1) > 60000",
        "The archive of {{ $labels.database }} in {{ $labels.job }} is more than a minute behind.",
        "Transactions were committed that `samyama archive` has not stored. They are not protected "
        "against losing all disks.",
        (
            "Is `samyama archive` running? Its log names the member or the store that fails.",
            "`samyama_archive_backlog_bytes`: how much the members retain for it.",
        ),
        (
            "Restart the archiver or fix the store. [Archiving](../../howto/point_in_time_recovery.md) "
            "resumes automatically.",
        ),
    ),
    Alert(
        "SamyamaArchiveBacklog",
        "critical",
        60,
        "samyama_archive_backlog_bytes > samyama_archive_backlog_bytes_max / 2",
        "Unarchived transactions of {{ $labels.database }} use over half of their space on {{ $labels.instance }}.",
        "At the limit, the oldest are evicted, and the archive will have a gap.",
        ("Is `samyama archive` running?", "The free disk space, which can lower the limit."),
        (
            "Restart the [archiver](../../howto/point_in_time_recovery.md), or add disk space and raise"
            " `history.unarchived_bytes_max`.",
            "If you have stopped archiving permanently, set that to 0.",
        ),
    ),
    Alert(
        "SamyamaArchiveUnverified",
        "warning",
        60,
        "min by (job, database) (samyama_archive_verified_age_ms) > 21600000",
        "No restore point of {{ $labels.database }} in {{ $labels.job }} was verified for six hours.",
        "`samyama archive` restores each database in its own memory every `--verify-every`. That has not succeeded.",
        (
            "The archiver's log, and whether it has memory for the largest database.",
            "`samyama backup verify ARCHIVE`.",
        ),
        ("Restart the [archiver](../../howto/point_in_time_recovery.md) or fix the store.",),
    ),
    Alert(
        "SamyamaArchiveCorrupt",
        "critical",
        0,
        "max by (job, database) (increase(samyama_archive_failures_total[2h])) > 0",
        "The archive of {{ $labels.database }} in {{ $labels.job }} failed verification.",
        "An object was corrupt or missing, a leader had diverged, or the clocks of the archiver and the cluster differ."
        " The archiver repairs what it can, but earlier points may be lost.",
        (
            "The archiver's log.",
            "`samyama backup verify ARCHIVE` lists the ranges that can be restored.",
        ),
        ("Check the store, and who else writes to it.",),
    ),
    Alert(
        "SamyamaArchiveMissing",
        "warning",
        300,
        "count by (job) (max_over_time(samyama_archive_lag_ms[24h])) unless count by (job) (samyama_archive_lag_ms)",
        "No archiver reports to {{ $labels.job }} any more.",
        "The cluster had an archive within the last day, and no archiver has reported since the nodes were started.",
        ("Is `samyama archive` running, and can it reach the HTTP ports of the members?",),
        ("Restart the [archiver](../../howto/point_in_time_recovery.md).",),
    ),
    Alert(
        "SamyamaVersionMismatch",
        "info",
        3600,
        "count by (job) (count by (job, version) (samyama_build_info)) > 1",
        "The nodes of {{ $labels.job }} run {{ $value }} versions.",
        "A rolling upgrade is incomplete.",
        ("`samyama cluster members NODE:7474` shows each node's version.",),
        ("Finish it: [upgrading](../upgrading.md).",),
    ),
)
