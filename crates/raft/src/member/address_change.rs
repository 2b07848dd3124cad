//! Records the new address of a member that has moved.
//!
//! The addresses of all members are in the membership, and therefore in the log. A node compares its own
//! address in the configuration with the recorded one. If they differ, the node asks the other members until
//! the leader has recorded the new address. The node keeps its id and its data.
//!
//! The other members cannot reach the node at the old address, so the node itself must initiate the change.
//! If all members have moved, none of the recorded addresses is right. The transport then also tries the
//! addresses in `cluster.members` of the configuration, so that the members find each other and can elect a
//! leader.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;

use super::change::Change;
use super::state::{MemberState, metrics};
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{MemberId, NodeAddress};

/// How long a member may take to record the address.
const RECORD_TIMEOUT: Duration = Duration::from_secs(12);
/// The pause before the members are asked again.
const RETRY_AFTER: Duration = Duration::from_millis(250);
/// After this many rounds without success, a warning is logged. Before that, an election may still be in
/// progress.
const ROUNDS_BEFORE_WARNING: u32 = 40;

/// The task that records the address of this node, if it has changed. It ends when the address is recorded.
pub(crate) async fn record_address<T: Runtime>(inner: Arc<MemberState<T>>) {
    let Some(own) = inner.config.members.get(&inner.id).cloned() else { return };
    // An embedded database has no address to record.
    if own.bolt.is_empty() {
        return;
    }
    log_ignored_members(&inner);
    for round in 1_u32.. {
        let Some(recorded) = recorded_address(&inner) else { return };
        if recorded == own {
            if round > 1 {
                tracing::info!("the membership now lists this node at {}", own.peer);
            }
            return;
        }
        let error = request_address_update(&inner, &own).await;
        if let Some(error) = error.filter(|_| round % ROUNDS_BEFORE_WARNING == 0) {
            tracing::warn!(
                "this node has moved from {} to {}, but the change is not recorded yet: {error}",
                recorded.peer,
                own.peer
            );
        }
        T::Rt::sleep(RETRY_AFTER).await;
    }
}

/// Returns the address of this node in the newest membership. Returns None if the node is not a member.
fn recorded_address<T: Runtime>(inner: &MemberState<T>) -> Option<NodeAddress> {
    let now = metrics(inner);
    let membership = now.membership_config.membership();
    membership.nodes().find(|(id, _)| **id == inner.id).map(|(_, record)| record.address.clone())
}

/// Asks the leader to record the address, or every member if the leader is unknown. Returns the last error,
/// or None on success.
async fn request_address_update<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    own: &NodeAddress,
) -> Option<String> {
    let leader = *inner.watched.leader.borrow();
    let now = metrics(inner);
    let members = now.membership_config.membership().nodes().map(|(id, _)| *id);
    let asked: Vec<MemberId> = leader.map_or_else(|| members.collect(), |leader| vec![leader]);
    let mut why = None;
    for id in asked {
        let answer = if id == inner.id {
            let change = Change::Move { id, address: own.clone() };
            inner.change_members(change).await.map_err(|error| error.to_string())
        } else {
            let request = Request::Moved { address: own.clone() };
            match inner.call(id, Channel::Read, &request, RECORD_TIMEOUT).await.map(Response::decode) {
                Ok(Ok(Response::AddressRecorded)) => Ok(()),
                Ok(Ok(Response::Rejected(why))) => Err(why),
                Ok(Ok(other)) => Err(format!("unexpected response from node {id}: {other:?}")),
                Ok(Err(error)) => Err(error.to_string()),
                Err(error) => Err(error.to_string()),
            }
        };
        match answer {
            Ok(()) => return None,
            Err(error) => why = Some(error),
        }
    }
    why
}

/// Logs any difference between `cluster.members` and the actual membership. The log is authoritative, so the
/// setting has no effect.
fn log_ignored_members<T: Runtime>(inner: &MemberState<T>) {
    let now = metrics(inner);
    let membership: BTreeSet<_> = now.membership_config.membership().nodes().map(|(id, _)| *id).collect();
    let configured: BTreeSet<_> = inner.config.members.keys().copied().collect();
    // A standalone node, or that has joined, lists only itself.
    if membership.is_empty() || configured.len() < 2 || membership == configured {
        return;
    }
    tracing::info!(
        ?membership,
        ?configured,
        "cluster.members differs from the members in the log and has no effect: members are changed by \
         `samyama cluster add`, `replace` and `remove`"
    );
}
