//! Reads nodes and relationships by their labels and types, as the user of the statement may see them.

use samyama_exec::ExecError;
use samyama_graph::{Direction, Graph, KeyId, NodeId, RelationshipId, TypeId, Value};

use super::{check_node_count, node_property_array, relationship_weight};
use crate::Outputs;
use crate::adjacency::Adjacency;
use crate::computation::{CHUNK_NODES, Computation};
use crate::operands::{Operand, Operands, outputs};
use crate::transform::nodes::sorted_union;
use crate::transform::relationships::{ParallelMerge, RelationshipArrays};

/// Takes `labels`, in which `*` stands for all nodes. Returns the ids of all their nodes, and for each label the positions of its own.
pub fn nodes(given: &Operands, job: &Computation<'_>) -> Outputs {
    let graph = job.context.graph();
    let by_label = given["labels"].each(|name| {
        let (name, mut found, mut next) = (name.string()?, Vec::new(), Some(NodeId(0)));
        while let Some(from) = next {
            job.step(CHUNK_NODES)?;
            next = match name {
                "*" => graph.nodes_from(from, CHUNK_NODES, &mut found),
                _ => graph
                    .label(name)
                    .and_then(|label| graph.nodes_with_label_from(label, from, CHUNK_NODES, &mut found)),
            };
        }
        Ok(found.into_iter().map(|id| id.0 as i64).collect::<Vec<_>>())
    })?;
    let ids = sorted_union(by_label.iter().map(Vec::as_slice));
    check_node_count(ids.len(), job)?;
    let index = PositionIndex::new(&ids);
    let positions =
        |own: Vec<i64>| own.into_iter().filter_map(|id| index.find(id)).collect::<Vec<_>>().into();
    let positions: Vec<Operand> = by_label.into_iter().map(positions).collect();
    outputs!(ids, positions)
}

/// Takes `ids`, the `name` of a property in the projection, and its `sources`: lists of positions, a key and a default value.
/// Returns the values of all nodes.
pub fn node_property(given: &Operands, job: &Computation<'_>) -> Outputs {
    let (graph, ids) = (job.context.graph(), given["ids"].integers()?);
    let mut values = vec![Value::Null; ids.len()];
    for source in given["sources"].list()? {
        let [positions, key, default] = source.tuple()?;
        let (key, default) = (graph.property_key(key.string()?), default.value()?);
        for &position in positions.integers()? {
            let id = NodeId(ids[position as usize] as u64);
            let stored = key.map(|key| graph.node_property(id, key)).filter(|value| !value.is_null());
            job.step(if let Some(Value::List(items)) = &stored { items.len() } else { 0 })?;
            job.grow(stored.as_ref().unwrap_or(default))?;
            let value = &mut values[position as usize];
            *value = stored.unwrap_or_else(|| if value.is_null() { default.clone() } else { value.clone() });
        }
    }
    outputs!(node_property_array(given["name"].string()?, values, job)?)
}

/// Finds the position of a node by its id.
struct PositionIndex<'a> {
    ids: &'a [i64],
    /// By the distance from the first id. Empty if the ids have too many gaps.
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
        let distance = usize::try_from(id - self.ids.first()?).ok()?;
        let last = self.ids.len() - 1;
        if self.ids[last] - self.ids[0] == last as i64 {
            (distance <= last).then_some(distance as u32)
        } else if self.table.is_empty() {
            self.ids.binary_search(&id).ok().map(|position| position as u32)
        } else {
            self.table.get(distance).copied().filter(|position| *position != u32::MAX)
        }
    }
}

struct ProjectedType<'a> {
    graph: &'a Graph,
    index: PositionIndex<'a>,
    /// None stands for all types.
    type_id: Option<TypeId>,
    directions: &'a [Direction],
    /// The name, the id and the default of each property.
    properties: Vec<(&'a str, Option<KeyId>, f64)>,
    merge: ParallelMerge,
    validates: bool,
}

