//! The file `GENERATIONS`, with which members detect a disk that was restored from an older copy.
//!
//! A node increments its generation while its log is written, and announces it once it is durable. A peer can know
//! a higher generation than the node itself only if the node's disk went backwards. There is one counter for each
//! peer, which rests until that peer has compared it, so a rolled-back node cannot count past what it has lost.

use std::collections::BTreeMap;
use std::io;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{envelope, to_borsh};

use crate::MemberId;
use crate::disk::{Disk, SECTOR_BYTES, read_value, replace_small_file};

const NAME: &str = "GENERATIONS";
const MAGIC: &[u8; 8] = b"SAMYGENS";
const VERSION: u16 = 1;

#[derive(Clone, Copy, Default, PartialEq, BorshSerialize, BorshDeserialize)]
pub(crate) struct PeerGenerations {
    /// The generation that this node announces to the peer.
    pub own: u64,
    /// The highest one that the peer has announced.
    pub seen: u64,
}

pub(super) type Generations = BTreeMap<MemberId, PeerGenerations>;

/// Also makes the file durable, in case [`store`] was interrupted.
pub(super) fn load(disk: &dyn Disk) -> io::Result<Generations> {
    let decoded = read_value::<(Generations, Vec<u8>)>(disk, NAME, MAGIC, VERSION)?;
    let (generations, _padding) = decoded.ok_or_else(|| {
        let reason = format!("{}: corrupt. Replace the node (samyama cluster replace)", disk.describe(NAME));
        io::Error::new(io::ErrorKind::InvalidData, reason)
    })?;
    if !generations.is_empty() {
        disk.open(NAME)?.sync_data()?;
        disk.sync_directory()?;
    }
    Ok(generations)
}

pub(super) fn store(disk: &dyn Disk, generations: &Generations) -> io::Result<()> {
    let encode =
        |padding_bytes| envelope(MAGIC, VERSION, &to_borsh(&(generations, vec![0_u8; padding_bytes])));
    replace_small_file(disk, NAME, &encode(SECTOR_BYTES.saturating_sub(encode(0).len())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::crash_model::synced_only;
    use crate::disk::memory_fs::{Image, MemoryFs};

    #[test]
    fn what_a_restart_has_read_survives_a_power_loss() -> io::Result<()> {
        let memory_fs = MemoryFs::default();
        // The second write is in place.
        for own in 1..=2 {
            store(&*memory_fs.disk("data"), &[(2, PeerGenerations { own, seen: 0 })].into())?;
            memory_fs.set_capacity(Some(memory_fs.used()));
        }
        for killed_at in 0..memory_fs.call_count() {
            let restarted = MemoryFs::from_calls(&memory_fs.calls()[..killed_at]);
            let announced = load(&*restarted.disk("data"))?;
            let rebooted = MemoryFs::from_image(synced_only(&Image::default(), &restarted.calls()));
            assert!(load(&*rebooted.disk("data"))? == announced, "killed at call {killed_at}");
        }
        Ok(())
    }

    #[test]
    fn generations_advance_on_a_full_disk() -> io::Result<()> {
        let memory_fs = MemoryFs::default();
        let disk = memory_fs.disk("data");
        for own in 1..=3 {
            store(&*disk, &(1..=own).map(|node| (node, PeerGenerations { own, seen: 0 })).collect())?;
            assert_eq!(load(&*disk)?[&own].own, own);
            memory_fs.set_capacity(Some(memory_fs.used()));
        }
        Ok(())
    }
}
