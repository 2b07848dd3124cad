//! Seeds: initial graphs for new databases, from `samyama import` or `samyama restore` (decision 0710).
//!
//! This node generates the seed id and releases the seed only once, so at most one node bootstraps a database
//! from it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use samyama_graph::View;
use samyama_memory::MemoryPool;
use samyama_replica::consensus::random_uuid;

/// An unused seed expires after this time.
const SEED_TTL: Duration = Duration::from_secs(300);
/// The default database's seed file in a new data directory.
const FILE: &str = "SEED";

/// Unclaimed seeds by id, held in memory only.
#[derive(Clone, Default)]
pub struct Seeds(Arc<Mutex<BTreeMap<String, View>>>);

impl Seeds {
    /// Keeps a seed for a limited time, and returns its id.
    pub fn insert(&self, seed: View) -> String {
        let id = random_uuid();
        self.0.lock().insert(id.clone(), seed);
        let (seeds, expiring) = (self.clone(), id.clone());
        tokio::spawn(async move {
            tokio::time::sleep(SEED_TTL).await;
            tokio::task::spawn_blocking(move || drop(seeds.take(&expiring)));
        });
        id
    }

    pub fn contains(&self, id: &str) -> bool {
        self.0.lock().contains_key(id)
    }

    pub fn ids(&self) -> Vec<String> {
        self.0.lock().keys().cloned().collect()
    }

    pub fn take(&self, id: &str) -> Option<View> {
        self.0.lock().remove(id)
    }
}

/// Reads and verifies a seed. Aborts before the process runs out of memory.
pub fn read(mut input: impl Read, memory: &MemoryPool) -> io::Result<View> {
    let admit = |bytes| {
        memory.measure_headroom();
        let free_bytes = memory.seed_headroom();
        if free_bytes > bytes {
            return Ok(free_bytes - bytes);
        }
        memory.record_growth_rejection();
        let reason = "the graph does not fit in the memory of this node (limits.memory_bytes_max)";
        Err(io::Error::new(io::ErrorKind::OutOfMemory, reason))
    };
    samyama_graph::read_snapshot_within(&mut input, &admit)?.with_all_indexes(&|| admit(0).map(drop))
}

/// Reads the seed in a data directory, if there is one.
pub fn read_from_directory(directory: &str, memory: &MemoryPool) -> io::Result<Option<View>> {
    let path = Path::new(directory).join(FILE);
    if directory.is_empty() || !path.is_file() {
        return Ok(None);
    }
    read(BufReader::new(File::open(path)?), memory).map(Some)
}
