//! The plan cache, which avoids calling Python for a query that was already compiled, possibly with other
//! literals.
//!
//! It has three levels, searched in order:
//! 1. Thread-local copies of recently used plans, decoded from the plan document. Execution updates reference
//!    counts in the plan, which would be contended if it were shared.
//! 2. Plans by exact query text. Drivers that use parameters repeat the same text.
//! 3. Plans by query text with literals stripped (`strip.rs`), so that `{id: 1}` and `{id: 2}` share a plan.
//!
//! A key (`key.rs`) contains everything that a plan depends on. Errors are not cached; they come from the
//! original text so that their positions are correct.

mod generations;
mod key;
mod notifications;
mod strip;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use rustc_hash::FxBuildHasher;
use samyama_base::shards::ShardedCounter;
use samyama_exec::expression::value_bytes;
use samyama_exec::{Notification, Parameters, Plan, TextPart};
use samyama_graph::{Graph, Map, Value};
use samyama_replica::engine::CachedPlan;
use tokio::sync::OnceCell;

use self::generations::Generations;
use self::key::{Environment, PlanKey};
use self::strip::Template;
use super::catalog;
use super::frontend::{CompileError, CompileRequest};
use super::memory::{CompileMemory, reserve};
use super::planner::Planner;
use crate::limits::{
    PLAN_BYTES_FREE, PLAN_BYTES_PER_BYTE, THREAD_PLAN_KEY_BYTES_MAX, THREAD_PLAN_LOOKUPS_MAX,
    THREAD_PLANS_MAX,
};
use crate::shares::memory::TenantMemory;

/// A plan plus the data specific to one query text, bundled so that an execution clones a single `Arc`.
#[derive(Clone)]
pub struct Prepared {
    pub plan: Arc<Plan>,
    /// The document from which the plan was decoded.
    document: Arc<[u8]>,
    pub fields: Arc<[Arc<str>]>,
    /// The values of the literals that were stripped from the text.
    pub literals: Arc<[Value]>,
    /// The plan's warnings, with their positions in this text.
    pub notifications: Arc<[Notification]>,
    pub source: PlanSource,
    /// The approximate retained size.
    pub memory_bytes: usize,
    /// Whether the last run took too long for a serving thread. The next one then begins on the pool.
    pub was_long: Arc<AtomicBool>,
}

impl Prepared {
    /// Returns the parameters of a client together with the literals of the text.
    pub fn bind(&self, named: &Arc<Map>) -> Parameters {
        Parameters { named: Arc::clone(named), literals: self.literals.to_vec() }
    }

    /// Returns this plan without the warnings that no longer apply to the graph.
    fn for_graph(self: Arc<Self>, graph: &Graph) -> Arc<Self> {
        if self.notifications.is_empty() {
            return self;
        }
        let notifications = notifications::applicable(&self.notifications, graph);
        if Arc::ptr_eq(&notifications, &self.notifications) {
            return self;
        }
        Arc::new(Self { notifications, ..(*self).clone() })
    }

    /// Returns this plan with other values of the literals.
    pub fn with_literals(&self, literals: Vec<Value>) -> Self {
        Self { literals: literals.into(), ..self.clone() }
    }

    /// Returns a deep copy for one thread, which shares no reference counts with other threads.
    fn deep_copy(&self) -> Self {
        let plan = Plan::decode(&self.document).map_or_else(|_| Arc::clone(&self.plan), Arc::new);
        Self { plan, fields: self.fields.iter().map(Arc::clone).collect(), ..self.clone() }
    }
}

/// A plan and its warning positions, shared by all queries with the same template.
#[derive(Clone)]
struct SharedPlan {
    plan: Arc<Plan>,
    document: Arc<[u8]>,
    positions: Arc<[notifications::NotificationPosition]>,
    was_long: Arc<AtomicBool>,
}

/// Whether a plan came from the cache or the compiler.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlanSource {
    Cached,
    Compiled,
}

