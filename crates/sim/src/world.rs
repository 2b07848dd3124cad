//! The shared state of a run: the random numbers, the trace, the counters and the violations.
//!
//! Each run is single-threaded, so the seed alone decides the order in which numbers are drawn. Nothing here
//! may depend on an address, a hash or the machine's clock.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use tokio::sync::oneshot;

use crate::executor;
use crate::panics;

/// Makes the random numbers of the world differ from those of the runtime, which has the same seed.
const SEED_SALT: u64 = 0x5EED_0F5A_3A9A_0001;

/// The shared state of one run.
pub struct World {
    pub seed: u64,
    random: Mutex<SmallRng>,
    /// The lines of the trace that were not taken yet. None if the run is not traced.
    trace: Option<Mutex<Vec<String>>>,
    /// Event counts by name.
    counts: Mutex<BTreeMap<&'static str, u64>>,
    violations: Mutex<Vec<String>>,
    teardowns: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
}

impl World {
    pub fn new(seed: u64, is_traced: bool) -> Arc<World> {
        Arc::new(World {
            seed,
            random: Mutex::new(SmallRng::seed_from_u64(seed ^ SEED_SALT)),
            trace: is_traced.then(Mutex::default),
            counts: Mutex::default(),
            violations: Mutex::default(),
            teardowns: Mutex::default(),
        })
    }

    /// Registers a teardown hook, to break reference cycles that would leak the run.
    pub fn on_teardown(&self, teardown: impl FnOnce() + Send + 'static) {
        self.teardowns.lock().push(Box::new(teardown));
    }

    pub fn tear_down(&self) {
        let teardowns = std::mem::take(&mut *self.teardowns.lock());
        teardowns.into_iter().for_each(|teardown| teardown());
    }

    pub fn chance(&self, probability: f64) -> bool {
        probability > 0.0 && self.random.lock().random::<f64>() < probability
    }

    /// Returns a random integer in `low..=high`.
    pub fn random_range(&self, low: u64, high: u64) -> u64 {
        self.random.lock().random_range(low..=high.max(low))
    }

    pub fn pick<'a, T>(&self, candidates: &'a [T]) -> Option<&'a T> {
        if candidates.is_empty() {
            return None;
        }
        candidates.get(self.random_range(0, candidates.len() as u64 - 1) as usize)
    }

    pub fn random_u64(&self) -> u64 {
        self.random.lock().random()
    }

    /// Returns an exponentially distributed delay, capped at twenty times the mean.
    pub fn delay(&self, mean: Duration) -> Duration {
        let uniform: f64 = self.random.lock().random();
        let nanos = mean.as_nanos() as f64 * (-(1.0 - uniform).ln()).min(20.0);
        Duration::from_nanos(nanos as u64)
    }

    /// Spawns a task that belongs to no node. A panic in it is a violation.
    pub fn spawn(self: &Arc<Self>, work: impl Future<Output = ()> + Send + 'static) -> oneshot::Receiver<()> {
        let (world, (done, finished)) = (Arc::clone(self), oneshot::channel());
        executor::spawn(Box::pin(async move {
            if let Err(payload) = AssertUnwindSafe(work).catch_unwind().await {
                world.report_violation(format!("the simulator panicked: {}", panics::describe(&*payload)));
            }
            _ = done.send(());
        }));
        finished
    }

    /// Adds a line to the trace. `line` is called only if the run is traced.
    pub fn trace(&self, line: impl FnOnce() -> String) {
        if let Some(trace) = &self.trace {
            let line = format!("{} {}", Timestamp, line());
            trace.lock().push(line);
        }
    }

    pub fn take_trace(&self) -> Vec<String> {
        self.trace.as_ref().map(|trace| std::mem::take(&mut *trace.lock())).unwrap_or_default()
    }

    pub fn count(&self, counter: &'static str) {
        self.count_many(counter, 1);
    }

    pub fn count_many(&self, counter: &'static str, times: u64) {
        *self.counts.lock().entry(counter).or_default() += times;
    }

    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        self.counts.lock().clone()
    }

    /// Reports a violation, which ends the run.
    pub fn report_violation(&self, message: impl Into<String>) {
        let message = format!("{Timestamp} {}", message.into());
        self.trace(|| format!("VIOLATION {message}"));
        self.violations.lock().push(message);
    }

    pub fn has_violations(&self) -> bool {
        !self.violations.lock().is_empty()
    }

    pub fn violations(&self) -> Vec<String> {
        self.violations.lock().clone()
    }
}

/// Formats the virtual time for traces.
pub struct Timestamp;

impl std::fmt::Display for Timestamp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let elapsed = executor::elapsed();
        write!(f, "{:>4}.{:06}", elapsed.as_secs(), elapsed.subsec_micros())
    }
}
