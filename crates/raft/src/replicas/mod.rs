//! The lifecycle of this node's replicas of all Raft groups but the system group (decision 0370).
//!
//! The catalog only defines the desired placement ([`DesiredState`]). The actual state of a node is on its
//! disk, and has only these transitions, regardless of the catalog:
//!
//! ```text
//! absent --a new group names this node as an initial member--> initial member --its first entry is durable--> member
//! absent or tombstone --placed here--> member, empty, until the group's leader adds it as a learner
//! member --the group's leader confirms that this node is not a member--> tombstone, files deleted
//! member --its fingerprint differs, or it fails to open or apply--> quarantined, files kept
//! quarantined --a majority removes it--> tombstone, files set aside
//! any --the database is dropped--> absent, files deleted
//! ```
//!
//! - [`records`]: the file with the state of each replica.
//! - [`tombstone`]: the state retained for a deleted replica, and how the leader confirms a removal.
//! - [`reconcile`]: the task that opens, closes and deletes replicas. It is the only owner of that file.
//! - [`loads`]: the replicas that are being opened, and which may overtake another.
//! - [`rebalance`]: the task that moves groups to their desired nodes.
//! - [`reports`]: replica status reports between nodes.
//! - [`compare`]: the task that compares fingerprints with other members.
//! - [`rebuild`]: when a quarantined replica is rebuilt, and what is kept of it.
//! - [`announce`]: how a catalog change reaches all nodes before it is acknowledged.
//! - [`decommission`]: how a node leaves the cluster without breaking a group's quorum.
//! - [`stopped`]: how a backup gets the files of a stopped replica.
//!
//! All of this is generic over the runtime, so the simulation runs it.

mod announce;
mod compare;
mod decommission;
mod loads;
mod rebalance;
mod rebuild;
mod reconcile;
mod reports;
mod stopped;
pub(crate) mod tombstone;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use parking_lot::Mutex;
use samyama_base::watch;

use crate::consensus::snapshots;
use crate::disk::Disk;
use crate::groups::Groups;
use crate::limits::LOG_CLOSE_TIMEOUT;
use crate::member::Member;
use crate::member::environment::MemberEnvironment;
use crate::replica_records::{Phase, ReplicaRecord};
use crate::runtime::{Runtime, offloaded};
use crate::types::InitialMembers;
use crate::{GroupId, MemberId, RaftStatus, StateMachine};

pub use self::reports::Reports;
pub use self::stopped::{StoppedCopy, replay, replay_entries};
pub use crate::messages::reports::{NodeReport, ReplicaReport, ReplicaStatus, SeedReport};

/// The file with the log of a replica that is kept for analysis.
pub(crate) const PRESERVED_ENTRIES: &str = "entries";
/// The pause between two rounds of each task while nothing changes.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// The pause between two rounds while a replica moves.
const BUSY_INTERVAL: Duration = Duration::from_millis(50);
/// How long another node may take to respond to one of these tasks.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The catalog, as applied on this node.
#[derive(Clone, Debug, Default)]
pub struct DesiredState {
    pub groups: BTreeMap<GroupId, DesiredGroup>,
    /// The highest group that was ever listed. A group up to this one that is not in `groups` was dropped.
    pub last_group: u32,
    /// The replicas of dropped groups that a promotion has given up on. Their nodes keep the files.
    pub abandoned: BTreeSet<(GroupId, MemberId)>,
}

/// One database of the catalog.
#[derive(Clone, Debug, Default)]
pub struct DesiredGroup {
    pub name: Arc<str>,
    /// Immutable. Empty if the group starts from a seed.
    pub initial_members: InitialMembers,
    /// Whether this node has the seed, which makes it the only initial member.
    pub has_seed: bool,
    pub is_stopped: bool,
    /// The nodes that should vote.
    pub primaries: Vec<MemberId>,
    /// The nodes that should have a non-voting replica.
    pub secondaries: Vec<MemberId>,
    /// The preferred leader. With None, leadership is not rebalanced.
    pub leader: Option<MemberId>,
}

impl DesiredGroup {
    /// Returns whether a node should have a replica.
    pub fn includes(&self, node: MemberId) -> bool {
        self.primaries.contains(&node) || self.secondaries.contains(&node)
    }
}

