//! Starts and crashes nodes, and restarts them from their disks.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select, select_all};
use openraft_rt::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use parking_lot::Mutex;
use samyama_raft::log::{LogOptions, NodeLog};
use samyama_raft::replicas::Replicas;
use samyama_raft::{
    Applied, ClusterId, Disks, GroupId, Groups, Leadership, LogIndex, Member, MemberEnvironment, MemberId,
    NodeAddress, NodeConfig, ProposeError, parse_cluster_id,
};
use samyama_replica::history::changes::CaptureMode;
use samyama_replica::host::Boxed;
use samyama_replica::read_index::ReadIndexBatcher;
use samyama_replica::state::ReplicaState;
use samyama_replica::state_machine::Machine;
use samyama_replica::submit::key_allocator::KeyAllocator;
use samyama_replica::writer::{ReadyReceiver, WriterHandle};
use tokio::sync::oneshot;

use crate::background::{self, Links, write_on};
use crate::invariants::{DurableLog, Event};
use crate::machine::Observed;
use crate::network::{Network, SimTransport};
use crate::oracle::Oracle;
use crate::platform::disk::Drive;
use crate::platform::host::SimHost;
use crate::platform::process::SimProcess;
use crate::platform::runtime::{Simulated, sleep};
use crate::replicas::{self, Moves};
use crate::setup::{Defect, Setup};
use crate::world::World;

/// A node that is up, with all its parts.
#[derive(Clone)]
pub struct Running {
    pub process: Arc<SimProcess>,
    pub member: Member<Simulated>,
    /// The members of the other groups, if the checked database does not belong to the first one.
    pub background: Vec<Member<Simulated>>,
    /// The replicas of the databases that move, and their host. None in other runs.
    pub replicas: Option<Replicas<Simulated>>,
    pub host: Option<Arc<replicas::host::Host>>,
    pub replica: Arc<ReplicaState>,
    pub writer: WriterHandle,
    pub gate: Arc<ReadIndexBatcher>,
    /// Generates the keys of the writes that the node forwards.
    pub ring: Arc<KeyAllocator>,
}

/// How a process terminates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The process was killed. Unsynced writes survive in the page cache.
    Killed,
    /// The machine has lost its power.
    PowerLost,
}

struct SimNode {
    /// The disk of the node.
    drive: Arc<Drive>,
    /// The number of starts so far.
    starts: u32,
    /// The current process. The node may still be starting.
    process: Option<Arc<SimProcess>>,
    /// The parts of the node, once it is up.
    running: Option<Running>,
    /// How the last process has ended. The disk is changed accordingly before the next one.
    end: End,
    /// Whether the node was removed from the cluster, and is never started again.
    is_retired: bool,
}

/// All nodes of a run, with their shared state.
pub struct Cluster {
    pub world: Arc<World>,
    pub setup: Setup,
    pub network: Arc<Network>,
    pub oracle: Arc<Oracle>,
    pub moves: Arc<Moves>,
    links: Links,
    /// The id of the cluster, which spare nodes need. It is known when an initial member has started.
    id: OnceLock<ClusterId>,
    nodes: Mutex<BTreeMap<MemberId, SimNode>>,
    addresses: BTreeMap<MemberId, NodeAddress>,
}

/// Why a request has no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoResponse {
    /// The node could not be reached. Nothing was done.
    Refused,
    /// The connection was lost, before or after the request was done.
    Broken,
}

/// The directory with the snapshots of a group other than the first.
const OTHER_SNAPSHOTS: &str = "other-snapshots";

/// The timeout of a forwarded request.
const FORWARD_SILENCE_MAX: Duration = Duration::from_secs(5);

