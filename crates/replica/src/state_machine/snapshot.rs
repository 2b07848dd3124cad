//! The content of a snapshot: first what the log determines besides the graph, then the graph in its own
//! format (`docs/format/snapshot_state.md`). The log index and the membership that belong to it are stored
//! around it, by `crates/raft`.

use std::collections::VecDeque;
use std::io::{self, Read, Write};

use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes};
use samyama_graph::View;
use samyama_raft::{Leadership, LogIndex};

use crate::entry::{EntryHeader, WriterEpoch};
use crate::keys::KeyTable;
use crate::limits::{EPOCHS_MAX, PART_BYTES_MAX};
use crate::state::{AppliedRange, Outcomes};

const MAGIC: &[u8; 4] = b"SMYC";
const VERSION: u8 = 2;
const FIXED_BYTES: usize = 8 + 6 * 8;
const RANGE_BYTES: usize = 48;
const PARTS_BYTES: usize = 48;

/// Everything that the log determines, except for the keys, which live in [`Shared`].
#[derive(Clone, Default)]
pub struct SnapshotState {
    pub view: View,
    /// The index of the last entry applied. None if there is none, because index 0 may be an entry.
    pub applied: Option<LogIndex>,
    pub outcomes: Outcomes,
    /// The parts so far of a large entry whose last part has not come yet.
    pub parts: Option<PartialEntry>,
}

/// The first parts of a large entry, as the log has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartialEntry {
    pub header: EntryHeader,
    pub bodies: Vec<Bytes>,
}

/// The content of a snapshot.
pub struct Content {
    pub state: SnapshotState,
    pub keys: KeyTable,
}

/// Writes the content of a snapshot.
pub fn write(content: &Content, out: &mut dyn Write) -> io::Result<()> {
    let Content { state, keys } = content;
    let mut head = Vec::with_capacity(FIXED_BYTES + state.outcomes.ranges.len() * RANGE_BYTES);
    head.put_slice(MAGIC);
    head.put_slice(&[VERSION, 0, 0, 0]);
    let last = state.outcomes.last_leader.unwrap_or(Leadership { term: 0, node: 0 });
    head.put_u64(state.applied.map_or(0, |index| index + 1));
    head.put_u64(u64::from(state.outcomes.last_leader.is_some()));
    head.put_u64(last.term);
    head.put_u64(last.node);
    head.put_u64(state.outcomes.ranges.len() as u64);
    head.put_u64(state.parts.as_ref().map_or(0, |parts| parts.bodies.len() as u64));
    for range in &state.outcomes.ranges {
        range.epoch.put(&mut head);
        for number in [range.first, range.last, range.index] {
            head.put_u64(number);
        }
    }
    write_checked(&head, out)?;
    if let Some(parts) = &state.parts {
        write_parts(parts, out)?;
    }
    keys.write(out)?;
    samyama_graph::write_snapshot(&state.view, out)
}

fn write_checked(bytes: &[u8], out: &mut dyn Write) -> io::Result<()> {
    out.write_all(bytes)?;
    write_u32(crc32c::crc32c(bytes), out)
}

fn write_u32(value: u32, out: &mut dyn Write) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(4);
    bytes.put_u32(value);
    out.write_all(&bytes)
}

fn write_parts(parts: &PartialEntry, out: &mut dyn Write) -> io::Result<()> {
    let EntryHeader { epoch, first, count, has_keys, parts: total } = parts.header;
    let mut head = Vec::with_capacity(PARTS_BYTES);
    epoch.put(&mut head);
    head.put_u64(first);
    for number in [count, u32::from(has_keys), total, 0] {
        head.put_u32(number);
    }
    write_checked(&head, out)?;
    for body in &parts.bodies {
        write_u32(body.len() as u32, out)?;
        write_checked(body, out)?;
    }
    Ok(())
}