/// Counters for `/metrics`.
#[derive(Default)]
pub struct PlanCacheMetrics {
    pub hits_raw: ShardedCounter,
    pub hits_stripped: AtomicU64,
    pub misses: AtomicU64,
    pub compilations: AtomicU64,
    pub compile_errors: AtomicU64,
    pub compile_us: AtomicU64,
}

/// The number of plan caches that this process has created.
static CACHES: AtomicU64 = AtomicU64::new(0);

type TextKey = PlanKey<Arc<str>>;

impl TextKey {
    fn memory_bytes(&self) -> usize {
        self.environment.memory_bytes() + self.query.len()
    }
}

/// A query and the user whose share limits its compilation, so that other users never receive that user's
/// quota error.
type CompilationKey = (TextKey, Option<Arc<str>>);

/// A thread's recently used plans, checked before the shared cache without locks or contended counters. Keys
/// include the cache id, so it can serve several databases.
#[derive(Default)]
struct ThreadPlans {
    /// The number of lookups so far.
    lookups: u32,
    plans: HashMap<TextKey, Arc<Prepared>, FxBuildHasher>,
}

thread_local! {
    static THREAD_PLANS: RefCell<ThreadPlans> = RefCell::default();
}

/// A compilation in progress, shared by concurrent requests for the same query.
type Compilation = Arc<OnceCell<Result<Arc<Prepared>, CompileError>>>;

/// Removes a query from `in_flight` on drop, even if the request is cancelled.
struct InFlightGuard<'a> {
    cache: &'a PlanCache,
    key: &'a CompilationKey,
}

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        self.cache.in_flight.lock().remove(self.key);
    }
}

/// The plan cache of one database.
pub struct PlanCache {
    planner: Planner,
    /// The database name if it is composite, otherwise empty.
    composite: Box<str>,
    /// Plans by exact query text.
    raw: Mutex<Generations<TextKey, Arc<Prepared>>>,
    /// Plans by query template.
    stripped: Mutex<Generations<PlanKey<Template>, SharedPlan>>,
    in_flight: Mutex<HashMap<CompilationKey, Compilation>>,
    /// The process-wide id of this cache.
    id: u64,
    /// The declarations of all procedures, encoded for the front end.
    procedures: Mutex<Arc<[u8]>>,
    /// Incremented to invalidate all plans, as when `procedures` is replaced.
    procedures_epoch: AtomicU64,
    pub metrics: PlanCacheMetrics,
}

impl PlanCache {
    pub fn new(planner: Planner, bytes_max: usize, composite: &str) -> Self {
        Self {
            planner,
            composite: composite.into(),
            raw: Mutex::new(Generations::new(bytes_max / 2)),
            stripped: Mutex::new(Generations::new(bytes_max / 2)),
            in_flight: Mutex::default(),
            id: CACHES.fetch_add(1, Ordering::Relaxed),
            procedures: Mutex::new(Arc::from([])),
            procedures_epoch: AtomicU64::new(0),
            metrics: PlanCacheMetrics::default(),
        }
    }

    /// Replaces the procedure declarations and invalidates existing plans.
    pub fn define_procedures(&self, document: Arc<[u8]>) {
        *self.procedures.lock() = document;
        self.invalidate();
    }

    pub fn invalidate(&self) {
        self.procedures_epoch.fetch_add(1, Ordering::Release);
    }

    /// Returns the cached plan for this exact query text, if any.
    pub fn cached(&self, text: &Arc<str>, parameters: &Map, graph: &Graph) -> Option<Arc<Prepared>> {
        let key = self.key(text, parameters, graph);
        THREAD_PLANS.with_borrow_mut(|local| self.local(local, key)).map(|prepared| prepared.for_graph(graph))
    }

