//! Tests of entries, the fence, parts, keys and snapshots, on a real graph.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Wake, Waker};

use bytes::Bytes;
use samyama_graph::{Draft, Effect, KeyId, LabelId, NodeId, TokenKind, Value};
use samyama_memory::{Load, MemoryPool};
use samyama_raft::version::FIRST_VERSION;
use samyama_raft::{Applied, CommittedEntry, Leadership, LogIndex, StateMachine};

use super::Machine;
use crate::catalog::SharedCatalog;
use crate::entry::{BodyReader, Entry, EntryBuilder, EntryItem, WriterEpoch};
use crate::history::changes::CaptureMode;
use crate::history::record::{Description, Origin};
use crate::keys::{ForwardKey, ForwardKeyStatus, KeyRecord, TransactionKeys};
use crate::limits::PART_BYTES_MAX;
use crate::state::{ReplicaState, TransactionOutcome};

const LEADER: Leadership = Leadership { term: 3, node: 2 };
const EPOCH: WriterEpoch = WriterEpoch { leader: LEADER, opened_at: 7 };

fn transaction(node: u64) -> Vec<Effect> {
    vec![Effect::CreateNode { id: NodeId(node), labels: vec![LabelId(0)], properties: Vec::new() }]
}

fn label() -> Vec<Effect> {
    vec![Effect::CreateToken { kind: TokenKind::Label, id: 0, name: Arc::from("L") }]
}

/// Describes a transaction with a long user name, so that the description gets split too.
fn push(builder: &mut EntryBuilder, effects: &[Effect], key_record: Option<&KeyRecord>) -> Result<(), usize> {
    let (draft, origin) =
        (&Draft::default(), &Origin { user: Some("u".repeat(40).into()), ..Origin::default() });
    builder.push(effects, key_record, &Description::new(draft, 1, origin, CaptureMode::Off, &mut |_| true))
}

fn entry(epoch: WriterEpoch, first: u64, transactions: &[Vec<Effect>]) -> Bytes {
    let mut builder = EntryBuilder::new(epoch, first, FIRST_VERSION);
    for effects in transactions {
        push(&mut builder, effects, None).expect("within the size limit");
    }
    let (_, payloads) = builder.finish();
    let [payload] = payloads.as_slice() else { panic!("it fits into one log entry") };
    payload.clone()
}

fn committed(index: LogIndex, leader: Leadership, payload: Bytes) -> CommittedEntry {
    CommittedEntry { index, leader, payload }
}

#[test]
fn entry_round_trips_and_detects_bit_flips() {
    let payload = entry(EPOCH, 5, &[label(), transaction(0), transaction(1)]);
    let parsed = Entry::parse(&payload).expect("valid encoding");
    assert_eq!((parsed.header.first, parsed.header.last(), parsed.header.epoch), (5, 7, EPOCH));
    assert_eq!(read(&parsed, usize::MAX), [(5, 1), (6, 1), (7, 1)]);
    for bit in 0..payload.len() * 8 {
        let mut corrupt = payload.to_vec();
        corrupt[bit / 8] ^= 1 << (bit % 8);
        assert!(Entry::parse(&corrupt.into()).is_err(), "flipping bit {bit} went undetected");
    }
    for length in 0..payload.len() {
        let truncated = payload.slice(..length);
        assert!(Entry::parse(&truncated).is_err(), "truncation to {length} bytes went undetected");
    }
}

/// Reads the body in chunks of `size` bytes. Returns each transaction number with its number of effects.
fn read(entry: &Entry, size: usize) -> Vec<(u64, usize)> {
    let (mut reader, mut seen, mut effects) = (BodyReader::new(&entry.header, false), Vec::new(), 0);
    for chunk in entry.body.chunks(size) {
        let fed = reader.feed(chunk, &mut |item| match item {
            EntryItem::Effect(..) => effects += 1,
            EntryItem::End(number, _) => seen.push((number, std::mem::take(&mut effects))),
        });
        fed.expect("valid encoding");
    }
    reader.finish().expect("valid encoding");
    seen
}

