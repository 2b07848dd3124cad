//! Builds a projection from the rows of the `gds.graph.project` aggregation or the two
//! `gds.graph.project.cypher` queries.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use samyama_exec::ExecError;
use samyama_exec::expression::functions::excerpt;
use samyama_exec::expression::functions::gds_projection::{NODE_RECORD, RELATIONSHIP_RECORD, SHAPE_RECORD};
use samyama_graph::{Map, Value, decode_value};

use super::{check_node_count, node_property_array, relationship_weight};
use crate::array::Array;
use crate::computation::Computation;
use crate::operands::{OutputList, input};
use crate::transform::relationships::{ParallelMerge, RelationshipArrays, RelationshipOutput};

/// The placeholder for a missing label or relationship type.
const ALL: &str = "__ALL__";
/// Memory per entry, covering both the builder's arrays and the final ones.
const ENTRY_BYTES: usize = 96;
/// A decoded record takes at most this many times its encoded size.
const DECODING_FACTOR: usize = 48;
pub const NAMES_MAX: usize = 1_000;
const NAME_BYTES_MAX: usize = 1_000;

/// The relationships of one type, with the ids of their nodes.
#[derive(Default)]
struct TypeRows {
    ends: Vec<(i64, i64)>,
    /// An array is shorter than `ends` if the last relationships lack the property.
    properties: BTreeMap<Arc<str>, Vec<f64>>,
}

#[derive(Default)]
struct RowProjection {
    /// Whether a row has supplied each node's labels and properties. As in GDS, the first such row wins.
    nodes: FxHashMap<i64, bool>,
    labels: BTreeMap<Arc<str>, Vec<i64>>,
    properties: BTreeMap<Arc<str>, Vec<(i64, Value)>>,
    types: BTreeMap<Arc<str>, TypeRows>,
}

type ProjectionOutput = (
    // The node ids.
    Vec<i64>,
    // Labels with their positions.
    OutputList<(Arc<str>, Vec<u32>)>,
    // Node property keys with their values and labels.
    OutputList<(Arc<str>, Array, OutputList<Arc<str>>)>,
    // Types with their relationships and property keys.
    OutputList<(Arc<str>, RelationshipOutput, OutputList<Arc<str>>)>,
);

input! {
    pub struct ReadRows<'a> {
        /// The chunks of [`samyama_exec::expression::functions::gds_projection`].
        rows: &'a Value,
        undirected: Vec<&'a str>,
    }
}

pub fn from_aggregation(input: ReadRows<'_>, job: &Computation<'_>) -> Result<ProjectionOutput, ExecError> {
    let malformed = || job.failed("`rows` was not created by the function gds.graph.project");
    let (mut projection, mut shape, mut longest) =
        (RowProjection::default(), (Value::Null, Arc::default()), 0);
    for chunk in items_of(input.rows) {
        let Value::Bytes(bytes) = chunk else { return Err(malformed()) };
        job.grow_by(DECODING_FACTOR * bytes.len().saturating_sub(longest))?;
        longest = longest.max(bytes.len());
        let mut rest = &bytes[..];
        while let Some(&tag) = rest.split_off_first() {
            match (tag, items_of(&decode_value(&mut rest).map_err(|_| malformed())?)) {
                (NODE_RECORD, [id, labels, properties]) => {
                    projection.add_node(id, labels, map_of(properties, job)?, job)?
                }
                (SHAPE_RECORD, [type_name, Value::Map(keys)]) => {
                    shape = (type_name.clone(), Arc::clone(keys))
                }
                (RELATIONSHIP_RECORD, [Value::Integer(source), Value::Integer(target), values @ ..])
                    if [source, target].iter().all(|id| projection.nodes.contains_key(id)) =>
                {
                    let properties = shape.1.iter().map(|(key, _)| key).zip(values);
                    projection.add_relationship((*source, *target), &shape.0, properties, job)?;
                }
                _ => return Err(malformed()),
            }
        }
    }
    projection.finish(&input.undirected, job)
}

input! {
    pub struct ReadQueries<'a> {
        node_query: &'a str,
        relationship_query: &'a str,
        parameters: &'a Value,
        /// Whether a relationship to a node outside the projection is an error.
        validates: bool,
    }
}