    /// Returns the thread-local copy of a plan, creating it from the shared plan if needed.
    fn local(&self, local: &mut ThreadPlans, key: TextKey) -> Option<Arc<Prepared>> {
        local.lookups += 1;
        if local.lookups >= THREAD_PLAN_LOOKUPS_MAX {
            *local = ThreadPlans::default();
        }
        if let Some(prepared) = local.plans.get(&key) {
            self.metrics.hits_raw.add(1);
            return Some(Arc::clone(prepared));
        }
        let shared = self.raw.lock().get(&key)?;
        self.metrics.hits_raw.add(1);
        // If a copy does not fit, use the shared plan. Decoding it on every execution would cost more than it
        // saves.
        if key.memory_bytes() > THREAD_PLAN_KEY_BYTES_MAX
            || shared.memory_bytes > PLAN_BYTES_FREE
            || local.plans.len() >= THREAD_PLANS_MAX
        {
            return Some(shared);
        }
        let prepared = Arc::new(shared.deep_copy());
        local.plans.insert(key, Arc::clone(&prepared));
        Some(prepared)
    }

    /// Returns the plan of a query on this graph, and compiles it if necessary, within the shares of `tenant`.
    pub async fn prepare(
        &self,
        text: &Arc<str>,
        parameters: &Map,
        graph: &Graph,
        tenant: Option<&Arc<TenantMemory>>,
    ) -> Result<Arc<Prepared>, CompileError> {
        let key = self.key(text, parameters, graph);
        if let Some(prepared) = self.raw.lock().get(&key) {
            self.metrics.hits_raw.add(1);
            return Ok(prepared.for_graph(graph));
        }
        let stripped = reserve(tenant, strip::memory_bytes(text)).map(|_reserved| strip::strip(text))?;
        let stripped_key = PlanKey { environment: key.environment.clone(), query: stripped.template.clone() };
        if let Some(shared) = self.stripped.lock().get(&stripped_key) {
            self.metrics.hits_stripped.fetch_add(1, Ordering::Relaxed);
            let prepared = Arc::new(assemble(&shared, text, &stripped, PlanSource::Cached));
            self.cache_raw(key, &prepared);
            return Ok(prepared.for_graph(graph));
        }
        self.metrics.misses.fetch_add(1, Ordering::Relaxed);
        let bytes = CompileMemory::estimate(text, &stripped.tokens, &key.environment.parameter_types);
        let compiling = self.compile_once(key, stripped_key, graph, stripped, tenant);
        let Some(tenant) = tenant else { return compiling.await };
        let _slot = tenant.acquire_planner().await;
        let _reserved = reserve(Some(tenant), bytes)?;
        compiling.await
    }

    /// Compiles a query, or joins a compilation of it that is in progress.
    async fn compile_once(
        &self,
        key: TextKey,
        stripped_key: PlanKey<Template>,
        graph: &Graph,
        stripped: strip::Stripped,
        tenant: Option<&Arc<TenantMemory>>,
    ) -> Result<Arc<Prepared>, CompileError> {
        let compilation_key = (key.clone(), tenant.and_then(|tenant| tenant.limited_user()).cloned());
        let compilation = Arc::clone(self.in_flight.lock().entry(compilation_key.clone()).or_default());
        let _in_flight = InFlightGuard { cache: self, key: &compilation_key };
        let result = compilation
            .get_or_init(|| async {
                let (plan, document) = self.compile(&key, &stripped, graph, tenant).await?;
                let positions = notifications::positions(plan.notifications(), &stripped.tokens);
                let bytes = document.len() * PLAN_BYTES_PER_BYTE;
                let shared = SharedPlan { plan, document, positions, was_long: Arc::default() };
                let prepared = Arc::new(assemble(&shared, &key.query, &stripped, PlanSource::Compiled));
                if shared.plan.cacheable() {
                    if shared.plan.fits_other_literals() {
                        let bytes = bytes + key.memory_bytes() + size_of_val(&*stripped.template.literals);
                        self.stripped.lock().insert(stripped_key, shared, bytes);
                    }
                    self.cache_raw(key.clone(), &prepared);
                }
                Ok(prepared)
            })
            .await
            .clone();
        result.map(|prepared| prepared.for_graph(graph))
    }