/// The layer on top of the replicas: the server, or a simulation. No function may block.
pub trait ReplicaHost<T: Runtime>: Send + Sync + 'static {
    /// Returns the desired state from the catalog. `cluster` is the status of the system group, whose members
    /// are those of the cluster.
    fn desired(&self, cluster: &RaftStatus) -> DesiredState;

    /// Returns a channel that signals catalog changes.
    fn changes(&self) -> watch::Receiver<u128>;

    /// Creates the state machine of a replica that is about to be opened. It is empty, or has the group's seed.
    /// `was_serving` is true at startup for a replica that was open when the node stopped.
    fn create(&self, group: GroupId, was_serving: bool) -> Box<dyn StateMachine>;

    /// Makes the opening of a replica fail soon.
    fn cancel_load(&self, _group: GroupId) {}

    /// Returns the error if a replica ran out of memory while it loaded or caught up.
    fn memory_error(&self, _group: GroupId) -> Option<String> {
        None
    }

    /// Returns false if a replica ran out of memory, and too little has been freed since.
    fn may_fit_now(&self, _group: GroupId) -> bool {
        true
    }

    fn is_above_limit(&self) -> bool {
        false
    }

    /// Called at startup if memory is short. Returns the open replicas that would free some if they were opened
    /// again, which then postpones their indexes.
    fn postpone_indexes(&self) -> Vec<GroupId> {
        Vec::new()
    }

    /// Lets clients use an open replica, because it has become a member of its group.
    fn serve(&self, group: GroupId, member: Member<T>);

    /// Returns whether a replica is read-only and has no write in progress.
    fn is_frozen(&self, _group: GroupId) -> bool {
        false
    }

    fn seeds(&self) -> SeedReport {
        SeedReport::default()
    }

    /// Stops serving a replica that is about to be closed.
    fn withdraw(&self, group: GroupId);

    /// Frees the state created by [`ReplicaHost::create`]. The replica is closed, or could not be opened.
    fn free(&self, group: GroupId);

    /// Forgets a freed replica that will not be opened again.
    fn forget(&self, _group: GroupId) {}
}

/// Creates and removes the directory with the snapshots of each group. All functions may block.
pub trait GroupDisks: Send + Sync + 'static {
    /// Opens the directory of a group. If it is new, its name is durable when this returns.
    fn open(&self, group: GroupId) -> io::Result<Arc<dyn Disk>>;

    /// Like [`GroupDisks::open`] for the directory of its history, if the state machine keeps one.
    fn open_history(&self, _group: GroupId) -> io::Result<Option<Arc<dyn Disk>>> {
        Ok(None)
    }

    /// Opens or creates a directory for a replica that is kept for analysis.
    fn open_preserved(&self, name: &str) -> io::Result<Arc<dyn Disk>>;
    /// Moves the files of a group into such a directory. Can be repeated.
    fn preserve(&self, group: GroupId, name: &str) -> io::Result<()>;
    /// Returns the names of these directories, if they have their copy of the log.
    fn preserved(&self) -> io::Result<Vec<String>>;
    /// Removes the directory of a group durably, if there is one.
    fn remove(&self, group: GroupId) -> io::Result<()>;
}

/// A handle to the replicas of one node. It is cheap to clone.
pub struct Replicas<T: Runtime>(Arc<ReplicaManager<T>>);

impl<T: Runtime> Clone for Replicas<T> {
    fn clone(&self) -> Self {
        Replicas(Arc::clone(&self.0))
    }
}

