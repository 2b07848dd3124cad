//! Opens replicas in the background, so that a large one does not delay the management of the others.
//!
//! Loads compete for memory, so they run one at a time. Only a clearly smaller replica may overtake one.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use tokio::sync::oneshot::{self, error::TryRecvError};
use tracing::Instrument;

use super::{DesiredState, ReplicaHost, ReplicaManager};
use crate::GroupId;
use crate::member::Member;
use crate::replica_records::{Phase, ReplicaRecord};
use crate::runtime::Runtime;
use crate::types::InitialMembers;

/// A replica overtakes another one whose files are this many times as large.
const OVERTAKE_RATIO: u64 = 2;
/// Most loads end within this time, and so need no further round of the reconciler.
const FOREGROUND_TIME: Duration = Duration::from_millis(100);

/// The loads in progress. Dropping it cancels them.
pub(super) struct Loads<T: Runtime>(BTreeMap<GroupId, RunningLoad<T>>);

struct RunningLoad<T: Runtime> {
    stored_bytes: u64,
    is_cancelled: bool,
    result: oneshot::Receiver<io::Result<Member<T>>>,
}

impl<T: Runtime> Loads<T> {
    pub(super) fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn contains(&self, group: GroupId) -> bool {
        self.0.contains_key(&group)
    }

    pub(super) fn may_overtake(&self, stored_bytes: u64) -> bool {
        self.0.values().all(|load| stored_bytes < load.stored_bytes / OVERTAKE_RATIO)
    }

    /// Runs `open` in a task, which wakes the reconciler when it ends. Returns its result if that comes quickly.
    pub(super) async fn start(
        &mut self,
        node: Arc<ReplicaManager<T>>,
        (group, stored_bytes): (GroupId, u64),
        open: impl Future<Output = io::Result<Member<T>>> + Send + 'static,
    ) -> Option<io::Result<Member<T>>> {
        let (mut sender, mut result) = oneshot::channel();
        let task = async move {
            tokio::select! {
                biased;
                () = sender.closed() => {}
                opened = open => drop(sender.send(opened)),
            }
            node.requested.send_replace(());
        };
        drop(T::Rt::spawn(task.in_current_span()));
        let early = T::Rt::timeout(FOREGROUND_TIME, &mut result).await.ok();
        if early.is_none() {
            self.0.insert(group, RunningLoad { stored_bytes, is_cancelled: false, result });
        }
        early.map(|received| received.map_err(io::Error::other)?)
    }

    /// Cancels the loads of the databases that were stopped or dropped.
    pub(super) fn cancel_unwanted(&mut self, host: &dyn ReplicaHost<T>, desired: &DesiredState) {
        for (group, load) in &mut self.0 {
            if desired.groups.get(group).is_none_or(|database| database.is_stopped) {
                load.is_cancelled = true;
                host.cancel_load(*group);
            }
        }
    }

    /// Removes the loads that have ended. Returns their results, and whether they were cancelled.
    pub(super) fn take_finished(&mut self) -> Vec<(GroupId, io::Result<Member<T>>, bool)> {
        let mut finished = Vec::new();
        self.0.retain(|group, load| match load.result.try_recv() {
            Err(TryRecvError::Empty) => true,
            received => {
                finished.push((*group, received.map_err(io::Error::other).flatten(), load.is_cancelled));
                false
            }
        });
        finished
    }
}

impl<T: Runtime> ReplicaManager<T> {
    /// Loads a replica, and routes peer requests to it.
    pub(super) async fn open_member(
        self: Arc<Self>,
        group: GroupId,
        record: ReplicaRecord,
        initial_members: InitialMembers,
    ) -> io::Result<Member<T>> {
        let disks = Arc::clone(&self.disks);
        let (snapshots, history) =
            self.run_disk_io(move || Ok((disks.open(group)?, disks.open_history(group)?))).await?;
        let was_serving = !*self.is_loaded.borrow() && record.phase != Phase::Closed;
        let machine = self.host.create(group, was_serving);
        let mut config = self.system.inner.config.clone();
        let is_listed = initial_members.contains_key(&config.node_id);
        let is_initial_member = record.phase == Phase::InitialMember && (is_listed || machine.is_seeded());
        // `members` also has this node's current address, which may differ from the one among the initial
        // members.
        let local = config.members.remove_entry(&config.node_id);
        config.members = local.into_iter().collect();
        config.joins = None;
        let mut environment =
            self.environment.for_group(Some(snapshots), is_initial_member).with_history(history);
        environment.initial_members = (is_initial_member && is_listed).then_some(initial_members);
        environment.removed_by = record.tombstone.map(|tombstone| tombstone.removed_by);
        environment.is_node_loaded = Some(self.is_loaded.subscribe());
        let member = Member::open(config, group, machine, environment).await?;
        self.open.lock().insert(group, member.clone());
        self.router.add(&member);
        Ok(member)
    }

    /// Reverses [`ReplicaManager::open_member`].
    pub(super) async fn close_member(&self, group: GroupId, member: Member<T>) {
        self.router.remove(group);
        self.open.lock().remove(&group);
        member.shutdown().await;
    }
}
