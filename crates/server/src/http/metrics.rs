//! Serves `/metrics` by reading each component's counters at scrape time.
//! `python/samyama/_engine/observability/metrics.py` describes each metric.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use samyama_base::histogram::Histogram;
use samyama_base::{log_queue, os_usage, panics};
use samyama_memory::{Consumer, MemoryPool};
use samyama_raft::{MemberStatus, RaftStatus, Role};
use samyama_replica::history::retention::HistoryUsage;
use samyama_replica::state::Published;
use samyama_session::database::Database;
use samyama_session::node::lifecycle::Lifecycle;

use super::Handlers;
use super::exposition::{Exposition, Label, Sample};
use crate::startup::Startup;

/// One database at the time of the request.
struct DatabaseSample<'a> {
    database: &'a Database,
    status: RaftStatus,
    published: Arc<Published>,
    history: HistoryUsage,
}

impl DatabaseSample<'_> {
    /// Adds the database label.
    fn labels(&self, label: Option<Label>) -> Vec<Label> {
        label.into_iter().chain([("database", self.database.name.to_string())]).collect()
    }
}

struct MetricsPage<'a> {
    exposition: Exposition,
    databases: Vec<DatabaseSample<'a>>,
}

impl<'a> MetricsPage<'a> {
    fn sample(&mut self, name: &'static str, sample: Option<Sample>) {
        self.exposition.add(name, sample.map(|sample| (Vec::new(), sample)));
    }

    fn value(&mut self, name: &'static str, value: impl Into<Option<u64>>) {
        self.sample(name, value.into().map(Sample::Count));
    }

    fn histogram<'h>(&mut self, name: &'static str, parts: impl IntoIterator<Item = &'h Histogram>) {
        self.sample(name, Some(Sample::histogram(parts)));
    }

    fn labelled(
        &mut self,
        name: &'static str,
        label: &'static str,
        values: impl IntoIterator<Item = (impl Into<String>, u64)>,
    ) {
        self.exposition.add(
            name,
            values.into_iter().map(|(key, value)| (vec![(label, key.into())], Sample::Count(value))),
        );
    }

    fn per_db(&mut self, name: &'static str, value: fn(&DatabaseSample<'a>) -> u64) {
        self.per_db_labelled(name, |database| [(None, value(database))]);
    }

    fn per_db_labelled<V>(&mut self, name: &'static str, values: impl Fn(&DatabaseSample<'a>) -> V)
    where
        V: IntoIterator<Item = (Option<Label>, u64)>,
    {
        for database in &self.databases {
            let sample = |(label, value)| (database.labels(label), Sample::Count(value));
            self.exposition.add(name, values(database).into_iter().map(sample));
        }
    }

    fn per_db_histogram(&mut self, name: &'static str, select: fn(&DatabaseSample<'a>) -> &'a Histogram) {
        self.exposition.add(
            name,
            self.databases
                .iter()
                .map(|database| (database.labels(None), Sample::histogram([select(database)]))),
        );
    }
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

pub fn page(handlers: &Handlers, exposition: Exposition) -> String {
    let open = handlers.node_context.databases();
    let databases = open.iter().filter(|database| !database.is_composite()).map(|database| DatabaseSample {
        database,
        status: database.raft.status(),
        published: database.published(),
        history: database.replica.history.usage(),
    });
    let mut page = MetricsPage { exposition, databases: databases.collect() };
    raft(&mut page, handlers);
    quarantine(&mut page, handlers);
    health(&mut page, handlers);
    writer(&mut page);
    graph_and_queries(&mut page, handlers);
    clients(&mut page, handlers);
    certificate(&mut page, handlers);
    disk(&mut page, handlers);
    page.value("defragmentation_passes_total", read(&handlers.node_context.defragmentation_passes));
    logs(&mut page, handlers);
    memory_consumers(&mut page, handlers);
    process(&mut page, &handlers.node_context.lifecycle, &handlers.node_context.memory, 100);
    page.exposition.into_text()
}

/// Returns the metrics available during startup.
pub fn startup_page(startup: &Startup, exposition: Exposition) -> String {
    let mut page = MetricsPage { exposition, databases: Vec::new() };
    process(&mut page, &startup.lifecycle, &startup.memory, startup.percent());
    page.exposition.into_text()
}

