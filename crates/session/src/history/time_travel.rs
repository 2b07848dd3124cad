//! Reconstructs historical graphs. Readers of the same point in time share one graph, charged to the reader
//! that built it.

use std::sync::Arc;
use std::time::Duration;

use samyama_api::{codes, gql};
use samyama_base::allocator::{balance_bytes, untracked};
use samyama_base::clock::{CLOCK_SKEW_US_MAX, microseconds, now_ns};
use samyama_exec::expression::functions::to_text;
use samyama_exec::{ExecError, WaitLimits};
use samyama_graph::{Effect, Graph, View};
use samyama_memory::{Consumer, Reservation};
use samyama_raft::ClockCorrection;
use samyama_replica::history::anomalies::ClockStep;
use samyama_replica::history::segment::Position;
use samyama_replica::history::time_travel::{TimeTravelError, graph_after};
use samyama_replica::history::{History, Io};

use super::request::PointInTime;
use super::time_value;
use crate::database::Database;
use crate::database::historical_graphs::HistoricalGraph;
use crate::database::view_age::ViewAge;
use crate::node::resources::SessionState;
use crate::shares::memory::TenantMemory;

/// How often to check for cancellation while another reader builds the graph.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The limits on time and memory are checked after this many effects, or this many bytes.
const STEP: (u32, isize) = (256, 256 << 10);

/// Returns whether this node is certain to have applied every transaction up to a point in time.
pub fn is_applied(database: &Database, point_in_time: PointInTime) -> bool {
    let last = database.published().view.transaction_number();
    match point_in_time {
        PointInTime::Transaction(number) => number <= last,
        PointInTime::Time(time_us) => {
            matches!(database.replica.history.position(last, Io::Forbidden), Ok(Some(last)) if time_us <= last.commit_us)
        }
    }
}

/// Returns the last transaction at a point in time. `current` is the reader's view.
pub fn resolve_transaction(
    session: &SessionState,
    point_in_time: PointInTime,
    current: &Graph,
    io: Io,
) -> Result<u64, ExecError> {
    let (SessionState { node_context, database, .. }, last) = (session, current.transaction_number());
    match point_in_time {
        PointInTime::Transaction(number) if number <= last => Ok(number),
        PointInTime::Transaction(number) => {
            Err(invalid(format!("There is no transaction {number}: the last one is {last}.")))
        }
        PointInTime::Time(time_us) if time_us > microseconds(now_ns()) + CLOCK_SKEW_US_MAX => {
            Err(invalid(format!("{} is in the future.", format_time(time_us))))
        }
        PointInTime::Time(time_us) => {
            let created_us = node_context
                .catalog()
                .databases
                .get(&database.name)
                .map_or(0, |record| record.created_ms * 1_000);
            let history = &database.replica.history;
            match history.position_at(time_us, io)? {
                Some(position) if position.commit_us == 0 && time_us < created_us => {
                    Err(invalid(format!("The database was created later, at {}.", format_time(created_us))))
                }
                Some(position) => {
                    check_corrections(history, &node_context.clock_corrections(), time_us, io)?;
                    check_unambiguous(history, time_us, position, io).map(|()| position.number.min(last))
                }
                None => Err(history_expired(history)),
            }
        }
    }
}

/// Fails if the time of the last transaction before a target, or of the next one, is unreliable.
fn check_unambiguous(history: &History, time_us: u64, before: Position, io: Io) -> Result<(), ExecError> {
    let (now_us, last) = (microseconds(now_ns()), history.last());
    let future = (last.commit_us > now_us + CLOCK_SKEW_US_MAX).then_some(ClockStep {
        from_us: now_us,
        until_us: last.commit_us,
        error_us: u64::MAX,
    });
    let mut recorded = history.anomalies().clock_step.filter(|step| step.affects(time_us));
    // That range spans all steps, including the reliable transactions between them.
    if recorded.is_some_and(|step| step.error_us < u64::MAX)
        && !may_cross(history, before.number, time_us, io)?
        && !may_cross(history, before.number + 1, time_us, io)?
    {
        recorded = None;
    }
    for ClockStep { from_us, until_us, .. } in recorded.into_iter().chain(future) {
        let after = history.position(before.number + 1, io)?.unwrap_or(before);
        if after.commit_us > from_us && before.commit_us <= until_us {
            let candidates = (number_at(history, from_us, io)?, number_at(history, until_us, io)?);
            return Err(ambiguous(from_us, until_us, candidates));
        }
    }
    Ok(())
}

/// Returns whether a transaction may really have committed on the other side of a time.
fn may_cross(history: &History, number: u64, time_us: u64, io: Io) -> Result<bool, ExecError> {
    let Some(segment) = history.segment_with(number, io)? else {
        return Ok((1..=history.base().number).contains(&number));
    };
    let record = segment.records().find(|record| record.position.number == number);
    Ok(record.and_then(|record| record.clock_step).is_some_and(|step| step.affects(time_us)))
}

/// Fails if a later clock step would move a transaction to the other side of a target.
fn check_corrections(
    history: &History,
    corrections: &[ClockCorrection],
    time_us: u64,
    io: Io,
) -> Result<(), ExecError> {
    for correction in corrections {
        let Some(times_us) = correction.crossing(time_us) else { continue };
        let (first, last) =
            (number_at(history, *times_us.start(), io)?, number_at(history, *times_us.end(), io)?);
        if first != last {
            return Err(ambiguous(correction.from_us, correction.until_us, (first, last)));
        }
    }
    Ok(())
}

