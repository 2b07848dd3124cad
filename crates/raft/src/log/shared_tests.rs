//! Tests that a mostly idle group does not pin other groups' segments, and that old entries are read from
//! disk.
#![allow(clippy::unwrap_used)]

use bytes::Bytes;

use super::*;
use crate::disk::crash_model::synced_only;
use crate::disk::memory_fs::{Image, MemoryFs};
use crate::{GroupId, Leadership};

const OPTIONS: LogOptions =
    LogOptions { segment_bytes: 16 << 10, is_elastic: false, sync: true, memory_bytes_max: 2_000 };
const OTHER: GroupId = GroupId(7);

struct Logs {
    memory_fs: MemoryFs,
    node: NodeLog,
    writer: WriterLoop,
    first: Log,
    other: Log,
}

impl Logs {
    fn new() -> Logs {
        Self::with_options(OPTIONS)
    }

    fn with_options(options: LogOptions) -> Logs {
        let memory_fs = MemoryFs::default();
        let (node, writer, _) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
        let [first, other] = [GroupId::SYSTEM, OTHER].map(|group| node.group(group).unwrap());
        Logs { memory_fs, node, writer, first, other }
    }

    fn append(&mut self, group: GroupId, count: u64, len: usize) {
        let log = if group == OTHER { &self.other } else { &self.first };
        for _ in 0..count {
            let index = log.bounds().1.map_or(0, |last| last.index + 1);
            let id = LogId { leader: Leadership { term: 0, node: 0 }, index };
            let payload = Bytes::from(vec![index as u8 + 1; len]);
            log.append(vec![LogEntry { id, kind: EntryKind::Normal, payload }], FlushCallback::new(|_| {}))
                .unwrap();
            while self.writer.step() == WriteProgress::Wrote {}
        }
    }

    /// Fills this many segments with entries of the system group, then purges them.
    fn fill(&mut self, segments: u64) {
        self.append(GroupId::SYSTEM, segments * 30, 500);
        self.first.purge(self.first.bounds().1.unwrap()).unwrap();
        while self.writer.step() == WriteProgress::Wrote {}
    }

    fn segments(&self) -> usize {
        self.memory_fs.live().names().iter().filter(|(_, name)| name.ends_with(".wal")).count()
    }
}

#[test]
fn a_small_idle_group_is_rewritten_and_pins_no_segments() {
    let mut logs = Logs::new();
    logs.append(OTHER, 5, 100);
    let written = logs.other.read(0..9, usize::MAX).unwrap();
    logs.fill(12);
    assert!(logs.segments() <= 3, "{} segments are left", logs.segments());
    assert!(!logs.other.blocks_compaction());
    let (node, ..) =
        NodeLog::open(MemoryFs::from_image(logs.memory_fs.live()).disk("log"), [7; 24], OPTIONS).unwrap();
    assert_eq!(node.groups(), [GroupId::SYSTEM, OTHER]);
    assert_eq!(node.group(OTHER).unwrap().read(0..9, usize::MAX).unwrap(), written);
    drop(logs.node);
}

#[test]
fn a_large_idle_group_pins_only_its_segment_and_triggers_a_snapshot() {
    let mut logs = Logs::new();
    logs.append(OTHER, 20, 500);
    let written = logs.other.read(0..99, usize::MAX).unwrap();
    logs.fill(12);
    assert!(
        logs.segments() == 2 && logs.other.blocks_compaction() && !logs.first.blocks_compaction(),
        "{}",
        logs.segments()
    );
    let open = |image| NodeLog::open(MemoryFs::from_image(image).disk("log"), [7; 24], OPTIONS);
    let (node, ..) = open(logs.memory_fs.live()).unwrap();
    assert_eq!(node.group(OTHER).unwrap().read(0..99, usize::MAX).unwrap(), written);
    let mut image = logs.memory_fs.live();
    image.remove("log", "0000000000000000.wal");
    assert!(open(image).is_err(), "a segment that is needed is missing");
    logs.other.purge(logs.other.bounds().1.unwrap()).unwrap();
    logs.fill(2);
    assert!(logs.segments() == 1 && !logs.other.blocks_compaction(), "{} segments are left", logs.segments());
}

#[test]
fn a_group_stops_blocking_compaction_when_it_purges() {
    let mut logs = Logs::new();
    logs.append(OTHER, 20, 500);
    logs.fill(12);
    assert!(logs.other.blocks_compaction());
    logs.other.purge(logs.other.bounds().1.unwrap()).unwrap();
    logs.append(OTHER, 1, 10);
    assert!(!logs.other.blocks_compaction());
}

#[test]
fn a_sparse_group_triggers_a_snapshot() {
    let mut logs = Logs::new();
    logs.append(OTHER, 1, 2_000);
    for _ in 0..40 {
        logs.append(OTHER, 1, 10);
        logs.fill(1);
    }
    assert!(logs.other.blocks_compaction() && !logs.first.blocks_compaction());
}

