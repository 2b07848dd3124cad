//! Runs real nodes with real sockets and directories. Each node has its own runtime, so that dropping the
//! runtime acts like a crash.

mod ports;

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
pub use ports::address;
use samyama_raft::network::PeerStream;
use samyama_raft::*;
use tokio::runtime::Runtime;

/// (index, payload), in the order in which the entries were applied.
pub type Payloads = Vec<(u64, Vec<u8>)>;

/// A state machine that keeps every payload with its index. This is the simplest state that shows whether
/// entries were lost, repeated or reordered.
#[derive(Clone, Default)]
pub struct Journal(pub Arc<Mutex<Payloads>>);

/// A point-in-time copy for a snapshot.
struct JournalSnapshot(Vec<(u64, Vec<u8>)>);

/// A snapshot that contains this payload is not finished while a test holds `SNAPSHOT_GATE`.
pub const GATED: &str = "waits at the gate";
pub static SNAPSHOT_GATE: Mutex<()> = Mutex::new(());

impl SnapshotSource for JournalSnapshot {
    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        for (index, payload) in &self.0 {
            if payload == GATED.as_bytes() {
                drop(SNAPSHOT_GATE.lock());
            }
            out.write_all(&index.to_le_bytes())?;
            out.write_all(&(payload.len() as u32).to_le_bytes())?;
            out.write_all(payload)?;
        }
        Ok(())
    }
}

fn decode(input: &mut dyn Read) -> io::Result<StagedState> {
    let mut entries: Vec<(u64, Vec<u8>)> = Vec::new();
    loop {
        let mut header = [0; 12];
        match input.read_exact(&mut header) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(Box::new(entries)),
            other => other?,
        }
        let mut payload = vec![0; u32::from_le_bytes(header[8..].try_into().unwrap()) as usize];
        input.read_exact(&mut payload)?;
        if payload.starts_with(b"slow to decode") {
            // This simulates a large snapshot. It takes longer than a peer may be silent.
            std::thread::sleep(Duration::from_secs(1));
        }
        entries.push((u64::from_le_bytes(header[..8].try_into().unwrap()), payload));
    }
}

impl StateMachine for Journal {
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied> {
        let mut state = self.0.lock().unwrap();
        entries
            .into_iter()
            .map(|entry| {
                if !entry.payload.is_empty() {
                    assert!(state.last().is_none_or(|(last, _)| *last < entry.index), "applied out of order");
                    state.push((entry.index, entry.payload.to_vec()));
                }
                if entry.payload.starts_with(b"fence") { Applied::Fenced } else { Applied::Done }
            })
            .collect()
    }
    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        Box::new(JournalSnapshot(self.0.lock().unwrap().clone()))
    }
    fn check_snapshot(&self) -> fn(&mut dyn Read) -> io::Result<StagedState> {
        decode
    }
    fn install(&mut self, staged: StagedState, _: Option<LogIndex>) {
        *self.0.lock().unwrap() = *staged.downcast::<Vec<(u64, Vec<u8>)>>().unwrap();
    }
}

pub struct NoStreams;
impl StreamHandler for NoStreams {
    fn accept(&self, _: MemberId, _: PeerStream) {}
}

/// A running node with its first group, the journal of that group, and its runtime.
pub struct Member {
    pub process: RaftProcess,
    pub node: samyama_raft::Member<Tokio>,
    pub journal: Journal,
    runtime: Option<Runtime>,
}

impl Member {
    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.as_ref().unwrap().block_on(future)
    }

    pub fn propose(&self, payload: &str) -> Result<(LogIndex, Applied), ProposeError> {
        let proposal = self.node.propose(Bytes::copy_from_slice(payload.as_bytes()));
        self.block_on(async {
            tokio::time::timeout(Duration::from_secs(5), proposal).await.unwrap_or(Err(ProposeError::Unknown))
        })
    }

    /// Simulates a crash: no peer is notified, and nothing is flushed.
    pub fn crash(mut self) {
        // Without waiting, the node could still answer a request.
        self.runtime.take().unwrap().shutdown_timeout(Duration::from_secs(10));
    }

    pub fn payloads(&self) -> Vec<String> {
        self.journal.0.lock().unwrap().iter().map(|(_, p)| String::from_utf8_lossy(p).into_owned()).collect()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

/// Several nodes on this machine.
pub struct Cluster {
    pub configs: BTreeMap<MemberId, NodeConfig>,
    pub members: BTreeMap<MemberId, Member>,
    pub directory: tempfile::TempDir,
}

pub fn config(id: MemberId, members: &BTreeMap<MemberId, NodeAddress>, directory: PathBuf) -> NodeConfig {
    NodeConfig {
        version: Default::default(),
        node_id: id,
        listen: members[&id].peer.clone(),
        members: members.clone(),
        joins: None,
        dial: BTreeMap::new(),
        fallback: BTreeMap::new(),
        is_offline: false,
        secret_file: None,
        // A standalone node listens only if it expects peers.
        allow_unauthenticated_peers: true,
        tls: None,
        directory: Some(directory),
        election_timeout_ms_min: 150,
        election_timeout_ms_max: 300,
        heartbeat_interval_ms: 50,
        leases_allowed: true,
        log_store: samyama_raft::LogStore::Files,
        segment_bytes: 1 << 20,
        is_log_elastic: false,
        log_memory_bytes_max: 16 << 20,
        snapshot_log_bytes: 1 << 30,
        snapshot_log_entries: 1 << 30,
        snapshot_log_percent: 0,
        sync: true,
    }
}

pub fn start(config: &NodeConfig) -> io::Result<Member> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let journal = Journal::default();
    let startup = async {
        let process = RaftProcess::start(config.clone(), Arc::new(NoStreams)).await?;
        let node = process.open_system_group(Box::new(journal.clone())).await?;
        Ok::<_, io::Error>((process, node))
    };
    let (process, node) = runtime.block_on(startup)?;
    Ok(Member { process, node, journal, runtime: Some(runtime) })
}

