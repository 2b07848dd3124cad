//! One database on one node: the log with the graph as its state machine, the lane, the plan cache and the
//! read points. What the databases of a node share is in `process.rs`.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_exec::ServerServices;
use samyama_graph::DatabaseRecord;
use samyama_raft::{GroupId, Leadership, LogIndex, ReadError};

use crate::commits::{CommitMetrics, Measured};
use crate::config::Config;
use crate::consensus::Consensus;
use crate::forward::KeyRing;
use crate::host::Boxed;
use crate::lane::{Bounds, LaneHandle};
use crate::plan_cache::PlanCache;
use crate::planner::Planner;
use crate::reads::ReadGate;
use crate::shared::{Published, Shared};

/// Stands in the place of a Raft group for composite databases, which have none. Every node has each of them open, with
/// an empty graph in memory.
pub const NO_GROUP: GroupId = GroupId(u32::MAX);

/// Everything that the sessions of a database share on this node.
pub struct Database {
    /// The name under which clients know the database.
    pub name: Arc<str>,
    /// The Raft group that keeps the log of the database.
    pub group: GroupId,
    /// The id of the database, which is part of every element id.
    pub uuid: Arc<str>,
    /// The name of the database in bookmarks and relayed requests. A later database with the same name has another one.
    pub mark: Arc<str>,
    pub raft: Consensus,
    pub shared: Arc<Shared>,
    pub lane: LaneHandle,
    pub plans: PlanCache,
    pub commits: Arc<CommitMetrics>,
    pub services: Arc<dyn ServerServices>,
    /// Draws the keys of writes that this node relays to the leader.
    pub relay_keys: Arc<KeyRing>,
    gate: ReadGate,
    /// The last read point, and when it was asked for.
    last_point: Mutex<Option<(LogIndex, Instant)>>,
    /// How long a read waits for a read point.
    read_timeout: Duration,
}

/// Returns the text that tells a database from earlier and later ones with the same name, such as `films/3`.
pub fn mark(name: &str, group: GroupId) -> Arc<str> {
    if group == GroupId::FIRST { name.into() } else { format!("{name}/{group}").into() }
}

impl Database {
    /// Puts the parts together on the current runtime, which becomes the serving runtime.
    pub fn new(
        (name, group, uuid): (&str, GroupId, Arc<str>),
        raft: Consensus,
        shared: Arc<Shared>,
        planner: Planner,
        config: &Config,
        services: Arc<dyn ServerServices>,
    ) -> Arc<Self> {
        let commits = Arc::new(CommitMetrics::default());
        let log = Arc::new(Measured::new(raft.clone(), Arc::clone(&commits)));
        let composite = if group == NO_GROUP { name } else { "" };
        let plans = PlanCache::new(planner, config.limits.plan_cache_bytes_max, composite);
        plans.define_procedures(config.defined.as_slice().into());
        let bounds = Bounds {
            uncommitted_bytes_max: config.limits.uncommitted_bytes_max,
            commit_timeout: Duration::from_millis(config.limits.commit_timeout_ms),
        };
        Arc::new(Self {
            name: name.into(),
            group,
            uuid,
            mark: mark(name, group),
            lane: LaneHandle::start(log, Arc::clone(&shared), bounds),
            plans,
            commits,
            services,
            relay_keys: KeyRing::new(config.node.id, Arc::clone(&shared)),
            last_point: Mutex::default(),
            gate: ReadGate::start(Arc::clone(shared.host()), read_index(raft.clone(), Arc::clone(&shared))),
            read_timeout: Duration::from_millis(config.reads.timeout_ms),
            raft,
            shared,
        })
    }

    /// Returns whether the database only joins others, and has no graph of its own.
    pub fn is_composite(&self) -> bool {
        self.group == NO_GROUP
    }

    /// Returns whether this is the database that the list describes, and not an earlier one with its name.
    pub fn is(&self, record: &DatabaseRecord) -> bool {
        if record.is_composite { *self.uuid == *record.uuid } else { self.group.0 == record.group }
    }

    /// Returns what [`Database::read_point`] would, if no other member has to be asked for it. Otherwise
    /// returns None.
    pub fn read_point_now(&self) -> Option<LogIndex> {
        if !self.raft.decides_alone() {
            return None;
        }
        let newest = self.shared.with_published(|published| published.index);
        // A node without a vote may have applied more than this one.
        (newest >= self.raft.committed_elsewhere()).then_some(newest)
    }

    /// Returns a read point: a log index that is at or after every write acknowledged before this call, and
    /// that is applied here. Waits for a limited time while nobody leads, because an election is much faster
    /// than a client that is refused and has to try again.
    pub async fn read_point(&self) -> Result<LogIndex, ReadError> {
        self.read_point_within(self.read_timeout).await
    }

    /// Waits until this node has applied everything that was acknowledged before this call, for example the creation of
    /// a user on another node. Returns false if that could not be found out in time, or if nothing can be new.
    pub async fn catch_up(&self, timeout: Duration) -> bool {
        if self.read_point_now().is_some() {
            return false;
        }
        match tokio::time::timeout(timeout, self.read_point()).await {
            Ok(Ok(point)) => self.shared.wait_for(point, timeout).await,
            _ => false,
        }
    }

    /// Confirms that the result of a write which has changed nothing was computed on the newest graph, and returns the log
    /// index on which it rests. Returns None if another leadership has begun, so that the write has to run again.
    pub async fn confirm(&self, leader: Leadership) -> Result<Option<LogIndex>, ReadError> {
        let index = self.read_point().await?;
        Ok(self.shared.is_led_by(leader).then_some(index))
    }

    /// Like [`Database::read_point`], but with another time limit.
    pub async fn read_point_within(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        if let Some(point) = self.read_point_now() {
            return Ok(point);
        }
        let asked_at = Instant::now();
        let point = self.gate.read_point(timeout).await?;
        let mut last = self.last_point.lock();
        if last.is_none_or(|(_, before)| before < asked_at) {
            *last = Some((point, asked_at));
        }
        Ok(point)
    }

    /// Waits until this node has applied an index that is committed. Returns false if that takes too long.
    ///
    /// The leader holds back the news of its last commit for a moment. The question for a read point makes it tell at once.
    pub async fn wait_for_bookmark(&self, index: LogIndex, timeout: Duration) -> bool {
        let mut applied = std::pin::pin!(self.shared.wait_for(index, timeout));
        tokio::select! {
            biased;
            is_applied = &mut applied => is_applied,
            _ = self.gate.read_point(timeout) => applied.await,
        }
    }

    /// Returns the last read point if it was asked for at `since` or later, and how long ago that was. Every write
    /// that was acknowledged before then is at or before this index.
    pub fn point_since(&self, since: Instant) -> Option<(LogIndex, Duration)> {
        if let Some(point) = self.read_point_now() {
            return Some((point, Duration::ZERO));
        }
        let (point, asked_at) = (*self.last_point.lock())?;
        (asked_at >= since).then(|| (point, asked_at.elapsed()))
    }

    pub fn published(&self) -> Arc<Published> {
        self.shared.published()
    }
}

/// Returns the function that asks for a read index. A closed database applies nothing more, so its reads time out at once.
fn read_index(
    raft: Consensus,
    shared: Arc<Shared>,
) -> impl Fn(Duration) -> Boxed<Result<LogIndex, ReadError>> {
    move |timeout| {
        let (asking, shared) = (raft.read_index(timeout), Arc::clone(&shared));
        Box::pin(async move {
            tokio::select! {
                biased;
                () = shared.closed() => Err(ReadError::Timeout),
                answer = asking => answer,
            }
        })
    }
}