/// Metrics are public, so they do not name indexes.
fn memory_consumers(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    let mut totals = BTreeMap::<_, u64>::new();
    for (user, bytes) in handlers.node_context.memory_report() {
        *totals.entry((user.database, user.consumer)).or_default() += bytes;
    }
    let samples = totals.into_iter().map(|((database, consumer), bytes)| {
        let database = database.as_deref().unwrap_or_default().to_owned();
        (vec![("consumer", consumer.to_owned()), ("database", database)], Sample::Count(bytes))
    });
    page.exposition.add("memory_consumer_bytes", samples);
}

fn logs(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    let audit = handlers.node_context.security.audit.queue().map(|queue| ("audit", queue));
    let queues = [("server", &**log_queue::STDERR)].into_iter().chain(audit);
    page.labelled("log_queued_bytes", "log", queues.clone().map(|(log, queue)| (log, queue.queued_bytes())));
    page.labelled("log_lines_dropped_total", "log", queues.map(|(log, queue)| (log, queue.dropped_lines())));
}

fn raft(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    page.per_db("raft_is_leader", |db| u64::from(db.status.role == Role::Leader));
    page.per_db("raft_term", |db| db.status.term);
    page.per_db("raft_leader_known", |db| u64::from(db.status.leader.is_some()));
    page.per_db("raft_elections_started_total", |db| db.status.elections_started);
    page.per_db("raft_elections_won_total", |db| db.status.elections_won);
    page.per_db("raft_heartbeat_timeouts_total", |db| db.status.heartbeat_timeouts);
    page.per_db("raft_is_idle", |db| u64::from(db.status.is_idle));
    page.per_db("raft_last_log_index", |db| db.status.last_log_index);
    page.per_db("raft_flushed_index", |db| db.status.flushed_index);
    page.per_db("raft_committed_index", |db| db.status.committed_index);
    page.per_db("raft_applied_index", |db| db.status.applied_index);
    page.per_db("raft_snapshot_index", |db| db.status.snapshot_index);
    page.per_db("raft_snapshot_bytes", |db| db.status.snapshot_bytes);
    page.per_db("raft_purged_index", |db| db.status.purged_index);
    page.per_db_labelled("raft_quorum_acked_ms", |db| db.status.quorum_acked_ms_ago.map(|ms| (None, ms)));
    page.per_db_labelled("raft_replication_lag_entries", |db| followers(db, |member| member.lag_entries));
    page.per_db_labelled("raft_replication_lag_ms", |db| followers(db, |member| member.lag_ms));
    page.per_db("log_fsyncs_total", |db| db.status.fsyncs);
    page.histogram("log_fsync_seconds", handlers.node_context.sync_times());
    page.per_db("log_bytes", |db| db.status.log_bytes);

    let log = handlers
        .node_context
        .settings
        .data_directory
        .as_ref()
        .and_then(|data| data.open_directory("log").ok());
    page.value("log_disk_bytes", log.as_ref().and_then(os_usage::directory_bytes));
    page.value("log_sync_pending_ms", page.databases.first().map_or(0, |db| db.status.sync_pending_ms));
    page.per_db("log_has_space", |db| u64::from(db.status.disk_full_reason.is_none()));
}

/// Writes a value for every database in the catalog, because a quarantined one is not open and has no other
/// metrics.
fn quarantine(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    let (system, catalog) = (handlers.node_context.system(), handlers.node_context.catalog());
    let all = catalog
        .standard_databases()
        .map(|record| (&record.desired.name, record.group))
        .chain([(&system.name, system.group)]);
    let values =
        all.map(|(name, group)| (&**name, u64::from(handlers.node_context.quarantined(group).is_some())));
    page.labelled("database_is_quarantined", "database", values);
}

fn health(page: &mut MetricsPage<'_>, Handlers { node_context, scrubber, .. }: &Handlers) {
    let (catalog, replicas) = (node_context.catalog(), node_context.replicas());
    let running = catalog.standard_databases().filter(|record| !record.desired.is_stopped);
    let has_leader = |group| replicas.is_none_or(|replicas| replicas.reports().leader(group).is_some());
    page.labelled(
        "database_has_leader",
        "database",
        running.map(|record| (&*record.desired.name, has_leader(record.group).into())),
    );
    page.value("quarantines_total", replicas.map_or(0, |replicas| replicas.quarantines()));
    page.value("scrub_problems_total", read(&scrubber.problems));
    page.value("scrub_age_ms", scrubber.completed_at.lock().elapsed().as_millis() as u64);
    page.value("node_is_stalled", u64::from(node_context.lifecycle.stall.load().is_some()));
    page.value(
        "clock_error_ms",
        node_context.health().map_or(0, |health| health.clock_offset_ms().unsigned_abs()),
    );
}

