//! Resources shared by all Raft groups on a node: the data directory with its lock, the identity of the node,
//! the connections to other nodes, and the listener.
//!
//! Each group is a [`Member`] with its own leader and state machine, and its own part of the log. The system
//! group is opened first, because its log determines which nodes may connect. Until then the process accepts
//! no connections. [`Replicas`] opens the others.
//!
//! A standalone node that expects no peers does not listen at all ([`expects_peers`]).

use std::future::Future;
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use parking_lot::Mutex;
use samyama_base::directory::Directory;
use samyama_base::histogram::{BOUNDS_US, Histogram};
use samyama_base::panics::Fatal;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

use crate::disk::instrumented::{DiskMetrics, InstrumentedDisk};
use crate::disk::real::make_private;
use crate::disk::{Disk, Disks, RealDisk, directory_bytes};
use crate::groups::Groups;
use crate::health::NodeHealth;
use crate::identity::{DirectoryLock, Identity, KnownPeers, mark_rejected, new_incarnation};
use crate::lease::PromiseRecord;
use crate::limits::LOG_CLOSE_TIMEOUT;
use crate::log::NodeLog;
use crate::member::Member;
use crate::member::environment::{MemberEnvironment, open_log};
use crate::member::failover::has_exited;
use crate::membership::ClusterMembership;
use crate::messages::Request;
use crate::network::handshake::Credentials;
use crate::network::listen::{OnPeerLost, PeerListener, listen};
use crate::network::secrets::Secrets;
use crate::network::tcp::TcpTransport;
use crate::network::{PeerStream, Transport};
use crate::replica_records::RecordFile;
use crate::replicas::PRESERVED_ENTRIES;
use crate::replicas::{GroupDisks, ReplicaHost, Replicas};
use crate::runtime::Tokio;
use crate::startup::{StartupProgress, StartupStep};
use crate::{GroupId, LogStore, MemberId, MembershipState, NodeConfig, StateMachine, StreamHandler};

type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A handle to the process. It is cheap to clone.
#[derive(Clone)]
pub struct RaftProcess {
    inner: Arc<ProcessState>,
}

/// This node's members of the open groups.
#[derive(Default)]
struct Members {
    system: Option<(Member<Tokio>, MemberEnvironment)>,
    others: Option<Replicas<Tokio>>,
}

impl Members {
    fn all(&self) -> Vec<Member<Tokio>> {
        let system = self.system.iter().map(|(member, _)| member.clone());
        system.chain(self.others.iter().flat_map(Replicas::members)).collect()
    }
}

/// State shared by all handles of a process.
struct ProcessState {
    config: NodeConfig,
    /// None for an in-memory node.
    directory: Option<Arc<Directory>>,
    disks: Option<Disks>,
    /// The membership of the system group. It determines which nodes may connect.
    cluster_membership: Arc<ClusterMembership>,
    /// The credentials for authenticating peers against that membership.
    credentials: Credentials,
    transport: Arc<TcpTransport>,
    members: Arc<Mutex<Members>>,
    /// Routes the peer requests to the members.
    groups: Groups,
    promises: Arc<PromiseRecord>,
    health: Arc<NodeHealth>,
    records: RecordFile,
    /// Receives the byte streams that other nodes open.
    streams: Arc<dyn StreamHandler>,
    /// The socket for peers, until the system group is open. Peers that connect before then have to wait.
    listener: Mutex<Option<TcpListener>>,
    /// The tasks that accept connections, reload the secret file, and stop a wiped node.
    tasks: Mutex<Vec<AbortHandle>>,
    /// Metrics for log syncs and startup.
    metrics: DiskMetrics,
    /// The log of all groups. None until the system group is opened.
    log: Mutex<Option<NodeLog>>,
    /// The lock on the data directory, held until all writes are complete.
    lock: Mutex<Option<DirectoryLock>>,
    /// The runtime on which the tasks of all groups run.
    runtime: Handle,
}

/// The directory with the files of replicas that were rebuilt.
const QUARANTINE: &str = "quarantine";

/// The directory `groups`, which has a directory for each group but the system group.
struct GroupDirectories {
    data: Arc<Directory>,
    startup: Arc<StartupProgress>,
    log_store: LogStore,
}

impl GroupDisks for GroupDirectories {
    fn open(&self, group: GroupId) -> io::Result<Arc<dyn Disk>> {
        let directory = open_directory(&open_directory(&self.data, "groups")?, &group.to_string())?;
        let metrics = DiskMetrics { startup: Arc::clone(&self.startup), ..DiskMetrics::default() };
        Ok(Arc::new(InstrumentedDisk::new(open_disk(&directory, "snapshots", self.log_store)?, metrics)))
    }

