//! Spill files for sorts and aggregations that do not fit in memory.
//!
//! The files are anonymous files in the data directory, so a crash leaves nothing behind. Only the writing
//! process reads them, and it keeps each block's offset and checksum in memory.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use samyama_base::directory::Directory;
use samyama_base::os_usage::file_system;
use samyama_exec::{ExecError, SpillFile, SpillSpace};

use crate::shares::quota::{Permit, Quota};
use crate::shares::tenant::Tenant;

/// Queries leave this much of the disk free, because a node stops if its log cannot grow.
const RESERVED_BYTES: u64 = 1 << 30;

/// A session's spill space.
#[derive(Clone)]
pub struct SpillDirectory {
    pub directory: Arc<Directory>,
    pub quota: Arc<Quota>,
    pub tenant: Arc<Tenant>,
}

impl SpillSpace for SpillDirectory {
    fn create(&self) -> Result<Box<dyn SpillFile>, ExecError> {
        let file = self.directory.temporary_file().map_err(rejection)?;
        Ok(Box::new(Blocks { file, space: self.clone(), bytes: 0, blocks: Vec::new(), permits: Vec::new() }))
    }
}

fn rejection(reason: impl std::fmt::Display) -> ExecError {
    ExecError::memory_limit(format!(
        "The query needs more memory than limits.query_memory_bytes_max, and cannot spill to disk: \
         {reason}. Sort or group fewer rows at a time."
    ))
}

struct Blocks {
    file: File,
    space: SpillDirectory,
    bytes: u64,
    /// The offset, the length and the checksum of each block.
    blocks: Vec<(u64, usize, u32)>,
    permits: Vec<Permit>,
}

impl SpillFile for Blocks {
    fn write(&mut self, block: &[u8]) -> Result<(), ExecError> {
        let (offset, length) = (self.bytes, block.len() as u64);
        self.bytes += length;
        let SpillDirectory { quota, tenant, .. } = &self.space;
        self.permits.push(quota.try_acquire(tenant, length).ok_or_else(|| {
            let mut error =
                rejection(format!("limits.spill_bytes_max ({} bytes) is exhausted", quota.capacity));
            error.message.extend(tenant.describe_shares());
            error
        })?);
        if file_system(&self.space.directory).is_some_and(|disk| disk.free_bytes < RESERVED_BYTES + length) {
            return Err(rejection("the disk is nearly full"));
        }
        self.blocks.push((offset, block.len(), crc32c::crc32c(block)));
        self.file.write_all_at(block, offset).map_err(rejection)
    }

    fn read(&self, block: usize) -> Result<Vec<u8>, ExecError> {
        let (offset, length, checksum) = self.blocks[block];
        let mut bytes = vec![0; length];
        self.file.read_exact_at(&mut bytes, offset).map_err(rejection)?;
        if crc32c::crc32c(&bytes) == checksum {
            Ok(bytes)
        } else {
            Err(rejection("the disk returned corrupt data"))
        }
    }
}
