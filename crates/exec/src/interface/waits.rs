//! Caches the results of a statement's blocking operations across restarts.
//!
//! A statement must not block the writer or a connection thread. Trying to do so aborts the run with
//! `BudgetExceeded`, and the statement restarts on the pool. A retry after a conflict reuses the same downloads
//! and plans.

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_graph::Map;

use super::WaitLimits;
use super::resources::CompiledText;
use super::run_state::RunState;
use crate::ExecError;

/// The number of plans that one statement keeps.
const PLANS_MAX: usize = 1_024;
/// Maximum total size of their query strings. A plan is many times larger than its query.
const PLAN_TEXTS_BYTES_MAX: usize = 64 << 10;

/// Downloaded bodies by URL, stored in anonymous files.
pub type Downloads = Mutex<BTreeMap<String, Arc<File>>>;

/// A query with the names and the types of its parameters, on which its plan depends too.
type PlanKey = (Arc<str>, Vec<(Arc<str>, &'static str)>);

/// The results of blocking operations, shared by all runs of a statement.
#[derive(Default)]
pub struct CompletedWaits {
    /// Total sleep requested by the current run.
    requested_ms: AtomicU64,
    /// Total sleep across all runs.
    slept_ms: AtomicU64,
    pub(crate) downloads: Downloads,
    plans: Mutex<BTreeMap<PlanKey, CompiledText>>,
    pub run: RunState,
}

impl CompletedWaits {
    /// Returns whether a procedure of a write has compiled an inner query.
    pub fn has_plans(&self) -> bool {
        !self.plans.lock().is_empty()
    }

    /// Starts a run, resetting the requested sleep.
    pub fn begin_run(&self) {
        self.requested_ms.store(0, Ordering::Relaxed);
    }

    /// Returns the last run's outstanding sleep, or None if it ended for another reason.
    pub fn remaining_sleep(&self) -> Option<Duration> {
        let remaining =
            self.requested_ms.load(Ordering::Relaxed).saturating_sub(self.slept_ms.load(Ordering::Relaxed));
        (remaining > 0).then(|| Duration::from_millis(remaining))
    }

    /// Returns the sleep of earlier runs that this run will skip. Until then, its clocks lag by that amount.
    pub fn sleep_credit_ns(&self) -> i128 {
        let credit_ms =
            self.slept_ms.load(Ordering::Relaxed).saturating_sub(self.requested_ms.load(Ordering::Relaxed));
        i128::from(credit_ms) * 1_000_000
    }

    pub fn add_sleep(&self, slept: Duration) {
        self.slept_ms.fetch_add(slept.as_millis() as u64, Ordering::Relaxed);
    }

    /// Sleeps for the part of `time` that earlier runs have not slept already.
    pub(crate) fn sleep(&self, time: Duration, wait_limits: &WaitLimits) -> Result<(), ExecError> {
        self.requested_ms.fetch_add(time.as_millis() as u64, Ordering::Relaxed);
        let Some(remaining) = self.remaining_sleep() else { return Ok(()) };
        wait_limits.wait(remaining)?;
        self.add_sleep(remaining);
        Ok(())
    }

    /// Returns the statement's cached plan for this query, or calls `compile`.
    pub(crate) fn plan(
        &self,
        text: &Arc<str>,
        parameters: &Arc<Map>,
        compile: impl FnOnce() -> Result<CompiledText, ExecError>,
    ) -> Result<CompiledText, ExecError> {
        let types = parameters.iter().map(|(name, value)| (Arc::clone(name), value.type_name()));
        let key = (Arc::clone(text), types.collect());
        let cached = self.plans.lock().get(&key).cloned();
        let mut compiled = cached.map_or_else(compile, Ok)?;
        // The values may be large, and are not kept.
        compiled.parameters.named = Arc::default();
        let mut plans = self.plans.lock();
        if plans.len() < PLANS_MAX
            && plans.keys().map(|(text, _)| text.len()).sum::<usize>() < PLAN_TEXTS_BYTES_MAX
        {
            plans.entry(key).or_insert_with(|| compiled.clone());
        }
        compiled.parameters.named = Arc::clone(parameters);
        Ok(compiled)
    }
}