    async fn compile(
        &self,
        PlanKey { environment, query: text }: &TextKey,
        stripped: &strip::Stripped,
        graph: &Graph,
        tenant: Option<&Arc<TenantMemory>>,
    ) -> Result<(Arc<Plan>, Arc<[u8]>), CompileError> {
        let started = std::time::Instant::now();
        let procedures = Arc::clone(&self.procedures.lock());
        let catalog = catalog::for_query(graph, text, &self.composite);
        let _reserved = reserve(tenant, catalog.memory_bytes())?;
        let catalog = catalog.encode().map_err(|error| CompileError::internal(error.to_string()))?;
        let request = CompileRequest {
            text: Arc::clone(text),
            user: tenant.and_then(|tenant| tenant.limited_user()).cloned(),
            literals: stripped.spans.clone(),
            parameter_types: environment.parameter_types.clone(),
            catalog: catalog.into(),
            procedures,
            memory: CompileMemory::new(
                tenant,
                CompileMemory::estimate(text, &stripped.tokens, &environment.parameter_types),
            ),
        };
        self.metrics.compilations.fetch_add(1, Ordering::Relaxed);
        let compiled = self.planner.compile(request).await;
        self.metrics.compile_us.fetch_add(started.elapsed().as_micros() as u64, Ordering::Relaxed);
        if compiled.is_err() {
            self.metrics.compile_errors.fetch_add(1, Ordering::Relaxed);
        }
        compiled.map(|compiled| (compiled.plan, compiled.document))
    }

    fn cache_raw(&self, key: TextKey, prepared: &Prepared) {
        let bytes = key.memory_bytes() + prepared.memory_bytes;
        let prepared = Prepared { source: PlanSource::Cached, ..prepared.clone() };
        self.raw.lock().insert(key, Arc::new(prepared), bytes);
    }

    pub fn bytes(&self) -> usize {
        self.raw.lock().bytes() + self.stripped.lock().bytes()
    }

    pub fn entries(&self) -> usize {
        self.raw.lock().len() + self.stripped.lock().len()
    }

    pub fn evictions(&self) -> u64 {
        self.raw.lock().evicted + self.stripped.lock().evicted
    }

    fn key(&self, text: &Arc<str>, parameters: &Map, graph: &Graph) -> TextKey {
        let procedures_epoch = self.procedures_epoch.load(Ordering::Acquire);
        PlanKey {
            environment: Environment::new(self.id, procedures_epoch, graph, parameters),
            query: Arc::clone(text),
        }
    }
}

/// Combines a shared plan with the query-specific data.
fn assemble(shared: &SharedPlan, text: &str, stripped: &strip::Stripped, source: PlanSource) -> Prepared {
    let (plan, document) = (Arc::clone(&shared.plan), Arc::clone(&shared.document));
    let notifications =
        notifications::reposition(plan.notifications(), &shared.positions, text, &stripped.tokens);
    let fields: Arc<[Arc<str>]> =
        plan.columns().iter().map(|parts| column_name(parts, text, stripped)).collect();
    let query_bytes = stripped.values.iter().map(value_bytes).chain(fields.iter().map(|name| name.len()));
    Prepared {
        memory_bytes: size_of::<Prepared>()
            + document.len() * PLAN_BYTES_PER_BYTE
            + query_bytes.sum::<usize>(),
        plan,
        document,
        fields,
        literals: stripped.values.clone().into(),
        notifications,
        source,
        was_long: Arc::clone(&shared.was_long),
    }
}

/// Returns the name of a column: the text of its expression, with the literals of this query.
fn column_name(parts: &[TextPart], text: &str, stripped: &strip::Stripped) -> Arc<str> {
    if let [TextPart::Text(name)] = parts {
        return Arc::clone(name);
    }
    let mut name = String::new();
    for part in parts {
        match part {
            TextPart::Text(text) => name.push_str(text),
            TextPart::Literal(i) => {
                name.push_str(
                    stripped
                        .byte_spans
                        .get(*i)
                        .and_then(|(start, end)| text.get(*start..*end))
                        .unwrap_or_default(),
                );
            }
        }
    }
    name.into()
}

impl CachedPlan for Prepared {
    fn plan(&self) -> &Plan {
        &self.plan
    }

    fn was_long(&self) -> &AtomicBool {
        &self.was_long
    }
}
