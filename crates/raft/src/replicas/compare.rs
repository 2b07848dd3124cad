//! Continuously compares the fingerprints of this node's replicas with those of the other members.
//!
//! A replica is quarantined if a majority of the voters agrees on another fingerprint at the same log index.
//! Without such a majority, or with fewer than three voters, both sides are scrubbed instead.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::AsyncRuntime;

use super::{IDLE_INTERVAL, RESPONSE_TIMEOUT, ReplicaManager, ReplicaStatus};
use crate::member::Member;
use crate::member::state::metrics;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{GroupId, LogIndex};

/// The other members get this long to apply the entry at which they are compared.
const APPLY_DELAY: Duration = Duration::from_millis(100);

/// A dispute must last this many rounds, because a voter that could decide it may just be late.
const DISPUTE_ROUNDS: u64 = 3;
const RESCRUB_ROUNDS: u64 = 60;

enum Comparison {
    /// All other voters have this node's fingerprint, or there are none.
    Equal,
    /// A majority of the voters has this other one.
    Diverged(u128),
    /// Another member differs, and no majority outvotes this one.
    Disputed,
    Undecided,
}

pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    // The index up to which each open replica is known to be equal. An idle group therefore causes no requests.
    let mut verified_at: BTreeMap<GroupId, LogIndex> = BTreeMap::new();
    let mut disputed: BTreeMap<GroupId, u64> = BTreeMap::new();
    loop {
        T::Rt::sleep(IDLE_INTERVAL).await;
        let mut members = node.members();
        members.push(node.system.clone());
        members.retain(|member| node.state(member.group()) == Some(ReplicaStatus::Online));
        verified_at.retain(|group, _| members.iter().any(|member| member.group() == *group));
        let sample = |member: Member<T>| {
            let index = *member.inner.watched.applied.borrow();
            let local = member
                .inner
                .fingerprint_at(index)
                .filter(|_| verified_at.get(&member.group()) != Some(&index))?;
            Some(async move { (compare(&member, index, local).await, member.group(), index, local) })
        };
        let samples: Vec<_> = members.into_iter().filter_map(sample).collect();
        for (comparison, group, index, local) in join_all(samples).await {
            match comparison {
                Comparison::Equal => {
                    verified_at.insert(group, index);
                    disputed.remove(&group);
                }
                Comparison::Disputed => {
                    let rounds = disputed.entry(group).and_modify(|rounds| *rounds += 1).or_insert(1);
                    if *rounds % RESCRUB_ROUNDS == DISPUTE_ROUNDS {
                        node.suspects.lock().insert(group);
                    }
                }
                Comparison::Diverged(other) => {
                    let reason = format!(
                        "its graph differs at log index {index}: the fingerprint is {local:032x} here, and \
                         {other:032x} on a majority"
                    );
                    node.quarantine(group, reason);
                }
                Comparison::Undecided => {}
            }
        }
        node.step_down_if_diverged().await;
    }
}

async fn compare<T: Runtime>(member: &Member<T>, index: LogIndex, local: u128) -> Comparison {
    let inner = &member.inner;
    let membership = metrics(inner).membership_config;
    let voters: Vec<_> = membership.voter_ids().collect();
    let can_outvote = voters.len() >= 3;
    let members = membership.nodes().map(|(id, _)| *id);
    let others: Vec<_> =
        members.filter(|id| *id != inner.id && (!can_outvote || voters.contains(id))).collect();
    if others.is_empty() {
        return Comparison::Equal;
    }
    T::Rt::sleep(APPLY_DELAY).await;
    let call =
        |voter: &_| inner.call(*voter, Channel::Read, &Request::Fingerprint { index }, RESPONSE_TIMEOUT);
    let mut counts: BTreeMap<u128, usize> = BTreeMap::new();
    for reply in join_all(others.iter().map(call)).await {
        if let Ok(Ok(Response::Fingerprint(fingerprint))) = reply.map(Response::decode) {
            *counts.entry(fingerprint).or_default() += 1;
        }
    }
    let is_majority = |(other, count): &(&u128, &usize)| **other != local && **count > voters.len() / 2;
    let is_confirmed = counts.get(&local).is_some_and(|count| *count == others.len());
    match counts.iter().find(is_majority).filter(|_| can_outvote) {
        Some((other, _)) => Comparison::Diverged(*other),
        None if is_confirmed => Comparison::Equal,
        None if counts.keys().any(|other| *other != local) => Comparison::Disputed,
        None => Comparison::Undecided,
    }
}

impl<T: Runtime> ReplicaManager<T> {
    pub(super) fn quarantine(&self, group: GroupId, reason: String) {
        let name = self.desired().groups.get(&group).map(|database| Arc::clone(&database.name));
        tracing::error!(database = name.as_deref(), %group, "this replica is quarantined, because {reason}");
        if group == GroupId::SYSTEM {
            // The member has to stay open, because the other groups need its catalog and membership.
            self.system.inner.set_may_campaign(false);
            self.system_divergence.get_or_init(|| reason.as_str().into());
        }
        self.quarantines.fetch_add(1, Ordering::Relaxed);
        self.requests.lock().quarantine.insert(group, reason);
        self.requested.send_replace(());
    }

    /// Prevents a divergent replica of the system group from leading, because the leader computes all writes.
    async fn step_down_if_diverged(&self) {
        if self.system_divergence.get().is_some() && self.system.current_leader() == Some(self.id()) {
            // If this fails, the next round tries again.
            drop(self.system.transfer_leadership(None, RESPONSE_TIMEOUT).await);
        }
    }
}