    fn open_history(&self, group: GroupId) -> io::Result<Option<Arc<dyn Disk>>> {
        Ok(Some(Arc::new(open_disk(&self.data, &format!("groups/{group}/history"), self.log_store)?)))
    }

    fn open_preserved(&self, name: &str) -> io::Result<Arc<dyn Disk>> {
        Ok(Arc::new(open_disk(&open_directory(&self.data, QUARANTINE)?, name, self.log_store)?))
    }

    fn preserve(&self, group: GroupId, name: &str) -> io::Result<()> {
        let target = self.open_preserved(name)?;
        match self.data.rename(format!("groups/{group}"), format!("{QUARANTINE}/{name}/files")) {
            // An earlier attempt has moved them.
            Err(error)
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::DirectoryNotEmpty) => {}
            moved => moved?,
        }
        target.sync_directory()
    }

    fn preserved(&self) -> io::Result<Vec<String>> {
        match self.data.open_directory(QUARANTINE) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            opened => {
                let quarantine = RealDisk::of(Arc::new(opened?));
                let is_complete =
                    |name: &String| quarantine.directory.path().join(name).join(PRESERVED_ENTRIES).exists();
                Ok(quarantine.list()?.into_iter().filter(is_complete).collect())
            }
        }
    }

    fn remove(&self, group: GroupId) -> io::Result<()> {
        let remove =
            |groups: Directory| groups.remove_all(Path::new(&group.to_string())).and_then(|()| groups.sync());
        match self.data.open_directory("groups").and_then(remove) {
            // The state machine may have saved a cache there just now.
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => self.remove(group),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

/// Opens the directories of the process and of the system group, and creates them if they do not exist.
fn open_disks(directory: &Arc<Directory>, log_store: LogStore, metrics: &DiskMetrics) -> io::Result<Disks> {
    let data = directory.path();
    // Later changes of the permissions are the operator's choice. A volume may belong to another user, as
    // with `fsGroup` in Kubernetes.
    if !data.join("IDENTITY").exists()
        && let Err(error) = make_private(data)
    {
        tracing::warn!("{}: could not restrict permissions: {error}", data.display());
    }
    let log: Arc<dyn Disk> =
        Arc::new(InstrumentedDisk::new(open_disk(directory, "log", log_store)?, metrics.clone()));
    // The histogram covers only the log, so snapshot syncs go to an unused one.
    let metrics = DiskMetrics { startup: Arc::clone(&metrics.startup), ..DiskMetrics::default() };
    let snapshots = Arc::new(InstrumentedDisk::new(open_disk(directory, "snapshots", log_store)?, metrics));
    Ok(Disks { root: Arc::new(RealDisk::of(Arc::clone(directory))), log, snapshots })
}

fn open_disk(parent: &Directory, name: &str, log_store: LogStore) -> io::Result<RealDisk> {
    Ok(RealDisk::of(Arc::new(open_directory(parent, name)?)).with_headroom(log_store.headroom_bytes()))
}

fn open_directory(parent: &Directory, name: &str) -> io::Result<Directory> {
    parent.create_directory(name).map_err(|error| {
        io::Error::new(error.kind(), format!("{}: {error}", parent.path().join(name).display()))
    })
}

/// Returns whether the configuration or the data directory implies other nodes. A secret counts, since it has
/// no other use. Otherwise the peer port stays closed, to reduce the attack surface.
fn expects_peers(config: &NodeConfig, identity: &Identity) -> bool {
    let is_standalone = config.members.len() <= 1 && identity.initial_member;
    let expects_others = config.secret_file.is_some() || config.allow_unauthenticated_peers;
    config.directory.is_some() && (!is_standalone || expects_others)
}

async fn bind(config: &NodeConfig) -> io::Result<TcpListener> {
    TcpListener::bind(&config.listen).await.map_err(|error| {
        io::Error::new(error.kind(), format!("listen.peer = {}: cannot listen: {error}", config.listen))
    })
}

async fn start(config: NodeConfig, streams: Arc<dyn StreamHandler>) -> io::Result<RaftProcess> {
    if config.directory.is_none() && config.members.len() > 1 {
        return Err(io::Error::other("only a standalone node can run in memory: set a data directory"));
    }
    let lock = config.directory.as_deref().map(DirectoryLock::acquire).transpose()?;
    let metrics = DiskMetrics::default();
    let directory = lock.as_ref().map(|lock| Arc::clone(&lock.directory));
    let disks =
        directory.as_ref().map(|directory| open_disks(directory, config.log_store, &metrics)).transpose()?;
    disks.iter().try_for_each(|disks| config.version.open(&disks.root))?;
    let incarnation = new_incarnation();
    let identity = match &disks {
        Some(disks) => Identity::load_or_create(disks, &config, incarnation)?,
        None => Identity::new(&config, incarnation),
    };
    let known_peers = Arc::new(KnownPeers::load(disks.as_ref().map(|disks| Arc::clone(&disks.root)))?);
    let promises = match &disks {
        Some(disks) => Arc::new(PromiseRecord::load(Arc::clone(&disks.root))?),
        None => Arc::default(),
    };
    let health = disks.as_ref().map(|disks| NodeHealth::load(Arc::clone(&disks.root))).transpose()?;
    let records = disks.as_ref().map_or_else(|| Ok(RecordFile::in_memory()), RecordFile::load)?;
    let secrets = Arc::new(Secrets::load(&config)?);
    let listener = if expects_peers(&config, &identity) { Some(bind(&config).await?) } else { None };
    config.version.preallocate()?;
    let cluster_membership = Arc::new(ClusterMembership::new(identity, known_peers));
    if identity.incarnation == incarnation {
        cluster_membership.record_creation(std::time::Instant::now());
    }
    let timeout = Duration::from_millis(config.election_timeout_ms_max);
    let reload_task = tokio::spawn(Arc::clone(&secrets).watch()).abort_handle();
    let credentials = Credentials {
        cluster_membership: Arc::clone(&cluster_membership),
        secrets,
        tls: config.tls.clone(),
        version: Arc::clone(&config.version),
    };
    let dial = (!config.is_offline).then(|| config.dial.clone());
    let transport = TcpTransport::new(credentials.clone(), dial, config.fallback.clone(), timeout);
    let transport = Arc::new(transport);
    transport.set_members(GroupId::SYSTEM, &config.members);
    let inner = ProcessState {
        config,
        directory,
        disks,
        cluster_membership,
        credentials,
        transport,
        members: Arc::default(),
        groups: Groups::default(),
        health: Arc::new(health.unwrap_or_default()),
        promises,
        records,
        streams,
        listener: Mutex::new(listener),
        tasks: Mutex::new(vec![reload_task]),
        metrics,
        log: Mutex::default(),
        lock: Mutex::new(lock),
        runtime: Handle::current(),
    };
    Ok(RaftProcess { inner: Arc::new(inner) })
}

impl ProcessState {
    /// Returns the log of the node. The first call recovers it.
    fn open_log(&self) -> io::Result<NodeLog> {
        let mut log = self.log.lock();
        if let Some(log) = &*log {
            return Ok(log.clone());
        }
        let opened = match &self.disks {
            Some(disks) => {
                self.metrics.startup.begin(StartupStep::ReadLog, directory_bytes(&*disks.log)?);
                open_log::<Tokio>(disks, &self.cluster_membership, &self.config, &self.metrics)?
            }
            None => NodeLog::in_memory(),
        };
        Ok(log.insert(opened).clone())
    }

    async fn open_system_group(&self, machine: Box<dyn StateMachine>) -> io::Result<Member<Tokio>> {
        let snapshots = self.disks.as_ref().map(|disks| Arc::clone(&disks.snapshots));

        let transport = Arc::clone(&self.transport) as Arc<dyn Transport>;
        let mut environment = MemberEnvironment::new(
            self.open_log()?,
            snapshots,
            Arc::clone(&self.cluster_membership),
            transport,
        );
        environment.startup = Arc::clone(&self.metrics.startup);
        environment.health = Arc::clone(&self.health);
        environment.promises = Arc::clone(&self.promises);
        let history = self
            .directory
            .as_ref()
            .map(|data| open_disk(data, "history", self.config.log_store))
            .transpose()?;
        environment.history = history.map(|disk| Arc::new(disk) as _);
        environment.records = self.records.clone();
        let member =
            Member::<Tokio>::open(self.config.clone(), GroupId::SYSTEM, machine, environment.clone()).await?;
        self.members.lock().system = Some((member.clone(), environment));
        self.groups.add(&member);
        self.cluster_membership.require_peers_file(self.config.members.len())?;
        self.stop_if_wiped(member.clone());
        member.form_cluster().await?;
        // openraft reports the first entry shortly after it has accepted it. A standalone node must not miss
        // that it is the only member.
        let is_standalone =
            self.config.members.len() == 1 && self.cluster_membership.identity().initial_member;
        while is_standalone
            && let status = member.status()
            && status.members.is_empty()
            && status.fatal.is_none()
        {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        // The members are known now, which determines who may connect.
        self.accept().await?;
        Ok(member)
    }

    /// Stops the node permanently as soon as a caller shows that it has lost its disk.
    fn stop_if_wiped(&self, system: Member<Tokio>) {
        let Some(disks) = self.disks.clone() else { return };
        let task = tokio::spawn(async move {
            system.inner.cluster_membership.wiped.notified().await;
            // The older cluster calls only the addresses that it still uses, so the others would keep their quorum.
            if system.inner.cluster_membership.is_cluster_displaced() {
                system.inner.announce_exit(&Request::Displaced).await;
            }
            // Neither side can tell which of the two clusters the operator wants.
            let reason = "a member of a cluster with the same secret reports that a node of this newer cluster \
                 previously connected with a different disk. Data written to this directory is not in the older \
                 cluster. If that is obsolete or unrelated, for example after a restore, delete this file, and \
                 give this cluster a new secret. If no cluster has served yet, wipe all initial members, and start \
                 again. Otherwise keep a copy of this directory, and replace the node";
            system.inner.fail(Fatal::Disk(mark_rejected(&*disks.root, reason)));
        });
        self.tasks.lock().push(task.abort_handle());
    }

    /// Starts accepting connections if the configuration or the log implies peers.
    async fn accept(&self) -> io::Result<()> {
        let opened = self.listener.lock().take();
        let listener = match opened {
            Some(listener) => listener,
            None if self.config.directory.is_none() || self.cluster_membership.others().is_empty() => {
                return Ok(());
            }
            None => bind(&self.config).await?,
        };
        self.transport.record_listening();
        let context = PeerListener {
            credentials: self.credentials.clone(),
            peer_handler: self.groups.peer_handler(),
            streams: Arc::clone(&self.streams),
            on_peer_lost: self.on_peer_lost(),
            byte_limits: Arc::default(),
        };
        self.tasks.lock().push(tokio::spawn(listen(listener, context)).abort_handle());
        Ok(())
    }

    /// Returns the function that is called when the heartbeat connection of a peer has ended, perhaps because
    /// its process has exited.
    fn on_peer_lost(&self) -> OnPeerLost {
        let (members, transport) = (Arc::clone(&self.members), Arc::clone(&self.transport));
        Arc::new(move |peer| {
            let mut followers = members.lock().all();
            followers.retain(|member| member.current_leader() == Some(peer));
            if followers.is_empty() {
                return;
            }
            let transport = Arc::clone(&transport);
            tokio::spawn(async move {
                if has_exited::<Tokio, _>(|| transport.is_connection_refused(peer)).await {
                    join_all(followers.iter().map(|member| member.on_peer_exit(peer))).await;
                }
            });
        })
    }

    async fn shutdown(&self) {
        self.tasks.lock().drain(..).for_each(|task| task.abort());
        let log = self.log.lock().clone();
        log.iter().for_each(NodeLog::stop_waiting_for_space);
        let Members { system, others } = std::mem::take(&mut *self.members.lock());
        // The system group's member ends the tasks that would open further replicas.
        join_all(system.iter().map(|(member, _)| member.shutdown())).await;
        join_all(others.iter().map(Replicas::shutdown)).await;
        if let Some(log) = log {
            // The writer may still flush commit marks. Unlocking earlier could corrupt the next process's
            // log.
            if tokio::time::timeout(LOG_CLOSE_TIMEOUT, log.close()).await.is_err() {
                return;
            }
        }
        drop(self.lock.lock().take());
    }
}

/// The futures of these functions are boxed, so that the compiler generates the code of openraft once, in
/// this crate. The code of an `async fn` is generated in every crate that polls its future, which took forty
/// seconds in the server and again in each test program.
impl RaftProcess {
    /// Locks and opens the data directory, and opens the socket for peers.
    ///
    /// # Errors
    /// When the directory belongs to another node or is in use, or the address cannot be listened on.
    pub fn start(config: NodeConfig, streams: Arc<dyn StreamHandler>) -> Boxed<io::Result<RaftProcess>> {
        Box::pin(start(config, streams))
    }

    /// Opens the system group, then joins or forms it. The tasks of the group run on the runtime on which the
    /// process was started. A node that is not an initial member waits until it is added.
    ///
    /// # Errors
    /// When the log or the newest snapshot is corrupt, or the group is already open.
    pub fn open_system_group(&self, machine: Box<dyn StateMachine>) -> Boxed<io::Result<Member<Tokio>>> {
        let inner = Arc::clone(&self.inner);
        let task = self.inner.runtime.spawn(async move { inner.open_system_group(machine).await });
        Box::pin(async move { task.await.unwrap_or_else(|error| Err(io::Error::other(error))) })
    }

    /// Starts managing the replicas of the other groups for `host`. Returns None if the system group is not
    /// open, or nothing is kept on disk.
    pub fn manage_replicas(&self, host: Arc<dyn ReplicaHost<Tokio>>) -> Option<Replicas<Tokio>> {
        let inner = &self.inner;
        let data = self.directory()?;
        let startup = Arc::clone(&inner.metrics.startup);
        let disks = Arc::new(GroupDirectories { data, startup, log_store: inner.config.log_store });
        let (system, environment) = inner.members.lock().system.clone()?;
        let _runtime = inner.runtime.enter();
        let replicas = Replicas::start(system, environment, inner.groups.clone(), disks, host);
        inner.members.lock().others = Some(replicas.clone());
        Some(replicas)
    }

    /// Notifies the other members that this process is crashing. Blocks until they have responded or timed
    /// out.
    pub fn announce_crash(&self) {
        let Some((system, _)) = self.inner.members.lock().system.clone() else { return };
        self.inner.runtime.block_on(system.inner.announce_exit(&Request::Crashing));
    }

    /// Notifies the other members that this process is stopping, so that they transfer no leadership to it.
    /// Resolves when they have responded or timed out.
    pub async fn announce_stop(&self) {
        self.inner.health.set_stopping();
        let Some((system, _)) = self.inner.members.lock().system.clone() else { return };
        drop(self.inner.runtime.spawn(Arc::clone(&system.inner).announce_health()).await);
    }

    /// Returns whether another member has announced a crash at or after `since`.
    pub fn has_crashed_since(&self, node: MemberId, since: Instant) -> bool {
        let members = self.inner.members.lock();
        members.system.as_ref().is_some_and(|(system, _)| system.inner.has_crashed_since(node, since))
    }

    pub fn health(&self) -> &NodeHealth {
        &self.inner.health
    }

    /// Returns the runtime on which consensus runs.
    pub fn runtime(&self) -> &Handle {
        &self.inner.runtime
    }

    /// Returns the data directory, or None for an in-memory node.
    pub fn directory(&self) -> Option<Arc<Directory>> {
        self.inner.directory.clone()
    }

    /// Returns whether this node belongs to its cluster.
    pub fn membership_state(&self) -> MembershipState {
        self.inner.cluster_membership.membership_state()
    }

    /// Returns whether a node with another disk responded to the last call to a member.
    pub fn is_rejected(&self, member: MemberId) -> bool {
        self.inner.cluster_membership.is_rejected(member)
    }

    /// Returns whether this node listens for peers.
    pub fn is_listening(&self) -> bool {
        self.inner.transport.is_listening()
    }

    /// Returns how long the syncs of the files of all logs take. This includes the syncs of the helper
    /// threads that prepare the files.
    pub fn sync_times(&self) -> &Histogram {
        &self.inner.metrics.syncs
    }

    /// Returns how many of these syncs there were in the last five minutes, by the bounds of [`BOUNDS_US`].
    pub fn recent_sync_times(&self) -> [u64; BOUNDS_US.len() + 1] {
        self.inner.metrics.recent_syncs.counts()
    }

    /// Returns the node's startup progress.
    pub fn startup_progress(&self) -> &Arc<StartupProgress> {
        &self.inner.metrics.startup
    }

    /// Opens a byte stream to another node, which passes it to its `StreamHandler`.
    pub fn open_stream(
        &self,
        to: MemberId,
        timeout: Duration,
    ) -> impl Future<Output = io::Result<PeerStream>> + Send + 'static + use<> {
        let transport = Arc::clone(&self.inner.transport);
        async move {
            tokio::time::timeout(timeout, transport.open_stream(to))
                .await
                .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
        }
    }

    /// Stops all groups and the listener, and unlocks the data directory when all logs are written.
    pub fn shutdown(&self) -> Boxed<()> {
        let inner = Arc::clone(&self.inner);
        Box::pin(async move { inner.shutdown().await })
    }
}
