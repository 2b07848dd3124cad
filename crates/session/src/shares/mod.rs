//! Shares a node's resources fairly among its users and databases.
//!
//! The same rule applies to every resource: a user or database may use a percentage of the capacity not used
//! by others. With 75 % and 1,000 transactions, the first user can open 750 and the second 188. This is the
//! dynamic threshold of Choudhury and Hahne (1998) for the shared buffers of switches. It needs no list of
//! tenants, and never preempts.
//!
//! `quota.rs` applies the rule to countable resources, `memory.rs` to memory, and `connections.rs` to
//! clients. CPU time is rate-limited by `cpu.rs`. See `docs/architecture/resource_limits.md` for the
//! rationale.

pub mod address_slots;
pub mod connections;
pub mod cpu;
pub mod isolation;
pub mod memory;
pub mod quota;
pub mod tenant;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use samyama_config::{Config, SharesSection};
use samyama_graph::{Action, Rights};
use samyama_raft::MemberId;
use samyama_replica::catalog::{SYSTEM, SystemCatalog};

use self::cpu::CpuThrottle;
use self::isolation::Isolation;
use self::memory::MemoryUsage;
use self::quota::Quota;
use self::tenant::{ShareOwner, Tenant};
use crate::limits::{
    COMPOSITES_MAX, POOL_THREADS_MAX, PYTHON_CALLS_MAX, STREAMS_WAITING_MAX, USER_COMPILATIONS_MAX,
};
use samyama_memory::MemoryPool;

/// What other nodes mean for the memory that this one may use.
#[derive(Default)]
pub(crate) struct PeerMemory {
    /// The databases that have a replica on another node that is out of memory, each with such a node.
    pub full_members: BTreeMap<Arc<str>, MemberId>,
    /// How many other nodes may lead a database that this node follows.
    pub other_leaders: usize,
}

/// A node's resources and their usage by tenant.
pub struct Shares {
    settings: SharesSection,
    /// The open explicit transactions.
    pub transactions: Arc<Quota>,
    /// The threads that compute long reads.
    pub read_threads: Arc<Quota>,
    /// The threads of statements on composite databases, which mostly wait for other statements.
    pub composites: Arc<Quota>,
    /// Threads blocked on slow clients.
    pub streams_waiting: Arc<Quota>,
    /// Queries submitted to the planner.
    pub compilations: Arc<Quota>,
    pub spill_bytes: Arc<Quota>,
    python_calls: Arc<Quota>,
    pub isolation: Arc<Isolation>,
    pub(crate) memory: Arc<MemoryPool>,
    memory_usage: Mutex<MemoryUsage>,
    pub(crate) peers: RwLock<PeerMemory>,
    cpu: CpuThrottle,
}

impl Shares {
    pub fn new(config: &Config, memory: Arc<MemoryPool>, isolation: Arc<Isolation>) -> Arc<Self> {
        let quota = |capacity: usize| Quota::new(capacity as u64);
        Arc::new(Self {
            settings: config.shares.clone(),
            transactions: quota(config.limits.transactions_max),
            read_threads: quota(POOL_THREADS_MAX),
            composites: quota(COMPOSITES_MAX),
            streams_waiting: quota(STREAMS_WAITING_MAX),
            compilations: quota(USER_COMPILATIONS_MAX),
            spill_bytes: Quota::new(config.limits.spill_bytes_max),
            python_calls: quota(PYTHON_CALLS_MAX),
            isolation,
            memory,
            memory_usage: Mutex::default(),
            peers: RwLock::default(),
            cpu: CpuThrottle::default(),
        })
    }

    /// Returns the tenant charged for a client's work in a database. `rights` holds the user's privileges on
    /// `system`, if there is a user.
    pub fn tenant(&self, catalog: &SystemCatalog, rights: Option<&Rights>, database: &str) -> Arc<Tenant> {
        let settings = &self.settings;
        let is_shared = catalog.standard_databases().nth(1).is_some();
        let database = Some(database).filter(|name| *name != SYSTEM);
        Arc::new(Tenant {
            is_administrator: rights.is_some_and(|rights| rights.allows(&Action::ServerManagement.into())),
            user: rights.map(|Rights { user, .. }| ShareOwner {
                name: Arc::clone(user),
                percent: *settings.percent_by_user.get(&**user).unwrap_or(&settings.user_percent),
            }),
            database: database.map(|name| ShareOwner {
                name: name.into(),
                percent: *settings.percent_by_database.get(name).unwrap_or(if is_shared {
                    &settings.database_percent
                } else {
                    &100
                }),
            }),
        })
    }
}