/// State shared by the replica management tasks.
struct ReplicaManager<T: Runtime> {
    /// This node's member of the system group.
    system: Member<T>,
    environment: MemberEnvironment,
    /// Routes the peer requests to the open replicas.
    router: Groups,
    disks: Arc<dyn GroupDisks>,
    host: Arc<dyn ReplicaHost<T>>,
    /// The members of the open replicas. Only the reconciler and its loads change this.
    open: Mutex<BTreeMap<GroupId, Member<T>>>,
    /// The state of each replica that this node has. Only the reconciler changes this.
    states: Mutex<BTreeMap<GroupId, ReplicaStatus>>,
    /// Pending requests for the reconciler.
    requests: Mutex<Requests>,
    /// Changes when there is a new request.
    requested: watch::Sender<()>,
    /// The latest replica report from each node.
    reports: Mutex<Arc<Reports>>,
    /// Why this node's replica of the system group must not be used, if it has diverged.
    system_divergence: OnceLock<Arc<str>>,
    /// Held while a thread writes the records or deletes files, so that a stop can wait for it.
    disk_io_lock: Arc<tokio::sync::Mutex<()>>,
    /// Whether the replicas found on disk at startup are open, or have failed to open.
    is_loaded: watch::Sender<bool>,
    is_stopping: AtomicBool,
    /// How often a replica was found damaged.
    quarantines: AtomicU64,
    suspects: Mutex<BTreeSet<GroupId>>,
    /// The last result of [`GroupDisks::preserved`].
    preserved: Mutex<Vec<String>>,
    /// Why the last attempt to set the files of a replica aside has failed.
    preserve_errors: Mutex<BTreeMap<GroupId, String>>,
}

#[derive(Default)]
struct Requests {
    /// Diverged replicas, each with the reason.
    quarantine: BTreeMap<GroupId, String>,
    /// Quarantined replicas that the operator has asked to rebuild.
    rebuild: BTreeSet<GroupId>,
    copies: Vec<stopped::CopyRequest>,
}

impl<T: Runtime> Replicas<T> {
    /// Starts the tasks that manage the replicas, on the current runtime. `system` must be open on
    /// `environment`, and `router` must serve the peer requests.
    pub fn start(
        system: Member<T>,
        environment: MemberEnvironment,
        router: Groups,
        disks: Arc<dyn GroupDisks>,
        host: Arc<dyn ReplicaHost<T>>,
    ) -> Self {
        let node = Arc::new(ReplicaManager {
            system,
            environment,
            router,
            disks,
            host,
            open: Mutex::default(),
            states: Mutex::default(),
            requests: Mutex::default(),
            requested: watch::Sender::new(()),
            reports: Mutex::default(),
            system_divergence: OnceLock::new(),
            disk_io_lock: Arc::default(),
            is_loaded: watch::Sender::new(false),
            is_stopping: AtomicBool::new(false),
            quarantines: AtomicU64::new(0),
            preserved: Mutex::default(),
            preserve_errors: Mutex::default(),
            suspects: Mutex::default(),
        });
        let weak = Arc::downgrade(&node);
        node.environment.reporter.get_or_init(|| Box::new(move || Some(weak.upgrade()?.local_report())));
        node.system.spawn(reconcile::run(Arc::clone(&node)));
        node.system.spawn(rebalance::run(Arc::clone(&node)));
        node.system.spawn(compare::run(Arc::clone(&node)));
        node.system.spawn(rebuild::run(Arc::clone(&node)));
        if let Some(ReplicaRecord { phase: Phase::Quarantined(reason), .. }) =
            node.environment.records.at_start.groups.get(&GroupId::SYSTEM)
        {
            node.quarantine(GroupId::SYSTEM, reason.clone());
        }
        Replicas(node)
    }

    /// Waits until the replicas found on disk at startup are open, or have failed to open.
    pub async fn loaded(&self) {
        // The sender is a field of `self`, so the wait cannot fail.
        let _ = self.0.is_loaded.subscribe().wait_for(|is_loaded| *is_loaded).await;
    }

    /// Returns this node's members of the open groups, without the system group.
    pub fn members(&self) -> Vec<Member<T>> {
        self.0.members()
    }

    /// Returns the state of this node's replica of a group, or None if it has none.
    pub fn state(&self, group: GroupId) -> Option<ReplicaStatus> {
        self.0.state(group)
    }

    /// Returns why this node's replica of a group must not be used, if it is quarantined.
    pub fn quarantined(&self, group: GroupId) -> Option<Arc<str>> {
        match self.state(group)? {
            ReplicaStatus::Quarantined(reason) => Some(reason),
            _ => None,
        }
    }

    /// Returns how often a replica was quarantined since the node started.
    pub fn quarantines(&self) -> u64 {
        self.0.quarantines.load(Ordering::Relaxed)
    }