/// Returns the value for each follower that has one.
fn followers(db: &DatabaseSample<'_>, value: fn(&MemberStatus) -> Option<u64>) -> Vec<(Option<Label>, u64)> {
    let sample = |member: &MemberStatus| Some((Some(("follower", member.id.to_string())), value(member)?));
    db.status.members.iter().filter_map(sample).collect()
}

fn writer(page: &mut MetricsPage<'_>) {
    page.per_db("writer_statements_total", |db| read(&db.database.writer.metrics.statements));
    page.per_db("writer_transactions_total", |db| read(&db.database.writer.metrics.transactions));
    page.per_db("writer_entries_total", |db| read(&db.database.writer.metrics.entries));
    page.per_db("writer_bytes_total", |db| read(&db.database.writer.metrics.bytes));
    page.per_db("writer_epochs_total", |db| read(&db.database.writer.metrics.epochs));
    page.per_db("writer_lock_waits_total", |db| read(&db.database.writer.metrics.lock_waits));
    page.per_db("writer_lock_timeouts_total", |db| read(&db.database.writer.metrics.lock_timeouts));
    page.per_db("writer_reruns_total", |db| read(&db.database.writer.metrics.reruns));
    page.per_db("writer_conflicts_total", |db| read(&db.database.writer.metrics.conflicts));
    page.per_db("writer_deadlocks_total", |db| read(&db.database.writer.metrics.deadlocks));
    page.per_db("writer_pool_runs_total", |db| read(&db.database.writer.metrics.pool_runs));
    page.per_db("writer_rejected_entries_total", |db| read(&db.database.writer.metrics.rejected_entries));
    page.per_db("writer_unknown_outcomes_total", |db| read(&db.database.writer.metrics.unknown_outcomes));
    page.per_db("writer_entries_in_flight", |db| read(&db.database.commits.entries_in_flight));
    page.per_db("writer_bytes_in_flight", |db| read(&db.database.commits.bytes_in_flight));
    page.per_db_histogram("commit_seconds", |db| &db.database.commits.seconds);
    page.per_db("history_bytes", |db| db.history.disk_bytes);
    page.per_db("history_memory_bytes", |db| db.history.memory_bytes);
    page.per_db("archive_backlog_bytes", |db| db.history.unarchived_bytes);
    page.per_db("archive_backlog_bytes_max", |db| db.history.unarchived_bytes_max);
    page.per_db_labelled("archive_lag_ms", |db| {
        db.database.archived.lag_ms(&db.database.replica.history).map(|ms| (None, ms))
    });
    page.per_db("archive_failures_total", |db| read(&db.database.archived.failures));
    page.per_db_labelled("archive_verified_age_ms", |db| {
        db.database.archived.verified_age_ms().map(|ms| (None, ms))
    });
    page.per_db_labelled("keys_retained", |db| {
        let (members, clients) = db.database.replica.keys.lock().counts();
        [("members", members), ("clients", clients)]
            .map(|(kind, count)| (Some(("source", kind.to_owned())), count as u64))
    });
}

