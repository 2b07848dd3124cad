//! The status of a node, assembled from values that the watcher keeps up to date, from the log, and from
//! openraft's metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::{Instant as _, ServerState};

use super::reconfiguration::is_unfinished;
use super::state::{MemberState, Metrics, metrics};
use crate::runtime::Runtime;
use crate::{LogIndex, MemberId, MemberStatus, RaftStatus, Role};

/// Names the followers with full disks, if this node leads and the other voters are not a majority.
pub(super) fn full_followers<T: Runtime>(inner: &MemberState<T>) -> Option<Arc<str>> {
    let (metrics, full_peers) = (metrics(inner), inner.watched.peers.lock().full.clone());
    let (full, others): (Vec<_>, Vec<_>) =
        metrics.membership_config.membership().voter_ids().partition(|id| full_peers.contains(id));
    (metrics.state == ServerState::Leader && !full.is_empty() && others.len() <= full.len()).then(|| {
        let names: Vec<_> = full.iter().map(|id| format!("node {id}")).collect();
        format!("no space for the log on {}. Writes are rejected until space is freed", names.join(" and "))
            .into()
    })
}

pub(crate) fn collect<T: Runtime>(inner: &MemberState<T>) -> RaftStatus {
    let (metrics, log, watched) = (metrics(inner), inner.log.status(), &inner.watched);
    let applied_index = *watched.applied.borrow();
    let last_log_index = log.last.map_or(0, |id| id.index);
    let committed = metrics.cluster_committed.as_ref().or(metrics.local_committed.as_ref());
    // The leader of an idle group wakes when no quorum responds to its node.
    let has_quorum_now = inner.idle.is_idle() || inner.is_sole_voter(&metrics);
    RaftStatus {
        id: inner.id,
        cluster_id: inner.cluster_membership.identity().cluster_uuid(),
        role: match metrics.state {
            ServerState::Leader => Role::Leader,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            _ => Role::Learner,
        },
        term: metrics.current_term,
        leader: metrics.current_leader,
        last_log_index,
        flushed_index: log.flushed_index.min(last_log_index),
        committed_index: committed.map_or(0, |id| id.index()).max(applied_index),
        applied_index,
        snapshot_index: metrics.snapshot.as_ref().map_or(0, |id| id.index()),
        snapshot_bytes: inner.snapshot_bytes(),
        purged_index: log.purged.map_or(0, |id| id.index),
        members: members(inner, &metrics, last_log_index),
        membership_state: inner.cluster_membership.membership_state(),
        address: inner.config.members.get(&inner.id).cloned().unwrap_or_default(),
        next_id: next_id(inner, &metrics),
        change: change(inner, &metrics),
        elections_started: watched.elections_started.load(Ordering::Relaxed),
        elections_won: watched.elections_won.load(Ordering::Relaxed),
        heartbeat_timeouts: watched.heartbeat_timeouts.load(Ordering::Relaxed),
        is_idle: inner.idle.is_idle(),
        fsyncs: log.fsyncs,
        log_bytes: log.bytes,
        sync_pending_ms: log.sync_pending.as_millis() as u64,
        quorum_acked_ms_ago: metrics
            .last_quorum_acked
            .map(|at| if has_quorum_now { 0 } else { at.elapsed().as_millis() as u64 }),
        disk_full_reason: inner.log.disk_full_reason().map(|reason| reason.to_string()),
        fatal: watched.fatal.borrow().as_ref().map(ToString::to_string),
    }
}

/// Returns the lowest id that a new node may have. It is also above the ids in a membership that is not
/// committed yet.
fn next_id<T: Runtime>(inner: &MemberState<T>, metrics: &Metrics<T>) -> MemberId {
    let highest = metrics.membership_config.membership().nodes().map(|(id, _)| *id).max();
    inner.cluster_membership.ids_max().max(highest.unwrap_or(0)) + 1
}

fn change<T: Runtime>(inner: &MemberState<T>, metrics: &Metrics<T>) -> Option<String> {
    let in_progress = inner.watched.change.lock().clone();
    in_progress.or_else(|| is_unfinished::<T>(metrics).then(|| "the members are being changed".to_owned()))
}

fn members<T: Runtime>(
    inner: &MemberState<T>,
    metrics: &Metrics<T>,
    last_log_index: LogIndex,
) -> Vec<MemberStatus> {
    let membership = metrics.membership_config.membership();
    let voters: Vec<MemberId> = membership.voter_ids().collect();
    let caught_up = inner.watched.caught_up.lock();
    membership
        .nodes()
        .map(|(id, record)| {
            let responded = metrics.heartbeat.as_ref().and_then(|all| *all.get(id)?);
            let contact_age = responded.map(|at| at.elapsed());
            // An idle group relies on node-level heartbeats.
            let node_contact_age =
                inner.heartbeats.last_response(*id).map(|at| T::now().saturating_duration_since(at));
            let contact_age = match node_contact_age.filter(|_| inner.idle.is_idle()) {
                Some(age) => Some(contact_age.map_or(age, |other| other.min(age))),
                None => contact_age,
            };
            let replication = metrics.replication.as_ref().filter(|_| *id != inner.id);
            let matched = replication
                .map(|progress| progress.get(id).and_then(|id| id.as_ref()).map_or(0, |id| id.index()));
            let lag_entries = matched.map(|matched| last_log_index.saturating_sub(matched));
            let lag_ms = lag_entries.map(|lag| match (lag, caught_up.get(id)) {
                (0, _) => 0,
                (_, Some(when)) => T::now().saturating_duration_since(*when).as_millis() as u64,
                (_, None) => 0,
            });
            MemberStatus {
                id: *id,
                address: record.address.clone(),
                voter: voters.contains(id),
                matched,
                lag_entries,
                lag_ms,
                last_contact_ms: contact_age.map(|age| age.as_millis() as u64),
                snapshot_bytes: inner.watched.sending.lock().get(id).copied(),
            }
        })
        .collect()
}
