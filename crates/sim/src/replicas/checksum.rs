//! The state machine for rebalancing runs: a checksum of the whole log, including each entry's leader.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use samyama_raft::{
    Applied, CommittedEntry, Fingerprints, GroupId, LogIndex, SnapshotSource, StagedState, StateMachine,
};

use super::Moves;
use crate::platform::process::SimProcess;

pub struct Checksum {
    group: GroupId,
    process: Arc<SimProcess>,
    moves: Arc<Moves>,
    value: u32,
    /// The fingerprint after each entry that this replica has applied.
    fingerprints: Arc<Mutex<BTreeMap<LogIndex, u128>>>,
    /// Whether a test has made this replica diverge.
    is_diverged: Arc<AtomicBool>,
}

impl Checksum {
    pub fn new(
        group: GroupId,
        process: Arc<SimProcess>,
        moves: Arc<Moves>,
        is_diverged: Arc<AtomicBool>,
    ) -> Self {
        Checksum { group, process, moves, value: 0, fingerprints: Arc::default(), is_diverged }
    }

    /// Checks that every replica has had the same value at this index.
    fn check(&self, index: LogIndex) {
        let Checksum { group, process, value, .. } = self;
        if !process.is_terminating()
            && *self.moves.checksums.lock().entry((*group, index)).or_insert(*value) != *value
        {
            process.world.report_violation(format!(
                "node {} has a different history of group {group} at {index}",
                process.node
            ));
        }
        let fingerprint = u128::from(*value) + u128::from(self.is_diverged.load(Ordering::Relaxed));
        self.fingerprints.lock().insert(index, fingerprint);
    }
}

/// The value in a snapshot.
pub struct ChecksumSnapshot(pub u32);

impl SnapshotSource for ChecksumSnapshot {
    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&self.0.to_le_bytes())
    }
}

/// Decodes a [`ChecksumSnapshot`] as a `u32`.
pub fn decode(input: &mut dyn Read) -> io::Result<StagedState> {
    let mut bytes = [0; 4];
    input.read_exact(&mut bytes)?;
    Ok(Box::new(u32::from_le_bytes(bytes)))
}

impl StateMachine for Checksum {
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied> {
        for CommittedEntry { index, leader, payload } in &entries {
            // Each initial member writes the first entry under its own id.
            let leader = if *index == 0 { [0; 2] } else { [leader.term, leader.node] };
            self.value = crc32c::crc32c_append(self.value, leader.map(u64::to_le_bytes).as_flattened());
            self.value = crc32c::crc32c_append(self.value, payload);
            self.check(*index);
        }
        entries.iter().map(|_| Applied::Done).collect()
    }

    fn fingerprints(&self) -> Option<Fingerprints> {
        let fingerprints = Arc::clone(&self.fingerprints);
        Some(Box::new(move |index| fingerprints.lock().get(&index).copied()))
    }

    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        Box::new(ChecksumSnapshot(self.value))
    }

    fn check_snapshot(&self) -> fn(&mut dyn Read) -> io::Result<StagedState> {
        decode
    }

    fn install(&mut self, staged: StagedState, last: Option<LogIndex>) {
        if let (Ok(value), Some(last)) = (staged.downcast::<u32>(), last) {
            self.value = *value;
            self.check(last);
        }
    }
}
