//! APOC functions for lists, strings, maps and node degrees, compatible with APOC 5.26. Where APOC returns
//! hash order, these preserve the order of the first list.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use samyama_graph::compare::{Comparison, compare, equivalent, order};
use samyama_graph::{Direction, Map, NodeId, TypeId, Value};
use smallvec::SmallVec;

use super::json::scalar_text;
use super::list::list;
use super::text::to_unquoted;
use super::{Function, float_argument, lenient, strict, string_argument, wrong_type};
use crate::expression::statement::is_simple;
use crate::expression::{Context, as_list, deleted_node};
use crate::{AdjList, ExecError, Read};

pub(super) static FUNCTIONS: &[Function] = &[
    strict("apoc.coll.min", 1..=1, |a, _| Ok(extreme(list("apoc.coll.min", &a[0])?, Ordering::Less))),
    strict("apoc.coll.max", 1..=1, |a, _| Ok(extreme(list("apoc.coll.max", &a[0])?, Ordering::Greater))),
    strict("apoc.coll.sum", 1..=1, |a, _| {
        sum(list("apoc.coll.sum", &a[0])?).map(|sum| sum.map_or(Value::Null, Value::Float))
    }),
    strict("apoc.coll.avg", 1..=1, |a, _| {
        let items = list("apoc.coll.avg", &a[0])?;
        Ok(sum(items)?.map_or(Value::Null, |sum| Value::Float(sum / items.len() as f64)))
    }),
    strict("apoc.coll.sort", 1..=1, |a, c| {
        let mut items = list("apoc.coll.sort", &a[0])?.to_vec();
        c.memory.ensure_list(items.len())?;
        items.sort_by(order);
        Ok(items.into())
    }),
    strict("apoc.coll.toset", 1..=1, |a, c| {
        let items = list("apoc.coll.toSet", &a[0])?;
        c.memory.ensure_list(items.len())?;
        Ok(Vec::from_iter(distinct(items).into_iter().cloned()).into())
    }),
    lenient("apoc.coll.contains", 2..=2, |a, _| {
        let is_present = !a[1].is_null()
            && or_empty("apoc.coll.contains", &a[0])?.iter().any(|item| equivalent(item, &a[1]));
        Ok(Value::Boolean(is_present))
    }),
    lenient("apoc.coll.indexof", 2..=2, |a, _| {
        let items = or_empty("apoc.coll.indexOf", &a[0])?;
        let position = items.iter().position(|item| !a[1].is_null() && equivalent(item, &a[1]));
        Ok(Value::Integer(position.map_or(-1, |position| position as i64)))
    }),
    lenient("apoc.coll.removeall", 2..=2, |a, c| {
        if a[0].is_null() {
            return Ok(Value::Null);
        }
        let (items, excluded) =
            (list("apoc.coll.removeAll", &a[0])?, sorted(or_empty("apoc.coll.removeAll", &a[1])?));
        collect_list(items.iter().filter(|item| !sorted_contains(&excluded, item)), c)
    }),
    lenient("apoc.coll.subtract", 2..=2, |a, c| {
        if a[0].is_null() || a[1].is_null() {
            return Ok(a[0].clone());
        }
        let (items, excluded) =
            (list("apoc.coll.subtract", &a[0])?, sorted(list("apoc.coll.subtract", &a[1])?));
        collect_list(distinct(items).into_iter().filter(|item| !sorted_contains(&excluded, item)), c)
    }),
    lenient("apoc.coll.intersection", 2..=2, |a, c| {
        let name = "apoc.coll.intersection";
        let (items, others) = (or_empty(name, &a[0])?, sorted(or_empty(name, &a[1])?));
        collect_list(distinct(items).into_iter().filter(|item| sorted_contains(&others, item)), c)
    }),
    lenient("apoc.coll.union", 2..=2, |a, c| {
        let all = [or_empty("apoc.coll.union", &a[0])?, or_empty("apoc.coll.union", &a[1])?].concat();
        if a[0].is_null() && a[1].is_null() {
            Ok(Value::Null)
        } else {
            collect_list(distinct(&all).into_iter(), c)
        }
    }),
    lenient("apoc.coll.unionall", 2..=2, |a, c| {
        let name = "apoc.coll.unionAll";
        let both = or_empty(name, &a[0])?.iter().chain(or_empty(name, &a[1])?);
        if a[0].is_null() && a[1].is_null() { Ok(Value::Null) } else { collect_list(both, c) }
    }),
    strict("apoc.coll.pairsmin", 1..=1, |a, c| {
        let items = list("apoc.coll.pairsMin", &a[0])?;
        c.memory.ensure_list(items.len().saturating_mul(3))?;
        Ok(items.windows(2).map(|pair| Value::from(pair.to_vec())).collect::<Vec<_>>().into())
    }),
    strict("apoc.coll.pairs", 1..=1, |a, c| {
        let items = list("apoc.coll.pairs", &a[0])?;
        c.memory.ensure_list(items.len().saturating_mul(3))?;
        let next = items.iter().skip(1).cloned().chain([Value::Null]);
        Ok(items
            .iter()
            .zip(next)
            .map(|(item, next)| Value::from(vec![item.clone(), next]))
            .collect::<Vec<_>>()
            .into())
    }),
    strict("apoc.coll.runningtotal", 1..=1, running_total),
    strict("apoc.positions of", 2..=2, positions_of),
    strict("apoc.text.join", 2..=2, join),
    strict("apoc.map.frompairs", 1..=1, |a, c| {
        let pair = |pair: &Value| match list("apoc.map.fromPairs", pair)? {
            [] => Err(wrong_type("apoc.map.fromPairs", "key-value pairs", pair)),
            [key, rest @ ..] => Ok((key.clone(), rest.first().cloned().unwrap_or_default())),
        };
        let pairs: Vec<_> = list("apoc.map.fromPairs", &a[0])?.iter().map(pair).collect::<Result<_, _>>()?;
        map_of("apoc.map.fromPairs", pairs, c)
    }),
    lenient("apoc.map.fromlists", 2..=2, |a, c| {
        let (keys, values) = (list("apoc.map.fromLists", &a[0])?, list("apoc.map.fromLists", &a[1])?);
        if keys.len() != values.len() {
            return Err(ExecError::call_failed(
                "function",
                "apoc.map.fromLists",
                "the lists must have the same size",
            ));
        }
        map_of("apoc.map.fromLists", keys.iter().cloned().zip(values.iter().cloned()), c)
    }),
    lenient("apoc.map.merge", 2..=2, |a, _| merge("apoc.map.merge", a)),
    strict("apoc.map.mergelist", 1..=1, |a, _| {
        merge("apoc.map.mergeList", list("apoc.map.mergeList", &a[0])?)
    }),
    lenient("apoc.map.setkey", 3..=3, |a, _| {
        let mut map = map("apoc.map.setKey", &a[0])?;
        map.insert(Arc::from(string_argument("apoc.map.setKey", &a[1])?), a[2].clone());
        Ok(map.into())
    }),
    strict("apoc.map.flatten", 1..=2, |a, c| {
        let delimiter = a.get(1).map_or(Ok("."), |value| string_argument("apoc.map.flatten", value))?;
        let mut pairs = Vec::new();
        flatten(&map("apoc.map.flatten", &a[0])?, "", delimiter, &mut pairs, c)?;
        Ok(Map::from_pairs(pairs).into())
    }),
    // Names containing a space are helpers for the functions defined in Cypher in
    // `python/samyama/_cypher/functions`.
    strict("apoc.without keys", 3..=3, |a, _| {
        let keys = sorted(list("apoc.map.removeKeys", &a[1])?);
        Ok(without_keys(&map("apoc.map.removeKeys", &a[0])?, &keys, matches!(a[2], Value::Boolean(true)))
            .into())
    }),
    strict("apoc.sorted by", 3..=3, |a, _| Ok(sort_by_keys(as_list(&a[0]), as_list(&a[1]), as_list(&a[2])))),
    strict("apoc.grouped by", 2..=2, |a, _| Ok(group_by_keys(as_list(&a[0]), as_list(&a[1])))),
    strict("apoc.relationship types", 1..=1, |a, c| relationship_types(&a[0], c)),
    lenient("apoc.fail with", 2..=2, |a, _| {
        Err(ExecError::call_failed("function", &to_unquoted(&a[0]), &to_unquoted(&a[1])))
    }),
    strict("apoc.node.degree", 1..=2, |a, c| degree("apoc.node.degree", a, &BOTH, c)),
    strict("apoc.node.degree.in", 1..=2, |a, c| degree("apoc.node.degree.in", a, &[Direction::Incoming], c)),
    strict("apoc.node.degree.out", 1..=2, |a, c| {
        degree("apoc.node.degree.out", a, &[Direction::Outgoing], c)
    }),
];

