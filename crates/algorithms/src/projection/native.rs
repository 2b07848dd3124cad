//! Projects nodes and relationships by label and type, subject to the user's privileges.

use samyama_exec::ExecError;
use samyama_graph::{Direction, Graph, KeyId, NodeId, RelationshipId, TypeId, Value};

use super::{check_node_count, node_property_array, relationship_weight};
use crate::adjacency::Adjacency;
use crate::array::Array;
use crate::computation::{CHUNK_NODES, Computation};
use crate::operands::{OutputList, input};
use crate::transform::nodes::sorted_union;
use crate::transform::relationships::{ParallelMerge, RelationshipArrays, RelationshipOutput};

input! {
    pub struct ReadNodes<'a> {
        /// `*` means all nodes.
        labels: Vec<&'a str>,
    }
}

/// Returns the ids of all nodes with these labels, and the positions for each label.
pub fn nodes(
    input: ReadNodes<'_>,
    job: &Computation<'_>,
) -> Result<(Vec<i64>, OutputList<Vec<u32>>), ExecError> {
    let graph = job.context.graph();
    let mut by_label = Vec::new();
    for name in input.labels {
        let (mut found, mut next) = (Vec::new(), Some(NodeId(0)));
        while let Some(from) = next {
            job.step(CHUNK_NODES)?;
            next = match name {
                "*" => graph.nodes_from(from, CHUNK_NODES, &mut found),
                _ => graph
                    .label(name)
                    .and_then(|label| graph.nodes_with_label_from(label, from, CHUNK_NODES, &mut found)),
            };
        }
        by_label.push(found.into_iter().map(|id| id.0 as i64).collect::<Vec<_>>());
    }
    let ids = sorted_union(by_label.iter().map(Vec::as_slice));
    check_node_count(ids.len(), job)?;
    let index = PositionIndex::new(&ids);
    let positions = |members: Vec<i64>| members.into_iter().filter_map(|id| index.find(id)).collect();
    let positions = by_label.into_iter().map(positions).collect();
    Ok((ids, positions))
}

input! {
    pub struct ReadNodeProperty<'a> {
        ids: &'a [i64],
        name: &'a str,
        /// Positions, with their property key and default value.
        sources: Vec<(&'a [i64], &'a str, &'a Value)>,
    }
}

pub fn node_property(input: ReadNodeProperty<'_>, job: &Computation<'_>) -> Result<Array, ExecError> {
    let (graph, ids) = (job.context.graph(), input.ids);
    let keys: Vec<_> = input.sources.iter().map(|(_, key, _)| graph.property_key(key)).collect();
    let value_at = |position: usize| {
        let has_node = |positions: &[i64]| {
            positions.len() == ids.len() || positions.binary_search(&(position as i64)).is_ok()
        };
        let sources = input.sources.iter().zip(&keys).filter(|((positions, ..), _)| has_node(positions));
        let stored = sources
            .clone()
            .rev()
            .filter_map(|(_, key)| Some(graph.node_property(NodeId(ids[position] as u64), (*key)?)));
        let defaults = sources.map(|((.., default), _)| (*default).clone());
        stored.chain(defaults).find(|value| !value.is_null()).unwrap_or_default()
    };
    node_property_array(input.name, ids.len(), value_at, job)
}

/// Finds the position of a node by its id.
struct PositionIndex<'a> {
    ids: &'a [i64],
    /// Indexed by offset from the first id. Empty if the ids are too sparse.
    table: Vec<u32>,
}

impl<'a> PositionIndex<'a> {
    const SLOTS_PER_NODE_MAX: usize = 8;

    fn new(ids: &'a [i64]) -> Self {
        let span = ids.last().map_or(0, |last| (last - ids[0]) as usize + 1);
        let mut table = Vec::new();
        if span > ids.len() && span <= Self::SLOTS_PER_NODE_MAX * ids.len() {
            table.resize(span, u32::MAX);
            ids.iter().zip(0..).for_each(|(id, position)| table[(id - ids[0]) as usize] = position);
        }
        Self { ids, table }
    }

    #[inline]
    fn find(&self, id: i64) -> Option<u32> {
        let slot = usize::try_from(id - self.ids.first()?).ok()?;
        let last = self.ids.len() - 1;
        if self.ids[last] - self.ids[0] == last as i64 {
            (slot <= last).then_some(slot as u32)
        } else if self.table.is_empty() {
            self.ids.binary_search(&id).ok().map(|position| position as u32)
        } else {
            self.table.get(slot).copied().filter(|position| *position != u32::MAX)
        }
    }
}

