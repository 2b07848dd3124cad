//! The file `REPLICAS`, which has the durable state of each replica of a node (`docs/format/identity.md`).

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed, open_sealed, sealed};

use crate::disk::{Disk, Disks, read_whole, write_atomically};
use crate::identity::has_log;
use crate::log::LogId;
use crate::{GroupId, Leadership};

const NAME: &str = "REPLICAS";
const MAGIC: &[u8; 8] = b"SAMYREPL";
const VERSION: u16 = 1;

/// Where a replica is in its life cycle.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    /// The node is a first member of the group, and may write the first entry of its log. No replica returns to this phase.
    InitialMember,
    /// The node has a replica. It is empty until the leader has added it.
    #[default]
    Member,
    /// The replica is gone. Files that a crash has left of it are deleted.
    Removed,
    /// The replica differs from the others, as the text explains. Its files are kept, and it is not opened.
    Quarantined(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ReplicaRecord {
    pub(super) phase: Phase,
    /// What the last deleted replica of the group has left behind on this node.
    pub(super) tombstone: Option<Tombstone>,
}

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ReplicaRecords {
    /// The highest group for which the node has decided whether it is an initial member. That is decided once. None if the
    /// directory is older than this file.
    pub(super) last_group: Option<u32>,
    pub(super) groups: BTreeMap<GroupId, ReplicaRecord>,
}

/// The file, with what it contained when the node started.
#[derive(Clone)]
pub(crate) struct RecordFile {
    /// None if nothing is kept on disk.
    disk: Option<Arc<dyn Disk>>,
    pub(super) at_start: ReplicaRecords,
}

impl RecordFile {
    pub(crate) fn in_memory() -> Self {
        RecordFile { disk: None, at_start: ReplicaRecords { last_group: Some(0), groups: BTreeMap::new() } }
    }

    /// Reads the file. Creates it if the node has no log yet.
    ///
    /// # Errors
    /// When it is damaged, or cannot be written.
    pub(crate) fn load(disks: &Disks) -> io::Result<Self> {
        let mut file = RecordFile { disk: Some(Arc::clone(&disks.root)), ..Self::in_memory() };
        if disks.root.list()?.iter().any(|name| name == NAME) {
            file.at_start = decode(&read_whole(&*disks.root, NAME)?).ok_or_else(|| {
                let why = format!(
                    "{}: damaged, or of a later version. It has the votes of deleted replicas: replace the node, or use \
                     `samyama log salvage` if it is the only one",
                    disks.root.describe(NAME)
                );
                io::Error::new(io::ErrorKind::InvalidData, why)
            })?;
        } else if has_log(disks)? {
            file.at_start.last_group = None;
        } else {
            file.write(&file.at_start)?;
        }
        Ok(file)
    }

    /// Replaces the content of the file durably. This blocks the thread.
    pub(super) fn write(&self, records: &ReplicaRecords) -> io::Result<()> {
        self.disk.as_ref().map_or(Ok(()), |disk| write_atomically(&**disk, NAME, &encode(records)))
    }
}

fn encode(records: &ReplicaRecords) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_u32(records.last_group.unwrap_or(0));
    for (group, ReplicaRecord { phase, tombstone }) in &records.groups {
        out.put_u32(group.0);
        match phase {
            Phase::InitialMember => out.put_u8(0),
            Phase::Member => out.put_u8(1),
            Phase::Removed => out.put_u8(2),
            Phase::Quarantined(why) => {
                out.put_u8(3);
                out.put_text32(why);
            }
        }
        out.put_u8(u8::from(tombstone.is_some()));
        tombstone.iter().for_each(|tombstone| tombstone.put(&mut out));
    }
    sealed(MAGIC, VERSION, &out)
}

fn decode(bytes: &[u8]) -> Option<ReplicaRecords> {
    let input = &mut open_sealed(MAGIC, VERSION, bytes).ok()?;
    let mut records = ReplicaRecords { last_group: Some(input.take_u32().ok()?), groups: BTreeMap::new() };
    while !input.is_empty() {
        records.groups.insert(GroupId(input.take_u32().ok()?), take_record(input).ok()?);
    }
    Some(records)
}

fn take_record(input: &mut &[u8]) -> Result<ReplicaRecord, FormatError> {
    let phase = match input.take_u8()? {
        0 => Phase::InitialMember,
        1 => Phase::Member,
        2 => Phase::Removed,
        3 => Phase::Quarantined(input.take_text32()?.to_owned()),
        phase => return malformed(format!("a replica in the unknown phase {phase}")),
    };
    let tombstone = if input.take_u8()? == 0 { None } else { Some(Tombstone::take(input)?) };
    Ok(ReplicaRecord { phase, tombstone })
}

/// What a deleted replica leaves behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    fn what_is_written_is_read_and_every_damage_is_noticed() {
        let leader = Leadership { term: 7, node: 2 };
        let tombstone = Some(Tombstone { vote: leader, removed_by: LogId { leader, index: 40 } });
        let phases =
            [Phase::InitialMember, Phase::Member, Phase::Removed, Phase::Quarantined("differs".into())];
        let record = |(group, phase)| {
            (GroupId(group), ReplicaRecord { phase, tombstone: tombstone.filter(|_| group > 1) })
        };
        let records = ReplicaRecords { last_group: Some(9), groups: (1..).zip(phases).map(record).collect() };
        let whole = encode(&records);
        assert_eq!(decode(&whole), Some(records));
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 4;
            assert_eq!((decode(&damaged), decode(&whole[..at])), (None, None));
        }
    }
}
