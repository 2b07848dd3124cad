//! Decides whether an error of the disk ends the log or only delays it, and says what the operator can do.

use std::io;

use super::backend::WriteError;
use crate::disk::{Disk, OutOfFiles, is_no_room};

/// Returns the error for a call that can be repeated if it has found no room.
pub(super) fn classify(disk: &dyn Disk, name: &str, error: &io::Error) -> WriteError {
    if OutOfFiles::is(error) {
        return WriteError::NoRoom(format!(
            "{}: no file can be opened for the log: {error}. The disk is well. Writes are refused until others close files \
             or sockets; reads go on. Raise the limit (`ulimit -n`, LimitNOFILE of systemd) before the next start",
            disk.describe("")
        ));
    }
    if is_no_room(error) {
        return WriteError::NoRoom(format!(
            "{}: no room for the log ({error}). Writes are refused until space is freed or the volume is enlarged; reads \
             go on, and nothing needs to be restarted",
            disk.describe("")
        ));
    }
    failed(disk, name, error)
}

/// Returns the error after which nothing more is written.
pub(super) fn failed(disk: &dyn Disk, name: &str, error: &io::Error) -> WriteError {
    WriteError::Failed(format!(
        "{}: writing or flushing the log failed: {error}. What the file holds is not known any more, so this node stops, \
         and nothing was acknowledged since. Free space or replace the disk, then start it again; if the log is then \
         refused, remove this node from the cluster and add a new one",
        disk.describe(name)
    ))
}