#[test]
fn a_body_can_be_split_at_any_byte() {
    let both = [transaction(1), transaction(2)].concat();
    let payload = entry(EPOCH, 5, &[label(), transaction(0), both, Vec::new()]);
    let parsed = Entry::parse(&payload).expect("valid encoding");
    for size in 1..=parsed.body.len() {
        assert_eq!(read(&parsed, size), [(5, 1), (6, 1), (7, 2), (8, 0)], "chunk size {size}");
    }
    // The ends of transactions are also found when effects are skipped.
    let (mut reader, mut ends) = (BodyReader::new(&parsed.header, true), 0);
    for chunk in parsed.body.chunks(7) {
        let fed = reader.feed(chunk, &mut |item| match item {
            EntryItem::Effect(..) => panic!("effects should be skipped"),
            EntryItem::End(..) => ends += 1,
        });
        fed.expect("valid encoding");
    }
    reader.finish().expect("valid encoding");
    assert_eq!(ends, 4);
    let mut reader = BodyReader::new(&parsed.header, false);
    let rest = parsed.body.len() - 1;
    reader.feed(&parsed.body[..rest], &mut |_| {}).expect("valid prefix");
    assert!(reader.finish().is_err(), "the last byte is missing");
}

#[test]
fn entries_with_the_wrong_leader_or_number_are_fenced() {
    let replica = ReplicaState::new();
    let mut machine = Machine::new(Arc::clone(&replica), false);
    let later = Leadership { term: 4, node: 1 };
    let apply = |machine: &mut Machine, index, leader, payload| {
        machine.apply(vec![committed(index, leader, payload)])[0].clone()
    };
    assert_eq!(apply(&mut machine, 1, LEADER, Bytes::new()), Applied::Done, "a leader's first entry");
    assert_eq!(apply(&mut machine, 2, LEADER, entry(EPOCH, 1, &[label(), transaction(0)])), Applied::Done);
    let before = replica.published();
    // In order: a numbering gap, a reused number, and an entry whose leader differs from its log id.
    assert_eq!(apply(&mut machine, 3, LEADER, entry(EPOCH, 4, &[transaction(1)])), Applied::Fenced);
    assert_eq!(apply(&mut machine, 4, LEADER, entry(EPOCH, 2, &[transaction(1)])), Applied::Fenced);
    assert_eq!(apply(&mut machine, 5, later, entry(EPOCH, 3, &[transaction(1)])), Applied::Fenced);
    let after = replica.published();
    assert_eq!((after.index, after.leader), (5, Some(later)));
    assert_eq!(after.view.fingerprint(), before.view.fingerprint());
    assert_eq!(after.view.transaction_number(), 2);
    let outcomes = replica.outcomes();
    assert_eq!(outcomes.outcome(EPOCH, 2), TransactionOutcome::Applied(2));
    assert_eq!(
        outcomes.outcome(EPOCH, 3),
        TransactionOutcome::NotApplied,
        "fenced, and a later leader has been seen"
    );
}

#[test]
#[should_panic(expected = "the log is inconsistent")]
fn leader_ids_must_be_monotonic() {
    let mut machine = Machine::new(ReplicaState::new(), false);
    machine.apply(vec![committed(1, LEADER, Bytes::new())]);
    machine.apply(vec![committed(2, Leadership { term: 2, node: 9 }, Bytes::new())]);
}

#[test]
fn a_snapshot_contains_the_graph_and_proposal_outcomes() {
    let (replica, restored) = (ReplicaState::new(), ReplicaState::new());
    let mut machine = Machine::new(Arc::clone(&replica), false);
    machine.apply(vec![committed(8, LEADER, entry(EPOCH, 1, &[label(), transaction(0), transaction(5)]))]);
    let mut bytes = Vec::new();
    machine.snapshot_source().write(&mut bytes).expect("writing to a Vec cannot fail");
    let mut other = Machine::new(Arc::clone(&restored), false);
    let staged = (other.decode_snapshot())(&mut bytes.as_slice()).expect("valid encoding");
    other.install(staged, Some(8));
    let (local, remote) = (replica.published(), restored.published());
    assert_eq!(local.view.fingerprint(), remote.view.fingerprint());
    assert_eq!((remote.index, remote.leader), (8, Some(LEADER)));
    assert_eq!(restored.outcomes(), replica.outcomes());
    // Both continue identically.
    let next = committed(9, LEADER, entry(EPOCH, 4, &[transaction(6)]));
    assert_eq!(machine.apply(vec![next.clone()]), other.apply(vec![next]));
    assert_eq!(replica.published().view.fingerprint(), restored.published().view.fingerprint());
    for at in 0..bytes.len() {
        let mut corrupt = bytes.clone();
        corrupt[at] ^= 0x10;
        let read = (other.decode_snapshot())(&mut corrupt.as_slice());
        assert!(read.is_err(), "corruption at byte {at} of {} went undetected", bytes.len());
    }
}

