//! A whole node: its threads, runtimes and listeners, from start to stop.
//!
//! The threads are:
//! - `samyama-raft` runs consensus, and nothing else, on a runtime of its own.
//! - `samyama-log` writes the log to the disk. While the node is alone, `samyama-raft` does that itself.
//! - The `samyama-serve` threads run Bolt, HTTP, relaying, and the lane. The lane is a task on their runtime,
//!   so that a write which has arrived there can run without waking another thread. Long statements run on
//!   the pool of the same runtime.
//! - The `samyama-planner` threads compile queries.

use std::io::{self, IsTerminal};
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use parking_lot::Mutex;
use samyama_raft::network::PeerStream;
use samyama_raft::panics::{self, EndNode};
use samyama_raft::polling::Poller;
use samyama_raft::{Fatal, GroupId, Member, NodeConfig, RaftProcess, StreamHandler, Tokio, failpoints};
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::{mpsc, oneshot};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::prelude::*;

use crate::config::Config;
use crate::consensus::{Alone, Consensus, random_uuid};
use crate::database::Database;
use crate::databases::{Host, Parts, follow_list, seeds};
use crate::encryption::Encryption;
use crate::files;
use crate::forward::Relays;
use crate::frontend::Frontend;
use crate::http::{self, Front, Pages};
use crate::limits::{
    COMPOSITES_MAX, DRAIN_LOOK, DRAIN_TIMEOUT, POOL_THREADS_MAX, START_LOOK, STREAMS_WAITING_MAX,
    TRANSFER_TIMEOUT,
};
use crate::listen;
use crate::machine::Machine;
use crate::memory::{MemoryKeeper, keep_counting, keep_measuring};
use crate::planner::Planner;
use crate::process::{HOME_DATABASE, Process};
use crate::progress::Progress;
use crate::registry::Registry;
use crate::security::{Security, ensure_first_user};
use crate::session::BoltBackend;
use crate::shared::Shared;
use crate::sources::Sources;
use crate::starting::Starting;
use crate::statements::{SlowLog, StatementMetrics, WatchedBackend};

/// A running node.
pub struct Node {
    process: Arc<Process>,
    backend: Arc<BoltBackend>,
    addresses: Addresses,
    threads: Mutex<Option<Threads>>,
}

/// The addresses on which a node listens. None where the configuration tells it not to listen.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    pub bolt: Option<SocketAddr>,
    pub http: Option<SocketAddr>,
}

/// The thread on which consensus runs.
struct RaftThread {
    thread: JoinHandle<()>,
    /// Ends the thread.
    stop: oneshot::Sender<()>,
}

struct Threads {
    /// None for a database in memory.
    raft: Option<RaftThread>,
    serving: Runtime,
}

impl Node {
    /// Starts everything. Returns when the log has been read and the listeners are open.
    pub fn start(config: &Config, frontend: Arc<dyn Frontend>) -> io::Result<Node> {
        init_logging(config);
        panics::watch();
        let progress = Arc::new(Progress::default());
        let end_node = progress.end_node();
        let node = panics::on_behalf_of(end_node, || Self::start_threads(config, frontend, progress))?;
        failpoints::arm_from_environment();
        Ok(node)
    }

