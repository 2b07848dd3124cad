//! Handles peer requests.

use std::io;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use openraft::raft::{
    AppendEntriesRequest, AppendError, TransferLeaderError, TransferLeaderRequest, VoteRequest,
};
use openraft::storage::Snapshot;
use openraft::{AsyncRuntime, ReadPolicy};
use samyama_base::failpoints::{self, Failpoint};
use tokio::sync::{Mutex, oneshot};

use super::apply::SharedMachine;
use super::apply::header_to_meta;
use super::convert::*;
use super::history_transfer;
use super::network::any_error;
use super::snapshots::{PartialSnapshot, RECEIVER_FULL, SnapshotData, SnapshotStore};
use super::types::*;
use crate::disk::is_no_space;
use crate::lease::Leases;
use crate::log::{EntryKind, Log, LogEntry, Vote};
use crate::messages::{Request, Response, SnapshotChunk};
use crate::runtime::offloaded;
use crate::{Decode, FreesSpace, HistoryFiles, Leadership};

/// How long the leader waits between polls of a snapshot installation. It is far below the time limit of a
/// request, because a large snapshot takes minutes to install.
const INSTALLATION_POLL_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Default)]
enum Incoming {
    #[default]
    Idle,
    Receiving(PartialSnapshot),
    /// All chunks have arrived. A task decodes and installs the snapshot, then sends the response.
    Installing {
        name: String,
        response: oneshot::Receiver<io::Result<Response>>,
    },
}

/// Why a replica rejects a log or snapshot that contradicts its committed entries.
pub(crate) const LOST_WRITES: &str = "its leader has LOST committed entries, as after a rolled-back disk. This may be \
     the only copy of acknowledged writes: save them with `samyama log salvage --standalone`";

/// Handles the requests that peers send to this node.
pub(crate) struct Server<T: Runtime> {
    pub(crate) raft: Raft<T>,
    log: Log,
    leases: Arc<Leases>,
    pub(crate) snapshots: Option<SnapshotStore>,
    pub(crate) history: Option<Arc<dyn HistoryFiles>>,
    machine: SharedMachine,
    /// Verifies a snapshot without loading it.
    pub(crate) check: Decode,
    pub(crate) frees_space: FreesSpace,
    /// The incoming snapshot. There is at most one at a time.
    incoming: Mutex<Incoming>,
    runtime: PhantomData<T>,
}

impl<T: Runtime> Server<T> {
    pub(crate) fn new(
        raft: Raft<T>,
        log: Log,
        leases: Arc<Leases>,
        snapshots: Option<SnapshotStore>,
        history: Option<Arc<dyn HistoryFiles>>,
        machine: SharedMachine,
    ) -> io::Result<Self> {
        let (check, frees_space) =
            machine.with(|machine| (machine.check_snapshot(), machine.frees_space()))?;
        Ok(Server {
            machine,
            raft,
            log,
            leases,
            snapshots,
            history,
            check,
            frees_space,
            incoming: Mutex::default(),
            runtime: PhantomData,
        })
    }

    pub(crate) async fn handle(&self, request: Request) -> Response {
        match self.try_handle(request).await {
            Ok(response) => response,
            Err(reason) => Response::Rejected(reason),
        }
    }

