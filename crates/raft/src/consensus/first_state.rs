//! Gives the state machine the state with which a member starts: its newest snapshot, or a seed.
//!
//! A seed is a state that a new group has from its beginning. The only founder of the group writes it as a snapshot
//! that stands for the start of the log. Every later member therefore gets it as a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use openraft::Membership;

use super::convert::encode_membership;
use super::snapshot_head::SnapshotHead;
use super::snapshots::SnapshotStore;
use super::types::MemberRecord;
use crate::log::{Log, LogId};
use crate::runtime::{Runtime, offloaded};
use crate::{GroupId, Leadership, NodeConfig, StateMachine};

/// Returns the machine in the state of the newest snapshot, if there is one.
///
/// # Errors
/// When that snapshot is damaged, or a seed cannot begin the group.
pub(crate) async fn first_state<T: Runtime>(
    mut machine: Box<dyn StateMachine>,
    store: Option<&SnapshotStore>,
    log: &Log,
    config: &NodeConfig,
    group: GroupId,
) -> io::Result<Box<dyn StateMachine>> {
    let Some(store) = store.cloned() else { return Ok(machine) };
    let newest = store.newest()?;
    let covered = newest.as_ref().and_then(|(_, head)| head.last).map(|id| id.index);
    if let Some(purged) =
        log.ends().0.filter(|purged| group != GroupId::FIRST && covered < Some(purged.index))
    {
        let why =
            format!("its log begins after entry {}, and no snapshot has the entries before", purged.index);
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    if machine.is_seeded() {
        if newest.is_some() || log.ends() != (None, None) {
            return Err(io::Error::other("a seed cannot replace a database that has begun"));
        }
        let (head, source) = (head_of_seed(config)?, machine.snapshot_source());
        offloaded::<T, _>(move || store.write(&head, |out| source.write(out))).await??;
    } else if let Some((file, head)) = newest {
        let decode = machine.decode_snapshot();
        let staged = match group {
            GroupId::FIRST => file.decode(decode)?,
            // This thread already sends the heartbeats of other groups, and a large snapshot takes seconds.
            _ => offloaded::<T, _>(move || file.decode(decode)).await??,
        };
        machine.install(staged, head.last.map(|id| id.index));
    }
    Ok(machine)
}

fn head_of_seed(config: &NodeConfig) -> io::Result<SnapshotHead> {
    let node = config.node_id;
    let is_alone = config.members.len() == 1 && config.joins.is_none();
    let Some(address) = config.members.get(&node).filter(|_| is_alone) else {
        return Err(io::Error::other("only the sole founder of a database may begin it with a seed"));
    };
    let members = BTreeMap::from([(node, MemberRecord { address: address.clone(), incarnation: 0 })]);
    let membership = Membership::new(vec![BTreeSet::from([node])], members).map_err(io::Error::other)?;
    // No leader has the term 0. In a status, the index 0 means that there is no snapshot.
    let last = Some(LogId { leader: Leadership { term: 0, node }, index: 1 });
    Ok(SnapshotHead { last, membership_id: last, membership: encode_membership(&membership), ids_max: node })
}
