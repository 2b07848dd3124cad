//! Caches a write's downloads for as long as it may be rerun.
//!
//! The writer must never block on the network, so such a write moves to the pool. A conflict makes it rerun,
//! and it must then see the same data. The whole body is therefore first saved to an anonymous temporary file
//! that lives as long as the statement.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use samyama_base::directory::reserve_standard_streams;
use samyama_exec::{Downloads, ExecError, WaitLimits};

use super::unreadable;

const CHUNK_BYTES: usize = 1 << 16;

/// Reads a file shared with concurrent readers.
struct Reader {
    file: Arc<File>,
    offset: u64,
}

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}

/// Returns a URL's body from `downloads`, calling `open` on a miss.
pub(super) fn open_once(
    url: &str,
    wait_limits: &WaitLimits,
    downloads: &Downloads,
    directory: &Path,
    open: impl FnOnce() -> Result<Box<dyn Read + Send>, ExecError>,
) -> Result<Box<dyn Read + Send>, ExecError> {
    let cached = downloads.lock().get(url).cloned();
    let file = cached.map_or_else(|| download(url, open()?, directory, wait_limits), Ok)?;
    downloads.lock().insert(url.to_owned(), Arc::clone(&file));
    Ok(Box::new(Reader { file, offset: 0 }))
}

fn download(
    url: &str,
    mut body: impl Read,
    directory: &Path,
    wait_limits: &WaitLimits,
) -> Result<Arc<File>, ExecError> {
    let failed = |error: io::Error| unreadable(url, error);
    reserve_standard_streams();
    let mut file = tempfile::tempfile_in(directory).map_err(failed)?;
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        wait_limits.check()?;
        match body.read(&mut buffer).map_err(failed)? {
            0 => break,
            read => file.write_all(&buffer[..read]).map_err(failed)?,
        }
    }
    Ok(Arc::new(file))
}
