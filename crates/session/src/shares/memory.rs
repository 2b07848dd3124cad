//! Per-session memory accounting.
//!
//! Shares apply to the memory below the graph growth threshold, so that one tenant cannot block the others'
//! writes.

use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::OutputMemory;
use samyama_exec::{ExecError, Growth, SharedMemory};
use samyama_graph::Graph;
use samyama_memory::{Allocation, Budget, Consumer, MemoryWaiters, Reservation};
use samyama_raft::MemberId;

use super::Shares;
use super::isolation::ClientClass;
use super::quota::Permit;
use super::tenant::{Tenant, Usage};

/// The memory of open transactions is rounded down to a multiple of this, so that small statements avoid a contended counter.
const STEP_BYTES: usize = 64 << 10;
/// What it takes to free memory. Projections and open transactions cannot take this much from a tenant's share,
/// and an administrator may reserve it even beyond the limit.
const REPAIR_RESERVE_BYTES: u64 = 8 << 20;
/// How much of the commits of other leaders fits above the memory limit.
const FOLLOWED_BYTES_UNRESERVED: usize = 16 << 20;
/// Extra headroom that a large graph must leave for writing its snapshots.
const SNAPSHOT_MARGIN_BYTES: u64 = 32 << 20;

/// The memory of all tenants.
#[derive(Default)]
pub(super) struct MemoryUsage {
    all: Usage,
    /// Without what sessions keep between statements ([`Allocation::Before`]).
    reserved: Usage,
}

impl MemoryUsage {
    fn adjust(&mut self, tenant: &Tenant, consumer: Consumer, change_bytes: i64) {
        self.all.adjust(tenant, change_bytes);
        if consumer.allocation() != Allocation::Before {
            self.reserved.adjust(tenant, change_bytes);
        }
    }
}

/// The memory of one session on one database.
pub struct TenantMemory {
    shares: Arc<Shares>,
    tenant: Arc<Tenant>,
    /// What [`Consumer::Transaction`] holds, before rounding.
    transaction_bytes: Mutex<usize>,
}

