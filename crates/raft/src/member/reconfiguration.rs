//! Changes the members of a running cluster, one step at a time, on the leader.
//!
//! A new node is added as a learner ([`Change::Add`]) and catches up by snapshot and log. Then it is made a
//! voter ([`Change::Promote`]), which can replace another member in the same step. A node is removed by
//! [`Change::Remove`]. Each step can be repeated if its response was lost: a step that is already done
//! succeeds. If a majority of the old voters could miss a majority of the new ones, the change goes through
//! joint consensus, in which both must agree. Otherwise it takes one entry.
//!
//! One task executes all steps, so the changes of one leader never overlap. Changes of two leaders do not
//! overlap either: an entry is appended only if the membership is still the one that was checked. A joint
//! membership takes two entries, and its leader may lose leadership between them. The next leader then
//! completes the change.
//!
//! These steps are rejected before anything is appended: one after which the reachable voters would not be a
//! majority; the promotion of a learner that is too far behind; the addition of an id that was used before;
//! and the addition of a node that does not accept this one.

use std::collections::BTreeSet;
use std::future::Future;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{ChangeMembershipError, ClientWriteError, ForwardReason, RaftError};
use openraft::raft::Precondition;
use openraft::{AsyncRuntime, ChangeMembers, ReadPolicy, ServerState};
use tokio::sync::{mpsc, oneshot};

use super::change::{Change, ChangeError, RequestedChange};
use super::state::{MemberState, Metrics, metrics};
use crate::consensus::types::Cfg;
use crate::limits::{IDLE_POLL_INTERVAL, PROMOTION_LAG_ENTRIES_MAX};
use crate::messages::{Request, Response};
use crate::network::{CallError, Channel};
use crate::runtime::Runtime;
use crate::types::MemberRecord;
use crate::{MemberId, NodeAddress};

/// How long it may take to commit a step, including both entries of a joint change.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The response timeout for a node that is being added.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const PROBE_RETRIES: usize = 2;
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the leader checks whether a change was left unfinished.
const JOINT_CHECK_INTERVAL: Duration = Duration::from_millis(500);

type ChangeOutcome = Result<(), ChangeError>;

fn rejected<A>(reason: impl Into<String>) -> Result<A, ChangeError> {
    Err(ChangeError::Rejected(reason.into()))
}

impl<T: Runtime> MemberState<T> {
    /// See [`Member::change_members`](crate::Member::change_members).
    pub(crate) fn change_members(
        &self,
        change: Change,
    ) -> impl Future<Output = ChangeOutcome> + Send + 'static + use<T> {
        let (reply, response) = oneshot::channel();
        let mut in_progress = self.watched.change.lock();
        let queued = match &*in_progress {
            Some(description) => Err(ChangeError::Retryable(format!(
                "{description}: only one change at a time is allowed; retry when it is done"
            ))),
            None => {
                let description = change.to_string();
                match self.changes.try_send(RequestedChange { change, reply }) {
                    Ok(()) => {
                        *in_progress = Some(description);
                        Ok(())
                    }
                    Err(_) => Err(ChangeError::Fatal("it was shut down".into())),
                }
            }
        };
        drop(in_progress);
        async move {
            queued?;
            response
                .await
                .unwrap_or_else(|_| Err(ChangeError::Unknown("the node stopped during the change".into())))
        }
    }
}

