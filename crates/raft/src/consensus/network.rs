//! Sends openraft's requests to peers, as messages of this crate over a [`Transport`].

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use openraft::error::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::storage::Snapshot;
use openraft::{AnyError, AsyncRuntime, OptionalSend, RPCTypes};
use parking_lot::Mutex;
use samyama_base::failpoints::{self, Failpoint};

use super::convert::*;
use super::replicate::{AppendOutcome, replicate};
use super::snapshots::{NO_SPACE_RETRY, RECEIVED_CORRUPT, RECEIVER_FULL, SnapshotData};
use super::types::*;
use crate::disk::DiskFile;
use crate::election::timer::ElectionTimer;
use crate::entry_trace::EntryTraces;
use crate::health::NodeHealth;
use crate::lease::Leases;
use crate::messages::{Request, Response, SnapshotChunk};
use crate::network::{CallError, Channel, GroupRequest, Transport};
use crate::runtime::offloaded;
use crate::types::MemberRecord;
use crate::{GroupId, HistoryFiles, MemberId};

/// The bytes sent and the total size of each outgoing snapshot, by peer.
pub(crate) type SnapshotProgress = Arc<Mutex<BTreeMap<MemberId, (u64, u64)>>>;

/// What the responses of the followers have shown.
#[derive(Default)]
pub(crate) struct PeerConditions {
    /// These rejected the last entries or snapshot because their disks are full.
    pub(crate) full: BTreeSet<MemberId>,
    /// These have accepted some of a snapshot, and have not caught up since. Each has the size of its largest
    /// transfer in bytes, including history files.
    pub(crate) recovering: BTreeMap<MemberId, u64>,
}

impl PeerConditions {
    fn record(&mut self, peer: MemberId, response: Option<&Response>) {
        if matches!(response, Some(Response::Rejected(reason)) if reason.starts_with(RECEIVER_FULL)) {
            self.full.insert(peer);
        } else {
            self.full.remove(&peer);
        }
        if matches!(response, Some(Response::SnapshotChunk { .. } | Response::SnapshotDone { .. })) {
            self.recovering.entry(peer).or_default();
        }
    }
}

/// Clears a peer's progress even if openraft cancels the transfer. Otherwise the peer would count as lagging.
struct ProgressGuard<'a>(&'a SnapshotProgress, MemberId);

impl Drop for ProgressGuard<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

/// Creates the clients through which openraft reaches its peers.
#[derive(Clone)]
pub(crate) struct Network<T> {
    pub(crate) me: MemberId,
    pub(crate) group: GroupId,
    /// Whether no initial member has a higher id.
    pub(crate) may_win_first_term: bool,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) snapshot_chunk_bytes: usize,
    pub(crate) history: Option<Arc<dyn HistoryFiles>>,
    pub(crate) traces: Arc<EntryTraces>,
    pub(crate) leases: Arc<Leases>,
    pub(crate) timer: Arc<ElectionTimer>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) sending: SnapshotProgress,
    pub(crate) peers: Arc<Mutex<PeerConditions>>,
    /// Set when a peer reports this node's snapshot as corrupt.
    pub(crate) is_snapshot_corrupt: Arc<AtomicBool>,
    /// Shared with the log store.
    pub(crate) unreadable_before: Arc<AtomicU64>,
    pub(crate) runtime: PhantomData<T>,
}

/// Sends requests to one peer over one of its connections. Creating it costs nothing, because it does not
/// connect.
pub(crate) struct Peer<T> {
    network: Network<T>,
    to: MemberId,
    channel: Channel,
}

/// How often the first candidate of a group asks a member that has not opened it yet.
const FIRST_VOTE_INTERVAL: Duration = Duration::from_millis(3);

/// The timeout for appending entries, in heartbeat intervals.
const APPEND_HEARTBEATS: u32 = 4;

impl<T: Runtime> Network<T> {
    fn peer(&self, to: MemberId, record: &MemberRecord, channel: Channel) -> Peer<T> {
        // All groups share the connections, and the system group has the current addresses of all nodes.
        if self.group == GroupId::SYSTEM {
            self.transport.add_peer(to, &record.address);
        }
        self.client(to, channel)
    }

    pub(crate) fn client(&self, to: MemberId, channel: Channel) -> Peer<T> {
        Peer { network: self.clone(), to, channel }
    }
}

impl<T: Runtime> RaftNetworkFactory<Cfg<T>> for Network<T> {
    type Network = Peer<T>;

    async fn new_client(&mut self, to: MemberId, peer: &MemberRecord) -> Peer<T> {
        self.peer(to, peer, Channel::Append)
    }

