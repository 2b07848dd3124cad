//! Records client requests and responses, and checks that they are consistent with a serial execution:
//!
//! - Every write has its own serial number. If it was acknowledged, it is in the graph exactly once. If
//!   it definitely failed, it never is. If its outcome is unknown, both are correct.
//! - Every increment of a counter gets a different number.
//! - Transfers neither create nor destroy money.
//! - Registers, which clients read and write, are linearizable, each key by itself
//!   ([`crate::linearizability`]).
//! - The log index that comes with a response is never lower than one that any client had seen before the
//!   request was sent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use openraft_rt_sim::SimInstant;
use parking_lot::Mutex;
use samyama_raft::LogIndex;

use crate::linearizability::{self, Operation, RegisterCall};
use crate::world::World;

/// The outcome of a write, as seen by its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientOutcome {
    Done,
    /// It definitely did not take effect, and never will.
    Never,
    Unknown,
}

/// A request that a client has sent.
#[derive(Clone, Copy, Debug)]
pub struct RequestStart {
    /// The time of the request, in nanoseconds.
    at: u64,
    /// The highest log index that any client had seen by then.
    floor: LogIndex,
}

/// The content of the graph at the end of a run.
#[derive(Debug, Default)]
pub struct FinalState {
    pub serials: Vec<i64>,
    pub paid: Vec<i64>,
    pub bulk: BTreeMap<i64, u64>,
    pub junk: u64,
    pub counters: BTreeMap<String, i64>,
    pub registers: BTreeMap<String, Option<i64>>,
    pub balances: Vec<i64>,
}

/// All client requests and responses.
#[derive(Default)]
struct Records {
    /// The highest log index that any client has seen.
    floor: LogIndex,
    writes: BTreeMap<i64, ClientOutcome>,
    payments: BTreeMap<i64, ClientOutcome>,
    bulks: BTreeMap<i64, ClientOutcome>,
    /// The increments, by the name of the counter.
    counters: BTreeMap<String, Counter>,
    registers: BTreeMap<String, Vec<Operation>>,
    /// The first response under each idempotency key: the log index at which the write was applied, and the
    /// number.
    decided: BTreeMap<String, (LogIndex, Option<i64>)>,
}

#[derive(Default)]
struct Counter {
    /// The values returned by increments.
    given: BTreeSet<i64>,
    /// The number of increments whose outcome is unknown.
    unknown: i64,
}

pub struct History {
    world: Arc<World>,
    records: Mutex<Records>,
}

fn now() -> u64 {
    SimInstant::try_now().map(SimInstant::elapsed_since_start).unwrap_or_default().as_nanos() as u64
}

impl History {
    pub fn new(world: Arc<World>) -> Arc<History> {
        Arc::new(History { world, records: Mutex::default() })
    }

    pub fn ask(&self) -> RequestStart {
        RequestStart { at: now(), floor: self.records.lock().floor }
    }

    /// Records a response that depends on this log index, and checks that the index is not too low.
    pub fn record_index(&self, asked: RequestStart, what: &str, index: LogIndex) {
        if index < asked.floor {
            self.world.find(format!(
                "a client saw index {index} in {what}, but index {} had been seen before the request",
                asked.floor
            ));
        }
        let mut records = self.records.lock();
        records.floor = records.floor.max(index);
    }

    pub fn record_write(&self, serial: i64, outcome: ClientOutcome) {
        self.records.lock().writes.insert(serial, outcome);
    }

    pub fn paid(&self, serial: i64, outcome: ClientOutcome) {
        self.records.lock().payments.insert(serial, outcome);
    }

    pub fn record_bulk(&self, serial: i64, outcome: ClientOutcome) {
        self.records.lock().bulks.insert(serial, outcome);
    }

    /// Records an increment, with the number returned to its client.
    pub fn record_increment(&self, name: &str, record_index: Result<i64, ClientOutcome>) {
        let mut records = self.records.lock();
        let counter = records.counters.entry(name.to_owned()).or_default();
        match record_index {
            Ok(number) => {
                if !counter.given.insert(number) {
                    drop(records);
                    self.world.find(format!("{name}: two increments both returned {number}: one is lost"));
                }
            }
            Err(ClientOutcome::Unknown) => counter.unknown += 1,
            Err(_) => {}
        }
    }

    /// Records a response under an idempotency key, and checks that it is the same as the first one.
    pub fn decided(&self, key: &str, index: LogIndex, number: Option<i64>) {
        let now = (index, number);
        let first = *self.records.lock().decided.entry(key.to_owned()).or_insert(now);
        if first != now {
            self.world.find(format!(
                "key {key} decided twice: (index, number) was first {first:?} and then {now:?}"
            ));
        }
    }

    /// Records an operation on a register.
    pub fn record_operation(
        &self,
        key: &str,
        asked: RequestStart,
        call: RegisterCall,
        outcome: ClientOutcome,
    ) {
        if outcome == ClientOutcome::Never {
            return;
        }
        let end = (outcome == ClientOutcome::Done).then(now);
        let mut records = self.records.lock();
        records.registers.entry(key.to_owned()).or_default().push(Operation { begin: asked.at, end, call });
    }

