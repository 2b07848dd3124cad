//! Per-session memory accounting.
//!
//! Shares apply to the memory below the graph growth threshold, so that one tenant cannot block the others'
//! writes.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use samyama_api::OutputMemory;
use samyama_exec::{ExecError, Growth, MemoryWaiters, Reservation, SharedMemory};
use samyama_graph::Graph;

use super::Shares;
use super::isolation::ClientClass;
use super::quota::Permit;
use super::tenant::Tenant;

/// Session usage is rounded down to a multiple of this, so that small statements avoid a contended counter.
const STEP_BYTES: usize = 64 << 10;
/// A compilation that needs no more than this reserves nothing. Only a few run at a time.
const COMPILE_BYTES_FREE: usize = 1 << 20;
/// An administrator may hold this much beyond the limit, to inspect and repair a full node.
const ADMINISTRATOR_RESERVE_BYTES: u64 = 8 << 20;
/// Extra headroom that a large graph must leave for writing its snapshots.
const SNAPSHOT_MARGIN_BYTES: u64 = 32 << 20;
/// The percentage of the limit by which small graphs may exceed the growth threshold.
const SMALL_GRAPHS_PERCENT: u64 = 6;
/// The same allowance for overwrites in a database without a share.
const OVERWRITES_PERCENT: u64 = 2;
/// Shares apply to at least this percentage of the limit, so that a tenant can still read and delete when the
/// graphs are full.
const AVAILABLE_PERCENT_MIN: u64 = 5;

/// The memory of one session on one database.
pub struct TenantMemory {
    shares: Arc<Shares>,
    tenant: Arc<Tenant>,
    /// The sum of all [`Charge`]s.
    charged: Mutex<usize>,
}

/// Memory that a session keeps between requests, such as parameters, rows and uncommitted changes. It is in
/// use already, and the node measures it, so it only counts towards the shares. Released on drop.
pub struct Charge {
    memory: Arc<TenantMemory>,
    bytes: usize,
}

/// Accounts for unsent rows until dropped.
pub struct UnsentGuard {
    _reservation: Reservation,
    shares: Arc<Shares>,
    bytes: usize,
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
        Arc::new(Self { shares: Arc::clone(shares), tenant: Arc::clone(tenant), charged: Mutex::new(0) })
    }

    /// # Errors
    /// The tenant would hold more than its share.
    pub fn charge(self: &Arc<Self>, bytes: usize) -> Result<Charge, ExecError> {
        self.try_charge(bytes).ok_or_else(|| self.rejection())
    }

    /// Like [`TenantMemory::charge`], for optional memory.
    pub fn try_charge(self: &Arc<Self>, bytes: usize) -> Option<Charge> {
        let (charge, has_grown) = self.add_charge(bytes);
        (!has_grown || self.add_usage(0)).then_some(charge)
    }

    /// Charges unconditionally, for the result of a committed write.
    pub fn force_charge(self: &Arc<Self>, bytes: usize) -> Charge {
        self.add_charge(bytes).0
    }

    /// # Errors
    /// No memory is left for these rows.
    pub fn unsent(self: &Arc<Self>, bytes: usize) -> Result<UnsentGuard, ExecError> {
        let _reservation = self.reserve(bytes)?;
        self.shares.unsent_bytes.fetch_add(bytes, Ordering::Relaxed);
        Ok(UnsentGuard { _reservation, shares: Arc::clone(&self.shares), bytes })
    }

    /// Returns the user if a share limits it.
    pub fn limited_user(&self) -> Option<&Arc<str>> {
        Some(&self.tenant.user.as_ref().filter(|_| !self.tenant.is_administrator)?.name)
    }

    /// Acquires a planner slot for the tenant and reserves compilation memory.
    ///
    /// # Errors
    /// There is not enough memory for a long query. Short queries always succeed, so that a full node can be
    /// repaired.
    pub async fn reserve_compilation(
        self: &Arc<Self>,
        bytes: usize,
    ) -> Result<(Option<Permit>, Option<Reservation>), ExecError> {
        let permit = match self.limited_user() {
            Some(_) => Some(self.shares.compilations.acquire(&self.tenant).await),
            None => None,
        };
        Ok((permit, self.reserve_if_large(bytes)?))
    }

    /// Reserves further memory for a compilation, as [`TenantMemory::reserve_compilation`] does.
    pub fn reserve_if_large(self: &Arc<Self>, bytes: usize) -> Result<Option<Reservation>, ExecError> {
        (bytes > COMPILE_BYTES_FREE).then(|| self.reserve(bytes)).transpose()
    }

    /// # Errors
    /// The node is out of memory, or the tenant would exceed its share.
    pub fn reserve(self: &Arc<Self>, bytes: usize) -> Result<Reservation, ExecError> {
        Reservation::new(Arc::<Self>::clone(self), bytes)
    }

    /// Returns memory for encoding or copying rows.
    pub fn for_output(self: &Arc<Self>) -> OutputMemory {
        let memory = Arc::clone(self);
        OutputMemory::new(move |bytes| memory.reserve(bytes).ok())
    }

    /// Also returns whether the usage of the tenant has grown.
    fn add_charge(self: &Arc<Self>, bytes: usize) -> (Charge, bool) {
        let mut charged = self.charged.lock();
        let extra = round_down(*charged + bytes) - round_down(*charged);
        *charged += bytes;
        if extra > 0 {
            self.shares.memory_usage.lock().add(&self.tenant, extra);
        }
        (Charge { memory: Arc::clone(self), bytes }, extra > 0)
    }

    /// Adds to the usage of the tenant. Returns false, and adds nothing, if that would be more than its share.
    fn add_usage(&self, bytes: u64) -> bool {
        let Shares { memory, memory_usage, .. } = &*self.shares;
        let (headroom, min) = (memory.measure_headroom(), memory.bytes_max / 100 * AVAILABLE_PERCENT_MIN);
        let mut usage = memory_usage.lock();
        let fits = usage.allows(&self.tenant, bytes, |used| used.saturating_add_signed(headroom).max(min));
        if fits {
            usage.add(&self.tenant, bytes);
        }
        fits
    }

    /// Returns how far a graph of this size may exceed the node's threshold. Only small graphs on a shared
    /// node may.
    fn allowance_for(&self, graph_bytes: u64) -> u64 {
        let has_share = self.tenant.database.as_ref().is_some_and(|database| database.percent < 100);
        if has_share {
            (self.shares.memory.bytes_max / 100 * SMALL_GRAPHS_PERCENT).saturating_sub(2 * graph_bytes)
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
            let usage = memory_usage.lock();
            usage.total - usage.get(&self.tenant)[0]
        });
        excess < other_users_bytes + self.allowance_for(graph.size_bytes() + graph.index_bytes())
            && memory.stats().used_bytes + (statement_bytes as u64) < memory.bytes_max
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
        if memory.headroom() < (memory.bytes_max / 2).cast_signed() {
            size += growth.graph.index_bytes();
        }
        let headroom = memory.headroom() - (size / 4).min(SNAPSHOT_MARGIN_BYTES).cast_signed();
        let fits =
            |used: u64| size + next <= database.share_of((size + used).saturating_add_signed(headroom));
        // Statement memory is short-lived and must not block graph growth.
        (!fits(0) && !fits(memory_usage.lock().total + self.allowance_for(size))).then(|| {
            format!(
                "{} % of the memory not used by other databases (see the `shares` settings)",
                database.percent
            )
        })
    }
}

