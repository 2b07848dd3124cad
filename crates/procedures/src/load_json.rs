//! `apoc.load.json`: returns a row for each document in a file, or for each map if the document is a list of
//! maps. It can read the same files and URLs as LOAD CSV.

use samyama_exec::ExecError;
use samyama_exec::expression::functions::json::{deserialize, from_json, parsed_bytes};
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Action, Map, Value};

use crate::exchange::import::{json_documents, read_all};
use crate::native::{Native, OpenResult, failed, rows};

pub const PROCEDURES: &[Native] = &[Native {
    signature: "apoc.load.json(urlOrKeyOrBinary :: STRING, path = '' :: STRING, config = \
            {} :: MAP) :: (value :: MAP)",
    description: "Load the documents in a JSON file, or the maps in its top-level list. The LOAD CSV access rules \
         apply. JSON paths are not supported.",
    privileges: &[Action::Load],
    ..Native::read(load)
}];

fn load(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [Value::String(url), path, _] = arguments else {
        let message = "apoc.load.json takes a URL as a String";
        return Err(ExecError::type_error("InvalidArgumentValue", message));
    };
    if !matches!(path, Value::Null)
        && !matches!(path, Value::String(path) if path.is_empty() || **path == *"$")
    {
        let message = "apoc.load.json does not support JSON paths: select the data after YIELD, as in UNWIND \
             value.items AS item";
        return Err(ExecError::argument_error("InvalidArgumentValue", message));
    }
    let text = read_all(context.open_file(url), context)?;
    context.ensure_memory(parsed_bytes(&text))?;
    let reject = |reason: String| failed(context, &reason);
    let mut found = Vec::new();
    for document in json_documents(&text) {
        let document = document.map_err(|error| reject(format!("{url}: {error}")))?;
        add(deserialize(document).and_then(from_json).map_err(reject)?, &mut found);
    }
    rows(found)
}

/// Adds the rows of a document: one row for a map, one row per element for a list of maps. Any other value is
/// put into a map under the key `result`.
fn add(document: Value, found: &mut Vec<Vec<Value>>) {
    match document {
        Value::Map(_) => found.push(vec![document]),
        Value::List(items) if matches!(items.first(), None | Some(Value::Map(_))) => {
            found.extend(items.iter().map(|item| vec![item.clone()]));
        }
        other => found.push(vec![Map::from_pairs([("result".into(), other)]).into()]),
    }
}