    async fn try_handle(&self, request: Request) -> Result<Response, String> {
        match request {
            Request::Append { vote, previous, committed, entries, requests_promise } => {
                // If the disk is full, entries are rejected here. Accepted entries must be written in order,
                // so later votes would have to wait for space too.
                if let Some(reason) = self.disk_full_reason_for(&entries) {
                    return Err(format!("{RECEIVER_FULL}: {reason}"));
                }
                if let Some((first, committed)) = entries.first().zip(committed) {
                    self.machine.missed.record_append(first.id.index, committed.index);
                }
                let entries: io::Result<Vec<_>> = entries.into_iter().map(to_openraft_entry::<T>).collect();
                let request = AppendEntriesRequest {
                    vote: to_openraft_vote::<T>(vote),
                    prev_log_id: previous.map(to_openraft_log_id::<T>),
                    entries: entries.map_err(|error| error.to_string())?,
                    leader_commit: committed.map(to_openraft_log_id::<T>),
                };
                let promises = &self.leases.promises;
                let before = promises.begin_request();
                let response = self.raft.append_entries(request).await.map_err(|error| error.to_string())?;
                Ok(match response {
                    Ok(_) if requests_promise => {
                        let promised = promises.grant::<T>(vote.leader, before);
                        Response::AppendSuccess { promise_ms: promised.as_millis() as u32 }
                    }
                    Ok(_) => Response::AppendSuccess { promise_ms: 0 },
                    Err(AppendError::Conflict { .. }) => Response::AppendConflict,
                    Err(AppendError::HigherVote(higher)) => {
                        Response::AppendHigherVote(from_openraft_vote::<T>(&higher))
                    }
                })
            }
            Request::Vote { vote, last, transfer } => self.handle_vote(vote, last, transfer, false).await,
            Request::PreVote { vote, last, .. } => self.handle_vote(vote, last, None, true).await,
            Request::Transfer { from, to, last } => self.handle_transfer(from, to, last).await,
            Request::SnapshotChunk(chunk) => self.receive(chunk).await.map_err(transfer_rejection),
            Request::HistoryChunk(chunk) => {
                history_transfer::receive::<T>(self.history.clone(), chunk).await.map_err(transfer_rejection)
            }
            Request::DiskSpace => {
                Ok(Response::DiskSpace { has_space: self.log.disk_full_reason().is_none() })
            }
            // `Member::peer_handler` has handled it, because only the task for membership changes may do this.
            Request::UpdateAddress { .. } => Err("address changes are not handled here".into()),
            // `Member::peer_handler` has handled these, because they need node-wide state.
            Request::Heartbeat { .. }
            | Request::Report
            | Request::Crashing
            | Request::Displaced
            | Request::Health(_)
            | Request::Matched
            | Request::History { .. }
            | Request::LeaderTimeout { .. }
            | Request::Members { .. }
            | Request::Applied { .. }
            | Request::Fingerprint { .. } => Err("only single-group requests are handled here".into()),
            Request::ReadIndex => {
                let linearizer = self
                    .raft
                    .get_read_linearizer(ReadPolicy::ReadIndex)
                    .await
                    .map_err(|error| error.to_string())?;
                Ok(Response::ReadIndex { index: linearizer.read_log_id().index() })
            }
        }
    }

    /// Returns the reason why these entries are rejected, if the disk is full. A new leader sends entries
    /// that this node already has, and its blank first entry, which fits into the reserved space.
    /// Linearizable reads wait for that entry.
    fn disk_full_reason_for(&self, entries: &[LogEntry]) -> Option<Arc<str>> {
        self.log.disk_full_reason()?;
        let is_new = |entry: &LogEntry| self.log.id_at(entry.id.index) != Some(entry.id);
        let mut needing_space =
            entries.iter().filter(|entry| entry.kind != EntryKind::Blank && is_new(entry));
        needing_space.find_map(|entry| self.log.disk_full_reason_for(&entry.payload, self.frees_space))
    }

    async fn handle_vote(
        &self,
        candidate: Vote,
        last: Option<crate::log::LogId>,
        transfer: Option<Leadership>,
        is_pre_vote: bool,
    ) -> Result<Response, String> {
        let mut request =
            VoteRequest::new(to_openraft_vote::<T>(candidate), last.map(to_openraft_log_id::<T>));
        request.leadership_transfer_from =
            transfer.map(|leader| to_openraft_vote::<T>(Vote { leader, committed: true }));
        let response =
            if is_pre_vote { self.raft.pre_vote(request).await } else { self.raft.vote(request).await };
        let response = response.map_err(|error| error.to_string())?;
        Ok(Response::Vote {
            vote: from_openraft_vote::<T>(&response.vote),
            granted: response.vote_granted,
            last: response.last_log_id.as_ref().map(log_id::<T>),
        })
    }

    async fn handle_transfer(
        &self,
        from: Vote,
        to: u64,
        last: Option<crate::log::LogId>,
    ) -> Result<Response, String> {
        // The leader relinquished its lease before sending this request.
        self.leases.promises.release(from.leader);
        let request =
            TransferLeaderRequest::new(to_openraft_vote::<T>(from), to, last.map(to_openraft_log_id::<T>));
        let response = self.raft.handle_transfer_leader(request).await.map_err(|error| error.to_string())?;
        Ok(match response {
            Ok(()) => Response::TransferAccepted,
            Err(TransferLeaderError::VoteChanged { expected, actual }) => Response::TransferVoteChanged {
                expected: from_openraft_vote::<T>(&expected),
                actual: from_openraft_vote::<T>(&actual),
            },
            Err(TransferLeaderError::LogNotFlushed { expected, actual }) => Response::TransferNotFlushed {
                expected: expected.as_ref().map(log_id::<T>),
                actual: actual.as_ref().map(log_id::<T>),
            },
        })
    }

