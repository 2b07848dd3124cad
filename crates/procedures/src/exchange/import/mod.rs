//! Declares `apoc.import.FORMAT`, and reads its files.

mod csv;
mod graphml;
mod json;

use std::io::{Cursor, Read};

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Action, Value};
use serde::de::IgnoredAny;

use super::{Progress, with_progress};
use crate::native::{Native, failed};
use crate::option_map::OptionMap;

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: with_progress!("apoc.import.csv(nodes :: LIST<MAP>, rels :: LIST<MAP>, config :: MAP)"),
        description: "Create nodes and relationships from files with the headers of `samyama import`. Each map has \
            `fileName` or `data`, and `labels` or `type`.",
        privileges: &[Action::Load],
        ..Native::write(csv::import)
    },
    Native {
        signature: with_progress!("apoc.import.graphml(urlOrBinaryFile :: ANY, config :: MAP)"),
        description: "Create the nodes and relationships of a GraphML file, given as a URL or as bytes.",
        privileges: &[Action::Load],
        ..Native::write(graphml::import)
    },
    Native {
        signature: with_progress!("apoc.import.json(urlOrBinaryFile :: ANY, config = {} :: MAP)"),
        description: "Import nodes and relationships written by apoc.export.json.",
        privileges: &[Action::Load],
        ..Native::write(json::import)
    },
];

type OpenedFile = Result<Box<dyn Read + Send>, ExecError>;

/// Opens a URL that LOAD CSV may read, or the bytes of a parameter.
fn open(file: &Value, context: &dyn ProcedureContext) -> OpenedFile {
    match file {
        Value::String(url) => context.open_file(url),
        Value::Bytes(bytes) => Ok(Box::new(Cursor::new(bytes.clone()))),
        _ => Err(failed(context, "expected a URL as a string, or the file content as bytes")),
    }
}

/// Reads a file to its end. Its bytes count towards the memory of the statement.
pub fn read_all(file: OpenedFile, context: &dyn ProcedureContext) -> Result<Vec<u8>, ExecError> {
    const CHUNK_BYTES: u64 = 1 << 16;
    let wait_limits = context.wait_limits();
    // Report the timeout rather than the error it caused.
    let prefer_timeout = |error: ExecError| wait_limits.check().err().unwrap_or(error);
    let (mut file, mut bytes) = (file.map_err(prefer_timeout)?, Vec::new());
    loop {
        wait_limits.check()?;
        context.ensure_memory(bytes.len())?;
        match (&mut file).take(CHUNK_BYTES).read_to_end(&mut bytes) {
            Ok(0) => return Ok(bytes),
            Ok(_) => {}
            Err(error) => {
                return Err(prefer_timeout(failed(context, &format!("the file cannot be read: {error}"))));
            }
        }
    }
}

/// Splits concatenated JSON documents without allocating their values.
pub fn json_documents(text: &[u8]) -> impl Iterator<Item = serde_json::Result<&[u8]>> {
    let mut documents = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    std::iter::from_fn(move || {
        let start = documents.byte_offset();
        Some(documents.next()?.map(|_| &text[start..documents.byte_offset()]))
    })
}

/// Parses the options common to all formats.
fn parse_options(config: &Value, context: &dyn ProcedureContext) -> Result<OptionMap, ExecError> {
    const BATCH_KEYS: [&str; 3] = ["batchSize", "txBatchSize", "unwindBatchSize"];
    if let Value::Map(map) = config
        && let Some(key) = BATCH_KEYS.into_iter().find(|key| map.contains_key(key))
    {
        let reason = format!(
            "`{key}` is not supported, because the import runs in one transaction. Use `samyama import` for \
             larger files"
        );
        return Err(failed(context, &reason));
    }
    let mut options = OptionMap::new(config, context);
    options.choice("compression", &[("NONE", ())])?;
    Ok(options)
}

fn new_progress(format: &'static str, file: &Value) -> Progress {
    match file {
        Value::String(_) => Progress { file: file.clone(), ..Progress::new(format, "file".to_owned()) },
        _ => Progress::new(format, "binary".to_owned()),
    }
}
