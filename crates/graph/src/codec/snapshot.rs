//! Writes and reads a whole graph as a stream of sections:
//! `magic | version | header section | token, node, relationship, schema sections | end section`. Each
//! section has a CRC32C checksum. A section is closed once it has passed 1 MiB.
//!
//! Loading decodes the sections in parallel (`section.rs`), appends them to the graph (`loader.rs`), and builds
//! the indexes and the adjacency. Finally the fingerprint is compared with the header, which catches corruption
//! that the checksums miss.

use std::io::{self, Read, Write};

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, read_bytes, to_borsh};

use super::effect::*;
use super::id_codec::{IdGaps, NodePositions};
use super::loader::Loader;
use super::section::read_sections;
use crate::parallel::threads_for;
use crate::{ApplyError, Graph, IndexDefinition, TokenKind, View};

pub(super) const MAGIC: &[u8; 8] = b"SAMYGRPH";
pub(super) const VERSION: u16 = 3;
/// A section is closed once it has grown past this size.
pub(super) const SECTION_BYTES: usize = 1 << 20;
/// The largest section that is written or read. A section exceeds `SECTION_BYTES` only by its last record.
const SECTION_BYTES_MAX: usize = 1 << 28;
// A property is encoded in at most twice its counted size.
const _: () = assert!(2 * crate::limits::ENTITY_BYTES_MAX as usize + 2 * SECTION_BYTES <= SECTION_BYTES_MAX);

/// More threads would only wait for the one that fills the graph, each with a decoded section in memory.
const SECTION_THREADS_MAX: usize = 4;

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
    read_snapshot_within(input, &|_| Ok(u64::MAX))?.with_all_indexes(&|| Ok(()))
}

/// Like [`read_snapshot`], but leaves indexes populating unless they belong to a constraint. Between steps,
/// `admit` gets a lower bound on the memory that is yet to be allocated, and returns how much is free now.
///
/// # Errors
/// Also the error of `admit`.
pub fn read_snapshot_within(
    input: &mut dyn Read,
    admit: &dyn Fn(u64) -> io::Result<u64>,
) -> io::Result<View> {
    let (header, mut loader) = (read_header(input)?, Loader::default());
    let threads = threads_for(header.nodes.saturating_add(header.relationships));
    std::thread::scope(|scope| {
        read_sections(scope, threads.min(SECTION_THREADS_MAX), input).try_for_each(|section| {
            let remaining_bytes = loader.remaining_bytes_min(header.relationships);
            loader.load(section?, &|| admit(remaining_bytes))
        })
    })?;
    let view = header.finish(loader.finish(threads, &|bytes| admit(bytes).map(drop))?)?;
    admit(0).map(|_| view)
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
    let section = RawSection::read(input)?;
    let bytes = section.verified()?;
    if section.kind != HEADER {
        return Err(corrupt("the header is missing"));
    }
    borsh::from_slice(bytes).map_err(|error| corrupt(format!("header: {error}")))
}

pub(super) fn from_apply_error(error: ApplyError) -> io::Error {
    corrupt(error.to_string())
}

pub(super) fn corrupt(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the graph snapshot is corrupt: {}", reason.into()))
}

/// A section whose checksum has not been verified yet.
pub(super) struct RawSection {
    pub kind: u8,
    crc: u32,
    bytes: Vec<u8>,
}

impl RawSection {
    pub(super) fn read(input: &mut dyn Read) -> io::Result<Self> {
        let header = read_bytes(input, SECTION_HEADER_BYTES, "the snapshot")?;
        let mut header = &header[..];
        let (kind, len, crc) = (header.take_u8()?, header.take_u32()? as usize, header.take_u32()?);
        if len > SECTION_BYTES_MAX {
            return Err(corrupt(format!("invalid section length: {len} bytes")));
        }
        Ok(Self { kind, crc, bytes: read_bytes(input, len, "the snapshot")? })
    }

    pub(super) fn verified(&self) -> io::Result<&[u8]> {
        if section_crc(self.kind, &self.bytes) != self.crc {
            return Err(corrupt(format!("a section of kind {} has the wrong checksum", self.kind)));
        }
        Ok(&self.bytes)
    }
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
        if self.next_index < graph.next_index {
            return Err(corrupt("its next index id is in use"));
        }
        graph.transaction_number = self.transaction_number;
        graph.schema_epoch = self.schema_epoch;
        graph.next_node = self.next_node;
        graph.next_relationship = self.next_relationship;
        graph.next_index = self.next_index;
        Ok(View::from_graph(graph))
    }
}
