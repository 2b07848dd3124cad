//! Protocol-level failures, and the FAILURE encoding of each protocol version.

use samyama_api::{Failure, codes, gql};
use samyama_graph::entity_records::NoEntities;
use samyama_graph::{Map, Value};

use crate::packstream::{EncodeError, Encoder, write_value};
use crate::version::{Dialect, Version};

/// How deep diagnostic records may be nested. Only this project writes them, and none is nested deeper.
const DIAGNOSTICS_DEPTH_MAX: usize = 16;

/// Writes FAILURE metadata for the given protocol version.
pub(crate) fn write_failure(
    out: &mut Vec<u8>,
    failure: &Failure,
    version: Version,
) -> Result<(), EncodeError> {
    if version.has_gql_failures() {
        let mut encoder = Encoder::new(out);
        encoder.dictionary(5);
        encoder.string("neo4j_code");
        encoder.string(&failure.code);
        encoder.string("message");
        encoder.string(&failure.message);
        encoder.string("gql_status");
        encoder.string(if failure.gql_status.is_empty() {
            gql::UNEXPECTED_ERROR
        } else {
            &failure.gql_status
        });
        encoder.string("description");
        encoder.string(&failure.description());
        encoder.string("diagnostic_record");
        let classify = !failure.diagnostics.contains_key("_classification");
        encoder.dictionary(failure.diagnostics.len() + usize::from(classify));
        if classify {
            encoder.string("_classification");
            encoder.string(failure.classification());
        }
    } else {
        // These versions have no diagnostic record. Its keys are written next to code and message.
        let mut encoder = Encoder::new(out);
        encoder.dictionary(2 + failure.diagnostics.len());
        encoder.string("code");
        encoder.string(&failure.code);
        encoder.string("message");
        encoder.string(&failure.message);
    }
    let dialect = Dialect::new(version, true);
    for (key, value) in failure.diagnostics.iter() {
        Encoder::new(out).string(key);
        write_value(out, value, dialect, &NoEntities, DIAGNOSTICS_DEPTH_MAX)?;
    }
    Ok(())
}

/// Reads the dictionary of a FAILURE message of any protocol version. Missing values get the defaults that
/// the drivers use.
pub(crate) fn read_failure(mut dictionary: Map) -> Failure {
    let mut text = |key: &str| match dictionary.remove(key) {
        Some(Value::String(text)) => Some(text.to_string()),
        _ => None,
    };
    let code = text("neo4j_code").or_else(|| text("code"));
    let message = text("message").unwrap_or_else(|| "the server gave no message".to_owned());
    let gql_status = text("gql_status").unwrap_or_else(|| gql::UNEXPECTED_ERROR.to_owned());
    text("description");
    let diagnostics = match dictionary.remove("diagnostic_record") {
        Some(Value::Map(record)) => Map::clone(&record),
        _ => dictionary,
    };
    let code = code.unwrap_or_else(|| codes::UNKNOWN_ERROR.to_owned());
    Failure { code, gql_status, message, diagnostics }
}
