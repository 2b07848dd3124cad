//! Parses an options map. Every key is honored or rejected, never ignored.

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::expression::functions::excerpt;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Map, Value};

/// The options that have not been read yet.
pub struct OptionMap {
    procedure: String,
    unread: Map,
    valid_keys: Vec<&'static str>,
}

impl OptionMap {
    pub fn new(config: &Value, context: &dyn ProcedureContext) -> Self {
        let unread = if let Value::Map(map) = config { Map::clone(map) } else { Map::new() };
        Self { procedure: context.declaration().name.clone(), unread, valid_keys: Vec::new() }
    }

    fn reject(&self, reason: &str) -> ExecError {
        ExecError::call_failed("procedure", &self.procedure, reason)
    }

    /// Returns None if the option is missing or null. `expected` describes what `convert` accepts.
    pub fn read<T>(
        &mut self,
        key: &'static str,
        expected: &str,
        convert: impl FnOnce(&Value) -> Option<T>,
    ) -> Result<Option<T>, ExecError> {
        self.valid_keys.push(key);
        let Some(value) = self.unread.remove(key).filter(|value| !value.is_null()) else { return Ok(None) };
        let invalid = || self.reject(&format!("`{key}` must be {expected}, got {:.100}", excerpt(&value)));
        convert(&value).map(Some).ok_or_else(invalid)
    }

    pub fn flag(&mut self, key: &'static str, default: bool) -> Result<bool, ExecError> {
        let convert = |value: &Value| if let Value::Boolean(is_set) = value { Some(*is_set) } else { None };
        Ok(self.read(key, "true or false", convert)?.unwrap_or(default))
    }

    /// Accepts an option only if it is true, because the behavior cannot be disabled.
    pub fn always_true(&mut self, key: &'static str) -> Result<(), ExecError> {
        self.read(key, "true", |value| (*value == true.into()).then_some(())).map(drop)
    }

    pub fn string(&mut self, key: &'static str) -> Result<Option<Arc<str>>, ExecError> {
        self.read(key, "a non-empty string", |value| string_of(value).filter(|text| !text.is_empty()))
    }

    pub fn map(&mut self, key: &'static str) -> Result<Value, ExecError> {
        let convert = |value: &Value| matches!(value, Value::Map(_)).then(|| value.clone());
        Ok(self.read(key, "a map", convert)?.unwrap_or_default())
    }

    pub fn separator(&mut self, key: &'static str, default: u8) -> Result<u8, ExecError> {
        let convert = |value: &Value| match string_of(value)?.as_bytes() {
            b"TAB" => Some(b'\t'),
            [b'"' | b'\n' | b'\r'] => None,
            [byte] => Some(*byte),
            _ => None,
        };
        Ok(self
            .read(key, "one ASCII character other than a quote or line break", convert)?
            .unwrap_or(default))
    }

    pub fn count(&mut self, key: &'static str, default: usize) -> Result<usize, ExecError> {
        let convert = |value: &Value| match *value {
            Value::Integer(number @ 1..) => usize::try_from(number).ok(),
            // JavaScript sends whole numbers as floats.
            Value::Float(number @ 1.0..1e15) if number.fract() == 0.0 => Some(number as usize),
            _ => None,
        };
        Ok(self.read(key, "a positive integer", convert)?.unwrap_or(default))
    }

    /// The first choice is the default.
    pub fn choice<T: Copy>(&mut self, key: &'static str, choices: &[(&str, T)]) -> Result<T, ExecError> {
        let names: Vec<_> = choices.iter().map(|(name, _)| format!("'{name}'")).collect();
        let convert = |value: &Value| {
            let selected = string_of(value)?;
            choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(&selected)).map(|(_, choice)| *choice)
        };
        Ok(self.read(key, &names.join(" or "), convert)?.unwrap_or(choices[0].1))
    }

    /// Rejects any unread options.
    pub fn finish(self) -> Result<(), ExecError> {
        match self.unread.iter().next() {
            Some((key, _)) => Err(self.reject(&format!(
                "`{key:.100}` is not supported here. Valid keys are {}",
                self.valid_keys.join(", ")
            ))),
            None => Ok(()),
        }
    }
}

pub fn string_of(value: &Value) -> Option<Arc<str>> {
    if let Value::String(text) = value { Some(Arc::clone(text)) } else { None }
}

pub fn strings_of(value: &Value) -> Option<Vec<Arc<str>>> {
    if let Value::List(items) = value { items.iter().map(string_of).collect() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(key: &str, value: Value) -> OptionMap {
        OptionMap {
            procedure: "p".into(),
            unread: Map::from_pairs([(key.into(), value)]),
            valid_keys: Vec::new(),
        }
    }

    #[test]
    fn a_misspelled_option_is_rejected_with_the_valid_names() {
        let mut options = options("batchsize", Value::Integer(5));
        assert_eq!(options.count("batchSize", 9).unwrap(), 9);
        let message = options.finish().unwrap_err().message;
        assert!(message.contains("`batchsize`") && message.contains("batchSize"), "{message}");
    }

    #[test]
    fn a_count_is_a_positive_integer() {
        let values =
            [Value::Integer(2), Value::Float(2.0), Value::Null, Value::Float(2.5), Value::Integer(0)];
        let counts = values.map(|value| options("n", value).count("n", 9).ok());
        assert_eq!(counts, [Some(2), Some(2), Some(9), None, None]);
    }

    #[test]
    fn a_separator_is_one_byte_that_csv_does_not_reserve() {
        let read = |string: &str| options("s", string.into()).separator("s", b',').ok();
        assert_eq!([";", "TAB", "\"", "ä", ""].map(read), [Some(b';'), Some(b'\t'), None, None, None]);
    }
}
