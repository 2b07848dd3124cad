//! Aggregate functions. An [`Accumulator`] holds the state of one aggregate for one group.
//!
//! All functions except `count(*)` ignore nulls. DISTINCT compares by equivalence.

use std::cmp::Ordering;

use rustc_hash::FxHashSet;
use samyama_graph::compare::order;
use samyama_graph::{Equivalent, Value};

use super::gds_projection::ProjectionRows;
use super::sum::Sum;
use crate::ExecError;
use crate::expression::{Context, checked};
use crate::plan::AggregateFunction;

#[derive(Debug)]
pub struct Accumulator {
    state: AggregateState,
    /// The values that were already counted, if the aggregate is DISTINCT.
    seen: Option<FxHashSet<Equivalent>>,
}

#[derive(Debug)]
enum AggregateState {
    Count(i64),
    Sum(Sum),
    Avg(Sum),
    /// The smallest or greatest value. The ordering is `Less` for `min` and `Greater` for `max`.
    Extreme(Ordering, Option<Value>),
    Collect(Vec<Value>),
    Projection(Box<ProjectionRows>),
    Percentile {
        values: Vec<Value>,
        percentile: Option<f64>,
        continuous: bool,
    },
    /// The running mean and the sum of squared differences, by Welford's algorithm.
    StdDev {
        count: i64,
        mean: f64,
        squares: f64,
        population: bool,
    },
}

impl Accumulator {
    pub fn new(function: AggregateFunction, distinct: bool) -> Self {
        use AggregateFunction as F;
        let state = match function {
            F::CountStar | F::Count => AggregateState::Count(0),
            F::Sum => AggregateState::Sum(Sum::default()),
            F::Avg => AggregateState::Avg(Sum::default()),
            F::Min => AggregateState::Extreme(Ordering::Less, None),
            F::Max => AggregateState::Extreme(Ordering::Greater, None),
            F::Collect => AggregateState::Collect(Vec::new()),
            F::Project => AggregateState::Projection(Box::default()),
            F::PercentileCont | F::PercentileDisc => {
                let continuous = matches!(function, F::PercentileCont);
                AggregateState::Percentile { values: Vec::new(), percentile: None, continuous }
            }
            F::StDev => AggregateState::StdDev { count: 0, mean: 0.0, squares: 0.0, population: false },
            F::StDevP => AggregateState::StdDev { count: 0, mean: 0.0, squares: 0.0, population: true },
        };
        Accumulator { state, seen: distinct.then(FxHashSet::default) }
    }

    /// Adds one row. `arguments` holds the values of the aggregate's arguments, and is empty for `count(*)`.
    pub fn add(&mut self, arguments: &[Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let Some(value) = arguments.first() else {
            if let AggregateState::Count(count) = &mut self.state {
                *count += 1;
            }
            return Ok(());
        };
        if value.is_null() {
            return Ok(());
        }
        if let AggregateState::Percentile { percentile, .. } = &mut self.state
            && percentile.is_none()
        {
            *percentile = Some(checked_percentile(arguments.get(1))?);
        }
        if !self.is_new(value, context)? {
            return Ok(());
        }
        match &mut self.state {
            AggregateState::Count(count) => *count += 1,
            AggregateState::Sum(sum) => sum.add("sum", value)?,
            AggregateState::Avg(sum) => sum.add("avg", value)?,
            AggregateState::Extreme(ordering, best) => {
                if best.as_ref().is_none_or(|best| order(value, best) == *ordering) {
                    *best = Some(value.clone());
                    context.memory.track()?;
                }
            }
            AggregateState::Collect(values) => {
                context.check_if_long(value)?;
                context.memory.track()?;
                values.push(value.clone());
            }
            AggregateState::Projection(rows) => rows.add(value, context)?,
            AggregateState::Percentile { values, .. } => {
                number("percentile", value)?;
                context.memory.track()?;
                values.push(value.clone());
            }
            AggregateState::StdDev { count, mean, squares, .. } => {
                let x = number("stDev", value)?;
                *count += 1;
                let delta = x - *mean;
                *mean += delta / *count as f64;
                *squares += delta * (x - *mean);
            }
        }
        Ok(())
    }

    /// Records a value of a DISTINCT aggregate and returns whether it is new.
    fn is_new(&mut self, value: &Value, context: &mut Context<'_>) -> Result<bool, ExecError> {
        let Some(seen) = &mut self.seen else { return Ok(true) };
        if !seen.insert(Equivalent(value.clone())) {
            return Ok(false);
        }
        context.memory.track()?;
        Ok(true)
    }

    pub fn finish(self) -> Result<Value, ExecError> {
        Ok(match self.state {
            AggregateState::Count(count) => Value::Integer(count),
            AggregateState::Sum(sum) => sum.total()?,
            AggregateState::Avg(sum) => sum.average()?,
            AggregateState::Extreme(_, best) => best.unwrap_or_default(),
            AggregateState::Collect(values) => checked(values)?,
            AggregateState::Projection(rows) => rows.finish(),
            AggregateState::Percentile { values, percentile, continuous } => {
                percentile_of(values, percentile, continuous)
            }
            AggregateState::StdDev { count: 0, .. } => Value::Null,
            AggregateState::StdDev { count: 1, .. } => Value::Float(0.0),
            AggregateState::StdDev { count, squares, population, .. } => {
                let divisor = if population { count } else { (count - 1).max(1) };
                Value::Float((squares / divisor as f64).sqrt())
            }
        })
    }
}

fn number(function: &str, value: &Value) -> Result<f64, ExecError> {
    value.as_f64().ok_or_else(|| aggregate_type_error(function, value))
}

pub(super) fn aggregate_type_error(function: &str, value: &Value) -> ExecError {
    ExecError::type_error(
        "InvalidArgumentValue",
        format!("{function}() takes only numbers or durations of one kind, got {}", value.type_name()),
    )
}

fn checked_percentile(value: Option<&Value>) -> Result<f64, ExecError> {
    let percentile = value.and_then(Value::as_f64).ok_or_else(|| {
        ExecError::argument_error("InvalidArgumentType", "a percentile must be a number from 0 to 1")
    })?;
    if (0.0..=1.0).contains(&percentile) {
        return Ok(percentile);
    }
    let message = format!(
        "Invalid input '{percentile}' is not a valid argument, must be a number in the range 0.0 to 1.0"
    );
    Err(ExecError::argument_error("NumberOutOfRange", message))
}

fn percentile_of(mut values: Vec<Value>, percentile: Option<f64>, continuous: bool) -> Value {
    let (Some(percentile), Some(last)) = (percentile, values.len().checked_sub(1)) else {
        return Value::Null;
    };
    values.sort_by(order);
    if !continuous {
        // Nearest-rank percentile.
        let rank = (percentile * values.len() as f64).ceil() as usize;
        return values.swap_remove(rank.saturating_sub(1).min(last));
    }
    let at = percentile * last as f64;
    let (low, high) = (at.floor() as usize, at.ceil() as usize);
    if low == high {
        return values.swap_remove(low);
    }
    let float = |value: &Value| value.as_f64().unwrap_or(f64::NAN);
    let (a, b) = (float(&values[low]), float(&values[high]));
    let fraction = at - low as f64;
    Value::Float(a * (1.0 - fraction) + b * fraction)
}
