//! Replaces a leader immediately if its process has exited, without waiting for an election timeout.
//!
//! When a process ends, its kernel closes its connections and refuses new ones. A follower notices both
//! within a millisecond: the heartbeat connection from the leader ends, and the leader's address refuses
//! connections. If the process hangs, the network is partitioned or the machine is dead, neither happens, and
//! the election timeout applies ([`crate::member::failure_detector`]).
//!
//! If all remaining voters campaigned, they would split the vote. So each first asks the others for their
//! last log id, and only the most up-to-date one takes over, with ties going to the largest id. It campaigns
//! as if leadership had been transferred to it, so voters do not wait for the leader's lease to expire. If
//! that node has not noticed the exit, none takes over, and the election timeout applies.
//!
//! This is safe even if the leader is alive: it is an ordinary election, and the fence rejects what the old
//! leader still proposes. If this node has promised the leader not to vote, because reads use the leader's
//! lease ([`crate::lease`]), it waits until the promise expires. A leader that is alive renews it in that
//! time.

use std::time::Duration;

use openraft::AsyncRuntime;
use openraft::raft::{FlushPoint, TransferLeaderRequest};

use super::Member;
use super::quiescence::QuiescentMember;
use super::state::MemberState;
use crate::consensus::types::Cfg;
use crate::log::Vote;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{Leadership, MemberId, Reason};

/// Timeout for querying the other voters' last log ids.
const PRE_VOTE_TIMEOUT: Duration = Duration::from_millis(30);

impl<T: Runtime> Member<T> {
    /// Handles the exit of a peer's process. If the peer was the leader and no other voter is more up to
    /// date, this node takes over. A false positive costs only an election.
    pub async fn on_peer_exit(&self, peer: MemberId) {
        let inner = &self.inner;
        if self.current_leader() != Some(peer) || !inner.leases.promises.wait_for_expiry::<T>().await {
            return;
        }
        let Some(flushed) = inner.raft.watch_log_progress().get() else { return };
        let local = (inner.log.bounds().1, inner.id);
        let members = self.status().members;
        if !members.iter().any(|member| member.voter && member.id == inner.id) {
            return;
        }
        let voters: Vec<MemberId> = members
            .into_iter()
            .filter(|member| member.voter && member.id != inner.id && member.id != peer)
            .map(|member| member.id)
            .collect();
        // A pre-vote has no side effects, and its response contains the peer's last log id.
        let term = self.status().term + 1;
        let vote = Vote { leader: Leadership { term, node: inner.id }, committed: false };
        let request = Request::PreVote { vote, last: local.0, transfer: true };
        let calls = voters.iter().map(|voter| {
            let call = inner.call(*voter, Channel::Heartbeat, &request, PRE_VOTE_TIMEOUT);
            async move { (*voter, call.await.ok().and_then(|reply| Response::decode(reply).ok())) }
        });
        let responses = futures_util::future::join_all(calls).await;
        let is_behind = responses.iter().any(|(voter, reply)| match reply {
            Some(Response::Vote { last, .. }) => (*last, *voter) > local,
            _ => false,
        });
        if is_behind || self.current_leader() != Some(peer) {
            return;
        }
        tracing::info!("the leader process on node {peer} exited: starting an election");
        inner.campaign(flushed, Reason::LeaderExited).await;
    }
}

impl<T: Runtime> MemberState<T> {
    /// Starts an election as if the leader had transferred leadership to this node. Nothing happens if this
    /// node has accepted another vote since `flushed`.
    pub(crate) async fn campaign(&self, flushed: FlushPoint<Cfg<T>>, reason: Reason) {
        if self.is_behind_tombstone() {
            return;
        }
        self.wake();
        self.watched.elections.record_campaign(reason);
        let request = TransferLeaderRequest::new(flushed.vote, self.id, flushed.last_log_id);
        match self.raft.handle_transfer_leader(request).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::debug!("could not start an election: {error}"),
            // The watcher detects and reports the failure.
            Err(error) => tracing::debug!("could not start an election: {error}"),
        }
    }
}

/// Checks several times, for up to 40 milliseconds, whether the process of a peer has ended.
/// `is_connection_refused` indicates whether the peer's address refuses connections.
pub(crate) async fn has_exited<T: Runtime, F: Future<Output = bool>>(
    is_connection_refused: impl Fn() -> F,
) -> bool {
    // The kernel closes the sockets of a process sequentially, so the address may still accept connections at
    // first.
    for pause_ms in [0, 2, 5, 10, 20] {
        T::Rt::sleep(Duration::from_millis(pause_ms)).await;
        if is_connection_refused().await {
            return true;
        }
    }
    false
}