pub fn from_queries(
    input: ReadQueries<'_>,
    job: &mut Computation<'_>,
) -> Result<ProjectionOutput, ExecError> {
    let (mut projection, validates) = (RowProjection::default(), input.validates);
    let parameters = if let Value::Map(map) = input.parameters { Arc::clone(map) } else { Arc::default() };
    let take = |row: &mut Map, column| row.remove(column).unwrap_or_default();
    each_row(input.node_query, &parameters, job, |mut row, job| {
        let (id, labels) = (take(&mut row, "id"), take(&mut row, "labels"));
        projection.add_node(&id, &labels, Some(&row), job)
    })?;
    each_row(input.relationship_query, &parameters, job, |mut row, job| {
        let ends = (id_of(&take(&mut row, "source"), job)?, id_of(&take(&mut row, "target"), job)?);
        match [ends.0, ends.1].into_iter().find(|id| !projection.nodes.contains_key(id)) {
            None => projection.add_relationship(ends, &take(&mut row, "type"), row.iter(), job),
            Some(id) if validates => Err(job.failed(&format!(
                "a relationship references node {id}, which is not projected. `validateRelationships: \
                 false` skips it"
            ))),
            Some(_) => Ok(()),
        }
    })?;
    projection.finish(&[], job)
}

fn each_row(
    text: &str,
    parameters: &Arc<Map>,
    job: &mut Computation<'_>,
    mut add: impl FnMut(Map, &Computation<'_>) -> Result<(), ExecError>,
) -> Result<(), ExecError> {
    let query = job.context.compile(&text.into(), parameters)?;
    let mut cursor = job.context.query(&query)?;
    while let Some(rows) = cursor.next(job.context)? {
        for row in rows {
            // Data retained by this operation is accounted separately and must not count toward the query
            // limit.
            let row = Map::from_pairs(query.fields.iter().cloned().zip(row));
            samyama_base::allocator::untracked(|| add(row.clone(), job))?;
        }
    }
    Ok(())
}

fn items_of(list: &Value) -> &[Value] {
    if let Value::List(items) = list { items } else { &[] }
}

fn map_of<'v>(value: &'v Value, job: &Computation<'_>) -> Result<Option<&'v Map>, ExecError> {
    match value {
        Value::Map(map) => Ok(Some(map)),
        Value::Null => Ok(None),
        other => Err(job.failed(&format!("properties must be a map, got {:.60}", excerpt(other)))),
    }
}

fn id_of(value: &Value, job: &Computation<'_>) -> Result<i64, ExecError> {
    match value {
        Value::Integer(id @ 0..) => Ok(*id),
        other => Err(job
            .failed(&format!("a node must be a node or a non-negative integer, got {:.60}", excerpt(other)))),
    }
}

fn name_of(value: &Value, job: &Computation<'_>) -> Result<Arc<str>, ExecError> {
    match value {
        Value::String(name) if !["", "*"].contains(&&**name) => Ok(Arc::clone(name)),
        Value::Null => Ok(ALL.into()),
        other => Err(job.failed(&format!("{:.60} cannot be a label or a type", excerpt(other)))),
    }
}

/// Returns the entry of a label, type or key. Python keeps these names, and each is only charged as a part of its array.
fn entry_of<'t, T: Default>(
    table: &'t mut BTreeMap<Arc<str>, T>,
    name: &Arc<str>,
    job: &Computation<'_>,
) -> Result<&'t mut T, ExecError> {
    if name.len() > NAME_BYTES_MAX || (table.len() >= NAMES_MAX && !table.contains_key(name)) {
        let reason = format!(
            "a projection can have at most {NAMES_MAX} labels, types and keys, each of at most \
             {NAME_BYTES_MAX} bytes"
        );
        return Err(job.failed(&reason));
    }
    Ok(table.entry(Arc::clone(name)).or_default())
}

