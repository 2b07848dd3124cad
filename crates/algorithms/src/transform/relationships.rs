//! Builds and decomposes adjacencies.

use samyama_exec::ExecError;

use crate::adjacency::{Adjacency, OwnedTopology, Topology};
use crate::computation::Computation;
use crate::operands::{OutputList, input};

/// Folds the value of another parallel relationship into the accumulator.
type Combine = fn(f64, f64) -> f64;

#[derive(Default)]
pub struct ParallelMerge {
    /// For each property, whether its values are counts of relationships, and how it combines values. None keeps parallel
    /// relationships.
    properties: Option<Vec<(bool, Combine)>>,
}

impl ParallelMerge {
    pub fn new(aggregations: Option<&[&str]>) -> Self {
        let named = |&name: &&str| {
            let combine: Combine = match name {
                "SUM" | "COUNT" => |a, b| a + b,
                "MIN" => |a, b| if a.is_nan() || a < b { a } else { b },
                "MAX" => |a, b| if a.is_nan() || a > b { a } else { b },
                _ => |first, _| first,
            };
            (name == "COUNT", combine)
        };
        Self { properties: aggregations.map(|names| names.iter().map(named).collect()) }
    }

    pub fn counts(&self, property: usize) -> bool {
        self.properties.as_ref().is_some_and(|all| all[property].0)
    }
}

/// An adjacency and the values of each relationship property.
pub type RelationshipOutput = (Adjacency, OutputList<Vec<f64>>);

pub struct RelationshipArrays {
    pub adjacency: Adjacency,
    pub properties: Vec<Vec<f64>>,
}

impl RelationshipArrays {
    pub fn new(is_undirected: bool, properties: usize) -> Self {
        Self { adjacency: Adjacency::new(is_undirected), properties: vec![Vec::new(); properties] }
    }

    /// Appends a node. `found` lists its targets in ascending order, each with the handle that `value` uses
    /// to look up properties.
    #[inline]
    pub fn push_node<R: Copy, E>(
        &mut self,
        found: &[(u32, R)],
        merge: &ParallelMerge,
        value: impl Fn(usize, R) -> Result<f64, E>,
    ) -> Result<(), E> {
        let runs = || found.chunk_by(|a, b| merge.properties.is_some() && a.0 == b.0);
        self.adjacency.targets.extend(runs().map(|run| run[0].0));
        self.adjacency.finish_node();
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

    /// Sorts relationships by source. Property arrays shorter than `ends` are padded with NaN.
    pub fn from_endpoints(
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
        let mut positions = vec![0; node_count + 2];
        ends.iter().enumerate().flat_map(both).for_each(|(source, ..)| positions[source as usize + 2] += 1);
        (2..positions.len()).for_each(|index| positions[index] += positions[index - 1]);
        let mut entries = vec![(0, 0); positions[node_count + 1]];
        for (source, target, index) in ends.iter().enumerate().flat_map(both) {
            job.step(0)?;
            entries[positions[source as usize + 1]] = (target, index);
            positions[source as usize + 1] += 1;
        }
        let mut arrays = Self::new(is_undirected, properties.len());
        for node in 0..node_count {
            let row = &mut entries[positions[node]..positions[node + 1]];
            job.step(row.len())?;
            row.sort_unstable();
            let value = |property: usize, index| {
                Ok::<_, ExecError>(properties[property].get(index).copied().unwrap_or(f64::NAN))
            };
            arrays.push_node(row, merge, value)?;
        }
        Ok(arrays)
    }

    pub fn into_output(mut self) -> RelationshipOutput {
        self.adjacency.offsets.shrink_to_fit();
        self.adjacency.targets.shrink_to_fit();
        self.properties.iter_mut().for_each(Vec::shrink_to_fit);
        (self.adjacency, self.properties.into())
    }
}

input! {
    pub struct Connect<'a> {
        count: usize,
        sources: &'a [i64],
        targets: &'a [i64],
        properties: Vec<&'a [f64]>,
        undirected: bool,
        /// The GDS aggregation of each property, or None to keep parallel relationships.
        aggregations: Option<Vec<&'a str>>,
    }
}

/// Builds an adjacency on `count` nodes from the positions of sources and targets.
pub fn connect(input: Connect<'_>, job: &Computation<'_>) -> Result<RelationshipOutput, ExecError> {
    let (sources, targets) = (input.sources, input.targets);
    let ends: Vec<_> =
        sources.iter().zip(targets).map(|(source, target)| (*source as u32, *target as u32)).collect();
    let (properties, is_undirected) = (input.properties, input.undirected);
    RelationshipArrays::from_endpoints(
        input.count,
        &ends,
        &properties,
        is_undirected,
        &ParallelMerge::new(input.aggregations.as_deref()),
        job,
    )
    .map(RelationshipArrays::into_output)
}

input! {
    pub struct Edges<'a> {
        adjacency: &'a Adjacency,
    }
}

/// Returns the positions of the sources and of the targets.
pub fn edges(input: Edges<'_>) -> (Vec<i64>, Vec<i64>) {
    let adjacency = input.adjacency;
    let mut sources = Vec::with_capacity(adjacency.relationship_count());
    (0..adjacency.node_count()).for_each(|node| sources.resize(adjacency.range(node).end, node as i64));
    (sources, adjacency.targets.iter().map(|target| i64::from(*target)).collect())
}

input! {
    pub struct InducedSubgraph<'a> {
        count: usize,
        graphs: Vec<Topology<'a>>,
        /// Sorted. None means all `count` nodes.
        positions: Option<&'a [i64]>,
    }
}

/// Returns the relationships between the selected nodes, which are renumbered, and their weights.
pub fn select(
    input: InducedSubgraph<'_>,
    job: &Computation<'_>,
) -> Result<(Adjacency, Option<Vec<f64>>), ExecError> {
    let (graphs, count) = (input.graphs, input.count);
    let mut new_position: Vec<_> = (0..count as u32).map(Some).collect();
    if let Some(positions) = input.positions {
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
    Ok((selected.adjacency, selected.weights))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parallel_relationships_are_merged_only_with_an_aggregation() {
        let project = |aggregations| {
            let (mut arrays, found) = (RelationshipArrays::new(false, 1), [(0, 2.0), (0, 5.0), (1, 1.0)]);
            arrays
                .push_node(&found, &ParallelMerge::new(aggregations), |_, weight| Ok::<_, ()>(weight))
                .unwrap();
            (edges(Edges { adjacency: &arrays.adjacency }).1, arrays.properties.remove(0))
        };
        assert_eq!(project(None), (vec![0, 0, 1], vec![2.0, 5.0, 1.0]));
        assert_eq!(project(Some(&["SUM"])), (vec![0, 1], vec![7.0, 1.0]));
        assert_eq!(project(Some(&["MAX"])), (vec![0, 1], vec![5.0, 1.0]));
    }
}
