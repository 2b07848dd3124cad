//! Sends and receives the [`HistoryFiles`] that precede a snapshot.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::AsyncRuntime;

use super::network::{Peer, broken};
use crate::HistoryFiles;
use crate::disk::is_no_space;
use crate::log::Vote;
use crate::messages::{Request, Response, SnapshotChunk};
use crate::network::{CallError, Channel};
use crate::runtime::{Runtime, offloaded};

const READ_ATTEMPTS: u32 = 5;
const READ_RETRY_DELAY: Duration = Duration::from_millis(50);

impl<T: Runtime> Peer<T> {
    /// Skips a file that stays unreadable, so that the member still catches up. It requests the file from its other
    /// peers afterwards.
    pub(crate) async fn send_history(
        &self,
        files: &Arc<dyn HistoryFiles>,
        names: Vec<String>,
        vote: Vote,
        ttl: Duration,
    ) -> Result<(), CallError> {
        for name in names {
            for attempt in 1..=READ_ATTEMPTS {
                match self.send_history_file(files, &name, vote, ttl).await {
                    Ok(sent) => {
                        sent?;
                        break;
                    }
                    Err(error) if is_no_space(&error) => return Err(broken(error)),
                    Err(_) if attempt < READ_ATTEMPTS => T::Rt::sleep(READ_RETRY_DELAY).await,
                    Err(error) => tracing::error!("could not read the history file {name}: {error}"),
                }
            }
        }
        Ok(())
    }

    /// The outer error is that of the local disk.
    async fn send_history_file(
        &self,
        files: &Arc<dyn HistoryFiles>,
        name: &str,
        vote: Vote,
        ttl: Duration,
    ) -> io::Result<Result<(), CallError>> {
        let (files, requested) = (Arc::clone(files), name.to_owned());
        let Some(content) = offloaded::<T, _>(move || files.open(&requested)).await?? else {
            return Ok(Ok(()));
        };
        let total = content.len()?;
        // The first chunk is empty, because the peer may not need the file.
        let (mut offset, mut data) = (0, Bytes::new());
        loop {
            let end = offset + data.len() as u64;
            let chunk = SnapshotChunk { vote, name: name.into(), offset, total, data };
            match self.call(Channel::Snapshot, Request::HistoryChunk(chunk), ttl).await {
                Ok(Response::SnapshotChunk { received }) if received == total => return Ok(Ok(())),
                Ok(Response::SnapshotChunk { received }) if received == end => offset = end,
                Ok(Response::Rejected(reason)) => return Ok(Err(CallError::Broken(reason))),
                Ok(_) => return Ok(Err(CallError::Broken("unexpected response to a history chunk".into()))),
                Err(error) => return Ok(Err(error)),
            }
            data = self.read_chunk(&content, offset, total).await?;
        }
    }
}

/// A history contains only committed transactions, so even a deposed leader's files are valid.
pub(super) async fn receive<T: Runtime>(
    files: Option<Arc<dyn HistoryFiles>>,
    chunk: SnapshotChunk,
) -> io::Result<Response> {
    let SnapshotChunk { name, offset, total, data, .. } = chunk;
    let store = move || files.map_or(Ok(total), |files| files.receive(&name, offset, total, &data));
    Ok(Response::SnapshotChunk { received: offloaded::<T, _>(store).await?? })
}