/// Returns the parts of a large entry. Every node has a long string so that parts split in the middle of
/// effects.
fn parts(epoch: WriterEpoch, first: u64, nodes: std::ops::Range<u64>) -> Vec<Bytes> {
    let mut builder = EntryBuilder::new(epoch, first, FIRST_VERSION);
    let text = Value::from("x".repeat(10_000));
    let create = |id| Effect::CreateNode {
        id: NodeId(id),
        labels: vec![LabelId(0)],
        properties: vec![(KeyId(0), text.clone())],
    };
    let key_record = KeyRecord {
        keys: TransactionKeys { forward: Some(forward_key(first)), client: None },
        is_abandoned: false,
        timestamp_ms: 0,
        table_bytes_max: 1 << 20,
        stored_results: Arc::from([]),
    };
    push(&mut builder, &nodes.map(create).collect::<Vec<_>>(), Some(&key_record))
        .expect("within the size limit");
    let (header, payloads) = builder.finish();
    assert_eq!(payloads.len(), header.parts as usize);
    assert!(payloads.iter().all(|payload| payload.len() < PART_BYTES_MAX + 100));
    payloads
}

fn forward_key(sequence: u64) -> ForwardKey {
    ForwardKey { node: 1, incarnation: 1, sequence, low_watermark: 0 }
}

/// Returns a log with a leader's first entry at index 1, the tokens at index 2, and these entries after them.
fn log(entries: impl IntoIterator<Item = (Leadership, Bytes)>) -> Vec<CommittedEntry> {
    let names = vec![
        label()[0].clone(),
        Effect::CreateToken { kind: TokenKind::PropertyKey, id: 0, name: Arc::from("k") },
    ];
    let first = [(LEADER, Bytes::new()), (LEADER, entry(EPOCH, 1, &[names]))];
    let numbered = first.into_iter().chain(entries).zip(1..);
    numbered.map(|((leader, payload), index)| committed(index, leader, payload)).collect()
}

/// Applies a log to a new state machine, entry by entry.
fn run(log: &[CommittedEntry]) -> (Arc<ReplicaState>, Vec<Applied>) {
    let replica = ReplicaState::new();
    let mut machine = Machine::new(Arc::clone(&replica), false);
    let applied = log.iter().map(|entry| machine.apply(vec![entry.clone()])[0].clone()).collect();
    (replica, applied)
}

#[test]
fn a_large_entry_takes_effect_with_its_last_part() {
    let parts = parts(EPOCH, 2, 0..300);
    assert!(parts.len() > 2, "expected a large entry");
    let log = log(parts.iter().map(|part| (LEADER, part.clone())));
    let (replica, applied) = run(&log);
    assert!(applied.iter().all(|applied| *applied == Applied::Done));
    assert_eq!(replica.published().view.node_count(), 300);
    assert!(
        matches!(replica.forward_key(&forward_key(2)), ForwardKeyStatus::Applied(applied) if applied.index == log.len() as u64)
    );
    for length in 2..log.len() {
        let (replica, _) = run(&log[..length]);
        let published = replica.published();
        assert_eq!((published.view.node_count(), published.view.transaction_number()), (0, 1));
        assert_eq!(replica.forward_key(&forward_key(2)), ForwardKeyStatus::New);
    }
    // The result is the same in one batch, and with entries without effects in between.
    let between =
        log.iter().cloned().flat_map(|entry| [entry.clone(), committed(0, entry.leader, Bytes::new())]);
    let between: Vec<_> = between.zip(1..).map(|(entry, index)| CommittedEntry { index, ..entry }).collect();
    let reference = ReplicaState::new();
    Machine::new(Arc::clone(&reference), false).apply(between);
    assert_eq!(reference.published().view.fingerprint(), replica.published().view.fingerprint());
}