    fn start_threads(
        config: &Config,
        frontend: Arc<dyn Frontend>,
        progress: Arc<Progress>,
    ) -> io::Result<Node> {
        let memory = MemoryKeeper::new(config.limits.memory_bytes_max);
        let encryption = Encryption::new(&config.tls).map_err(io::Error::other)?;
        let seed = seeds::in_directory(&config.node.data_directory, &memory)?;
        let starting = Starting::new(memory, Arc::clone(&progress));
        let front = Arc::new(Front::new(starting, Arc::new(encryption)));
        let shared = Shared::new();
        let verify = std::env::var("SAMYAMA_VERIFY").is_ok_and(|level| level == "all");
        let machine = Machine::new(Arc::clone(&shared), verify).with_seed(seed);
        let inbound = Arc::new(Inbound::default());
        let serving = serving_runtime(progress.end_node(), config.node.poll_time())?;
        let mut http = None;
        // HTTP is there while the log is read, which can take minutes: probes would end a node that is silent.
        let HomeLog { consensus, process: raft, thread } =
            open_log(config, machine, &inbound, &front, serving.handle(), || {
                http = serving.block_on(open_http(config, &front))?;
                Ok(())
            })?;
        let planner = Planner::start(frontend)?;
        let is_listening = raft.as_ref().is_some_and(RaftProcess::is_listening);
        let peer = if is_listening { config.listen.peer.as_str() } else { "none" };
        let log = (consensus, raft);
        let started = serving.block_on(serve(config, log, shared, planner, &inbound, progress, &front));
        let (process, backend, bolt) = match started {
            Ok(started) => started,
            Err(error) => {
                if let Some(thread) = thread {
                    // This ends the thread. It can only fail if the thread has ended already.
                    let _ = thread.stop.send(());
                }
                return Err(error);
            }
        };
        let addresses = Addresses { bolt, http };
        // Without listeners the node is embedded in another program, which knows what it has opened.
        if let (Some(bolt), Some(http)) = (addresses.bolt, addresses.http) {
            tracing::info!(node = config.node.id, %bolt, peer, %http, "the node runs");
            tell_authentication(&process);
        }
        let threads = Threads { raft: thread, serving };
        Ok(Node { process, backend, addresses, threads: Mutex::new(Some(threads)) })
    }

    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    /// Returns what the databases of this node share, and through it the databases.
    pub fn process(&self) -> &Arc<Process> {
        &self.process
    }

    /// Returns the backend for sessions without a socket.
    pub fn backend(&self) -> &Arc<BoltBackend> {
        &self.backend
    }

    /// Runs a future on the serving runtime and waits for it. Returns None if the node has stopped.
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let handle = self.threads.lock().as_ref().map(|threads| threads.serving.handle().clone())?;
        Some(handle.block_on(work))
    }

    /// Waits until the node ends, for at most `timeout`. Returns None if it still runs.
    pub fn wait(&self, timeout: Duration) -> Option<Result<(), Fatal>> {
        self.process.progress.wait(timeout)
    }

    /// Stops the node. With `drain`, open transactions may end first, for a limited time, and the leadership
    /// is handed over.
    pub fn stop(&self, drain: bool) {
        let Some(threads) = self.threads.lock().take() else { return };
        self.process.progress.begin_to_drain();
        threads.serving.block_on(async {
            if drain {
                self.drain().await;
            }
            self.process.shutdown().await;
        });
        if let Some(raft) = threads.raft {
            // The thread may have ended by itself.
            let _ = raft.stop.send(());
            if raft.thread.join().is_err() {
                tracing::error!("the raft thread panicked");
            }
        }
        threads.serving.shutdown_timeout(Duration::from_secs(1));
        tracing::info!(node = self.process.settings.node, "the node has stopped");
        self.process.progress.end(Ok(()));
    }

    /// Lets everything end that has begun, for a limited time, and hands over the leadership. Clients of this
    /// node can begin nothing new. Other members go on relaying to this node while it leads, and then run
    /// their open transactions again on the next leader.
    async fn drain(&self) {
        self.process.begin_to_stop();
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        while self.process.registry.busy_clients() > 0 && Instant::now() < deadline {
            tokio::time::sleep(DRAIN_LOOK).await;
        }
        // The last answers may still be on their way to the sockets.
        tokio::time::sleep(DRAIN_LOOK).await;
        // Together, because there may be hundreds.
        let databases = self.process.databases();
        join_all(databases.iter().map(|database| hand_over(database))).await;
    }
}

