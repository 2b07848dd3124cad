//! The parsers of this crate, for the fuzzer in `tools/fuzz`. Each function may reject its input, but must
//! not panic.

use std::sync::Arc;

use bytes::Bytes;
use samyama_graph::{Draft, Effect, View};
use samyama_raft::Leadership;
use samyama_raft::version::FIRST_VERSION;

use crate::engine::WriteResult;
use crate::entry::{BodyReader, Entry, EntryBuilder, EntryItem, WriterEpoch};
use crate::history::changes::{self, CaptureMode};
use crate::history::record::{Description, Origin};
use crate::history::retention::HistoryLimits;
use crate::history::segment::{EntryRecords, HistorySegment, Position};
use crate::history::{History, HistoryCheckpoint, Io};
use crate::host::Tokio;
use crate::keys::{ForwardKey, KeyRecord, KeyTable, TransactionKeys};
use crate::state_machine::snapshot::{self, Content, SnapshotState};
use crate::stored_results;

/// Reads a log entry, and applies its effects to an empty graph.
pub fn entry(bytes: &[u8]) {
    let Ok(entry) = Entry::parse(&Bytes::copy_from_slice(bytes)) else { return };
    let (mut reader, mut draft) = (BodyReader::new(&entry.header, false), Draft::default());
    let fed = reader.feed(&entry.body, &mut |item| match item {
        EntryItem::Effect(_, effect) => drop(draft.apply(&effect)),
        EntryItem::End(_, key_record) => {
            drop(key_record.map(|key_record| stored_results::read(&key_record.stored_results)))
        }
    });
    drop(fed.and_then(|()| reader.finish()));
    let Ok(records) = EntryRecords::from_parts(&entry.header, vec![entry.body]) else { return };
    let history = History::new(Arc::new(Tokio));
    history.configure(HistoryLimits::of_size(u64::MAX));
    let last = Position { number: entry.header.first.saturating_sub(1), ..Position::default() };
    history.install(HistoryCheckpoint { last, ..Default::default() });
    history.append(records);
    for record in history
        .segment_with(entry.header.first, Io::Forbidden)
        .iter()
        .flatten()
        .flat_map(HistorySegment::records)
    {
        drop((record.origin(), changes::take(&mut record.changes.unwrap_or_default())));
    }
}

/// Reads the content of a snapshot.
pub fn snapshot(mut bytes: &[u8]) {
    drop(snapshot::read(&mut bytes, &|_| Ok(u64::MAX)));
}

fn key_record() -> KeyRecord {
    let forward = ForwardKey { node: 1, incarnation: 2, sequence: 3, low_watermark: 1 };
    let mut stored_results = Vec::new();
    stored_results::record(
        7,
        samyama_graph::ReadScope::Restricted(9),
        &WriteResult::default(),
        &mut stored_results,
    );
    let keys = TransactionKeys { forward: Some(forward), client: Some(Arc::from("key")) };
    KeyRecord {
        keys,
        is_abandoned: false,
        timestamp_ms: 1,
        table_bytes_max: 1 << 20,
        stored_results: stored_results.into(),
    }
}

/// Returns a valid log entry with these effects and with keys. Returns None if they are too large.
pub fn sample_entry(effects: &[Effect]) -> Option<Vec<u8>> {
    let mut builder = EntryBuilder::new(
        WriterEpoch { leader: Leadership { term: 1, node: 1 }, opened_at: 0 },
        1,
        FIRST_VERSION,
    );
    let mut draft = Draft::default();
    draft.enable_undo_log(usize::MAX, samyama_graph::encode_effect);
    effects.iter().for_each(|effect| drop(draft.apply(effect)));
    let (origin, mode) = (&Origin::default(), CaptureMode::Full);
    let description = Description::new(&draft, 1, origin, mode, &mut |_| true);
    builder.push(effects, Some(&key_record()), &description).ok()?;
    builder.finish().1.first().map(|payload| payload.to_vec())
}

/// Returns the valid content of a snapshot with this graph and with keys.
pub fn sample_snapshot(view: View) -> Option<Vec<u8>> {
    let (mut keys, mut bytes) = (KeyTable::default(), Vec::new());
    keys.record(key_record(), 1, 1);
    let history = HistoryCheckpoint { last: Position::initial(&view), ..Default::default() };
    let state = SnapshotState { view, ..SnapshotState::default() };
    snapshot::write(&Content { state, keys, history }, FIRST_VERSION, &mut bytes).ok()?;
    Some(bytes)
}
