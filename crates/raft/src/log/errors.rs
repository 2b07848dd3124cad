//! Classifies disk errors as fatal or retryable, and adds advice for the operator.

use std::io;

use super::backend::WriteError;
use crate::disk::{Disk, OutOfFiles, is_no_space};

/// Classifies the error of a call that can be retried if the disk was full.
pub(super) fn classify(disk: &dyn Disk, name: &str, error: &io::Error) -> WriteError {
    if OutOfFiles::is(error) {
        return WriteError::NoSpace(format!(
            "{}: could not open a log file: {error}. This is not a disk failure. Writes are rejected until \
             file descriptors are available; reads continue. Raise the limit (`ulimit -n`, or LimitNOFILE \
             in systemd) before the next start",
            disk.describe("")
        ));
    }
    if is_no_space(error) {
        return WriteError::NoSpace(format!(
            "{}: no space for the log ({error}). Writes are rejected until space is freed or the volume is \
             enlarged; reads continue, and no restart is needed",
            disk.describe("")
        ));
    }
    failed(disk, name, error)
}

/// Returns a fatal error, after which nothing more is written.
pub(super) fn failed(disk: &dyn Disk, name: &str, error: &io::Error) -> WriteError {
    WriteError::Failed(format!(
        "{}: writing or flushing the log failed: {error}. The state of the file is unknown, so this node is \
         stopping; no write was acknowledged after the failure. Free space or replace the disk, then \
         restart the node; if the log is then rejected, remove this node from the cluster and add a new one",
        disk.describe(name)
    ))
}