impl Cluster {
    pub fn new(world: Arc<World>, setup: Setup) -> Arc<Cluster> {
        let oracle = Oracle::new(Arc::clone(&world), setup.nodes as usize);
        let network = Network::new(Arc::clone(&world), Arc::clone(&oracle), &setup);
        let address =
            |id: MemberId| NodeAddress { peer: format!("n{id}"), bolt: String::new(), http: String::new() };
        let addresses = (1..=setup.nodes).map(|id| (id, address(id))).collect();
        let node = |id: MemberId| {
            let drive = Drive::new(id, Arc::clone(&world), setup.disk_latency, setup.lie(), setup.name_order);
            (
                id,
                SimNode {
                    drive,
                    starts: 0,
                    process: None,
                    running: None,
                    end: End::Killed,
                    is_retired: false,
                },
            )
        };
        let nodes = Mutex::new((1..=setup.nodes).map(node).collect());
        let (moves, links, id) = Default::default();
        let cluster = Arc::new(Cluster { world, setup, network, oracle, moves, links, id, nodes, addresses });
        let ending = Arc::clone(&cluster);
        cluster.world.on_teardown(move || {
            ending.ids().into_iter().for_each(|id| ending.crash(id, End::Killed));
            ending.network.disconnect_all();
        });
        cluster
    }

    pub fn ids(&self) -> Vec<MemberId> {
        self.addresses.keys().copied().collect()
    }

    pub fn majority(&self) -> usize {
        self.addresses.len() / 2 + 1
    }

    pub fn address(&self, id: MemberId) -> Option<NodeAddress> {
        self.addresses.get(&id).cloned()
    }

    fn is_spare(&self, id: MemberId) -> bool {
        id > self.setup.nodes - self.setup.spares
    }

    fn config(&self, id: MemberId) -> NodeConfig {
        let mut members = self.addresses.clone();
        members.retain(|other, _| if self.is_spare(id) { *other == id } else { !self.is_spare(*other) });
        NodeConfig {
            node_id: id,
            listen: String::new(),
            members,
            joins: self.id.get().copied().filter(|_| self.is_spare(id)),
            dial: BTreeMap::new(),
            secret_file: None,
            allow_unauthenticated_peers: false,
            tls: None,
            directory: None,
            election_timeout_ms_min: self.setup.election_timeout_ms.0,
            election_timeout_ms_max: self.setup.election_timeout_ms.1,
            heartbeat_interval_ms: self.setup.heartbeat_interval_ms,
            leases_allowed: true,
            log_store: samyama_raft::LogStore::Files,
            segment_bytes: self.setup.segment_bytes,
            log_memory_bytes_max: self.setup.log_memory_bytes,
            snapshot_log_bytes: 1 << 30,
            snapshot_log_entries: self.setup.snapshot_entries,
            snapshot_log_percent: 0,
            sync: self.setup.defect != Some(Defect::NoSync),
        }
    }

    pub fn drive(&self, id: MemberId) -> Option<Arc<Drive>> {
        self.nodes.lock().get(&id).map(|node| Arc::clone(&node.drive))
    }

    /// Returns a node, if it is up.
    pub fn running(&self, id: MemberId) -> Option<Running> {
        let nodes = self.nodes.lock();
        nodes.get(&id)?.running.clone().filter(|running| !running.process.is_over())
    }

    pub fn all_running(&self) -> Vec<(MemberId, Running)> {
        self.ids().into_iter().filter_map(|id| Some((id, self.running(id)?))).collect()
    }

    /// Returns the current process of a node, even if the node is still starting.
    pub fn process(&self, id: MemberId) -> Option<Arc<SimProcess>> {
        self.nodes.lock().get(&id)?.process.clone().filter(|process| !process.is_over())
    }

    /// Returns the nodes that are not running and not starting.
    pub fn down(&self) -> Vec<MemberId> {
        self.ids().into_iter().filter(|id| self.process(*id).is_none()).collect()
    }

    /// Returns a node that leads and is ready to accept writes.
    pub fn leader(&self) -> Option<MemberId> {
        let leads = |(_, running): &(MemberId, Running)| running.member.writer_ready().borrow().is_some();
        self.all_running().into_iter().find(leads).map(|(id, _)| id)
    }

