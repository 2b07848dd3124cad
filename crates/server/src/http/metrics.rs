//! `/metrics` in Prometheus' text format. The page is made at each request from the counters, which are kept
//! where things are counted.

use std::fmt::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use samyama_raft::{BOUNDS_US, GroupId, Histogram, MemberStatus, RaftStatus, Role, panics};

use super::{Pages, usage};
use crate::database::Database;
use crate::limits::{POOL_THREADS_MAX, STREAMS_WAITING_MAX};
use crate::memory::MemoryKeeper;
use crate::progress::Progress;
use crate::shared::Published;
use crate::starting::Starting;

/// A label of a value.
type Label = (&'static str, String);

/// One database at the time of the request.
struct Measured<'a> {
    database: &'a Database,
    status: RaftStatus,
    published: Arc<Published>,
}

impl Measured<'_> {
    /// Returns the labels of a value of this database, as they stand behind the name of the metric. Every
    /// such value gets its labels here. Values of the home database do not name it, so that whoever has no other
    /// database needs no label.
    fn labels(&self, label: Option<Label>) -> String {
        let is_home = self.database.group == GroupId::FIRST;
        let database = (!is_home).then(|| ("database", self.database.name.to_string()));
        labels(label.into_iter().chain(database))
    }
}

fn labels(all: impl IntoIterator<Item = Label>) -> String {
    let all: Vec<_> = all.into_iter().map(|(label, of)| format!("{label}=\"{of}\"")).collect();
    if all.is_empty() { String::new() } else { format!("{{{}}}", all.join(",")) }
}

struct Page<'a> {
    text: String,
    databases: Vec<Measured<'a>>,
}

impl<'a> Page<'a> {
    fn family(&mut self, name: &str, kind: &str, help: &str) {
        let _ = writeln!(self.text, "# HELP samyama_{name} {help}\n# TYPE samyama_{name} {kind}");
    }