/// The task that executes all steps, and completes joint changes that another leader left unfinished.
pub(crate) async fn serve<T: Runtime>(
    inner: Arc<MemberState<T>>,
    mut requests: mpsc::Receiver<RequestedChange>,
) {
    loop {
        let poll_interval = if inner.idle.is_idle() { IDLE_POLL_INTERVAL } else { JOINT_CHECK_INTERVAL };
        match T::Rt::timeout(poll_interval, requests.recv()).await {
            Ok(Some(RequestedChange { change, reply })) => {
                let outcome = execute(&inner, &change).await;
                match &outcome {
                    Ok(()) => tracing::info!("membership change completed: {change}"),
                    // The caller retries these, many times a second while a new member receives a large
                    // snapshot.
                    Err(error @ (ChangeError::Retryable(_) | ChangeError::NotLeader { .. })) => {
                        tracing::debug!("{change}: {error}")
                    }
                    Err(error) => tracing::warn!("{change}: {error}"),
                }
                *inner.watched.change.lock() = None;
                // The caller may have stopped waiting.
                let _ = reply.send(outcome);
            }
            Ok(None) => return,
            Err(_) => {
                if is_joint::<T>(&metrics(&inner)) && inner.watched.writer_ready.borrow().is_some() {
                    match leave_joint(&inner).await {
                        Ok(()) => tracing::info!("completed an interrupted membership change"),
                        Err(error) => {
                            tracing::warn!("could not complete an interrupted membership change: {error}")
                        }
                    }
                }
            }
        }
    }
}

fn is_joint<T: Runtime>(metrics: &Metrics<T>) -> bool {
    metrics.membership_config.membership().get_joint_config().len() > 1
}

fn is_committed<T: Runtime>(metrics: &Metrics<T>) -> bool {
    metrics.membership_config.log_id() == metrics.committed_membership_config.log_id()
}

/// Returns whether the log ends in the middle of a membership change.
pub(super) fn is_unfinished<T: Runtime>(metrics: &Metrics<T>) -> bool {
    is_joint::<T>(metrics) || !is_committed::<T>(metrics)
}

fn earlier_change_pending() -> ChangeError {
    ChangeError::Retryable("an earlier change is not committed yet: retry once a quorum is available".into())
}

async fn execute<T: Runtime>(inner: &Arc<MemberState<T>>, change: &Change) -> ChangeOutcome {
    inner.prepare_to_write().await;
    let current = metrics(inner);
    if current.state != ServerState::Leader || current.current_leader != Some(inner.id) {
        return Err(ChangeError::NotLeader {
            leader: current.current_leader.filter(|leader| *leader != inner.id),
        });
    }
    // An uncommitted entry can still be lost, so it must not make a repeated step look done.
    let wait = inner.raft.wait(Some(PROBE_TIMEOUT));
    let committed = wait.metrics(is_committed::<T>, "the membership to commit").await;
    if is_joint::<T>(&committed.map_err(|_| earlier_change_pending())?) {
        leave_joint(inner).await?;
    }
    let view = MembershipView::new(inner);
    match change {
        Change::Add { id, address } => add(inner, &view, *id, address).await,
        Change::Promote { id, instead_of } => promote(inner, &view, *id, *instead_of).await,
        Change::Demote { id } => remove(inner, &view, *id, Retain::AsLearner).await,
        Change::Remove { id } => remove(inner, &view, *id, Retain::Nothing).await,
        Change::Move { id, address } => record_move(inner, &view, *id, address).await,
    }
}

/// A snapshot of the membership and openraft's metrics at the start of a step.
struct MembershipView<T: Runtime> {
    metrics: Metrics<T>,
    members: Vec<(MemberId, MemberRecord)>,
    voters: BTreeSet<MemberId>,
}

impl<T: Runtime> MembershipView<T> {
    fn new(inner: &MemberState<T>) -> Self {
        let metrics = metrics(inner);
        let membership = metrics.membership_config.membership();
        let members = membership.nodes().map(|(id, record)| (*id, record.clone())).collect();
        let voters = membership.voter_ids().collect();
        MembershipView { metrics, members, voters }
    }

    fn find(&self, id: MemberId) -> Option<&MemberRecord> {
        self.members.iter().find(|(member, _)| *member == id).map(|(_, record)| record)
    }
}

