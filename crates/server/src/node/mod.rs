//! Starts and stops a node's threads, runtimes and listeners.
//!
//! The threads are:
//! - `samyama-raft` runs consensus on a dedicated runtime.
//! - `samyama-log` writes the log to the disk. In a single-node cluster, `samyama-raft` does that itself.
//! - The `samyama-serve` threads run Bolt, HTTP, forwarding, and the writer. The writer is a task on their runtime,
//!   so that a write which has arrived there can run without waking another thread. Long statements run on
//!   the pool of the same runtime.
//! - The `samyama-planner` threads compile queries.

mod drain;
mod embedded;
mod huge_pages;
mod system_log;

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_base::directory::reserve_standard_streams;
use samyama_base::failpoints;
use samyama_base::panics::{self, Fatal, FatalHandler};
use samyama_base::polling::Poller;
use samyama_base::ticks::Ticker;
use samyama_config::Config;
use samyama_graph::View;
use samyama_memory::{MemoryPool, run_measurements};
use samyama_raft::{GroupId, RaftProcess};
use samyama_replica::catalog::{SYSTEM, SharedCatalog};
use samyama_session::compile::frontend::Frontend;
use samyama_session::compile::planner::Planner;
use samyama_session::database::{Database, DatabaseId};
use samyama_session::forward::Forwarder;
use samyama_session::history::retention::limit_histories;
use samyama_session::limits::{COMPOSITES_MAX, POOL_THREADS_MAX, STREAMS_WAITING_MAX};
use samyama_session::node::NodeContext;
use samyama_session::node::databases::{OpenDatabases, seeds};
use samyama_session::node::defragmenter::defragment_graphs;
use samyama_session::node::lifecycle::Lifecycle;
use samyama_session::node::old_views::limit_old_views;
use samyama_session::node::peer_memory::watch_peer_memory;
use samyama_session::node::procedures::ProcedureRegistry;
use samyama_session::run::SessionFactory;
use samyama_session::shares::Shares;
use samyama_session::shares::isolation::Isolation;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};

use self::system_log::{Inbound, RaftThread, SystemLog, open_log};
use crate::encryption::Encryption;
use crate::http::{self, Handlers, HttpState};
use crate::initial_user::ensure_initial_user;
use crate::limits::THREAD_EXIT_TIMEOUT;
use crate::replicas::load::{early_service, load_databases};
use crate::replicas::reconciler;
use crate::scrub::Scrubber;
use crate::startup::Startup;
use crate::statements::{MeteredBackend, SlowLog, StatementMetrics};
use crate::{files, listen, logging, watchdog};

pub struct Node {
    node_context: Arc<NodeContext>,
    backend: Arc<SessionFactory>,
    addresses: Addresses,
    bolt_listener: Arc<listen::BoltListener>,
    http_state: Arc<HttpState>,
    initial_password_file: String,
    threads: Mutex<Option<NodeThreads>>,
    /// Held while the node stops, so that a second call of [`Node::stop`] waits for the first.
    stopping: Mutex<()>,
}

/// The listen addresses. None for a disabled listener.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    pub bolt: Option<SocketAddr>,
    pub http: Option<SocketAddr>,
}

struct NodeThreads {
    /// None for an in-memory database.
    raft: Option<RaftThread>,
    /// Stops before `serving`, whose timers its tasks use.
    /// None in an embedded database, which has no clients to isolate.
    isolated: Option<Runtime>,
    serving: Runtime,
    _tickers: (Ticker, Option<Ticker>),
    _watchdog: Option<Ticker>,
}

impl Node {
    /// Starts everything. Returns when all replicas are loaded and the listeners are open.
    pub fn start(
        config: &Config,
        frontend: Arc<dyn Frontend>,
        procedures: Arc<ProcedureRegistry>,
    ) -> io::Result<Node> {
        logging::init(config);
        panics::install_hook();
        let lifecycle = Arc::new(Lifecycle::default());
        let fatal_handler = lifecycle.fatal_handler();
        let node = panics::with_fatal_handler(fatal_handler, || {
            Self::start_threads(config, frontend, procedures, lifecycle)
        })?;
        failpoints::arm_from_environment();
        Ok(node)
    }

