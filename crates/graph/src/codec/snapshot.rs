//! Writes and reads a whole graph as a stream of sections:
//! `magic | version | header section | token, node, relationship, schema sections | end section`. Each
//! section has a CRC32C checksum. A section is closed once it has passed 1 MiB.
//!
//! Loading uses the same code and validation as applying effects, then builds adjacency and indexes in
//! parallel. Finally the fingerprint is compared with the header, which catches corruption that the checksums
//! miss.

use std::io::{self, Read, Write};
use std::sync::mpsc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, read_bytes, to_borsh};

use super::effect::*;
use super::id_codec::{IdGaps, LoadedIds, NodePositions};
use super::loader::{LoadedRecords, Loader};
use crate::graph::entities::PARALLEL_ENTITIES_MIN;
use crate::{ApplyError, Graph, IndexDefinition, TokenKind, View};

pub(super) const MAGIC: &[u8; 8] = b"SAMYGRPH";
pub(super) const VERSION: u16 = 3;
/// A section is closed once it has grown past this size.
pub(super) const SECTION_BYTES: usize = 1 << 20;
/// The largest section that is written or read. A section exceeds `SECTION_BYTES` only by its last record.
const SECTION_BYTES_MAX: usize = 1 << 30;
// A property is encoded in at most twice its counted size.
const _: () = assert!(2 * crate::limits::ENTITY_BYTES_MAX as usize + 2 * SECTION_BYTES <= SECTION_BYTES_MAX);

/// A section begins with its kind, its length and its checksum.
const SECTION_HEADER_BYTES: usize = 1 + 4 + 4;

pub(super) const HEADER: u8 = 1;
pub(super) const TOKENS: u8 = 2;
pub(super) const NODES: u8 = 3;
pub(super) const RELATIONSHIPS: u8 = 4;
pub(super) const SCHEMA: u8 = 5;
pub(super) const END: u8 = 6;

/// Writes the graph. The view is immutable, so the database can accept writes in the meantime.
///
/// # Errors
/// If `out` fails, or if one record is larger than a section may be.
pub fn write_snapshot(view: &View, out: &mut dyn Write) -> io::Result<()> {
    let graph = &view.unrestricted();
    out.write_all(&to_borsh(&(MAGIC, VERSION)))?;
    let header = Header {
        fingerprint: graph.fingerprint,
        transaction_number: graph.transaction_number,
        schema_epoch: graph.schema_epoch,
        next_node: graph.next_node,
        next_relationship: graph.next_relationship,
        next_index: graph.next_index,
        nodes: graph.node_count(),
        relationships: graph.relationship_count(),
    };
    let mut sections = Sections { out, buffer: to_borsh(&header), kind: HEADER };
    sections.begin(TOKENS)?;
    for kind in [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey] {
        for name in graph.tokens.names(kind).iter() {
            sections.buffer.push(kind as u8);
            sections.buffer.put_str(name);
            sections.flush_if_full()?;
        }
    }
    write_nodes(graph, &mut sections)?;
    write_relationships(graph, &mut sections)?;
    sections.begin(SCHEMA)?;
    for index in graph.indexes() {
        let owner = index.owner.as_ref().and_then(|owner| graph.constraint_named(owner));
        sections.buffer.put_borsh(&(owner, Some(index)));
        sections.flush_if_full()?;
    }
    for constraint in graph.constraints.iter().filter(|constraint| constraint.index.is_none()) {
        sections.buffer.put_borsh(&(Some(constraint), None::<IndexDefinition>));
        sections.flush_if_full()?;
    }

    sections.begin(END)?;
    sections.flush()?;
    sections.out.flush()
}

fn write_nodes(graph: &Graph, sections: &mut Sections<'_>) -> io::Result<()> {
    sections.begin(NODES)?;
    let (mut result, mut gaps) = (Ok(()), IdGaps::default());
    graph.nodes.for_each(|id, node| {
        if result.is_err() {
            return;
        }
        let out = &mut sections.buffer;
        gaps.put(id, out);
        out.put_uint(node.labels.as_slice().len() as u64);
        node.labels.as_slice().iter().for_each(|label| out.put_uint(u64::from(label.0)));
        put_stored_properties(out, &graph.node_properties, id);
        result = sections.flush_if_full();
    });
    result
}

fn write_relationships(graph: &Graph, sections: &mut Sections<'_>) -> io::Result<()> {
    sections.begin(RELATIONSHIPS)?;
    let (mut result, mut gaps, positions) = (Ok(()), IdGaps::default(), NodePositions::new(graph));
    graph.relationships.for_each(|id, ends| {
        if result.is_err() {
            return;
        }
        let out = &mut sections.buffer;
        gaps.put(id, out);
        for number in [positions.get(ends.start), positions.get(ends.end), ends.type_id.0.into()] {
            out.put_uint(number);
        }
        put_stored_properties(out, &graph.relationship_properties, id);
        result = sections.flush_if_full();
    });
    result
}

/// Collects records and writes them as sections of the form `kind | length u32 | crc u32 | bytes`.
struct Sections<'a> {
    out: &'a mut dyn Write,
    buffer: Vec<u8>,
    kind: u8,
}

impl Sections<'_> {
    fn begin(&mut self, kind: u8) -> io::Result<()> {
        self.flush()?;
        self.kind = kind;
        Ok(())
    }

    fn flush_if_full(&mut self) -> io::Result<()> {
        if self.buffer.len() < SECTION_BYTES { Ok(()) } else { self.flush() }
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.buffer.len() > SECTION_BYTES_MAX {
            return Err(FormatError("a record exceeds the size limit of a snapshot section".into()).into());
        }
        self.out.write_all(&section_header(self.kind, &self.buffer))?;
        self.out.write_all(&self.buffer)?;
        self.buffer.clear();
        self.buffer.shrink_to(2 * SECTION_BYTES);
        Ok(())
    }
}

