//! The file `REPLICAS`, which stores the durable state of each replica of a node (`docs/format/identity.md`).

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{envelope, open_envelope, to_borsh};

use crate::disk::{Disk, Disks, write_atomically};
use crate::identity::{has_log, lost_log_error};
use crate::log::LogId;
use crate::{GroupId, Leadership};

const NAME: &str = "REPLICAS";
const MAGIC: &[u8; 8] = b"SAMYREPL";
const VERSION: u16 = 2;

/// The lifecycle state of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) enum Phase {
    /// The node is an initial member of the group, and may write the first entry of its log. No replica
    /// returns to this phase.
    InitialMember,
    /// The node has a replica. It is empty until the leader has added it.
    #[default]
    Member,
    /// The replica is gone. Any files left by a crash are deleted.
    Removed,
    /// The replica has diverged, for the given reason. Its files are kept, and it is not opened.
    Quarantined(String),
    /// The replica was quarantined for the given reason, and has left its group. Its files are being set aside.
    Discarded(String),
    /// The replica has committed entries that its leader has lost. It is quarantined until an operator decides.
    SoleCopy,
    /// Like `Member`, but its database is stopped or it has failed. It opens last, so that it cannot take the memory
    /// of a replica that was serving.
    Closed,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct ReplicaRecord {
    pub(super) phase: Phase,
    /// The tombstone of the group's last deleted replica on this node.
    pub(super) tombstone: Option<Tombstone>,
}

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(super) struct ReplicaRecords {
    /// The highest group for which the node has decided whether it is an initial member. That is decided once.
    pub(super) last_group: u32,
    pub(super) groups: BTreeMap<GroupId, ReplicaRecord>,
}

impl ReplicaRecords {
    pub(super) fn write(&self, disk: &dyn Disk) -> io::Result<()> {
        write_atomically(disk, NAME, &encode(self))
    }
}

/// The file, with its content at startup.
#[derive(Clone)]
pub(crate) struct RecordFile {
    /// None for an in-memory node.
    disk: Option<Arc<dyn Disk>>,
    pub(super) at_start: ReplicaRecords,
}

impl RecordFile {
    pub(crate) fn in_memory() -> Self {
        RecordFile { disk: None, at_start: ReplicaRecords { last_group: 0, groups: BTreeMap::new() } }
    }

    /// Reads the file. Creates it if the node has no log yet.
    ///
    /// # Errors
    /// When it is corrupt or lost, or cannot be written.
    pub(crate) fn load(disks: &Disks) -> io::Result<Self> {
        let mut file = RecordFile { disk: Some(Arc::clone(&disks.root)), ..Self::in_memory() };
        let rejection = |message| {
            let reason = format!(
                "{}: {message}. It stores the votes of deleted replicas: replace the node, or use `samyama log \
                 salvage` if it is the only one",
                disks.root.describe(NAME)
            );
            io::Error::new(io::ErrorKind::InvalidData, reason)
        };
        if disks.root.list()?.iter().any(|name| name == NAME) {
            file.at_start = decode(&disks.root.read(NAME)?).ok_or_else(|| rejection("corrupt"))?;
            // The node has learned of these groups from a log.
            if file.at_start.last_group > 0 && !has_log(disks)? {
                return Err(lost_log_error(disks));
            }
        } else if has_log(disks)? {
            return Err(rejection("missing"));
        } else {
            file.write(&file.at_start)?;
        }
        Ok(file)
    }

    /// Replaces the content of the file durably. This blocks the thread.
    pub(super) fn write(&self, records: &ReplicaRecords) -> io::Result<()> {
        self.disk.as_ref().map_or(Ok(()), |disk| records.write(&**disk))
    }
}

fn encode(records: &ReplicaRecords) -> Vec<u8> {
    envelope(MAGIC, VERSION, &to_borsh(records))
}

fn decode(bytes: &[u8]) -> Option<ReplicaRecords> {
    borsh::from_slice(open_envelope(MAGIC, VERSION, bytes).ok()?).ok()
}

/// The state retained from a deleted replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) struct Tombstone {
    /// The next replica accepts no earlier leader or candidate.
    pub(super) vote: Leadership,
    /// A committed entry at or after the one that removed the replica.
    pub(super) removed_by: LogId,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Leadership;
    use crate::log::LogId;

    #[test]
    fn records_round_trip_and_corruption_is_detected() {
        let leader = Leadership { term: 7, node: 2 };
        let tombstone = Some(Tombstone { vote: leader, removed_by: LogId { leader, index: 40 } });
        let phases =
            [Phase::InitialMember, Phase::Member, Phase::Removed, Phase::Quarantined("differs".into())];
        let record = |(group, phase)| {
            (GroupId(group), ReplicaRecord { phase, tombstone: tombstone.filter(|_| group > 1) })
        };
        let records = ReplicaRecords { last_group: 9, groups: (1..).zip(phases).map(record).collect() };
        let encoded = encode(&records);
        assert_eq!(decode(&encoded), Some(records));
        for at in 0..encoded.len() {
            let mut corrupt = encoded.clone();
            corrupt[at] ^= 4;
            assert_eq!((decode(&corrupt), decode(&encoded[..at])), (None, None));
        }
    }
}
