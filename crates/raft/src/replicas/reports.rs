//! What each node tells the others about its replicas. Reports are for people, for routing, and for choosing the next step
//! of a move. They may be out of date, so nothing that could lose data rests on them.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use futures_util::future::join_all;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use super::{ANSWER_TIMEOUT, Node, Replicas};
use crate::idle::IdleMember;
use crate::messages::{Answer, Request, put_members, take_members};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{GroupId, MemberId};

/// The state of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReplicaState {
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
    pub state: ReplicaState,
    /// If the node leads the group: its members, each with whether it votes.
    pub led: Option<Vec<(MemberId, bool)>>,
}

/// What one node reports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReport {
    /// How much later than planned its timers have fired in the last seconds, on average.
    pub lateness_us: u32,
    pub replicas: BTreeMap<GroupId, ReplicaReport>,
}

/// The reports of the nodes that have answered.
#[derive(Clone, Debug, Default)]
pub struct Reports(pub BTreeMap<MemberId, NodeReport>);

/// Makes the report of this node, once its replicas are kept. The member of the first group answers with it.
pub(crate) type Reporter = Arc<OnceLock<Box<dyn Fn() -> Option<NodeReport> + Send + Sync>>>;

impl Reports {
    /// Returns the state of a node's replica. Returns None if the node has none, or has not answered.
    pub fn state(&self, node: MemberId, group: GroupId) -> Option<&ReplicaState> {
        Some(&self.0.get(&node)?.replicas.get(&group)?.state)
    }

    /// Returns the node that leads a group, and the group's members, each with whether it votes.
    pub fn leader(&self, group: GroupId) -> Option<(MemberId, &[(MemberId, bool)])> {
        self.0.iter().find_map(|(node, report)| Some((*node, report.replicas.get(&group)?.led.as_deref()?)))
    }
}

impl NodeReport {
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.put_u32(self.lateness_us);
        out.put_u32(self.replicas.len() as u32);
        for (group, ReplicaReport { state, led }) in &self.replicas {
            out.put_u32(group.0);
            match state {
                ReplicaState::Starting => out.put_u8(0),
                ReplicaState::Online => out.put_u8(1),
                ReplicaState::Stopped => out.put_u8(2),
                ReplicaState::Quarantined(why) => {
                    out.put_u8(3);
                    out.put_text32(why);
                }
            }
            put_members(led.as_deref().unwrap_or_default(), out);
        }
    }

    pub(crate) fn take(input: &mut &[u8]) -> Result<Self, FormatError> {
        let mut report = NodeReport { lateness_us: input.take_u32()?, replicas: BTreeMap::new() };
        for _ in 0..input.take_count32(9)? {
            let group = GroupId(input.take_u32()?);
            let state = match input.take_u8()? {
                0 => ReplicaState::Starting,
                1 => ReplicaState::Online,
                2 => ReplicaState::Stopped,
                3 => ReplicaState::Quarantined(input.take_text32()?.into()),
                state => return malformed(format!("a replica in the unknown state {state}")),
            };
            let led = Some(take_members(input)?).filter(|members| !members.is_empty());
            report.replicas.insert(group, ReplicaReport { state, led });
        }
        Ok(report)
    }
}

impl<T: Runtime> Node<T> {
    pub(super) fn own_report(&self) -> NodeReport {
        let mut states = self.states.lock().clone();
        states.extend(self.state(GroupId::FIRST).map(|state| (GroupId::FIRST, state)));
        let open = self.open.lock().clone();
        let report = |(group, state)| {
            let member = if group == GroupId::FIRST { Some(&self.first) } else { open.get(&group) };
            let serving = member.filter(|_| state == ReplicaState::Online);
            (group, ReplicaReport { led: serving.and_then(|member| member.inner.led_members()), state })
        };
        let replicas = states.into_iter().map(report).collect();
        NodeReport { lateness_us: self.environment.beats.lateness.mean_us(), replicas }
    }

    pub(super) async fn ask_for_reports(&self) -> Arc<Reports> {
        let ask = |node| {
            let call = self.first.inner.call(node, Channel::Read, &Request::Report, ANSWER_TIMEOUT);
            async move {
                match call.await.map(Answer::decode) {
                    Ok(Ok(Answer::Report(report))) => Some((node, report)),
                    _ => None,
                }
            }
        };
        let answers = join_all(self.environment.roster.others().into_iter().map(ask)).await;
        let all = answers.into_iter().flatten().chain([(self.id(), self.own_report())]);
        let reports = Arc::new(Reports(all.collect()));
        *self.reports.lock() = Arc::clone(&reports);
        reports
    }
}

impl<T: Runtime> Replicas<T> {
    /// Asks all members of the cluster about their replicas. A node that does not answer within a second is left out.
    pub fn ask_for_reports(&self) -> futures_util::future::BoxFuture<'static, Arc<Reports>> {
        let node = Arc::clone(&self.0);
        Box::pin(async move { node.ask_for_reports().await })
    }
}
