//! Buffered input for snapshots.

use std::io::{self, Read};
use std::sync::Arc;

use super::{DiskFile, FileWriter};

/// Reads a file sequentially in large chunks, and tracks the offset.
pub(crate) struct FileReader {
    file: Arc<dyn DiskFile>,
    len: u64,
    pub(crate) offset: u64,
    chunk: Vec<u8>,
    /// The number of bytes of `chunk` that were read already.
    used: usize,
}

impl FileReader {
    pub(crate) fn new(file: &Arc<dyn DiskFile>) -> io::Result<FileReader> {
        Ok(FileReader { len: file.len()?, file: Arc::clone(file), offset: 0, chunk: Vec::new(), used: 0 })
    }
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.used == self.chunk.len() {
            self.chunk.resize((FileWriter::CHUNK_BYTES as u64).min(self.len - self.offset) as usize, 0);
            self.file.read_exact_at(&mut self.chunk, self.offset)?;
            self.used = 0;
        }
        let count = buffer.len().min(self.chunk.len() - self.used);
        buffer[..count].copy_from_slice(&self.chunk[self.used..self.used + count]);
        self.used += count;
        self.offset += count as u64;
        Ok(count)
    }
}

/// Calls a function before each read.
pub(crate) struct PacedReader<'a>(pub FileReader, pub &'a mut dyn FnMut());

impl Read for PacedReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1();
        self.0.read(buffer)
    }
}