    /// Returns the directories with the files of rebuilt replicas, as of a few seconds ago.
    pub fn preserved(&self) -> Vec<String> {
        self.0.preserved.lock().clone()
    }

    /// Returns why the files of a discarded replica cannot be set aside, if that keeps failing for any.
    pub fn preserve_error(&self) -> Option<String> {
        self.0.preserve_errors.lock().values().next().cloned()
    }

    /// Returns the replicas that should be scrubbed now, because they differ from another one. The system
    /// group also stands for the log.
    pub fn take_suspects(&self) -> BTreeSet<GroupId> {
        let mut suspects = std::mem::take(&mut *self.0.suspects.lock());
        suspects.extend(self.0.system.log().take_suspicion().then_some(GroupId::SYSTEM));
        suspects
    }

    /// Makes the replicas whose members have failed close now.
    pub fn reconcile_now(&self) {
        self.0.requested.send_replace(());
    }

    /// Returns the nodes' latest reports, which are about a second old.
    pub fn reports(&self) -> Arc<Reports> {
        Arc::clone(&self.0.reports.lock())
    }

    /// Discards a quarantined replica. It leaves its group, and is set aside once the group's leader has
    /// confirmed that. If it is still placed here, it is then recreated as an empty learner.
    ///
    /// # Errors
    /// When this node has no quarantined replica of the group.
    pub fn rebuild(&self, group: GroupId) -> io::Result<()> {
        if group == GroupId::SYSTEM {
            return Err(io::Error::other(
                "this database stores the users and the membership: replace the node with `samyama cluster \
                 replace`",
            ));
        }
        if self.quarantined(group).is_none() {
            return Err(io::Error::other("this node has no quarantined replica of it"));
        }
        self.0.requests.lock().rebuild.insert(group);
        self.0.requested.send_replace(());
        Ok(())
    }

    /// Stops the members of all groups but the system group, and opens no more. The tasks end with the system group's member.
    pub async fn shutdown(&self) {
        self.0.is_stopping.store(true, Ordering::Release);
        join_all(self.members().iter().map(Member::shutdown)).await;
        drop(T::Rt::timeout(LOG_CLOSE_TIMEOUT, Arc::clone(&self.0.disk_io_lock).lock_owned()).await);
    }
}

impl<T: Runtime> ReplicaManager<T> {
    fn id(&self) -> MemberId {
        self.system.inner.id
    }

    fn members(&self) -> Vec<Member<T>> {
        self.open.lock().values().cloned().collect()
    }

    fn state(&self, group: GroupId) -> Option<ReplicaStatus> {
        if group != GroupId::SYSTEM {
            return self.states.lock().get(&group).cloned();
        }
        Some(self.system_divergence.get().cloned().map_or(ReplicaStatus::Online, ReplicaStatus::Quarantined))
    }

    /// Runs work on the data directory on another thread, unless the node stops.
    async fn run_disk_io<R: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<R> + Send + 'static,
    ) -> io::Result<R> {
        let guard = Arc::clone(&self.disk_io_lock).lock_owned().await;
        if self.is_stopping.load(Ordering::Acquire) {
            return Err(io::Error::other("the node is stopping"));
        }
        offloaded::<T, _>(move || (work(), guard).0).await?
    }

    /// Returns the size of the snapshot and the log of a closed replica. Opening it reports any I/O error.
    async fn stored_bytes(&self, group: GroupId) -> u64 {
        let disks = Arc::clone(&self.disks);
        let snapshot_bytes = self.run_disk_io(move || snapshots::newest_bytes(&*disks.open(group)?)).await;
        snapshot_bytes.unwrap_or(0) + self.environment.log.closed_bytes(group)
    }

    fn desired(&self) -> DesiredState {
        self.host.desired(&self.system.status())
    }

    /// Returns the desired state with every change that was acknowledged before this call, or None if the
    /// system group has no leader. A node that is isolated, or has just started, must not move replicas
    /// according to a stale placement.
    async fn latest_desired(&self) -> Option<DesiredState> {
        self.system.read_index(RESPONSE_TIMEOUT).await.ok()?;
        Some(self.desired())
    }
}
