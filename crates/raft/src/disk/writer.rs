//! Buffered output for snapshots and history files.

use std::io::{self, Write};
use std::sync::Arc;

use super::DiskFile;

/// Writes a file sequentially in large chunks. It syncs regularly, because a large write-back would delay the
/// log's flushes.
pub struct FileWriter {
    file: Arc<dyn DiskFile>,
    offset: u64,
    buffer: Vec<u8>,
    unsynced: usize,
}

impl FileWriter {
    pub(crate) const CHUNK_BYTES: usize = 1 << 20;
    pub(crate) const SYNC_BYTES: usize = 2 << 20;

    pub fn new(file: Arc<dyn DiskFile>) -> Self {
        Self { file, offset: 0, buffer: Vec::new(), unsynced: 0 }
    }

    fn put(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.buffer, self.offset)?;
        self.offset += self.buffer.len() as u64;
        self.unsynced += self.buffer.len();
        self.buffer.clear();
        if self.unsynced >= Self::SYNC_BYTES {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        Ok(())
    }

    /// Makes the content durable, and returns the file.
    pub fn finish(mut self) -> io::Result<Arc<dyn DiskFile>> {
        self.put()?;
        self.file.sync_data()?;
        Ok(self.file)
    }
}

impl Write for FileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // A large record is not copied as a whole.
        let bytes = &bytes[..bytes.len().min(Self::CHUNK_BYTES)];
        self.buffer.extend_from_slice(bytes);
        if self.buffer.len() >= Self::CHUNK_BYTES {
            self.put()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.put()
    }
}
