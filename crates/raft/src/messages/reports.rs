//! What a node reports about its replicas, and its encoding.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use super::{put_members, take_members};
use crate::log::LogId;
use crate::{GroupId, MemberId};

/// The state of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaStatus {
    /// The replica is being opened, or waits until its leader has added it.
    Starting,
    Online,
    /// The database is stopped.
    Stopped,
    /// The replica differs from the others, or cannot be opened or applied, as the text explains. Its files are kept.
    Quarantined(Arc<str>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaReport {
    pub state: ReplicaStatus,
    /// If the node leads the group: its members, each with whether it votes.
    pub led: Option<Vec<(MemberId, bool)>>,
}

/// What one node reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReport {
    /// How much later than planned its timers have fired in the last seconds, on average.
    pub lag_us: u32,
    pub replicas: BTreeMap<GroupId, ReplicaReport>,
}

impl NodeReport {
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.put_u32(self.lag_us);
        out.put_u32(self.replicas.len() as u32);
        for (group, ReplicaReport { state, led }) in &self.replicas {
            out.put_u32(group.0);
            match state {
                ReplicaStatus::Starting => out.put_u8(0),
                ReplicaStatus::Online => out.put_u8(1),
                ReplicaStatus::Stopped => out.put_u8(2),
                ReplicaStatus::Quarantined(why) => {
                    out.put_u8(3);
                    out.put_text32(why);
                }
            }
            put_members(led.as_deref().unwrap_or_default(), out);
        }
    }

    pub(crate) fn take(input: &mut &[u8]) -> Result<Self, FormatError> {
        let mut report = NodeReport { lag_us: input.take_u32()?, replicas: BTreeMap::new() };
        for _ in 0..input.take_count32(9)? {
            let group = GroupId(input.take_u32()?);
            let state = match input.take_u8()? {
                0 => ReplicaStatus::Starting,
                1 => ReplicaStatus::Online,
                2 => ReplicaStatus::Stopped,
                3 => ReplicaStatus::Quarantined(input.take_text32()?.into()),
                state => return malformed(format!("a replica in the unknown state {state}")),
            };
            let led = Some(take_members(input)?).filter(|members| !members.is_empty());
            report.replicas.insert(group, ReplicaReport { state, led });
        }
        Ok(report)
    }
}

/// Makes the report of this node, once its replicas are kept. The member of the system group answers with it.
pub(crate) type Reporter = Arc<OnceLock<Box<dyn Fn() -> Option<NodeReport> + Send + Sync>>>;

/// The members of a group as its leader has confirmed them with a majority. No change of them was under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmedMembers {
    /// The last committed entry, which is one of that leader's own.
    pub committed: LogId,
    /// Each with whether it votes.
    pub members: Vec<(MemberId, bool)>,
}

impl ReplicaStatus {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Online => "online",
            Self::Stopped => "stopped",
            Self::Quarantined(_) => "quarantined",
        }
    }
}
