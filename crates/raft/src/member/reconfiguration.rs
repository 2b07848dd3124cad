//! Changes the members of a running cluster, one step at a time, on the leader.
//!
//! A new node is added as a learner ([`Change::Add`]) and catches up by snapshot and log. Then it is made a
//! voter ([`Change::Promote`]), which can replace another member in the same step. A node is removed by
//! [`Change::Remove`]. Each step can be repeated if its response was lost: a step that is already done
//! succeeds. Voters change by joint consensus: a majority of the old voters and a majority of the new voters
//! must both agree.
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
use openraft::{AsyncRuntime, ChangeMembers, ServerState};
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
/// How long a node that is to be added may take to respond.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const PROBE_RETRIES: usize = 2;
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the leader checks whether a change was left unfinished.
const FINISH_EVERY: Duration = Duration::from_millis(500);

type ChangeOutcome = Result<(), ChangeError>;

fn rejected<A>(why: impl Into<String>) -> Result<A, ChangeError> {
    Err(ChangeError::Rejected(why.into()))
}

impl<T: Runtime> MemberState<T> {
    /// See [`Member::change_members`](crate::Member::change_members).
    pub(crate) fn change_members(
        &self,
        change: Change,
    ) -> impl Future<Output = ChangeOutcome> + Send + 'static + use<T> {
        let (reply, responded) = oneshot::channel();
        let mut in_progress = self.watched.change.lock();
        let queued = match &*in_progress {
            Some(what) => Err(ChangeError::NotNow(format!(
                "{what}: only one change at a time is allowed; retry when it is done"
            ))),
            None => {
                let what = change.to_string();
                match self.changes.try_send(RequestedChange { change, reply }) {
                    Ok(()) => {
                        *in_progress = Some(what);
                        Ok(())
                    }
                    Err(_) => Err(ChangeError::Fatal("it was shut down".into())),
                }
            }
        };
        drop(in_progress);
        async move {
            queued?;
            responded
                .await
                .unwrap_or_else(|_| Err(ChangeError::Unknown("the node stopped during the change".into())))
        }
    }
}