/// Checks that these voters have a reachable majority. It probes each of them, because failure detection
/// lags.
async fn check_majority<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    voters: &BTreeSet<MemberId>,
) -> ChangeOutcome {
    let others: Vec<_> = voters.iter().copied().filter(|id| *id != inner.id).collect();
    let responses = futures_util::future::join_all(others.iter().map(|id| ping(inner, *id))).await;
    let unreachable = others.iter().zip(responses).filter(|(_, reply)| reply.is_err());
    let unreachable: Vec<_> = unreachable.map(|(id, _)| *id).collect();
    let needed = voters.len() / 2 + 1;
    if voters.len() - unreachable.len() >= needed {
        return Ok(());
    }
    confirm_leadership(inner).await?;
    let is_single = unreachable.len() == 1;
    rejected(format!(
        "the voters would be {}, a write would need {needed} of them, and {} not respond: bring {} back \
         first, or remove {} instead",
        format_ids(voters),
        if is_single {
            format!("node {} does", unreachable[0])
        } else {
            format!("nodes {} do", format_ids(&unreachable))
        },
        if is_single { "it" } else { "them" },
        if is_single { "it" } else { "those" },
    ))
}

/// A partitioned leader cannot reach healthy nodes either, so only one with a quorum may blame them.
async fn confirm_leadership<T: Runtime>(inner: &MemberState<T>) -> ChangeOutcome {
    match T::Rt::timeout(PROBE_TIMEOUT, inner.raft.get_read_linearizer(ReadPolicy::ReadIndex)).await {
        Ok(Ok(_)) => Ok(()),
        _ => Err(ChangeError::no_quorum()),
    }
}

/// Probes the node's replica of this group.
async fn ping<T: Runtime>(inner: &Arc<MemberState<T>>, id: MemberId) -> Result<(), CallError> {
    let call = || inner.call(id, Channel::Read, &Request::DiskSpace, PROBE_TIMEOUT);
    let reply = match call().await {
        // The connection may still be one to the peer's previous process. The second request uses a new
        // connection.
        Err(CallError::Broken(_)) => call().await,
        reply => reply,
    };
    match Response::decode(reply?) {
        // The node runs, but its replica of this group does not.
        Ok(Response::Rejected(reason)) => Err(CallError::Broken(reason)),
        _ => Ok(()),
    }
}

fn format_ids<'a>(ids: impl IntoIterator<Item = &'a MemberId>) -> String {
    let ids: Vec<_> = ids.into_iter().map(MemberId::to_string).collect();
    match ids.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => ids.concat(),
    }
}

async fn add<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    view: &MembershipView<T>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    match view.find(id) {
        Some(_) if view.voters.contains(&id) => {
            return rejected(format!("node {id} is already a voting member"));
        }
        // This is a retry: the node is already a learner.
        Some(record) if record.address == *address => return Ok(()),
        Some(record) => {
            return rejected(format!(
                "node {id} is being added under another address ({}): remove it first, and give the node a new id",
                record.address.peer
            ));
        }
        None => {}
    }
    if !inner.cluster_membership.is_available(id) {
        return rejected(format!(
            "node ids cannot be reused, and {id} is not new: start the node with an empty directory and an \
             id of {} or higher. With cluster.rejoin, it does that by itself: retry once it has restarted",
            inner.cluster_membership.ids_max() + 1
        ));
    }
    if !inner.transport.is_listening() {
        return rejected(format!(
            "this standalone node does not listen for peers: restart it with a cluster.secret_file, and \
             with a listen.peer that node {id} can reach, and start node {id} with a copy of the same \
             secret"
        ));
    }
    if inner.config.dial.is_empty() {
        check_reachable(view, id, address)?;
    }
    probe(inner, id, address).await?;
    let record = |id, address: &NodeAddress| MemberRecord {
        address: address.clone(),
        incarnation: inner.cluster_membership.incarnation(id).unwrap_or(0),
    };
    // The initial members wrote their first entry before they had connected, so their incarnations are
    // missing from the membership. This change adds those that are known by now.
    let updated = view.members.iter().filter(|(_, member)| member.incarnation == 0);
    let updated = updated
        .map(|(id, member)| (*id, record(*id, &member.address)))
        .filter(|(_, current)| current.incarnation != 0);
    let nodes = [(id, record(id, address))].into_iter().collect();
    let change = ChangeMembers::Batch(vec![
        ChangeMembers::SetNodes(updated.collect()),
        ChangeMembers::AddNodes(nodes),
    ]);
    submit(inner, &view.metrics, change, Retain::Nothing).await
}