fn graph_and_queries(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    page.per_db("graph_nodes", |db| db.published.view.node_count());
    page.per_db("graph_bytes", |db| db.published.view.size_bytes());
    page.per_db("graph_relationships", |db| db.published.view.relationship_count());
    page.per_db("graph_transactions_total", |db| db.published.view.transaction_number());
    page.per_db_labelled("plan_cache_lookups_total", |db| {
        let metrics = &db.database.plans.metrics;
        [
            ("hit_raw", metrics.hits_raw.sum()),
            ("hit_stripped", read(&metrics.hits_stripped)),
            ("miss", read(&metrics.misses)),
        ]
        .map(|(outcome, count)| (Some(("outcome", outcome.to_owned())), count))
    });
    page.per_db("plan_compilations_total", |db| read(&db.database.plans.metrics.compilations));
    page.per_db("plan_compile_errors_total", |db| read(&db.database.plans.metrics.compile_errors));
    page.per_db("plan_compile_us_total", |db| read(&db.database.plans.metrics.compile_us));
    page.per_db("plan_cache_bytes", |db| db.database.plans.bytes() as u64);
    page.per_db("plan_cache_entries", |db| db.database.plans.entries() as u64);
    page.per_db("plan_cache_evictions_total", |db| db.database.plans.evictions());
    let node_context = &handlers.node_context;
    page.value("planner_queue_length", node_context.planner.queue_length());
    page.value("pool_threads_busy", node_context.shares.read_threads.used());
    page.value("transactions_open", node_context.shares.transactions.used());
    let unsent = node_context
        .memory
        .holdings()
        .into_iter()
        .filter(|((_, consumer), _)| *consumer == Consumer::UnsentRows);
    page.value("results_unsent_bytes", unsent.map(|(_, bytes)| bytes).sum::<u64>());
    page.value("results_waiting", node_context.shares.streams_waiting.used());
}

fn clients(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    let statements = &handlers.statements;

    let kinds = [
        ("read", statements.sum(|shard| &shard.read)),
        ("write", statements.sum(|shard| &shard.write)),
        ("read_write", statements.sum(|shard| &shard.read_write)),
        ("schema", statements.sum(|shard| &shard.schema)),
    ];
    page.labelled("statements_total", "kind", kinds);

    let classes = [
        ("client", statements.sum(|shard| &shard.client_errors)),
        ("transient", statements.sum(|shard| &shard.transient_errors)),
        ("database", statements.sum(|shard| &shard.database_errors)),
    ];
    page.labelled("statement_failures_total", "class", classes);
    page.histogram("statement_seconds", statements.seconds());
    page.value("statements_running", statements.sum(|shard| &shard.running));
    page.value("statement_rows_total", statements.sum(|shard| &shard.rows));
    page.value("slow_statements_total", statements.sum(|shard| &shard.slow));

    let outcomes = [
        ("committed", statements.sum(|shard| &shard.committed)),
        ("rolled_back", statements.sum(|shard| &shard.rolled_back)),
        ("commit_failed", statements.sum(|shard| &shard.commit_failed)),
    ];
    page.labelled("transactions_total", "outcome", outcomes);
    page.value("bolt_connections_open", read(&handlers.node_context.connections.open));
    page.value("bolt_connections_accepted_total", read(&handlers.node_context.connections.accepted));
    page.value("bolt_connections_rejected_total", read(&handlers.node_context.connections.rejected));
    page.value("bolt_connections_forwarded_total", read(&handlers.node_context.connections.forwarded_in));
}

fn certificate(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    page.sample(
        "certificate_expires_seconds",
        handlers.encryption.expires_in_s().map(|remaining| Sample::Seconds(remaining as f64)),
    );
}

fn disk(page: &mut MetricsPage<'_>, handlers: &Handlers) {
    let disk = handlers.node_context.settings.data_directory.as_deref().and_then(os_usage::file_system);

    page.value("disk_total_bytes", disk.map(|disk| disk.total_bytes));

    page.value("disk_free_bytes", disk.map(|disk| disk.free_bytes));
}

/// Writes the process metrics that the operating system provides.
fn process(page: &mut MetricsPage<'_>, lifecycle: &Lifecycle, memory: &MemoryPool, started_percent: u64) {
    let usage = os_usage::measure();
    page.value("process_resident_memory_bytes", usage.resident_bytes);
    page.value("process_open_fds", usage.open_fds);

    page.sample("process_cpu_seconds_total", Some(Sample::Seconds(usage.cpu_us as f64 / 1e6)));
    page.value(
        "process_start_time_seconds",
        lifecycle.started_at.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()),
    );
    page.value("start_percent", started_percent);
    let usage = memory.stats();
    page.value("memory_limit_bytes", memory.thresholds.limit);
    page.value("memory_used_bytes", usage.used_bytes);
    page.value("memory_reserved_bytes", usage.reserved_bytes);

    let kinds = [("statements", usage.rejected), ("graph", usage.growth_rejected)];
    page.labelled("memory_rejections_total", "consumer", kinds);
    page.value("panics_total", panics::count());

    page.labelled("build_info", "version", [(env!("CARGO_PKG_VERSION"), 1)]);
}
