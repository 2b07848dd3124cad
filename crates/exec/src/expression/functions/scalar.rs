//! Miscellaneous functions: null checks, `timestamp`, maps, types.

use rustc_hash::{FxHashMap, FxHashSet};
use samyama_graph::compare::{Equivalent, equals, identical};
use samyama_graph::{Map, Value, ValueType, simple_type};

use super::text::{text_up_to, to_unquoted};
use super::{Function, lenient, strict, string_argument, wrong_type};
use crate::ExecError;
use crate::expression::{Context, node_of, value_bytes};

pub(super) static FUNCTIONS: &[Function] = &[
    lenient("exists", 1..=1, |a, _| Ok(Value::Boolean(!a[0].is_null()))),
    lenient("nullif", 2..=2, |a, _| {
        Ok(if equals(&a[0], &a[1]) == Some(true) { Value::Null } else { a[0].clone() })
    }),
    lenient("timestamp", 0..=0, |_, c| {
        Ok(Value::Integer((c.clock_and_seed.statement_ns / 1_000_000) as i64))
    }),
    // A map projection. The result is null if the first argument is null. Otherwise it is one map with the
    // entries of all other arguments; the last duplicate key wins.
    lenient("map projection", 2..=usize::MAX, |a, _| {
        let [subject, maps @ ..] = a else { return Ok(Value::Null) };
        let maps =
            maps.iter().filter_map(|map| if let Value::Map(map) = map { Some(map.iter()) } else { None });
        let merged = Map::from_pairs(maps.flatten().map(|(key, value)| (key.clone(), value.clone())));
        Ok(if subject.is_null() { Value::Null } else { Value::from(merged) })
    }),
    // Checks an argument of a procedure: returns the value if it has the procedure's declared type. Converts
    // an integer to a float if a float is declared.
    lenient("procedure argument", 4..=4, |a, _| {
        let [value, Value::String(expected), procedure, name] = a else { return Ok(Value::Null) };
        let fits = |value| ValueType::parse(expected).is_none_or(|expected| expected.includes(value));
        if fits(value) {
            return Ok(value.clone());
        }
        match value {
            Value::Integer(integer) if fits(&Value::Float(0.0)) => Ok(Value::Float(*integer as f64)),
            _ => Err(ExecError::type_error(
                "InvalidArgumentType",
                format!(
                    "{} expected {expected} for `{}`, got {}",
                    to_unquoted(procedure),
                    to_unquoted(name),
                    value.type_name()
                ),
            )),
        }
    }),
    // Whether a bound variable matches the pattern `(n)`.
    strict("is pattern node", 1..=1, |a, _| Ok(Value::Boolean(node_of(&a[0])?.is_some()))),
    // Whether a path has no node twice, for the path mode ACYCLIC.
    strict("is acyclic", 1..=1, |a, _| {
        let Value::Path(path) = &a[0] else { return Err(wrong_type("ACYCLIC", "a Path", &a[0])) };
        let mut seen = FxHashSet::from_iter([path.start]);
        Ok(Value::Boolean(path.steps.iter().all(|step| seen.insert(step.node))))
    }),
    // Raises errors for functions defined in Cypher. Queries cannot call it directly.
    lenient("fail on argument", 1..=1, |a, _| {
        Err(ExecError::argument_error("InvalidArgumentValue", to_unquoted(&a[0])))
    }),
    strict("apoc.map.clean", 3..=3, clean_map),
    // Converts a list such as [[key, value], ...] to a map.
    lenient("map from pairs", 1..=1, |a, _| {
        let Value::List(pairs) = &a[0] else { return Ok(Value::Null) };
        let mut entries = Vec::new();
        for pair in pairs.iter() {
            if let Value::List(pair) = pair
                && let [Value::String(key), value] = &pair[..]
            {
                entries.push((key.clone(), value.clone()));
            }
        }
        Ok(Map::from_pairs(entries).into())
    }),
    // The constituent graphs of a composite database and their properties.
    lenient("graph.names", 0..=0, |_, c| {
        Ok(graphs(c)?.into_iter().map(|(name, _)| name).collect::<Vec<_>>().into())
    }),
    strict("graph.propertiesbyname", 1..=1, |a, c| {
        let expected = string_argument("graph.propertiesByName", &a[0])?.to_lowercase();
        let is_match = |name: &Value| matches!(name, Value::String(name) if **name == *expected);
        let found = graphs(c)?.into_iter().find(|(name, _)| is_match(name));
        found.map(|(_, properties)| properties).ok_or_else(|| ExecError::graph_not_found(&expected))
    }),
    strict("db.namefromelementid", 1..=1, |a, c| {
        let id = string_argument("db.nameFromElementId", &a[0])?;
        let (names, uuid) = (c.caller.resources.database_names.as_ref(), id.split(':').nth(1));
        let name = names.zip(uuid).and_then(|(names, uuid)| names.name_of(uuid, c.caller.security));
        let reason = || format!("`{id}` is not a valid element id");
        name.map(Value::String).ok_or_else(|| ExecError::argument_error("InvalidArgumentValue", reason()))
    }),
    lenient("valuetype", 1..=1, |a, c| {
        // Every list element needs its own string, even if the elements are shared.
        if matches!(a[0], Value::List(_)) {
            c.memory.ensure(value_bytes(&a[0]))?;
        }
        Ok(Value::from(type_text(&a[0])))
    })
    .without_copies(),
];

