//! One database on one node: the log with the graph as its state machine, the writer, the plan cache and the
//! read indexes. Node-wide state is in `node/mod.rs`.

pub mod archive_progress;
pub(crate) mod bookmark;
pub mod historical_graphs;
mod memory_usage;
pub mod view_age;

use std::any::Any;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_config::Config;
use samyama_memory::MemoryPool;
use samyama_raft::{GroupId, Leadership, LogIndex, ReadError};
use samyama_replica::catalog::{DatabaseRecord, NO_GROUP};
use samyama_replica::consensus::Consensus;
use samyama_replica::consensus::commit_metrics::{CommitMetrics, MeteredLog};
use samyama_replica::host::Boxed;
use samyama_replica::read_index::ReadIndexBatcher;
use samyama_replica::state::{Published, ReplicaState};
use samyama_replica::submit::key_allocator::KeyAllocator;
use samyama_replica::writer::{JobResponse, LockSettings, ProposalLog, WriterHandle, WriterLimits};
use tokio::sync::Notify;

use self::archive_progress::ArchiveProgress;
use self::historical_graphs::HistoricalGraphs;
use self::memory_usage::MemoryUsageCache;
use crate::compile::plan_cache::PlanCache;
use crate::compile::planner::Planner;
use crate::limits::RETAINED_BYTES_MAX;

/// The identifiers of a database. See [`Database`] for the fields.
pub struct DatabaseId<'a> {
    pub name: &'a str,
    pub group: GroupId,
    pub uuid: Arc<str>,
}

/// The state shared by a database's sessions on this node.
pub struct Database {
    pub name: Arc<str>,
    /// The Raft group that replicates the database.
    pub group: GroupId,
    /// The id of the database, which is part of every element id.
    pub uuid: Arc<str>,
    /// Identifies the database in bookmarks and forwarded requests. Unique even if the name is reused.
    pub bookmark_prefix: Arc<str>,
    pub raft: Consensus,
    pub replica: Arc<ReplicaState>,
    pub writer: WriterHandle,
    pub plans: PlanCache,
    pub commits: Arc<CommitMetrics>,
    /// Allocates keys for forwarded writes.
    pub forward_keys: Arc<KeyAllocator>,
    pub archived: ArchiveProgress,
    pub(crate) historical_graphs: HistoricalGraphs,
    pub(crate) memory_usage: MemoryUsageCache,
    /// See [`crate::run::relay::leader_state`]. A task owns it until that leadership ends.
    pub(crate) leader_state: Mutex<Option<(Leadership, Weak<dyn Any + Send + Sync>)>>,
    /// Makes that task drop it early.
    pub(crate) leader_state_evicted: Arc<Notify>,
    read_batcher: ReadIndexBatcher,
    /// The last read index, and when it was requested.
    last_read_index: Mutex<Option<(LogIndex, Instant)>>,
    /// How long a read waits for a read index.
    read_timeout: Duration,
}

/// Returns an identifier, such as `films/3`, that distinguishes databases that reuse a name.
pub fn bookmark_prefix(name: &str, group: GroupId) -> Arc<str> {
    format!("{name}/{group}").into()
}

impl Database {
    /// Creates the database on the current runtime, which becomes the serving runtime.
    pub fn new(
        DatabaseId { name, group, uuid }: DatabaseId<'_>,
        raft: Consensus,
        replica: Arc<ReplicaState>,
        planner: Planner,
        config: &Config,
        memory: &MemoryPool,
    ) -> Arc<Self> {
        let retained_bytes_max = memory.thresholds.cache.min(RETAINED_BYTES_MAX) as usize;
        let commits = Arc::new(CommitMetrics::default());
        let log = Arc::new(MeteredLog::new(raft.clone(), Arc::clone(&commits)));
        let composite = if group == NO_GROUP { name } else { "" };
        let plans = PlanCache::new(
            planner,
            config.limits.plan_cache_bytes_max.min(memory.thresholds.cache as usize),
            composite,
        );
        let timeout = |ms| (ms > 0).then(|| Duration::from_millis(ms));
        let limits = WriterLimits {
            locks: LockSettings {
                lock_timeout: timeout(config.limits.lock_timeout_ms),
                idle_in_transaction_timeout: timeout(config.limits.idle_in_transaction_timeout_ms),
                update_lock_window: Duration::from_millis(config.limits.update_lock_window_ms),
                read_set_entries_max: config.limits.read_set_entries_max,
                validation_log_bytes_max: config
                    .limits
                    .validation_log_bytes_max
                    .min((2 * memory.thresholds.cache) as usize),
            },
            uncommitted_bytes_max: config.limits.uncommitted_bytes_max,
            entity_id_min: config.storage.entity_id_min,
            retained_bytes_max,
            commit_timeout: Duration::from_millis(config.limits.commit_timeout_ms),
        };
        Arc::new(Self {
            name: name.into(),
            group,
            uuid,
            bookmark_prefix: bookmark_prefix(name, group),
            writer: WriterHandle::start(log, Arc::clone(&replica), limits),
            plans,
            commits,
            forward_keys: KeyAllocator::new(config.node.id, Arc::clone(&replica)),
            archived: ArchiveProgress::default(),
            historical_graphs: HistoricalGraphs::default(),
            memory_usage: MemoryUsageCache::default(),
            leader_state: Mutex::default(),
            leader_state_evicted: Arc::default(),
            last_read_index: Mutex::default(),
            read_batcher: ReadIndexBatcher::start(
                Arc::clone(replica.host()),
                read_index(raft.clone(), Arc::clone(&replica)),
            ),
            read_timeout: Duration::from_millis(config.reads.timeout_ms),
            raft,
            replica,
        })
    }

