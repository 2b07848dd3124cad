"""The alert rules for Prometheus, each with its meaning, what to look at, and what to do.

The rules assume that the nodes of one cluster form one Prometheus job, whose name begins with
``samyama``. ``tests/cluster/observability`` tests the expressions on sample series.
"""

from __future__ import annotations

import re
from typing import Any, Literal, NamedTuple

import msgspec

__all__ = ["ALERTS", "Alert", "render_rules"]

Severity = Literal["critical", "warning", "info"]

#: The directory of the pages for alerts, relative to the root of the repository.
PAGES = "docs/operations/alerts"


class Alert(NamedTuple):
    """One alert. It fires when ``expression`` has held for ``for_s`` seconds; the fields after that explain it."""

    name: str
    severity: Severity
    for_s: int
    expression: str
    summary: str
    meaning: str
    look: tuple[str, ...]
    do: tuple[str, ...]

    @property
    def page(self) -> str:
        """The file name of the alert's page.

        >>> ALERTS[0].page
        'node_down.md'
        """
        return (
            re.sub(r"(?<=[a-z])(?=[A-Z])", "_", self.name.removeprefix("Samyama")).lower() + ".md"
        )


_STATUS = "`samyama cluster status NODE:7474` for any node that answers"
_LOG = "The node's log (stderr, or wherever it is kept): the last lines say why."