const BOTH: [Direction; 2] = [Direction::Outgoing, Direction::Incoming];

/// Returns the elements of a list. Null counts as an empty list.
pub(super) fn or_empty<'v>(function: &str, value: &'v Value) -> Result<&'v [Value], ExecError> {
    if value.is_null() { Ok(&[]) } else { list(function, value) }
}

fn map(function: &str, value: &Value) -> Result<Map, ExecError> {
    match value {
        Value::Null => Ok(Map::new()),
        Value::Map(map) => Ok((**map).clone()),
        other => Err(wrong_type(function, "a Map", other)),
    }
}

/// Returns the minimum or maximum non-null element. If two are incomparable, the first wins.
fn extreme(items: &[Value], ordering: Ordering) -> Value {
    let non_null = items.iter().filter(|item| !item.is_null());
    let best = non_null
        .reduce(|best, item| if compare(item, best) == Comparison::Ordered(ordering) { item } else { best });
    best.cloned().unwrap_or_default()
}

/// Sorts the elements for [`sorted_contains`].
fn sorted(items: &[Value]) -> Vec<&Value> {
    let mut sorted: Vec<_> = items.iter().collect();
    sorted.sort_by(|left, right| order(left, right));
    sorted
}

fn sorted_contains(sorted: &[&Value], value: &Value) -> bool {
    sorted.binary_search_by(|item| order(item, value)).is_ok()
}

