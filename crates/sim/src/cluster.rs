//! Starts and crashes nodes, and restarts them from their disks.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select, select_all};
use parking_lot::Mutex;
use samyama_raft::log::{LogOptions, NodeLog};
use samyama_raft::replicas::Replicas;
use samyama_raft::{
    Applied, ClusterId, Disks, GroupId, Groups, Leadership, LogIndex, Member, MemberEnvironment, MemberId,
    NodeAddress, NodeConfig, ProposeError, parse_cluster_id,
};
use samyama_replica::history::changes::CaptureMode;
use samyama_replica::history::retention::HistoryLimits;
use samyama_replica::host::Boxed;
use samyama_replica::read_index::ReadIndexBatcher;
use samyama_replica::state::{ReplicaState, WriteOptions};
use samyama_replica::state_machine::Machine;
use samyama_replica::submit::key_allocator::KeyAllocator;
use samyama_replica::writer::{ReadyReceiver, WriterHandle};
use tokio::sync::oneshot;

use crate::background::{self, Checksums, write_periodically};
use crate::invariants::{DurableLog, Event};
use crate::machine::ObservedMachine;
use crate::network::{Network, SimTransport};
use crate::oracle::Oracle;
use crate::platform::disk::Drive;
use crate::platform::host::SimHost;
use crate::platform::process::SimProcess;
use crate::platform::runtime::Simulated;
use crate::platform::time::{self, sleep};
use crate::replicas::{self, Moves};
use crate::setup::{Defect, Setup};
use crate::world::World;

/// A running node and its components.
#[derive(Clone)]
pub struct Running {
    pub process: Arc<SimProcess>,
    pub member: Member<Simulated>,
    /// The members of the background groups, if any.
    pub background: Vec<Member<Simulated>>,
    /// The replica manager and its host. None unless the run moves databases.
    pub replicas: Option<Replicas<Simulated>>,
    pub host: Option<Arc<replicas::host::Host>>,
    pub replica: Arc<ReplicaState>,
    pub writer: WriterHandle,
    pub read_indexes: Arc<ReadIndexBatcher>,
    /// Generates the keys of the writes that the node forwards.
    pub key_allocator: Arc<KeyAllocator>,
}

/// How a process terminates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashKind {
    /// The process was killed. Unsynced writes survive in the page cache.
    Killed,
    /// The machine lost power.
    PowerLost,
}

struct SimNode {
    drive: Arc<Drive>,
    /// The number of starts so far.
    starts: u32,
    /// The current process. The node may still be starting.
    process: Option<Arc<SimProcess>>,
    /// The node's components, once it is running.
    running: Option<Running>,
    /// How the last process terminated, which determines the disk state at the next start.
    crash_kind: CrashKind,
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
    checksums: Checksums,
    /// The id of the cluster, which spare nodes need. It is known when an initial member has started.
    id: OnceLock<ClusterId>,
    nodes: Mutex<BTreeMap<MemberId, SimNode>>,
    addresses: BTreeMap<MemberId, NodeAddress>,
}

/// Why a request has no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoResponse {
    /// The node was unreachable, so the request had no effect.
    Refused,
    /// The connection was lost, before or after the request executed.
    Broken,
}

/// The snapshot directory of a non-system group.
const OTHER_SNAPSHOTS: &str = "other-snapshots";

/// The timeout of a forwarded request.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(5);