impl TenantMemory {
    /// Spawns a task on behalf of this tenant.
    pub(crate) fn spawn(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> tokio::task::JoinHandle<()> {
        let class = self.class();
        self.shares.isolation.spawn(move || class, task)
    }

    pub(super) fn class(&self) -> ClientClass {
        if self.limited_user().is_some() { ClientClass::Ordinary } else { ClientClass::Administrator }
    }

    pub fn new(shares: &Arc<Shares>, tenant: &Arc<Tenant>) -> Arc<Self> {
        Arc::new(Self {
            shares: Arc::clone(shares),
            tenant: Arc::clone(tenant),
            transaction_bytes: Mutex::new(0),
        })
    }

    /// Registers the result of a committed write, which cannot be rejected.
    pub fn force_reserve(self: &Arc<Self>, bytes: usize) -> Reservation {
        let mut reservation = Reservation::empty(Arc::<Self>::clone(self), Consumer::Transaction);
        reservation.resize(bytes);
        reservation
    }

    /// Returns the user if a share limits it.
    pub fn limited_user(&self) -> Option<&Arc<str>> {
        Some(&self.tenant.user.as_ref().filter(|_| !self.tenant.is_administrator)?.name)
    }

    /// Waits for a planner slot, if a share limits the user.
    pub async fn acquire_planner(&self) -> Option<Permit> {
        self.limited_user()?;
        Some(self.shares.compilations.acquire(&self.tenant).await)
    }

    /// # Errors
    /// The node is out of memory, or the tenant would exceed its share.
    pub fn reserve(self: &Arc<Self>, consumer: Consumer, bytes: usize) -> Result<Reservation, ExecError> {
        (Arc::<Self>::clone(self) as Arc<dyn SharedMemory>).reserve(consumer, bytes)
    }

    /// Returns memory for encoding or copying rows.
    pub fn for_output(self: &Arc<Self>) -> OutputMemory {
        OutputMemory::new(Some(Arc::<Self>::clone(self)))
    }

    fn database(&self) -> Option<&Arc<str>> {
        self.tenant.database.as_ref().map(|database| &database.name)
    }

    /// Returns another node that replicates the database and is out of memory.
    fn full_member(&self) -> Option<MemberId> {
        self.shares.peers.read().full_members.get(self.database()?).copied()
    }

    /// Like [`Budget::adjust`]. Returns whether the shared counters have changed.
    fn change(&self, consumer: Consumer, change_bytes: isize) -> bool {
        // Held to the end, so that the counters see the steps of a session in order.
        let mut held = (consumer == Consumer::Transaction).then(|| self.transaction_bytes.lock());
        let change_bytes = held.as_deref_mut().map_or(change_bytes, |held| {
            let before = std::mem::replace(held, held.saturating_add_signed(change_bytes));
            (*held / STEP_BYTES * STEP_BYTES).wrapping_sub(before / STEP_BYTES * STEP_BYTES).cast_signed()
        });
        if change_bytes != 0 {
            self.shares.memory.adjust_for(self.database(), consumer, change_bytes);
            self.shares.memory_usage.lock().adjust(&self.tenant, consumer, change_bytes as i64);
        }
        change_bytes != 0
    }

    /// Adds to the usage of the tenant. Returns false, and adds nothing, if that would be more than its share.
    fn add_usage(&self, consumer: Consumer, bytes: u64) -> bool {
        let Shares { memory, memory_usage, .. } = &*self.shares;
        let (headroom, min) = (memory.measure_headroom(), memory.thresholds.shared_min);
        let allows = |usage: &Usage| {
            usage.allows(&self.tenant, bytes, |used| used.saturating_add_signed(headroom).max(min))
        };
        let is_repair = |reserved: &Usage| {
            consumer.allocation() != Allocation::Before
                && reserved
                    .get(&self.tenant)
                    .iter()
                    .all(|used| used.saturating_add(bytes) <= REPAIR_RESERVE_BYTES)
                && allows(reserved)
        };
        let mut usage = memory_usage.lock();
        let fits = allows(&usage.all) || is_repair(&usage.reserved);
        if fits {
            usage.adjust(&self.tenant, consumer, bytes.cast_signed());
        }
        fits
    }

    /// Returns how far a graph of this size may exceed the node's threshold. Only small graphs on a shared
    /// node may.
    fn allowance_for(&self, graph_bytes: u64) -> u64 {
        let has_share = self.tenant.database.as_ref().is_some_and(|database| database.percent < 100);
        if has_share {
            self.shares.memory.thresholds.small_graph_allowance.saturating_sub(2 * graph_bytes)
        } else {
            0
        }
    }

    /// Returns whether the node exceeds the growth threshold only because of other tenants. Their memory is
    /// estimated, so their shares cannot rule that out.
    fn may_exceed_threshold(&self, Growth { graph, statement_bytes, .. }: Growth<'_>) -> bool {
        let Shares { memory, memory_usage, .. } = &*self.shares;
        let excess = (statement_bytes as u64).saturating_sub_signed(memory.headroom());
        let other_users_bytes = self.tenant.user.as_ref().map_or(0, |_| {
            let usage = &memory_usage.lock().all;
            usage.total - usage.get(&self.tenant)[0]
        });
        excess < other_users_bytes + self.allowance_for(graph.total_bytes())
            && memory.stats().used_bytes + (statement_bytes as u64) < memory.thresholds.limit
    }

    /// Returns the limit that the graph would exceed, if any.
    fn exceeded_size_limit(&self, growth: Growth<'_>) -> Option<String> {
        let (database, Shares { settings, memory, memory_usage, .. }) =
            (self.tenant.database.as_ref()?, &*self.shares);
        let (mut size, next) = (growth.graph.size_bytes(), growth.next_bytes as u64);
        let quota =
            settings.bytes_by_database.get(&*database.name).or_else(|| settings.bytes_by_database.get("*"));
        if let Some(quota) = quota.filter(|quota| size + next > **quota) {
            return Some(format!("{quota} bytes (shares.bytes_by_database)"));
        }
        // Adding up the indexes takes time, and only matters when memory runs short.
        if memory.headroom() < (memory.thresholds.limit / 2).cast_signed() {
            size += growth.graph.index_bytes();
        }
        let headroom = memory.headroom() - (size / 4).min(SNAPSHOT_MARGIN_BYTES).cast_signed();
        let fits =
            |used: u64| size + next <= database.share_of((size + used).saturating_add_signed(headroom));
        // Statement memory is short-lived and must not block graph growth.
        (!fits(0) && !fits(memory_usage.lock().all.total + self.allowance_for(size))).then(|| {
            format!(
                "{} % of the memory not used by other databases (see the `shares` settings)",
                database.percent
            )
        })
    }
}

impl Budget for TenantMemory {
    fn take(&self, consumer: Consumer, bytes: usize) -> bool {
        if consumer.allocation() == Allocation::Before {
            let fits = !self.change(consumer, bytes.cast_signed()) || self.add_usage(consumer, 0);
            if !fits {
                self.change(consumer, -bytes.cast_signed());
            }
            return fits;
        }
        let Shares { memory, memory_usage, .. } = &*self.shares;
        if !self.add_usage(consumer, bytes as u64) {
            return false;
        }
        if memory.take_for(self.database(), consumer, bytes) {
            return true;
        }
        let administrator_bytes = memory_usage.lock().reserved.administrator_usage(&self.tenant);
        if administrator_bytes.is_some_and(|used| used <= REPAIR_RESERVE_BYTES) {
            memory.adjust_for(self.database(), consumer, bytes.cast_signed());
            return true;
        }
        memory_usage.lock().adjust(&self.tenant, consumer, (bytes as i64).wrapping_neg());
        false
    }

