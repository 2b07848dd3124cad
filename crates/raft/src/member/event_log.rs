//! Logs each membership change, leader change and loss of the leader once.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::{Duration, Instant};

use super::state::{MemberState, Metrics};
use crate::runtime::Runtime;
use crate::{MemberId, MembershipState, NodeAddress};

/// How long a cluster may be without a leader before a warning is logged. An election takes much less, so a
/// longer time means that no majority is reachable.
const LEADERLESS_WARNING_DELAY: Duration = Duration::from_secs(2);

/// The last reported state.
#[derive(Default)]
pub(crate) struct EventLog {
    members: String,
    leader: Option<(MemberId, u64)>,
    leaderless_since: Option<Instant>,
    is_leaderless_logged: bool,
}

impl EventLog {
    pub(crate) fn log_members<T: Runtime>(&mut self, current: &Metrics<T>) {
        let membership = current.membership_config.membership();
        let voters: BTreeSet<MemberId> = membership.voter_ids().collect();
        let text = format_members(&voters, membership.nodes().map(|(id, record)| (*id, &record.address)));
        if text != self.members {
            tracing::info!("{text}");
            self.members = text;
        }
    }

    /// Reports a new leader, or reports once that there is none. `leader` is the leader that this node
    /// publishes.
    pub(crate) fn log_leader<T: Runtime>(
        &mut self,
        inner: &MemberState<T>,
        current: &Metrics<T>,
        leader: Option<MemberId>,
    ) {
        let Some(leader) = leader else {
            let since = *self.leaderless_since.get_or_insert_with(T::now);
            // A node waiting to be added or was removed usually knows no leader, which is not an error.
            let should_warn = T::now() - since >= LEADERLESS_WARNING_DELAY
                && inner.cluster_membership.membership_state() == MembershipState::Member;
            if should_warn && !self.is_leaderless_logged {
                self.is_leaderless_logged = true;
                inner.watched.elections.record(since, current.current_term, None, inner.id);
                tracing::warn!(
                    "no leader: a quorum is unreachable, so writes and linearizable reads are unavailable; \
                     `samyama cluster status` shows the missing members"
                );
            }
            return;
        };
        // `vote` is the last flushed one, which may be older than the leader.
        let term = current.current_term;
        if self.leader != Some((leader, term)) || self.is_leaderless_logged {
            self.leader = Some((leader, term));
            inner.watched.elections.record(T::now(), term, Some(leader), inner.id);
            match leader == inner.id {
                true => tracing::info!("this node is the leader in term {term}"),
                false => tracing::info!("node {leader} is the leader in term {term}"),
            }
        }
        self.leaderless_since = None;
        self.is_leaderless_logged = false;
    }
}

fn format_members<'a>(
    voters: &BTreeSet<MemberId>,
    members: impl Iterator<Item = (MemberId, &'a NodeAddress)>,
) -> String {
    let mut text = String::new();
    for (id, address) in members {
        let prefix = if text.is_empty() { "members: " } else { ", " };
        let suffix = if voters.contains(&id) { "" } else { ", non-voting" };
        // Writing to a string does not fail.
        let _ = write!(text, "{prefix}node {id} (peer {}{suffix})", address.peer);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_formatted_for_the_log() {
        let address = |port: u16| NodeAddress {
            peer: format!("10.0.0.1:{port}"),
            bolt: "10.0.0.1:7687".into(),
            http: "10.0.0.1:7474".into(),
        };
        let (first, second) = (address(1), address(2));
        let text = format_members(&BTreeSet::from([1]), [(1, &first), (2, &second)].into_iter());
        assert_eq!(text, "members: node 1 (peer 10.0.0.1:1), node 2 (peer 10.0.0.1:2, non-voting)");
    }
}