    fn start_threads(
        config: &Config,
        frontend: Arc<dyn Frontend>,
        procedures: Arc<ProcedureRegistry>,
        lifecycle: Arc<Lifecycle>,
    ) -> io::Result<Node> {
        reserve_standard_streams();
        let memory = MemoryPool::new(config.limits.memory_bytes_max);
        let is_server = !config.is_embedded();
        if is_server {
            huge_pages::disable_if_small(&memory);
        }
        let encryption = Encryption::new(&config.tls).map_err(io::Error::other)?;
        let seed = seeds::read_from_directory(&config.node.data_directory, &memory)?;
        let startup = Startup::new(memory, Arc::clone(&lifecycle));
        let serving = serving_runtime(lifecycle.fatal_handler(), config)?;
        let workers = serving.metrics().num_workers();
        let isolated = is_server.then(|| isolated_runtime(lifecycle.fatal_handler(), workers)).transpose()?;
        let isolation =
            Isolation::new(serving.handle().clone(), isolated.as_ref().unwrap_or(&serving).handle().clone());
        let tickers = (Ticker::start()?, is_server.then(|| Arc::clone(&isolation).watch()).transpose()?);
        let http_state = Arc::new(HttpState::new(config, startup, Arc::new(encryption), isolation));
        let replica = reconciler::replica(config, &http_state.startup.memory, &Arc::default());
        let catalog = SharedCatalog::new();
        let machine = reconciler::machine(Arc::clone(&replica)).with_catalog(Arc::clone(&catalog));
        let inbound = Arc::new(Inbound::default());
        let mut http = None;
        // Serve HTTP during log replay, which can take minutes, so that liveness probes do not kill the node.
        let SystemLog { consensus, process: raft, thread } = open_log(
            config,
            machine,
            Arc::clone(&replica.version),
            &inbound,
            &http_state,
            serving.handle(),
            || {
                http = serving.block_on(open_http(config, &http_state))?;
                Ok(())
            },
        )?;
        let planner = Planner::start(frontend)?;
        let is_listening = raft.as_ref().is_some_and(RaftProcess::is_listening);
        let peer = if is_listening { config.listen.peer.as_str() } else { "none" };
        let started = serving.block_on(async {
            let id = DatabaseId {
                name: SYSTEM,
                group: GroupId::SYSTEM,
                uuid: consensus.status().cluster_id.into(),
            };
            let database =
                Database::new(id, consensus, replica, planner.clone(), config, &http_state.startup.memory);
            let memory = Arc::clone(&http_state.startup.memory);
            let node_context = NodeContext::new(
                config,
                lifecycle,
                procedures,
                planner,
                Shares::new(config, memory, Arc::clone(&http_state.isolation)),
                raft.clone(),
                OpenDatabases::new(database, catalog),
            )?;
            let served =
                serve(config, Arc::clone(&node_context), raft.clone(), seed, &inbound, &http_state).await;
            if served.is_err() {
                node_context.lifecycle.start_draining();
                node_context.shutdown().await;
            }
            served
        });
        let (node_context, backend, bolt_listener, bolt) = match started {
            Ok(started) => started,
            Err(error) => {
                if let Some(thread) = thread {
                    // Stop the thread. Sending only fails if it has already exited.
                    let _ = thread.stop.send(());
                }
                return Err(error);
            }
        };
        let stall_timeout = Duration::from_millis(config.raft.stall_timeout_ms);
        let watch = || {
            watchdog::start(Arc::clone(&node_context), serving.handle().clone(), raft.as_ref(), stall_timeout)
        };
        let watchdog = is_server.then(watch).transpose()?;
        let addresses = Addresses { bolt, http };
        // An embedded node has no listeners and does not log its startup.
        if let (Some(bolt), Some(http)) = (addresses.bolt, addresses.http) {
            tracing::info!(node = config.node.id, %bolt, peer, %http, "node started");
            let scheme = if http_state.encryption.is_off() { "http" } else { "https" };
            tracing::info!("the console is at {scheme}://{http}");
            if !node_context.security.requires_login() {
                tracing::info!(
                    "authentication is off: anyone who can reach the node has full access (security.authentication)"
                );
            }
        }
        let threads = Mutex::new(Some(NodeThreads {
            raft: thread,
            serving,
            isolated,
            _tickers: tickers,
            _watchdog: watchdog,
        }));
        Ok(Node {
            node_context,
            backend,
            addresses,
            threads,
            bolt_listener,
            http_state,
            initial_password_file: config.security.initial_password_file.clone(),
            stopping: Mutex::new(()),
        })
    }

    pub fn addresses(&self) -> Addresses {
        self.addresses
    }

    pub fn node_context(&self) -> &Arc<NodeContext> {
        &self.node_context
    }

    /// Returns the backend for in-process sessions.
    pub fn backend(&self) -> &Arc<SessionFactory> {
        &self.backend
    }

    /// Runs a future on the serving runtime and waits for it. Returns None if the node stops first.
    ///
    /// While it waits, `on_tick` is called after every `interval`. That happens outside of the runtime, so it may use or stop the node.
    pub fn block_on<T>(
        &self,
        work: impl Future<Output = T>,
        interval: Duration,
        mut on_tick: impl FnMut(),
    ) -> Option<T> {
        let handle = self.threads.lock().as_ref().map(|threads| threads.serving.handle().clone())?;
        // Unfinished work is dropped before this, and may start tasks then.
        let _context = handle.enter();
        let mut work = pin!(work);
        loop {
            let step = async { tokio::time::timeout(interval, work.as_mut()).await };
            match handle.block_on(self.node_context.lifecycle.unless_stopped(step))? {
                Ok(done) => return Some(done),
                Err(_) => on_tick(),
            }
        }
    }

