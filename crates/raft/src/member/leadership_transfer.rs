//! Leadership transfer.
//!
//! Once openraft starts a transfer, the leader stops accepting writes and sending heartbeats. If the target
//! cannot take over, the group is unavailable for an election timeout. So a transfer starts only when the
//! target has responded recently and is nearly caught up. Until then, this node remains leader.
//!
//! This node may lose its leadership in the meantime and win the next election. It then transfers again,
//! because the caller wants another node to lead.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::error::Fatal;
use openraft::{AsyncRuntime, Instant as _, ServerState};

use super::Member;
use super::state::{MemberState, Metrics, metrics};
use super::status;
use crate::consensus::types::Cfg;
use crate::limits::TRANSFER_LAG_ENTRIES_MAX;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{MemberId, ReadError};

/// How often the state is checked when openraft reports no change.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl<T: Runtime> Member<T> {
    /// Defers leadership transfers until the result is dropped, for work that cannot fail over.
    pub fn pin_leadership(&self) -> impl Send + use<T> {
        Arc::clone(&self.inner.watched.pins.lock())
    }

    pub fn is_leadership_pinned(&self) -> bool {
        self.inner.is_pinned()
    }

    /// Voids the current pins, because this node is about to stop.
    pub fn unpin_leadership(&self) {
        *self.inner.watched.pins.lock() = Arc::default();
    }
}

impl<T: Runtime> MemberState<T> {
    fn is_pinned(&self) -> bool {
        Arc::strong_count(&self.watched.pins.lock()) > 1
            && !self.health.must_resign()
            && self.log.disk_full_reason().is_none()
    }

    /// See [`Member::transfer_leadership`](crate::Member::transfer_leadership).
    pub(crate) async fn transfer_leadership(
        &self,
        to: Option<MemberId>,
        timeout: Duration,
    ) -> Result<MemberId, ReadError> {
        T::Rt::timeout(timeout, self.run_transfer(to)).await.unwrap_or(Err(ReadError::Timeout))
    }

    async fn run_transfer(&self, to: Option<MemberId>) -> Result<MemberId, ReadError> {
        self.prepare_to_write().await;
        let mut changes = self.raft.metrics();
        if metrics(self).state != ServerState::Leader {
            return Err(ReadError::NoLeader);
        }
        let fatal = |error: &dyn std::fmt::Display| ReadError::Fatal(error.to_string());
        // The leadership that was already transferred.
        let mut transferred = None;
        loop {
            let current = metrics(self);
            if let Some(leader) = current.current_leader.filter(|leader| *leader != self.id) {
                return Ok(leader);
            }
            if current.state == ServerState::Leader && transferred != Some(current.vote) {
                if !other_voters(self.id, &current).any(|id| to.is_none_or(|to| to == id)) {
                    return Err(ReadError::NoLeader);
                }
                if let Some(transferee) = self.pick_transferee(&current, to)
                    && self.start_transfer(transferee).await.map_err(|error| fatal(&error))?
                {
                    transferred = Some(current.vote);
                }
            }
            if let Ok(Err(error)) = T::Rt::timeout(POLL_INTERVAL, changes.changed()).await {
                return Err(fatal(&error));
            }
        }
    }

    /// Starts a transfer. Returns false if leadership is pinned, the voters are being changed, or the target is
    /// not a voter.
    ///
    /// A sole voter that transferred leadership to a learner would reject writes forever, because no node
    /// would start an election.
    async fn start_transfer(&self, transferee: MemberId) -> Result<bool, Fatal<Cfg<T>>> {
        let Ok(_voters) = self.watched.voters_lock.try_lock() else { return Ok(false) };
        let is_voter = self.raft.with_raft_state(move |state| {
            state.membership_state.effective().voter_ids().any(|id| id == transferee)
        });
        if !is_voter.await? || self.is_pinned() {
            return Ok(false);
        }
        self.stay_awake_for_transfer();
        self.raft.trigger().transfer_leader(transferee).await.map(|()| true)
    }

    /// Returns the most up-to-date of the voters that could lead immediately.
    fn pick_transferee(&self, current: &Metrics<T>, to: Option<MemberId>) -> Option<MemberId> {
        let last = current.last_log_index.unwrap_or(0);
        let contact_age_max = Duration::from_millis(3 * self.config.heartbeat_interval_ms);
        let (replication, responses) = (current.replication.as_ref()?, current.heartbeat.as_ref()?);
        let eligible = other_voters(self.id, current)
            .filter(|id| to.is_none_or(|to| to == *id) && self.health.may_lead(*id))
            .filter_map(|id| {
                let matched = replication.get(&id)?.as_ref()?.index();
                let responded = responses.get(&id)?.as_ref()?.elapsed();
                (responded <= contact_age_max && last.saturating_sub(matched) <= TRANSFER_LAG_ENTRIES_MAX)
                    .then_some((matched, id))
            });
        eligible.max().map(|(_, id)| id)
    }

    /// Transfers leadership to a voter that has every entry and whose disk has space, if there is one.
    pub(crate) async fn transfer_to_voter_with_space(&self) {
        let status = status::collect(self);
        let ttl = Duration::from_millis(self.config.election_timeout_ms_max);
        let voters =
            status.members.iter().filter(|member| member.voter && !self.health.is_stopping(member.id));
        for member in voters.filter(|member| member.lag_entries == Some(0)) {
            let response = self.call(member.id, Channel::Heartbeat, &Request::DiskSpace, ttl).await;
            if !matches!(response.map(Response::decode), Ok(Ok(Response::DiskSpace { has_space: true }))) {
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
fn other_voters<T: Runtime>(me: MemberId, current: &Metrics<T>) -> impl Iterator<Item = MemberId> {
    current.membership_config.membership().voter_ids().filter(move |id| *id != me)
}