ALERTS = (
    Alert(
        "SamyamaNodeDown",
        "warning",
        60,
        'up{job=~"samyama.*"} == 0',
        "Node {{ $labels.instance }} does not answer.",
        "Prometheus cannot fetch `/metrics` of this node. The cluster goes on as long as a majority is up, but survives one"
        " failure less.",
        (_STATUS, "Does the process run? Does the machine?", _LOG),
        (
            "Start the process again with its own data directory: it replays its log and catches up.",
            "If its disk is lost, do not start it on an empty directory under its old id: see"
            " [quorum lost](../disaster_recovery.md).",
        ),
    ),
    Alert(
        "SamyamaQuorumLost",
        "critical",
        10,
        'sum by (job) (up{job=~"samyama.*"}) <= count by (job) (up{job=~"samyama.*"}) / 2',
        "No majority of the nodes of {{ $labels.job }} answers: no writes.",
        "Half of the nodes or more do not answer. Nothing is acknowledged, linearizable reads fail, stale reads work on the"
        " nodes that are left. Nothing that was acknowledged is lost.",
        (_STATUS, "Is it the nodes, or Prometheus that cannot reach them?"),
        ("Bring nodes back until a majority is up: [quorum lost](../disaster_recovery.md).",),
    ),
    Alert(
        "SamyamaNoTargets",
        "critical",
        60,
        'absent(up{job=~"samyama.*"})',
        "Prometheus watches no node at all.",
        "Prometheus has no target in any job whose name begins with `samyama`. The nodes were deleted, or Prometheus no"
        " longer finds them. No other alert can fire in this state, because there are no series to compare.",
        (
            "The page `Status > Targets` of Prometheus, and its service discovery.",
            _STATUS,
            "In Kubernetes: the pods, their labels, and the namespace in which Prometheus looks.",
        ),
        (
            "If the nodes run, mend the configuration of Prometheus: the job's name has to begin with `samyama`.",
            "If the nodes are gone, start them with their data directories: [quorum lost](../disaster_recovery.md).",
        ),
    ),
    Alert(
        "SamyamaNoLeader",
        "critical",
        10,
        "max by (job, database) (samyama_raft_is_leader) == 0",
        "Nobody leads {{ $labels.database }} in {{ $labels.job }}: no writes.",
        "The nodes that answer have no leader among them for longer than an election takes. If the database is `system`,"
        " users, databases and members cannot be changed.",
        (
            _STATUS,
            "Can the nodes reach each other's peer ports (7688 by default)?",
            "`samyama_raft_elections_started_total`: elections that nobody wins mean lost messages or slow disks.",
        ),
        (
            "Restore the network between the nodes, or bring nodes back until a majority is up.",
            "If elections go on without a winner: a disk that takes longer than the election timeout to flush, or"
            " starved CPUs; see the alerts for those.",
        ),
    ),
    Alert(
        "SamyamaLeaderUnknown",
        "warning",
        10,
        "samyama_raft_leader_known == 0",
        "Node {{ $labels.instance }} knows no leader of {{ $labels.database }}.",
        "The node is cut off from the leader: it acknowledges no writes and answers no linearizable reads. Its stale reads"
        " work.",
        (_STATUS, "The network between this node and the others, peer port (7688 by default)."),
        ("Restore the network; the node catches up by itself.",),
    ),
    Alert(
        "SamyamaTwoLeaders",
        "warning",
        30,
        "sum by (job, database) (samyama_raft_is_leader) > 1",
        "{{ $value }} nodes of {{ $labels.job }} believe that they lead {{ $labels.database }}.",
        "One of them has the highest term and a majority; the other is cut off from it and has not noticed. It"
        " acknowledges nothing, so nothing is lost and nothing is answered wrongly.",
        (
            "`samyama_raft_term`: the true leader's is the highest.",
            "`samyama_raft_quorum_acked_ms` of the other grows.",
        ),
        ("Restore the network of the one with the lower term.",),
    ),
    Alert(
        "SamyamaElectionsUnstable",
        "warning",
        0,
        "sum by (job, database) (increase(samyama_raft_elections_started_total[10m])) > 3",
        "{{ $value }} elections for {{ $labels.database }} in {{ $labels.job }} within ten minutes.",
        "Leadership moves, or somebody keeps trying to get it. Each election costs a few hundred milliseconds of writes.",
        (
            "`samyama_log_fsync_seconds`: a disk that flushes slowly delays heartbeats' answers.",
            "CPU of the machines; other programs on them.",
            "Loss and delay between the nodes.",
        ),
        (
            "Remove the cause: a faster or less shared disk, CPU for the node, a better network.",
            "If the network is slow by nature, raise `raft.election_timeout_ms_min` and `_max` on all nodes.",
        ),
    ),
    Alert(
        "SamyamaHeartbeatTimeouts",
        "warning",
        0,
        "increase(samyama_raft_heartbeat_timeouts_total[10m]) > 3",
        "Node {{ $labels.instance }} gave up on the leader of {{ $labels.database }} {{ $value }} times within ten minutes.",
        "This node does not hear from the leader in time although there is one: its network, its CPU or its disk, rather"
        " than the leader's if the others are quiet.",
        (
            "The same metric of the other nodes.",
            "CPU and disk of this machine; loss on its network.",
        ),
        ("Remove the cause on this machine. Stopping the node relieves the cluster meanwhile.",),
    ),
    Alert(
        "SamyamaFollowerLagging",
        "warning",
        30,
        "samyama_raft_replication_lag_ms > 5000",
        "Follower {{ $labels.follower }} is {{ $value }} ms behind in {{ $labels.database }}.",
        "The follower does not keep up, or is down. While it lags, the cluster survives one failure less, and its stale"
        " reads are old.",
        (
            "`samyama_raft_replication_lag_entries`: does it shrink?",
            "Disk and CPU of the follower; the network to it.",
        ),
        ("If it shrinks, wait. If not: the follower's log says what it waits for.",),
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
        "SamyamaDiskHangs",
        "critical",
        5,
        "samyama_log_sync_pending_ms > 5000",
        "A sync of the log of {{ $labels.instance }} has not returned for {{ $value }} ms.",
        "The disk does not answer. The node makes nothing durable, and cannot vote. Writes to the databases that it leads"
        " may wait, although it still sends heartbeats. [SamyamaSlowDisk](slow_disk.md) sees a sync only when it has ended.",
        (_STATUS, "`dmesg` and `iostat -x 1` on the machine; the state of a network volume."),
        (
            "If the other nodes are well, kill this one: they elect new leaders at once, and nothing acknowledged is lost.",
            "Repair the disk and start the node again, or replace the node.",
        ),
    ),
    Alert(
        "SamyamaSlowDisk",
        "warning",
        300,
        "histogram_quantile(0.99, sum by (job, instance, le) (rate(samyama_log_fsync_seconds_bucket[5m]))) > 0.1",
        "fdatasync takes {{ $value }} s on {{ $labels.instance }} (99th percentile).",
        "The disk of the log is slow. On the leader every write waits for it; on a follower writes wait only when it is"
        " needed for the majority. Above the election timeout it costs leadership.",
        (
            "`iostat -x 1` on the machine; other writers on the same disk.",
            "Volume limits of a cloud disk.",
        ),
        ("Give the log a disk of its own, or a faster one.",),
    ),
    Alert(
        "SamyamaSlowCommits",
        "warning",
        300,
        "histogram_quantile(0.99, sum by (job, instance, database, le) (rate(samyama_commit_seconds_bucket[5m]))) > 0.5",
        "Commits to {{ $labels.database }} take {{ $value }} s on {{ $labels.instance }} (99th percentile).",
        "From proposal to applied on the leader: its disk, the network, the disks of the fastest majority, applying.",
        (
            "`samyama_log_fsync_seconds` of all nodes; replication lags.",
            "`samyama_writer_bytes_in_flight`: large transactions fill the way.",
            "`/log/INDEX?database=NAME` of the leader shows where the time of one entry went.",
        ),
        ("Remove the slowest station; split very large transactions.",),
    ),
    Alert(
        "SamyamaUnknownOutcomes",
        "warning",
        0,
        "increase(samyama_writer_unknown_outcomes_total[10m]) > 0",
        "The outcome of {{ $value }} entries of {{ $labels.database }} on {{ $labels.instance }} had to be found out.",
        "Leadership was lost while entries were on their way, or no majority confirmed them within"
        " `limits.commit_timeout_ms`. The node looked up what became of them. Where that took too long, clients were told `Neo.DatabaseError.Transaction.TransactionCommitFailed`, which no driver retries.",
        (
            "The alerts for elections: why did leadership move?",
            "Logs of applications for that code.",
        ),
        (
            "Applications that got that code look before they repeat: see [errors](../../reference/errors.md).",
        ),
    ),
    Alert(
        "SamyamaDatabaseErrors",
        "critical",
        0,
        'sum by (job, instance) (increase(samyama_statement_failures_total{class="database"}[10m])) > 0',
        "{{ $value }} statements failed on {{ $labels.instance }} for a reason of the node's.",
        "Neither the request was wrong nor is it worth repeating: an unknown outcome, a failed disk, or a bug.",
        (_LOG, "The code that the client was told, in [errors](../../reference/errors.md)."),
        ("As the page of the code says. A bug is worth a report, with the query and the log.",),
    ),
    Alert(
        "SamyamaTransientErrors",
        "warning",
        300,
        'sum by (job) (rate(samyama_statement_failures_total{class="transient"}[5m]))'
        " > 0.05 * sum by (job) (rate(samyama_statements_total[5m]))",
        "More than 5 % of the statements of {{ $labels.job }} are to be sent again.",
        "Drivers retry these, so users see delay, not errors: conflicts between transactions, leadership that moves, or a"
        " limit that is reached.",
        ("The codes in the applications' logs, in [errors](../../reference/errors.md).",),
        (
            "Conflicts: shorter transactions. Limits: raise them, or send less. Leadership: the alerts for elections.",
        ),
    ),
    Alert(
        "SamyamaConnectionsRefused",
        "warning",
        0,
        "increase(samyama_bolt_connections_refused_total[10m]) > 0",
        "{{ $labels.instance }} refused {{ $value }} connections.",
        "`limits.connections_max` is reached.",
        ("`samyama_bolt_connections_open`; `CALL dbms.listConnections()` says whose they are.",),
        (
            "Close what applications do not use (one driver a process is enough), or raise the limit.",
        ),
    ),
    Alert(
        "SamyamaPlannerBusy",
        "warning",
        60,
        "samyama_planner_queue_length > 10",
        "{{ $value }} compilations wait on {{ $labels.instance }}.",
        "Queries come faster than they are compiled: most likely the text of each is different, so that the plan cache"
        " does not help.",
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
        "A compilation costs about a millisecond of the one planner thread; a hit costs a microsecond.",
        (
            "`samyama_plan_cache_evictions_total`: is the cache too small, or are the texts all different?",
        ),
        ("Parameters instead of values in the text; or raise `limits.plan_cache_bytes_max`.",),
    ),
    Alert(
        "SamyamaLogGrows",
        "warning",
        600,
        "samyama_log_bytes > 1073741824 + samyama_raft_snapshot_bytes",
        "The log of {{ $labels.database }} on {{ $labels.instance }} is {{ $value }} bytes long.",
        "Snapshots that would let the log be shortened are not built, or a follower is so far behind that what it needs is"
        " kept. A long log makes the next start slow.",
        (
            "`samyama_raft_snapshot_index` and `samyama_raft_purged_index`: do they move?",
            "`samyama_raft_replication_lag_entries` of the followers.",
            _LOG,
        ),
        ("Space on the disk for the next snapshot; bring the follower back.",),
    ),
    Alert(
        "SamyamaLogNotReclaimed",
        "warning",
        600,
        "sum by (job, instance) (samyama_log_disk_bytes)"
        " > 4294967296 + 2 * sum by (job, instance) (samyama_log_bytes)",
        "The files of the log of {{ $labels.instance }} take {{ $value }} bytes, far more than its open databases need.",
        "All databases of a node share the files of the log. A database that is stopped or quarantined makes no snapshot,"
        " so the files with its last entries stay. They do not grow, but many such databases add up.",
        (
            "`SHOW DATABASES`: which ones are not online?",
            "`samyama log verify DIRECTORY` lists the entries of each.",
        ),
        (
            "Start such a database for a while: it makes a snapshot once the others have filled a few more files. Or drop it.",
        ),
    ),
    Alert(
        "SamyamaLogFull",
        "critical",
        5,
        "min by (job, instance) (samyama_log_has_room) == 0",
        "The disk of {{ $labels.instance }} is full: it takes no writes.",
        "There is no room for the next piece of the log. Reads are served; what was acknowledged is safe. A leader hands"
        " over to a node that has room.",
        (
            "Free space where the data directory (`node.data_directory`) lies, and what takes it.",
            "`samyama_raft_snapshot_index` and `samyama_raft_purged_index`: is the log shortened?",
            _LOG,
        ),
        (
            "Free space or enlarge the volume. The node goes on by itself; no restart is needed.",
            "`DROP DATABASE` is accepted although the disk is full, and frees the space of that database.",
        ),
    ),
    Alert(
        "SamyamaCopyQuarantined",
        "critical",
        5,
        "samyama_database_is_quarantined == 1",
        "The copy of {{ $labels.database }} on {{ $labels.instance }} is quarantined.",
        "Its graph differs from that of a majority, or its files cannot be read. The node does not serve this database and"
        " keeps its files. Its other databases go on.",
        ("`samyama cluster status` names the database and the reason.", _LOG),
        (
            "Copy the node's data directory, and report it: graphs must never differ.",
            "`samyama cluster rebuild DATABASE NODE` gets a new copy ([quarantine](../replicas.md#quarantine)).",
            "If the database is `system`, [replace the node](../membership.md) instead.",
        ),
    ),
    Alert(
        "SamyamaCertificateExpires",
        "warning",
        60,
        "samyama_certificate_expires_seconds < 2592000",
        "The certificate of {{ $labels.instance }} expires in less than 30 days.",
        "Clients that check certificates refuse to connect to this node once its certificate has expired. With"
        " tls.peers, the other nodes do the same. Open connections stay open.",
        (
            "`samyama_certificate_expires_seconds` of all nodes: they may have been made together.",
            "The node's log, if the certificate was renewed: a line says why the new one cannot be used.",
        ),
        (
            "Put a new certificate and its key in place of `tls.certificate_file` and `tls.key_file`. The node uses them"
            " within seconds; no restart is needed.",
            "`samyama cluster renew DIRECTORY` makes them if `samyama cluster create` has made the old ones.",
        ),
    ),
    Alert(
        "SamyamaDiskFillsUp",
        "warning",
        900,
        "samyama_disk_free_bytes < 0.5 * samyama_disk_total_bytes"
        " and predict_linear(samyama_disk_free_bytes[1h], 14400) < 0",
        "The disk of {{ $labels.instance }} will be full within four hours.",
        "More than half of the disk is in use, and if it goes on filling as in the last hour, nothing is free in four"
        " hours. The node then refuses writes ([SamyamaLogFull](log_full.md)).",
        (
            "`samyama_log_disk_bytes` and `samyama_raft_snapshot_bytes`: is it the database that grows, or something else on"
            " the same disk?",
            "`samyama_raft_purged_index`: is the log shortened?",
        ),
        (
            "Enlarge the volume, or free space on it. The node needs no restart.",
            "Keep room for one more snapshot: a new one is written before the old one is deleted.",
        ),
    ),
    Alert(
        "SamyamaMemoryHigh",
        "warning",
        300,
        "samyama_memory_used_bytes > 0.8 * samyama_memory_limit_bytes",
        "{{ $labels.instance }} uses {{ $value }} bytes of memory, more than 80 % of its limit.",
        "The graph keeps growing, or many large queries run at the same time. From 90 % on, writes that make the graph grow"
        " are refused.",
        (
            "`samyama_memory_taken_bytes`: the part of running queries. The rest is the graph, the log and caches.",
            "`samyama_graph_nodes` and `samyama_graph_relationships`: how fast do they grow?",
        ),
        (
            "Plan for more memory, on all nodes: [memory](../memory.md) has the bytes per node and relationship.",
            "If it is the queries: a lower `limits.query_memory_bytes_max`, or fewer at a time.",
        ),
    ),
    Alert(
        "SamyamaMemoryFull",
        "critical",
        30,
        "samyama_memory_used_bytes > 0.9 * samyama_memory_limit_bytes",
        "{{ $labels.instance }} uses {{ $value }} bytes of memory: the graph may not grow.",
        "If this node leads, writes that make the graph grow fail with `Neo.TransientError.General.OutOfMemoryError`. Reads"
        " and deletes go on. A follower applies everything, so one with less memory than the leader may be killed.",
        (
            "`samyama_memory_refusals_total`: what is refused?",
            "`samyama_memory_limit_bytes` of all nodes: it should be the same everywhere.",
        ),
        (
            "Delete what is not needed.",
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
        "{{ $labels.instance }} has met {{ $value }} bugs of its own.",
        "A thread panicked, which is a bug of Samyama. Where that is safe the statement ended with"
        " `Neo.DatabaseError.General.UnknownError`, the graph is unchanged, and the node goes on.",
        (
            "The node's log: the lines with `panicked`, their place, and the backtrace under the same `panic-` number.",
            "Which statement it was: its client was told the same number.",
        ),
        ("Report it, and keep that statement away until it is mended: [panics](../panics.md).",),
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
        "The process ends and is started again, over and over: a failed disk, a damaged log, a lack of memory.",
        (
            _LOG,
            "The exit code (4: it could not start; 6: its disk failed; 70: [a bug](../panics.md)); the kernel's log for the"
            " out-of-memory killer.",
        ),
        (
            "As the last line of the log says: every refusal to start names the file and the way out.",
        ),
    ),
    Alert(
        "SamyamaArchiveBehind",
        "warning",
        60,
        "min by (job, database) (samyama_archive_lag_ms) > 60000",
        "The archive of {{ $labels.database }} in {{ $labels.job }} is more than a minute behind.",
        "Transactions were committed that `samyama archive` has not stored. They would be lost with all disks. If they leave"
        " the history first, their moments cannot be restored.",
        (
            "Does `samyama archive` run? Its log names the member or the store that fails.",
            "`samyama_history_bytes`: near its limit, old transactions are being dropped.",
        ),
        (
            "Start the archiver again, or mend the store. It goes on by itself:"
            " [go back to a moment](../../howto/point_in_time_recovery.md).",
        ),
    ),
    Alert(
        "SamyamaArchiveMissing",
        "warning",
        300,
        "count by (job) (max_over_time(samyama_archive_lag_ms[24h])) unless count by (job) (samyama_archive_lag_ms)",
        "No archiver reports to {{ $labels.job }} any more.",
        "The cluster had an archive within the last day, and no archiver has reported since the nodes were started.",
        ("Does `samyama archive` run, and can it reach the HTTP ports of the members?",),
        ("Start it again: [go back to a moment](../../howto/point_in_time_recovery.md).",),
    ),
    Alert(
        "SamyamaVersionsDiffer",
        "info",
        3600,
        "count by (job) (count by (job, version) (samyama_build_info)) > 1",
        "The nodes of {{ $labels.job }} run {{ $value }} versions.",
        "An upgrade was begun and not ended.",
        ("`samyama cluster members NODE:7474` shows each node's version.",),
        ("Finish it: [upgrading](../upgrading.md).",),
    ),
)


def render_rules() -> str:
    """Return the file of rules for Prometheus."""
    document: dict[str, Any] = {
        "groups": [
            {
                "name": "samyama",
                "rules": [_rule(alert) for alert in ALERTS],
            }
        ]
    }
    head = "# Made by `samyama metrics alerts`. A Prometheus job is a cluster; its name begins with samyama.\n"
    return head + msgspec.yaml.encode(document).decode()


def _rule(alert: Alert) -> dict[str, Any]:
    return {
        "alert": alert.name,
        "expr": alert.expression,
        "for": f"{alert.for_s}s",
        "labels": {"severity": alert.severity},
        "annotations": {
            "summary": alert.summary,
            "description": alert.meaning,
            "runbook": f"{PAGES}/{alert.page}",
        },
    }


def render_page(alert: Alert) -> str:
    """Return the page that explains an alert, as Markdown."""
    lists = {"What to look at": alert.look, "What to do": alert.do}
    return (
        f"# {alert.name}\n\n"
        f"{alert.severity}, when this holds for {alert.for_s} s:\n\n"
        f"```text\n{alert.expression}\n```\n\n"
        f"**What it means.** {alert.meaning}\n"
        + "".join(
            f"\n**{title}.**\n\n" + "".join(f"- {item}\n" for item in items)
            for title, items in lists.items()
        )
        + "\n[All metrics and alerts](../metrics.md)\n"
    )
