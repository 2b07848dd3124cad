//! A disk wrapper that measures sync latency and the bytes read during startup. It uses the real clock, so
//! simulations do not use it.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_base::histogram::{Histogram, RecentHistogram};

use super::{Disk, DiskFile};
use crate::startup::StartupProgress;

/// The metrics that an [`InstrumentedDisk`] updates.
#[derive(Clone, Default)]
pub(crate) struct DiskMetrics {
    /// The duration of each successful sync of a file.
    pub(crate) syncs: Arc<Histogram>,
    pub(crate) recent_syncs: Arc<RecentHistogram>,
    /// Counts bytes read. Only used during startup.
    pub(crate) startup: Arc<StartupProgress>,
}

impl DiskMetrics {
    pub(crate) fn record_sync(&self, elapsed: Duration) {
        self.syncs.observe(elapsed);
        self.recent_syncs.observe(elapsed);
    }
}

/// Delegates to `inner` and records metrics.
pub(crate) struct InstrumentedDisk<D> {
    inner: D,
    metrics: DiskMetrics,
}

impl<D: Disk> InstrumentedDisk<D> {
    pub(crate) fn new(inner: D, metrics: DiskMetrics) -> Self {
        Self { inner, metrics }
    }
}

impl<D: Disk> Disk for InstrumentedDisk<D> {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let inner = self.inner.open(name)?;
        Ok(Arc::new(InstrumentedFile { inner, metrics: self.metrics.clone() }))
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

struct InstrumentedFile {
    inner: Arc<dyn DiskFile>,
    metrics: DiskMetrics,
}

impl DiskFile for InstrumentedFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.inner.read_exact_at(buffer, offset)?;
        self.metrics.startup.record_read(buffer.len() as u64);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.inner.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        let started = Instant::now();
        self.inner.sync_data()?;
        self.metrics.record_sync(started.elapsed());
        Ok(())
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.inner.reserve(bytes)
    }

    fn check_name(&self, name: &str) -> io::Result<()> {
        self.inner.check_name(name)
    }

    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }
}
