//! Sends and receives the [`HistoryFiles`] that precede a snapshot.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::network::{Peer, broken};
use crate::HistoryFiles;
use crate::log::Vote;
use crate::messages::{Request, Response, SnapshotChunk};
use crate::network::{CallError, Channel};
use crate::runtime::{Runtime, offloaded};

impl<T: Runtime> Peer<T> {
    pub(super) async fn send_history(
        &self,
        files: &Arc<dyn HistoryFiles>,
        vote: Vote,
        ttl: Duration,
    ) -> Result<(), CallError> {
        for name in files.list() {
            let (files, requested) = (Arc::clone(files), name.clone());
            let opened = offloaded::<T, _>(move || files.open(&requested)).await;
            let Some(content) = opened.flatten().map_err(broken)? else { continue };
            let total = content.len().map_err(broken)?;
            // The first chunk is empty, because the peer may not need the file.
            let (mut offset, mut data) = (0, Bytes::new());
            loop {
                let end = offset + data.len() as u64;
                let chunk = SnapshotChunk { vote, name: name.clone(), offset, total, data };
                match self.call(Channel::Snapshot, Request::HistoryChunk(chunk), ttl).await? {
                    Response::SnapshotChunk { received } if received == total => break,
                    Response::SnapshotChunk { received } if received == end => offset = end,
                    Response::Rejected(reason) => return Err(CallError::Broken(reason)),
                    _ => return Err(CallError::Broken("unexpected response to a history chunk".into())),
                }
                data = self.read_chunk(&content, offset, total).await?;
            }
        }
        Ok(())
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
