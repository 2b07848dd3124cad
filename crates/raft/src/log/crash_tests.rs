//! Tests recovery from every state that a crash may leave. The calls of a scripted run are recorded. For
//! every point of the run the states that the model of [`crate::disk::memory_fs`] allows are built, and the
//! log is opened on each.
//!
//! The log is one stream. So the recovered log must be exactly the state after some number of records: at
//! least as many as were acknowledged, and at most as many as were requested. What recovery reported, and
//! what was appended after it, must also survive the next crash.
//!
//! Two groups share the log. One of them is idle most of the time, so that its old entries are rewritten in
//! later segments.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::*;
use crate::consensus::snapshot_header::SnapshotHeader;
use crate::consensus::snapshots::SnapshotStore;
use crate::disk::crash_model::{crash_states, synced_only};
use crate::disk::memory_fs::{Call, Fault, Image, MemoryFs, describe};
use crate::{GroupId, Leadership};

const OWNER: [u8; 24] = [7; 24];
const OPTIONS: LogOptions =
    LogOptions { segment_bytes: 4096, is_elastic: false, sync: true, memory_bytes_max: 1_000 };

const GROUPS: [GroupId; 2] = [GroupId::SYSTEM, GroupId(7)];
const SNAPSHOTS: [&str; 2] = ["snapshots", "snapshots-7"];

/// The content of one group's log, except for commit marks, which are written without a flush.
#[derive(Clone, Debug, Default, PartialEq)]
struct GroupContent {
    entries: Vec<LogEntry>,
    purged: Option<LogId>,
    vote: Option<Vote>,
}

/// The log content of every group.
type AllContent = [GroupContent; 2];

fn read_all(logs: &[Log; 2]) -> AllContent {
    logs.each_ref().map(GroupContent::new)
}

impl GroupContent {
    fn new(log: &Log) -> GroupContent {
        let entries = log.read(0..u64::MAX, usize::MAX).unwrap();
        GroupContent { entries, purged: log.bounds().0, vote: log.vote() }
    }

    fn last(&self) -> Option<LogId> {
        self.entries.last().map(|entry| entry.id).or(self.purged)
    }
}