/// Records the new address of a member. Its id and its incarnation stay the same.
async fn record_move<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    view: &MembershipView<T>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    let Some(record) = view.find(id) else {
        return rejected(format!("node {id} is not a member, so it has no address to change"));
    };
    if record.address == *address {
        return Ok(());
    }
    if view.members.len() > 1 {
        check_dialable(id, address)?;
    }
    let record = MemberRecord { address: address.clone(), incarnation: record.incarnation };
    submit(inner, &view.metrics, ChangeMembers::SetNodes([(id, record)].into()), Retain::Nothing).await
}

/// Checks that others can connect to the addresses at all.
fn check_dialable(id: MemberId, address: &NodeAddress) -> ChangeOutcome {
    for (description, at) in [("peer", &address.peer), ("bolt", &address.bolt)] {
        if address_scope(at) == AddressScope::Wildcard {
            return rejected(format!(
                "node {id} listens on the wildcard address {at}, which others cannot dial: start it with \
                 advertise.{description}"
            ));
        }
    }
    Ok(())
}

/// Checks whether all members can reach each other, judging by their addresses.
fn check_reachable<T: Runtime>(
    view: &MembershipView<T>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    check_dialable(id, address)?;
    let is_local = address_scope(&address.peer) == AddressScope::Loopback;
    let other = view
        .members
        .iter()
        .find(|(_, member)| (address_scope(&member.address.peer) == AddressScope::Loopback) != is_local);
    let Some((other, record)) = other else { return Ok(()) };
    let (local, local_address) = if is_local { (id, &address.peer) } else { (*other, &record.address.peer) };
    rejected(format!(
        "nodes {id} and {other} cannot reach each other at {} and {}: {local_address} is local to the machine of node {local}. {}",
        address.peer,
        record.address.peer,
        if is_local {
            "Start it with a listen.peer (or advertise.peer) that others can dial"
        } else {
            "Restart that member with a listen.peer (or advertise.peer) that others can dial"
        },
    ))
}

/// The scope from which an address is reachable.
#[derive(PartialEq, Eq)]
enum AddressScope {
    Routable,
    /// Only from the same machine, for example `localhost`.
    Loopback,
    /// A wildcard such as `0.0.0.0`, which can be bound but not dialed.
    Wildcard,
}

fn address_scope(address: &str) -> AddressScope {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    if host.eq_ignore_ascii_case("localhost") {
        return AddressScope::Loopback;
    }
    match host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => AddressScope::Wildcard,
        Ok(ip) if ip.is_loopback() => AddressScope::Loopback,
        _ => AddressScope::Routable,
    }
}

/// Checks that the node responds and accepts this one. Afterwards its incarnation is known.
async fn probe<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    inner.transport.add_peer(id, address);
    let mut reply = ping(inner, id).await;
    // The rejection is final, and a busy machine can miss the short timeout for connecting.
    for _ in 0..PROBE_RETRIES {
        if matches!(reply, Err(CallError::Timeout)) {
            reply = ping(inner, id).await;
        }
    }
    if let Err(error) = reply {
        inner.transport.set_members(inner.group, &member_addresses(&metrics(inner)));
        confirm_leadership(inner).await?;
        return rejected(format!(
            "could not connect to node {id} at {}: {error}. It must be running with --join pointing at this \
             cluster, and its listen.peer (or advertise.peer) must be reachable from all members",
            address.peer
        ));
    }
    Ok(())
}

/// Returns the addresses of all members in the newest membership.
pub(crate) fn member_addresses<T: Runtime>(
    metrics: &Metrics<T>,
) -> std::collections::BTreeMap<MemberId, NodeAddress> {
    let membership = metrics.membership_config.membership();
    membership.nodes().map(|(id, record)| (*id, record.address.clone())).collect()
}

