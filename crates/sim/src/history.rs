//! Records client requests and responses, and checks that they are consistent with a serial execution:
//!
//! - Every write has its own serial number. If it was acknowledged, it is in the graph exactly once. If
//!   it definitely failed, it never is. If its outcome is unknown, both are correct.
//! - Every increment of a counter gets a different number.
//! - Transfers neither create nor destroy money.
//! - Registers, which clients read and write, are linearizable, per key ([`crate::linearizability`]).
//! - The log index that comes with a response is never lower than one that any client had seen before the
//!   request was sent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_raft::LogIndex;

use crate::executor;
use crate::linearizability::{self, Operation, RegisterCall};
use crate::world::World;

/// The outcome of a write, as seen by its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientOutcome {
    Committed,
    /// It definitely did not take effect, and never will.
    Aborted,
    Unknown,
}

/// A request that a client has sent.
#[derive(Clone, Copy, Debug)]
pub struct RequestStart {
    /// The time of the request, in nanoseconds.
    at: u64,
    /// The highest log index that any client had seen by then.
    index_seen: LogIndex,
}

/// The content of the graph at the end of a run.
#[derive(Debug, Default)]
pub struct FinalState {
    pub serials: Vec<i64>,
    pub payments: Vec<i64>,
    pub bulk: BTreeMap<i64, u64>,
    pub aborted_rows: u64,
    pub counters: BTreeMap<String, i64>,
    pub registers: BTreeMap<String, Option<i64>>,
    pub balances: Vec<i64>,
}

/// All client requests and responses.
#[derive(Default)]
struct Records {
    /// The highest log index that any client has seen.
    index_seen: LogIndex,
    writes: BTreeMap<i64, ClientOutcome>,
    payments: BTreeMap<i64, ClientOutcome>,
    bulks: BTreeMap<i64, ClientOutcome>,
    /// The increments, by the name of the counter.
    counters: BTreeMap<String, Counter>,
    registers: BTreeMap<String, Vec<Operation>>,
    /// The first response under each idempotency key: the log index at which the write was applied, and the
    /// number.
    keyed_results: BTreeMap<String, (LogIndex, Option<i64>)>,
}

#[derive(Default)]
struct Counter {
    /// The values returned by increments.
    returned: BTreeSet<i64>,
    /// The number of increments whose outcome is unknown.
    unknown: i64,
}

pub struct History {
    world: Arc<World>,
    records: Mutex<Records>,
}

fn now() -> u64 {
    executor::elapsed().as_nanos() as u64
}

impl History {
    pub fn new(world: Arc<World>) -> Arc<History> {
        Arc::new(History { world, records: Mutex::default() })
    }

    pub fn begin_request(&self) -> RequestStart {
        RequestStart { at: now(), index_seen: self.records.lock().index_seen }
    }

    /// Records a response that depends on this log index, and checks that the index is not too low.
    pub fn record_index(&self, invoked: RequestStart, kind: &str, index: LogIndex) {
        if index < invoked.index_seen {
            self.world.report_violation(format!(
                "a client saw index {index} in {kind}, but index {} had been seen before the request",
                invoked.index_seen
            ));
        }
        let mut records = self.records.lock();
        records.index_seen = records.index_seen.max(index);
    }

    pub fn record_write(&self, serial: i64, outcome: ClientOutcome) {
        self.records.lock().writes.insert(serial, outcome);
    }

    pub fn record_payment(&self, serial: i64, outcome: ClientOutcome) {
        self.records.lock().payments.insert(serial, outcome);
    }

    pub fn record_bulk(&self, serial: i64, outcome: ClientOutcome) {
        self.records.lock().bulks.insert(serial, outcome);
    }

    /// Records an increment, with the number returned to its client.
    pub fn record_increment(&self, name: &str, result: Result<i64, ClientOutcome>) {
        let mut records = self.records.lock();
        let counter = records.counters.entry(name.to_owned()).or_default();
        match result {
            Ok(number) => {
                if !counter.returned.insert(number) {
                    drop(records);
                    self.world.report_violation(format!(
                        "{name}: two increments both returned {number}: one is lost"
                    ));
                }
            }
            Err(ClientOutcome::Unknown) => counter.unknown += 1,
            Err(_) => {}
        }
    }

    /// Records a response under an idempotency key, and checks that it is the same as the first one.
    pub fn record_keyed_result(&self, key: &str, index: LogIndex, number: Option<i64>) {
        let now = (index, number);
        let first = *self.records.lock().keyed_results.entry(key.to_owned()).or_insert(now);
        if first != now {
            self.world.report_violation(format!(
                "key {key} has two results: (index, number) was first {first:?} and then {now:?}"
            ));
        }
    }

    /// Records an operation on a register.
    pub fn record_operation(
        &self,
        key: &str,
        invoked: RequestStart,
        call: RegisterCall,
        outcome: ClientOutcome,
    ) {
        self.world
            .trace(|| format!("client: {key} {call:?} {outcome:?}, sent at {:.6}", invoked.at as f64 / 1e9));
        if outcome == ClientOutcome::Aborted {
            return;
        }
        let end = (outcome == ClientOutcome::Committed).then(now);
        let mut records = self.records.lock();
        records.registers.entry(key.to_owned()).or_default().push(Operation { begin: invoked.at, end, call });
    }

