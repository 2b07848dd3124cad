//! Encodes requests and the summaries in SUCCESS messages.

use std::sync::Arc;

use samyama_api::{OutputMemory, TransactionOptions};
use samyama_graph::entity_records::NoEntities;
use samyama_graph::{Map, Value};

use super::options::PARENT_SESSION;
use super::{FORWARD, tag};
use crate::chunk::{begin_message, end_message, framing_bytes};
use crate::limits::{RESPONSE_NESTING_DEPTH_MAX, RESULT_NESTING_DEPTH_MAX};
use crate::packstream::{EncodeError, Encoder, TINY_DICTIONARY, write_value, write_value_within};
use crate::version::{Dialect, Version};

/// Writes a message with one dictionary, whose number of pairs is not known in advance.
pub(crate) struct Summary<'a> {
    out: &'a mut Vec<u8>,
    message: usize,
    header: usize,
    dialect: Dialect,
    pairs: usize,
}

impl<'a> Summary<'a> {
    /// Begins the message. [`Summary::end`] completes it.
    pub fn begin(out: &'a mut Vec<u8>, message_tag: u8, dialect: Dialect) -> Self {
        let message = begin_message(out);
        Encoder::new(out).structure(message_tag, 1);
        let header = out.len();
        out.push(0);
        Self { out, message, header, dialect, pairs: 0 }
    }

    /// Writes a key. Its value must then be written with the encoder that is returned.
    pub fn key(&mut self, key: &str) -> Encoder<'_> {
        self.pairs += 1;
        let mut encoder = Encoder::new(self.out);
        encoder.string(key);
        encoder
    }

    pub fn text(&mut self, key: &str, value: &str) {
        self.key(key).string(value);
    }

    pub fn value(&mut self, key: &str, value: &Value) -> Result<(), EncodeError> {
        self.key(key);
        write_value(self.out, value, self.dialect, &NoEntities, RESPONSE_NESTING_DEPTH_MAX)
    }

    /// Writes a pair whose value is already encoded.
    pub fn encoded(&mut self, key: &str, value: &[u8]) {
        self.key(key).raw(value);
    }

    /// Writes a pair, and returns the encoded value.
    pub fn value_and_bytes(&mut self, key: &str, value: &Value) -> Result<Vec<u8>, EncodeError> {
        self.key(key);
        let start = self.out.len();
        write_value(self.out, value, self.dialect, &NoEntities, RESPONSE_NESTING_DEPTH_MAX)?;
        Ok(self.out[start..].to_vec())
    }

    pub fn end(self) {
        if self.pairs <= 15 {
            self.out[self.header] = TINY_DICTIONARY | self.pairs as u8;
        } else {
            // One byte is reserved for the header. With more than 15 pairs, the header takes up to four bytes
            // more.
            let mut header = Vec::with_capacity(5);
            Encoder::new(&mut header).dictionary(self.pairs);
            self.out.splice(self.header..=self.header, header);
        }
        end_message(self.out, self.message);
    }
}

pub(crate) fn write_request_run(
    out: &mut Vec<u8>,
    memory: &mut OutputMemory,
    query: &str,
    parameters: &Map,
    options: Option<&TransactionOptions>,
    version: Version,
    dialect: Dialect,
) -> Result<(), EncodeError> {
    let message = begin_message(out);
    let mut encoder = Encoder::new(out);
    encoder.structure(tag::RUN, 3);
    encoder.string(query);
    encoder.dictionary(parameters.len());
    for (key, value) in parameters.iter() {
        Encoder::new(out).string(key);
        write_value_within(out, memory, value, dialect, &NoEntities, RESULT_NESTING_DEPTH_MAX)?;
    }
    match options {
        Some(options) => write_options(out, options, version, dialect)?,
        None => Encoder::new(out).dictionary(0),
    }
    let framing = framing_bytes(out.len());
    memory.grow(out, framing)?;
    end_message(out, message);
    Ok(())
}

/// Appends the dictionary of transaction options. Unset options are omitted.
pub(crate) fn write_options(
    out: &mut Vec<u8>,
    options: &TransactionOptions,
    version: Version,
    dialect: Dialect,
) -> Result<(), EncodeError> {
    let has_notifications = version.is_at_least(5, 2);
    let severity = options.notifications_minimum_severity.as_ref().filter(|_| has_notifications);
    let has_disabled = has_notifications && !options.notifications_disabled.is_empty();
    let strings =
        |list: &[Arc<str>]| Value::from(list.iter().cloned().map(Value::String).collect::<Vec<_>>());
    let disabled = if version.has_statuses() {
        "notifications_disabled_classifications"
    } else {
        "notifications_disabled_categories"
    };
    let entries = [
        ("bookmarks", (!options.bookmarks.is_empty()).then(|| strings(&options.bookmarks))),
        ("tx_timeout", options.timeout_ms.map(|ms| Value::Integer(i64::try_from(ms).unwrap_or(i64::MAX)))),
        ("mode", options.read_only.then(|| "r".into())),
        ("db", options.database.clone().map(Value::String)),
        ("imp_user", options.impersonated_user.clone().map(Value::String)),
        ("notifications_minimum_severity", severity.cloned().map(Value::String)),
        (disabled, has_disabled.then(|| strings(&options.notifications_disabled))),
        ("tx_metadata", (!options.metadata.is_empty()).then(|| Value::Map(Arc::clone(&options.metadata)))),
        (FORWARD, (!options.forward.is_null()).then(|| options.forward.clone())),
        (PARENT_SESSION, options.parent_session.map(Value::Integer)),
    ];
    let fields = || entries.iter().filter_map(|(key, value)| Some((key, value.as_ref()?)));
    Encoder::new(out).dictionary(fields().count());
    fields().try_for_each(|(key, value)| {
        Encoder::new(out).string(key);
        write_value(out, value, dialect, &NoEntities, RESULT_NESTING_DEPTH_MAX)
    })
}

#[cfg(test)]
#[allow(clippy::unwrap_used, clippy::expect_used)]
mod tests {
    use super::super::options::read_options;
    use super::*;
    use crate::packstream::{Decoder, Interner, UtcOnly};

    /// A forwarded transaction must have the same options on the leader. Every field is named here, without
    /// `..default()`, so that a new field does not compile until it has a value in this test.
    #[test]
    fn every_option_round_trips() {
        let text = |text: &str| Some(Arc::from(text));
        let options = TransactionOptions {
            bookmarks: vec![Arc::from("samyama:neo4j:7")],
            timeout_ms: Some(5),
            metadata: Arc::new(Map::from_pairs([(Arc::from("key"), Value::Integer(1))])),
            read_only: true,
            database: text("films"),
            impersonated_user: text("ada"),
            notifications_minimum_severity: text("WARNING"),
            notifications_disabled: vec![Arc::from("HINT")],
            received: None,
            forward: Value::Integer(7),
            parent_session: Some(-8),
        };
        let (mut bytes, mut interner, version) = (Vec::new(), Interner::new(), Version::new(5, 8));
        write_options(&mut bytes, &options, version, Dialect::new(version, true)).unwrap();
        let read = read_options(&mut Decoder::new(&bytes, 8, &mut interner, &UtcOnly), true)
            .expect("`write_options` counts every option in `pairs`");
        assert_eq!(
            format!("{read:?}"),
            format!("{options:?}"),
            "`write_options` and `read_options` differ in an option"
        );
        let from_client = read_options(&mut Decoder::new(&bytes, 8, &mut interner, &UtcOnly), false).unwrap();
        assert!(from_client.forward.is_null() && from_client.parent_session.is_none());
    }
}