/// Reads what [`write`] has written, and checks its CRCs.
pub fn read(input: &mut dyn Read) -> io::Result<Content> {
    read_with(input, samyama_graph::read_snapshot)
}

/// Checks the CRCs of what [`write`] has written, without building the graph.
pub fn check(input: &mut dyn Read) -> io::Result<()> {
    read_with(input, |graph| samyama_graph::check_snapshot(graph).map(|()| View::default())).map(drop)
}

fn read_with(input: &mut dyn Read, read_graph: fn(&mut dyn Read) -> io::Result<View>) -> io::Result<Content> {
    let mut head = vec![0; FIXED_BYTES];
    input.read_exact(&mut head)?;
    if &head[..4] != MAGIC {
        return Err(bad("it does not begin with SMYC"));
    }
    if head[4] != VERSION {
        return Err(bad(&format!("it has version {}, this program knows {VERSION}", head[4])));
    }
    let mut fields = &head[8..];
    let (applied, has_leader) = (fields.take_u64()?.checked_sub(1), fields.take_u64()? == 1);
    let leader = Leadership { term: fields.take_u64()?, node: fields.take_u64()? };
    let (count, bodies) = (fields.take_u64()? as usize, fields.take_u64()?);
    if count > EPOCHS_MAX {
        return Err(bad("it lists too many epochs"));
    }
    head.resize(FIXED_BYTES + count * RANGE_BYTES, 0);
    input.read_exact(&mut head[FIXED_BYTES..])?;
    read_crc(&head, input)?;
    let parts = if bodies > 0 { Some(read_parts(bodies, input)?) } else { None };
    let keys = KeyTable::read(input)?;
    let view = read_graph(input)?;
    let mut ranges = &head[FIXED_BYTES..];
    let ranges = (0..count).map(|_| take_range(&mut ranges)).collect::<Result<VecDeque<_>, _>>()?;
    let outcomes = Outcomes { last_leader: has_leader.then_some(leader), ranges };
    let state = SnapshotState { view, applied, outcomes, parts };
    Ok(Content { state, keys })
}

fn take_range(bytes: &mut &[u8]) -> Result<AppliedRange, FormatError> {
    Ok(AppliedRange {
        epoch: WriterEpoch::take(bytes)?,
        first: bytes.take_u64()?,
        last: bytes.take_u64()?,
        index: bytes.take_u64()?,
    })
}

fn read_parts(bodies: u64, input: &mut dyn Read) -> io::Result<PartialEntry> {
    let mut head = [0; PARTS_BYTES];
    input.read_exact(&mut head)?;
    read_crc(&head, input)?;
    let mut fields = &head[..];
    let (epoch, first) = (WriterEpoch::take(&mut fields)?, fields.take_u64()?);
    let (count, has_keys, parts) = (fields.take_u32()?, fields.take_u32()? == 1, fields.take_u32()?);
    let header = EntryHeader { epoch, first, count, has_keys, parts };
    if bodies >= u64::from(parts) {
        return Err(bad("it holds all parts of an entry that was not applied"));
    }
    let mut read = Vec::new();
    for _ in 0..bodies {
        let length = read_u32(input)? as usize;
        if length > PART_BYTES_MAX {
            return Err(bad("a part is larger than one may be"));
        }
        let mut body = vec![0; length];
        input.read_exact(&mut body)?;
        read_crc(&body, input)?;
        read.push(Bytes::from(body));
    }
    Ok(PartialEntry { header, bodies: read })
}

fn read_crc(bytes: &[u8], input: &mut dyn Read) -> io::Result<()> {
    if crc32c::crc32c(bytes) != read_u32(input)? {
        return Err(bad("a CRC of its head does not fit"));
    }
    Ok(())
}

fn read_u32(input: &mut dyn Read) -> io::Result<u32> {
    let mut bytes = [0; 4];
    input.read_exact(&mut bytes)?;
    Ok((&bytes[..]).take_u32()?)
}

fn bad(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("snapshot content: {what}"))
}