/// Hands the leadership of a database to another member, if this node leads and there is one.
async fn hand_over(database: &Database) {
    let (raft, database) = (&database.raft, &*database.name);
    let status = raft.status();
    let leads = status.leader == Some(status.id);
    if leads && status.members.iter().filter(|member| member.voter).count() > 1 {
        match raft.transfer_leadership(None, TRANSFER_TIMEOUT).await {
            Ok(node) => tracing::info!(database, node, "leadership handed over"),
            Err(error) => tracing::warn!(database, %error, "leadership could not be handed over"),
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop(false);
    }
}

/// Says in the log if clients need no password.
fn tell_authentication(process: &Process) {
    let requires_logon = process
        .home()
        .shared
        .with_published(|published| process.security.requires_logon(published.view.accounts()));
    if !requires_logon {
        tracing::info!(
            "authentication is off: everybody who reaches the node may do everything (security.authentication)"
        );
    }
}

type Started = (Arc<Process>, Arc<BoltBackend>, Option<SocketAddr>);

/// Opens the listener for HTTP, and serves how the node starts. Returns the address, or None if the node does
/// not listen.
async fn open_http(config: &Config, front: &Arc<Front>) -> io::Result<Option<SocketAddr>> {
    let Some(listener) = bind("listen.http", &config.listen.http).await? else { return Ok(None) };
    let address = listener.local_addr()?;
    tokio::spawn(http::serve(listener, Arc::clone(front)));
    Ok(Some(address))
}

/// Opens the listener for Bolt, and starts what serves clients. Has to run on the serving runtime.
async fn serve(
    config: &Config,
    (consensus, raft): (Consensus, Option<RaftProcess>),
    shared: Arc<Shared>,
    planner: Planner,
    inbound: &Inbound,
    progress: Arc<Progress>,
    front: &Front,
) -> io::Result<Started> {
    let bolt = bind("listen.bolt", &config.listen.bolt).await?;
    let address = bolt.as_ref().and_then(|listener| listener.local_addr().ok());
    // A program that embeds the database keeps its own limit.
    let files_max = if bolt.is_some() { files::raise_limit() } else { u64::MAX };
    let memory = Arc::clone(&front.starting.memory);
    tokio::spawn(keep_measuring(Arc::downgrade(&memory)));
    let registry = Arc::new(Registry::default());
    let parts = Parts {
        config: Arc::new(config.clone()),
        planner: planner.clone(),
        registry: Arc::clone(&registry),
        sources: Arc::new(Sources::new(&config.load).map_err(io::Error::other)?),
        memory: Arc::clone(&memory),
        spill: crate::spill::Space::new(config),
    };
    let uuid = consensus.status().cluster_id.into();
    let database = parts.database((HOME_DATABASE, GroupId::FIRST, uuid), consensus, shared);
    // Twice the time that opening a connection to a peer may take.
    let connect_timeout = Duration::from_millis(2 * config.raft.election_timeout_ms_max);
    let relays = Relays::new(raft.clone(), connect_timeout);
    let guards = (Security::start(config, raft.clone())?, Arc::clone(&memory));
    let process = Process::new(config, progress, registry, planner, guards, raft, database);
    let counted = Arc::clone(&process);
    tokio::spawn(keep_counting(Arc::clone(&memory), move || counted.entity_count()));
    process.keep_replicas(Arc::new(Host::new(&process, parts.clone())));
    let backend = Arc::new(BoltBackend { process: Arc::clone(&process), relays });
    let statements = Arc::new(StatementMetrics::default());
    let slow_ms = config.log.slow_query_ms;
    let slow = SlowLog {
        threshold: (slow_ms > 0).then(|| Duration::from_millis(slow_ms)),
        parameters: config.log.slow_query_parameters,
    };
    let watched = WatchedBackend::new(Arc::clone(&backend), Arc::clone(&statements), slow);
    let encryption = Arc::clone(&front.encryption);
    let door = listen::Door::new(
        Arc::new(watched),
        config,
        Arc::clone(&encryption),
        Arc::clone(&process),
        files_max,
    );
    let door = Arc::new(door);
    tokio::spawn(Arc::clone(&encryption).follow());
    if let Some(tokens) = &process.security.tokens {
        tokio::spawn(Arc::clone(tokens).follow());
    }
    if let Some(listener) = bolt {
        tokio::spawn(listen::clients(listener, Arc::clone(&door)));
    }
    tokio::spawn(listen::members(inbound.open(), door));
    let console = config.console.clone();
    front.open(Pages { process: Arc::clone(&process), statements, encryption, console });
    if address.is_some() && process.security.needs_first_user() {
        let file = config.security.initial_password_file.clone();
        tokio::spawn(ensure_first_user(Arc::clone(&process), file));
    }
    tokio::spawn(end_with(Arc::clone(process.home()), Arc::clone(&process)));
    tokio::spawn(follow_list(Arc::clone(&process), parts));
    Ok((process, backend, address))
}

/// Ends the node when the log of a database has failed.
pub(crate) async fn end_with(database: Arc<Database>, process: Arc<Process>) {
    let why = database.raft.fatal().await;
    if process.progress.is_draining() || !process.is_open(&database) {
        // The node or the database was told to stop, so this is no failure.
        return;
    }
    tracing::error!(database = %database.name, %why, "the node has failed and must be stopped");
    process.progress.end(Err(why));
}

/// Opens a listener. Returns None for an empty address, which means not to listen.
async fn bind(setting: &str, address: &str) -> io::Result<Option<TcpListener>> {
    if address.is_empty() {
        return Ok(None);
    }
    let bound = TcpListener::bind(address).await;
    bound.map(Some).map_err(|error| {
        io::Error::new(error.kind(), format!("{setting} = {address}: cannot listen: {error}"))
    })
}

/// The log of the home database.
struct HomeLog {
    consensus: Consensus,
    /// What the logs of all databases share. None if nothing is kept on disk.
    process: Option<RaftProcess>,
    thread: Option<RaftThread>,
}

/// Opens the log of the home database. Calls `locked` as soon as the data directory is known to belong to this
/// node, before the log is read.
fn open_log(
    config: &Config,
    machine: Machine,
    inbound: &Arc<Inbound>,
    front: &Front,
    serving: &Handle,
    locked: impl FnOnce() -> io::Result<()>,
) -> io::Result<HomeLog> {
    let starting = &front.starting;
    let mut raft_config =
        config.raft_config().map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    raft_config.tls = front.encryption.between_nodes(&config.tls, serving);
    if raft_config.directory.is_none() {
        locked()?;
        let alone = Alone::new(config.node.id, config.advertised(), random_uuid(), machine);
        return Ok(HomeLog { consensus: Consensus::Alone(alone), process: None, thread: None });
    }
    let in_directory = |error| about_directory(&config.node.data_directory, error);
    let Opening { thread, process, member } =
        begin_to_open(raft_config, config.node.poll_time(), machine, Arc::clone(inbound))?;
    let process = process.recv().map_err(|_| raft_thread_ended())?.map_err(in_directory)?;
    starting.follow(process.start_progress());
    locked()?;
    let member = wait_for_member(&member, starting).map_err(in_directory)?;
    Ok(HomeLog { consensus: Consensus::Raft(member), process: Some(process), thread: Some(thread) })
}

/// The thread of consensus while it opens the log, and the channels on which it hands over what is ready.
struct Opening {
    thread: RaftThread,
    process: Receiver<io::Result<RaftProcess>>,
    member: Receiver<io::Result<Member<Tokio>>>,
}

fn begin_to_open(
    config: NodeConfig,
    poll_time: Duration,
    machine: Machine,
    inbound: Arc<Inbound>,
) -> io::Result<Opening> {
    let mut builder = Builder::new_current_thread();
    let poller = Poller::for_runtime(&mut builder, poll_time)?;
    let runtime = builder.enable_all().build()?;
    let (stop, stopped) = oneshot::channel();
    let (process_sender, process) = sync_channel(1);
    let (member_sender, member) = sync_channel(1);
    let thread = panics::spawn_thread("samyama-raft", move || {
        poller.enter();
        runtime.block_on(async move {
            let process = match RaftProcess::start(config, inbound).await {
                Ok(process) => process,
                Err(error) => return drop(process_sender.send(Err(error))),
            };
            let opening = process.open_first_group(Box::new(machine));
            drop(process_sender.send(Ok(process)));
            let opened = opening.await;
            let has_failed = opened.is_err();
            drop(member_sender.send(opened));
            if !has_failed {
                // Resolves when the node is stopped or dropped.
                drop(stopped.await);
            }
        });
        runtime.shutdown_timeout(Duration::from_secs(1));
    })?;
    Ok(Opening { thread: RaftThread { thread, stop }, process, member })
}

/// Waits until the log is read, and watches it meanwhile.
fn wait_for_member(
    member: &Receiver<io::Result<Member<Tokio>>>,
    starting: &Starting,
) -> io::Result<Member<Tokio>> {
    let mut lines = 0;
    let opened = loop {
        match member.recv_timeout(START_LOOK) {
            Ok(opened) => break opened,
            Err(RecvTimeoutError::Disconnected) => return Err(raft_thread_ended()),
            Err(RecvTimeoutError::Timeout) => starting.tell(&mut lines),
        }
    };
    match starting.end() {
        Some(why) => Err(io::Error::new(io::ErrorKind::OutOfMemory, why)),
        None => opened,
    }
}

fn raft_thread_ended() -> io::Error {
    io::Error::other("the raft thread ended while it started")
}

/// Adds the name of the data directory to an error of the operating system, which does not name it.
fn about_directory(directory: &str, error: io::Error) -> io::Error {
    let text = error.to_string();
    if text.contains(directory) || text.starts_with("listen.") {
        return error;
    }
    io::Error::new(error.kind(), format!("node.data_directory = {directory}: {error}"))
}

/// Creates the serving runtime, with a thread for each core.
fn serving_runtime(end_node: EndNode, poll_time: Duration) -> io::Result<Runtime> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut builder = Builder::new_multi_thread();
    let poller = Poller::for_runtime(&mut builder, poll_time)?;
    builder
        .worker_threads(cores)
        .max_blocking_threads(2 * POOL_THREADS_MAX + COMPOSITES_MAX + STREAMS_WAITING_MAX)
        .thread_name("samyama-serve")
        .on_thread_start(move || {
            panics::belong_to(Some(Arc::clone(&end_node)));
            poller.enter();
        })
        .enable_all()
        .build()
}

