//! The state of `sum` and `avg`.
//!
//! Integers are summed in 128 bits, separately from floats, so order does not matter and only the final sum
//! must fit in 64 bits.

use std::sync::Arc;

use samyama_graph::{Duration, Value};

use super::aggregation::aggregate_type_error;
use super::temporal;
use crate::ExecError;
use crate::plan::BinaryOperator;

#[derive(Debug, Default)]
pub(crate) struct Sum {
    integers: i128,
    floats: Option<f64>,
    /// How many integers and floats were added.
    numbers: i64,
    /// The sum and count of the durations.
    durations: Option<Box<(Duration, i64)>>,
}

impl Sum {
    /// Adds `count` integers that have this sum.
    #[inline]
    pub(crate) fn add_integers(&mut self, sum: i128, count: i64) {
        self.integers += sum;
        self.numbers += count;
    }

    /// Merges an integer-only partial sum.
    pub(crate) fn merge_integers(&mut self, other: &Sum) {
        self.add_integers(other.integers, other.numbers);
    }

    #[inline]
    pub(crate) fn add_float(&mut self, number: f64) {
        self.floats = Some(self.floats.map_or(number, |sum| sum + number));
        self.numbers += 1;
    }

    pub(crate) fn add(&mut self, function: &str, value: &Value) -> Result<(), ExecError> {
        match (value, &mut self.durations) {
            (Value::Integer(number), None) => self.add_integers((*number).into(), 1),
            (Value::Float(number), None) => self.add_float(*number),
            (Value::Duration(duration), None) if self.numbers == 0 => {
                self.durations = Some(Box::new((**duration, 1)))
            }
            (Value::Duration(duration), Some(total)) => {
                **total = (temporal::add_durations(&total.0, duration)?, total.1 + 1)
            }
            (other, _) => return Err(aggregate_type_error(function, other)),
        }
        Ok(())
    }

    fn as_float(&self) -> f64 {
        match self.floats {
            Some(floats) if self.integers == 0 => floats,
            floats => self.integers as f64 + floats.unwrap_or_default(),
        }
    }

    pub(crate) fn total(self) -> Result<Value, ExecError> {
        if let Some(durations) = self.durations {
            let total = Value::Duration(Arc::new(durations.0));
            return if self.numbers == 0 { Ok(total) } else { Err(aggregate_type_error("sum", &total)) };
        }
        if self.floats.is_some() {
            return Ok(Value::Float(self.as_float()));
        }
        let sum = self.integers;
        i64::try_from(sum).map(Value::Integer).map_err(|_| {
            ExecError::integer_overflow(format!("The sum {sum} cannot be represented as an integer"))
        })
    }

    pub(crate) fn average(self) -> Result<Value, ExecError> {
        match self.durations.as_ref().map(|durations| durations.1) {
            Some(count) => temporal::arithmetic(BinaryOperator::Div, &self.total()?, &Value::Integer(count)),
            None if self.numbers == 0 => Ok(Value::Null),
            None => Ok(Value::Float(self.as_float() / self.numbers as f64)),
        }
    }
}
