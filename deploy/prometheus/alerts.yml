# Made by `samyama metrics alerts`. A Prometheus job is a cluster; its name begins with samyama.
groups:
- name: samyama
  rules:
  - alert: SamyamaNodeDown
    expr: up{job=~"samyama.*"} == 0
    for: 60s
    labels:
      severity: warning
    annotations:
      summary: Node {{ $labels.instance }} is unreachable.
      description: Prometheus cannot scrape this node. The cluster stays available
        while a majority is up, with reduced fault tolerance.
      runbook: docs/operations/alerts/node_down.md
  - alert: SamyamaQuorumLost
    expr: sum by (job) (up{job=~"samyama.*"}) <= count by (job) (up{job=~"samyama.*"})
      / 2
    for: 10s
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.job }} has lost quorum and cannot accept writes.'
      description: At least half of the nodes are unreachable. Writes and linearizable
        reads fail, and stale reads still work. Acknowledged writes are safe.
      runbook: docs/operations/alerts/quorum_lost.md
  - alert: SamyamaNoTargets
    expr: absent(up{job=~"samyama.*"})
    for: 60s
    labels:
      severity: critical
    annotations:
      summary: Prometheus has no Samyama targets.
      description: Prometheus has no target in any job whose name begins with `samyama`.
        The nodes were deleted, or Prometheus no longer finds them. No other alert
        can fire in this state, because there are no series to compare.
      runbook: docs/operations/alerts/no_targets.md
  - alert: SamyamaNoLeader
    expr: max by (job, database) (samyama_raft_is_leader) == 0
    for: 10s
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.database }} in {{ $labels.job }} has no leader and cannot
        accept writes.'
      description: The database has had no leader for longer than an election takes.
        If the database is `system`, users, databases and members cannot be changed.
      runbook: docs/operations/alerts/no_leader.md
  - alert: SamyamaLeaderUnknown
    expr: samyama_raft_leader_known == 0
    for: 10s
    labels:
      severity: warning
    annotations:
      summary: Node {{ $labels.instance }} knows no leader of {{ $labels.database
        }}.
      description: 'The node is cut off from the leader: it acknowledges no writes
        and answers no linearizable reads. Its stale reads work.'
      runbook: docs/operations/alerts/leader_unknown.md
  - alert: SamyamaTwoLeaders
    expr: sum by (job, database) (samyama_raft_is_leader) > 1
    for: 30s
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} nodes of {{ $labels.job }} believe that they lead {{
        $labels.database }}.'
      description: A former leader is partitioned and has not seen the new term. It
        cannot acknowledge writes, so consistency is not at risk.
      runbook: docs/operations/alerts/two_leaders.md
  - alert: SamyamaElectionsUnstable
    expr: sum by (job, database) (increase(samyama_raft_elections_started_total[10m]))
      > 3
    for: 0s
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} elections for {{ $labels.database }} in {{ $labels.job
        }} within ten minutes.'
      description: Leadership is flapping, or a node keeps campaigning. Each election
        costs a few hundred milliseconds of writes.
      runbook: docs/operations/alerts/elections_unstable.md
  - alert: SamyamaHeartbeatTimeouts
    expr: increase(samyama_raft_heartbeat_timeouts_total[10m]) > 3
    for: 0s
    labels:
      severity: warning
    annotations:
      summary: Node {{ $labels.instance }} timed out waiting for the leader of {{
        $labels.database }} {{ $value }} times within ten minutes.
      description: Heartbeats are arriving late. If other nodes are unaffected, suspect
        this node's network, CPU or disk.
      runbook: docs/operations/alerts/heartbeat_timeouts.md
  - alert: SamyamaFollowerLagging
    expr: samyama_raft_replication_lag_ms > 5000
    for: 30s
    labels:
      severity: warning
    annotations:
      summary: Follower {{ $labels.follower }} is {{ $value }} ms behind in {{ $labels.database
        }}.
      description: The follower is slow or down. Fault tolerance is reduced, and its
        stale reads are out of date.
      runbook: docs/operations/alerts/follower_lagging.md
  - alert: SamyamaLeaderIsolated
    expr: samyama_raft_quorum_acked_ms > 1000
    for: 10s
    labels:
      severity: critical
    annotations:
      summary: No quorum has acknowledged leader {{ $labels.instance }} of {{ $labels.database
        }} for {{ $value }} ms.
      description: 'The leader is in a minority: it acknowledges nothing. If the others
        have a majority, they have elected another.'
      runbook: docs/operations/alerts/leader_isolated.md
  - alert: SamyamaDiskHangs
    expr: samyama_log_sync_pending_ms > 5000
    for: 5s
    labels:
      severity: critical
    annotations:
      summary: A sync of the log of {{ $labels.instance }} has not returned for {{
        $value }} ms.
      description: The disk is unresponsive, so the node cannot flush or vote. Writes
        to the databases that it leads may wait, although it still sends heartbeats.
        [SamyamaSlowDisk](slow_disk.md) sees a sync only when it has ended.
      runbook: docs/operations/alerts/disk_hangs.md
  - alert: SamyamaSlowDisk
    expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(samyama_log_fsync_seconds_bucket[5m])))
      > 0.1
    for: 300s
    labels:
      severity: warning
    annotations:
      summary: fdatasync takes {{ $value }} s on {{ $labels.instance }} (99th percentile).
      description: The log disk is slow. On the leader every write waits for it; on
        a follower writes wait only when it is needed for the majority. Above the
        election timeout it costs leadership.
      runbook: docs/operations/alerts/slow_disk.md
  - alert: SamyamaSlowCommits
    expr: histogram_quantile(0.99, sum by (job, instance, database, le) (rate(samyama_commit_seconds_bucket[5m])))
      > 0.5
    for: 300s
    labels:
      severity: warning
    annotations:
      summary: Commits to {{ $labels.database }} take {{ $value }} s on {{ $labels.instance
        }} (99th percentile).
      description: Commit latency covers the leader's disk, the network, the fastest
        majority's disks, and applying the entry.
      runbook: docs/operations/alerts/slow_commits.md
  - alert: SamyamaUnknownOutcomes
    expr: increase(samyama_writer_unknown_outcomes_total[10m]) > 0
    for: 0s
    labels:
      severity: warning
    annotations:
      summary: The outcome of {{ $value }} entries of {{ $labels.database }} on {{
        $labels.instance }} was in doubt.
      description: Leadership was lost while entries were in flight, or no majority
        confirmed them within `limits.commit_timeout_ms`. The node tried to resolve
        them. Where that took too long, clients received `Neo.DatabaseError.Transaction.TransactionCommitFailed`,
        which no driver retries.
      runbook: docs/operations/alerts/unknown_outcomes.md
  - alert: SamyamaDatabaseErrors
    expr: sum by (job, instance) (increase(samyama_statement_failures_total{class="database"}[10m]))
      > 0
    for: 0s
    labels:
      severity: critical
    annotations:
      summary: '{{ $value }} statements failed on {{ $labels.instance }} with a server
        error.'
      description: Statements failed because of an unknown outcome, a disk failure
        or a bug.
      runbook: docs/operations/alerts/database_errors.md
  - alert: SamyamaTransientErrors
    expr: sum by (job) (rate(samyama_statement_failures_total{class="transient"}[5m]))
      > 0.05 * sum by (job) (rate(samyama_statements_total[5m]))
    for: 300s
    labels:
      severity: warning
    annotations:
      summary: More than 5 % of the statements of {{ $labels.job }} fail with retryable
        errors.
      description: Conflicts, leader changes or resource limits are causing driver
        retries, which add latency.
      runbook: docs/operations/alerts/transient_errors.md
  - alert: SamyamaConnectionsRefused
    expr: increase(samyama_bolt_connections_refused_total[10m]) > 0
    for: 0s
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} refused {{ $value }} connections.'
      description: '`limits.connections_max` is reached.'
      runbook: docs/operations/alerts/connections_refused.md
  - alert: SamyamaPlannerBusy
    expr: samyama_planner_queue_length > 10
    for: 60s
    labels:
      severity: warning
    annotations:
      summary: '{{ $value }} compilations wait on {{ $labels.instance }}.'
      description: Queries arrive faster than they compile, probably because each
        is unique and misses the plan cache.
      runbook: docs/operations/alerts/planner_busy.md
  - alert: SamyamaPlanCacheMisses
    expr: sum by (job, instance) (rate(samyama_plan_cache_lookups_total{outcome="miss"}[5m]))
      > 5
    for: 600s
    labels:
      severity: info
    annotations:
      summary: '{{ $value }} plans a second are compiled on {{ $labels.instance }}.'
      description: A compilation takes about a millisecond, and a cache hit a microsecond.
      runbook: docs/operations/alerts/plan_cache_misses.md
  - alert: SamyamaLogGrows
    expr: samyama_log_bytes > 1073741824 + samyama_raft_snapshot_bytes
    for: 600s
    labels:
      severity: warning
    annotations:
      summary: The log of {{ $labels.database }} on {{ $labels.instance }} is {{ $value
        }} bytes long.
      description: The log is not being compacted, because snapshots are failing or
        a follower is far behind. This slows down startup.
      runbook: docs/operations/alerts/log_grows.md
  - alert: SamyamaLogNotReclaimed
    expr: sum by (job, instance) (samyama_log_disk_bytes) > 4294967296 + 2 * sum by
      (job, instance) (samyama_log_bytes)
    for: 600s
    labels:
      severity: warning
    annotations:
      summary: The files of the log of {{ $labels.instance }} take {{ $value }} bytes,
        far more than its open databases need.
      description: All databases of a node share the files of the log. A database
        that is stopped or quarantined makes no snapshot, so the files with its last
        entries stay. They do not grow, but many such databases add up.
      runbook: docs/operations/alerts/log_not_reclaimed.md
  - alert: SamyamaLogFull
    expr: min by (job, instance) (samyama_log_has_room) == 0
    for: 5s
    labels:
      severity: critical
    annotations:
      summary: 'The disk of {{ $labels.instance }} is full: it rejects writes.'
      description: The next log segment cannot be allocated. Reads continue, and acknowledged
        writes are safe. A leader transfers leadership to a node with free space.
      runbook: docs/operations/alerts/log_full.md
  - alert: SamyamaCopyQuarantined
    expr: samyama_database_is_quarantined == 1
    for: 5s
    labels:
      severity: critical
    annotations:
      summary: The replica of {{ $labels.database }} on {{ $labels.instance }} is
        quarantined.
      description: Its graph differs from that of a majority, or its files cannot
        be read. The node does not serve this database and keeps its files. Its other
        databases are unaffected.
      runbook: docs/operations/alerts/copy_quarantined.md
  - alert: SamyamaCertificateExpires
    expr: samyama_certificate_expires_seconds < 2592000
    for: 60s
    labels:
      severity: warning
    annotations:
      summary: The certificate of {{ $labels.instance }} expires in less than 30 days.
      description: Clients that check certificates refuse to connect to this node
        once its certificate has expired. With tls.peers, the other nodes do the same.
        Open connections stay open.
      runbook: docs/operations/alerts/certificate_expires.md
  - alert: SamyamaDiskFillsUp
    expr: samyama_disk_free_bytes < 0.5 * samyama_disk_total_bytes and predict_linear(samyama_disk_free_bytes[1h],
      14400) < 0
    for: 900s
    labels:
      severity: warning
    annotations:
      summary: The disk of {{ $labels.instance }} will be full within four hours.
      description: More than half of the disk is in use, and at the last hour's rate
        it will be full in four hours. The node then rejects writes ([SamyamaLogFull](log_full.md)).
      runbook: docs/operations/alerts/disk_fills_up.md
  - alert: SamyamaMemoryHigh
    expr: samyama_memory_used_bytes > 0.8 * samyama_memory_limit_bytes
    for: 300s
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} uses {{ $value }} bytes of memory, more than
        80 % of its limit.'
      description: The graph keeps growing, or many large queries run at the same
        time. From 90 % on, writes that make the graph grow are refused.
      runbook: docs/operations/alerts/memory_high.md
  - alert: SamyamaMemoryFull
    expr: samyama_memory_used_bytes > 0.9 * samyama_memory_limit_bytes
    for: 30s
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} uses {{ $value }} bytes of memory: the graph
        may not grow.'
      description: If this node leads, writes that make the graph grow fail with `Neo.TransientError.General.OutOfMemoryError`.
        Reads and deletes continue. A follower applies everything, so one with less
        memory than the leader may be killed.
      runbook: docs/operations/alerts/memory_full.md
  - alert: SamyamaSlowStatements
    expr: sum by (job, instance) (increase(samyama_slow_statements_total[10m])) >
      10
    for: 0s
    labels:
      severity: info
    annotations:
      summary: '{{ $value }} slow statements on {{ $labels.instance }} within ten
        minutes.'
      description: Statements took `log.slow_query_ms` or longer.
      runbook: docs/operations/alerts/slow_statements.md
  - alert: SamyamaPanics
    expr: increase(samyama_panics_total[10m]) > 0
    for: 0s
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} had {{ $value }} panics.'
      description: A thread hit a bug. Where it is safe, only the statement fails,
        with `Neo.DatabaseError.General.UnknownError`, and the node continues.
      runbook: docs/operations/alerts/panics.md
  - alert: SamyamaLogLinesDropped
    expr: increase(samyama_log_lines_dropped_total[10m]) > 0
    for: 0s
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} dropped {{ $value }} lines of its {{ $labels.log
        }} log.'
      description: The destination of a log is stalled or fails. The node keeps serving,
        and drops what does not fit into a queue of 4 MiB.
      runbook: docs/operations/alerts/log_lines_dropped.md
  - alert: SamyamaRestartLoop
    expr: changes(samyama_process_start_time_seconds[15m]) > 2
    for: 0s
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} started {{ $value }} times within fifteen minutes.'
      description: The node is in a crash loop. Likely causes are a failed disk, a
        corrupt log or insufficient memory.
      runbook: docs/operations/alerts/restart_loop.md
  - alert: SamyamaArchiveBehind
    expr: min by (job, database) (samyama_archive_lag_ms) > 60000
    for: 60s
    labels:
      severity: warning
    annotations:
      summary: The archive of {{ $labels.database }} in {{ $labels.job }} is more
        than a minute behind.
      description: Transactions were committed that `samyama archive` has not stored.
        They are not protected against losing all disks. If they expire from the history
        first, the archive will have a gap.
      runbook: docs/operations/alerts/archive_behind.md
  - alert: SamyamaArchiveMissing
    expr: count by (job) (max_over_time(samyama_archive_lag_ms[24h])) unless count
      by (job) (samyama_archive_lag_ms)
    for: 300s
    labels:
      severity: warning
    annotations:
      summary: No archiver reports to {{ $labels.job }} any more.
      description: The cluster had an archive within the last day, and no archiver
        has reported since the nodes were started.
      runbook: docs/operations/alerts/archive_missing.md
  - alert: SamyamaVersionsDiffer
    expr: count by (job) (count by (job, version) (samyama_build_info)) > 1
    for: 3600s
    labels:
      severity: info
    annotations:
      summary: The nodes of {{ $labels.job }} run {{ $value }} versions.
      description: A rolling upgrade is incomplete.
      runbook: docs/operations/alerts/versions_differ.md
