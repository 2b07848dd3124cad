//! Builds adjacencies, and takes them apart.

use samyama_exec::ExecError;
use samyama_graph::Value;

use crate::Outputs;
use crate::adjacency::{Adjacency, OwnedTopology};
use crate::computation::Computation;
use crate::operands::{Operand, Operands, outputs};

/// Combines the value so far with that of a further parallel relationship.
type Combine = fn(f64, f64) -> f64;

/// How parallel relationships become one.
#[derive(Default)]
pub struct ParallelMerge {
    /// For each property, whether its values are counts of relationships, and how it combines values. None keeps parallel
    /// relationships.
    properties: Option<Vec<(bool, Combine)>>,
}

impl ParallelMerge {
    /// Reads the operand `aggregations`: null, or GDS's name of an aggregation for each property.
    pub fn of(given: &Operands) -> Result<Self, ExecError> {
        let named = |name: &Operand| {
            let combine: Combine = match name.string()? {
                "SUM" | "COUNT" => |one, other| one + other,
                "MIN" => |one, other| if one.is_nan() || one < other { one } else { other },
                "MAX" => |one, other| if one.is_nan() || one > other { one } else { other },
                _ => |first, _| first,
            };
            Ok((name.string()? == "COUNT", combine))
        };
        Ok(Self { properties: given["aggregations"].optional(|names| names.each(named))? })
    }

    pub fn counts(&self, property: usize) -> bool {
        self.properties.as_ref().is_some_and(|all| all[property].0)
    }
}

pub struct RelationshipArrays {
    pub adjacency: Adjacency,
    pub properties: Vec<Vec<f64>>,
}

impl RelationshipArrays {
    pub fn new(is_undirected: bool, properties: usize) -> Self {
        Self { adjacency: Adjacency::new(is_undirected), properties: vec![Vec::new(); properties] }
    }

    /// Appends a node. `found` has the target of each relationship in ascending order, and that by which `value` finds its
    /// properties.
    #[inline]
    pub fn push_node<R: Copy, E>(
        &mut self,
        found: &[(u32, R)],
        merge: &ParallelMerge,
        value: impl Fn(usize, R) -> Result<f64, E>,
    ) -> Result<(), E> {
        let runs = || found.chunk_by(|one, other| merge.properties.is_some() && one.0 == other.0);
        self.adjacency.targets.extend(runs().map(|run| run[0].0));
        self.adjacency.end_node();
        for (property, values) in self.properties.iter_mut().enumerate() {
            let combine =
                merge.properties.as_ref().map_or((|first, _| first) as Combine, |all| all[property].1);
            let read = |relationship| value(property, relationship);
            for run in runs() {
                let combined = |sum, next: &(u32, R)| Ok(combine(sum, read(next.1)?));
                values.push(run[1..].iter().try_fold(read(run[0].1)?, combined)?);
            }
        }
        Ok(())
    }

    /// Sorts relationships by their source. A property that is shorter than `ends` is NaN for the last ones.
    pub fn of_ends(
        node_count: usize,
        ends: &[(u32, u32)],
        properties: &[&[f64]],
        is_undirected: bool,
        merge: &ParallelMerge,
        job: &Computation<'_>,
    ) -> Result<Self, ExecError> {
        let both = |(index, &(source, target)): (usize, &(u32, u32))| {
            [(source, target, index), (target, source, index)]
                .into_iter()
                .take(1 + usize::from(is_undirected))
        };
        let mut places = vec![0; node_count + 2];
        ends.iter().enumerate().flat_map(both).for_each(|(source, ..)| places[source as usize + 2] += 1);
        (2..places.len()).for_each(|index| places[index] += places[index - 1]);
        let mut entries = vec![(0, 0); places[node_count + 1]];
        for (source, target, index) in ends.iter().enumerate().flat_map(both) {
            job.step(0)?;
            entries[places[source as usize + 1]] = (target, index);
            places[source as usize + 1] += 1;
        }
        let mut arrays = Self::new(is_undirected, properties.len());
        for node in 0..node_count {
            let own = &mut entries[places[node]..places[node + 1]];
            job.step(own.len())?;
            own.sort_unstable();
            let value = |property: usize, index| {
                Ok::<_, ExecError>(properties[property].get(index).copied().unwrap_or(f64::NAN))
            };
            arrays.push_node(own, merge, value)?;
        }
        Ok(arrays)
    }

    /// Returns the adjacency, and the list of the properties.
    pub fn into_outputs(mut self) -> Outputs {
        self.adjacency.offsets.shrink_to_fit();
        self.adjacency.targets.shrink_to_fit();
        self.properties.iter_mut().for_each(Vec::shrink_to_fit);
        outputs!(self.adjacency, self.properties.into_iter().map(Operand::from).collect::<Vec<_>>())
    }
}

/// Takes the `count` of the nodes, the positions of the `sources` and `targets` of relationships, their `properties`, whether they
/// become `undirected`, and the operands of [`ParallelMerge`]. Returns the adjacency and the list of the properties.
pub fn connect(given: &Operands, job: &Computation<'_>) -> Outputs {
    let (sources, targets) = (given["sources"].integers()?, given["targets"].integers()?);
    let ends: Vec<_> =
        sources.iter().zip(targets).map(|(source, target)| (*source as u32, *target as u32)).collect();
    let (properties, is_undirected) =
        (given["properties"].each(Operand::floats)?, given["undirected"].flag()?);
    RelationshipArrays::of_ends(
        given["count"].count()?,
        &ends,
        &properties,
        is_undirected,
        &ParallelMerge::of(given)?,
        job,
    )?
    .into_outputs()
}

/// Returns the positions of the sources and of the targets of an `adjacency`.
pub fn edges(given: &Operands) -> Outputs {
    let adjacency = given["adjacency"].adjacency()?;
    let mut sources = Vec::with_capacity(adjacency.relationship_count());
    (0..adjacency.node_count()).for_each(|node| sources.resize(adjacency.range(node).end, node as i64));
    outputs!(sources, adjacency.targets.iter().map(|target| i64::from(*target)).collect::<Vec<_>>())
}

/// Takes the `count` of the nodes, `graphs` on them, and the sorted `positions` of some nodes or null. Returns the adjacency of all
/// relationships between those nodes, which are numbered anew, and their weights or null.
pub fn select(given: &Operands, job: &Computation<'_>) -> Outputs {
    let (graphs, count) = (given["graphs"].each(Operand::topology)?, given["count"].count()?);
    let mut new_position: Vec<_> = (0..count as u32).map(Some).collect();
    if let Some(positions) = given["positions"].optional(Operand::integers)? {
        new_position.fill(None);
        positions.iter().zip(0..).for_each(|(old, new)| new_position[*old as usize] = Some(new));
    }
    let mut selected = OwnedTopology {
        adjacency: Adjacency::new(graphs.iter().all(|graph| graph.adjacency.is_undirected)),
        weights: graphs.iter().any(|graph| graph.weights.is_some()).then(Vec::new),
    };
    let mut edges = Vec::new();
    for node in (0..count).filter(|node| new_position[*node].is_some()) {
        let all = graphs.iter().flat_map(|graph| graph.edges(node));
        edges.extend(all.filter_map(|(target, weight)| Some((new_position[target]? as usize, weight))));
        job.step(edges.len() + graphs.len())?;
        edges.sort_by_key(|(target, _)| *target);
        selected.push_node(edges.drain(..));
    }
    outputs!(selected.adjacency, selected.weights.map_or(Value::Null.into(), Operand::from))
}