/// Removes entries from a map: those with a null value, with one of the keys, or with one of the values. A
/// value also matches a string that equals its text.
fn clean_map(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    fn strings(list: &[Value]) -> FxHashSet<&str> {
        list.iter()
            .filter_map(|item| if let Value::String(text) = item { Some(&**text) } else { None })
            .collect()
    }
    let [Value::Map(map), Value::List(keys), Value::List(values)] = arguments else {
        return Err(wrong_type("apoc.map.clean", "a Map and two Lists", &Value::from(arguments.to_vec())));
    };
    context.memory.ensure(arguments.iter().map(value_bytes).sum())?;
    let (keys, texts) = (strings(keys), strings(values));
    let text_bytes_max = texts.iter().map(|text| text.len()).max();
    let mut candidates = FxHashMap::<Equivalent, Vec<&Value>>::default();
    for value in values.iter() {
        context.check()?;
        candidates.entry(Equivalent(value.clone())).or_default().push(value);
    }
    let is_listed = |value: &Value| {
        candidates.get(&Equivalent(value.clone())).into_iter().flatten().any(|item| identical(item, value))
            || text_bytes_max.is_some_and(|bytes_max| texts.contains(&*text_up_to(value, bytes_max)))
    };
    let mut clean = Map::new();
    for (key, value) in map.iter() {
        context.check()?;
        if !(value.is_null() || keys.contains(&**key) || is_listed(value)) {
            clean.insert(key.clone(), value.clone());
        }
    }
    Ok(Value::from(clean))
}

/// Returns the graphs of the composite database on which the statement runs: names and properties.
fn graphs(context: &Context<'_>) -> Result<Vec<(Value, Value)>, ExecError> {
    let constituents = context.caller.resources.constituents.as_ref();
    let graphs = constituents
        .ok_or_else(|| ExecError::requires_composite("Listing graphs"))?
        .list(context.caller.security);
    Ok(graphs.into_iter().map(|(name, properties)| (Value::String(name), Value::Map(properties))).collect())
}

/// The order in which `valueType` names the types that a list holds.
const TYPE_ORDER: [&str; 20] = [
    "BOOLEAN",
    "STRING",
    "BYTES",
    "UUID",
    "INTEGER",
    "FLOAT",
    "DATE",
    "LOCAL TIME",
    "ZONED TIME",
    "LOCAL DATETIME",
    "ZONED DATETIME",
    "DURATION",
    "POINT",
    "VECTOR",
    "NODE",
    "RELATIONSHIP",
    "MAP",
    "LIST",
    "PATH",
    "NULL",
];

fn type_position(text: &str) -> usize {
    let name = text.split(['<', '>', '|']).next().unwrap_or(text).trim_end().trim_end_matches(" NOT NULL");
    TYPE_ORDER.iter().position(|candidate| *candidate == name).unwrap_or(TYPE_ORDER.len())
}

/// Returns the most precise type of a value, as `valueType` writes it.
fn type_text(value: &Value) -> String {
    match value {
        Value::Null => "NULL".to_owned(),
        Value::List(items) if items.is_empty() => "LIST<NOTHING> NOT NULL".to_owned(),
        Value::List(items) => {
            let mut types = Vec::from_iter(items.iter().map(type_text).collect::<FxHashSet<_>>());
            types.sort_by(|a, b| type_sort_key(a).cmp(&type_sort_key(b)));
            let nullable = types.iter().any(|name| name == "NULL");
            types.retain(|name| name != "NULL" || items.iter().all(Value::is_null));
            if nullable {
                types.iter_mut().for_each(|name| *name = name.trim_end_matches(" NOT NULL").to_owned());
            }
            format!("LIST<{}> NOT NULL", types.join(" | "))
        }
        Value::Vector(vector) => {
            let name = vector.coordinate_type().name().trim_end_matches("64");
            format!("VECTOR<{name} NOT NULL>({}) NOT NULL", vector.dimension())
        }
        other => format!("{} NOT NULL", simple_type(other).unwrap_or("ANY")),
    }
}

/// Returns the sort key of an element type. Types of lists are ordered by the types of their elements.
fn type_sort_key(text: &str) -> (Vec<usize>, &str) {
    let (mut positions, mut rest) = (vec![type_position(text)], text);
    while let Some((_, element)) = rest.split_once("LIST<") {
        positions.push(type_position(element));
        rest = element;
    }
    (positions, text)
}