    /// Waits up to `timeout` for the node to stop. Returns None if it is still running.
    pub fn wait(&self, timeout: Duration) -> Option<Result<(), Fatal>> {
        self.node_context.lifecycle.wait(timeout).inspect(|_| logging::flush(&self.node_context))
    }

    /// Stops the node. With `drain`, first gives open transactions a grace period and transfers leadership.
    pub fn stop(&self, drain: bool) {
        let _stopping = self.stopping.lock();
        let Some(threads) = self.threads.lock().take() else { return };
        self.node_context.lifecycle.start_draining();
        threads.serving.block_on(async {
            if drain {
                drain::drain(&self.node_context).await;
            }
            // A server must stop quickly, and runs long enough to finish its snapshots.
            let is_healthy = self.node_context.lifecycle.failure().is_none();
            if self.addresses.bolt.is_none() && is_healthy && !self.node_context.settings.is_read_only {
                self.compact().await;
            }
            self.node_context.shutdown().await;
        });
        if let Some(raft) = threads.raft {
            // The thread may have already exited.
            let _ = raft.stop.send(());
            if raft.thread.join().is_err() {
                tracing::error!("the raft thread panicked");
            }
        }
        threads.serving.block_on(async {
            let stopped = self.node_context.lifecycle.stop_blocked_threads();
            let _ = tokio::time::timeout(THREAD_EXIT_TIMEOUT, stopped).await;
        });
        if let Some(isolated) = threads.isolated {
            isolated.shutdown_timeout(THREAD_EXIT_TIMEOUT);
        }
        threads.serving.shutdown_timeout(THREAD_EXIT_TIMEOUT);
        tracing::info!(node = self.node_context.settings.node, "the node has stopped");
        logging::flush(&self.node_context);
        self.node_context.lifecycle.end(Ok(()));
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.stop(false);
    }
}

type Started = (Arc<NodeContext>, Arc<SessionFactory>, Arc<listen::BoltListener>, Option<SocketAddr>);

/// Opens the HTTP listener and serves startup progress. Returns the address, or None if HTTP is disabled.
async fn open_http(config: &Config, http_state: &Arc<HttpState>) -> io::Result<Option<SocketAddr>> {
    if config.listen.http.is_empty() {
        return Ok(None);
    }
    let listener = bind("listen.http", &config.listen.http).await?;
    let address = listener.local_addr()?;
    tokio::spawn(http::serve(listener, Arc::clone(http_state)));
    Ok(Some(address))
}