/// Takes `ids`, a `type` or `*`, an `orientation`, `properties` (lists of a key and a default), the operands of [`ParallelMerge`], and
/// whether a relationship to another node `is_error`. Returns the adjacency and the list of the properties.
pub fn relationships(given: &Operands, job: &Computation<'_>) -> Outputs {
    let (graph, ids, type_name) = (job.context.graph(), given["ids"].integers()?, given["type"].string()?);
    let type_id = graph.relationship_type(type_name).filter(|_| type_name != "*");
    let scan = ProjectedType {
        graph,
        index: PositionIndex::new(ids),
        type_id,
        directions: match given["orientation"].string()? {
            _ if type_id.is_none() && type_name != "*" => &[],
            "NATURAL" => &[Direction::Outgoing],
            "REVERSE" => &[Direction::Incoming],
            _ => &[Direction::Outgoing, Direction::Incoming],
        },
        properties: given["properties"].each(|property| {
            let [key, default] = property.tuple()?;
            Ok((key.string()?, graph.property_key(key.string()?), default.float()?))
        })?,
        merge: ParallelMerge::of(given)?,
        validates: given["is_error"].flag()?,
    };
    let mut pieces: Vec<_> = ids.chunks(CHUNK_NODES).map(|_| Err(String::new())).collect();
    job.in_parallel(
        &mut pieces,
        1,
        || (),
        |(), number, piece| {
            piece[0] = scan.read(&ids[number * CHUNK_NODES..ids.len().min((number + 1) * CHUNK_NODES)]);
        },
    )?;
    let pieces = pieces.into_iter().collect::<Result<Vec<_>, _>>().map_err(|why| job.failed(&why))?;
    let is_undirected = given["orientation"].string()? == "UNDIRECTED";
    concatenated(pieces, is_undirected, scan.properties.len(), job)?.into_outputs()
}

impl ProjectedType<'_> {
    fn read(&self, ids: &[i64]) -> Result<RelationshipArrays, String> {
        let mut piece = RelationshipArrays::new(false, self.properties.len());
        let mut found: Vec<(u32, RelationshipId)> = Vec::new();
        for &id in ids {
            found.clear();
            for &direction in self.directions {
                for entry in self.graph.adjacency(NodeId(id as u64), direction, self.type_id).flatten() {
                    match self.index.find(entry.neighbour().0 as i64) {
                        Some(target) => found.push((target, entry.relationship())),
                        None if self.validates => {
                            return Err(format!(
                                "a relationship has the node {}, which is not projected",
                                entry.neighbour().0
                            ));
                        }
                        None => {}
                    }
                }
            }
            // These are a few sorted runs, which the stable sort merges.
            found.sort();
            piece.push_node(&found, &self.merge, |property, relationship| {
                let (name, key, default) = self.properties[property];
                let value =
                    key.map_or(Value::Null, |key| self.graph.relationship_property(relationship, key));
                let weight = relationship_weight(name, &value, default)?;
                Ok::<_, String>(if self.merge.counts(property) && !value.is_null() { 1.0 } else { weight })
            })?;
        }
        Ok(piece)
    }
}

fn concatenated(
    pieces: Vec<RelationshipArrays>,
    is_undirected: bool,
    properties: usize,
    job: &Computation<'_>,
) -> Result<RelationshipArrays, ExecError> {
    let count = pieces.iter().map(|piece| piece.adjacency.relationship_count()).sum();
    let mut adjacency = Adjacency { targets: Vec::with_capacity(count), ..Adjacency::new(is_undirected) };
    let mut properties: Vec<_> = (0..properties).map(|_| Vec::with_capacity(count)).collect();
    for piece in pieces {
        job.step(piece.adjacency.relationship_count())?;
        let before = adjacency.targets.len();
        adjacency.offsets.extend(piece.adjacency.offsets[1..].iter().map(|offset| before + offset));
        adjacency.targets.extend(piece.adjacency.targets);
        properties.iter_mut().zip(piece.properties).for_each(|(all, own)| all.extend(own));
    }
    Ok(RelationshipArrays { adjacency, properties })
}