    /// Starts a node, unless it is running or starting already.
    pub fn start(self: &Arc<Self>, id: MemberId) {
        let process = {
            let mut nodes = self.nodes.lock();
            let Some(node) = nodes.get_mut(&id) else { return };
            let may_start = !node.is_retired && (self.id.get().is_some() || !self.is_spare(id));
            if !may_start || node.process.as_ref().is_some_and(|process| !process.is_over()) {
                return;
            }
            node.running = None;
            match node.end {
                End::Killed => node.drive.thaw(),
                End::PowerLost => node.drive.lose_power(),
            }
            node.end = End::Killed;
            node.starts += 1;
            let (world, drive) = (Arc::clone(&self.world), Arc::clone(&node.drive));
            let clock_rate = self.setup.clock_rate(id);
            let process =
                SimProcess::new(id, node.starts, world, drive, self.setup.yield_probability, clock_rate);
            node.process = Some(Arc::clone(&process));
            process
        };
        self.world.note(|| format!("node {id}: process {} starts", process.number));
        self.world.count("lives");
        let (cluster, own) = (Arc::clone(self), Arc::clone(&process));
        process.adopt(Box::pin(async move {
            match cluster.bring_up(&own).await {
                Ok(running) => cluster.supervise(running).await,
                Err(error) => {
                    cluster.record_failed_start(&own, &error);
                    own.doom();
                }
            }
        }));
    }

    /// Starts all components of a node from its disk.
    async fn bring_up(self: &Arc<Self>, process: &Arc<SimProcess>) -> io::Result<Running> {
        let (id, config) = (process.node, self.config(process.node));
        process.drive.wait().await;
        let host = Arc::new(SimHost { process: Arc::clone(process), overruns: self.setup.overruns });
        let replica = ReplicaState::on(Arc::clone(&host) as Arc<dyn samyama_replica::host::Host>);
        // A snapshot with its history must not take too many chunks.
        replica.history.lock().set_bytes_max((64 * self.setup.snapshot_chunk_bytes).min(16 << 20));
        replica.follow_capture_mode(|| CaptureMode::Full);
        let machine = Machine::new(Arc::clone(&replica), self.setup.verifies);
        let loses = match self.setup.defect {
            Some(Defect::LostEntry(one_in)) => Some(one_in),
            _ => None,
        };
        let oracle = Arc::clone(&self.oracle);
        let observed = Observed::new(machine, Arc::clone(&replica), Arc::clone(process), oracle, loses);
        let wire =
            Arc::new(SimTransport { network: Arc::clone(&self.network), process: Arc::clone(process) });
        let incarnation = self.world.bits() | 1;
        let environment = MemberEnvironment::own::<Simulated>(
            disks(&process.drive, Some(process)),
            wire,
            &config,
            incarnation,
        )?
        .with_snapshot_chunks(self.setup.snapshot_chunk_bytes);
        let groups = Groups::default();
        let (environment, background) = if self.setup.group == GroupId::SYSTEM {
            (environment, Vec::new())
        } else {
            let other =
                environment.of_group(Some(process.drive.directory(OTHER_SNAPSHOTS, Some(process))), true);
            let further = self.setup.further_groups;
            (other, background::open(process, &self.links, &config, environment, further).await?)
        };
        background.iter().for_each(|other| groups.add(other));
        let member =
            Member::<Simulated>::open(config, self.setup.group, Box::new(observed), environment.clone())
                .await?;
        let cluster_id = parse_cluster_id(&member.status().cluster_id).map_err(io::Error::other)?;
        self.id.get_or_init(|| cluster_id);
        self.oracle.observe(&Event::Began { node: id, log: member.log() });
        groups.add(&member);
        self.network.enter(process, groups.peer_handler());
        for other in &background {
            other.form_cluster().await?;
            process.adopt(Box::pin(write_on(other.clone(), Arc::clone(process))));
        }
        member.form_cluster().await?;
        if self.setup.has_moves && self.world.chance(0.5) {
            // A server responds to peers while it is still opening its replicas.
            sleep(self.world.delay(Duration::from_millis(200))).await;
        }
        let replica_host =
            self.setup.has_moves.then(|| replicas::host::Host::start(process, &self.moves, &member));
        let replicas = replica_host.as_ref().map(|host| {
            Replicas::start(member.clone(), environment, groups, Arc::clone(host) as _, Arc::clone(host) as _)
        });
        let log = Arc::new(SimLog {
            world: Arc::clone(&self.world),
            member: member.clone(),
            defect: self.setup.defect,
        });
        let writer = WriterHandle::start(log, Arc::clone(&replica), self.setup.bounds);
        let gate = Arc::new(ReadIndexBatcher::start(host, self.read_index(&member, &replica)));
        let ring = KeyAllocator::new(id, Arc::clone(&replica));
        let running = Running {
            process: Arc::clone(process),
            member,
            background,
            replicas,
            host: replica_host,
            replica,
            writer,
            gate,
            ring,
        };
        self.world.note(|| format!("node {id}: up"));
        if let Some(node) = self.nodes.lock().get_mut(&id) {
            node.running = Some(running.clone());
        }
        Ok(running)
    }