impl RowProjection {
    fn add_node(
        &mut self,
        id: &Value,
        labels: &Value,
        properties: Option<&Map>,
        job: &Computation<'_>,
    ) -> Result<(), ExecError> {
        job.step(0)?;
        let id = id_of(id, job)?;
        let is_described = !labels.is_null() || properties.is_some();
        match self.nodes.get(&id) {
            Some(was_described) if *was_described || !is_described => return Ok(()),
            _ => self.nodes.insert(id, is_described),
        };
        let labels = if let Value::List(items) = labels { items } else { std::slice::from_ref(labels) };
        for label in labels.iter().filter(|label| !label.is_null()) {
            entry_of(&mut self.labels, &name_of(label, job)?, job)?.push(id);
        }
        for (key, value) in properties.into_iter().flat_map(Map::iter) {
            job.grow(value)?;
            entry_of(&mut self.properties, key, job)?.push((id, value.clone()));
        }
        job.grow_by(ENTRY_BYTES * (1 + labels.len() + properties.map_or(0, Map::len)))
    }

    fn add_relationship<'v>(
        &mut self,
        ends: (i64, i64),
        type_name: &Value,
        properties: impl Iterator<Item = (&'v Arc<str>, &'v Value)>,
        job: &Computation<'_>,
    ) -> Result<(), ExecError> {
        job.step(0)?;
        let rows = entry_of(&mut self.types, &name_of(type_name, job)?, job)?;
        for (key, value) in properties {
            let weights = entry_of(&mut rows.properties, key, job)?;
            job.grow_by(2 * size_of::<f64>() * (rows.ends.len() + 1 - weights.len()))?;
            weights.resize(rows.ends.len(), f64::NAN);
            weights.push(relationship_weight(key, value, f64::NAN).map_err(|reason| job.failed(&reason))?);
        }
        rows.ends.push(ends);
        job.grow_by(ENTRY_BYTES)
    }

    fn finish(self, undirected: &[&str], job: &Computation<'_>) -> Result<ProjectionOutput, ExecError> {
        check_node_count(self.nodes.len(), job)?;
        let mut ids: Vec<i64> = self.nodes.into_keys().collect();
        ids.sort_unstable();
        let position = |id: &i64| ids.partition_point(|other| other < id);
        let mut labels: BTreeMap<_, Vec<u32>> = self
            .labels
            .into_iter()
            .map(|(name, members)| (name, members.iter().map(|id| position(id) as u32).collect()))
            .collect();
        let mut has_label = vec![false; ids.len()];
        labels.values().flatten().for_each(|position| has_label[*position as usize] = true);
        for position in (0..ids.len()).filter(|position| !has_label[*position]) {
            labels.entry(ALL.into()).or_default().push(position as u32);
        }
        for positions in labels.values_mut() {
            positions.sort_unstable();
            positions.dedup();
        }
        let mut properties = Vec::new();
        for (key, entries) in self.properties {
            job.step(ids.len())?;
            job.grow_by(ids.len() * 2 * size_of::<Value>())?;
            let (mut values, mut is_set) = (vec![Value::Null; ids.len()], vec![false; ids.len()]);
            entries
                .into_iter()
                .for_each(|(id, value)| (values[position(&id)], is_set[position(&id)]) = (value, true));
            let owners = labels
                .iter()
                .filter(|(_, members)| members.iter().any(|position| is_set[*position as usize]));
            let owners = owners.map(|(name, _)| Arc::clone(name)).collect();
            let values = node_property_array(&key, ids.len(), |position| values[position].clone(), job)?;
            properties.push((key, values, owners));
        }
        let mut types = Vec::new();
        for (name, rows) in self.types {
            job.grow_by((ids.len() + 2 * rows.ends.len() * rows.properties.len()) * 2 * size_of::<usize>())?;
            let ends: Vec<_> = rows
                .ends
                .iter()
                .map(|(source, target)| (position(source) as u32, position(target) as u32))
                .collect();
            let weights: Vec<_> = rows.properties.values().map(Vec::as_slice).collect();
            let is_undirected = undirected.contains(&"*") || undirected.contains(&&*name);
            let arrays = RelationshipArrays::from_endpoints(
                ids.len(),
                &ends,
                &weights,
                is_undirected,
                &ParallelMerge::default(),
                job,
            )?;
            types.push((name, arrays.into_output(), rows.properties.into_keys().collect()));
        }
        Ok((ids, labels.into_iter().collect(), properties.into(), types.into()))
    }
}