impl Cluster {
    pub fn new(world: Arc<World>, setup: Setup) -> Arc<Cluster> {
        let oracle = Oracle::new(Arc::clone(&world), setup.nodes as usize);
        let network = Network::new(Arc::clone(&world), Arc::clone(&oracle), &setup);
        let address =
            |id: MemberId| NodeAddress { peer: format!("n{id}"), bolt: String::new(), http: String::new() };
        let addresses = (1..=setup.nodes).map(|id| (id, address(id))).collect();
        let node = |id: MemberId| {
            let drive = Drive::new(
                id,
                Arc::clone(&world),
                setup.disk_latency,
                setup.disk_defect(),
                setup.metadata_order,
            );
            (
                id,
                SimNode {
                    drive,
                    starts: 0,
                    process: None,
                    running: None,
                    crash_kind: CrashKind::Killed,
                    is_retired: false,
                },
            )
        };
        let nodes = Mutex::new((1..=setup.nodes).map(node).collect());
        let (moves, checksums, id) = Default::default();
        let cluster =
            Arc::new(Cluster { world, setup, network, oracle, moves, checksums, id, nodes, addresses });
        let handle = Arc::clone(&cluster);
        cluster.world.on_teardown(move || {
            handle.ids().into_iter().for_each(|id| handle.crash(id, CrashKind::Killed));
            handle.network.disconnect_all();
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
            version: Default::default(),
            node_id: id,
            listen: String::new(),
            members,
            joins: self.id.get().copied().filter(|_| self.is_spare(id)),
            dial: BTreeMap::new(),
            fallback: BTreeMap::new(),
            is_offline: false,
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
            is_log_elastic: false,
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
        nodes.get(&id)?.running.clone().filter(|running| !running.process.is_terminating())
    }

    pub fn all_running(&self) -> Vec<(MemberId, Running)> {
        self.ids().into_iter().filter_map(|id| Some((id, self.running(id)?))).collect()
    }

    /// Returns the current process of a node, even if the node is still starting.
    pub fn process(&self, id: MemberId) -> Option<Arc<SimProcess>> {
        self.nodes.lock().get(&id)?.process.clone().filter(|process| !process.is_terminating())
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
            if !may_start || node.process.as_ref().is_some_and(|process| !process.is_terminating()) {
                return;
            }
            node.running = None;
            match node.crash_kind {
                CrashKind::Killed => node.drive.unfreeze(),
                CrashKind::PowerLost => node.drive.lose_power(),
            }
            node.crash_kind = CrashKind::Killed;
            node.starts += 1;
            let (world, drive) = (Arc::clone(&self.world), Arc::clone(&node.drive));
            let clock_rate = self.setup.clock_rate(id);
            let process =
                SimProcess::new(id, node.starts, world, drive, self.setup.yield_probability, clock_rate);
            node.process = Some(Arc::clone(&process));
            process
        };
        self.world.trace(|| format!("node {id}: process {} starts", process.number));
        self.world.count("process starts");
        let (cluster, owner) = (Arc::clone(self), Arc::clone(&process));
        process.spawn(Box::pin(async move {
            match cluster.boot(&owner).await {
                Ok(running) => cluster.supervise(running).await,
                Err(error) => {
                    cluster.record_failed_start(&owner, &error);
                    owner.schedule_crash();
                }
            }
        }));
    }

    /// Starts all components of a node from its disk.
    async fn boot(self: &Arc<Self>, process: &Arc<SimProcess>) -> io::Result<Running> {
        let (id, config) = (process.node, self.config(process.node));
        process.drive.wait().await;
        let host = Arc::new(SimHost {
            process: Arc::clone(process),
            overrun_probability: self.setup.overrun_probability,
        });
        let replica = ReplicaState::with_host(
            Arc::clone(&host) as Arc<dyn samyama_replica::host::Host>,
            Default::default(),
        );
        replica.history.configure(HistoryLimits::of_size(self.setup.history_bytes_max()));
        replica.set_write_options_source(|| WriteOptions {
            is_read_only: false,
            may_be_closed: false,
            capture_mode: CaptureMode::Full,
        });
        let machine = Machine::new(Arc::clone(&replica), self.setup.verify);
        let loss_one_in = match self.setup.defect {
            Some(Defect::LostEntry(one_in)) => Some(one_in),
            _ => None,
        };
        let oracle = Arc::clone(&self.oracle);
        let observed =
            ObservedMachine::new(machine, Arc::clone(&replica), Arc::clone(process), oracle, loss_one_in);
        let transport =
            Arc::new(SimTransport { network: Arc::clone(&self.network), process: Arc::clone(process) });
        let incarnation = self.world.random_u64() | 1;
        let environment = MemberEnvironment::open::<Simulated>(
            disks(&process.drive, Some(process)),
            transport,
            &config,
            incarnation,
        )?
        .with_snapshot_chunk_bytes(self.setup.snapshot_chunk_bytes);
        let groups = Groups::default();
        let (environment, background) = if self.setup.group == GroupId::SYSTEM {
            (environment, Vec::new())
        } else {
            let other =
                environment.for_group(Some(process.drive.directory(OTHER_SNAPSHOTS, Some(process))), true);
            let extra = self.setup.extra_groups;
            (other, background::open(process, &self.checksums, &config, environment, extra).await?)
        };
        let environment = environment.with_history(Some(process.drive.directory("history", Some(process))));
        background.iter().for_each(|other| groups.add(other));
        let member =
            Member::<Simulated>::open(config, self.setup.group, Box::new(observed), environment.clone())
                .await?;
        let cluster_id = parse_cluster_id(&member.status().cluster_id).map_err(io::Error::other)?;
        self.id.get_or_init(|| cluster_id);
        self.oracle.observe(&Event::Started { node: id, log: member.log() });
        groups.add(&member);
        self.network.register(process, groups.peer_handler());
        for other in &background {
            other.form_cluster().await?;
            process.spawn(Box::pin(write_periodically(other.clone(), Arc::clone(process))));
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
        let writer = WriterHandle::start(log, Arc::clone(&replica), self.setup.limits);
        let read_indexes = Arc::new(ReadIndexBatcher::start(host, self.read_index(&member, &replica)));
        let key_allocator = KeyAllocator::new(id, Arc::clone(&replica));
        let running = Running {
            process: Arc::clone(process),
            member,
            background,
            replicas,
            host: replica_host,
            replica,
            writer,
            read_indexes,
            key_allocator,
        };
        self.world.trace(|| format!("node {id}: up"));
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

    /// Records a failed start, which is a violation unless the disk failed.
    fn record_failed_start(&self, process: &Arc<SimProcess>, error: &io::Error) {
        self.world.trace(|| format!("node {}: failed to start: {error}", process.node));
        if process.is_terminating() {
            return;
        }
        if process.drive.has_failed() {
            self.world.count("failed starts due to disk errors");
        } else {
            self.world.report_violation(format!("node {} failed to start: {error}", process.node));
        }
    }

    /// Crashes a node.
    pub fn crash(&self, id: MemberId, crash_kind: CrashKind) {
        let process = {
            let mut nodes = self.nodes.lock();
            let Some(node) = nodes.get_mut(&id) else { return };
            let process = node.process.clone().filter(|process| !process.is_dead());
            if process.is_some() || crash_kind == CrashKind::PowerLost {
                node.crash_kind = crash_kind;
            }
            node.running = None;
            process
        };
        if let Some(process) = process {
            self.world.trace(|| format!("node {id}: {crash_kind:?}"));
            process.terminate();
        }
    }

    /// Shuts a node down permanently.
    pub fn retire(&self, id: MemberId) {
        self.crash(id, CrashKind::Killed);
        self.nodes.lock().entry(id).and_modify(|node| node.is_retired = true);
    }

    /// Returns the groups from 1 to `last` for which a node has durable entries, a vote or a snapshot.
    pub fn groups_on_disk(&self, id: MemberId, last: u32) -> io::Result<Vec<GroupId>> {
        let drive = self.drive(id).ok_or(io::ErrorKind::NotFound)?.durable_copy();
        let in_log = recover(&disks(&drive, None), &self.config(id))?.groups();
        let has_files = |group| {
            replicas::host::directory(&drive, group, None).list().is_ok_and(|names| !names.is_empty())
        };
        Ok((1..=last).map(GroupId).filter(|group| in_log.contains(group) || has_files(*group)).collect())
    }

    /// Crashes a node during its nth disk operation from now.
    pub fn crash_at(&self, id: MemberId, nth: u64, crash_kind: CrashKind) {
        if let Some(node) = self.nodes.lock().get_mut(&id) {
            node.crash_kind = crash_kind;
            node.drive.crash_at(nth);
        }
    }

    /// Runs a client request on a node. The response is lost with the probability `loss`.
    pub async fn client_call<R: Send + 'static, F: Future<Output = R> + Send + 'static>(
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
        process.spawn(Box::pin(async move {
            // The session ends if the client disconnects.
            let result = {
                let disconnected = std::pin::pin!(sender.closed());
                match select(std::pin::pin!(work(running)), disconnected).await {
                    Either::Left((result, _)) => result,
                    Either::Right(_) => return,
                }
            };
            drop(sender.send(result));
        }));
        let result = receiver.await.map_err(|_| NoResponse::Broken)?;
        if process.is_terminating() || self.world.chance(loss) {
            self.world.count("responses to clients lost");
            return Err(NoResponse::Broken);
        }
        sleep(self.world.delay(delay)).await;
        Ok(result)
    }

    /// Sends a request between nodes over a connection that may break. Even then the request may execute,
    /// either now or later from a socket buffer.
    pub async fn peer_call<R: Send + 'static, F: Future<Output = R> + Send + 'static>(
        &self,
        from: MemberId,
        to: MemberId,
        work: impl FnOnce(Running) -> F + Send + 'static,
    ) -> Result<R, NoResponse> {
        let delay = self.setup.link_quality.delay;
        sleep(self.world.delay(delay)).await;
        let remote = self.running(to).filter(|_| !self.network.is_blocked(from, to));
        let Some(remote) = remote else { return Err(NoResponse::Refused) };
        let process = Arc::clone(&remote.process);
        let (disconnects, is_late) = (self.world.chance(self.setup.client_loss), self.world.chance(0.3));
        let buffered_for =
            self.world.delay(Duration::from_millis(if disconnects && is_late { 400 } else { 0 }));
        let keeps_running = self.world.chance(0.5);
        let (mut sender, receiver) = oneshot::channel();
        process.spawn(Box::pin(async move {
            sleep(buffered_for).await;
            let disconnected = async {
                sender.closed().await;
                if keeps_running {
                    std::future::pending::<()>().await;
                }
            };
            let result = match select(std::pin::pin!(work(remote)), std::pin::pin!(disconnected)).await {
                Either::Left((result, _)) => result,
                Either::Right(_) => return,
            };
            drop(sender.send(result));
        }));
        if disconnects && is_late {
            sleep(self.world.delay(delay)).await;
            self.world.count("forwarded requests delayed in a buffer");
            return Err(NoResponse::Broken);
        }
        let result = time::timeout(FORWARD_TIMEOUT, receiver).await;
        let Ok(Ok(result)) = result else { return Err(NoResponse::Broken) };
        if disconnects || process.is_terminating() || self.network.is_blocked(to, from) {
            self.world.count("responses to members lost");
            return Err(NoResponse::Broken);
        }
        sleep(self.world.delay(delay)).await;
        Ok(result)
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
                    self.world.report_violation(format!(
                        "node {id} would not start after a power failure: {error}"
                    ));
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
    let owner = MemberEnvironment::log_owner(disks, config)?;
    let options = LogOptions {
        segment_bytes: config.segment_bytes,
        is_elastic: false,
        sync: true,
        memory_bytes_max: usize::MAX,
    };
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
        purged: log.bounds().0,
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
        let Some(Defect::TimeoutAsRejection(limit)) = self.defect else { return Box::pin(outcome) };
        Box::pin(async move { time::timeout(limit, outcome).await.unwrap_or(Err(ProposeError::NoQuorum)) })
    }

    fn ready(&self) -> ReadyReceiver {
        self.member.writer_ready()
    }

    fn may_lead(&self) -> bool {
        let id = self.member.status().id;
        self.member.current_leader().is_none_or(|leader| leader == id)
    }

    fn disk_full_reason(&self) -> Option<Arc<str>> {
        self.member.disk_full_reason()
    }
}

/// Waits until `condition` returns true. Returns false if that does not happen within `limit`.
pub async fn wait_until(limit: Duration, mut condition: impl FnMut() -> bool + Send) -> bool {
    let waiting = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    time::timeout(limit, waiting).await.is_ok()
}

/// Returns the leadership of a node, or None if it is not ready to accept writes as the leader.
pub fn ready_leadership(running: &Running) -> Option<Leadership> {
    running.member.writer_ready().borrow().map(|(leadership, _)| leadership)
}
