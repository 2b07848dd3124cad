//! LOAD CSV: returns the records of a file for each input row.

use std::sync::Arc;

use samyama_graph::{Map, Value};

use super::csv::Reader;
use super::{RowOperator, Source};
use crate::ExecError;
use crate::expression::{Context, Expression};

/// Runs [`crate::plan::LoadCsv`].
pub(super) struct LoadCsv {
    pub(super) input: Source,
    pub(super) slot: usize,
    pub(super) position_slots: [usize; 2],
    pub(super) url: Expression,
    pub(super) headers: bool,
    pub(super) delimiter: Option<Expression>,
    pub(super) open: Option<OpenCsv>,
}

/// The file that is being read. `names` holds the column names if the file has headers.
pub(super) struct OpenCsv {
    reader: Reader,
    file: Arc<str>,
    names: Option<Vec<Arc<str>>>,
}

impl LoadCsv {
    fn open(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<OpenCsv, ExecError> {
        let Value::String(file) = self.url.evaluate(row, context)? else {
            return Err(ExecError::type_error("InvalidArgumentType", "LOAD CSV takes a URL as a String"));
        };
        let delimiter = match &self.delimiter {
            None => b',',
            Some(expression) => match expression.evaluate(row, context)? {
                Value::String(text) if text.len() == 1 && !"\"\n\r".contains(text.as_ref()) => {
                    text.as_bytes()[0]
                }
                _ => {
                    let message = "FIELDTERMINATOR takes a String of one ASCII character";
                    return Err(ExecError::type_error("InvalidArgumentType", message));
                }
            },
        };
        let mut reader = Reader::new(context.open_file(&file)?, delimiter)?;
        let names = if self.headers {
            let names = reader.record()?.unwrap_or_default();
            Some(names.into_iter().map(|name| Arc::from(name.unwrap_or_default())).collect())
        } else {
            None
        };
        Ok(OpenCsv { reader, file, names })
    }
}

impl OpenCsv {
    fn next(&mut self, context: &mut Context<'_>) -> Result<Option<Value>, ExecError> {
        let record = self.reader.record().map_err(|error| interruption(context).unwrap_or(error));
        let Some(fields) = record? else { return Ok(None) };
        let value = |field: Option<String>| field.map_or(Value::Null, Value::from);
        Ok(Some(match &self.names {
            None => Value::from(fields.into_iter().map(value).collect::<Vec<_>>()),
            Some(names) => {
                let mut fields = fields.into_iter().map(value);
                let pairs = names.iter().map(|name| (Arc::clone(name), fields.next().unwrap_or_default()));
                Map::from_pairs(pairs).into()
            }
        }))
    }
}

/// Returns the cancellation or timeout error, if any. It takes precedence over the read error that it caused.
fn interruption(context: &Context<'_>) -> Option<ExecError> {
    context.check().err()
}

impl RowOperator for LoadCsv {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.open = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            context.step()?;
            if let Some(open) = &mut self.open {
                if let Some(value) = open.next(context)? {
                    row[self.slot] = value;
                    let [file, line] = self.position_slots;
                    row[file] = Value::String(Arc::clone(&open.file));
                    row[line] = Value::Integer(open.reader.line as i64);
                    return Ok(true);
                }
                self.open = None;
            }
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            let opened = self.open(row, context).map_err(|error| interruption(context).unwrap_or(error));
            self.open = Some(opened?);
        }
    }
}