/// The task that executes all steps, and completes joint changes that another leader left unfinished.
pub(crate) async fn serve<T: Runtime>(
    inner: Arc<MemberState<T>>,
    mut asked: mpsc::Receiver<RequestedChange>,
) {
    loop {
        let poll_interval = if inner.idle.is_idle() { IDLE_POLL_INTERVAL } else { FINISH_EVERY };
        match T::Rt::timeout(poll_interval, asked.recv()).await {
            Ok(Some(RequestedChange { change, reply })) => {
                let outcome = take(&inner, &change).await;
                match &outcome {
                    Ok(()) => tracing::info!("membership change completed: {change}"),
                    // The caller repeats these, many times a second while a new member receives a large snapshot.
                    Err(error @ (ChangeError::NotNow(_) | ChangeError::NotLeader { .. })) => {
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
                let now = metrics(&inner);
                let is_joint = now.membership_config.membership().get_joint_config().len() > 1;
                if is_joint && inner.watched.writer_ready.borrow().is_some() {
                    match finish(&inner).await {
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

async fn take<T: Runtime>(inner: &Arc<MemberState<T>>, change: &Change) -> ChangeOutcome {
    inner.prepare_to_write().await;
    let now = metrics(inner);
    if now.state != ServerState::Leader || now.current_leader != Some(inner.id) {
        return Err(ChangeError::NotLeader {
            leader: now.current_leader.filter(|leader| *leader != inner.id),
        });
    }
    if now.membership_config.membership().get_joint_config().len() > 1 {
        finish(inner).await?;
    }
    let roster = Roster::of(inner);
    match change {
        Change::Add { id, address } => add(inner, &roster, *id, address).await,
        Change::Promote { id, instead_of } => promote(inner, &roster, *id, *instead_of).await,
        Change::Demote { id } => remove(inner, &roster, *id, Keep::AsLearner).await,
        Change::Remove { id } => remove(inner, &roster, *id, Keep::Nothing).await,
        Change::Move { id, address } => record_move(inner, &roster, *id, address).await,
    }
}

/// A snapshot of the membership and openraft's metrics at the start of a step.
struct Roster<T: Runtime> {
    metrics: Metrics<T>,
    members: Vec<(MemberId, MemberRecord)>,
    voters: BTreeSet<MemberId>,
}

impl<T: Runtime> Roster<T> {
    fn of(inner: &MemberState<T>) -> Self {
        let metrics = metrics(inner);
        let membership = metrics.membership_config.membership();
        let members = membership.nodes().map(|(id, record)| (*id, record.clone())).collect();
        let voters = membership.voter_ids().collect();
        Roster { metrics, members, voters }
    }

    fn find(&self, id: MemberId) -> Option<&MemberRecord> {
        self.members.iter().find(|(member, _)| *member == id).map(|(_, record)| record)
    }
}

/// Checks that these voters have a reachable majority. It asks each of them, because a leader notices only
/// later that a node has died.
async fn check_majority<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    voters: &BTreeSet<MemberId>,
) -> ChangeOutcome {
    let others: Vec<_> = voters.iter().copied().filter(|id| *id != inner.id).collect();
    let responses = futures_util::future::join_all(others.iter().map(|id| ask(inner, *id))).await;
    let silent = others.iter().zip(responses).filter(|(_, reply)| reply.is_err());
    let silent: Vec<_> = silent.map(|(id, _)| *id).collect();
    let needed = voters.len() / 2 + 1;
    if voters.len() - silent.len() >= needed {
        return Ok(());
    }
    let is_one = silent.len() == 1;
    rejected(format!(
        "the voters would be {}, a write would need {needed} of them, and {} not respond: bring {} back \
         first, or remove {} instead",
        names(voters),
        if is_one { format!("node {} does", silent[0]) } else { format!("nodes {} do", names(&silent)) },
        if is_one { "it" } else { "them" },
        if is_one { "it" } else { "those" },
    ))
}

/// Probes the node's replica of this group.
async fn ask<T: Runtime>(inner: &Arc<MemberState<T>>, id: MemberId) -> Result<(), CallError> {
    let call = || inner.call(id, Channel::Read, &Request::Space, PROBE_TIMEOUT);
    let reply = match call().await {
        // The connection may still be one to the peer's previous process. The second request uses a new
        // connection.
        Err(CallError::Broken(_)) => call().await,
        reply => reply,
    };
    match Response::decode(reply?) {
        // The node runs, but its replica of this group does not.
        Ok(Response::Rejected(why)) => Err(CallError::Broken(why)),
        _ => Ok(()),
    }
}

fn names<'a>(ids: impl IntoIterator<Item = &'a MemberId>) -> String {
    let ids: Vec<_> = ids.into_iter().map(MemberId::to_string).collect();
    match ids.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => ids.concat(),
    }
}

async fn add<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    roster: &Roster<T>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    match roster.find(id) {
        Some(_) if roster.voters.contains(&id) => {
            return rejected(format!("node {id} is already a voting member"));
        }
        // The step is repeated. The node is already a member and catches up.
        Some(record) if record.address == *address => return Ok(()),
        Some(record) => {
            return rejected(format!(
                "node {id} is being added under another address ({}): remove it first, and give the node a new id",
                record.address.peer
            ));
        }
        None => {}
    }
    if !inner.cluster_membership.is_free(id) {
        return rejected(format!(
            "node ids cannot be reused, and {id} is not new: start the node with an empty directory and an \
             id of {} or higher",
            inner.cluster_membership.ids_max() + 1
        ));
    }
    if !inner.transport.can_be_called() {
        return rejected(format!(
            "this standalone node does not listen for peers: restart it with a cluster.secret_file, and \
             with a listen.peer that node {id} can reach, and start node {id} with a copy of the same \
             secret"
        ));
    }
    if inner.config.dial.is_empty() {
        check_reachable(roster, id, address)?;
    }
    probe(inner, id, address).await?;
    let record = |id, address: &NodeAddress| MemberRecord {
        address: address.clone(),
        incarnation: inner.cluster_membership.incarnation(id).unwrap_or(0),
    };
    // The initial members wrote their first entry before they had connected, so their incarnations are
    // missing from the membership. This change adds those that are known by now.
    let met = roster.members.iter().filter(|(_, member)| member.incarnation == 0);
    let met =
        met.map(|(id, member)| (*id, record(*id, &member.address))).filter(|(_, now)| now.incarnation != 0);
    let nodes = [(id, record(id, address))].into_iter().collect();
    let change =
        ChangeMembers::Batch(vec![ChangeMembers::SetNodes(met.collect()), ChangeMembers::AddNodes(nodes)]);
    submit(inner, &roster.metrics, change, Keep::Nothing).await
}

/// Records the new address of a member. Its id and its incarnation stay the same.
async fn record_move<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    roster: &Roster<T>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    let Some(record) = roster.find(id) else {
        return rejected(format!("node {id} is not a member, so it has no address to change"));
    };
    if record.address == *address {
        return Ok(());
    }
    if roster.members.len() > 1 {
        check_dialable(id, address)?;
    }
    let record = MemberRecord { address: address.clone(), incarnation: record.incarnation };
    submit(inner, &roster.metrics, ChangeMembers::SetNodes([(id, record)].into()), Keep::Nothing).await
}

/// Checks that others can connect to the addresses at all.
fn check_dialable(id: MemberId, address: &NodeAddress) -> ChangeOutcome {
    for (what, at) in [("peer", &address.peer), ("bolt", &address.bolt)] {
        if reach(at) == Reach::Nowhere {
            return rejected(format!(
                "node {id} listens on the wildcard address {at}, which others cannot dial: start it with \
                 advertise.{what}"
            ));
        }
    }
    Ok(())
}

/// Checks whether all members can reach each other, judging by their addresses.
fn check_reachable<T: Runtime>(roster: &Roster<T>, id: MemberId, address: &NodeAddress) -> ChangeOutcome {
    check_dialable(id, address)?;
    let is_local = reach(&address.peer) == Reach::Machine;
    let other =
        roster.members.iter().find(|(_, member)| (reach(&member.address.peer) == Reach::Machine) != is_local);
    let Some((other, record)) = other else { return Ok(()) };
    let (local, local_at) = if is_local { (id, &address.peer) } else { (*other, &record.address.peer) };
    rejected(format!(
        "nodes {id} and {other} cannot reach each other at {} and {}: {local_at} is local to the machine of node {local}. {}",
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
enum Reach {
    Anywhere,
    /// Only from the same machine, for example `localhost`.
    Machine,
    /// From nowhere, for example `0.0.0.0`. A node can listen there, but no node can connect to it.
    Nowhere,
}

fn reach(address: &str) -> Reach {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    if host.eq_ignore_ascii_case("localhost") {
        return Reach::Machine;
    }
    match host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
        Ok(ip) if ip.is_unspecified() => Reach::Nowhere,
        Ok(ip) if ip.is_loopback() => Reach::Machine,
        _ => Reach::Anywhere,
    }
}

/// Checks that the node responds and accepts this one. Afterwards its incarnation is known.
async fn probe<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    id: MemberId,
    address: &NodeAddress,
) -> ChangeOutcome {
    inner.transport.meet(id, address);
    let mut reply = ask(inner, id).await;
    // The rejection is final, and a busy machine can miss the short timeout for connecting.
    for _ in 0..PROBE_RETRIES {
        if matches!(reply, Err(CallError::Timeout)) {
            reply = ask(inner, id).await;
        }
    }
    if let Err(error) = reply {
        inner.transport.keep(inner.group, &addresses_of(&metrics(inner)));
        return rejected(format!(
            "could not connect to node {id} at {}: {error}. It must be running with --join pointing at this \
             cluster, and its listen.peer (or advertise.peer) must be reachable from all members",
            address.peer
        ));
    }
    Ok(())
}

/// Returns the addresses of all members in the newest membership.
pub(crate) fn addresses_of<T: Runtime>(
    metrics: &Metrics<T>,
) -> std::collections::BTreeMap<MemberId, NodeAddress> {
    let membership = metrics.membership_config.membership();
    membership.nodes().map(|(id, record)| (*id, record.address.clone())).collect()
}

async fn promote<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    roster: &Roster<T>,
    id: MemberId,
    instead_of: Option<MemberId>,
) -> ChangeOutcome {
    if roster.find(id).is_none() {
        return rejected(format!("node {id} is not a member: add it first"));
    }
    let mut voters = roster.voters.clone();
    voters.insert(id);
    if let Some(old) = instead_of {
        if old == id {
            return rejected(format!("node {id} cannot replace itself"));
        }
        voters.remove(&old);
    }
    if voters == roster.voters && instead_of.is_none_or(|old| roster.find(old).is_none()) {
        return Ok(());
    }
    check_caught_up(roster, id)?;
    check_majority(inner, &voters).await?;
    if instead_of == Some(inner.id) {
        // Only a voter can take over, so the successor of a sole voter gets its vote first.
        if roster.voters.len() == 1 {
            submit(inner, &roster.metrics, ChangeMembers::AddVoterIds([id].into()), Keep::AsLearner).await?;
        }
        return hand_over(inner).await;
    }
    submit(inner, &roster.metrics, ChangeMembers::ReplaceAllVoters(voters), Keep::Nothing).await?;
    match instead_of {
        // The replaced member was a learner. A change of voters does not remove it.
        Some(old) if Roster::of(inner).find(old).is_some() => {
            submit(inner, &metrics(inner), ChangeMembers::RemoveNodes([old].into()), Keep::Nothing).await
        }
        _ => Ok(()),
    }
}

fn check_caught_up<T: Runtime>(roster: &Roster<T>, id: MemberId) -> ChangeOutcome {
    if roster.voters.contains(&id) {
        return Ok(());
    }
    let last = roster.metrics.last_log_index.unwrap_or(0);
    let matched =
        roster.metrics.replication.as_ref().and_then(|all| all.get(&id)?.as_ref().map(|id| id.index()));
    let membership_index = roster.metrics.membership_config.log_id().as_ref().map_or(0, |id| id.index());
    match matched {
        // Until then it may decline to vote (`admission.rs`), and a majority that needs it could never elect
        // another leader.
        Some(matched) if matched < membership_index => Err(ChangeError::NotNow(format!(
            "node {id} has {matched} of {last} entries: it can be promoted when it has the current \
             membership, entry {membership_index}"
        ))),
        Some(matched) if last.saturating_sub(matched) <= PROMOTION_LAG_ENTRIES_MAX => Ok(()),
        Some(matched) => Err(ChangeError::NotNow(format!(
            "node {id} has {matched} of {last} entries: it can be promoted when at most \
             {PROMOTION_LAG_ENTRIES_MAX} are missing"
        ))),
        None => Err(ChangeError::NotNow(format!(
            "node {id} has none of {last} entries yet: it can be promoted when it has caught up"
        ))),
    }
}

/// What happens to a member that loses its vote.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Keep {
    AsLearner,
    Nothing,
}

async fn remove<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    roster: &Roster<T>,
    id: MemberId,
    keep: Keep,
) -> ChangeOutcome {
    if roster.find(id).is_none() {
        let members = names(roster.members.iter().map(|(id, _)| id));
        return rejected(if id <= inner.cluster_membership.ids_max() {
            format!("node {id} is no longer a member; members are {members}")
        } else {
            format!("there is no node {id}; members are {members}")
        });
    }
    if !roster.voters.contains(&id) {
        return match keep {
            Keep::AsLearner => Ok(()),
            // A node can win an election while the loss of its vote is not committed yet, and then leads as a learner.
            Keep::Nothing if id == inner.id => hand_over(inner).await,
            Keep::Nothing => {
                submit(inner, &roster.metrics, ChangeMembers::RemoveNodes([id].into()), Keep::Nothing).await
            }
        };
    }
    let mut voters = roster.voters.clone();
    voters.remove(&id);
    if voters.is_empty() {
        return rejected(format!("node {id} is the only voter: add another before removing it"));
    }
    check_majority(inner, &voters).await?;
    if id == inner.id {
        return hand_over(inner).await;
    }
    submit(inner, &roster.metrics, ChangeMembers::ReplaceAllVoters(voters), keep).await
}

/// Transfers leadership, because this node is to be removed. The caller gets `NotLeader` and repeats the step
/// on the next leader.
async fn hand_over<T: Runtime>(inner: &Arc<MemberState<T>>) -> ChangeOutcome {
    match inner.transfer_leadership(None, HANDOVER_TIMEOUT).await {
        Ok(leader) => Err(ChangeError::NotLeader { leader: Some(leader) }),
        Err(error) => Err(ChangeError::NotNow(format!(
            "node {} must transfer leadership before it is removed, but the transfer failed: {error}",
            inner.id
        ))),
    }
}

/// Completes a joint change, so that only the new voters vote.
///
/// The others stay as learners. The log does not record whether they were meant to leave, and a removal
/// cannot be undone: a node that only loses its vote may still have the only copy of a database. Retrying the
/// original step removes them.
async fn finish<T: Runtime>(inner: &Arc<MemberState<T>>) -> ChangeOutcome {
    submit(inner, &metrics(inner), ChangeMembers::AddVoterIds(BTreeSet::new()), Keep::AsLearner).await
}

/// Appends the change if the membership is still the one in `seen`, and waits until it is committed.
async fn submit<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    seen: &Metrics<T>,
    change: ChangeMembers<MemberId, MemberRecord>,
    keep: Keep,
) -> ChangeOutcome {
    let still =
        Precondition::LastMembershipLogId { last_membership_log_id: *seen.membership_config.log_id() };
    let _voters = inner.watched.voters_lock.lock().await;
    let changing = inner.raft.change_membership_if(change, keep == Keep::AsLearner, [still]);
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
            ForwardReason::LeaseExpired => ChangeError::NotNow(
                "the leader cannot reach a quorum: restore the missing nodes, or wait for a new leader"
                    .into(),
            ),
            _ => ChangeError::NotLeader { leader: forward.leader_id },
        },
        ClientWriteError::LogEntryDiscarded(_) => ChangeError::Unknown(
            "leadership was lost during the change: check the membership and retry".into(),
        ),
        ClientWriteError::ChangeMembershipError(ChangeMembershipError::InProgress(_)) => ChangeError::NotNow(
            "an earlier change is not committed yet: retry once a quorum is available".into(),
        ),
        ClientWriteError::ChangeMembershipError(other) => ChangeError::Rejected(other.to_string()),
        ClientWriteError::PreconditionFailed(_) => {
            ChangeError::NotNow("the membership changed concurrently: check it and retry".into())
        }
    }
}