/// Appends, truncates, purges and deletes in several groups at random. Whichever segments that removes, a
/// restart must find the same logs, and must reject a log that lacks one more segment.
#[test]
fn a_log_with_gaps_is_recovered_exactly() {
    use futures_util::FutureExt;
    use rand::{RngExt, SeedableRng};
    let options = LogOptions { segment_bytes: 4_096, ..OPTIONS };
    let open = |memory_fs: &MemoryFs| NodeLog::open(memory_fs.disk("log"), [7; 24], options);
    let groups = |node: &NodeLog| [0, 1, 2].map(|group| node.group(GroupId(group)).unwrap());
    let content = |logs: &[Log; 3]| {
        logs.each_ref().map(|log| (log.bounds(), log.read(0..u64::MAX, usize::MAX).unwrap()))
    };
    for seed in 0..30 {
        let (mut random, memory_fs) = (rand::rngs::SmallRng::seed_from_u64(seed), MemoryFs::default());
        let (mut node, mut writer, _) = open(&memory_fs).unwrap();
        let (mut logs, mut at) = (groups(&node), 0);
        for step in 0..400 {
            at = if random.random_ratio(1, 8) { random.random_range(0..3) } else { at };
            let (log, (purged, last)) = (&logs[at], logs[at].bounds());
            let next = last.map_or(0, |id| id.index + 1);
            let random_id = log.id_at(random.random_range(purged.map_or(0, |id| id.index)..=next)).or(last);
            match (random.random_range(0..30), random_id, last) {
                (0..3, Some(id), _) | (3..6, _, Some(id)) => drop(log.purge(id).unwrap()),
                (6..8, Some(id), _) => log.truncate_after(Some(id)).unwrap(),
                (8, ..) if at > 0 => {
                    let closed = log.close();
                    while writer.step() == WriteProgress::Wrote {}
                    closed.now_or_never().unwrap();
                    drop(node.drop_group(GroupId(at as u32)).unwrap());
                    logs[at] = node.group(GroupId(at as u32)).unwrap();
                }
                _ => {
                    let id = LogId { leader: Leadership { term: 0, node: step }, index: next };
                    let payload = Bytes::from(vec![1; 2_000 >> random.random_range(0..6)]);
                    let entry = LogEntry { id, kind: EntryKind::Normal, payload };
                    log.append(vec![entry], FlushCallback::new(|_| {})).unwrap();
                }
            }
            while writer.step() == WriteProgress::Wrote {}
            if step % 10 == 0 {
                let (before, mut incomplete) = (content(&logs), memory_fs.live());
                (node, writer, _) =
                    open(&memory_fs).unwrap_or_else(|error| panic!("seed {seed}, step {step}: {error}"));
                logs = groups(&node);
                assert!(content(&logs) == before, "seed {seed}, step {step}");
                let names: Vec<_> =
                    incomplete.names().into_iter().filter(|(_, name)| name.ends_with(".wal")).collect();
                if names.len() > 1 {
                    incomplete.remove("log", &names[random.random_range(0..names.len() - 1)].1);
                    let found =
                        open(&MemoryFs::from_image(incomplete)).map(|(node, ..)| content(&groups(&node)));
                    assert!(
                        found.is_err() || found.unwrap() == before,
                        "seed {seed}, step {step}: entries are lost"
                    );
                }
            }
        }
    }
}

#[test]
fn entries_that_are_no_longer_in_memory_are_read_from_disk() {
    let mut logs = Logs::new();
    logs.append(GroupId::SYSTEM, 100, 500);
    logs.append(OTHER, 1, 1);
    assert!(logs.first.status().bytes_in_memory <= 2_500, "{:?}", logs.first.status());
    let (reopened, ..) =
        Log::open(MemoryFs::from_image(logs.memory_fs.live()).disk("log"), [7; 24], OPTIONS).unwrap();
    for log in [&logs.first, &reopened] {
        let all = log.read(0..u64::MAX, usize::MAX).unwrap();
        assert!(all.iter().map(|entry| entry.id.index).eq(0..100));
        assert!(all.iter().all(|entry| entry.payload == vec![entry.id.index as u8 + 1; 500]));
        assert_eq!(log.read(10..20, usize::MAX).unwrap(), all[10..20]);
        assert_eq!(log.read(90..200, 1_000).unwrap(), all[90..92], "roughly the requested size");
    }
    // A read begins, and its entries are replaced before the disk read completes.
    let mut read = logs.first.begin_read(0..5, usize::MAX);
    let part = read.next_part().unwrap();
    logs.first.truncate_after(logs.first.id_at(2)).unwrap();
    logs.append(GroupId::SYSTEM, 1, 7);
    read.add(part.run().unwrap()).unwrap();
    while let Some(part) = read.next_part() {
        read.add(part.run().unwrap()).unwrap();
    }
    let lengths: Vec<_> = read.finish().iter().map(|entry| entry.payload.len()).collect();
    assert_eq!(lengths, [500, 500, 500, 7]);
}

#[test]
fn an_elastic_log_shrinks_on_close_and_survives_a_crash_meanwhile() {
    let options = LogOptions { segment_bytes: 8 << 20, is_elastic: true, ..OPTIONS };
    let mut logs = Logs::with_options(options);
    logs.append(OTHER, 5, 20_000);
    logs.append(GroupId::SYSTEM, 8, 200_000);
    assert_eq!(logs.segments(), 4, "segments double in size");
    logs.fill(0);
    let (written, open_calls) = (logs.other.read(0..9, usize::MAX).unwrap(), logs.memory_fs.call_count());
    drop(logs.node.close());
    while logs.writer.step() == WriteProgress::Wrote {}
    assert_eq!(logs.memory_fs.live().names().len(), 2, "one segment and the sync marker");
    let calls = logs.memory_fs.calls();
    for end in open_calls..=calls.len() {
        let after_power_loss = MemoryFs::from_image(synced_only(&Image::default(), &calls[..end]));
        for memory_fs in [MemoryFs::from_calls(&calls[..end]), after_power_loss] {
            let (node, ..) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
            assert_eq!(node.group(OTHER).unwrap().read(0..9, usize::MAX).unwrap(), written);
        }
    }
}
