//! A disk wrapper that measures sync latency and the bytes read during startup. It uses the real clock, so
//! simulations do not use it.

use std::io;
use std::sync::Arc;
use std::time::Instant;

use samyama_base::histogram::{Histogram, RecentHistogram};

use super::{Disk, DiskFile};
use crate::starting::StartProgress;

/// The metrics that a [`MeasuredDisk`] updates.
#[derive(Clone, Default)]
pub(crate) struct Meters {
    /// The duration of each successful sync of a file.
    pub(crate) syncs: Arc<Histogram>,
    pub(crate) recent_syncs: Arc<RecentHistogram>,
    /// Counts bytes read. Only used during startup.
    pub(crate) starting: Arc<StartProgress>,
}

/// Delegates to `inner` and records metrics.
pub(crate) struct MeasuredDisk<D> {
    inner: D,
    meters: Meters,
}

impl<D: Disk> MeasuredDisk<D> {
    pub(crate) fn new(inner: D, meters: Meters) -> Self {
        Self { inner, meters }
    }
}

impl<D: Disk> Disk for MeasuredDisk<D> {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let inner = self.inner.open(name)?;
        Ok(Arc::new(MeasuredFile { inner, meters: self.meters.clone() }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.inner.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.inner.remove(name)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.inner.sync_directory()
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.inner.list()
    }

    fn describe(&self, name: &str) -> String {
        self.inner.describe(name)
    }
}

struct MeasuredFile {
    inner: Arc<dyn DiskFile>,
    meters: Meters,
}

impl DiskFile for MeasuredFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.inner.read_exact_at(buffer, offset)?;
        let bytes = buffer.len() as u64;
        self.meters.starting.advance(bytes, bytes)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        let began = Instant::now();
        self.inner.sync_data()?;
        let took = began.elapsed();
        self.meters.syncs.observe(took);
        self.meters.recent_syncs.observe(took);
        Ok(())
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.inner.reserve(bytes)
    }

    fn check_not_deleted(&self) -> io::Result<()> {
        self.inner.check_not_deleted()
    }

    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }
}
