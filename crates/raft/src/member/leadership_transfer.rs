//! Leadership transfer.
//!
//! Once openraft starts a transfer, the leader stops accepting writes and sending heartbeats, and this cannot
//! be undone. If the target cannot take over, the cluster must wait for an election. So a transfer starts
//! only when the target has responded recently and is nearly caught up. Until then, this node remains leader.
//!
//! This node may lose its leadership in the meantime and win the next election. It then transfers again,
//! because the caller wants another node to lead.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::error::Fatal;
use openraft::{AsyncRuntime, Instant as _, ServerState};

use super::state::{MemberState, Metrics, metrics};
use super::status;
use crate::consensus::types::Cfg;
use crate::limits::HANDOVER_LAG_ENTRIES_MAX;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{MemberId, ReadError};

/// How often the state is checked when openraft reports no change.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl<T: Runtime> MemberState<T> {
    /// See [`Member::transfer_leadership`](crate::Member::transfer_leadership).
    pub(crate) async fn transfer_leadership(
        &self,
        to: Option<MemberId>,
        timeout: Duration,
    ) -> Result<MemberId, ReadError> {
        T::Rt::timeout(timeout, self.hand_over(to)).await.unwrap_or(Err(ReadError::Timeout))
    }

    async fn hand_over(&self, to: Option<MemberId>) -> Result<MemberId, ReadError> {
        self.prepare_to_write().await;
        let mut changes = self.raft.metrics();
        if metrics(self).state != ServerState::Leader {
            return Err(ReadError::NoLeader);
        }
        let fatal = |error: &dyn std::fmt::Display| ReadError::Fatal(error.to_string());
        // The leadership that was already transferred.
        let mut given = None;
        loop {
            let now = metrics(self);
            if let Some(leader) = now.current_leader.filter(|leader| *leader != self.id) {
                return Ok(leader);
            }
            if now.state == ServerState::Leader && given != Some(now.vote) {
                if !others(self.id, &now).any(|id| to.is_none_or(|to| to == id)) {
                    return Err(ReadError::NoLeader);
                }
                if let Some(successor) = self.successor(&now, to)
                    && self.start_transfer(successor).await.map_err(|error| fatal(&error))?
                {
                    given = Some(now.vote);
                }
            }
            if let Ok(Err(error)) = T::Rt::timeout(POLL_INTERVAL, changes.changed()).await {
                return Err(fatal(&error));
            }
        }
    }

    /// Starts a transfer. Returns false if the voters are being changed, or the target is not a voter.
    ///
    /// A sole voter that transferred leadership to a learner would reject writes forever, because no node
    /// would start an election.
    async fn start_transfer(&self, successor: MemberId) -> Result<bool, Fatal<Cfg<T>>> {
        let Ok(_voters) = self.watched.voters_lock.try_lock() else { return Ok(false) };
        let votes = self.raft.with_raft_state(move |state| {
            state.membership_state.effective().voter_ids().any(|id| id == successor)
        });
        if !votes.await? {
            return Ok(false);
        }
        self.stay_awake_for_handover();
        self.raft.trigger().transfer_leader(successor).await.map(|()| true)
    }

    /// Returns the most up-to-date of the voters that could lead immediately.
    fn successor(&self, now: &Metrics<T>, to: Option<MemberId>) -> Option<MemberId> {
        let last = now.last_log_index.unwrap_or(0);
        let fresh = Duration::from_millis(3 * self.config.heartbeat_interval_ms);
        let (replication, responses) = (now.replication.as_ref()?, now.heartbeat.as_ref()?);
        let able = others(self.id, now).filter(|id| to.is_none_or(|to| to == *id)).filter_map(|id| {
            let matched = replication.get(&id)?.as_ref()?.index();
            let responded = responses.get(&id)?.as_ref()?.elapsed();
            (responded <= fresh && last.saturating_sub(matched) <= HANDOVER_LAG_ENTRIES_MAX)
                .then_some((matched, id))
        });
        able.max().map(|(_, id)| id)
    }

    /// Transfers leadership to a voter that has every entry and whose disk has space, if there is one.
    pub(crate) async fn transfer_to_voter_with_space(&self) {
        let status = status::collect(self);
        let ttl = Duration::from_millis(self.config.election_timeout_ms_max);
        for member in status.members.iter().filter(|member| member.voter && member.lag_entries == Some(0)) {
            let asked = self.call(member.id, Channel::Heartbeat, &Request::Space, ttl).await;
            if !matches!(asked.map(Response::decode), Ok(Ok(Response::Space { has_space: true }))) {
                continue;
            }
            match self.start_transfer(member.id).await {
                Ok(true) => {
                    tracing::warn!("no space for the log: transferring leadership to node {}", member.id)
                }
                Ok(false) => {}
                Err(error) => tracing::warn!("leadership transfer failed: {error}"),
            }
            return;
        }
    }
}

/// Returns all voters except `me`.
fn others<T: Runtime>(me: MemberId, now: &Metrics<T>) -> impl Iterator<Item = MemberId> {
    now.membership_config.membership().voter_ids().filter(move |id| *id != me)
}