#[test]
fn a_change_of_leader_between_parts_discards_them() {
    let next = Leadership { term: 4, node: 3 };
    let parts = parts(EPOCH, 2, 0..300);
    for at in 1..parts.len() {
        let (before, remaining) = parts.split_at(at);
        let before = before.iter().map(|part| (LEADER, part.clone()));
        // The remaining parts follow under the new leader's id, which no real writer would propose.
        let remaining = remaining.iter().map(|part| (next, part.clone()));
        let retried = entry(WriterEpoch { leader: next, opened_at: 9 }, 2, &[transaction(7)]);
        let log = log(before.chain([(next, Bytes::new())]).chain(remaining).chain([(next, retried)]));
        let (replica, applied) = run(&log);
        assert_eq!(replica.published().view.node_count(), 1, "only the later entry took effect");
        assert_eq!(applied.last(), Some(&Applied::Done));
        assert_eq!(applied.iter().filter(|outcome| **outcome == Applied::Fenced).count(), parts.len() - at);
        assert_eq!(replica.outcomes().outcome(EPOCH, 2), TransactionOutcome::NotApplied);
    }
}

#[test]
fn a_missing_part_discards_the_entry() {
    let reopened = WriterEpoch { opened_at: 12, ..EPOCH };
    let parts = parts(EPOCH, 2, 0..300);
    for missing in 0..parts.len() {
        let rest = parts.iter().enumerate().filter(|(i, _)| *i != missing);
        let rest = rest.map(|(_, part)| (LEADER, part.clone()));
        // The writer reopened under the same leader and reuses the number.
        let retried = entry(reopened, 2, &[transaction(7)]);
        let log = log(rest.chain([(LEADER, retried)]));
        let (replica, applied) = run(&log);
        assert_eq!(replica.published().view.node_count(), 1, "part {missing} is missing");
        assert_eq!(
            applied.iter().filter(|outcome| **outcome == Applied::Fenced).count(),
            parts.len() - 1 - missing
        );
        assert_eq!(applied.last(), Some(&Applied::Done));
    }
}

#[test]
fn a_snapshot_includes_buffered_parts() {
    let log = log(parts(EPOCH, 2, 0..300).into_iter().map(|part| (LEADER, part)));
    let (reference, _) = run(&log);
    for at in 2..log.len() {
        let mut machine = Machine::new(ReplicaState::new(), false);
        machine.apply(log[..at].to_vec());
        let mut bytes = Vec::new();
        machine.snapshot_source().write(&mut bytes).expect("writing to a Vec cannot fail");
        let replica = ReplicaState::new();
        let mut other = Machine::new(Arc::clone(&replica), false);
        let staged = (other.decode_snapshot())(&mut bytes.as_slice()).expect("valid encoding");
        other.install(staged, Some(at as u64));
        other.apply(log[at..].to_vec());
        let (local, remote) = (replica.published(), reference.published());
        assert_eq!(local.view.fingerprint(), remote.view.fingerprint(), "snapshot after entry {at}");
        assert_eq!(replica.forward_key(&forward_key(2)), reference.forward_key(&forward_key(2)));
        if at > 2 {
            for bit in [8 * 60, 8 * 100_000, bytes.len() * 8 - 1] {
                let mut corrupt = bytes.clone();
                corrupt[bit / 8] ^= 1 << (bit % 8);
                assert!((other.decode_snapshot())(&mut corrupt.as_slice()).is_err(), "bit {bit} is flipped");
            }
        }
    }
}