struct ProjectedType<'a> {
    graph: &'a Graph,
    index: PositionIndex<'a>,
    /// None means all types.
    type_id: Option<TypeId>,
    directions: &'a [Direction],
    /// The name, the id and the default of each property.
    properties: Vec<(&'a str, Option<KeyId>, f64)>,
    merge: ParallelMerge,
    validates: bool,
}

input! {
    pub struct ReadRelationships<'a> {
        ids: &'a [i64],
        /// `*` means all types.
        type_name: &'a str,
        orientation: &'a str,
        /// Keys with their defaults.
        properties: Vec<(&'a str, f64)>,
        /// The GDS aggregation of each property, or None to keep parallel relationships.
        aggregations: Option<Vec<&'a str>>,
        /// Whether a relationship to a node outside the projection is an error.
        validates: bool,
    }
}

pub fn relationships(
    input: ReadRelationships<'_>,
    job: &Computation<'_>,
) -> Result<RelationshipOutput, ExecError> {
    let (graph, ids, type_name) = (job.context.graph(), input.ids, input.type_name);
    let type_id = graph.relationship_type(type_name).filter(|_| type_name != "*");
    let scan = ProjectedType {
        graph,
        index: PositionIndex::new(ids),
        type_id,
        directions: match input.orientation {
            _ if type_id.is_none() && type_name != "*" => &[],
            "NATURAL" => &[Direction::Outgoing],
            "REVERSE" => &[Direction::Incoming],
            _ => &[Direction::Outgoing, Direction::Incoming],
        },
        properties: input
            .properties
            .iter()
            .map(|&(key, default)| (key, graph.property_key(key), default))
            .collect(),
        merge: ParallelMerge::new(input.aggregations.as_deref()),
        validates: input.validates,
    };
    let mut chunks: Vec<_> = ids.chunks(CHUNK_NODES).map(|_| Err(String::new())).collect();
    job.in_parallel(
        &mut chunks,
        1,
        || (),
        |(), number, chunk| {
            chunk[0] = scan.read(&ids[number * CHUNK_NODES..ids.len().min((number + 1) * CHUNK_NODES)]);
        },
    )?;
    let chunks = chunks.into_iter().collect::<Result<Vec<_>, _>>().map_err(|reason| job.failed(&reason))?;
    let is_undirected = input.orientation == "UNDIRECTED";
    concat(chunks, is_undirected, scan.properties.len(), job).map(RelationshipArrays::into_output)
}

impl ProjectedType<'_> {
    fn read(&self, ids: &[i64]) -> Result<RelationshipArrays, String> {
        let mut chunk = RelationshipArrays::new(false, self.properties.len());
        let mut found: Vec<(u32, RelationshipId)> = Vec::new();
        for &id in ids {
            found.clear();
            for &direction in self.directions {
                for entry in self.graph.adjacency(NodeId(id as u64), direction, self.type_id).flatten() {
                    match self.index.find(entry.neighbor().0 as i64) {
                        Some(target) => found.push((target, entry.relationship())),
                        None if self.validates => {
                            return Err(format!(
                                "a relationship references node {}, which is not projected",
                                entry.neighbor().0
                            ));
                        }
                        None => {}
                    }
                }
            }
            // These are a few sorted runs, which the stable sort merges.
            found.sort();
            chunk.push_node(&found, &self.merge, |property, relationship| {
                let (name, key, default) = self.properties[property];
                let value =
                    key.map_or(Value::Null, |key| self.graph.relationship_property(relationship, key));
                let weight = relationship_weight(name, &value, default)?;
                Ok::<_, String>(if self.merge.counts(property) && !value.is_null() { 1.0 } else { weight })
            })?;
        }
        Ok(chunk)
    }
}

fn concat(
    chunks: Vec<RelationshipArrays>,
    is_undirected: bool,
    properties: usize,
    job: &Computation<'_>,
) -> Result<RelationshipArrays, ExecError> {
    let count = chunks.iter().map(|chunk| chunk.adjacency.relationship_count()).sum();
    let mut adjacency = Adjacency { targets: Vec::with_capacity(count), ..Adjacency::new(is_undirected) };
    let mut properties: Vec<_> = (0..properties).map(|_| Vec::with_capacity(count)).collect();
    for chunk in chunks {
        job.step(chunk.adjacency.relationship_count())?;
        let before = adjacency.targets.len();
        adjacency.offsets.extend(chunk.adjacency.offsets[1..].iter().map(|offset| before + offset));
        adjacency.targets.extend(chunk.adjacency.targets);
        properties.iter_mut().zip(chunk.properties).for_each(|(all, values)| all.extend(values));
    }
    Ok(RelationshipArrays { adjacency, properties })
}
