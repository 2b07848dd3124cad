//! The replica host of a simulated process: its view of the catalog, state machines, and directories.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_base::watch;
use samyama_raft::disk::Disk;
use samyama_raft::replicas::{DesiredState, GroupDisks, ReplicaHost};
use samyama_raft::{GroupId, Member, RaftStatus, StateMachine};

use super::Moves;
use super::checksum::Checksum;
use crate::platform::disk::Drive;
use crate::platform::process::SimProcess;
use crate::platform::runtime::Simulated;
use crate::platform::time::sleep;

/// How often the host polls for a new catalog version.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub struct Host {
    process: Arc<SimProcess>,
    moves: Arc<Moves>,
    changes: watch::Sender<u128>,
    /// For each open replica: whether a test has made it diverge.
    is_diverged: Mutex<BTreeMap<GroupId, Arc<AtomicBool>>>,
    /// Whether each replica is still being served.
    served: Mutex<BTreeMap<GroupId, Arc<AtomicBool>>>,
}

impl Host {
    /// `system` is the node's member of the system group.
    pub fn start(process: &Arc<SimProcess>, moves: &Arc<Moves>, system: &Member<Simulated>) -> Arc<Host> {
        let (changes, is_diverged, served) = (watch::Sender::new(0), Mutex::default(), Mutex::default());
        let host = Arc::new(Host {
            process: Arc::clone(process),
            moves: Arc::clone(moves),
            changes,
            is_diverged,
            served,
        });
        let (handle, applied) = (Arc::clone(&host), system.applied());
        process.spawn(Box::pin(async move {
            loop {
                let version = u128::from(handle.moves.catalogs.at(*applied.borrow()).0);
                handle.changes.send_if_modified(|before| std::mem::replace(before, version) != version);
                sleep(POLL_INTERVAL).await;
            }
        }));
        host
    }

    /// Makes an open replica diverge, starting with its next entry.
    pub fn corrupt(&self, group: GroupId) {
        self.is_diverged.lock().get(&group).inspect(|is_diverged| is_diverged.store(true, Ordering::Relaxed));
    }
}

impl ReplicaHost<Simulated> for Host {
    fn desired(&self, cluster: &RaftStatus) -> DesiredState {
        self.moves.catalogs.at(cluster.applied_index).1.desired(cluster)
    }

    fn changes(&self) -> watch::Receiver<u128> {
        self.changes.subscribe()
    }

    fn create(&self, group: GroupId, _: bool) -> Box<dyn StateMachine> {
        self.process.world.trace(|| format!("node {}: opens group {group}", self.process.node));
        let is_diverged = Arc::<AtomicBool>::default();
        self.is_diverged.lock().insert(group, Arc::clone(&is_diverged));
        Box::new(Checksum::new(group, Arc::clone(&self.process), Arc::clone(&self.moves), is_diverged))
    }

    /// Ends the process if the member fails while clients can use it, as a real server would.
    fn serve(&self, group: GroupId, member: Member<Simulated>) {
        let (process, is_served, fatal) =
            (Arc::clone(&self.process), Arc::new(AtomicBool::new(true)), member.fatal());
        process.world.trace(|| format!("node {}: serves group {group}", process.node));
        self.served.lock().insert(group, Arc::clone(&is_served));
        self.process.spawn(Box::pin(async move {
            let reason = fatal.await;
            if is_served.load(Ordering::Relaxed) {
                process.fail(&reason);
            }
        }));
    }

    fn withdraw(&self, group: GroupId) {
        self.process.world.trace(|| format!("node {}: closes group {group}", self.process.node));
        self.served.lock().remove(&group).inspect(|is_served| is_served.store(false, Ordering::Relaxed));
    }

    fn free(&self, group: GroupId) {
        self.is_diverged.lock().remove(&group);
    }
}

/// Returns a group's snapshot directory.
pub fn directory(drive: &Arc<Drive>, group: GroupId, process: Option<&Arc<SimProcess>>) -> Arc<dyn Disk> {
    drive.directory(format!("snapshots-{group}").leak(), process)
}

impl GroupDisks for Host {
    fn open(&self, group: GroupId) -> io::Result<Arc<dyn Disk>> {
        Ok(directory(&self.process.drive, group, Some(&self.process)))
    }

    /// Simulated directories cannot be renamed, so only the reason and the log are kept.
    fn preserve(&self, _: GroupId, _: &str) -> io::Result<()> {
        self.process.world.count("replicas rebuilt");
        Ok(())
    }

    fn open_preserved(&self, name: &str) -> io::Result<Arc<dyn Disk>> {
        Ok(self.process.drive.directory(format!("quarantine-{name}").leak(), Some(&self.process)))
    }

    fn preserved(&self) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn remove(&self, group: GroupId) -> io::Result<()> {
        self.process.world.trace(|| format!("node {}: deletes group {group}", self.process.node));
        self.process.world.count("replicas deleted");
        let directory = GroupDisks::open(self, group)?;
        directory.list()?.iter().try_for_each(|name| directory.remove(name))?;
        directory.sync_directory()
    }
}
