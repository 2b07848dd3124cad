//! Recomputes the fingerprints of the graphs and reads all files, so that corruption is found while it can still
//! be repaired (`docs/architecture/verification.md`).

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_base::panics;
use samyama_base::ticks::TimeSlice;
use samyama_raft::GroupId;
use samyama_raft::disk::is_no_space;
use samyama_replica::host::{Host, Tokio};
use samyama_session::database::Database;
use samyama_session::node::NodeContext;
use tokio::sync::oneshot;

/// The background scrub sleeps this many times as long as it works, so it takes 2 % of a core.
const PAUSE_RATIO: u32 = 49;
const SUSPECT_INTERVAL: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// It stops pausing once its view of a graph pins this fraction of the free memory.
const PINNED_DIVISOR: u64 = 4;

pub struct Scrubber {
    node_context: Arc<NodeContext>,
    /// The number of problems found since the node started.
    pub problems: AtomicU64,
    /// When the last background pass ended, or else when the node started.
    pub completed_at: Mutex<Instant>,
    /// The result of the last scrub of the log, which cannot be repaired in place.
    pub log_corruption: Mutex<Option<String>>,
    /// Serializes the scrubs that operators request.
    on_demand: Arc<tokio::sync::Mutex<()>>,
}

async fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (sender, result) = oneshot::channel();
    Tokio.spawn_background(Box::new(move || drop(sender.send(panics::contained(work)))));
    result.await.ok()?.ok()
}

impl Scrubber {
    /// Starts the background passes, unless `interval` is zero.
    pub fn start(node_context: Arc<NodeContext>, interval: Duration) -> Arc<Self> {
        let (problems, log_corruption, on_demand) = Default::default();
        let scrubber = Arc::new(Self {
            node_context,
            problems,
            completed_at: Mutex::new(Instant::now()),
            log_corruption,
            on_demand,
        });
        tokio::spawn(Arc::clone(&scrubber).scrub_suspects());
        if !interval.is_zero() {
            tokio::spawn(Arc::clone(&scrubber).run(interval));
        }
        scrubber
    }

    async fn run(self: Arc<Self>, interval: Duration) {
        loop {
            tokio::time::sleep(interval).await;
            let scrubber = Arc::clone(&self);
            in_background(move || scrubber.paced_pass()).await;
        }
    }

    async fn scrub_suspects(self: Arc<Self>) {
        loop {
            tokio::time::sleep(SUSPECT_INTERVAL).await;
            let suspects =
                self.node_context.replicas().map(|replicas| replicas.take_suspects()).unwrap_or_default();
            for database in self.node_context.databases() {
                if suspects.contains(&database.group) || database.replica.history.take_suspicion() {
                    Arc::clone(&self).scrub_now(database).await;
                }
            }
        }
    }

    fn paced_pass(&self) {
        let (mut slice, mut resumed_at) = (TimeSlice::start(), Instant::now());
        for database in self.node_context.databases() {
            self.scrub(&database, &mut || {
                if slice.is_over() && !self.node_context.lifecycle.is_draining() {
                    std::thread::sleep(PAUSE_MAX.min(PAUSE_RATIO * resumed_at.elapsed()));
                    (slice, resumed_at) = (TimeSlice::start(), Instant::now());
                }
            });
        }
        *self.completed_at.lock() = Instant::now();
    }

    /// Scrubs a replica at full speed, and returns its problems. Returns None if that could not be done.
    pub async fn scrub_now(self: Arc<Self>, database: Arc<Database>) -> Option<Vec<String>> {
        // Plans contain literals, and have no checksum.
        database.plans.invalidate();
        let guard = Arc::clone(&self.on_demand).lock_owned().await;
        in_background(move || (self.scrub(&database, &mut || ()), guard).0).await?
    }

    /// Starts to repair what it finds. The log that all databases share is scrubbed with `system`.
    fn scrub(&self, database: &Database, pace: &mut dyn FnMut()) -> Option<Vec<String>> {
        let mut problems = Vec::from_iter(self.scrub_graph(database, pace)?.err());
        let keys = database.replica.keys.lock().clone();
        let verified = keys.verify().and(database.replica.history.scrub_buffer());
        problems.extend(verified.err().map(|error| error.to_string()));
        if let Some(member) = database.raft.member() {
            if let Some(reason) = problems.first() {
                member.report_corruption(reason.clone());
                self.node_context.replicas().inspect(|replicas| replicas.reconcile_now());
            }
            let mut errors = database.replica.history.scrub(pace);
            errors.extend(member.scrub_snapshot(pace).err());
            if database.group == GroupId::SYSTEM {
                let error = member.scrub_shared_files(pace).err();
                if !error.as_ref().is_some_and(is_no_space) {
                    self.record_log_corruption(error.as_ref());
                }
                errors.extend(error);
            }
            // Running out of file descriptors says nothing about the files.
            problems.extend(errors.iter().filter(|error| !is_no_space(error)).map(ToString::to_string));
            if problems.is_empty() && !errors.is_empty() {
                return None;
            }
        }
        for problem in &problems {
            tracing::error!(database = %database.name, "the scrub found a problem: {problem}");
            self.problems.fetch_add(1, Ordering::Relaxed);
        }
        Some(problems)
    }

    fn record_log_corruption(&self, error: Option<&io::Error>) {
        *self.log_corruption.lock() = error.map(ToString::to_string);
        if error.is_some() {
            let databases = self.node_context.databases();
            let members = databases.iter().filter_map(|database| database.raft.member());
            members.for_each(|member| member.report_corrupt_log());
        }
    }

    /// Returns None if there is no graph at the moment.
    fn scrub_graph(&self, database: &Database, pace: &mut dyn FnMut()) -> Option<Result<(), String>> {
        let replica = &database.replica;
        let is_loaded =
            || replica.with_published(|current| !current.is_closed && !current.view.is_schema_only());
        let (published, allocated_bytes) = (replica.published(), replica.allocated_bytes());
        if published.is_closed || published.view.is_schema_only() {
            return None;
        }
        let mut pace = || {
            let free_bytes = self.node_context.memory.headroom().max(0).cast_unsigned();
            if replica.allocated_bytes() - allocated_bytes <= free_bytes / PINNED_DIVISOR && is_loaded() {
                pace();
            }
        };
        let scrubbed = panics::contained(|| published.view.scrub(&mut pace))
            .unwrap_or_else(|id| Err(format!("see {id}")));
        if scrubbed.is_ok() && database.group == GroupId::SYSTEM {
            self.node_context.shared_catalog().refresh(&published.view);
        }
        Some(scrubbed.map_err(|reason| format!("its graph is corrupt in memory: {reason}")))
    }
}