/// Opens the Bolt listener and starts the client-facing tasks. Must run on the serving runtime.
async fn serve(
    config: &Config,
    node_context: Arc<NodeContext>,
    raft: Option<RaftProcess>,
    seed: Option<View>,
    inbound: &Inbound,
    http_state: &HttpState,
) -> io::Result<Started> {
    // An embedding application keeps its own signal handlers, page size and file limit.
    let files_max = if config.is_embedded() {
        u64::MAX
    } else {
        logging::report_fatal_signals(&node_context)?;
        tokio::spawn(huge_pages::disable_after_shrinking(Arc::clone(&node_context)));
        files::raise_limit()
    };
    let (memory, counted) = (Arc::clone(&http_state.startup.memory), Arc::clone(&node_context));
    tokio::spawn(run_measurements(
        memory,
        move || counted.entity_count(),
        samyama_graph::release_unused_strings,
    ));

    // Twice the peer connection timeout.
    let connect_timeout = Duration::from_millis(2 * config.raft.election_timeout_ms_max);
    let forwarder = Forwarder::new(raft, connect_timeout, config.limits.connections_max);

    let backend = Arc::new(SessionFactory { node_context: Arc::clone(&node_context), forwarder });
    let statements = Arc::new(StatementMetrics::default());
    let slow_ms = config.log.slow_query_ms;
    let slow = SlowLog {
        threshold: (slow_ms > 0).then(|| Duration::from_millis(slow_ms)),
        parameters: config.log.slow_query_parameters,
    };
    let metered = MeteredBackend::new(Arc::clone(&backend), Arc::clone(&statements), slow);
    let encryption = Arc::clone(&http_state.encryption);
    let bolt_listener = listen::BoltListener::new(
        Arc::new(metered),
        config,
        Arc::clone(&encryption),
        Arc::clone(&node_context),
        files_max,
    );
    let (queries, bolt_listener) = (bolt_listener.for_http(), Arc::new(bolt_listener));
    tokio::spawn(Arc::clone(&encryption).watch());
    tokio::spawn(Arc::clone(&node_context).maintain_security());
    tokio::spawn(limit_old_views(Arc::clone(&node_context)));
    tokio::spawn(defragment_graphs(Arc::clone(&node_context), config.limits.defragmentation_bytes_min));
    tokio::spawn(watch_peer_memory(Arc::clone(&node_context)));
    tokio::spawn(limit_histories(
        Arc::clone(&node_context),
        Duration::from_millis(config.history.retention_ms),
    ));
    if let Some(tokens) = &node_context.security.tokens {
        tokio::spawn(Arc::clone(tokens).watch());
    }
    // This node may become leader of one database while still loading another.
    tokio::spawn(listen::members(inbound.open(), Arc::clone(&bolt_listener)));
    let loading = load_databases(&node_context, Arc::new(config.clone()), seed, &http_state.startup);
    let listen = || open_bolt(config, &bolt_listener, &node_context);
    let mut loading = Box::pin(loading);
    let address = tokio::select! {
        loaded = &mut loading => loaded.map(|()| listen())?.await?,
        () = early_service(&node_context), if !config.is_embedded() => {
            let address = listen().await?;
            loading.as_mut().await.map(|()| address)?
        }
    };
    drop(loading);
    let console = config.console.clone();
    let downloads = Arc::new(tokio::sync::Semaphore::new(crate::http::DOWNLOADS_MAX));
    http_state.open(Handlers {
        node_context: Arc::clone(&node_context),
        statements,
        encryption,
        console,
        procedures_hash: config.procedures_hash.clone(),
        scrubber: Scrubber::start(
            Arc::clone(&node_context),
            Duration::from_millis(config.storage.scrub_interval_ms),
        ),
        downloads,
        recovering: OnceLock::new(),
        audited: http::AuditedRequests::default(),
        tool_versions: http::ToolVersions::default(),
        finalization: Default::default(),
        queries,
    });
    Ok((node_context, backend, bolt_listener, address))
}

/// Opens the Bolt listener. Returns its address, or None if the node is embedded.
async fn open_bolt(
    config: &Config,
    bolt: &Arc<listen::BoltListener>,
    node_context: &Arc<NodeContext>,
) -> io::Result<Option<SocketAddr>> {
    if config.is_embedded() {
        return Ok(None);
    }
    let socket = bind("listen.bolt", &config.listen.bolt).await?;
    let address = socket.local_addr()?;
    accept_clients(socket, bolt, node_context, &config.security.initial_password_file);
    Ok(Some(address))
}

/// Serves Bolt in the background, and creates the user that the first client needs.
fn accept_clients(
    socket: TcpListener,
    bolt: &Arc<listen::BoltListener>,
    node_context: &Arc<NodeContext>,
    password_file: &str,
) {
    tokio::spawn(listen::clients(socket, Arc::clone(bolt)));
    if node_context.security.needs_initial_user() && !node_context.settings.is_read_only {
        tokio::spawn(ensure_initial_user(Arc::clone(node_context), password_file.to_owned()));
    }
}

async fn bind(setting: &str, address: &str) -> io::Result<TcpListener> {
    TcpListener::bind(address).await.map_err(|error| {
        io::Error::new(error.kind(), format!("{setting} = {address}: cannot listen: {error}"))
    })
}

/// Creates the serving runtime, with a thread for each core.
fn serving_runtime(fatal_handler: FatalHandler, config: &Config) -> io::Result<Runtime> {
    // Every connection can run a long write, and one user's writes must not starve reads of threads.
    let writes_max = config.limits.connections_max.min(usize::MAX / 2);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let mut builder = Builder::new_multi_thread();
    let poller = Poller::for_runtime(&mut builder, config.node.poll_time())?;
    builder
        .worker_threads(cores)
        .max_blocking_threads(writes_max + 2 * POOL_THREADS_MAX + COMPOSITES_MAX + STREAMS_WAITING_MAX)
        .thread_name("samyama-serve")
        .on_thread_start(move || {
            panics::set_fatal_handler(Some(Arc::clone(&fatal_handler)));
            poller.enter();
        })
        .enable_all()
        .build()
}

/// Creates the runtime to which [`Isolation`] moves tasks.
fn isolated_runtime(fatal_handler: FatalHandler, workers: usize) -> io::Result<Runtime> {
    Builder::new_multi_thread()
        .worker_threads(workers)
        .thread_name("samyama-isolate")
        .on_thread_start(move || {
            panics::set_fatal_handler(Some(Arc::clone(&fatal_handler)));
            samyama_replica::host::pin_tasks_to_thread();
        })
        .enable_all()
        .build()
}