/// A scripted run with a seed. It records what was requested and what was acknowledged at each time.
struct Run {
    memory_fs: MemoryFs,
    logs: [Log; 2],
    writer: WriterLoop,
    snapshots: [SnapshotStore; 2],
    random: u64,
    /// The index in [`GROUPS`] of the group for which the next request is made.
    group: usize,
    term: [u64; 2],
    committed: [Option<LogId>; 2],
    /// The state after each record. `states[0]` is the empty log.
    states: Vec<AllContent>,
    /// The number of records that are known to be durable.
    acknowledged: Arc<AtomicUsize>,
    /// (calls made, records acknowledged, records requested), recorded whenever one of the last two changed.
    timeline: Vec<(usize, usize, usize)>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let memory_fs = MemoryFs::default();
        let (logs, writer, repair) = open(&memory_fs).unwrap();
        assert!(repair.is_none(), "a new log needs no repair");
        let snapshots = SNAPSHOTS.map(|name| {
            SnapshotStore::open(memory_fs.disk(name), ([7; 16], crate::GroupId::SYSTEM)).unwrap()
        });
        let mut run = Run {
            memory_fs,
            logs,
            writer,
            snapshots,
            random: seed,
            group: 0,
            term: [0; 2],
            committed: [None; 2],
            states: vec![AllContent::default()],
            acknowledged: Arc::default(),
            timeline: Vec::new(),
        };
        run.record_time();
        run
    }

    fn draw(&mut self, bound: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % bound
    }

    fn current(&self) -> &GroupContent {
        &self.states.last().unwrap()[self.group]
    }

    fn log(&self) -> &Log {
        &self.logs[self.group]
    }

    fn record_time(&mut self) {
        let now =
            (self.memory_fs.call_count(), self.acknowledged.load(Ordering::Relaxed), self.states.len() - 1);
        self.timeline.push(now);
    }

    fn track(&mut self, change: impl FnOnce(&mut GroupContent)) {
        let mut content = self.states.last().unwrap().clone();
        change(&mut content[self.group]);
        self.states.push(content);
        self.record_time();
    }

    /// Returns a callback for the next `records` records. When it is called, they and all records before them
    /// are acknowledged.
    fn callback(&self, records: usize) -> FlushCallback {
        let (acknowledged, number) = (Arc::clone(&self.acknowledged), self.states.len() - 1 + records);
        FlushCallback::new(move |outcome| {
            assert!(outcome.is_ok(), "a write failed: {outcome:?}");
            assert!(acknowledged.load(Ordering::Relaxed) < number, "acknowledged out of order");
            acknowledged.store(number, Ordering::Relaxed);
        })
    }

    fn vote(&mut self) {
        self.term[self.group] += 1 + self.draw(2);
        let node = self.draw(3) + 1;
        let vote = Vote { leader: Leadership { term: self.term[self.group], node }, committed: true };
        self.log().save_vote(vote, self.callback(1)).unwrap();
        self.track(|content| content.vote = Some(vote));
    }

    fn append(&mut self) {
        let leader = self.current().vote.map_or(Leadership { term: 0, node: 0 }, |vote| vote.leader);
        let first = self.current().last().map_or(0, |last| last.index + 1);
        let count = 1 + self.draw(3);
        let entries: Vec<LogEntry> = (first..first + count)
            .map(|index| {
                let len = if self.draw(8) == 0 { self.draw(2_500) } else { self.draw(300) };
                // Some payloads contain whole blocks of zeros.
                let byte = if self.draw(4) == 0 { 0 } else { index as u8 };
                let payload = Bytes::from(vec![byte; len as usize]);
                LogEntry { id: LogId { leader, index }, kind: EntryKind::Normal, payload }
            })
            .collect();
        self.log().append(entries.clone(), self.callback(entries.len())).unwrap();
        entries.into_iter().for_each(|entry| self.track(|content| content.entries.push(entry)));
    }

    fn truncate(&mut self) {
        let from = self.committed[self.group].map_or(0, |id| id.index + 1);
        let Some(last) = self.current().last().filter(|last| last.index > from) else { return };
        let index = from + self.draw(last.index - from);
        let keep = self.log().id_at(index);
        self.log().truncate_after(keep).unwrap();
        self.track(|content| content.entries.retain(|entry| Some(entry.id) <= keep));
    }

    fn commit(&mut self) {
        let Some(last) = self.current().last() else { return };
        let before = self.committed[self.group];
        let from = before.map_or(0, |id| id.index);
        let index = from + self.draw(last.index - from + 1);
        let committed = self.log().id_at(index).max(before);
        self.committed[self.group] = committed;
        self.log().save_committed(committed.unwrap());
    }

    /// Snapshots the committed entries, then purges them.
    fn snapshot(&mut self) {
        let Some(id) = self.committed[self.group].filter(|id| Some(*id) > self.current().purged) else {
            return;
        };
        let header =
            SnapshotHeader { last: Some(id), membership_id: None, membership: Bytes::new(), ids_max: 0 };
        self.snapshots[self.group]
            .write(&header, |_| Ok(Box::new(())), |out| out.write_all(&[1; 1_500]))
            .unwrap();
        self.log().purge(id).unwrap();
        self.track(|content| {
            content.purged = Some(id);
            content.entries.retain(|entry| entry.id.index > id.index);
        });
    }

    fn flush(&mut self) {
        while self.writer.step() == WriteProgress::Wrote {
            self.record_time();
        }
    }

    fn run_script(&mut self, records: usize) {
        self.append();
        self.vote();
        while self.states.len() <= records {
            self.group = usize::from(self.draw(30) == 0);
            match self.draw(20) {
                0 => self.vote(),
                1..=11 => self.append(),
                12 | 13 => self.truncate(),
                14..=16 => self.commit(),
                17 => self.snapshot(),
                _ => self.flush(),
            }
            // Without a flush here, several requests share a batch.
            if self.draw(3) > 0 {
                self.flush();
            }
        }
        self.flush();
    }

    /// Returns how many records were acknowledged and how many were requested when `calls` calls had been
    /// made. A crash at that point may leave any number of records between the two.
    fn bounds(&self, calls: usize) -> (usize, usize) {
        // The last sample taken before the next call.
        let sample = self.timeline.iter().rev().find(|(call_count, ..)| *call_count <= calls);
        sample.map_or((0, 0), |(_, acknowledged, requested)| (*acknowledged, *requested))
    }
}