    async fn new_heartbeat_client(&mut self, to: MemberId, peer: &MemberRecord) -> Peer<T> {
        self.peer(to, peer, Channel::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, to: MemberId, peer: &MemberRecord) -> Peer<T> {
        self.peer(to, peer, Channel::Snapshot)
    }
}

impl<T: Runtime> Peer<T> {
    pub(super) async fn call(
        &self,
        channel: Channel,
        request: Request,
        ttl: Duration,
    ) -> Result<Response, CallError> {
        let Network { transport, group, peers, .. } = &self.network;
        let request = GroupRequest { group: *group, bytes: request.encode() };
        let response = transport
            .call(self.to, channel, request, ttl)
            .await
            .and_then(|reply| Response::decode(reply).map_err(|error| CallError::Broken(error.to_string())));
        if channel != Channel::Heartbeat {
            peers.lock().record(self.to, response.as_ref().ok());
        }
        response
    }

    fn rpc_error(&self, error: CallError, kind: RPCTypes, ttl: Duration) -> RPCError<Cfg<T>> {
        match error {
            CallError::Timeout => RPCError::Timeout(Timeout {
                action: kind,
                id: self.network.me,
                target: self.to,
                timeout: ttl,
            }),
            CallError::Unreachable(_) => RPCError::Unreachable(Unreachable::new(&error)),
            CallError::Broken(_) => RPCError::Network(NetworkError::new(&error)),
        }
    }

    async fn rpc(
        &self,
        channel: Channel,
        request: Request,
        kind: RPCTypes,
        ttl: Duration,
    ) -> Result<Response, RPCError<Cfg<T>>> {
        match self.call(channel, request, ttl).await {
            Ok(Response::Rejected(reason)) => Err(self.rpc_error(CallError::Broken(reason), kind, ttl)),
            Ok(reply) => Ok(reply),
            Err(error) => Err(self.rpc_error(error, kind, ttl)),
        }
    }

    fn unexpected(&self, kind: RPCTypes, ttl: Duration) -> RPCError<Cfg<T>> {
        self.rpc_error(CallError::Broken("unexpected response type".into()), kind, ttl)
    }

    async fn request_vote(
        &self,
        request: Request,
        ttl: Duration,
    ) -> Result<VoteResponse<Cfg<T>>, RPCError<Cfg<T>>> {
        if !self.network.health.may_vote_with(self.to) {
            return Ok(no_vote::<T>());
        }
        match self.rpc(Channel::Heartbeat, request, RPCTypes::Vote, ttl).await? {
            Response::Vote { vote, granted, last } => Ok(VoteResponse {
                vote: to_openraft_vote::<T>(vote),
                vote_granted: granted,
                last_log_id: last.map(to_openraft_log_id::<T>),
            }),
            _ => Err(self.unexpected(RPCTypes::Vote, ttl)),
        }
    }

    /// Every initial member campaigns in term 1 when it opens the group, without a pre-vote. Only the highest id
    /// may win that term, because its vote would depose any other leader of it.
    async fn request_first_vote(
        &self,
        request: Request,
        ttl: Duration,
    ) -> Result<VoteResponse<Cfg<T>>, RPCError<Cfg<T>>> {
        if !self.network.may_win_first_term {
            return Ok(no_vote::<T>());
        }
        let deadline = T::now() + ttl;
        loop {
            match self.request_vote(request.clone(), ttl).await {
                Err(_) if T::now() < deadline => T::Rt::sleep(FIRST_VOTE_INTERVAL).await,
                response => return response,
            }
        }
    }

    async fn send_snapshot(
        &self,
        sender: crate::log::Vote,
        snapshot: Snapshot<LeaderId, Membership, SnapshotData>,
        ttl: Duration,
    ) -> Result<crate::log::Vote, CallError> {
        let _progress = ProgressGuard(&self.network.sending, self.to);
        let outcome = self.send_chunks(sender, snapshot, ttl).await;
        if let Err(CallError::Broken(reason)) = &outcome
            && reason.starts_with(RECEIVER_FULL)
        {
            tracing::error!("node {} cannot catch up: {reason}", self.to);
            T::Rt::sleep(NO_SPACE_RETRY).await;
        }
        outcome
    }

