//! Measures operators for PROFILE, and adds the measurements to the description of the plan.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_graph::Value;

use crate::expression::Context;
use crate::expression::statement::ProfileEntry;
use crate::plan::{Operator, ProfileFields, runtime_name};
use crate::{ExecError, Plan};

impl Context<'_> {
    pub(crate) fn profile_of(&mut self, number: usize) -> &mut ProfileEntry {
        let profile = &mut self.statement.profile;
        profile.resize(profile.len().max(number + 1), ProfileEntry::default());
        &mut profile[number]
    }

    /// Profiles one operator call. `rows` extracts the row count from its result.
    pub(crate) fn measure<T>(
        &mut self,
        number: usize,
        work: impl FnOnce(&mut Self) -> Result<T, ExecError>,
        rows: impl FnOnce(&T) -> u64,
    ) -> Result<T, ExecError> {
        let (hits, started) = (self.statement.hits, Instant::now());
        let before = self.memory.run_as(Some(number));
        let result = work(self);
        self.memory.run_as(before);
        let hits = self.statement.hits - hits;
        let entry = self.profile_of(number);
        entry.hits += hits;
        entry.time += started.elapsed();
        entry.rows = entry.rows.saturating_add(result.as_ref().map_or(0, rows));
        result
    }

    /// Merges another thread's measurements.
    pub(crate) fn add_measurements(&mut self, hits: u64, profile: &[ProfileEntry]) {
        self.statement.hits += hits;
        for (number, other) in profile.iter().enumerate() {
            let entry = self.profile_of(number);
            entry.rows = entry.rows.saturating_add(other.rows);
            entry.hits += other.hits;
            entry.time += other.time;
            entry.excludes_input |= other.excludes_input;
        }
    }
}

/// Appends the exclusive measurements of each operator in the subtree to `exclusive`. Returns the total hits and
/// time.
fn exclusive_costs(
    operator: &Operator,
    measured: &[ProfileEntry],
    exclusive: &mut Vec<ProfileEntry>,
) -> (u64, Duration) {
    let number = exclusive.len();
    let entry = measured.get(number).copied().unwrap_or_default();
    exclusive.push(entry);
    let mut total = (entry.hits, entry.time);
    for (at, child) in operator.children().into_iter().enumerate() {
        let (hits, time) = exclusive_costs(child, measured, exclusive);
        if at == 0 && entry.excludes_input {
            total = (total.0 + hits, total.1 + time);
        } else {
            exclusive[number].hits = exclusive[number].hits.saturating_sub(hits);
            exclusive[number].time = exclusive[number].time.saturating_sub(time);
        }
    }
    total
}

/// Returns the plan with the rows, database hits, time and memory of each operator. The root also shows the
/// runtime, the number of threads and the peak memory of the whole execution.
pub(crate) fn describe(plan: &Plan, rows: u64, has_columns: bool, context: &Context<'_>) -> Value {
    let mut all = vec![ProfileEntry { rows, ..ProfileEntry::default() }];
    exclusive_costs(&plan.root().input, &context.statement.profile, &mut all);
    // Measured memory can depend on data that the user may not see.
    let visible_bytes = |bytes: usize| if context.graph().is_restricted() { 0 } else { bytes as u64 };
    let integer = |name: &str, value: u64| (Arc::from(name), Value::Integer(value as i64));
    plan.describe_with(&mut |number| {
        let (entry, memory) = (all[number], &context.memory);
        let time_ns = entry.time.as_nanos() as u64;
        // Drivers read these values from `entries`, cypher-shell reads them from `arguments`.
        let mut arguments = vec![
            integer("Memory", visible_bytes(memory.operator_peak_bytes(number))),
            integer("Rows", entry.rows),
            integer("DbHits", entry.hits),
            integer("Time", time_ns),
        ];
        if number == 0 {
            arguments.push(integer("GlobalMemory", visible_bytes(memory.peak_bytes())));
            arguments.push(integer("Threads", 1 + context.statement.helpers as u64));
            arguments.push(integer("SpilledBytes", context.statement.spilled_bytes));
            arguments.push((Arc::from("runtime"), runtime_name(has_columns).into()));
        }
        let entries = vec![
            integer("rows", entry.rows),
            integer("dbHits", entry.hits),
            integer("time", time_ns),
            integer("pageCacheHits", 0),
            integer("pageCacheMisses", 0),
            (Arc::from("pageCacheHitRatio"), Value::Float(0.0)),
        ];
        ProfileFields { entries, arguments }
    })
}
