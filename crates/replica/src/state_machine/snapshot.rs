//! The snapshot body: the non-graph replicated state, followed by the graph
//! (`docs/format/snapshot_state.md`). `crates/raft` wraps it with the log index and membership.

use std::io::{self, Read, Write};

use bytes::Bytes;
use samyama_bytes::{read_block, read_bytes, to_borsh, write_block};
use samyama_graph::View;
use samyama_raft::LogIndex;
use samyama_raft::version::{ClusterVersion, Revisions};

use crate::entry::EntryHeader;
use crate::history::HistoryCheckpoint;
use crate::keys::KeyTable;
use crate::limits::{EPOCHS_MAX, PART_BYTES_MAX};
use crate::state::{AppliedRange, Outcomes};

const MAGIC: &[u8; 4] = b"SMYC";
const REVISIONS: Revisions = Revisions(&[(1, 6)]);
/// A part of an entry, with its length, is the largest block before the keys.
const BLOCK_BYTES_MAX: usize = PART_BYTES_MAX + 4;

/// The replicated state, except for the keys and the history, which live in [`crate::state::ReplicaState`].
#[derive(Clone, Default)]
pub struct SnapshotState {
    pub view: View,
    /// The index of the last entry applied. None if there is none, because index 0 may be an entry.
    pub applied: Option<LogIndex>,
    pub outcomes: Outcomes,
    /// The buffered parts of an incomplete large entry.
    pub parts: Option<PartialEntry>,
}

impl SnapshotState {
    /// Returns whether `other` has passed the last transaction of this state without applying it.
    pub fn is_missing_from(&self, Self { applied, outcomes, .. }: &Self) -> bool {
        self.outcomes.ranges.back().is_some_and(|range| {
            let has_passed =
                (outcomes.last_leader, *applied) >= (Some(range.epoch.leader), Some(range.index));
            let is_evicted = outcomes.ranges.len() == EPOCHS_MAX && range.last < outcomes.ranges[0].first;
            let contains = |other: &AppliedRange| {
                (other.epoch, other.began_us) == (range.epoch, range.began_us) && other.last >= range.last
            };
            has_passed && !is_evicted && !outcomes.ranges.iter().any(contains)
        })
    }
}

/// The leading parts of a large entry, in log format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartialEntry {
    pub header: EntryHeader,
    pub bodies: Vec<Bytes>,
}

pub struct Content {
    pub state: SnapshotState,
    pub keys: KeyTable,
    pub history: HistoryCheckpoint,
}

pub fn write(content: &Content, version: ClusterVersion, out: &mut dyn Write) -> io::Result<()> {
    let Content { state, keys, history } = content;
    out.write_all(&to_borsh(&(MAGIC, REVISIONS.at(version))))?;
    let partial = state.parts.as_ref().map(|parts| (parts.header, parts.bodies.len() as u32));
    write_block(&(state.applied, &state.outcomes, partial), out)?;
    state.parts.iter().flat_map(|parts| &parts.bodies).try_for_each(|body| write_block(body, out))?;
    keys.write(out)?;
    write_block(history, out)?;
    samyama_graph::write_snapshot(&state.view, out)
}

/// Reads the output of [`write`] and verifies its CRCs. See [`samyama_graph::read_snapshot_within`] for `admit`.
pub fn read(input: &mut dyn Read, admit: &dyn Fn(u64) -> io::Result<u64>) -> io::Result<Content> {
    read_with(input, |graph| samyama_graph::read_snapshot_within(graph, admit))
}

/// Verifies a snapshot's CRCs and fingerprint without building the graph.
pub fn check(input: &mut dyn Read) -> io::Result<SnapshotState> {
    read_with(input, |graph| samyama_graph::check_snapshot(graph).map(|()| View::default()))
        .map(|content| content.state)
}

fn read_with(
    input: &mut dyn Read,
    read_graph: impl FnOnce(&mut dyn Read) -> io::Result<View>,
) -> io::Result<Content> {
    let prefix = read_bytes(input, 5, "the snapshot")?;
    if &prefix[..4] != MAGIC {
        return Err(invalid_data("it does not begin with SMYC"));
    }
    let (revision, newest) = (prefix[4], REVISIONS.newest());
    if !REVISIONS.contains(revision) {
        return Err(invalid_data(&format!("it has version {revision}, this program reads {newest}")));
    }
    let (applied, outcomes, partial): (_, Outcomes, Option<_>) =
        read_block(input, "the state before the graph", BLOCK_BYTES_MAX)?;
    if outcomes.ranges.len() > EPOCHS_MAX {
        return Err(invalid_data("it lists too many epochs"));
    }
    let parts = partial.map(|(header, count)| read_parts(header, count, input)).transpose()?;
    let keys = KeyTable::read(input)?;
    let history = read_block(input, "the history checkpoint", BLOCK_BYTES_MAX)?;
    let view = read_graph(input)?;
    let state = SnapshotState { view, applied, outcomes, parts };
    Ok(Content { state, keys, history })
}

fn read_parts(header: EntryHeader, count: u32, input: &mut dyn Read) -> io::Result<PartialEntry> {
    if !(1..header.parts).contains(&count) {
        return Err(invalid_data("it holds none or all of the parts of an entry that was not applied"));
    }
    let bodies = (0..count).map(|_| read_block(input, "a part of an entry", BLOCK_BYTES_MAX));
    Ok(PartialEntry { header, bodies: bodies.collect::<io::Result<_>>()? })
}

fn invalid_data(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("snapshot content: {message}"))
}