async fn promote<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    view: &MembershipView<T>,
    id: MemberId,
    instead_of: Option<MemberId>,
) -> ChangeOutcome {
    if view.find(id).is_none() {
        return rejected(format!("node {id} is not a member: add it first"));
    }
    let mut voters = view.voters.clone();
    voters.insert(id);
    if let Some(old) = instead_of {
        if old == id {
            return rejected(format!("node {id} cannot replace itself"));
        }
        voters.remove(&old);
    }
    if voters == view.voters && instead_of.is_none_or(|old| view.find(old).is_none()) {
        return Ok(());
    }
    check_caught_up(view, id)?;
    check_applied(inner, view, id).await?;
    check_majority(inner, &voters).await?;
    if instead_of == Some(inner.id) {
        // Only a voter can become leader, so a sole voter's replacement is promoted first.
        if view.voters.len() == 1 {
            submit(inner, &view.metrics, ChangeMembers::AddVoterIds([id].into()), Retain::AsLearner).await?;
        }
        return step_down(inner).await;
    }
    submit(inner, &view.metrics, ChangeMembers::ReplaceAllVoters(voters), Retain::Nothing).await?;
    match instead_of {
        // The replaced member was a learner. A change of voters does not remove it.
        Some(old) if MembershipView::new(inner).find(old).is_some() => {
            submit(inner, &metrics(inner), ChangeMembers::RemoveNodes([old].into()), Retain::Nothing).await
        }
        _ => Ok(()),
    }
}

fn check_caught_up<T: Runtime>(view: &MembershipView<T>, id: MemberId) -> ChangeOutcome {
    if view.voters.contains(&id) {
        return Ok(());
    }
    let last = view.metrics.last_log_index.unwrap_or(0);
    let matched =
        view.metrics.replication.as_ref().and_then(|all| all.get(&id)?.as_ref().map(|id| id.index()));
    let membership_index = view.metrics.membership_config.log_id().as_ref().map_or(0, |id| id.index());
    match matched {
        // Until then it may decline to vote (`admission.rs`), and a majority that needs it could never elect
        // another leader.
        Some(matched) if matched < membership_index => Err(ChangeError::Retryable(format!(
            "node {id} has {matched} of {last} entries: it can be promoted when it has the current \
             membership, entry {membership_index}"
        ))),
        Some(matched) if last.saturating_sub(matched) <= PROMOTION_LAG_ENTRIES_MAX => Ok(()),
        Some(matched) => Err(ChangeError::Retryable(format!(
            "node {id} has {matched} of {last} entries: it can be promoted when at most \
             {PROMOTION_LAG_ENTRIES_MAX} are missing"
        ))),
        None => Err(ChangeError::Retryable(format!(
            "node {id} has none of {last} entries yet: it can be promoted when it has caught up"
        ))),
    }
}

/// A learner with the whole log may still find that the state does not fit in its memory. As a voter, it would then
/// cost the group its quorum.
async fn check_applied<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    view: &MembershipView<T>,
    id: MemberId,
) -> ChangeOutcome {
    let index = *inner.watched.applied.borrow();
    if view.voters.contains(&id) || inner.has_applied(id, index).await {
        return Ok(());
    }
    Err(ChangeError::Retryable(format!(
        "node {id} has not applied entry {index} yet: it can be promoted when it has"
    )))
}

/// Whether a former voter is demoted or removed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Retain {
    AsLearner,
    Nothing,
}