/// Streams that other members open to this node. They are handed over from the raft runtime to the serving
/// runtime.
#[derive(Default)]
struct Inbound {
    sender: OnceLock<mpsc::UnboundedSender<(u64, PeerStream)>>,
}

impl Inbound {
    fn open(&self) -> mpsc::UnboundedReceiver<(u64, PeerStream)> {
        let (sender, receiver) = mpsc::unbounded_channel();
        // Only `serve` calls this, and only once, so there is no earlier sender.
        drop(self.sender.set(sender));
        receiver
    }
}

impl StreamHandler for Inbound {
    fn accept(&self, from: u64, stream: PeerStream) {
        match self.sender.get() {
            Some(sender) => drop(sender.send((from, stream))),
            None => tracing::info!(from, "a member opened a stream before this node serves"),
        }
    }
}

fn init_logging(config: &Config) {
    let level = config.log.level.parse().unwrap_or(LevelFilter::INFO);
    if level == LevelFilter::OFF {
        return;
    }
    // `crates/raft` itself logs what is important about consensus. The lines of openraft are only shown at
    // level debug or trace, because an orderly stop causes errors among them.
    let openraft = if level >= LevelFilter::DEBUG { LevelFilter::ERROR } else { LevelFilter::OFF };
    let chosen = tracing_subscriber::registry()
        .with(Targets::new().with_default(level).with_target("openraft", openraft));
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .with_target(false)
        .with_ansi(io::stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none());
    // If the embedding program has set a subscriber already, that one stays.
    let _already_set = if config.log.format == "json" {
        chosen.with(lines.json()).try_init()
    } else {
        chosen.with(lines).try_init()
    };
}
