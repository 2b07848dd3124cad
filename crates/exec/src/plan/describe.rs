//! Converts a plan to the maps that Bolt sends as `plan` and `profile`:
//! `{operatorType, identifiers, args, children}` and, for a profile, the measurements.

use std::sync::Arc;

use samyama_graph::{Map, Value};

use super::{Operator, Plan, ProduceResults};

/// The measurements that a profile adds to an operator: `arguments` go into the map
/// `args`, `entries` go beside it.
#[derive(Default)]
pub struct ProfileFields {
    pub entries: Vec<(Arc<str>, Value)>,
    pub arguments: Vec<(Arc<str>, Value)>,
}

/// Returns the name of the equivalent Neo4j runtime.
pub(crate) fn runtime_name(has_columns: bool) -> &'static str {
    if has_columns { "PIPELINED" } else { "SLOTTED" }
}

impl Plan {
    /// Returns the plan as Bolt's `plan` shows it.
    pub fn describe(&self) -> Value {
        self.describe_with(&mut |_| ProfileFields::default())
    }

    /// Like `describe`, with the additional entries that `extra` returns for each operator.
    ///
    /// Operators are numbered in pre-order: the root is 0, and each operator is followed by its
    /// [`Operator::children`], each with everything below it.
    pub fn describe_with(&self, extra: &mut dyn FnMut(usize) -> ProfileFields) -> Value {
        let ProduceResults { info, input, .. } = self.root();
        let mut root_fields = extra(0);
        for (key, value) in
            [("planner", "COST"), ("runtime", runtime_name(self.chunks.is_some())), ("version", "5")]
        {
            // The profile records the actual runtime, so its entries take precedence.
            root_fields.arguments.insert(0, (Arc::from(key), Value::from(value)));
        }
        let mut map = entry("ProduceResults", info, root_fields);
        let mut number = 1;
        map.insert(Arc::from("children"), Value::from(vec![operator(input, &mut number, extra)]));
        Value::from(map)
    }
}

fn operator(this: &Operator, number: &mut usize, extra: &mut dyn FnMut(usize) -> ProfileFields) -> Value {
    let mut map = entry(this.name(), this.info(), extra(*number));
    *number += 1;
    let mut children: Vec<Value> =
        this.children().into_iter().map(|child| operator(child, number, extra)).collect();
    // Tools can only draw operators with up to two children. So a union of A, B and C is shown as a union of
    // C with a union of A and B.
    while children.len() > 2 {
        let pair = Value::from(children.drain(..2).collect::<Vec<_>>());
        let mut inner = map.clone();
        inner.insert(Arc::from("children"), pair);
        children.insert(0, inner.into());
    }
    map.insert(Arc::from("children"), Value::from(children));
    Value::from(map)
}

fn entry(name: &str, info: &super::Info, extra: ProfileFields) -> Map {
    let mut arguments = Map::from([
        ("Details", Value::String(info.details.clone())),
        ("EstimatedRows", Value::Float(info.rows)),
    ]);
    for (key, value) in extra.arguments {
        arguments.insert(key, value);
    }
    let mut map = Map::from([
        ("operatorType", Value::from(name)),
        ("identifiers", Vec::from_iter(info.identifiers.iter().cloned().map(Value::String)).into()),
        ("args", Value::from(arguments)),
    ]);
    for (key, value) in extra.entries {
        map.insert(key, value);
    }
    map
}