pub(super) fn section_header(kind: u8, bytes: &[u8]) -> Vec<u8> {
    to_borsh(&(kind, bytes.len() as u32, section_crc(kind, bytes)))
}

fn section_crc(kind: u8, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&[kind]), bytes)
}

/// Reads a snapshot and verifies it.
///
/// # Errors
/// `InvalidData` with a description if the snapshot is corrupt, or the error of `input`.
pub fn read_snapshot(input: &mut dyn Read) -> io::Result<View> {
    let header = read_header(input)?;
    let mut ids = LoadedIds::default();
    let sections = std::iter::from_fn(move || read_records(input, &mut ids).transpose());
    let is_large = header.nodes.saturating_add(header.relationships) >= PARALLEL_ENTITIES_MIN;
    let loader = if is_large { load_on_two_threads(sections) } else { load(sections) }?;
    header.finish(loader.finish().map_err(from_apply_error)?)
}

pub(super) fn read_header(input: &mut dyn Read) -> io::Result<Header> {
    let start = read_bytes(input, 10, "the snapshot")?;
    if &start[..8] != MAGIC {
        return Err(corrupt("bad magic number for a graph snapshot"));
    }
    let version = (&start[8..]).take_u16()?;
    if version != VERSION {
        return Err(corrupt(format!("format version {version}; this program reads {VERSION}")));
    }
    let (kind, header) = read_section(input)?;
    if kind != HEADER {
        return Err(corrupt("the header is missing"));
    }
    borsh::from_slice(&header).map_err(|error| corrupt(format!("header: {error}")))
}

fn load(sections: impl Iterator<Item = io::Result<LoadedRecords>>) -> io::Result<Loader> {
    let mut loader = Loader::default();
    for records in sections {
        loader.load(records?).map_err(from_apply_error)?;
    }
    Ok(loader)
}

/// Like `load`, but this thread reads and decodes the sections, and another one adds them to the graph.
fn load_on_two_threads(sections: impl Iterator<Item = io::Result<LoadedRecords>>) -> io::Result<Loader> {
    std::thread::scope(|scope| {
        let (sender, receiver) = mpsc::sync_channel(1);
        let thread = std::thread::Builder::new().name("samyama-load".into());
        let Ok(thread) = thread.spawn_scoped(scope, move || load(receiver.into_iter())) else {
            return load(sections);
        };
        for records in sections {
            // The other thread returns the first error, whether it is its own or one that it receives.
            let is_error = records.is_err();
            if sender.send(records).is_err() || is_error {
                break;
            }
        }
        drop(sender);
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Reads and decodes the next section. Returns None at the end of the snapshot.
pub(super) fn read_records(input: &mut dyn Read, ids: &mut LoadedIds) -> io::Result<Option<LoadedRecords>> {
    match read_section(input)? {
        (END, _) => Ok(None),
        (kind, bytes) => {
            LoadedRecords::decode(kind, &bytes, ids).map(Some).map_err(|error| corrupt(error.to_string()))
        }
    }
}

fn from_apply_error(error: ApplyError) -> io::Error {
    corrupt(error.to_string())
}

fn corrupt(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the graph snapshot is corrupt: {}", reason.into()))
}

fn read_section(input: &mut dyn Read) -> io::Result<(u8, Vec<u8>)> {
    let header = read_bytes(input, SECTION_HEADER_BYTES, "the snapshot")?;
    let mut header = &header[..];
    let (kind, len, crc) = (header.take_u8()?, header.take_u32()? as usize, header.take_u32()?);
    if len > SECTION_BYTES_MAX {
        return Err(corrupt(format!("invalid section length: {len} bytes")));
    }
    let bytes = read_bytes(input, len, "the snapshot")?;
    if section_crc(kind, &bytes) != crc {
        return Err(corrupt(format!("a section of kind {kind} has the wrong checksum")));
    }
    Ok((kind, bytes))
}

#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct Header {
    pub fingerprint: u128,
    pub transaction_number: u64,
    pub schema_epoch: u64,
    pub next_node: u64,
    pub next_relationship: u64,
    pub next_index: u32,
    pub nodes: u64,
    pub relationships: u64,
}

impl Header {
    /// Compares the header with the numbers and next ids of nodes and relationships, and the fingerprint, of the content.
    pub(super) fn check(
        &self,
        counts: (u64, u64),
        next_ids: (u64, u64),
        fingerprint: u128,
    ) -> io::Result<()> {
        if counts != (self.nodes, self.relationships) {
            return Err(corrupt("its node or relationship count does not match its header"));
        }
        if fingerprint != self.fingerprint {
            return Err(corrupt("its fingerprint does not match its header"));
        }
        if self.next_node < next_ids.0 || self.next_relationship < next_ids.1 {
            return Err(corrupt("its next free ids are in use"));
        }
        Ok(())
    }

    fn finish(self, mut graph: Graph) -> io::Result<View> {
        self.check(
            (graph.node_count(), graph.relationship_count()),
            (graph.next_node, graph.next_relationship),
            graph.fingerprint,
        )?;
        graph.transaction_number = self.transaction_number;
        graph.schema_epoch = self.schema_epoch;
        graph.next_node = self.next_node;
        graph.next_relationship = self.next_relationship;
        graph.next_index = self.next_index;
        Ok(View::from_graph(graph))
    }
}
