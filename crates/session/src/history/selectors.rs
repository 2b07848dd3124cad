//! The selectors of `db.cdc.query`. An event is returned if it matches all fields of at least one selector.

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::expression::value_bytes;
use samyama_graph::compare::{equals, identical};
use samyama_graph::{Map, Value};

/// Each event is compared with all selectors.
const SELECTORS_BYTES_MAX: usize = 1 << 20;
const COMMON_FIELDS: [&str; 6] =
    ["select", "operation", "changesTo", "authenticatedUser", "executingUser", "txMetadata"];
const NODE_FIELDS: [&str; 3] = ["elementId", "key", "labels"];
const RELATIONSHIP_FIELDS: [&str; 5] = ["elementId", "key", "type", "start", "end"];

/// Validated selectors. An empty list matches every event.
pub struct Selectors(Vec<Arc<Map>>);

impl Selectors {
    pub fn parse(list: &[Value]) -> Result<Self, ExecError> {
        if list.iter().map(value_bytes).sum::<usize>() > SELECTORS_BYTES_MAX {
            return Err(invalid_selector(&format!(
                "selectors are limited to {SELECTORS_BYTES_MAX} bytes in total"
            )));
        }
        let parse = |selector: &Value| {
            let Value::Map(selector) = selector else {
                return Err(invalid_selector("a selector must be a map"));
            };
            let fields: &[&str] = match text(selector.get("select")) {
                Some("e") => &[],
                Some("n") => &NODE_FIELDS,
                Some("r") => &RELATIONSHIP_FIELDS,
                _ => return Err(invalid_selector("`select` is 'e', 'n' or 'r'")),
            };
            check_fields(selector, &[&COMMON_FIELDS, fields].concat()).map(|()| Arc::clone(selector))
        };
        list.iter().map(parse).collect::<Result<_, _>>().map(Self)
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn matches(&self, event: &Map, metadata: &Map) -> bool {
        self.0.is_empty() || self.0.iter().any(|selector| matches_selector(event, metadata, selector))
    }
}

fn check_fields(selector: &Map, allowed: &[&str]) -> Result<(), ExecError> {
    for (name, value) in selector.iter() {
        let (is_valid, expected) = match &**name {
            _ if !allowed.contains(&&**name) => {
                return Err(invalid_selector(&format!(
                    "unknown field `{name:.64}`; valid fields are {}",
                    allowed.join(", ")
                )));
            }
            "operation" => (matches!(text(Some(value)), Some("c" | "u" | "d")), "'c', 'u' or 'd'"),
            "changesTo" | "labels" => (
                matches!(value, Value::List(items) if items.iter().all(|item| matches!(item, Value::String(_)))),
                "a list of strings",
            ),
            "key" | "txMetadata" => (matches!(value, Value::Map(_)), "a map"),
            "start" | "end" => {
                let node = map(Some(value))
                    .filter(|node| node.get("select").is_none_or(|kind| text(Some(kind)) == Some("n")));
                node.map_or(Ok(()), |node| check_fields(node, &[&["select"][..], &NODE_FIELDS].concat()))?;
                (node.is_some(), "a node selector")
            }
            _ => (matches!(value, Value::String(_)), "a string"),
        };
        if !is_valid {
            return Err(invalid_selector(&format!("`{name}` must be {expected}")));
        }
    }
    Ok(())
}

fn invalid_selector(reason: &str) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", format!("Invalid db.cdc.query selector: {reason}."))
}

/// `event` can also be an endpoint of a relationship event.
fn matches_selector(event: &Map, metadata: &Map, selector: &Map) -> bool {
    selector.iter().all(|(name, expected)| match &**name {
        "select" => {
            text(Some(expected)) == Some("e")
                || event.get("eventType").is_none_or(|kind| identical(kind, expected))
        }
        "authenticatedUser" | "executingUser" => {
            metadata.get(name).is_some_and(|user| identical(user, expected))
        }
        "txMetadata" => includes(metadata.get(name), expected),
        "start" | "end" => map(event.get(name))
            .zip(map(Some(expected)))
            .is_some_and(|(node, expected)| matches_selector(node, metadata, expected)),
        "key" => {
            let keys = match event.get("keys") {
                Some(Value::Map(by_label)) => {
                    by_label.iter().flat_map(|(_, actual)| list(Some(actual))).collect()
                }
                actual => list(actual).iter().collect::<Vec<_>>(),
            };
            // The fields may come from several constraints.
            let has =
                |(name, value): (&Arc<str>, &Value)| keys.iter().any(|key| has_entry(Some(key), name, value));
            map(Some(expected)).is_some_and(|expected| expected.iter().all(has))
        }
        "labels" => {
            let owners = [Some(event), state(event, "after")];
            let has = |label| {
                owners
                    .iter()
                    .flatten()
                    .any(|entry| list(entry.get("labels")).iter().any(|actual| identical(actual, label)))
            };
            list(Some(expected)).iter().all(has)
        }
        "changesTo" => list(Some(expected)).iter().all(|key| {
            let value = |side| map(state(event, side)?.get("properties"))?.get(text(Some(key))?);
            !identical(value("before").unwrap_or(&Value::Null), value("after").unwrap_or(&Value::Null))
        }),
        _ => event.get(name).is_some_and(|actual| identical(actual, expected)),
    })
}

fn includes(actual: Option<&Value>, expected: &Value) -> bool {
    map(Some(expected))
        .is_some_and(|expected| expected.iter().all(|(name, value)| has_entry(actual, name, value)))
}

fn has_entry(actual: Option<&Value>, name: &str, value: &Value) -> bool {
    map(actual).and_then(|actual| actual.get(name)).is_some_and(|actual| equals(actual, value) == Some(true))
}

fn state<'a>(event: &'a Map, side: &str) -> Option<&'a Map> {
    map(map(event.get("state"))?.get(side))
}

fn text(value: Option<&Value>) -> Option<&str> {
    if let Value::String(text) = value? { Some(text) } else { None }
}

fn map(value: Option<&Value>) -> Option<&Map> {
    if let Value::Map(map) = value? { Some(map) } else { None }
}

fn list(value: Option<&Value>) -> &[Value] {
    if let Some(Value::List(items)) = value { items } else { &[] }
}