fn number_at(history: &History, time_us: u64, io: Io) -> Result<u64, ExecError> {
    Ok(history.position_at(time_us, io)?.unwrap_or_else(|| history.base()).number)
}

fn ambiguous(from_us: u64, until_us: u64, (first, last): (u64, u64)) -> ExecError {
    invalid(format!(
        "That time is ambiguous, because the clock jumped: commit times from {} to {} are unreliable. \
         The candidates are the transactions {first} to {last}: choose a number from samyama.history.transactions().",
        format_time(from_us),
        format_time(until_us),
    ))
}

/// Returns the graph after transaction `number`, which must not be after `current`. Blocks this thread until
/// it is built.
pub fn graph_at(
    session: &SessionState,
    number: u64,
    current: &View,
    limits: &WaitLimits,
) -> Result<Arc<HistoricalGraph>, ExecError> {
    let (cache, age) = (&session.database.historical_graphs, ViewAge::now(&session.database.replica));
    if number == current.transaction_number() {
        return Ok(Arc::new(HistoricalGraph { view: current.clone(), age, _charge: None }));
    }
    let _building = loop {
        if let Some(found) = cache.find(age.generation, number) {
            return Ok(found);
        }
        if !limits.may_wait {
            return Err(ExecError::budget_exceeded());
        }
        limits.check()?;
        if let Some(guard) = cache
            .building
            .try_lock_for(POLL_INTERVAL)
            .filter(|_| cache.find(age.generation, number).is_none())
        {
            break guard;
        }
    };
    let nearest = cache
        .in_use
        .lock()
        .range((age.generation, number)..(age.generation, current.transaction_number()))
        .find_map(|(_, graph)| graph.upgrade());
    let (later, age) = nearest.as_ref().map_or((current, age), |nearest| (&nearest.view, nearest.age));
    let built = Arc::new(untracked(|| build(session, number, later, age, limits))?);
    cache.in_use.lock().insert((age.generation, number), Arc::downgrade(&built));
    cache.insert(&built);
    Ok(built)
}

fn build(
    session: &SessionState,
    number: u64,
    later: &View,
    age: ViewAge,
    limits: &WaitLimits,
) -> Result<HistoricalGraph, ExecError> {
    let history = &session.database.replica.history;
    if number < history.base().number {
        return Err(history_expired(history));
    }
    let segment_with =
        |number| history.segment_with(number, Io::Allowed)?.ok_or_else(|| history_expired(history));
    let mut meter = Meter {
        memory: session.memory.as_ref(),
        baseline: balance_bytes(),
        checked: (0, 0),
        charge: None,
        reservation: None,
    };
    let step = |graph: &Graph, inverse: &Effect| match inverse {
        // Only a statement that needs the index builds it.
        Effect::CreateIndex(_) => meter.step(0, limits),
        _ => meter.step(graph.index_growth_bytes(inverse), limits),
    };
    let view = graph_after(number, later, segment_with, step).map_err(|error| match error {
        TimeTravelError::TooLarge(large) => not_retained(format!(
            "Transaction {large} was too large for the history to retain its old values (limits.query_memory_bytes_max, \
             limits.memory_bytes_max), so no earlier state can be read."
        )),
        TimeTravelError::Inconsistent(reason) => {
            ExecError::internal(format!("the history is inconsistent with the graph: {reason}"))
        }
        TimeTravelError::Stopped(error) => error,
    })?;
    meter.check(0, limits)?;
    Ok(HistoricalGraph { view, age, _charge: meter.charge })
}

/// Charges the memory of a graph while it is built.
struct Meter<'a> {
    memory: Option<&'a Arc<TenantMemory>>,
    /// This thread's net allocation at the start.
    baseline: isize,
    /// The effects since the last check, and the bytes at that check.
    checked: (u32, isize),
    charge: Option<Reservation>,
    /// Memory reserved for the effects up to the next check.
    reservation: Option<Reservation>,
}

impl Meter<'_> {
    fn step(&mut self, index_bytes: usize, limits: &WaitLimits) -> Result<(), ExecError> {
        self.checked.0 += 1;
        let grown = (balance_bytes() - self.baseline - self.checked.1).saturating_add_unsigned(index_bytes);
        if self.checked.0 >= STEP.0 || grown >= STEP.1 { self.check(index_bytes, limits) } else { Ok(()) }
    }

    fn check(&mut self, index_bytes: usize, limits: &WaitLimits) -> Result<(), ExecError> {
        self.checked = (0, balance_bytes() - self.baseline);
        (self.charge, self.reservation) = (None, None);
        if let Some(memory) = self.memory {
            self.charge = Some(memory.reserve(Consumer::TimeTravel, self.checked.1.max(0).unsigned_abs())?);
            self.reservation = Some(memory.reserve(Consumer::Query, STEP.1.unsigned_abs() + index_bytes)?);
        }
        limits.check()
    }
}

fn format_time(time_us: u64) -> String {
    to_text(&time_value(time_us))
}

fn invalid(message: String) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", message)
}

pub fn not_retained(reason: String) -> ExecError {
    let message =
        format!("{reason} Use `samyama restore --until` for point-in-time recovery from an archive.");
    ExecError::database_error(codes::HISTORY_NOT_RETAINED, gql::HISTORY_NOT_RETAINED, message)
}

pub fn history_expired(history: &History) -> ExecError {
    let base = history.base();
    let time =
        if base.commit_us == 0 { String::new() } else { format!(", at {}", format_time(base.commit_us)) };
    not_retained(format!(
        "That point in time is no longer retained: the history begins after transaction {}{time} \
         (history.retention_ms, history.bytes_max).",
        base.number
    ))
}