    /// Collects the chunks of a snapshot in order, and installs the snapshot after the last one.
    ///
    /// If the installation is slow, the response only acknowledges all chunks. The leader then polls with an
    /// empty final chunk until the snapshot is installed.
    async fn receive(&self, chunk: SnapshotChunk) -> io::Result<Response> {
        let Some(store) = &self.snapshots else {
            return Err(io::Error::other("this node runs in memory and cannot receive snapshots"));
        };
        let mut incoming = self.incoming.lock().await;
        let current = match std::mem::take(&mut *incoming) {
            Incoming::Installing { name, response } => {
                let is_poll = name == chunk.name && chunk.offset == chunk.total;
                *incoming = Incoming::Installing { name, response };
                let response = self.poll_installation(&mut incoming, chunk.total).await;
                let is_finished = matches!(*incoming, Incoming::Idle);
                return match response {
                    response if is_poll => response,
                    _ if is_finished => Err(io::Error::other("another snapshot was just installed")),
                    _ => Err(io::Error::other("another snapshot is being installed")),
                };
            }
            Incoming::Receiving(current) if chunk.offset > 0 && current.name() == chunk.name => current,
            Incoming::Receiving(other) => {
                offloaded::<T, _>(move || other.discard()).await??;
                store.receive(&chunk.name)?
            }
            Incoming::Idle => store.receive(&chunk.name)?,
        };
        let (offset, data) = (chunk.offset, chunk.data);
        let current = offloaded::<T, _>(move || current.append(offset, &data)).await??;
        if current.received() < chunk.total {
            let received = current.received();
            *incoming = Incoming::Receiving(current);
            return Ok(Response::SnapshotChunk { received });
        }
        let (sender, response) = oneshot::channel();
        *incoming = Incoming::Installing { name: chunk.name, response };
        let installation =
            install::<T>(self.raft.clone(), self.machine.clone(), self.check, current, chunk.vote);
        // The receiver may have been dropped.
        drop(T::Rt::spawn(async move { drop(sender.send(installation.await)) }));
        self.poll_installation(&mut incoming, chunk.total).await
    }

    /// Waits a bounded time for the installation in progress.
    async fn poll_installation(&self, incoming: &mut Incoming, total: u64) -> io::Result<Response> {
        let Incoming::Installing { response, .. } = incoming else {
            return Err(io::Error::other("no snapshot is being installed"));
        };
        match T::Rt::timeout(INSTALLATION_POLL_INTERVAL, response).await {
            Err(_) => Ok(Response::SnapshotChunk { received: total }),
            Ok(response) => {
                *incoming = Incoming::Idle;
                response.unwrap_or_else(|_| Err(io::Error::other("the installation ended without a result")))
            }
        }
    }
}

fn transfer_rejection(error: io::Error) -> String {
    if !is_no_space(&error) {
        return error.to_string();
    }
    let reason = format!("{RECEIVER_FULL}: {error}");
    tracing::error!("{reason}. This replica cannot catch up until space is freed");
    reason
}

/// Verifies and installs a fully received snapshot.
async fn install<T: Runtime>(
    raft: Raft<T>,
    machine: SharedMachine,
    check: Decode,
    received: PartialSnapshot,
    leader: Vote,
) -> io::Result<Response> {
    // This is offloaded, because reading and flushing a large snapshot takes seconds.
    let (file, header) = offloaded::<T, _>(move || {
        failpoints::hit(Failpoint::SnapshotInstall);
        received.finish(|input| {
            let checked = check(input)?;
            let is_lost = machine.with(|machine| machine.is_missing_from(&checked))?;
            if is_lost { Err(io::Error::other(LOST_WRITES)) } else { Ok(()) }
        })
    })
    .await??;
    let snapshot = Snapshot {
        meta: header_to_meta::<T>(&header)?,
        snapshot: SnapshotData { file: Some(file), is_received: true },
    };
    let response = raft.install_full_snapshot(to_openraft_vote::<T>(leader), snapshot).await;
    let response = response.map_err(|error| io::Error::other(any_error(error)))?;
    Ok(Response::SnapshotDone { vote: from_openraft_vote::<T>(&response.vote) })
}

fn from_openraft_vote<T: Runtime>(raw: &OVote<T>) -> Vote {
    vote::<T>(raw)
}
