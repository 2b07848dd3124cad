//! Records the new address of a member that has moved.
//!
//! The addresses of all members are in the membership, and therefore in the log. A node compares its own
//! address in the configuration with the recorded one. If they differ, the node retries against the other
//! members until the leader has recorded the new address. The node keeps its id and its data.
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
const RETRY_DELAY: Duration = Duration::from_millis(250);
/// After this many rounds without success, a warning is logged. Before that, an election may still be in
/// progress.
const ROUNDS_BEFORE_WARNING: u32 = 40;

/// The task that records the address of this node, if it has changed. It ends when the address is recorded.
pub(crate) async fn record_address<T: Runtime>(inner: Arc<MemberState<T>>) {
    let Some(configured_address) = inner.config.members.get(&inner.id).cloned() else { return };
    // An embedded database has no address to record.
    if configured_address.bolt.is_empty() {
        return;
    }
    log_ignored_members(&inner);
    for round in 1_u32.. {
        let Some(recorded) = recorded_address(&inner) else { return };
        if recorded == configured_address {
            if round > 1 {
                tracing::info!("the membership now lists this node at {}", configured_address.peer);
            }
            return;
        }
        let error = request_address_update(&inner, &configured_address).await;
        if let Some(error) = error.filter(|_| round % ROUNDS_BEFORE_WARNING == 0) {
            tracing::warn!(
                "this node has moved from {} to {}, but the change is not recorded yet: {error}",
                recorded.peer,
                configured_address.peer
            );
        }
        T::Rt::sleep(RETRY_DELAY).await;
    }
}

/// Returns the address of this node in the newest membership. Returns None if the node is not a member.
fn recorded_address<T: Runtime>(inner: &MemberState<T>) -> Option<NodeAddress> {
    let current = metrics(inner);
    let membership = current.membership_config.membership();
    membership.nodes().find(|(id, _)| **id == inner.id).map(|(_, record)| record.address.clone())
}

/// Asks the leader to record the address, or every member if the leader is unknown. Returns the last error,
/// or None on success.
async fn request_address_update<T: Runtime>(
    inner: &Arc<MemberState<T>>,
    configured_address: &NodeAddress,
) -> Option<String> {
    let leader = *inner.watched.leader.borrow();
    let current = metrics(inner);
    let members = current.membership_config.membership().nodes().map(|(id, _)| *id);
    let targets: Vec<MemberId> = leader.map_or_else(|| members.collect(), |leader| vec![leader]);
    let mut reason = None;
    for id in targets {
        let result = if id == inner.id {
            let change = Change::Move { id, address: configured_address.clone() };
            inner.change_members(change).await.map_err(|error| error.to_string())
        } else {
            let request = Request::UpdateAddress { address: configured_address.clone() };
            match inner.call(id, Channel::Read, &request, RECORD_TIMEOUT).await.map(Response::decode) {
                Ok(Ok(Response::AddressRecorded)) => Ok(()),
                Ok(Ok(Response::Rejected(reason))) => Err(reason),
                Ok(Ok(other)) => Err(format!("unexpected response from node {id}: {other:?}")),
                Ok(Err(error)) => Err(error.to_string()),
                Err(error) => Err(error.to_string()),
            }
        };
        match result {
            Ok(()) => return None,
            Err(error) => reason = Some(error),
        }
    }
    reason
}

/// Logs any difference between `cluster.members` and the actual membership. The log is authoritative, so the
/// setting has no effect.
fn log_ignored_members<T: Runtime>(inner: &MemberState<T>) {
    let current = metrics(inner);
    let membership: BTreeSet<_> = current.membership_config.membership().nodes().map(|(id, _)| *id).collect();
    let configured: BTreeSet<_> = inner.config.members.keys().copied().collect();
    // A standalone node, or one that joined later, lists only itself.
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