    pub fn is_composite(&self) -> bool {
        self.group == NO_GROUP
    }

    /// Returns whether this is the database in the catalog record, rather than an earlier one with the same
    /// name.
    pub fn is(&self, record: &DatabaseRecord) -> bool {
        if record.is_composite() { *self.uuid == *record.uuid } else { self.group == record.group }
    }

    /// Returns whether this node considers itself the leader and has applied all earlier leaders' commits.
    pub fn has_applied_all_as_leader(&self) -> bool {
        self.raft
            .ready()
            .borrow()
            .is_some_and(|(leadership, _)| self.raft.current_leader() == Some(leadership.node))
    }

    /// Like [`Database::read_index`], but returns None if it would have to contact another member.
    pub fn read_index_now(&self) -> Option<LogIndex> {
        if !self.raft.can_read_locally() {
            return None;
        }
        let newest = self.replica.with_published(|published| published.index);
        // A non-voter may have applied more than this node.
        (newest >= self.raft.commit_index_sent()).then_some(newest)
    }

    /// Returns a locally applied log index that covers every write acknowledged before this call. Waits a
    /// bounded time for a leader, because an election is much faster than a client retry.
    pub async fn read_index(&self) -> Result<LogIndex, ReadError> {
        self.read_index_within(self.read_timeout).await
    }

    /// Waits until this node has applied everything that was acknowledged before this call, for example the
    /// creation of a user on another node. Returns false on timeout.
    pub async fn catch_up(&self, timeout: Duration) -> bool {
        if self.read_index_now().is_some() {
            return true;
        }
        match tokio::time::timeout(timeout, self.read_index()).await {
            Ok(Ok(index)) => self.replica.wait_for(index, timeout).await,
            _ => false,
        }
    }

    /// Returns the log index at which the writer's result is valid, or None if this node may have been deposed before the job ran.
    pub async fn confirm(
        &self,
        &JobResponse { is_leader_confirmed, index, leader, .. }: &JobResponse,
    ) -> Result<Option<LogIndex>, ReadError> {
        if is_leader_confirmed {
            return Ok(Some(index));
        }
        let index = self.read_index().await?;
        Ok(self.replica.is_led_by(leader).then_some(index))
    }

    /// Like [`Database::read_index`], but with a custom timeout.
    pub async fn read_index_within(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        if let Some(index) = self.read_index_now() {
            return Ok(index);
        }
        let requested_at = Instant::now();
        let index = self.read_batcher.read_index(timeout).await?;
        let mut last = self.last_read_index.lock();
        if last.is_none_or(|(_, before)| before < requested_at) {
            *last = Some((index, requested_at));
        }
        Ok(index)
    }

    /// Waits until a committed index is applied locally. Returns false on timeout.
    ///
    /// The leader briefly delays announcing its latest commit. A read index request makes it do so
    /// immediately.
    pub async fn wait_for_bookmark(&self, index: LogIndex, timeout: Duration) -> bool {
        let mut applied = std::pin::pin!(self.replica.wait_for(index, timeout));
        tokio::select! {
            biased;
            is_applied = &mut applied => is_applied,
            _ = self.read_batcher.read_index(timeout) => applied.await,
        }
    }

    /// Returns the last read index and its age, if it was requested at or after `since`. It covers every
    /// write acknowledged before then.
    pub fn read_index_since(&self, since: Instant) -> Option<(LogIndex, Duration)> {
        if let Some(index) = self.read_index_now() {
            return Some((index, Duration::ZERO));
        }
        let (index, requested_at) = (*self.last_read_index.lock())?;
        (requested_at >= since).then(|| (index, requested_at.elapsed()))
    }

    pub fn published(&self) -> Arc<Published> {
        self.replica.published()
    }

    pub fn schema_fingerprint(&self) -> u128 {
        self.replica.with_published(|published| published.view.schema_fingerprint())
    }
}

/// Returns the function that requests a read index. A closed database applies nothing more, so its reads time
/// out immediately.
fn read_index(
    raft: Consensus,
    replica: Arc<ReplicaState>,
) -> impl Fn(Duration) -> Boxed<Result<LogIndex, ReadError>> {
    move |timeout| {
        let (request, replica) = (raft.read_index(timeout), Arc::clone(&replica));
        Box::pin(async move {
            tokio::select! {
                biased;
                _ = replica.closed() => Err(ReadError::Timeout),
                response = request => response,
            }
        })
    }
}