/// Returns each value once, at the position of its first occurrence.
pub(super) fn distinct(items: &[Value]) -> Vec<&Value> {
    let mut positions: Vec<usize> = (0..items.len()).collect();
    positions.sort_by(|left, right| order(&items[*left], &items[*right]));
    positions.dedup_by(|index, previous| equivalent(&items[*index], &items[*previous]));
    positions.sort_unstable();
    positions.into_iter().map(|position| &items[position]).collect()
}

fn collect_list<'v>(
    items: impl Iterator<Item = &'v Value>,
    context: &Context<'_>,
) -> Result<Value, ExecError> {
    let items: Vec<_> = items.cloned().collect();
    context.memory.ensure_list(items.len())?;
    Ok(items.into())
}

/// Returns the sum, or None for an empty list.
fn sum(items: &[Value]) -> Result<Option<f64>, ExecError> {
    let mut sum = None;
    for item in items {
        sum = Some(sum.unwrap_or(0.0) + float_argument("apoc.coll.sum", item)?);
    }
    Ok(sum)
}

/// As in APOC, whole totals are integers, and an empty list gives null.
fn running_total(arguments: &[Value], _: &mut Context<'_>) -> Result<Value, ExecError> {
    let (name, mut total) = ("apoc.coll.runningTotal", 0.0);
    let totals = list(name, &arguments[0])?.iter().map(|item| {
        total += float_argument(name, item)?;
        Ok(if total as i64 as f64 == total { Value::Integer(total as i64) } else { Value::Float(total) })
    });
    let totals: Vec<_> = totals.collect::<Result<_, ExecError>>()?;
    Ok(if totals.is_empty() { Value::Null } else { totals.into() })
}

/// Returns the character positions of all occurrences of a string, including overlapping ones.
fn positions_of(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let name = "apoc.text.indexesOf";
    let (text, lookup) = (string_argument(name, &arguments[0])?, string_argument(name, &arguments[1])?);
    let mut found = Vec::new();
    for ((offset, _), position) in text.char_indices().zip(0..) {
        context.check_if_ticked()?;
        if text[offset..].starts_with(lookup) {
            context.memory.ensure_list(found.len())?;
            found.push(Value::Integer(position));
        }
    }
    Ok(found.into())
}

