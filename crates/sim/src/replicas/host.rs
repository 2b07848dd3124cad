//! The replica host of a simulated process: the list as that node sees it, state machines, and directories.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_base::watch;
use samyama_raft::disk::Disk;
use samyama_raft::replicas::{GroupDisks, ReplicaHost, Wanted};
use samyama_raft::{GroupId, Member, RaftStatus, StateMachine};

use super::Moves;
use super::checksum::Checksum;
use crate::platform::disk::Drive;
use crate::platform::process::SimProcess;
use crate::platform::runtime::{Simulated, sleep};

/// How often the host checks whether the node has applied a new version of the list.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub struct Host {
    process: Arc<SimProcess>,
    moves: Arc<Moves>,
    changes: watch::Sender<u128>,
    /// For each open replica: whether a test has made it diverge.
    differs: Mutex<BTreeMap<GroupId, Arc<AtomicBool>>>,
    /// For each replica that clients can use: whether they still can.
    served: Mutex<BTreeMap<GroupId, Arc<AtomicBool>>>,
}

impl Host {
    /// `first` is the node's member of the system group.
    pub fn start(process: &Arc<SimProcess>, moves: &Arc<Moves>, first: &Member<Simulated>) -> Arc<Host> {
        let (changes, differs, served) = (watch::Sender::new(0), Mutex::default(), Mutex::default());
        let host = Arc::new(Host {
            process: Arc::clone(process),
            moves: Arc::clone(moves),
            changes,
            differs,
            served,
        });
        let (own, applied) = (Arc::clone(&host), first.applied());
        process.adopt(Box::pin(async move {
            loop {
                let version = u128::from(own.moves.lists.at(*applied.borrow()).0);
                own.changes.send_if_modified(|before| std::mem::replace(before, version) != version);
                sleep(POLL_INTERVAL).await;
            }
        }));
        host
    }

    /// Makes an open replica diverge, starting with its next entry.
    pub fn corrupt(&self, group: GroupId) {
        self.differs.lock().get(&group).inspect(|differs| differs.store(true, Ordering::Relaxed));
    }
}

impl ReplicaHost<Simulated> for Host {
    fn wanted(&self, cluster: &RaftStatus) -> Wanted {
        self.moves.lists.at(cluster.applied_index).1.wanted(cluster)
    }

    fn changes(&self) -> watch::Receiver<u128> {
        self.changes.subscribe()
    }

    fn create(&self, group: GroupId) -> Box<dyn StateMachine> {
        self.process.world.note(|| format!("node {}: opens group {group}", self.process.node));
        let differs = Arc::<AtomicBool>::default();
        self.differs.lock().insert(group, Arc::clone(&differs));
        Box::new(Checksum::new(group, Arc::clone(&self.process), Arc::clone(&self.moves), differs))
    }

    /// Ends the process if the member fails while clients can use it, as a real server would.
    fn serve(&self, group: GroupId, member: Member<Simulated>) {
        let (process, is_served, fatal) =
            (Arc::clone(&self.process), Arc::new(AtomicBool::new(true)), member.fatal());
        process.world.note(|| format!("node {}: serves group {group}", process.node));
        self.served.lock().insert(group, Arc::clone(&is_served));
        self.process.adopt(Box::pin(async move {
            let why = fatal.await;
            if is_served.load(Ordering::Relaxed) {
                process.fail(&why);
            }
        }));
    }

    fn withdraw(&self, group: GroupId) {
        self.process.world.note(|| format!("node {}: closes group {group}", self.process.node));
        self.served.lock().remove(&group).inspect(|is_served| is_served.store(false, Ordering::Relaxed));
    }

    fn free(&self, group: GroupId) {
        self.differs.lock().remove(&group);
    }
}

/// Returns the folder with the snapshots of a group.
pub fn directory(drive: &Arc<Drive>, group: GroupId, process: Option<&Arc<SimProcess>>) -> Arc<dyn Disk> {
    drive.directory(format!("snapshots-{group}").leak(), process)
}

impl GroupDisks for Host {
    fn open(&self, group: GroupId) -> io::Result<Arc<dyn Disk>> {
        Ok(directory(&self.process.drive, group, Some(&self.process)))
    }

    fn remove(&self, group: GroupId) -> io::Result<()> {
        self.process.world.note(|| format!("node {}: deletes group {group}", self.process.node));
        self.process.world.count("replicas deleted");
        let directory = GroupDisks::open(self, group)?;
        directory.list()?.iter().try_for_each(|name| directory.remove(name))?;
        directory.sync_directory()
    }
}