/// Starts a node whose previous run may have just crashed. That run releases the directory's lock and the
/// port only when its last task has ended. Any other error is returned immediately.
pub fn restart(config: &NodeConfig) -> io::Result<Member> {
    wait("the previous run to release its directory and its port", || match start(config) {
        Err(error) if matches!(error.kind(), io::ErrorKind::AlreadyExists | io::ErrorKind::AddrInUse) => None,
        outcome => Some(outcome),
    })
}

impl Cluster {
    pub fn new(size: u64, adjust: impl Fn(&mut NodeConfig)) -> Cluster {
        let directory = tempfile::tempdir().unwrap();
        let members: BTreeMap<_, _> = (1..=size)
            .map(|id| (id, NodeAddress { peer: address(), bolt: String::new(), http: String::new() }))
            .collect();
        let secret = directory.path().join("secret");
        std::fs::write(&secret, "a test secret that is longer than 43 characters").unwrap();
        std::fs::set_permissions(&secret, Permissions::from_mode(0o600)).unwrap();
        let mut cluster = Cluster { configs: BTreeMap::new(), members: BTreeMap::new(), directory };
        for id in 1..=size {
            let mut config = config(id, &members, cluster.path(id));
            config.secret_file = Some(secret.clone());
            config.allow_unauthenticated_peers = false;
            adjust(&mut config);
            cluster.members.insert(id, start(&config).unwrap());
            cluster.configs.insert(id, config);
        }
        cluster
    }

    pub fn path(&self, id: MemberId) -> PathBuf {
        Path::join(self.directory.path(), format!("n{id}"))
    }

    pub fn start(&mut self, id: MemberId) {
        self.members.insert(id, restart(&self.configs[&id]).unwrap());
    }

    pub fn crash(&mut self, id: MemberId) {
        self.members.remove(&id).unwrap().crash();
    }

    /// Waits for a leader whose writer may open, and returns its id.
    pub fn leader(&self) -> MemberId {
        wait("a leader whose writer is ready", || {
            self.members.iter().find(|(_, m)| m.node.writer_ready().borrow().is_some()).map(|(id, _)| *id)
        })
    }

    /// Proposes until a leader accepts the payload, and returns its index. The payload is then definitely
    /// committed.
    pub fn write(&self, payload: &str) -> LogIndex {
        wait("a write to be accepted", || self.members[&self.leader()].propose(payload).ok()).0
    }

    /// Waits until a member reports a snapshot. It does so shortly after its state machine has installed one.
    pub fn wait_for_snapshot(&self, id: MemberId) {
        wait("a snapshot", || (self.members[&id].node.status().snapshot_index > 0).then_some(()));
    }

    /// Waits until all running members have applied the same payloads, and returns these.
    pub fn wait_converged(&self) -> Vec<String> {
        wait("all members to have the same journal", || {
            let mut all = self.members.values().map(Member::payloads);
            let first = all.next()?;
            let applied: Vec<_> = self.members.values().map(|m| *m.node.applied().borrow()).collect();
            (all.all(|other| other == first) && applied.windows(2).all(|w| w[0] == w[1])).then_some(first)
        })
    }
}

/// Waits until `condition` returns Some, for up to two minutes.
pub fn wait<T>(message: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    // The limit is long because snapshots are built by threads of low priority, which get little time while
    // all tests run.
    let deadline = Instant::now() + Duration::from_secs(120);
    loop {
        if let Some(found) = condition() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited two minutes for {message}");
        std::thread::sleep(Duration::from_millis(2));
    }
}