fn join(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let (texts, delimiter) =
        (list("apoc.text.join", &arguments[0])?, string_argument("apoc.text.join", &arguments[1])?);
    let mut joined = String::new();
    for (position, text) in texts.iter().enumerate() {
        joined.push_str(if position > 0 { delimiter } else { "" });
        joined.push_str(if text.is_null() { "null" } else { string_argument("apoc.text.join", text)? });
        context.memory.ensure_string(joined.len())?;
    }
    Ok(joined.into())
}

/// Creates a map. Keys are converted to strings; entries whose key is null are omitted.
fn map_of(
    function: &str,
    pairs: impl IntoIterator<Item = (Value, Value)>,
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let mut entries = Vec::new();
    for (key, value) in pairs.into_iter().filter(|(key, _)| !key.is_null()) {
        context.step()?;
        let key = match key {
            Value::String(text) => text,
            scalar if is_simple(&scalar) => scalar_text(&scalar).into(),
            other => return Err(wrong_type(function, "scalars as keys", &other)),
        };
        entries.push((key, value));
    }
    Ok(Map::from_pairs(entries).into())
}

fn merge(function: &str, maps: &[Value]) -> Result<Value, ExecError> {
    let mut pairs = BTreeMap::new();
    for entry in maps {
        pairs.extend(map(function, entry)?.iter().map(|(key, value)| (Arc::clone(key), value.clone())));
    }
    Ok(Map::from_pairs(pairs).into())
}

fn flatten(
    map: &Map,
    prefix: &str,
    delimiter: &str,
    pairs: &mut Vec<(Arc<str>, Value)>,
    context: &Context<'_>,
) -> Result<(), ExecError> {
    for (key, value) in map.iter() {
        context.memory.ensure_string(prefix.len() + key.len() + delimiter.len())?;
        match value {
            Value::Map(inner) => {
                flatten(inner, &format!("{prefix}{key}{delimiter}"), delimiter, pairs, context)?
            }
            other => pairs.push((format!("{prefix}{key}").into(), other.clone())),
        }
    }
    Ok(())
}

/// With `is_recursive`, also removes the keys from nested maps and drops any maps and lists that become
/// empty.
fn without_keys(map: &Map, keys: &[&Value], is_recursive: bool) -> Map {
    let inner = |value: &Value| match value {
        Value::Map(map) => {
            Some(without_keys(map, keys, true)).filter(|rest| !rest.is_empty()).map(Value::from)
        }
        other => Some(other.clone()),
    };
    let rest = |value: &Value| match value {
        _ if !is_recursive => Some(value.clone()),
        Value::List(items) => Some(Vec::from_iter(items.iter().filter_map(inner)))
            .filter(|rest| !rest.is_empty())
            .map(Value::from),
        other => inner(other),
    };
    let entries = map.iter().filter(|(key, _)| !sorted_contains(keys, &Value::String(Arc::clone(key))));
    Map::from_pairs(entries.filter_map(|(key, value)| Some((Arc::clone(key), rest(value)?))))
}

/// Stably sorts items by their key lists, with null as the smallest value.
fn sort_by_keys(items: &[Value], keys: &[Value], are_ascending: &[Value]) -> Value {
    let mut rows: Vec<_> = items.iter().zip(keys.iter().map(as_list)).collect();
    rows.sort_by(|(_, left), (_, right)| {
        let mut orders = left.iter().zip(*right).zip(are_ascending).map(|((left, right), is_ascending)| {
            let ascending = right.is_null().cmp(&left.is_null()).then_with(|| order(left, right));
            if matches!(is_ascending, Value::Boolean(true)) { ascending } else { ascending.reverse() }
        });
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    });
    Vec::from_iter(rows.into_iter().map(|(item, _)| item.clone())).into()
}

/// Returns a list of the items for each distinct key, in the order in which the keys first occur.
fn group_by_keys(items: &[Value], keys: &[Value]) -> Value {
    let mut positions: Vec<usize> = (0..items.len().min(keys.len())).collect();
    positions.sort_by(|left, right| order(&keys[*left], &keys[*right]));
    let mut groups: Vec<_> =
        positions.chunk_by(|left, right| equivalent(&keys[*left], &keys[*right])).collect();
    groups.sort_unstable_by_key(|group| group[0]);
    let members =
        |group: &[usize]| Value::from(Vec::from_iter(group.iter().map(|position| items[*position].clone())));
    Vec::from_iter(groups.into_iter().map(members)).into()
}

