//! Simulates the network between the nodes. It delays, drops, duplicates and reorders messages, and cuts
//! links.
//!
//! Each direction of each link has a [`LinkQuality`] of its own. A request and its response travel
//! separately, so the response can be lost after the request was done. In half of the runs, the requests of
//! one connection are handled in order, as in production. In the other half any message may overtake any
//! other. That is harsher than TCP, and Raft must tolerate it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft_rt::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use parking_lot::Mutex;
use samyama_raft::log::Vote;
use samyama_raft::messages::{Request, Response};
use samyama_raft::network::{Answerer, CallError, CallFuture, Channel, GroupRequest, Transport};
use samyama_raft::{GroupId, MemberId};
use tokio::sync::{mpsc, oneshot};

use crate::invariants::Event;
use crate::oracle::Oracle;
use crate::platform::life::Life;
use crate::platform::runtime::{now, sleep, sleep_until};
use crate::setup::{Defect, LinkQuality, Setup};
use crate::world::World;

type CallReply = oneshot::Sender<Result<Bytes, CallError>>;

/// The process of a node that handles requests.
struct Station {
    life: Arc<Life>,
    answerer: Answerer,
}

/// A connection on which requests are handled in order.
struct OrderedConnection {
    /// The process that serves it.
    life: Arc<Life>,
    requests: mpsc::UnboundedSender<SentRequest>,
    /// The time at which the last request arrives. Later ones must not overtake it.
    last_arrival: Instant,
}

/// A request on its way to a member.
struct SentRequest {
    from: MemberId,
    asked: GroupRequest,
    reply: CallReply,
}

#[derive(Default)]
struct NetworkState {
    /// The newest process of each node.
    stations: BTreeMap<MemberId, Station>,
    /// The directions that faults have cut.
    blocked: BTreeSet<(MemberId, MemberId)>,
    /// Link directions degraded by a fault.
    moods: BTreeMap<(MemberId, MemberId), LinkQuality>,
    /// Whether a direction is open after the phase with faults. These entries override `blocked` and `moods`.
    settled: BTreeMap<(MemberId, MemberId), bool>,
    connections: BTreeMap<(MemberId, MemberId, Channel), OrderedConnection>,
}

pub struct Network {
    world: Arc<World>,
    oracle: Arc<Oracle>,
    /// The default link quality.
    usual: LinkQuality,
    /// Whether the requests of one connection are handled in order.
    is_ordered: bool,
    /// The group whose log the oracle checks.
    checked: GroupId,
    /// Whether voters overstate their lease promises.
    exaggerates: bool,
    state: Mutex<NetworkState>,
}

impl Network {
    pub fn new(world: Arc<World>, oracle: Arc<Oracle>, setup: &Setup) -> Arc<Network> {
        let Setup { mood: usual, is_ordered, group: checked, .. } = *setup;
        let exaggerates = setup.defect == Some(Defect::UnkeptPromises);
        Arc::new(Network { world, oracle, usual, is_ordered, checked, exaggerates, state: Mutex::default() })
    }

    /// Connects a new process of a node, which handles requests from now on.
    pub fn enter(&self, life: &Arc<Life>, answerer: Answerer) {
        self.state.lock().stations.insert(life.node, Station { life: Arc::clone(life), answerer });
    }

    /// Removes all nodes and their connections.
    pub fn disconnect_all(&self) {
        // The nodes are dropped after the lock is released.
        let _state = std::mem::take(&mut *self.state.lock());
    }

    pub fn block(&self, from: MemberId, to: MemberId) {
        self.state.lock().blocked.insert((from, to));
    }

    pub fn unblock(&self, from: MemberId, to: MemberId) {
        self.state.lock().blocked.remove(&(from, to));
    }

    pub fn unblock_all(&self) {
        self.state.lock().blocked.clear();
    }

    pub fn set_mood(&self, from: MemberId, to: MemberId, mood: LinkQuality) {
        self.state.lock().moods.insert((from, to), mood);
    }

    /// Connects these nodes with each other without loss, and cuts them off from all others. Faults that have
    /// not ended yet do not change that.
    pub fn settle(&self, together: &[MemberId], all: &[MemberId]) {
        let mut state = self.state.lock();
        for from in all {
            for to in all {
                let is_open = together.contains(from) == together.contains(to);
                state.settled.insert((*from, *to), is_open);
            }
        }
    }

    pub fn forget_moods(&self) {
        self.state.lock().moods.clear();
    }

