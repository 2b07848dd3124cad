//! Repairs damaged replicas from their peers, and keeps the evidence.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use samyama_bytes::write_block;

use super::{PRESERVED_ENTRIES, ReplicaManager};
use crate::disk::{Disk, FileWriter, is_no_space, write_atomically};
use crate::limits::APPEND_BYTES_MAX;
use crate::log::Log;
use crate::runtime::Runtime;
use crate::{GroupId, LogIndex};

const INTERVAL: Duration = Duration::from_secs(5);
/// A replica that is damaged more often needs an operator, and its copies must not fill the disk.
const PRESERVED_MAX: usize = 3;
const COPYING: &str = "entries.tmp";

/// Requests lost history files, and notices when the operator deletes preserved directories.
pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    node.list_preserved().await;
    for attempt in 0.. {
        T::Rt::sleep(INTERVAL).await;
        if !node.preserved.lock().is_empty() {
            node.list_preserved().await;
        }
        let members = node.members();
        join_all(members.iter().chain([&node.system]).map(|member| member.request_lost_history(attempt)))
            .await;
    }
}

impl<T: Runtime> ReplicaManager<T> {
    async fn list_preserved(&self) {
        let disks = Arc::clone(&self.disks);
        if let Ok(names) = self.run_disk_io(move || disks.preserved()).await {
            *self.preserved.lock() = names;
        }
    }

    pub(super) fn may_rebuild_automatically(&self, group: GroupId) -> bool {
        let prefix = format!("{group}-");
        self.preserved.lock().iter().filter(|name| name.starts_with(&prefix)).count() < PRESERVED_MAX
    }

    /// Sets aside the files and the log entries of a closed replica that left its group at `removed_at`.
    pub(super) async fn preserve(
        &self,
        group: GroupId,
        removed_at: LogIndex,
        reason: String,
    ) -> io::Result<()> {
        let (disks, log) = (Arc::clone(&self.disks), self.environment.log.group(group)?);
        let reading = log.clone();
        let preserving = self.run_disk_io(move || {
            let name = format!("{group}-{removed_at}");
            let disk = disks.open_preserved(&name)?;
            write_atomically(&*disk, "REASON", format!("{reason}\n").as_bytes())?;
            // The replica stays whole until its log is copied, which can fill the disk.
            // After a complete copy, an earlier attempt may have erased the log.
            if !disk.list()?.iter().any(|name| name == PRESERVED_ENTRIES) {
                copy_entries(&reading, &*disk).inspect_err(|_| drop(disk.remove(COPYING)))?;
            }
            disks.preserve(group, &name).map(|()| disk.describe(""))
        });
        let preserved = preserving.await;
        log.close().await;
        tracing::warn!("discarded this replica; its files are kept in {}", preserved?);
        self.list_preserved().await;
        Ok(())
    }
}

/// Copies the entries up to the first that is unreadable for good. All groups share the log's own files.
fn copy_entries(log: &Log, disk: &dyn Disk) -> io::Result<()> {
    let mut out = FileWriter::new(disk.open(COPYING)?);
    let mut next = log.bounds().0.map_or(0, |purged| purged.index + 1);
    let mut bytes_max = APPEND_BYTES_MAX;
    loop {
        let batch = log.read(next..LogIndex::MAX, bytes_max).or_else(|_| {
            // A batch fails as a whole.
            bytes_max = 1;
            log.read(next..next + 1, bytes_max)
        });
        let entries = batch.or_else(|error| if is_no_space(&error) { Err(error) } else { Ok(Vec::new()) })?;
        let Some(last) = entries.last() else { break };
        entries.iter().try_for_each(|entry| write_block(entry, &mut out))?;
        next = last.id.index + 1;
    }
    out.finish()?;
    disk.rename(COPYING, PRESERVED_ENTRIES)?;
    disk.sync_directory()
}
