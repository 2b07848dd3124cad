//! A node's Bolt connections. Each counts against its address until login and against its user afterward.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use samyama_api::{Failure, codes, gql};
use samyama_base::log_throttle::LogThrottle;
use samyama_memory::Budget;
use samyama_replica::host::Boxed;

use super::Shares;
use super::address_slots::{AddressSlot, AddressSlots};
use super::isolation::ClientClass;
use super::memory::TenantMemory;
use super::quota::{Permit, Quota};
use super::tenant::Tenant;
use crate::limits::LOGIN_RESERVE;

#[derive(Default)]
pub struct ConnectionMetrics {
    pub open: AtomicU64,
    pub limit: AtomicU64,
    pub accepted: AtomicU64,
    pub rejected: AtomicU64,
    /// Connections that other members have opened for their clients.
    pub forwarded_in: AtomicU64,
}

pub struct Connections {
    shares: Arc<Shares>,
    metrics: Arc<ConnectionMetrics>,
    unauthenticated: Arc<AddressSlots>,
    logged_in: Arc<Quota>,
    /// Describes what limits the number of connections.
    limit_reason: &'static str,
    rejections: LogThrottle,
}

/// A connection. Dropping it releases its resources.
pub struct ClientConnection {
    connections: Arc<Connections>,
    pub slot: AddressSlot,
    usage: Mutex<ConnectionUsage>,
}

struct ConnectionUsage {
    permit: Option<Permit>,
    memory: Arc<TenantMemory>,
    is_revoked: Box<dyn Fn() -> bool + Send>,
}

impl Connections {
    pub fn new(
        shares: &Arc<Shares>,
        metrics: &Arc<ConnectionMetrics>,
        capacity: u64,
        limit_reason: &'static str,
    ) -> Arc<Self> {
        metrics.limit.store(capacity, Ordering::Relaxed);
        Arc::new(Self {
            shares: Arc::clone(shares),
            metrics: Arc::clone(metrics),
            unauthenticated: Arc::default(),
            logged_in: Quota::new(capacity),
            limit_reason,
            rejections: LogThrottle::default(),
        })
    }

    pub fn admit(self: &Arc<Self>, peer: Option<SocketAddr>) -> Arc<ClientConnection> {
        self.metrics.open.fetch_add(1, Ordering::Relaxed);
        let free = self.logged_in.capacity.saturating_sub(self.logged_in.used());
        let slot = self.unauthenticated.admit(peer, free.saturating_add(LOGIN_RESERVE));
        if slot.has_evicted {
            self.record_rejection(self.limit_reason);
        }
        Arc::new(ClientConnection {
            connections: Arc::clone(self),
            slot,
            usage: Mutex::new(ConnectionUsage {
                permit: None,
                memory: TenantMemory::new(&self.shares, &Arc::default()),
                is_revoked: Box::new(|| false),
            }),
        })
    }

    fn record_rejection(&self, reason: &str) {
        self.metrics.rejected.fetch_add(1, Ordering::Relaxed);
        if let Some(suppressed) = self.rejections.due() {
            tracing::warn!(suppressed, "a connection was rejected: {reason}");
        }
    }

    fn rejection(&self, tenant: &Tenant) -> Failure {
        let reason = format!("{}.{}", self.limit_reason, tenant.describe_shares().unwrap_or_default());
        self.record_rejection(&reason);
        Failure::new(
            codes::NO_THREADS_AVAILABLE,
            gql::LIMIT_REACHED,
            format!("Too many connections: {reason} Close some, or use another node."),
        )
    }
}

impl ClientConnection {
    pub fn class(&self) -> ClientClass {
        let usage = self.usage.lock();
        if usage.permit.is_some() { usage.memory.class() } else { self.slot.class() }
    }

    /// Returns whether the user was dropped, suspended or renamed since login.
    pub fn is_revoked(&self) -> bool {
        (self.usage.lock().is_revoked)()
    }

    /// Lets the task be isolated after login, before it handles pipelined requests.
    pub async fn yield_if_limited(&self) {
        if self.class() == ClientClass::Ordinary {
            tokio::task::yield_now().await;
        }
    }

    /// Spawns a task on behalf of this connection's client.
    pub fn spawn(self: Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        // The task may release the connection before it ends.
        let connection = Arc::downgrade(&self);
        self.connections.shares.isolation.spawn(
            move || connection.upgrade().map_or(ClientClass::Ordinary, |connection| connection.class()),
            task,
        );
    }

    /// Runs the task of this connection. Returns None if the connection was evicted or closed first.
    pub async fn serve(self: Arc<Self>, task: Boxed<()>) -> Option<()> {
        let (isolation, connection) = (Arc::clone(&self.connections.shares.isolation), Arc::clone(&self));
        self.slot.unless_closed(isolation.supervise(move || connection.class(), task)).await
    }

    /// Returns the budget of the current user.
    pub fn memory(&self) -> Arc<dyn Budget> {
        Arc::<TenantMemory>::clone(&self.usage.lock().memory)
    }

    /// Assigns the connection to its authenticated user.
    ///
    /// # Errors
    /// The node or the user has too many connections.
    pub fn assign(
        &self,
        tenant: &Arc<Tenant>,
        is_revoked: Box<dyn Fn() -> bool + Send>,
    ) -> Result<(), Failure> {
        let mut usage = self.usage.lock();
        usage.permit = None;
        usage.permit = Some(
            self.connections
                .logged_in
                .try_acquire(tenant, 1)
                .ok_or_else(|| self.connections.rejection(tenant))?,
        );
        usage.is_revoked = is_revoked;
        self.slot.release();
        usage.memory = TenantMemory::new(&self.connections.shares, tenant);
        Ok(())
    }
}

impl Drop for ClientConnection {
    fn drop(&mut self) {
        self.connections.metrics.open.fetch_sub(1, Ordering::Relaxed);
    }
}