    fn mood(&self, from: MemberId, to: MemberId) -> LinkQuality {
        let state = self.state.lock();
        if state.settled.contains_key(&(from, to)) {
            return LinkQuality { loss: 0.0, doubling: 0.0, ..self.usual };
        }
        state.moods.get(&(from, to)).copied().unwrap_or(self.usual)
    }

    pub fn is_cut(&self, from: MemberId, to: MemberId) -> bool {
        let state = self.state.lock();
        let is_open = state.settled.get(&(from, to)).copied();
        is_open.map_or_else(|| state.blocked.contains(&(from, to)), |is_open| !is_open)
    }

    /// Returns the time that a message takes, or None if it is lost.
    fn set_out(&self, from: MemberId, to: MemberId, mood: LinkQuality) -> Option<Duration> {
        let delay = self.world.delay(mood.delay);
        if self.is_cut(from, to) {
            self.world.count("messages stopped by a cut");
            return None;
        }
        if self.world.chance(mood.loss) {
            self.world.count("messages lost");
            return None;
        }
        Some(delay)
    }

    /// Sends a request, and perhaps a second copy of it.
    fn send(
        self: &Arc<Self>,
        from: &Arc<Life>,
        to: MemberId,
        channel: Channel,
        asked: GroupRequest,
        reply: CallReply,
    ) {
        if from.is_over() {
            return;
        }
        let mood = self.mood(from.node, to);
        self.world.note(|| format!("net {}->{to} {channel:?} {}", from.node, describe_request(&asked.bytes)));
        let Some(delay) = self.set_out(from.node, to, mood) else { return self.lose(reply) };
        if self.world.chance(mood.doubling) {
            self.world.count("messages duplicated");
            let (unheard, _) = oneshot::channel();
            let late = delay + self.world.delay(mood.delay * 4);
            let second = SentRequest { from: from.node, asked: asked.clone(), reply: unheard };
            self.deliver_later(to, channel, second, late);
        }
        self.deliver_later(to, channel, SentRequest { from: from.node, asked, reply }, delay);
    }

    /// Drops a request. The sender waits until its own timeout, or until the connection breaks.
    fn lose(&self, reply: CallReply) {
        let breaks = self.world.chance(0.3);
        let after = self.world.delay(Duration::from_millis(if breaks { 30 } else { 3_000 }));
        drop(self.world.spawn(async move {
            sleep(after).await;
            drop(reply.send(Err(CallError::Broken("the connection broke".into()))));
        }));
    }

    fn deliver_later(self: &Arc<Self>, to: MemberId, channel: Channel, sent: SentRequest, delay: Duration) {
        let network = Arc::clone(self);
        let mut at = now() + delay;
        if self.is_ordered
            && let Some(connection) = self.state.lock().connections.get_mut(&(sent.from, to, channel))
        {
            at = at.max(connection.last_arrival);
            connection.last_arrival = at;
        }
        drop(self.world.spawn(async move {
            sleep_until(at).await;
            network.deliver(to, channel, sent);
        }));
    }

    /// Delivers a request to the node.
    fn deliver(self: &Arc<Self>, to: MemberId, channel: Channel, sent: SentRequest) {
        if self.is_cut(sent.from, to) {
            self.world.count("messages stopped by a cut");
            return self.lose(sent.reply);
        }
        let station =
            self.state.lock().stations.get(&to).map(|s| (Arc::clone(&s.life), Arc::clone(&s.answerer)));
        let Some((life, answerer)) = station.filter(|(life, _)| !life.is_over()) else {
            drop(sent.reply.send(Err(CallError::Unreachable("refused".into()))));
            return;
        };
        self.world.count("messages delivered");
        if self.is_ordered {
            let requests = self.connection(sent.from, channel, &life, &answerer);
            drop(requests.send(sent));
            return;
        }
        let (network, there) = (Arc::clone(self), Arc::clone(&life));
        life.adopt(Box::pin(async move {
            network.serve(&there, &answerer, sent).await;
        }));
    }

    /// Lets a node answer a request.
    async fn serve(self: &Arc<Self>, life: &Arc<Life>, answerer: &Answerer, arrived: SentRequest) {
        let SentRequest { from, asked, reply } = arrived;
        // Only the group whose log is checked counts.
        let promise = promise_asked_for(&asked.bytes).filter(|_| asked.group == self.checked);
        let mut answer = answerer(from, asked.group, asked.bytes).await;
        if self.exaggerates {
            answer = exaggerated(answer);
        }
        if let Some(vote) = promise.filter(|_| is_promise(&answer) && !life.is_over()) {
            self.oracle.see(&Event::Promised { node: life.node, vote });
        }
        self.answer(life, from, answer, reply);
    }