    fn read_index(
        &self,
        member: &Member<Simulated>,
        replica: &Arc<ReplicaState>,
    ) -> impl Fn(Duration) -> Boxed<Result<LogIndex, samyama_raft::ReadError>> + Send + 'static {
        let (member, replica, defect) = (member.clone(), Arc::clone(replica), self.setup.defect);
        move |timeout| {
            if defect == Some(Defect::LocalReads) {
                let index = replica.published().index;
                return Box::pin(async move { Ok(index) });
            }
            Box::pin(member.read_index(timeout))
        }
    }

    /// Waits for a fatal error and then terminates the process, as a real server would.
    async fn supervise(&self, running: Running) {
        let process = Arc::clone(&running.process);
        let members = [&running.member].into_iter().chain(&running.background);
        let fatal = select_all(members.map(Member::fatal).map(Box::pin));
        drop(running);
        process.fail(&fatal.await.0);
    }

    /// Records that a node has not started. This is a finding, unless its disk has failed.
    fn record_failed_start(&self, process: &Arc<SimProcess>, error: &io::Error) {
        self.world.note(|| format!("node {}: does not start: {error}", process.node));
        if process.is_over() {
            return;
        }
        if process.drive.has_failed() {
            self.world.count("starts that a failing disk prevented");
        } else {
            self.world.find(format!("node {} does not start: {error}", process.node));
        }
    }

    /// Crashes a node.
    pub fn crash(&self, id: MemberId, end: End) {
        let process = {
            let mut nodes = self.nodes.lock();
            let Some(node) = nodes.get_mut(&id) else { return };
            let process = node.process.clone().filter(|process| !process.is_dead());
            if process.is_some() || end == End::PowerLost {
                node.end = end;
            }
            node.running = None;
            process
        };
        if let Some(process) = process {
            self.world.note(|| format!("node {id}: {end:?}"));
            process.end();
        }
    }

    /// Shuts a node down permanently.
    pub fn retire(&self, id: MemberId) {
        self.crash(id, End::Killed);
        self.nodes.lock().entry(id).and_modify(|node| node.is_retired = true);
    }

    /// Returns the groups from 1 to `last` of which the disk of a node durably holds entries, a vote or a snapshot.
    pub fn groups_on_disk(&self, id: MemberId, last: u32) -> io::Result<Vec<GroupId>> {
        let drive = self.drive(id).ok_or(io::ErrorKind::NotFound)?.durable_copy();
        let in_log = recover(&disks(&drive, None), &self.config(id))?.groups();
        let has_files = |group| {
            replicas::host::directory(&drive, group, None).list().is_ok_and(|names| !names.is_empty())
        };
        Ok((1..=last).map(GroupId).filter(|group| in_log.contains(group) || has_files(*group)).collect())
    }

    /// Crashes a node during its nth disk operation from now.
    pub fn crash_at(&self, id: MemberId, nth: u64, end: End) {
        if let Some(node) = self.nodes.lock().get_mut(&id) {
            node.end = end;
            node.drive.crash_at(nth);
        }
    }

    /// Runs a client request on a node. The response is lost with the probability `loss`.
    pub async fn visit<R: Send + 'static, F: Future<Output = R> + Send + 'static>(
        &self,
        id: MemberId,
        loss: f64,
        work: impl FnOnce(Running) -> F + Send + 'static,
    ) -> Result<R, NoResponse> {
        let delay = self.setup.link_quality.delay;
        sleep(self.world.delay(delay)).await;
        let Some(running) = self.running(id) else { return Err(NoResponse::Refused) };
        let (mut sender, receiver) = oneshot::channel();
        let process = Arc::clone(&running.process);
        process.adopt(Box::pin(async move {
            // If the client goes away, its session ends.
            let done = {
                let gone = std::pin::pin!(sender.closed());
                match select(std::pin::pin!(work(running)), gone).await {
                    Either::Left((done, _)) => done,
                    Either::Right(_) => return,
                }
            };
            drop(sender.send(done));
        }));
        let done = receiver.await.map_err(|_| NoResponse::Broken)?;
        if process.is_over() || self.world.chance(loss) {
            self.world.count("responses to clients lost");
            return Err(NoResponse::Broken);
        }
        sleep(self.world.delay(delay)).await;
        Ok(done)
    }

    /// Sends a request between nodes over a connection that may break. Even then the request may execute,
    /// either now or later from a socket buffer.
    pub async fn ask<R: Send + 'static, F: Future<Output = R> + Send + 'static>(
        &self,
        from: MemberId,
        to: MemberId,
        work: impl FnOnce(Running) -> F + Send + 'static,
    ) -> Result<R, NoResponse> {
        let delay = self.setup.link_quality.delay;
        sleep(self.world.delay(delay)).await;
        let there = self.running(to).filter(|_| !self.network.is_cut(from, to));
        let Some(there) = there else { return Err(NoResponse::Refused) };
        let process = Arc::clone(&there.process);
        let (breaks, is_late) = (self.world.chance(self.setup.client_loss), self.world.chance(0.3));
        let buffered_for = self.world.delay(Duration::from_millis(if breaks && is_late { 400 } else { 0 }));
        let goes_on = self.world.chance(0.5);
        let (mut sender, receiver) = oneshot::channel();
        process.adopt(Box::pin(async move {
            sleep(buffered_for).await;
            let gone = async {
                sender.closed().await;
                if goes_on {
                    std::future::pending::<()>().await;
                }
            };
            let done = match select(std::pin::pin!(work(there)), std::pin::pin!(gone)).await {
                Either::Left((done, _)) => done,
                Either::Right(_) => return,
            };
            drop(sender.send(done));
        }));
        if breaks && is_late {
            sleep(self.world.delay(delay)).await;
            self.world.count("forwarded requests delayed in a buffer");
            return Err(NoResponse::Broken);
        }
        let done = SimRuntime::timeout(FORWARD_SILENCE_MAX, receiver).await;
        let Ok(Ok(done)) = done else { return Err(NoResponse::Broken) };
        if breaks || process.is_over() || self.network.is_cut(to, from) {
            self.world.count("responses to members lost");
            return Err(NoResponse::Broken);
        }
        sleep(self.world.delay(delay)).await;
        Ok(done)
    }

    /// Reports the state of all running nodes to the oracle.
    pub fn sample(&self) {
        for (node, running) in self.all_running() {
            let status = running.member.status();
            if status.is_idle {
                self.world.count("idle members seen");
            }
            let leads = running.member.writer_ready().borrow().map(|(leadership, _)| leadership);
            self.oracle.observe(&Event::Sampled { node, log: running.member.log(), status: &status, leads });
        }
    }

    /// Reads every log with the real recovery code, as if the power had failed everywhere.
    pub fn sample_disks(&self) {
        let mut logs = Vec::new();
        for id in self.ids() {
            let Some(drive) = self.drive(id) else { continue };
            match durable_log(&drive.durable_copy(), &self.config(id), self.setup.group) {
                Ok(log) => logs.push((id, log)),
                Err(error) => {
                    self.world.find(format!("node {id} would not start after a loss of power: {error}"));
                }
            }
        }
        self.oracle.observe(&Event::Durable { logs: &logs });
    }
}