    fn gauge(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "gauge", help);
        let _ = writeln!(self.text, "samyama_{name} {value}");
    }

    fn counter(&mut self, name: &str, help: &str, value: u64) {
        self.family(name, "counter", help);
        let _ = writeln!(self.text, "samyama_{name} {value}");
    }

    /// Writes the value of a metric that has no labels, if there is one.
    fn plain(&mut self, name: &str, value: Option<u64>) {
        if let Some(value) = value {
            let _ = writeln!(self.text, "samyama_{name} {value}");
        }
    }

    /// Writes the sum of these histograms, of which there may be none.
    fn histogram<'h>(&mut self, name: &str, help: &str, parts: impl IntoIterator<Item = &'h Histogram>) {
        self.family(name, "histogram", help);
        write_histogram(&mut self.text, name, parts, labels);
    }

    fn labelled(&mut self, name: &str, label: &str, values: impl IntoIterator<Item = (String, u64)>) {
        for (of, value) in values {
            let _ = writeln!(self.text, "samyama_{name}{{{label}=\"{of}\"}} {value}");
        }
    }

    /// Writes a metric that each database has for itself, with any number of values for each.
    fn each<V>(&mut self, name: &str, kind: &str, help: &str, values: impl Fn(&Measured<'a>) -> V)
    where
        V: IntoIterator<Item = (Option<Label>, u64)>,
    {
        self.family(name, kind, help);
        for database in &self.databases {
            for (label, value) in values(database) {
                let _ = writeln!(self.text, "samyama_{name}{} {value}", database.labels(label));
            }
        }
    }

    fn each_histogram(&mut self, name: &str, help: &str, of: impl Fn(&Measured<'a>) -> &'a Histogram) {
        self.family(name, "histogram", help);
        for database in &self.databases {
            write_histogram(&mut self.text, name, [of(database)], |label| database.labels(label));
        }
    }

    fn each_gauge(&mut self, name: &str, help: &str, value: impl Fn(&Measured<'a>) -> u64) {
        self.each(name, "gauge", help, |database| [(None, value(database))]);
    }

    fn each_counter(&mut self, name: &str, help: &str, value: impl Fn(&Measured<'a>) -> u64) {
        self.each(name, "counter", help, |database| [(None, value(database))]);
    }
}

fn seconds(us: u64) -> f64 {
    us as f64 / 1e6
}

/// Writes the sum of these histograms. `labels` completes the labels of a value.
fn write_histogram<'h>(
    text: &mut String,
    name: &str,
    parts: impl IntoIterator<Item = &'h Histogram>,
    labels: impl Fn(Option<Label>) -> String,
) {
    let (mut counts, mut sum_us) = ([0; BOUNDS_US.len() + 1], 0);
    for part in parts {
        sum_us += part.sum_us();
        counts.iter_mut().zip(part.cumulative()).for_each(|(count, more)| *count += more);
    }
    let bounds = BOUNDS_US.into_iter().map(|bound| seconds(bound).to_string()).chain(["+Inf".to_owned()]);
    for (count, bound) in counts.iter().zip(bounds) {
        let _ = writeln!(text, "samyama_{name}_bucket{} {count}", labels(Some(("le", bound))));
    }
    let (count, plain) = (counts[BOUNDS_US.len()], labels(None));
    let _ =
        writeln!(text, "samyama_{name}_sum{plain} {}\nsamyama_{name}_count{plain} {count}", seconds(sum_us));
}

fn read(counter: &AtomicU64) -> u64 {
    counter.load(Ordering::Relaxed)
}

pub fn page(pages: &Pages) -> String {
    let open = pages.process.databases();
    let databases = open.iter().filter(|one| !one.is_composite()).map(|database| Measured {
        database,
        status: database.raft.status(),
        published: database.published(),
    });
    let mut page = Page { text: String::with_capacity(8 * 1024), databases: databases.collect() };
    raft(&mut page, pages);
    quarantine(&mut page, pages);
    lane(&mut page);
    graph_and_queries(&mut page, pages);
    clients(&mut page, pages);
    certificate(&mut page, pages);
    disk(&mut page, pages);
    process(&mut page, &pages.process.progress, &pages.process.memory, 100);
    page.text
}

/// Returns the metrics that exist while the node starts.
pub fn starting_page(starting: &Starting) -> String {
    let mut page = Page { text: String::with_capacity(4 * 1024), databases: Vec::new() };
    process(&mut page, &starting.node, &starting.memory, starting.percent());
    page.text
}

fn raft(page: &mut Page<'_>, pages: &Pages) {
    page.each_gauge("raft_is_leader", "1 while this node leads.", |of| {
        u64::from(of.status.role == Role::Leader)
    });
    page.each_gauge("raft_term", "Current term.", |of| of.status.term);
    page.each_gauge("raft_leader_known", "1 while a leader is known.", |of| {
        u64::from(of.status.leader.is_some())
    });
    page.each_counter("raft_elections_started_total", "Elections this node has started.", |of| {
        of.status.elections_started
    });
    page.each_counter("raft_elections_won_total", "Elections this node has won.", |of| {
        of.status.elections_won
    });
    page.each_counter("raft_heartbeat_timeouts_total", "Times that this node gave up on its leader.", |of| {
        of.status.heartbeat_timeouts
    });
    page.each_gauge("raft_is_idle", "1 while a database that is not used costs no heartbeats.", |of| {
        u64::from(of.status.is_idle)
    });
    page.each_gauge("raft_last_log_index", "Last index in the log.", |of| of.status.last_log_index);
    page.each_gauge("raft_flushed_index", "Last index that is on this disk.", |of| of.status.flushed_index);
    page.each_gauge("raft_committed_index", "Last index known to be committed.", |of| {
        of.status.committed_index
    });
    page.each_gauge("raft_applied_index", "Last index applied.", |of| of.status.applied_index);
    page.each_gauge("raft_snapshot_index", "Last index in the newest snapshot.", |of| {
        of.status.snapshot_index
    });
    page.each_gauge("raft_snapshot_bytes", "Size of the newest snapshot's file.", |of| {
        of.status.snapshot_bytes
    });
    page.each_gauge("raft_purged_index", "Last index that is no longer in the log.", |of| {
        of.status.purged_index
    });
    page.each(
        "raft_quorum_acked_ms",
        "gauge",
        "Milliseconds since a quorum last acknowledged this leader.",
        |of| of.status.quorum_acked_ms_ago.map(|ms| (None, ms)),
    );
    page.each(
        "raft_replication_lag_entries",
        "gauge",
        "Entries a follower is behind; on the leader.",
        |of| followers(of, |member| member.lag_entries),
    );
    page.each(
        "raft_replication_lag_ms",
        "gauge",
        "How long a follower has been behind, in ms; on the leader.",
        |of| followers(of, |member| member.lag_ms),
    );
    page.each_counter("log_fsyncs_total", "fdatasync calls of the log.", |of| of.status.fsyncs);
    page.histogram(
        "log_fsync_seconds",
        "How long fdatasync of the log's files takes.",
        pages.process.sync_times(),
    );
    page.each_gauge("log_bytes", "Bytes of the entries that no snapshot has replaced yet.", |of| {
        of.status.log_bytes
    });
    page.family("log_disk_bytes", "gauge", "Size of the log's files, which all databases share.");
    let log = pages.process.settings.data_directory.as_ref().map(|data| data.join("log"));
    page.plain("log_disk_bytes", log.as_deref().and_then(usage::directory_bytes));
    page.gauge(
        "log_sync_pending_ms",
        "How long the log has been waiting for its oldest unfinished sync, in ms; 0 if there is none.",
        page.databases.first().map_or(0, |of| of.status.sync_pending_ms),
    );
    page.each_gauge("log_has_room", "0 while the disk is full and writes are refused.", |of| {
        u64::from(of.status.shortage.is_none())
    });
}

/// Writes a value for every database of the list, because a quarantined one is not open and has no other metrics.
fn quarantine(page: &mut Page<'_>, pages: &Pages) {
    let (process, name) = (&pages.process, "database_is_quarantined");
    page.family(
        name,
        "gauge",
        "1 while this node's copy of a database differs or is damaged, and is not served.",
    );
    let value = |group| u64::from(process.quarantined(group).is_some());
    page.plain(name, Some(value(GroupId::FIRST)));
    let published = process.home().published();
    let listed = published.view.databases().iter().filter(|(_, record)| !record.is_composite);
    page.labelled(
        name,
        "database",
        listed.map(|(name, record)| (name.to_string(), value(GroupId(record.group)))),
    );
}

/// Returns a value for each follower of which the leader knows one.
fn followers(of: &Measured<'_>, value: fn(&MemberStatus) -> Option<u64>) -> Vec<(Option<Label>, u64)> {
    let known = |member: &MemberStatus| Some((Some(("follower", member.id.to_string())), value(member)?));
    of.status.members.iter().filter_map(known).collect()
}

fn lane(page: &mut Page<'_>) {
    page.each_counter("lane_statements_total", "Statements and commits handed to the lane.", |of| {
        read(&of.database.lane.metrics.statements)
    });
    page.each_counter("lane_transactions_total", "Transactions proposed.", |of| {
        read(&of.database.lane.metrics.transactions)
    });
    page.each_counter("lane_entries_total", "Log entries proposed.", |of| {
        read(&of.database.lane.metrics.entries)
    });
    page.each_counter("lane_bytes_total", "Bytes proposed.", |of| read(&of.database.lane.metrics.bytes));
    page.each_counter("lane_openings_total", "Times that the lane has opened.", |of| {
        read(&of.database.lane.metrics.openings)
    });
    page.each_counter("lane_pool_runs_total", "Writes that were too long for the lane.", |of| {
        read(&of.database.lane.metrics.pool_runs)
    });
    page.each_counter("lane_refused_entries_total", "Entries that certainly took no effect.", |of| {
        read(&of.database.lane.metrics.refused_entries)
    });
    page.each_counter("lane_unknown_outcomes_total", "Entries whose fate had to be found out.", |of| {
        read(&of.database.lane.metrics.unknown_outcomes)
    });
    page.each_gauge("lane_entries_in_flight", "Entries proposed and not applied yet.", |of| {
        read(&of.database.commits.entries_in_flight)
    });
    page.each_gauge("lane_bytes_in_flight", "Bytes proposed and not applied yet.", |of| {
        read(&of.database.commits.bytes_in_flight)
    });
    page.each_histogram(
        "commit_seconds",
        "From an entry's proposal until a quorum has it and it is applied; on the leader.",
        |of| &of.database.commits.seconds,
    );
    page.each("keys_kept", "gauge", "Keys of applied transactions that are remembered.", |of| {
        let (members, clients) = of.database.shared.keys.lock().counts();
        [("members", members), ("clients", clients)]
            .map(|(kind, count)| (Some(("of", kind.to_owned())), count as u64))
    });
}

fn graph_and_queries(page: &mut Page<'_>, pages: &Pages) {
    page.each_gauge("graph_nodes", "Nodes.", |of| of.published.view.node_count());
    page.each_gauge("graph_relationships", "Relationships.", |of| of.published.view.relationship_count());
    page.each_counter(
        "graph_transactions_total",
        "Transactions applied over the life of the database.",
        |of| of.published.view.transaction_number(),
    );
    page.each("plan_cache_lookups_total", "counter", "Look-ups of plans by outcome.", |of| {
        let metrics = &of.database.plans.metrics;
        [
            ("hit_raw", metrics.hits_raw.sum()),
            ("hit_stripped", read(&metrics.hits_stripped)),
            ("miss", read(&metrics.misses)),
        ]
        .map(|(outcome, count)| (Some(("outcome", outcome.to_owned())), count))
    });
    page.each_counter("plan_compilations_total", "Times that Python was entered for a query.", |of| {
        read(&of.database.plans.metrics.compilations)
    });
    page.each_counter("plan_compile_errors_total", "Queries that do not compile.", |of| {
        read(&of.database.plans.metrics.compile_errors)
    });
    page.each_counter("plan_compile_us_total", "Microseconds spent waiting for compilations.", |of| {
        read(&of.database.plans.metrics.compile_us)
    });
    page.each_gauge("plan_cache_bytes", "Bytes of the plan cache.", |of| of.database.plans.bytes() as u64);
    page.each_gauge("plan_cache_entries", "Entries of the plan cache.", |of| {
        of.database.plans.entries() as u64
    });
    page.each_counter("plan_cache_evictions_total", "Entries dropped from the plan cache.", |of| {
        of.database.plans.evictions()
    });
    let process = &pages.process;
    page.gauge(
        "planner_queue_length",
        "Compilations that wait for the planner's thread.",
        process.planner.queue_length(),
    );
    page.gauge(
        "pool_threads_busy",
        "Threads of the pool that run a long statement.",
        POOL_THREADS_MAX.saturating_sub(process.pool.available_permits()) as u64,
    );
    page.gauge(
        "transactions_open",
        "Explicit transactions open.",
        process.transactions_open.load(Ordering::Relaxed) as u64,
    );
    page.gauge(
        "results_unsent_bytes",
        "Rows that are made and wait for their clients to read.",
        process.unsent_bytes.load(Ordering::Relaxed) as u64,
    );
    page.gauge(
        "results_waiting",
        "Statements that make no more rows until their clients read.",
        STREAMS_WAITING_MAX.saturating_sub(process.streams_waiting.available_permits()) as u64,
    );
}

fn clients(page: &mut Page<'_>, pages: &Pages) {
    let statements = &pages.statements;
    page.family(
        "statements_total",
        "counter",
        "Statements of clients that came to their end, by what they do.",
    );
    let kinds = [
        ("read", statements.sum(|shard| &shard.read)),
        ("write", statements.sum(|shard| &shard.write)),
        ("read_write", statements.sum(|shard| &shard.read_write)),
        ("schema", statements.sum(|shard| &shard.schema)),
    ];
    page.labelled("statements_total", "kind", kinds.map(|(kind, n)| (kind.to_owned(), n)));
    page.family(
        "statement_failures_total",
        "counter",
        "Failures that clients were told, by who is to do something.",
    );
    let classes = [
        ("client", statements.sum(|shard| &shard.client_errors)),
        ("transient", statements.sum(|shard| &shard.transient_errors)),
        ("database", statements.sum(|shard| &shard.database_errors)),
    ];
    page.labelled("statement_failures_total", "class", classes.map(|(class, n)| (class.to_owned(), n)));
    page.histogram(
        "statement_seconds",
        "Time that statements of clients take here, without waiting for slow readers.",
        statements.seconds(),
    );
    page.gauge(
        "statements_running",
        "Statements that have begun and not ended.",
        statements.sum(|shard| &shard.running),
    );
    page.counter("statement_rows_total", "Rows sent to clients.", statements.sum(|shard| &shard.rows));
    page.counter(
        "slow_statements_total",
        "Statements at or above log.slow_query_ms.",
        statements.sum(|shard| &shard.slow),
    );
    page.family("transactions_total", "counter", "Explicit transactions of clients, by how they ended.");
    let outcomes = [
        ("committed", statements.sum(|shard| &shard.committed)),
        ("rolled_back", statements.sum(|shard| &shard.rolled_back)),
        ("commit_failed", statements.sum(|shard| &shard.commit_failed)),
    ];
    page.labelled("transactions_total", "outcome", outcomes.map(|(outcome, n)| (outcome.to_owned(), n)));
    page.gauge("bolt_connections_open", "Bolt connections open.", read(&pages.process.connections.open));
    page.counter(
        "bolt_connections_accepted_total",
        "Bolt connections accepted.",
        read(&pages.process.connections.accepted),
    );
    page.counter(
        "bolt_connections_refused_total",
        "Bolt connections refused at the limit.",
        read(&pages.process.connections.refused),
    );
    page.counter(
        "bolt_connections_relayed_total",
        "Connections relayed here by other members.",
        read(&pages.process.connections.relayed_in),
    );
}

fn certificate(page: &mut Page<'_>, pages: &Pages) {
    page.family(
        "certificate_expires_seconds",
        "gauge",
        "Time until the certificate of this node expires; below 0 after that.",
    );
    if let Some(seconds) = pages.encryption.expires_in_s() {
        let _ = writeln!(page.text, "samyama_certificate_expires_seconds {seconds}");
    }
}

fn disk(page: &mut Page<'_>, pages: &Pages) {
    let disk = pages.process.settings.data_directory.as_deref().and_then(usage::file_system);
    page.family("disk_total_bytes", "gauge", "Size of the file system with the data directory.");
    page.plain("disk_total_bytes", disk.map(|disk| disk.total_bytes));
    page.family("disk_free_bytes", "gauge", "Free space of the file system with the data directory.");
    page.plain("disk_free_bytes", disk.map(|disk| disk.free_bytes));
}

/// Writes the metrics of the process, as far as the operating system provides them.
fn process(page: &mut Page<'_>, progress: &Progress, memory: &MemoryKeeper, started_percent: u64) {
    let of = usage::measure();
    page.gauge("process_resident_memory_bytes", "Memory of the process that is in RAM.", of.resident_bytes);
    page.gauge("process_open_fds", "Open files and sockets.", of.open_fds);
    page.family("process_cpu_seconds_total", "counter", "CPU time of the process.");
    let _ = writeln!(page.text, "samyama_process_cpu_seconds_total {}", seconds(of.cpu_us));
    page.gauge(
        "process_start_time_seconds",
        "When the node started, in seconds since 1970.",
        progress.started_at.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs()),
    );
    page.gauge(
        "start_percent",
        "How much of the present step of the start is done; 100 once the node runs.",
        started_percent,
    );
    let of = memory.figures();
    page.gauge("memory_limit_bytes", "The limit of memory that holds for this node.", of.bytes_max);
    page.gauge(
        "memory_used_bytes",
        "Memory that is used or promised, as the limit counts it.",
        of.used_bytes,
    );
    page.gauge(
        "memory_taken_bytes",
        "The part of it that statements, unread results and half-received messages have taken.",
        of.taken_bytes,
    );
    page.family("memory_refusals_total", "counter", "Times that memory was refused, by what wanted it.");
    let kinds = [("statements", of.refused), ("graph", of.growth_refused)];
    page.labelled("memory_refusals_total", "wanted_by", kinds.map(|(kind, count)| (kind.to_owned(), count)));
    page.counter("panics_total", "Panics: each is a bug of Samyama.", panics::count());
    page.family("build_info", "gauge", "1; the labels say what runs.");
    let _ = writeln!(page.text, "samyama_build_info{{version=\"{}\"}} 1", env!("CARGO_PKG_VERSION"));
}