    /// Checks the serial numbers that a reader has seen. Everything that had been acknowledged when it asked
    /// must be among them.
    pub fn check_read(&self, acknowledged: &BTreeSet<i64>, seen: &[i64]) {
        let set: BTreeSet<i64> = seen.iter().copied().collect();
        if set.len() != seen.len() {
            self.world.find("a reader saw a write twice");
        }
        if let Some(missing) = acknowledged.iter().find(|serial| !set.contains(serial)) {
            self.world.find(format!("write {missing} was acknowledged, and a later reader did not see it"));
        }
        let records = self.records.lock();
        let never =
            seen.iter().find(|serial| records.writes.get(serial) == Some(&ClientOutcome::Never)).copied();
        drop(records);
        if let Some(never) = never {
            self.world.find(format!("write {never} certainly failed, and a reader saw it"));
        }
    }

    pub fn acknowledged(&self) -> BTreeSet<i64> {
        let records = self.records.lock();
        records
            .writes
            .iter()
            .filter(|(_, outcome)| **outcome == ClientOutcome::Done)
            .map(|(serial, _)| *serial)
            .collect()
    }

    pub fn balances(&self, seen: &[i64], expected_total: i64) {
        let total: i64 = seen.iter().sum();
        if total != expected_total {
            self.world.find(format!("accounts hold {total}, and {expected_total} was put in: {seen:?}"));
        }
    }

    /// Checks everything that can only be checked at the end. Returns the number of register operations whose
    /// order was checked.
    pub fn check(&self, last: &FinalState, expected_total: i64) -> usize {
        let records = self.records.lock();
        let mut problems = Vec::new();
        check_serials("write", &records.writes, &last.serials, &mut problems);
        check_serials("payment", &records.payments, &last.paid, &mut problems);
        check_bulks(&records.bulks, &last.bulk, &mut problems);
        if last.junk > 0 {
            problems.push(format!("{} rows from failed statements exist", last.junk));
        }
        for (name, counter) in &records.counters {
            counter.check(name, last.counters.get(name).copied().unwrap_or(0), &mut problems);
        }
        let mut checked = 0;
        for (key, operations) in &records.registers {
            let mut operations = operations.clone();
            let (begin, value) = (now(), last.registers.get(key).copied().flatten());
            operations.push(Operation { begin, end: Some(begin + 1), call: RegisterCall::Read(value) });
            checked += operations.len();
            if let Err(why) = linearizability::check(&operations) {
                problems.push(format!("{key} is not linearizable: {why}"));
            }
        }
        drop(records);
        self.balances(&last.balances, expected_total);
        problems.into_iter().for_each(|problem| self.world.find(problem));
        checked
    }

    /// Returns the number of writes with each outcome.
    pub fn summary(&self) -> [(&'static str, u64); 3] {
        let records = self.records.lock();
        let of = |outcome| records.writes.values().filter(|other| **other == outcome).count() as u64;
        [
            ("writes acknowledged", of(ClientOutcome::Done)),
            ("writes certainly failed", of(ClientOutcome::Never)),
            ("writes of unknown outcome", of(ClientOutcome::Unknown)),
        ]
    }
}

/// Returns the number of rows of a bulk write. It follows from the serial number, so that the checks know it
/// too.
pub fn bulk_rows(serial: i64) -> u64 {
    50 + serial.unsigned_abs() * 37 % 1_500
}

fn check_serials(
    what: &str,
    record_index: &BTreeMap<i64, ClientOutcome>,
    found: &[i64],
    problems: &mut Vec<String>,
) {
    let mut times: BTreeMap<i64, u64> = BTreeMap::new();
    found.iter().for_each(|serial| *times.entry(*serial).or_default() += 1);
    for (serial, times) in &times {
        if *times > 1 {
            problems.push(format!("{what} {serial} exists {times} times"));
        }
        if !record_index.contains_key(serial) {
            problems.push(format!("{what} {serial} exists but was never written"));
        }
    }
    for (serial, outcome) in record_index {
        let is_there = times.contains_key(serial);
        if *outcome == ClientOutcome::Done && !is_there {
            problems.push(format!("{what} {serial} was acknowledged and is lost"));
        }
        if *outcome == ClientOutcome::Never && is_there {
            problems.push(format!("{what} {serial} certainly failed but exists"));
        }
    }
}

fn check_bulks(
    record_index: &BTreeMap<i64, ClientOutcome>,
    found_rows: &BTreeMap<i64, u64>,
    problems: &mut Vec<String>,
) {
    for (serial, outcome) in record_index {
        let found = found_rows.get(serial).copied().unwrap_or(0);
        let is_whole = found == bulk_rows(*serial);
        match outcome {
            ClientOutcome::Done if !is_whole => {
                problems.push(format!("bulk {serial} was acknowledged and has {found} rows"))
            }
            ClientOutcome::Never if found > 0 => {
                problems.push(format!("bulk {serial} certainly failed and has {found} rows"))
            }
            ClientOutcome::Unknown if found > 0 && !is_whole => {
                problems.push(format!("bulk {serial} is partially applied: {found}"))
            }
            _ => {}
        }
    }
}

impl Counter {
    fn check(&self, name: &str, value: i64, problems: &mut Vec<String>) {
        let done = self.given.len() as i64;
        if value < done || value > done + self.unknown {
            problems
                .push(format!("{name} is {value}; {done} increments are certain, {} possible", self.unknown));
        }
        if self.given.last().is_some_and(|highest| *highest > value) {
            problems.push(format!("{name} is {value}, but a client saw {:?}", self.given.last()));
        }
    }
}