    /// Returns the connection to this process of a node. Opens it if there is none.
    fn connection(
        self: &Arc<Self>,
        from: MemberId,
        channel: Channel,
        life: &Arc<Life>,
        answerer: &Answerer,
    ) -> mpsc::UnboundedSender<SentRequest> {
        let key = (from, life.node, channel);
        if let Some(connection) = self.state.lock().connections.get(&key)
            && Arc::ptr_eq(&connection.life, life)
        {
            return connection.requests.clone();
        }
        let (requests, mut arrived) = mpsc::unbounded_channel::<SentRequest>();
        let connection =
            OrderedConnection { life: Arc::clone(life), requests: requests.clone(), last_arrival: now() };
        self.state.lock().connections.insert(key, connection);
        let (network, there, answerer) = (Arc::clone(self), Arc::clone(life), Arc::clone(answerer));
        life.adopt(Box::pin(async move {
            while let Some(arrived) = arrived.recv().await {
                network.serve(&there, &answerer, arrived).await;
            }
        }));
        requests
    }

    /// Sends a response.
    fn answer(self: &Arc<Self>, from: &Arc<Life>, to: MemberId, answer: Bytes, reply: CallReply) {
        if from.is_over() {
            return;
        }
        let mood = self.mood(from.node, to);
        self.world.note(|| format!("net {}->{to} answers {}", from.node, describe_answer(&answer)));
        let Some(delay) = self.set_out(from.node, to, mood) else { return self.lose(reply) };
        let (network, from) = (Arc::clone(self), from.node);
        drop(self.world.spawn(async move {
            sleep(delay).await;
            if network.is_cut(from, to) {
                network.world.count("messages stopped by a cut");
                return network.lose(reply);
            }
            drop(reply.send(Ok(answer)));
        }));
    }
}

/// Returns the vote that a request asks its receiver to accept.
fn promise_asked_for(request: &Bytes) -> Option<Vote> {
    match Request::decode(request.clone()) {
        Ok(Request::Vote { vote, .. } | Request::Append { vote, .. }) => Some(vote),
        _ => None,
    }
}

/// Returns whether the receiver has accepted the vote. Its vote must never regress below it.
fn is_promise(answer: &Bytes) -> bool {
    matches!(
        Response::decode(answer.clone()),
        Ok(Response::Vote { granted: true, .. }
            | Response::AppendSuccess { .. }
            | Response::AppendPartial(_))
    )
}

/// Makes the promise in a response ten times as long.
fn exaggerated(answer: Bytes) -> Bytes {
    match Response::decode(answer.clone()) {
        Ok(Response::AppendSuccess { promise_ms }) => {
            Response::AppendSuccess { promise_ms: 10 * promise_ms }.encode()
        }
        _ => answer,
    }
}

fn describe_request(request: &Bytes) -> String {
    match Request::decode(request.clone()) {
        Ok(Request::Append { vote, previous, committed, entries, .. }) => format!(
            "append {}/{} after {} committed {} entries {}",
            vote.leader.term,
            vote.leader.node,
            previous.map_or(-1, |id| id.index as i64),
            committed.map_or(-1, |id| id.index as i64),
            entries.len()
        ),
        Ok(Request::SnapshotChunk(chunk)) => {
            format!("snapshot {} {}+{} of {}", chunk.name, chunk.offset, chunk.data.len(), chunk.total)
        }
        Ok(other) => format!("{other:?}"),
        Err(error) => format!("unreadable: {error}"),
    }
}

fn describe_answer(answer: &Bytes) -> String {
    Response::decode(answer.clone()).map_or_else(|error| format!("unreadable: {error}"), |a| format!("{a:?}"))
}

/// The network as one process of a node uses it.
pub struct Wire {
    pub network: Arc<Network>,
    pub life: Arc<Life>,
}

impl Transport for Wire {
    fn call(&self, to: MemberId, channel: Channel, request: GroupRequest, ttl: Duration) -> CallFuture {
        let (reply, answer) = oneshot::channel();
        self.network.send(&self.life, to, channel, request, reply);
        Box::pin(async move {
            match SimRuntime::timeout(ttl, answer).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(_)) => Err(CallError::Broken("the connection ended".into())),
                Err(_) => Err(CallError::Timeout),
            }
        })
    }
}