fn open(memory_fs: &MemoryFs) -> Result<([Log; 2], WriterLoop, Option<Repair>), CorruptionError> {
    let (node, writer, repair) = NodeLog::open(memory_fs.disk("log"), OWNER, OPTIONS)?;
    Ok((GROUPS.map(|group| node.group(group).unwrap()), writer, repair))
}

/// Appends one entry and waits until it is acknowledged.
fn append_one(log: &Log, writer: &mut WriterLoop, fill: u8) {
    let leader = log.vote().map_or(Leadership { term: 0, node: 0 }, |vote| vote.leader);
    let index = log.bounds().1.map_or(0, |last| last.index + 1);
    let payload = Bytes::from(vec![fill; 40]);
    let entry = LogEntry { id: LogId { leader, index }, kind: EntryKind::Normal, payload };
    let notified = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&notified);
    let callback = FlushCallback::new(move |outcome| {
        assert!(outcome.is_ok(), "appending after a recovery failed: {outcome:?}");
        counter.store(1, Ordering::Relaxed);
    });
    log.append(vec![entry], callback).unwrap();
    while writer.step() == WriteProgress::Wrote {}
    assert_eq!(notified.load(Ordering::Relaxed), 1, "an append was not acknowledged");
}

#[derive(Default)]
struct Stats {
    states: usize,
    repaired: usize,
    second_states: usize,
}

/// Opens the log in one crash state and checks it. Then simulates further crashes.
fn check(run: &Run, calls: usize, image: &Image, stats: &mut Stats) {
    stats.states += 1;
    let context = || format!("after {calls} calls, {}", describe(image));
    let memory_fs = MemoryFs::from_image(image.clone());
    let (logs, mut writer, repair) =
        open(&memory_fs).unwrap_or_else(|error| panic!("{}: the log does not open: {error}", context()));
    stats.repaired += usize::from(repair.is_some());
    let (acknowledged, requested) = run.bounds(calls);
    let found = read_all(&logs);
    let is_valid = (acknowledged..=requested).rev().any(|count| run.states[count] == found);
    assert!(
        is_valid,
        "{}: {acknowledged} records were acknowledged, {requested} requested, but the log matches no state in between: {found:?}",
        context()
    );
    // A snapshot must cover everything that is purged.
    for (content, name) in found.iter().zip(SNAPSHOTS) {
        let snapshots = SnapshotStore::open(memory_fs.disk(name), ([7; 16], crate::GroupId::SYSTEM)).unwrap();
        let covered = snapshots.newest().unwrap().and_then(|(_, header)| header.last);
        assert!(
            content.purged <= covered,
            "{}: purged up to {:?}, snapshot {covered:?}",
            context(),
            content.purged
        );
    }
    // The recovered log must be durable. Here the machine stops before anything else is written.
    let second = synced_only(image, &memory_fs.calls());
    let (reopened, ..) = open(&MemoryFs::from_image(second)).unwrap();
    assert_eq!(read_all(&reopened), found, "{}: the recovered log was not durable", context());
    // The log must accept further entries.
    append_one(&logs[0], &mut writer, 0xEE);
    let grown = read_all(&logs);
    let second = MemoryFs::from_image(synced_only(image, &memory_fs.calls()));
    let (reopened, _, repair) = open(&second).unwrap();
    assert!(repair.is_none(), "{}: the truncated tail is still present", context());
    assert_eq!(read_all(&reopened), grown, "{}: entries appended after recovery are missing", context());
    // For every fortieth state, also crash in the middle of this recovery and this append.
    if stats.states.is_multiple_of(40) {
        crash_states(image, &memory_fs.calls(), |_, image| {
            stats.second_states += 1;
            let (reopened, ..) = open(&MemoryFs::from_image(image.clone()))
                .unwrap_or_else(|error| panic!("a second crash, {}: {error}", describe(&image)));
            let reopened = read_all(&reopened);
            assert!(
                reopened == found || reopened == grown,
                "a second crash, {}: {reopened:?}",
                describe(&image)
            );
        });
    }
}

