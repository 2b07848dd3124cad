//! Simulates the network between the nodes. It delays, drops, duplicates and reorders messages, and
//! partitions nodes.
//!
//! Each direction of each link has a [`LinkQuality`] of its own. A request and its response travel
//! separately, so the response can be lost after the request was executed. In half of the runs, the requests
//! of one connection are handled in order, as in production. In the other half any message may overtake any
//! other. That is harsher than TCP, and Raft must tolerate it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use samyama_raft::log::Vote;
use samyama_raft::messages::{Request, Response};
use samyama_raft::network::{CallError, CallFuture, Channel, GroupRequest, PeerHandler, Transport};
use samyama_raft::{GroupId, MemberId};
use tokio::sync::{mpsc, oneshot};

use crate::invariants::Event;
use crate::oracle::Oracle;
use crate::platform::process::SimProcess;
use crate::platform::time::{self, now, sleep, sleep_until};
use crate::setup::{Defect, LinkQuality, Setup};
use crate::world::World;

type CallReply = oneshot::Sender<Result<Bytes, CallError>>;

/// The process of a node that handles requests.
struct Endpoint {
    process: Arc<SimProcess>,
    peer_handler: PeerHandler,
}

/// A connection on which requests are handled in order.
struct OrderedConnection {
    /// The process that serves it.
    process: Arc<SimProcess>,
    requests: mpsc::UnboundedSender<SentRequest>,
    /// The time at which the last request arrives. Later ones must not overtake it.
    last_arrival: Instant,
}

/// An in-flight request.
struct SentRequest {
    from: MemberId,
    request: GroupRequest,
    reply: CallReply,
}

#[derive(Default)]
struct NetworkState {
    /// The newest process of each node.
    endpoints: BTreeMap<MemberId, Endpoint>,
    /// The directed links blocked by faults.
    blocked: BTreeSet<(MemberId, MemberId)>,
    /// Link directions degraded by a fault.
    degraded_links: BTreeMap<(MemberId, MemberId), LinkQuality>,
    /// Whether a direction is open after the fault phase. These entries override `blocked` and
    /// `degraded_links`.
    overrides: BTreeMap<(MemberId, MemberId), bool>,
    connections: BTreeMap<(MemberId, MemberId, Channel), OrderedConnection>,
}

pub struct Network {
    world: Arc<World>,
    oracle: Arc<Oracle>,
    /// The default link quality.
    default_quality: LinkQuality,
    /// Whether the requests of one connection are handled in order.
    is_ordered: bool,
    /// The group whose log the oracle checks.
    checked: GroupId,
    /// Whether voters overstate their lease promises.
    overstates_leases: bool,
    state: Mutex<NetworkState>,
}

impl Network {
    pub fn new(world: Arc<World>, oracle: Arc<Oracle>, setup: &Setup) -> Arc<Network> {
        let Setup { link_quality: default_quality, is_ordered, group: checked, .. } = *setup;
        let overstates_leases = setup.defect == Some(Defect::OverstatedLeases);
        Arc::new(Network {
            world,
            oracle,
            default_quality,
            is_ordered,
            checked,
            overstates_leases,
            state: Mutex::default(),
        })
    }