    fn adjust(&self, consumer: Consumer, change_bytes: isize) {
        self.change(consumer, change_bytes);
    }

    fn record_rejection(&self) {
        self.shares.memory.record_rejection();
    }
}

impl SharedMemory for TenantMemory {
    fn check_growth(&self, mut growth: Growth<'_>) -> Result<(), ExecError> {
        // An index keeps half of its peak.
        growth.statement_bytes += self.followed_bytes(growth.next_bytes / 2);
        let memory = &self.shares.memory;
        let rejection = || ExecError::growth_rejected(memory.thresholds.limit, growth.next_bytes);
        if !memory.may_grow(growth.statement_bytes) && !self.may_exceed_threshold(growth) {
            memory.record_growth_rejection();
            return Err(rejection());
        }
        if let Some(node) = self.full_member() {
            memory.record_growth_rejection();
            let message = format!(
                "The graph cannot grow: node {node}, which has a replica, is above its limits.memory_bytes_max. \
                 The statement had no effect. `CALL samyama.memory()` on that node shows what to free."
            );
            return Err(ExecError { message, ..rejection() });
        }
        let Some(limit) = self.exceeded_size_limit(growth) else { return Ok(()) };
        let message = format!(
            "The graph cannot grow: this database is limited to {limit}. The statement had no effect. \
             Delete data, or ask the operator for a larger share."
        );
        Err(ExecError { message, ..rejection() })
    }

    fn may_overwrite(&self, graph: &Graph) -> bool {
        // The commands that repair a full node overwrite values in `system`.
        let Some(database) = &self.tenant.database else { return true };
        if self.full_member().is_some() {
            return false;
        }
        let memory = &self.shares.memory;
        let min = match database.percent.max(1) {
            100.. => -memory.thresholds.overwrite_allowance.cast_signed(),
            // Reserve half of the remaining capacity for the other databases.
            percent => (graph.total_bytes() * (100 - percent) / percent / 2).cast_signed(),
        };
        memory.measure_headroom() > min
    }

    fn followed_bytes(&self, bytes: usize) -> usize {
        self.shares.peers.read().other_leaders.saturating_mul(bytes).saturating_sub(FOLLOWED_BYTES_UNRESERVED)
    }

    fn rejection(&self) -> ExecError {
        self.record_rejection();
        let mut error = ExecError::shared_memory_exhausted(self.shares.memory.thresholds.limit);
        error.message.extend(self.tenant.describe_shares());
        error
    }

    fn waiters(&self) -> &MemoryWaiters {
        &self.shares.memory.waiters
    }
}