    /// Checks that a read includes every write that was acknowledged before it started.
    pub fn check_read(&self, acknowledged: &BTreeSet<i64>, seen: &[i64]) {
        let set: BTreeSet<i64> = seen.iter().copied().collect();
        if set.len() != seen.len() {
            self.world.report_violation("a reader saw a write twice");
        }
        if let Some(missing) = acknowledged.iter().find(|serial| !set.contains(serial)) {
            self.world.report_violation(format!(
                "write {missing} was acknowledged, and a later reader did not see it"
            ));
        }
        let records = self.records.lock();
        let aborted =
            seen.iter().find(|serial| records.writes.get(serial) == Some(&ClientOutcome::Aborted)).copied();
        drop(records);
        if let Some(aborted) = aborted {
            self.world.report_violation(format!("write {aborted} definitely failed, and a reader saw it"));
        }
    }

    pub fn acknowledged(&self) -> BTreeSet<i64> {
        let records = self.records.lock();
        records
            .writes
            .iter()
            .filter(|(_, outcome)| **outcome == ClientOutcome::Committed)
            .map(|(serial, _)| *serial)
            .collect()
    }

    pub fn check_balances(&self, seen: &[i64], expected_total: i64) {
        let total: i64 = seen.iter().sum();
        if total != expected_total {
            self.world
                .report_violation(format!("the accounts total {total}, expected {expected_total}: {seen:?}"));
        }
    }

    /// Checks everything that can only be checked at the end. Returns the number of register operations whose
    /// order was checked.
    pub fn check(&self, last: &FinalState, expected_total: i64) -> usize {
        let records = self.records.lock();
        let mut violations = Vec::new();
        check_serials("write", &records.writes, &last.serials, &mut violations);
        check_serials("payment", &records.payments, &last.payments, &mut violations);
        check_bulks(&records.bulks, &last.bulk, &mut violations);
        if last.aborted_rows > 0 {
            violations.push(format!("{} rows from failed statements exist", last.aborted_rows));
        }
        for (name, counter) in &records.counters {
            counter.check(name, last.counters.get(name).copied().unwrap_or(0), &mut violations);
        }
        let mut checked = 0;
        for (key, operations) in &records.registers {
            let mut operations = operations.clone();
            let (begin, value) = (now(), last.registers.get(key).copied().flatten());
            operations.push(Operation { begin, end: Some(begin + 1), call: RegisterCall::Read(value) });
            checked += operations.len();
            if let Err(reason) = linearizability::check(&operations) {
                violations.push(format!("{key} is not linearizable: {reason}"));
            }
        }
        drop(records);
        self.check_balances(&last.balances, expected_total);
        violations.into_iter().for_each(|violation| self.world.report_violation(violation));
        checked
    }

    /// Returns the number of writes with each outcome.
    pub fn summary(&self) -> [(&'static str, u64); 3] {
        let records = self.records.lock();
        let count = |outcome| records.writes.values().filter(|other| **other == outcome).count() as u64;
        [
            ("writes acknowledged", count(ClientOutcome::Committed)),
            ("writes definitely failed", count(ClientOutcome::Aborted)),
            ("writes of unknown outcome", count(ClientOutcome::Unknown)),
        ]
    }
}

/// Returns the number of rows of a bulk write. It follows from the serial number, so that the checks know it
/// too.
pub fn bulk_rows(serial: i64) -> u64 {
    50 + serial.unsigned_abs() * 37 % 1_500
}

fn check_serials(
    kind: &str,
    outcomes: &BTreeMap<i64, ClientOutcome>,
    found: &[i64],
    violations: &mut Vec<String>,
) {
    let mut times: BTreeMap<i64, u64> = BTreeMap::new();
    found.iter().for_each(|serial| *times.entry(*serial).or_default() += 1);
    for (serial, times) in &times {
        if *times > 1 {
            violations.push(format!("{kind} {serial} exists {times} times"));
        }
        if !outcomes.contains_key(serial) {
            violations.push(format!("{kind} {serial} exists but was never written"));
        }
    }
    for (serial, outcome) in outcomes {
        let exists = times.contains_key(serial);
        if *outcome == ClientOutcome::Committed && !exists {
            violations.push(format!("{kind} {serial} was acknowledged and is lost"));
        }
        if *outcome == ClientOutcome::Aborted && exists {
            violations.push(format!("{kind} {serial} definitely failed but exists"));
        }
    }
}

fn check_bulks(
    outcomes: &BTreeMap<i64, ClientOutcome>,
    found_rows: &BTreeMap<i64, u64>,
    violations: &mut Vec<String>,
) {
    for (serial, outcome) in outcomes {
        let found = found_rows.get(serial).copied().unwrap_or(0);
        let is_complete = found == bulk_rows(*serial);
        match outcome {
            ClientOutcome::Committed if !is_complete => {
                violations.push(format!("bulk {serial} was acknowledged and has {found} rows"))
            }
            ClientOutcome::Aborted if found > 0 => {
                violations.push(format!("bulk {serial} definitely failed and has {found} rows"))
            }
            ClientOutcome::Unknown if found > 0 && !is_complete => {
                violations.push(format!("bulk {serial} is partially applied: {found}"))
            }
            _ => {}
        }
    }
}

impl Counter {
    fn check(&self, name: &str, value: i64, violations: &mut Vec<String>) {
        let done = self.returned.len() as i64;
        if value < done || value > done + self.unknown {
            violations.push(format!(
                "{name} is {value}; {done} increments were acknowledged, {} possible",
                self.unknown
            ));
        }
        if self.returned.last().is_some_and(|highest| *highest > value) {
            violations.push(format!("{name} is {value}, but a client saw {:?}", self.returned.last()));
        }
    }
}