async fn remove<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    view: &MembershipView<T>,
    id: MemberId,
    retain: Retain,
) -> ChangeOutcome {
    if view.find(id).is_none() {
        let members = format_ids(view.members.iter().map(|(id, _)| id));
        return rejected(if id <= inner.cluster_membership.ids_max() {
            format!("node {id} is no longer a member; members are {members}")
        } else {
            format!("there is no node {id}; members are {members}")
        });
    }
    if !view.voters.contains(&id) {
        return match retain {
            Retain::AsLearner => Ok(()),
            // A node can win an election while its demotion is not committed yet, and then leads as a
            // learner.
            Retain::Nothing if id == inner.id => step_down(inner).await,
            Retain::Nothing => {
                submit(inner, &view.metrics, ChangeMembers::RemoveNodes([id].into()), Retain::Nothing).await
            }
        };
    }
    let mut voters = view.voters.clone();
    voters.remove(&id);
    if voters.is_empty() {
        return rejected(format!("node {id} is the only voter: add another before removing it"));
    }
    check_majority(inner, &voters).await?;
    if id == inner.id {
        return step_down(inner).await;
    }
    submit(inner, &view.metrics, ChangeMembers::ReplaceAllVoters(voters), retain).await
}

/// Transfers leadership, because this node is to be removed. The caller gets `NotLeader` and repeats the step
/// on the next leader.
async fn step_down<T: Runtime>(inner: &Arc<MemberState<T>>) -> ChangeOutcome {
    match inner.transfer_leadership(None, TRANSFER_TIMEOUT).await {
        Ok(leader) => Err(ChangeError::NotLeader { leader: Some(leader) }),
        Err(error) => Err(ChangeError::Retryable(format!(
            "node {} must transfer leadership before it is removed, but the transfer failed: {error}",
            inner.id
        ))),
    }
}

/// Completes a joint change, so that only the new voters vote.
///
/// The others stay as learners. The log does not record whether they were meant to leave, and a removal
/// cannot be undone: a demoted node may still have the only replica of a database. Retrying the original step
/// removes them.
async fn leave_joint<T: Runtime>(inner: &Arc<MemberState<T>>) -> ChangeOutcome {
    submit(inner, &metrics(inner), ChangeMembers::AddVoterIds(BTreeSet::new()), Retain::AsLearner).await
}

/// Appends the change if the membership is still the one in `seen`, and waits until it is committed.
async fn submit<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    seen: &Metrics<T>,
    change: ChangeMembers<MemberId, MemberRecord>,
    retain: Retain,
) -> ChangeOutcome {
    let precondition =
        Precondition::LastMembershipLogId { last_membership_log_id: *seen.membership_config.log_id() };
    let _voters = inner.watched.voters_lock.lock().await;
    let changing = inner.raft.change_membership_if(change, retain == Retain::AsLearner, [precondition]);
    match T::Rt::timeout(COMMIT_TIMEOUT, changing).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(change_error(&error)),
        Err(_) => Err(ChangeError::Unknown(format!(
            "the change was not committed within {:?}, but may still commit: check the membership once a \
             quorum is available",
            COMMIT_TIMEOUT
        ))),
    }
}

fn change_error<T: Runtime>(error: &RaftError<Cfg<T>, ClientWriteError<Cfg<T>>>) -> ChangeError {
    let error = match error {
        RaftError::APIError(error) => error,
        RaftError::Fatal(fatal) => return ChangeError::Fatal(fatal.to_string()),
    };
    match error {
        ClientWriteError::ForwardToLeader(forward) => match forward.reason {
            ForwardReason::LeaseExpired => ChangeError::no_quorum(),
            _ => ChangeError::NotLeader { leader: forward.leader_id },
        },
        ClientWriteError::LogEntryDiscarded(_) => ChangeError::Unknown(
            "leadership was lost during the change: check the membership and retry".into(),
        ),
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_)) => {
            earlier_change_pending()
        }
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::UncommittedLeaderLog(_)) => {
            ChangeError::Retryable("the new leader has not committed an entry yet: retry".into())
        }
        ClientWriteError::ChangeMembershipError(other) => ChangeError::Rejected(other.to_string()),
        ClientWriteError::PreconditionFailed(_) => {
            ChangeError::Retryable("the membership changed concurrently: check it and retry".into())
        }
    }
}
