//! The other groups of each node, in runs in which the checked database does not belong to the system group.
//! All groups share the log, the network and the heartbeats of their nodes. The background groups are lightly
//! loaded: each leader writes periodically, and the state is a chain of checksums, which must be the same on
//! all nodes and across restarts.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft_rt::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use parking_lot::Mutex;
use samyama_raft::{
    Applied, CommittedEntry, GroupId, LogIndex, Member, MemberEnvironment, NodeConfig, SnapshotSource,
    StagedState, StateMachine,
};

use crate::platform::process::SimProcess;
use crate::platform::runtime::{Simulated, sleep};
use crate::replicas::checksum::{Saved, decode};
use crate::replicas::host::directory;

const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(2);
/// The lowest id of the additional groups.
const FURTHER_FROM: u32 = 100;

/// The checksum after each entry, as the first node has computed it.
pub type Links = Arc<Mutex<BTreeMap<(GroupId, LogIndex), u32>>>;

/// The state machine of these groups.
struct Chain {
    group: GroupId,
    process: Arc<SimProcess>,
    links: Links,
    last: u32,
}

/// Opens the system group of a node, and `further` more.
pub async fn open(
    process: &Arc<SimProcess>,
    links: &Links,
    config: &NodeConfig,
    first: MemberEnvironment,
    further: u32,
) -> io::Result<Vec<Member<Simulated>>> {
    let of_group = |id| {
        let snapshots = directory(&process.drive, GroupId(id), Some(process));
        (GroupId(id), first.of_group(Some(snapshots), true))
    };
    let others: Vec<_> = (FURTHER_FROM..FURTHER_FROM + further).map(of_group).collect();
    let mut members = Vec::new();
    for (group, environment) in [(GroupId::SYSTEM, first)].into_iter().chain(others) {
        let chain = Chain { group, process: Arc::clone(process), links: Arc::clone(links), last: 0 };
        members.push(Member::open(config.clone(), group, Box::new(chain), environment).await?);
    }
    Ok(members)
}

impl StateMachine for Chain {
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied> {
        for CommittedEntry { index, payload, .. } in &entries {
            self.last = crc32c::crc32c_append(self.last, payload);
            let known = *self.links.lock().entry((self.group, *index)).or_insert(self.last);
            if known != self.last || payload.iter().any(|byte| *byte != self.group.0 as u8) {
                self.process
                    .world
                    .find(format!("node {} differs in group {} at {index}", self.process.node, self.group));
            }
        }
        entries.iter().map(|_| Applied::Done).collect()
    }

    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        Box::new(Saved(self.last))
    }

    fn decode_snapshot(&self) -> fn(&mut dyn Read) -> io::Result<StagedState> {
        decode
    }

    fn install(&mut self, staged: StagedState, _: Option<LogIndex>) {
        if let Ok(last) = staged.downcast::<u32>() {
            self.last = *last;
        }
    }
}

/// Writes into a group whenever this node leads it. The payload identifies the group.
pub async fn write_on(member: Member<Simulated>, process: Arc<SimProcess>) {
    loop {
        sleep(process.world.delay(Duration::from_millis(30))).await;
        if member.current_leader() == Some(process.node) {
            let payload = Bytes::from(vec![member.group().0 as u8; process.world.between(1, 300) as usize]);
            // It does not matter whether the write succeeds.
            drop(SimRuntime::timeout(PROPOSAL_TIMEOUT, member.propose(payload)).await);
            process.world.count("writes to other groups");
        }
    }
}
