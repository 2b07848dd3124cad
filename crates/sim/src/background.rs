//! Background groups, for runs in which the database under test is not in the system group. All groups share
//! the log, the network and the heartbeats of their nodes. The background groups are lightly loaded: each
//! leader writes periodically, and the state is a chain of checksums, which must be the same on all nodes and
//! across restarts.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use samyama_raft::{
    Applied, CommittedEntry, GroupId, LogIndex, Member, MemberEnvironment, NodeConfig, SnapshotSource,
    StagedState, StateMachine,
};

use crate::platform::process::SimProcess;
use crate::platform::runtime::Simulated;
use crate::platform::time::{self, sleep};
use crate::replicas::checksum::{ChecksumSnapshot, decode};
use crate::replicas::host::directory;

const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(2);
/// The lowest id of the additional groups.
const FIRST_EXTRA_GROUP: u32 = 100;

/// The checksum after each entry, as computed by the first node to apply it.
pub type Checksums = Arc<Mutex<BTreeMap<(GroupId, LogIndex), u32>>>;

/// The state machine of these groups.
struct ChecksumChain {
    group: GroupId,
    process: Arc<SimProcess>,
    checksums: Checksums,
    last: u32,
}

/// Opens the system group of a node, and `extra` more.
pub async fn open(
    process: &Arc<SimProcess>,
    checksums: &Checksums,
    config: &NodeConfig,
    system: MemberEnvironment,
    extra: u32,
) -> io::Result<Vec<Member<Simulated>>> {
    let for_group = |id| {
        let snapshots = directory(&process.drive, GroupId(id), Some(process));
        (GroupId(id), system.for_group(Some(snapshots), true))
    };
    let others: Vec<_> = (FIRST_EXTRA_GROUP..FIRST_EXTRA_GROUP + extra).map(for_group).collect();
    let mut members = Vec::new();
    for (group, environment) in [(GroupId::SYSTEM, system)].into_iter().chain(others) {
        let chain =
            ChecksumChain { group, process: Arc::clone(process), checksums: Arc::clone(checksums), last: 0 };
        members.push(Member::open(config.clone(), group, Box::new(chain), environment).await?);
    }
    Ok(members)
}

impl StateMachine for ChecksumChain {
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied> {
        for CommittedEntry { index, payload, .. } in &entries {
            self.last = crc32c::crc32c_append(self.last, payload);
            let known = *self.checksums.lock().entry((self.group, *index)).or_insert(self.last);
            if known != self.last || payload.iter().any(|byte| *byte != self.group.0 as u8) {
                self.process.world.report_violation(format!(
                    "node {} differs in group {} at {index}",
                    self.process.node, self.group
                ));
            }
        }
        entries.iter().map(|_| Applied::Done).collect()
    }

    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        Box::new(ChecksumSnapshot(self.last))
    }

    fn check_snapshot(&self) -> fn(&mut dyn Read) -> io::Result<StagedState> {
        decode
    }

    fn install(&mut self, staged: StagedState, _: Option<LogIndex>) {
        if let Ok(last) = staged.downcast::<u32>() {
            self.last = *last;
        }
    }
}

/// Writes into a group whenever this node leads it. The payload identifies the group.
pub async fn write_periodically(member: Member<Simulated>, process: Arc<SimProcess>) {
    loop {
        sleep(process.world.delay(Duration::from_millis(30))).await;
        if member.current_leader() == Some(process.node) {
            let payload =
                Bytes::from(vec![member.group().0 as u8; process.world.random_range(1, 300) as usize]);
            // The outcome is ignored.
            drop(time::timeout(PROPOSAL_TIMEOUT, member.propose(payload)).await);
            process.world.count("writes to other groups");
        }
    }
}
