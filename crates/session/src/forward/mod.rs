//! Forwards writes from a follower to the leader, using Bolt over the peer transport.
//!
//! The follower acts as a client of the leader. It opens or reuses a Bolt connection with its own client's
//! protocol version, sends the statement with the client's options, and relays the records unchanged.
//! Requests carry a key (`samyama_replica::keys`), so they can be retried after a lost response.
//! `crates/replica/src/submit/key_allocator.rs` allocates the keys, and `digest.rs` tracks what the client has
//! received. The session (`crate::run`) handles failover.

mod connection;
mod deposed;
mod digest;
pub mod zones;

use std::collections::{HashMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_api::{Auth, ConnectionInfo, Failure, codes, gql};
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::scoped_task;
use samyama_base::watch;
use samyama_bolt::Version;
use samyama_bolt::client::{ClientError, ClientOptions};
use samyama_raft::network::PeerStream;
use samyama_raft::{MemberId, RaftProcess};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use self::deposed::LeaderWatch;
use crate::limits::{FORWARD_CONNECTS_MAX, FORWARD_POOL_MAX, FORWARD_READ_TIMEOUT};
use crate::security::FORWARDED;
use crate::security::principal::Principal;
use crate::shares::memory::TenantMemory;

pub use self::connection::{Ending, ForwardConnection, ForwardError};
pub use self::deposed::Repeatable;
pub use self::digest::RecordDigest;

/// Returns the credentials that assert the client's identity to the leader, which trusts them.
fn credentials(principal: &Principal) -> Auth {
    let login = principal.user().map(|user| serde_json::to_string(user).unwrap_or_default());
    let scheme = if login.is_some() { FORWARDED } else { "none" };
    let name = Some(principal.name()).filter(|name| !name.is_empty());
    Auth { scheme: scheme.into(), principal: name.map(Arc::from), credentials: login.map(Arc::from) }
}

/// A connection to another member.
type PeerClient = samyama_bolt::client::Client<PeerStream>;

/// Identifies interchangeable connections: same member, user, Bolt version and date-time encoding.
#[derive(Clone, PartialEq, Eq)]
struct PoolKey {
    node: MemberId,
    principal: Principal,
    version: Version,
    utc_datetimes: bool,
}

/// The connections to other members. All databases share them.
pub struct Forwarder {
    /// None for an in-memory node, which has no peers.
    raft: Option<RaftProcess>,
    connect_timeout: Duration,
    /// The maximum number of idle connections to one member.
    idle_max: usize,
    /// The idle connections to each member, least recently used first. They are authenticated and have no
    /// open transactions or results.
    pool: Mutex<HashMap<MemberId, VecDeque<(PeerClient, PoolKey)>>>,
    /// The queues for new connections, by member and by whether the user's share is limited.
    connecting: Mutex<HashMap<(MemberId, bool), Arc<Semaphore>>>,
}

impl Forwarder {
    /// `connect_timeout` must cover the TCP, TLS and peer handshakes.
    pub fn new(raft: Option<RaftProcess>, connect_timeout: Duration, connections_max: usize) -> Arc<Self> {
        // The leader most likely has the same limit, and idle connections must not use it up.
        let idle_max = FORWARD_POOL_MAX.min(connections_max / 10);
        Arc::new(Self {
            raft,
            connect_timeout,
            idle_max,
            pool: Mutex::default(),
            connecting: Mutex::default(),
        })
    }

    /// Returns a connection to a member with the client's protocol version. A pooled connection may be dead.
    /// `bookmark_prefix` identifies the target database, and `leader` tracks its leader.
    pub async fn open(
        &self,
        node: MemberId,
        principal: &Principal,
        info: &ConnectionInfo,
        bookmark_prefix: Arc<str>,
        leader: watch::Receiver<Option<MemberId>>,
        memory: &Arc<TenantMemory>,
    ) -> Result<ForwardConnection, ForwardError> {
        failpoints::hit(Failpoint::Forward);
        let Some(raft) = &self.raft else {
            return Err(ForwardError::Lost("an in-memory database has no other members".into()));
        };
        let mut leader = LeaderWatch {
            node,
            leader,
            raft: raft.clone(),
            repeatable: Repeatable::Yes,
            has_sent_rows: false,
        };
        let version = Version::new(info.version.0, info.version.1);
        let (principal, utc_datetimes) = (principal.clone(), info.utc_datetimes);
        let key = PoolKey { node, principal, version, utc_datetimes };
        let idle = self
            .pool
            .lock()
            .get_mut(&node)
            .and_then(|idle| idle.remove(idle.iter().rposition(|(_, pooled_key)| *pooled_key == key)?));
        if let Some((client, _)) = idle {
            return Ok(ForwardConnection::new(client, key, bookmark_prefix, leader, memory));
        }
        let options = ClientOptions {
            versions: vec![version],
            user_agent: Arc::from("samyama-forward"),
            utc_patch: utc_datetimes,
            auth: credentials(&key.principal),
        };
        match leader.await_response(self.connect(raft.clone(), node, memory, options)).await {
            Ok(mut client) => {
                client.set_read_timeout(FORWARD_READ_TIMEOUT);
                Ok(ForwardConnection::new(client, key, bookmark_prefix, leader, memory))
            }
            Err(ClientError::Rejected(failure)) => Err(ForwardError::Remote(failure)),
            Err(error) => Err(ForwardError::Lost(error.to_string())),
        }
    }

    /// Connects in a separate task, so that a client whose task is isolated does not delay those queued
    /// behind it.
    async fn connect(
        &self,
        raft: RaftProcess,
        node: MemberId,
        memory: &TenantMemory,
        options: ClientOptions,
    ) -> Result<PeerClient, ClientError> {
        let new_queue = || Arc::new(Semaphore::new(FORWARD_CONNECTS_MAX));
        let queue = Arc::clone(
            self.connecting.lock().entry((node, memory.limited_user().is_some())).or_insert_with(new_queue),
        );
        let connect_timeout = self.connect_timeout;
        let connecting = async move {
            let permit = timeout(FORWARD_READ_TIMEOUT, queue.acquire()).await?;
            let stream = raft.open_stream(node, connect_timeout).await;
            // A busy leader is slow to log in ordinary users.
            drop(permit);
            timeout(FORWARD_READ_TIMEOUT, async { PeerClient::connect(stream?, &options).await }).await
        };
        match scoped_task::run_on(&Handle::current(), Box::pin(connecting)).await {
            Some(Ok(connected)) => connected,
            _ => Err(io::Error::new(io::ErrorKind::TimedOut, "it is not responding").into()),
        }
    }

    /// Returns a connection to the pool if it is idle and in sync.
    pub fn release(&self, forward: ForwardConnection) {
        let Some((client, key)) = forward.into_idle() else { return };
        let mut pool = self.pool.lock();
        let idle = pool.entry(key.node).or_default();
        if idle.len() >= self.idle_max {
            idle.pop_front();
        }
        idle.push_back((client, key));
    }

    /// Checks whether a request sent at `sent_at` that got no response may be retried elsewhere.
    ///
    /// # Errors
    /// The member has crashed since. Drivers do not retry this failure. The caller must make sure that nothing was committed.
    pub fn check_retry(&self, node: MemberId, sent_at: Instant) -> Result<(), Failure> {
        if !self.raft.as_ref().is_some_and(|raft| raft.has_crashed_since(node, sent_at)) {
            return Ok(());
        }
        let message = format!(
            "Node {node} crashed while it ran this transaction. The transaction was not committed, and was not retried \
             because it may have caused the crash. The log of that node lists the statements that were running."
        );
        Err(Failure::new(codes::EXECUTION_FAILED, gql::INTERNAL_ERROR, message))
    }

    /// Returns whether the pool has a connection to a member.
    pub fn has_idle(&self, node: MemberId) -> bool {
        self.pool.lock().get(&node).is_some_and(|idle| !idle.is_empty())
    }

    /// Drops the idle connections to a member after one of them has broken, because the others are most
    /// likely dead as well.
    pub fn evict_idle(&self, node: MemberId) {
        self.pool.lock().remove(&node);
    }
}
