//! Starts the Raft thread, and opens the log of `system` on it.

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use samyama_base::panics;
use samyama_base::polling::Poller;
use samyama_config::Config;
use samyama_raft::network::PeerStream;
use samyama_raft::version::NodeVersion;
use samyama_raft::{Member, NodeConfig, RaftProcess, StreamHandler, Tokio};
use samyama_replica::consensus::{Consensus, InMemoryLog, random_uuid};
use samyama_replica::state_machine::Machine;
use tokio::runtime::{Builder, Handle};
use tokio::sync::{mpsc, oneshot};

use crate::http::HttpState;
use crate::limits::START_POLL_INTERVAL;
use crate::startup::Startup;

pub(super) struct RaftThread {
    pub thread: JoinHandle<()>,
    pub stop: oneshot::Sender<()>,
}

pub(super) struct SystemLog {
    pub consensus: Consensus,
    /// State shared by all Raft groups. None for an in-memory node.
    pub process: Option<RaftProcess>,
    pub thread: Option<RaftThread>,
}

/// Opens the log of `system`. Calls `locked` as soon as the data directory is known to belong to this
/// node, before the log is read.
pub(super) fn open_log(
    config: &Config,
    machine: Machine,
    version: Arc<NodeVersion>,
    inbound: &Arc<Inbound>,
    http_state: &HttpState,
    serving: &Handle,
    locked: impl FnOnce() -> io::Result<()>,
) -> io::Result<SystemLog> {
    let startup = &http_state.startup;
    let mut raft_config =
        config.raft_config(version).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    raft_config.tls = http_state.encryption.peer_tls(&config.tls, serving);
    if raft_config.directory.is_none() {
        locked()?;
        let in_memory =
            InMemoryLog::new(config.node.id, config.advertised(), random_uuid(), machine, || true);
        return Ok(SystemLog { consensus: Consensus::InMemory(in_memory), process: None, thread: None });
    }
    let in_directory = |error| with_directory_context(&config.node.data_directory, error);
    let OpeningLog { thread, process, member } =
        start_opening(raft_config, config.node.poll_time(), machine, Arc::clone(inbound))?;
    let process = process.recv().map_err(|_| raft_thread_ended())?.map_err(in_directory)?;
    startup.watch(process.startup_progress());
    locked()?;
    let member = wait_for_member(&member, startup).map_err(in_directory)?;
    Ok(SystemLog { consensus: Consensus::Raft(member), process: Some(process), thread: Some(thread) })
}

/// The Raft thread during startup, and the channels that deliver its results.
struct OpeningLog {
    thread: RaftThread,
    process: Receiver<io::Result<RaftProcess>>,
    member: Receiver<io::Result<Member<Tokio>>>,
}

fn start_opening(
    config: NodeConfig,
    poll_time: Duration,
    machine: Machine,
    inbound: Arc<Inbound>,
) -> io::Result<OpeningLog> {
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
            let opening = process.open_system_group(Box::new(machine));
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
    Ok(OpeningLog { thread: RaftThread { thread, stop }, process, member })
}

/// Waits for log replay while monitoring its progress.
fn wait_for_member(
    member: &Receiver<io::Result<Member<Tokio>>>,
    startup: &Startup,
) -> io::Result<Member<Tokio>> {
    loop {
        match member.recv_timeout(START_POLL_INTERVAL) {
            Ok(opened) => return opened,
            Err(RecvTimeoutError::Disconnected) => return Err(raft_thread_ended()),
            Err(RecvTimeoutError::Timeout) => startup.log_progress(),
        }
    }
}

fn raft_thread_ended() -> io::Error {
    io::Error::other("the raft thread exited during startup")
}

/// Adds the data directory path to an OS error.
fn with_directory_context(directory: &str, error: io::Error) -> io::Error {
    let text = error.to_string();
    if text.contains(directory) || text.starts_with("listen.") {
        return error;
    }
    io::Error::new(error.kind(), format!("node.data_directory = {directory}: {error}"))
}

/// Inbound peer streams, passed from the Raft runtime to the serving runtime.
#[derive(Default)]
pub(super) struct Inbound {
    sender: OnceLock<mpsc::UnboundedSender<(u64, PeerStream)>>,
}

impl Inbound {
    pub(super) fn open(&self) -> mpsc::UnboundedReceiver<(u64, PeerStream)> {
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
            None => tracing::info!(from, "a member opened a stream before this node was ready"),
        }
    }
}