    pub(super) async fn read_chunk(
        &self,
        content: &Arc<dyn DiskFile>,
        offset: u64,
        total: u64,
    ) -> io::Result<Bytes> {
        let (content, len) = (Arc::clone(content), self.network.snapshot_chunk_bytes);
        let transfer_bytes = self.network.sending.lock().get_mut(&self.to).map_or(0, |(sent, known)| {
            // Which history files the peer needs becomes known one at a time.
            *known += if offset == 0 { total } else { 0 };
            *sent += (total - offset).min(len as u64);
            *known
        });
        if let Some(largest_bytes) = self.network.peers.lock().recovering.get_mut(&self.to) {
            *largest_bytes = transfer_bytes.max(*largest_bytes);
        }
        let read = offloaded::<T, _>(move || {
            let mut data = vec![0; len.min((total - offset) as usize)];
            content.read_exact_at(&mut data, offset).map(|()| data.into())
        });
        read.await.flatten()
    }

    async fn send_chunks(
        &self,
        sender: crate::log::Vote,
        snapshot: Snapshot<LeaderId, Membership, SnapshotData>,
        ttl: Duration,
    ) -> Result<crate::log::Vote, CallError> {
        let Some(file) = snapshot.snapshot.file else {
            return Err(CallError::Broken("this node runs in memory and has no snapshot to send".into()));
        };
        let total = file.content.len().map_err(broken)?;
        self.network.sending.lock().insert(self.to, (0, 0));
        if let Some(files) = &self.network.history {
            self.send_history(files, files.list(), sender, ttl).await?;
        }
        let mut offset = 0;
        loop {
            let data = self.read_chunk(&file.content, offset, total).await.map_err(|error| {
                self.network.is_snapshot_corrupt.store(true, Ordering::Relaxed);
                broken(error)
            })?;
            let name = file.name.clone();
            let chunk = SnapshotChunk { vote: sender, name, offset, total, data };
            let len = chunk.data.len() as u64;
            match self.call(Channel::Snapshot, Request::SnapshotChunk(chunk), ttl).await? {
                // At the end of the snapshot, the next chunk is empty: it asks whether the snapshot is
                // installed.
                Response::SnapshotChunk { received } if received == offset + len => offset = received,
                Response::SnapshotDone { vote } => return Ok(vote),
                Response::Rejected(reason) => {
                    if reason.starts_with(RECEIVED_CORRUPT) {
                        self.network.is_snapshot_corrupt.store(true, Ordering::Relaxed);
                    }
                    return Err(CallError::Broken(reason));
                }
                _ => {
                    return Err(CallError::Broken("unexpected response to a snapshot chunk".into()));
                }
            }
        }
    }
}

impl<T: Runtime> RaftNetworkV2<Cfg<T>> for Peer<T> {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Cfg<T>>,
        option: RPCOption,
    ) -> AppendOutcome<T> {
        // openraft allows one heartbeat interval. A follower that is a little slower than that would get
        // every request repeatedly, which makes it slower still. A lost heartbeat must not delay the next one.
        let ttl = option.hard_ttl() * if self.channel == Channel::Heartbeat { 1 } else { APPEND_HEARTBEATS };
        // Requests without entries are heartbeats. They must never wait behind entries, even if openraft
        // sends them with the client for entries.
        let channel = if rpc.entries.is_empty() { Channel::Heartbeat } else { self.channel };
        let (previous, accepted) = (rpc.prev_log_id, rpc.last_log_id());
        let last = rpc.entries.last().map(|entry| entry.log_id.index());
        let next = previous.map_or(0, |id| id.index() + 1);
        if last.is_some() {
            failpoints::hit(Failpoint::Replication);
        } else if self.channel != Channel::Heartbeat
            && next < self.network.unreadable_before.load(Ordering::Relaxed)
        {
            // Only a failure ends the replication stream, which keeps these entries from being purged.
            return Err(self.rpc_error(
                CallError::Broken("the next entries cannot be read".into()),
                RPCTypes::AppendEntries,
                ttl,
            ));
        }
        let (vote, committed) = (vote::<T>(&rpc.vote), rpc.leader_commit.as_ref().map(log_id::<T>));
        let lease = &self.network.leases.lease;
        lease.record_commit_sent(committed.map_or(0, |id| id.index));
        let sent_at = lease.begin_request(vote.leader);
        let request = Request::Append {
            vote,
            previous: previous.as_ref().map(log_id::<T>),
            committed,
            entries: rpc.entries.into_iter().map(log_entry::<T>).collect(),
            requests_promise: sent_at.is_some(),
        };
        match self.rpc(channel, request, RPCTypes::AppendEntries, ttl).await? {
            Response::AppendSuccess { promise_ms } => {
                if let Some(sent_at) = sent_at.filter(|_| promise_ms > 0) {
                    let promised = Duration::from_millis(promise_ms.into());
                    lease.record_promise(self.to, vote.leader, sent_at, promised);
                }
                if let Some(last) = last {
                    self.network.traces.record_follower(self.to, last);
                }
                Ok(Ok(accepted))
            }
            Response::AppendConflict if let Some(log_id) = previous => {
                Ok(Err(AppendError::Conflict { log_id, hint: None }))
            }
            Response::AppendHigherVote(vote) => Ok(Err(AppendError::HigherVote(to_openraft_vote::<T>(vote)))),
            _ => Err(self.unexpected(RPCTypes::AppendEntries, ttl)),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, AppendOutcome<T>>, RPCError<Cfg<T>>>>
    where
        S: Stream<Item = AppendEntriesRequest<Cfg<T>>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(std::future::ready(Ok(replicate(self, requests, option).boxed())))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Cfg<T>>,
        option: RPCOption,
    ) -> Result<VoteResponse<Cfg<T>>, RPCError<Cfg<T>>> {
        let last = rpc.last_log_id.as_ref().map(log_id::<T>);
        let transfer = rpc.leadership_transfer_from.map(|from| leadership(&from.leader_id));
        let request = Request::Vote { vote: vote::<T>(&rpc.vote), last, transfer };
        match rpc.vote.leader_id.term {
            1 => self.request_first_vote(request, option.hard_ttl()).await,
            _ => self.request_vote(request, option.hard_ttl()).await,
        }
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Cfg<T>>,
        option: RPCOption,
    ) -> Result<VoteResponse<Cfg<T>>, RPCError<Cfg<T>>> {
        if !self.network.timer.has_expired(T::now()) {
            // openraft asks again after an election timeout, unless it hears from a leader.
            return Ok(no_vote::<T>());
        }
        let last = rpc.last_log_id.as_ref().map(log_id::<T>);
        let request = Request::PreVote { vote: vote::<T>(&rpc.vote), last, transfer: false };
        self.request_vote(request, option.hard_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        sender: OVote<T>,
        snapshot: Snapshot<LeaderId, Membership, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Cfg<T>>, StreamingError<Cfg<T>>> {
        self.network
            .leases
            .lease
            .record_commit_sent(snapshot.meta.last_log_id.as_ref().map_or(0, |id| id.index()));
        let sending = std::pin::pin!(self.send_snapshot(vote::<T>(&sender), snapshot, option.hard_ttl()));
        let cancel = std::pin::pin!(cancel);
        match futures_util::future::select(sending, cancel).await {
            futures_util::future::Either::Left((Ok(vote), _)) => {
                Ok(SnapshotResponse::new(to_openraft_vote::<T>(vote)))
            }
            futures_util::future::Either::Left((Err(error), _)) => {
                Err(StreamingError::Unreachable(Unreachable::new(&error)))
            }
            futures_util::future::Either::Right((closed, _)) => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Cfg<T>>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Cfg<T>>, RPCError<Cfg<T>>> {
        self.network.timer.record_transfer(T::now());
        let ttl = option.hard_ttl();
        let from = vote::<T>(rpc.from_leader());
        // The receiver treats this request as a release from its promise.
        self.network.leases.lease.relinquish(from.leader);
        let request =
            Request::Transfer { from, to: *rpc.to_node_id(), last: rpc.last_log_id().map(log_id::<T>) };
        match self.rpc(Channel::Heartbeat, request, RPCTypes::TransferLeader, ttl).await? {
            Response::TransferAccepted => Ok(Ok(())),
            Response::TransferVoteChanged { expected, actual } => {
                Ok(Err(openraft::raft::TransferLeaderError::VoteChanged {
                    expected: to_openraft_vote::<T>(expected),
                    actual: to_openraft_vote::<T>(actual),
                }))
            }
            Response::TransferNotFlushed { expected, actual } => {
                Ok(Err(openraft::raft::TransferLeaderError::LogNotFlushed {
                    expected: expected.map(to_openraft_log_id::<T>),
                    actual: actual.map(to_openraft_log_id::<T>),
                }))
            }
            _ => Err(self.unexpected(RPCTypes::TransferLeader, ttl)),
        }
    }
}

/// A rejection with a vote that is lower than any other, so that openraft learns nothing from it.
fn no_vote<T: Runtime>() -> VoteResponse<Cfg<T>> {
    VoteResponse::new(openraft::Vote::new(0, 0), None, false)
}

/// Wraps an error for which openraft has no type.
pub(crate) fn any_error(message: impl std::fmt::Display) -> AnyError {
    AnyError::error(message.to_string())
}

pub(super) fn broken(error: io::Error) -> CallError {
    CallError::Broken(error.to_string())
}