fn disks(drive: &Arc<Drive>, process: Option<&Arc<SimProcess>>) -> Disks {
    Disks {
        root: drive.directory("root", process),
        log: drive.directory("log", process),
        snapshots: drive.directory("snapshots", process),
    }
}

/// Reads a log with the real recovery code.
fn recover(disks: &Disks, config: &NodeConfig) -> io::Result<NodeLog> {
    let owner = MemberEnvironment::owner_on(disks, config)?;
    let options =
        LogOptions { segment_bytes: config.segment_bytes, sync: true, memory_bytes_max: usize::MAX };
    let opened = NodeLog::open(Arc::clone(&disks.log), owner, options);
    Ok(opened.map_err(|error| io::Error::other(error.to_string()))?.0)
}

fn durable_log(drive: &Arc<Drive>, config: &NodeConfig, group: GroupId) -> io::Result<DurableLog> {
    let disks = disks(drive, None);
    if disks.root.list()?.is_empty() {
        return Ok(DurableLog::default());
    }
    let log = recover(&disks, config)?.group(group)?;
    let snapshots = match group {
        GroupId::SYSTEM => disks.snapshots.list()?,
        _ => drive.directory(OTHER_SNAPSHOTS, None).list()?,
    };
    let newest = snapshots.iter().filter(|name| !name.contains('.')).max();
    Ok(DurableLog {
        vote: log.vote(),
        purged: log.ends().0,
        entries: log.read(0..u64::MAX, usize::MAX)?.into_iter().map(|entry| entry.id).collect(),
        // The name of a snapshot contains its index: `snap-<index, 16 hex>-<term>`.
        snapshot: newest.and_then(|name| u64::from_str_radix(name.get(5..21)?, 16).ok()),
    })
}

