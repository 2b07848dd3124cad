//! Vector search options: `exact`, `candidates`, `among` and `filter`.

use std::cmp::Ordering;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_graph::compare::{Comparison, compare, equals};
use samyama_graph::{EntityKind, Graph, KeyId, Value};

use super::invalid;

/// Compares a property with an operand. It is false where Cypher's operator is false or null.
type Test = fn(&Value, &Value) -> bool;

#[derive(Default)]
pub(super) struct Options {
    pub(super) is_exact: bool,
    pub(super) candidates: Option<usize>,
    pub(super) among: Option<Vec<u64>>,
    /// The names of the properties that the filter reads.
    pub(super) filtered_keys: Vec<Arc<str>>,
    /// The key is None if the graph has no property of that name.
    conditions: Vec<(Option<KeyId>, Test, Value)>,
}

impl Options {
    pub(super) fn read(value: &Value, nodes: bool, graph: &Graph) -> Result<Self, ExecError> {
        let mut options = Options::default();
        let map = match value {
            Value::Null => return Ok(options),
            Value::Map(map) => map,
            other => return Err(invalid(format!("the options must be a map, got {}", other.type_name()))),
        };
        for (name, value) in map.iter() {
            match (name.as_ref(), value) {
                ("exact", Value::Boolean(is_exact)) => options.is_exact = *is_exact,
                ("candidates", Value::Integer(count @ 1..)) => options.candidates = Some(*count as usize),
                ("among", Value::List(entities)) => options.among = Some(ids(entities, nodes)?),
                ("filter", Value::Map(filter)) => {
                    filter
                        .iter()
                        .try_for_each(|(key, expected)| options.add_conditions(key, expected, graph))?;
                }
                _ => {
                    return Err(invalid(format!(
                        "the option `{name}` is unknown or has an invalid value: valid options are exact (a \
                         Boolean), candidates (a positive Integer), among (a List) and filter (a Map)"
                    )));
                }
            }
        }
        Ok(options)
    }

    fn add_conditions(&mut self, name: &Arc<str>, expected: &Value, graph: &Graph) -> Result<(), ExecError> {
        self.filtered_keys.push(Arc::clone(name));
        let key = graph.property_key(name);
        let Value::Map(comparisons) = expected else {
            self.conditions.push((key, is_equal, expected.clone()));
            return Ok(());
        };
        for (operator, operand) in comparisons.iter() {
            self.conditions.push((key, test(operator, operand)?, operand.clone()));
        }
        Ok(())
    }

    /// Returns whether an entity passes the filter.
    pub(super) fn accepts(&self, graph: &Graph, entity: EntityKind, id: u64) -> bool {
        self.conditions.iter().all(|(key, test, operand)| {
            test(&key.map_or(Value::Null, |key| graph.entity_property(entity, id, key)), operand)
        })
    }
}

fn is_equal(a: &Value, b: &Value) -> bool {
    equals(a, b) == Some(true)
}

fn is_less(a: &Value, b: &Value) -> bool {
    matches!(compare(a, b), Comparison::Ordered(Ordering::Less))
}

fn test(operator: &str, operand: &Value) -> Result<Test, ExecError> {
    Ok(match (operator, operand) {
        ("eq", _) => is_equal,
        ("ne", _) => |a, b| equals(a, b) == Some(false),
        ("lt", _) => is_less,
        ("lte", _) => |a, b| is_less(a, b) || is_equal(a, b),
        ("gt", _) => |a, b| is_less(b, a),
        ("gte", _) => |a, b| is_less(b, a) || is_equal(a, b),
        ("isNull", Value::Boolean(_)) => |a, b| is_equal(&Value::Boolean(a.is_null()), b),
        ("in", Value::List(_) | Value::Null) => {
            |a, b| matches!(b, Value::List(items) if items.iter().any(|b| is_equal(a, b)))
        }
        _ => {
            let supported = "eq, ne, lt, lte, gt, gte, in with a List, and isNull with a Boolean";
            return Err(invalid(format!(
                "invalid filter operator or operand for `{operator}`: expected {supported}"
            )));
        }
    })
}

/// Returns the sorted, distinct entity ids.
fn ids(entities: &[Value], nodes: bool) -> Result<Vec<u64>, ExecError> {
    let id = |entity: &Value| match entity {
        Value::Node(id) if nodes => Ok(id.0),
        Value::Relationship(id) if !nodes => Ok(id.0),
        other => {
            let expected = if nodes { "nodes" } else { "relationships" };
            Err(invalid(format!("`among` must be a list of {expected}, but contains {}", other.type_name())))
        }
    };
    let mut ids =
        entities.iter().filter(|entity| !entity.is_null()).map(id).collect::<Result<Vec<_>, _>>()?;
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}
