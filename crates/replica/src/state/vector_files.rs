//! Persists a database's HNSW graphs to avoid rebuilding them at startup (`docs/format/vector_cache.md`).
//!
//! The files are a cache. One that is missing, corrupt or stale costs only time, so errors are logged and
//! nothing is flushed.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_base::directory::Directory;
use samyama_base::os_usage::file_system;
use samyama_bytes::{envelope, open_envelope};
use samyama_graph::vector::HnswBuilder;
use samyama_graph::{IndexId, View};

const MAGIC: &[u8; 8] = b"SAMYHNSW";
const VERSION: u16 = 2;
/// A cache leaves this much of the disk free, because a node stops if its log cannot grow.
const RESERVED_BYTES: u64 = 1 << 30;

pub(super) struct VectorFiles {
    data: Arc<Directory>,
    /// Relative to `data`.
    directory: PathBuf,
    /// The fingerprint of the schema for which the files of dropped indexes were removed.
    cleaned_for: Mutex<Option<u128>>,
}

impl VectorFiles {
    pub(super) fn new(data: Arc<Directory>, directory: PathBuf) -> Self {
        Self { data, directory, cleaned_for: Mutex::default() }
    }

    fn path(&self, builder: &HnswBuilder) -> PathBuf {
        let (IndexId(index), dimensions) = builder.space;
        self.directory.join(format!("{index}-{dimensions}.hnsw"))
    }

    /// Loads the saved graph into an empty builder.
    pub(super) fn load(&self, builder: &mut HnswBuilder) {
        if builder.is_unbuilt()
            && let Err(error) = self.read(builder)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(%error, file = %self.path(builder).display(), "a saved vector index is unusable and will be rebuilt");
        }
    }

    fn read(&self, builder: &mut HnswBuilder) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.data.open(self.path(builder))?.read_to_end(&mut bytes)?;
        let content = open_envelope(MAGIC, VERSION, &bytes)
            .map_err(|error| io::Error::other(format!("wrong {error:?}")))?;
        Ok(builder.load(content)?)
    }

    /// Saves the graph of a builder if enough of it has changed.
    pub(super) fn save(&self, builder: &mut HnswBuilder) {
        let Some(links) = builder.save() else { return };
        let bytes = envelope(MAGIC, VERSION, &links);
        let (path, unfinished) = (self.path(builder), self.path(builder).with_extension("tmp"));
        let write = || {
            // Do not recreate the directory of a dropped database.
            if file_system(&self.data.create_directory(&self.directory)?)
                .is_some_and(|disk| disk.free_bytes < RESERVED_BYTES + bytes.len() as u64)
            {
                return Err(io::Error::other("the disk is nearly full"));
            }
            let mut file = self.data.open_or_create(&unfinished)?;
            file.set_len(0)?;
            file.write_all(&bytes)?;
            self.data.rename(&unfinished, &path)
        };
        if let Err(error) = write() {
            drop(self.data.remove(&unfinished));
            tracing::warn!(%error, file = %path.display(), "could not save a vector index; the next startup will rebuild the unsaved part");
        }
    }

    /// Removes the files of indexes that were dropped. While the log is replayed, later indexes do not exist yet and keep theirs.
    pub(super) fn remove_dropped(&self, view: &View) {
        if view.is_schema_only()
            || self.cleaned_for.lock().replace(view.schema_fingerprint()) == Some(view.schema_fingerprint())
        {
            return;
        }
        let Ok(directory) = self.data.open_directory(&self.directory) else { return };
        for file in directory.list().unwrap_or_default() {
            let number = file.to_str().and_then(|name| name.split('-').next()?.parse::<u32>().ok());
            if number.is_some_and(|number| {
                number < view.next_index_id().0 && view.indexes().all(|index| index.id.0 != number)
            }) {
                drop(directory.remove(file));
            }
        }
    }
}
