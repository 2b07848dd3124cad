//! Keeps a database that is being loaded within the memory limit.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::{MemoryPool, meter};

/// A database of this size always opens, so that a full node keeps serving its small ones.
const SMALL_DATABASE_BYTES: u64 = 16 * MIB;
/// How long a load waits for memory to be freed, such as the graph that it replaces.
const WAIT_MAX: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const MIB: u64 = 1 << 20;

/// The loading of one database.
#[derive(Clone)]
pub struct Load {
    pool: Arc<MemoryPool>,
    used_before_bytes: u64,
}

impl Load {
    pub fn begin(pool: &Arc<MemoryPool>) -> Self {
        Self { pool: Arc::clone(pool), used_before_bytes: stored_bytes(pool) }
    }

    #[must_use]
    pub fn restart(self) -> Self {
        Self::begin(&self.pool)
    }

    /// Checks that `remaining_bytes` fit beside what has been loaded. Blocks briefly if they do not.
    ///
    /// # Errors
    /// `OutOfMemory`, with what to do about it.
    pub fn admit(&self, remaining_bytes: u64) -> io::Result<()> {
        let deadline = Instant::now() + WAIT_MAX;
        while let Some(reason) = self.shortage(remaining_bytes) {
            if Instant::now() >= deadline {
                let advice = "Add memory, or stop another database. No data was lost";
                let message = format!("the database does not fit in memory: {reason}. {advice}");
                return Err(io::Error::new(io::ErrorKind::OutOfMemory, message));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn shortage(&self, remaining_bytes: u64) -> Option<String> {
        let total_bytes = stored_bytes(&self.pool).saturating_add(remaining_bytes);
        let limit_bytes = self.pool.thresholds.limit;
        if total_bytes <= self.used_before_bytes + SMALL_DATABASE_BYTES {
            return None;
        }
        let limit = match total_bytes > limit_bytes {
            true => format!("limits.memory_bytes_max is {} MiB", limit_bytes / MIB),
            false => meter::exceeded_limit(remaining_bytes)?.to_string(),
        };
        Some(format!("this node needs more than {} MiB, and {limit}", total_bytes / MIB))
    }
}

/// Reservations do not count: queries must not keep a database closed.
fn stored_bytes(pool: &MemoryPool) -> u64 {
    let stats = pool.stats();
    stats.used_bytes - stats.reserved_bytes
}