fn relationship_types(node: &Value, context: &mut Context<'_>) -> Result<Value, ExecError> {
    let Value::Node(node) = *node else {
        return Err(wrong_type("apoc.node.relationship.types", "a Node", node));
    };
    if !context.graph().node_exists(node) {
        return Err(deleted_node(node));
    }
    let list = |direction| AdjList { node, direction, types: None };
    BOTH.into_iter().for_each(|direction| context.record_read(|| Read::Adjacency(list(direction))));
    let graph = context.graph();
    let is_present = |id: &TypeId| BOTH.iter().any(|dir| graph.degree(node, *dir, Some(*id)) > 0);
    let types = (0..graph.token_counts().1).map(|id| TypeId(id as u16)).filter(is_present);
    let names = Vec::from_iter(types.map(|id| Value::String(Arc::clone(graph.relationship_type_name(id)))));
    context.check_if_due()?;
    Ok(names.into())
}

/// Yields the parts of a filter such as `KNOWS>|<LIKES`. Like Java's `split`, it drops empty parts at the end.
pub fn relationship_filter(text: &str) -> impl Iterator<Item = (&'static [Direction], Option<&str>)> {
    let parts = text.trim_end_matches('|').split_terminator('|');
    parts.chain(text.is_empty().then_some("")).map(direction_and_type)
}

/// Reads a filter such as `KNOWS`, `KNOWS>`, `<KNOWS`, `>` or `<`. Returns the directions and the
/// relationship type; None means any type.
fn direction_and_type(text: &str) -> (&'static [Direction], Option<&str>) {
    let text = text.trim();
    let name = text.trim_matches(['<', '>', ':']);
    let name = name.strip_prefix('`').and_then(|quoted| quoted.strip_suffix('`')).unwrap_or(name);
    let has = |arrow| text.starts_with(arrow) || text.ends_with(arrow);
    let dirs: &[Direction] = match (has('<'), has('>')) {
        (true, false) => &BOTH[1..],
        (false, true) => &BOTH[..1],
        _ => &BOTH,
    };
    (dirs, (!name.is_empty()).then_some(name))
}

fn degree(
    function: &str,
    arguments: &[Value],
    directions: &[Direction],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let Value::Node(node) = &arguments[0] else { return Err(wrong_type(function, "a Node", &arguments[0])) };
    let filter = arguments.get(1).map_or(Ok(""), |types| string_argument(function, types))?;
    if !context.graph().node_exists(*node) {
        return Err(deleted_node(*node));
    }
    let mut count = 0;
    for (dirs, name) in relationship_filter(filter) {
        context.step()?;
        let selected: SmallVec<_, 2> = dirs.iter().copied().filter(|dir| directions.contains(dir)).collect();
        count += degree_of(*node, &selected, name, context);
    }
    Ok(Value::Integer(count as i64))
}

/// A self-loop appears in both directions but counts once.
pub(super) fn degree_of(
    node: NodeId,
    directions: &[Direction],
    name: Option<&str>,
    context: &mut Context<'_>,
) -> u64 {
    let mut count = directions.iter().map(|direction| relationships(node, *direction, name, context)).sum();
    let graph = context.graph();
    let kind = name.map(|name| graph.relationship_type(name));
    if directions.len() == 2 && kind != Some(None) {
        graph.adjacency_towards(node, Direction::Outgoing, kind.flatten(), node, |loops| {
            count -= loops.len() as u64
        });
    }
    count
}

fn relationships(node: NodeId, direction: Direction, name: Option<&str>, context: &mut Context<'_>) -> u64 {
    context.record_read(|| {
        let types = name.map(|name| Arc::from([Arc::from(name)]));
        Read::Adjacency(AdjList { node, direction, types })
    });
    let graph = context.graph();
    let kind = name.map(|name| graph.relationship_type(name));
    if kind == Some(None) {
        return 0;
    }
    graph.degree(node, direction, kind.flatten())
}
