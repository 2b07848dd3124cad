//! Workload counters and the final report.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use serde::Serialize;

use super::Window;

/// Counters shared by the connections of one thread.
pub(super) type SharedCounters = Rc<RefCell<LoadCounters>>;

/// Per-thread counters. Except for `rows` and lost connections, they cover only the measurement window.
pub(super) struct LoadCounters {
    window: Window,
    operations: u64,
    pub rows: u64,
    errors: BTreeMap<String, u64>,
    latency_us: Histogram<u32>,
    per_second: Vec<u64>,
    connections_lost: u64,
    last_response: Option<Instant>,
    pub cpu_ns: u64,
}

#[derive(Clone, Debug, Serialize)]
pub struct Report {
    pub operations: u64,
    pub seconds: f64,
    pub per_s: f64,
    pub latency: Latency,
    /// Total rows received, including warm-up.
    pub rows: u64,
    /// Error counts by code, with separate entries for ignored requests and lost connections.
    pub errors: BTreeMap<String, u64>,
    pub connections_lost: u64,
    /// The number of operations in each second of the window.
    pub per_second: Vec<u64>,
    /// The CPU time of the generator itself.
    pub cpu_us_per_operation: f64,
}

/// Latencies in microseconds.
#[derive(Clone, Debug, Serialize)]
pub struct Latency {
    pub mean_us: f64,
    pub p50_us: u64,
    pub p90_us: u64,
    pub p99_us: u64,
    pub p999_us: u64,
    pub max_us: u64,
}

pub(super) fn shared(window: Window, duration_ms: u64) -> SharedCounters {
    Rc::new(RefCell::new(LoadCounters::new(window, duration_ms)))
}

/// Creates a histogram that covers a microsecond to a minute, with three significant digits.
fn histogram() -> Histogram<u32> {
    match Histogram::new_with_bounds(1, 60_000_000, 3) {
        Ok(histogram) => histogram,
        Err(error) => panic!("the bounds of the histogram are constants: {error:?}"),
    }
}

impl LoadCounters {
    fn is_in_window(&self, now: Instant) -> bool {
        self.window.from <= now && now < self.window.until
    }

    pub fn completed(&mut self, sent: Instant, now: Instant) {
        if !self.is_in_window(now) {
            return;
        }
        self.operations += 1;
        self.last_response = Some(now);
        let latency_us = u64::try_from((now - sent).as_micros()).unwrap_or(u64::MAX);
        self.latency_us.saturating_record(latency_us);
        let second = (now - self.window.from).as_secs() as usize;
        if let Some(count) = self.per_second.get_mut(second) {
            *count += 1;
        }
    }

    pub fn failed(&mut self, code: &str, now: Instant) {
        if self.is_in_window(now) {
            *self.errors.entry(code.to_owned()).or_default() += 1;
        }
    }

    /// Counts requests that the server ignored after an earlier failure.
    pub fn ignored(&mut self, count: u64, now: Instant) {
        if count > 0 && self.is_in_window(now) {
            *self.errors.entry("ignored after a failure".to_owned()).or_default() += count;
        }
    }

    pub fn connection_lost(&mut self, reason: &str, in_flight: u64) {
        self.connections_lost += 1;
        *self.errors.entry(format!("connection lost: {reason}")).or_default() += in_flight.max(1);
    }

    /// Takes the counters, leaving `shared` empty.
    pub fn take_from(shared: &SharedCounters) -> LoadCounters {
        let empty = LoadCounters::new(shared.borrow().window, 0);
        shared.replace(empty)
    }

    fn new(window: Window, duration_ms: u64) -> Self {
        LoadCounters {
            window,
            operations: 0,
            rows: 0,
            errors: BTreeMap::new(),
            latency_us: histogram(),
            per_second: vec![0; duration_ms.div_ceil(1000) as usize],
            connections_lost: 0,
            last_response: None,
            cpu_ns: 0,
        }
    }

    /// Merges the per-thread counters. With a request limit, the run may have ended before `duration`.
    pub fn report(per_thread: Vec<LoadCounters>, mut duration: Duration, has_request_limit: bool) -> Report {
        let elapsed = per_thread
            .iter()
            .filter_map(|counters| Some(counters.last_response? - counters.window.from))
            .max();
        if let Some(elapsed) = elapsed.filter(|_| has_request_limit) {
            duration = elapsed;
        }
        let mut latency_us = histogram();
        let mut errors = BTreeMap::new();
        let mut per_second = Vec::new();
        for counters in &per_thread {
            // Adding cannot fail, because both histograms have the same bounds.
            let _ = latency_us.add(&counters.latency_us);
            for (code, count) in &counters.errors {
                *errors.entry(code.clone()).or_default() += count;
            }
            per_second.resize(counters.per_second.len(), 0);
            for (all, count) in per_second.iter_mut().zip(&counters.per_second) {
                *all += count;
            }
        }
        let sum = |field: fn(&LoadCounters) -> u64| per_thread.iter().map(field).sum::<u64>();
        let operations = sum(|counters| counters.operations);
        let quantile = |quantile| latency_us.value_at_quantile(quantile);
        Report {
            operations,
            seconds: duration.as_secs_f64(),
            per_s: operations as f64 / duration.as_secs_f64(),
            latency: Latency {
                mean_us: latency_us.mean(),
                p50_us: quantile(0.5),
                p90_us: quantile(0.9),
                p99_us: quantile(0.99),
                p999_us: quantile(0.999),
                max_us: latency_us.max(),
            },
            rows: sum(|counters| counters.rows),
            errors,
            connections_lost: sum(|counters| counters.connections_lost),
            per_second,
            cpu_us_per_operation: sum(|counters| counters.cpu_ns) as f64 / 1000.0 / operations.max(1) as f64,
        }
    }
}

/// Returns the CPU time of the calling thread, or 0 if the kernel does not report it.
pub(super) fn thread_cpu_ns() -> u64 {
    let statistics = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    statistics.split(' ').next().and_then(|ns| ns.parse().ok()).unwrap_or(0)
}