/// A proposal that is larger than this is a part of a large entry.
const LARGE_BYTES: usize = 512 << 10;

/// The log as the writer sees it.
struct SimLog {
    world: Arc<World>,
    member: Member<Simulated>,
    defect: Option<Defect>,
}

impl samyama_replica::writer::ProposalLog for SimLog {
    fn propose(&self, payload: Bytes) -> Boxed<Result<(LogIndex, Applied), ProposeError>> {
        if payload.len() > LARGE_BYTES {
            self.world.count("parts of large entries proposed");
        }
        let outcome = self.member.propose(payload);
        let Some(Defect::LateIsRejected(limit)) = self.defect else { return Box::pin(outcome) };
        Box::pin(
            async move { SimRuntime::timeout(limit, outcome).await.unwrap_or(Err(ProposeError::NoQuorum)) },
        )
    }

    fn ready(&self) -> ReadyReceiver {
        self.member.writer_ready()
    }

    fn may_lead(&self) -> bool {
        let own = self.member.status().id;
        self.member.current_leader().is_none_or(|leader| leader == own)
    }

    fn shortage(&self) -> Option<Arc<str>> {
        self.member.log().shortage()
    }
}

/// Waits until `condition` returns true. Returns false if that does not happen within `limit`.
pub async fn until(limit: Duration, mut condition: impl FnMut() -> bool + Send) -> bool {
    let waiting = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    SimRuntime::timeout(limit, waiting).await.is_ok()
}

/// Returns the leadership of a node, or None if it is not ready to accept writes as the leader.
pub fn leadership_of(running: &Running) -> Option<Leadership> {
    running.member.writer_ready().borrow().map(|(leadership, _)| leadership)
}