#[test]
fn the_log_recovers_from_every_crash_state() {
    let mut stats = Stats::default();
    for seed in 1..=6 {
        let mut run = Run::new(seed);
        run.run_script(400);
        let calls = run.memory_fs.calls();
        let rotations =
            calls.iter().filter(|call| matches!(call, Call::Rename { to, .. } if to.0 == "log")).count();
        assert!(calls.len() > 300 && rotations > 10, "{} calls, {rotations} segments", calls.len());
        crash_states(&Image::default(), &calls, |call_count, image| {
            check(&run, call_count, &image, &mut stats)
        });
    }
    println!(
        "{} crash states, {} of them repaired, {} second crashes",
        stats.states, stats.repaired, stats.second_states
    );
    assert!(stats.states >= 10_000, "only {} states", stats.states);
    assert!(stats.repaired > 100, "too few torn states: {}", stats.repaired);
}

#[test]
fn data_recovered_after_a_kill_survives_a_power_failure() {
    let mut run = Run::new(7);
    run.run_script(150);
    let calls = run.memory_fs.calls();
    for call_count in 0..=calls.len() {
        // The process is killed here and started again on the same machine, whose memory still holds what was
        // never synced.
        let memory_fs = MemoryFs::from_calls(&calls[..call_count]);
        let (logs, mut writer, _) = open(&memory_fs).unwrap();
        let found = read_all(&logs);
        let (after, ..) =
            open(&MemoryFs::from_image(synced_only(&Image::default(), &memory_fs.calls()))).unwrap();
        assert_eq!(read_all(&after), found, "after {call_count} calls: the recovered log was not durable");
        append_one(&logs[0], &mut writer, 0xEE);
        let grown = read_all(&logs);
        let (after, ..) =
            open(&MemoryFs::from_image(synced_only(&Image::default(), &memory_fs.calls()))).unwrap();
        assert_eq!(
            read_all(&after),
            grown,
            "after {call_count} calls: entries appended after recovery are missing"
        );
    }
}

#[test]
fn a_commit_mark_never_precedes_its_entry() {
    let memory_fs = MemoryFs::default();
    let options = LogOptions { segment_bytes: 64 << 20, ..OPTIONS };
    let (log, mut writer, _) = Log::open(memory_fs.disk("log"), OWNER, options).unwrap();
    let leader = Leadership { term: 0, node: 0 };
    let entry = |index, len| LogEntry {
        id: LogId { leader, index },
        kind: EntryKind::Normal,
        payload: Bytes::from(vec![1; len]),
    };
    // The entries need more than one batch, and the other nodes have already committed all of them.
    for index in 0..4 {
        log.append(vec![entry(index, 5 << 20)], FlushCallback::new(|_| {})).unwrap();
    }
    log.save_committed(LogId { leader, index: 3 });
    assert!(writer.step() == WriteProgress::Wrote, "there was something to write");
    let (half, ..) = Log::open(MemoryFs::from_image(memory_fs.live()).disk("log"), OWNER, options).unwrap();
    assert_eq!(half.bounds().1.unwrap().index, 1, "the first batch holds two entries");
    assert_eq!(half.committed(), None, "a mark is on disk before its entry");
    while writer.step() == WriteProgress::Wrote {}
    let (complete, ..) =
        Log::open(MemoryFs::from_image(memory_fs.live()).disk("log"), OWNER, options).unwrap();
    assert_eq!(complete.committed(), Some(LogId { leader, index: 3 }));
}

