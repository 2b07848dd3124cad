//! The log's helper thread. It creates the spare file, writes zeros after the write position, and removes old
//! segments, so that the writer does not wait for these.
//!
//! Each file has one owner at a time (`docs/architecture/storage.md`). The writer transfers a file with a
//! [`HelperJob`], and does not touch it until the response arrives. Only the current segment is shared, and
//! its [`Frontier`] gives each byte one owner.

use std::io;
use std::sync::Arc;

use super::backend::{LogMetrics, WriteError};
use super::errors::classify;
use super::frontier::Frontier;
use super::segment;
use crate::disk::{Disk, DiskFile};
use crate::threads::{JoinHandle, Receiver, Sender, channel, spawn_thread};

/// The number of zero bytes written with one call. The writer waits for at most one such call.
const ZEROS_CHUNK_BYTES: u64 = 256 << 10;

/// The spare file, or the reason why there is none.
pub(super) type SpareResult = Result<Arc<dyn DiskFile>, WriteError>;

pub(super) enum HelperJob {
    /// Fill a part of a segment, after the write position, with zeros.
    ZeroFill { file: Arc<dyn DiskFile>, from: u64, until: u64, frontier: Arc<Frontier> },
    /// Create a spare file of this size, and send it back.
    Spare { bytes: u64, reply: Sender<SpareResult> },
    /// Remove these obsolete segments. Any that survive a restart are removed later.
    Remove(Vec<String>),
}

/// Runs jobs in submission order: on its thread, or inline if it has none, as in a simulation.
pub(super) struct Helper {
    disk: Arc<dyn Disk>,
    metrics: Arc<LogMetrics>,
    thread: Option<(Sender<HelperJob>, JoinHandle<()>)>,
}

impl Helper {
    pub(super) fn new(disk: Arc<dyn Disk>, metrics: Arc<LogMetrics>) -> Helper {
        Helper { disk, metrics, thread: None }
    }

    /// Starts the thread, if the system allows it.
    pub(super) fn start(&mut self) {
        let (sender, jobs) = channel();
        let helper = Helper::new(Arc::clone(&self.disk), Arc::clone(&self.metrics));
        // A panic in the thread is not contained: the writer would wait forever for a part of the file that
        // the helper has claimed.
        let thread = spawn_thread("samyama-log-ahead", move || helper.run_all(&jobs));
        self.thread = thread.ok().map(|thread| (sender, thread));
    }

    /// Waits for all jobs and stops the thread.
    pub(super) fn stop(&mut self) {
        if let Some((sender, thread)) = self.thread.take() {
            drop(sender);
            // If the thread panicked, the node is already stopping.
            let _ = thread.join();
        }
    }

    pub(super) fn has_thread(&self) -> bool {
        self.thread.is_some()
    }

    pub(super) fn submit(&self, job: HelperJob) {
        match &self.thread {
            // This fails only after a panic of the thread, which stops the node.
            Some((sender, _)) => drop(sender.send(job)),
            None => self.run(job),
        }
    }

    fn run_all(&self, jobs: &Receiver<HelperJob>) {
        while let Ok(job) = jobs.recv() {
            self.run(job);
        }
    }

    fn run(&self, job: HelperJob) {
        match job {
            // Errors are ignored: without zeros a sync is slower, and nothing else changes.
            HelperJob::ZeroFill { file, from, until, frontier } => {
                drop(fill_with_zeros(&*file, from, until, &frontier))
            }
            HelperJob::Remove(names) => {
                let removed = names.iter().try_for_each(|name| self.disk.remove(name));
                if let Err(error) = removed.and_then(|()| self.disk.sync_directory()) {
                    tracing::warn!("could not remove obsolete files {names:?}: {error}");
                }
            }
            HelperJob::Spare { bytes, reply } => {
                let result = segment::create_spare(&*self.disk, bytes);
                let result = result.map_err(|error| classify(&*self.disk, "", &error));
                match &result {
                    Ok(_) => self.metrics.set_disk_full(None),
                    Err(WriteError::NoSpace(reason)) => self.metrics.set_disk_full(Some(reason.clone())),
                    Err(WriteError::Failed(_)) => {}
                }
                drop(reply.send(result));
            }
        }
    }
}

fn fill_with_zeros(file: &dyn DiskFile, from: u64, until: u64, frontier: &Frontier) -> io::Result<()> {
    let bytes = vec![0; ZEROS_CHUNK_BYTES as usize];
    let mut at = from;
    while let Some(chunk) = frontier.claim(at, until, ZEROS_CHUNK_BYTES) {
        let len = (chunk.end - chunk.start) as usize;
        let written = file.write_all_at(&bytes[..len], chunk.start);
        frontier.release();
        written?;
        at = chunk.end;
    }
    if at == from { Ok(()) } else { file.sync_data() }
}
