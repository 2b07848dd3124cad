//! The format of a history file: a header, a table of its segments, and the segments (`docs/format/history.md`).

use std::io::{self, Write};

use bytes::Bytes;
use samyama_base::allocator::untracked;
use samyama_bytes::{FormatError, read_block, to_borsh, write_block};
use samyama_raft::disk::DiskFile;

use super::segment::{BLOCK_HEADER_BYTES, HistorySegment, Position};

const MAGIC: [u8; 8] = *b"SAMYHSEG";
const VERSION: u8 = 1;
const HEADER_BYTES: u64 = 89;
const CHUNK_BYTES: usize = 1 << 20;
/// A file occupies whole file system blocks. Counting them also bounds the number of files.
const BLOCK_BYTES: u64 = 4_096;

/// A complete file, with the transactions after `base` up to `last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HistoryFile {
    pub base: Position,
    pub last: Position,
    table_bytes: u64,
    bytes: u64,
}

/// The location of a segment in its file.
pub(super) struct Extent {
    pub base: Position,
    pub last: Position,
    offset: u64,
    pub bytes: u64,
}

pub(super) fn file_name((base, last): (u64, u64)) -> String {
    format!("{base:020}-{last:020}.history")
}

/// Returns the transaction numbers before and at the end of a file.
pub(super) fn parse_name(name: &str) -> Option<(u64, u64)> {
    let (base, last) = name.strip_suffix(".history")?.split_once('-')?;
    Some((base.parse().ok()?, last.parse().ok()?))
}

fn corrupt(reason: &str) -> io::Error {
    FormatError(reason.into()).into()
}

/// Not charged to any statement, because readers share it and it may exceed the memory limit of a query.
struct SharedBuffer(Vec<u8>);

impl AsRef<[u8]> for SharedBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for SharedBuffer {
    fn drop(&mut self) {
        untracked(|| self.0 = Vec::new());
    }
}

fn read_range(content: &dyn DiskFile, offset: u64, bytes: u64) -> io::Result<Bytes> {
    if offset.saturating_add(bytes) > content.len()? {
        return Err(corrupt("it is truncated"));
    }
    let mut buffer = SharedBuffer(untracked(|| vec![0; bytes as usize]));
    content.read_exact_at(&mut buffer.0, offset)?;
    Ok(Bytes::from_owner(buffer))
}

impl HistoryFile {
    pub fn name(&self) -> String {
        file_name((self.base.number, self.last.number))
    }

    pub fn disk_bytes(&self) -> u64 {
        self.bytes.next_multiple_of(BLOCK_BYTES)
    }

    /// Writes consecutive segments, at least one.
    pub fn write(segments: &[HistorySegment], out: &mut dyn Write) -> io::Result<Self> {
        let entries: Vec<_> = segments.iter().map(|segment| (segment.last, segment.block_bytes())).collect();
        let (base, last, mut table) = (segments[0].base, segments[segments.len() - 1].last, Vec::new());
        write_block(&entries, &mut table)?;
        let table_bytes = table.len() as u64;
        write_block(&(MAGIC, VERSION, base, last, table_bytes), out)?;
        out.write_all(&table)?;
        segments.iter().try_for_each(|segment| segment.write(out))?;
        let bytes = HEADER_BYTES + table_bytes + entries.iter().map(|(_, bytes)| bytes).sum::<u64>();
        Ok(Self { base, last, table_bytes, bytes })
    }

    pub fn read_header(content: &dyn DiskFile, name: &str) -> io::Result<Self> {
        let header = read_range(content, 0, HEADER_BYTES)?;
        let (MAGIC, VERSION, base, last, table_bytes) =
            read_block(&mut &*header, "its header", header.len())?
        else {
            return Err(corrupt("it is not a history file in a supported format"));
        };
        let file = Self { base, last, table_bytes, bytes: content.len()? };
        if file.name() == name { Ok(file) } else { Err(corrupt("its header does not match its name")) }
    }

    /// Returns the first segment whose last position satisfies a predicate that holds for the file's.
    pub fn find(&self, content: &dyn DiskFile, is_reached: impl Fn(&Position) -> bool) -> io::Result<Extent> {
        self.extents(content)?
            .find(|extent| is_reached(&extent.last))
            .ok_or_else(|| corrupt("its table does not match its header"))
    }

    pub fn extents(&self, content: &dyn DiskFile) -> io::Result<impl Iterator<Item = Extent> + use<>> {
        let table = read_range(content, HEADER_BYTES, self.table_bytes)?;
        let (mut base, mut offset) = (self.base, HEADER_BYTES + self.table_bytes);
        Ok(read_block::<Vec<(Position, u64)>>(&mut &*table, "its table", table.len())?.into_iter().map(
            move |(last, bytes)| {
                let extent = Extent { base, last, offset, bytes };
                (base, offset) = (last, offset.saturating_add(bytes));
                extent
            },
        ))
    }
}

impl Extent {
    /// Verifies the checksum in chunks, because a segment can take hundreds of megabytes.
    pub fn verify(&self, content: &dyn DiskFile, pace: &mut dyn FnMut()) -> io::Result<()> {
        let (start, end, mut crc) = (self.offset + BLOCK_HEADER_BYTES as u64, self.offset + self.bytes, 0);
        for offset in (start..end).step_by(CHUNK_BYTES) {
            pace();
            crc = crc32c::crc32c_append(
                crc,
                &read_range(content, offset, (end - offset).min(CHUNK_BYTES as u64))?,
            );
        }
        let is_intact = read_range(content, self.offset, BLOCK_HEADER_BYTES as u64)?
            == to_borsh(&((end - start) as u32, crc));
        if is_intact { Ok(()) } else { Err(corrupt("a segment has the wrong checksum")) }
    }

    pub fn read(&self, content: &dyn DiskFile) -> io::Result<HistorySegment> {
        let segment = HistorySegment::take(&mut read_range(content, self.offset, self.bytes)?)?;
        let is_expected = (segment.base, segment.last) == (self.base, self.last);
        if is_expected { Ok(segment) } else { Err(corrupt("a segment does not match the table")) }
    }
}