#[test]
fn a_clean_stop_leaves_the_same_log_and_nothing_to_repair() {
    let mut run = Run::new(3);
    run.run_script(100);
    let now = read_all(&run.logs);
    assert_eq!(&now, run.states.last().unwrap(), "the log in memory and the model disagree");
    let (logs, _, repair) = open(&MemoryFs::from_image(run.memory_fs.live())).unwrap();
    assert!(repair.is_none(), "{repair:?}");
    assert_eq!(read_all(&logs), now);
    assert_eq!(
        logs.map(|log| log.committed()),
        run.committed,
        "the last commit mark was written with the last batch"
    );
}

#[test]
fn recovery_rewrites_data_after_a_failed_sync() {
    for nth in 0..12 {
        let mut run = Run::new(4);
        run.append();
        run.vote();
        run.flush();
        run.memory_fs.set_fault(Some(Fault::Sync(nth)));
        let failed = Arc::new(AtomicUsize::new(0));
        for number in 0..20_u8 {
            let counter = Arc::clone(&failed);
            let notified = FlushCallback::new(move |outcome| {
                // After one callback has failed, none may succeed.
                let before = counter.fetch_add(usize::from(outcome.is_err()), Ordering::Relaxed);
                assert!(before == 0 || outcome.is_err(), "acknowledged after a failed sync");
            });
            let id = LogId {
                leader: run.current().vote.unwrap().leader,
                index: run.log().bounds().1.unwrap().index + 1,
            };
            let payload = Bytes::from(vec![number; 300]);
            run.log().append(vec![LogEntry { id, kind: EntryKind::Normal, payload }], notified).unwrap();
            run.writer.step();
        }
        assert!(failed.load(Ordering::Relaxed) > 0, "the fault did not trigger");
        let calls = run.memory_fs.call_count();
        // The process starts again on the same machine. What it reads may exist in memory only.
        let (logs, ..) = open(&run.memory_fs).unwrap();
        assert!(run.memory_fs.call_count() > calls, "recovery wrote nothing");
        let recovered = read_all(&logs);
        let (after, ..) =
            open(&MemoryFs::from_image(synced_only(&Image::default(), &run.memory_fs.calls()))).unwrap();
        assert_eq!(
            read_all(&after),
            recovered,
            "sync {nth} failed: entries recovered at the next startup were lost"
        );
    }
}

#[test]
fn a_failed_write_stops_the_log_without_losing_acknowledged_entries() {
    for nth in 0..10 {
        let mut run = Run::new(5);
        run.append();
        run.vote();
        run.flush();
        let before = run.states.len() - 1;
        run.memory_fs.set_fault(Some(Fault::Write(nth)));
        let outcomes = Arc::new(parking_lot::Mutex::new(BTreeMap::new()));
        for number in 0..30_u8 {
            let notified = Arc::clone(&outcomes);
            let callback = FlushCallback::new(move |outcome| {
                notified.lock().insert(number, outcome.err().map(|error| error.to_string()));
            });
            let id = LogId {
                leader: run.current().vote.unwrap().leader,
                index: run.log().bounds().1.unwrap().index + 1,
            };
            let payload = Bytes::from(vec![number; 300]);
            run.log().append(vec![LogEntry { id, kind: EntryKind::Normal, payload }], callback).unwrap();
            run.writer.step();
        }
        let outcomes = outcomes.lock();
        let acknowledged = outcomes.values().filter(|outcome| outcome.is_none()).count();
        assert!(acknowledged < 30, "the fault did not trigger");
        let error = outcomes.values().flatten().next().unwrap();
        assert!(error.contains("log/") && error.contains("this node is stopping"), "{error}");
        assert!(
            outcomes.values().skip(acknowledged).all(Option::is_some),
            "acknowledged after a failed write"
        );
        let (logs, ..) = open(&MemoryFs::from_image(run.memory_fs.live())).unwrap();
        let expected = run.states[before][0].entries.len() + acknowledged;
        assert!(
            logs[0].read(0..u64::MAX, usize::MAX).unwrap().len() >= expected,
            "acknowledged entries are missing"
        );
    }
}