fn round_down(bytes: usize) -> u64 {
    (bytes - bytes % STEP_BYTES) as u64
}

impl SharedMemory for TenantMemory {
    fn take(&self, bytes: usize) -> bool {
        if !self.add_usage(bytes as u64) {
            return false;
        }
        let Shares { memory, memory_usage, .. } = &*self.shares;
        if memory.take(bytes) {
            return true;
        }
        if memory_usage
            .lock()
            .administrator_usage(&self.tenant)
            .is_some_and(|used| used <= ADMINISTRATOR_RESERVE_BYTES)
        {
            memory.force_reserve(bytes);
            return true;
        }
        memory_usage.lock().remove(&self.tenant, bytes as u64);
        false
    }

    fn force_reserve(&self, bytes: usize) {
        self.shares.memory.force_reserve(bytes);
        self.shares.memory_usage.lock().add(&self.tenant, bytes as u64);
    }

    fn release(&self, bytes: usize) {
        self.shares.memory.release(bytes);
        self.shares.memory_usage.lock().remove(&self.tenant, bytes as u64);
    }

    fn check_growth(&self, growth: Growth<'_>) -> Result<(), ExecError> {
        let memory = &self.shares.memory;
        let rejection = || ExecError::growth_rejected(memory.bytes_max, growth.next_bytes);
        if !memory.may_grow(growth.statement_bytes) && !self.may_exceed_threshold(growth) {
            memory.record_growth_rejection();
            return Err(rejection());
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
        let memory = &self.shares.memory;
        let min = match database.percent.max(1) {
            100.. => -(memory.bytes_max / 100 * OVERWRITES_PERCENT).cast_signed(),
            // Reserve half of the remaining capacity for the other databases.
            percent => {
                ((graph.size_bytes() + graph.index_bytes()) * (100 - percent) / percent / 2).cast_signed()
            }
        };
        memory.measure_headroom() > min
    }

    fn rejection(&self) -> ExecError {
        self.shares.memory.record_rejection();
        let mut error = ExecError::shared_memory_exhausted(self.shares.memory.bytes_max);
        error.message.extend(self.tenant.describe_shares());
        error
    }

    fn waiters(&self) -> &MemoryWaiters {
        &self.shares.memory.waiters
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let TenantMemory { shares, tenant, charged } = &*self.memory;
        let mut charged = charged.lock();
        let released = round_down(*charged) - round_down(*charged - self.bytes);
        *charged -= self.bytes;
        if released > 0 {
            shares.memory_usage.lock().remove(tenant, released);
        }
    }
}

impl Drop for UnsentGuard {
    fn drop(&mut self) {
        self.shares.unsent_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}