    /// Connects a new process of a node, which handles requests from now on.
    pub fn register(&self, process: &Arc<SimProcess>, peer_handler: PeerHandler) {
        self.state
            .lock()
            .endpoints
            .insert(process.node, Endpoint { process: Arc::clone(process), peer_handler });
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

    pub fn set_link_quality(&self, from: MemberId, to: MemberId, link_quality: LinkQuality) {
        self.state.lock().degraded_links.insert((from, to), link_quality);
    }

    /// Gives these nodes lossless links to each other and isolates them from the rest, overriding any active
    /// faults.
    pub fn heal_links(&self, connected: &[MemberId], all: &[MemberId]) {
        let mut state = self.state.lock();
        for from in all {
            for to in all {
                let is_open = connected.contains(from) == connected.contains(to);
                state.overrides.insert((*from, *to), is_open);
            }
        }
    }

    pub fn reset_link_quality(&self) {
        self.state.lock().degraded_links.clear();
    }

    fn link_quality(&self, from: MemberId, to: MemberId) -> LinkQuality {
        let state = self.state.lock();
        if state.overrides.contains_key(&(from, to)) {
            return LinkQuality { loss: 0.0, duplication: 0.0, ..self.default_quality };
        }
        state.degraded_links.get(&(from, to)).copied().unwrap_or(self.default_quality)
    }

    pub fn is_blocked(&self, from: MemberId, to: MemberId) -> bool {
        let state = self.state.lock();
        let is_open = state.overrides.get(&(from, to)).copied();
        is_open.map_or_else(|| state.blocked.contains(&(from, to)), |is_open| !is_open)
    }

    /// Returns the time that a message takes, or None if it is lost.
    fn transit_time(&self, from: MemberId, to: MemberId, link_quality: LinkQuality) -> Option<Duration> {
        let delay = self.world.delay(link_quality.delay);
        if self.is_blocked(from, to) {
            self.world.count("messages blocked by a partition");
            return None;
        }
        if self.world.chance(link_quality.loss) {
            self.world.count("messages lost");
            return None;
        }
        Some(delay)
    }

    /// Sends a request, and possibly a duplicate.
    fn send(
        self: &Arc<Self>,
        from: &Arc<SimProcess>,
        to: MemberId,
        channel: Channel,
        request: GroupRequest,
        reply: CallReply,
    ) {
        if from.is_terminating() {
            return;
        }
        let link_quality = self.link_quality(from.node, to);
        self.world
            .trace(|| format!("net {}->{to} {channel:?} {}", from.node, describe_request(&request.bytes)));
        let Some(delay) = self.transit_time(from.node, to, link_quality) else {
            return self.drop_request(reply);
        };
        if self.world.chance(link_quality.duplication) {
            self.world.count("messages duplicated");
            let (ignored, _) = oneshot::channel();
            let late = delay + self.world.delay(link_quality.delay * 4);
            let second = SentRequest { from: from.node, request: request.clone(), reply: ignored };
            self.deliver_later(to, channel, second, late);
        }
        self.deliver_later(to, channel, SentRequest { from: from.node, request, reply }, delay);
    }

    /// Drops a request. The sender waits until its own timeout, or until the connection breaks.
    fn drop_request(&self, reply: CallReply) {
        let disconnects = self.world.chance(0.3);
        let after = self.world.delay(Duration::from_millis(if disconnects { 30 } else { 3_000 }));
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

    fn deliver(self: &Arc<Self>, to: MemberId, channel: Channel, sent: SentRequest) {
        if self.is_blocked(sent.from, to) {
            self.world.count("messages blocked by a partition");
            return self.drop_request(sent.reply);
        }
        let endpoint = self
            .state
            .lock()
            .endpoints
            .get(&to)
            .map(|s| (Arc::clone(&s.process), Arc::clone(&s.peer_handler)));
        let Some((process, peer_handler)) = endpoint.filter(|(process, _)| !process.is_terminating()) else {
            drop(sent.reply.send(Err(CallError::Unreachable("refused".into()))));
            return;
        };
        self.world.count("messages delivered");
        if self.is_ordered {
            let requests = self.connection(sent.from, channel, &process, &peer_handler);
            drop(requests.send(sent));
            return;
        }
        let (network, remote) = (Arc::clone(self), Arc::clone(&process));
        process.spawn(Box::pin(async move {
            network.serve(&remote, &peer_handler, sent).await;
        }));
    }

    async fn serve(
        self: &Arc<Self>,
        process: &Arc<SimProcess>,
        peer_handler: &PeerHandler,
        arrived: SentRequest,
    ) {
        let SentRequest { from, request, reply } = arrived;
        // Only the group whose log is checked counts.
        let requested = requested_vote(&request.bytes).filter(|_| request.group == self.checked);
        let mut response = peer_handler(from, request.group, request.bytes).await;
        if self.overstates_leases {
            response = overstate_lease(response);
        }
        if let Some(vote) = requested.filter(|_| accepts_vote(&response) && !process.is_terminating()) {
            self.oracle.observe(&Event::VoteAccepted { node: process.node, vote });
        }
        self.respond(process, from, response, reply);
    }

    /// Returns the connection to this process of a node. Opens it if there is none.
    fn connection(
        self: &Arc<Self>,
        from: MemberId,
        channel: Channel,
        process: &Arc<SimProcess>,
        peer_handler: &PeerHandler,
    ) -> mpsc::UnboundedSender<SentRequest> {
        let key = (from, process.node, channel);
        if let Some(connection) = self.state.lock().connections.get(&key)
            && Arc::ptr_eq(&connection.process, process)
        {
            return connection.requests.clone();
        }
        let (requests, mut arrived) = mpsc::unbounded_channel::<SentRequest>();
        let connection = OrderedConnection {
            process: Arc::clone(process),
            requests: requests.clone(),
            last_arrival: now(),
        };
        self.state.lock().connections.insert(key, connection);
        let (network, remote, peer_handler) =
            (Arc::clone(self), Arc::clone(process), Arc::clone(peer_handler));
        process.spawn(Box::pin(async move {
            while let Some(arrived) = arrived.recv().await {
                network.serve(&remote, &peer_handler, arrived).await;
            }
        }));
        requests
    }

    fn respond(self: &Arc<Self>, from: &Arc<SimProcess>, to: MemberId, response: Bytes, reply: CallReply) {
        if from.is_terminating() {
            return;
        }
        let link_quality = self.link_quality(from.node, to);
        self.world.trace(|| format!("net {}->{to} response {}", from.node, describe_response(&response)));
        let Some(delay) = self.transit_time(from.node, to, link_quality) else {
            return self.drop_request(reply);
        };
        let (network, from) = (Arc::clone(self), from.node);
        drop(self.world.spawn(async move {
            sleep(delay).await;
            if network.is_blocked(from, to) {
                network.world.count("messages blocked by a partition");
                return network.drop_request(reply);
            }
            drop(reply.send(Ok(response)));
        }));
    }
}

/// Returns the vote that a request asks its receiver to accept.
fn requested_vote(request: &Bytes) -> Option<Vote> {
    match Request::decode(request.clone()) {
        Ok(Request::Vote { vote, .. } | Request::Append { vote, .. }) => Some(vote),
        _ => None,
    }
}

/// Returns whether the receiver has accepted the vote. Its vote must never regress below it.
fn accepts_vote(response: &Bytes) -> bool {
    matches!(
        Response::decode(response.clone()),
        Ok(Response::Vote { granted: true, .. } | Response::AppendSuccess { .. })
    )
}

/// Multiplies the lease duration in a response by ten.
fn overstate_lease(response: Bytes) -> Bytes {
    match Response::decode(response.clone()) {
        Ok(Response::AppendSuccess { promise_ms }) => {
            Response::AppendSuccess { promise_ms: 10 * promise_ms }.encode()
        }
        _ => response,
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
        Ok(Request::SnapshotChunk(chunk) | Request::HistoryChunk(chunk)) => {
            format!("snapshot {} {}+{} of {}", chunk.name, chunk.offset, chunk.data.len(), chunk.total)
        }
        Ok(other) => format!("{other:?}"),
        Err(error) => format!("unreadable: {error}"),
    }
}

fn describe_response(response: &Bytes) -> String {
    Response::decode(response.clone())
        .map_or_else(|error| format!("unreadable: {error}"), |a| format!("{a:?}"))
}

/// The transport of one simulated process.
pub struct SimTransport {
    pub network: Arc<Network>,
    pub process: Arc<SimProcess>,
}

impl Transport for SimTransport {
    fn call(&self, to: MemberId, channel: Channel, request: GroupRequest, ttl: Duration) -> CallFuture {
        let (reply, response) = oneshot::channel();
        self.network.send(&self.process, to, channel, request, reply);
        Box::pin(async move {
            match time::timeout(ttl, response).await {
                Ok(Ok(response)) => response,
                Ok(Err(_)) => Err(CallError::Broken("the connection ended".into())),
                Err(_) => Err(CallError::Timeout),
            }
        })
    }
}