#[test]
fn recovery_copies_no_pages_and_publishes_only_at_its_end() {
    let copied_bytes = |is_recovering: bool| {
        let replica = ReplicaState::new();
        let mut machine = Machine::new(Arc::clone(&replica), false);
        if is_recovering {
            machine.begin_recovery();
        }
        let nodes = (0..20_000).flat_map(transaction).collect();
        machine.apply(vec![committed(1, LEADER, entry(EPOCH, 1, &[label(), nodes]))]);
        let before = replica.allocated_bytes();
        let scattered = (0..200).map(|at| Effect::DeleteNode { id: NodeId(at * 100) }).collect();
        let _pinned = machine.pin_state();
        machine.apply(vec![committed(2, LEADER, entry(EPOCH, 3, &[scattered]))]);
        assert_eq!(replica.published().index, if is_recovering { 0 } else { 2 });
        machine.finish_recovery().expect("it has no limit");
        assert_eq!((replica.published().index, replica.published().view.node_count()), (2, 19_800));
        replica.allocated_bytes() - before
    };
    assert!(10 * copied_bytes(true) < copied_bytes(false));
}

#[test]
fn a_small_entry_is_not_quick_if_it_can_touch_a_large_value() {
    for (length, is_quick) in [(10, true), (1_000, false)] {
        let key = Effect::CreateToken { kind: TokenKind::PropertyKey, id: 0, name: "list".into() };
        let properties = vec![(KeyId(0), vec![Value::Integer(1); length].into())];
        let create = vec![Effect::CreateNode { id: NodeId(0), labels: Vec::new(), properties }];
        let mut machine = Machine::new(ReplicaState::new(), false);
        machine.apply(vec![committed(1, LEADER, entry(EPOCH, 1, &[vec![key]]))]);
        for (number, effects) in (2..).zip([create, vec![Effect::DeleteNode { id: NodeId(0) }]]) {
            let batch = vec![committed(number, LEADER, entry(EPOCH, number, &[effects]))];
            assert_eq!(machine.is_quick(&batch), is_quick);
            machine.apply(batch);
        }
    }
}

#[test]
fn a_new_catalog_is_announced_after_its_view() {
    struct Observer(Arc<ReplicaState>, AtomicU64);
    impl Wake for Observer {
        fn wake(self: Arc<Self>) {
            self.1.store(self.0.published().view.node_count(), Ordering::Relaxed);
        }
    }
    let (replica, catalog) = (ReplicaState::new(), SharedCatalog::new());
    let observer = Arc::new(Observer(Arc::clone(&replica), AtomicU64::new(0)));
    let (mut changes, waker) = (catalog.changes(), Waker::from(Arc::clone(&observer)));
    let mut changed = std::pin::pin!(changes.changed());
    assert!(changed.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    let payload = entry(EPOCH, 1, &[label(), transaction(0)]);
    Machine::new(replica, false).with_catalog(catalog).apply(vec![committed(1, LEADER, payload)]);
    assert_eq!(observer.1.load(Ordering::Relaxed), 1, "the nodes in the view at the notification");
}

#[test]
fn a_large_transaction_reports_progress() {
    let replica = ReplicaState::new();
    let payload = entry(EPOCH, 1, &[label(), (0..1_000).flat_map(transaction).collect()]);
    let activity = samyama_base::activity::Activity::default();
    activity.step(|| {
        Machine::new(replica, false).apply(vec![committed(1, LEADER, payload)]);
        assert!(activity.current() > Some(20));
    });
}

#[test]
fn freed_memory_counts_more_in_a_graph_that_exceeds_the_limit_only_in_its_snapshot() {
    let cost_of_deletion = |limit_bytes| {
        let load = Load::begin(&MemoryPool::new(limit_bytes), 0, false);
        let mut machine = Machine::new(ReplicaState::new(), false).with_load(Arc::new(load));
        let nodes = (0..1_000).flat_map(transaction).collect();
        machine.apply(vec![committed(1, LEADER, entry(EPOCH, 1, &[label(), nodes]))]);
        machine.take_replay_cost();
        let deletion = vec![Effect::DeleteNode { id: NodeId(0) }];
        machine.apply(vec![committed(2, LEADER, entry(EPOCH, 3, &[deletion]))]);
        machine.take_replay_cost() - super::UPDATE_COST_BYTES
    };
    // Each node counts 80 bytes.
    assert_eq!([1 << 40, 30_000].map(cost_of_deletion), [80, 3 * 80]);
}
