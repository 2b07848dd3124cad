//! Repairs damaged replicas from their peers, and keeps the evidence.

use std::collections::BTreeMap;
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
/// Often no peer has the missing history, so the requests slow down. The period is prime so that they reach every peer.
const EAGER_ROUNDS: usize = 10;
const PERIOD_ROUNDS: usize = 13;
/// A replica that is damaged more often needs an operator, and its copies must not fill the disk.
const PRESERVED_MAX: usize = 3;
const COPYING: &str = "entries.tmp";

/// Requests lost history files, and notices when the operator deletes preserved directories.
pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    node.list_preserved().await;
    // For how many rounds each file has been missing.
    let mut rounds = BTreeMap::<(GroupId, String), usize>::new();
    loop {
        T::Rt::sleep(INTERVAL).await;
        if !node.preserved.lock().is_empty() {
            node.list_preserved().await;
        }
        let mut members = node.open.lock().clone();
        members.insert(GroupId::SYSTEM, node.system.clone());
        let lost = members.iter().filter_map(|(group, member)| Some((*group, member.lost_history()?)));
        rounds = lost.map(|file| (file.clone(), rounds.get(&file).map_or(0, |round| round + 1))).collect();
        let due = rounds.iter().filter(|(_, round)| is_due(**round));
        join_all(due.map(|((group, name), round)| members[group].request_history(name.clone(), *round)))
            .await;
    }
}

fn is_due(round: usize) -> bool {
    round < EAGER_ROUNDS || round.is_multiple_of(PERIOD_ROUNDS)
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
        match &preserved {
            Ok(_) => self.preserve_errors.lock().remove(&group),
            Err(error) => self.preserve_errors.lock().insert(group, error.to_string()),
        };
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
