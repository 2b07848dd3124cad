//! Relationships as compressed sparse rows (CSR).

use std::ops::Range;

use samyama_exec::ExecError;

use crate::computation::Computation;

/// The sorted target positions of each node's relationships. Relationship properties are arrays parallel to
/// `targets`.
pub struct Adjacency {
    /// The length is the node count plus one.
    pub(crate) offsets: Vec<usize>,
    pub(crate) targets: Vec<u32>,
    /// Whether each relationship is stored in both directions, with the same properties.
    pub(crate) is_undirected: bool,
}

impl Adjacency {
    pub(crate) fn new(is_undirected: bool) -> Self {
        Self { offsets: vec![0], targets: Vec::new(), is_undirected }
    }

    pub fn node_count(&self) -> usize {
        self.offsets.len() - 1
    }

    pub fn relationship_count(&self) -> usize {
        self.targets.len()
    }

    pub fn offsets(&self) -> &[usize] {
        &self.offsets
    }

    pub fn targets(&self) -> &[u32] {
        &self.targets
    }

    pub fn memory_bytes(&self) -> usize {
        self.offsets.capacity() * size_of::<usize>() + self.targets.capacity() * size_of::<u32>()
    }

    #[inline]
    pub(crate) fn range(&self, node: usize) -> Range<usize> {
        self.offsets[node]..self.offsets[node + 1]
    }

    #[inline]
    pub(crate) fn neighbors(&self, node: usize) -> &[u32] {
        &self.targets[self.range(node)]
    }

    #[inline]
    pub(crate) fn degree(&self, node: usize) -> usize {
        self.range(node).len()
    }

    /// Ends the relationships of the next node.
    pub(crate) fn finish_node(&mut self) {
        self.offsets.push(self.targets.len());
    }
}

/// An adjacency with optional weights, which default to 1.
#[derive(Clone, Copy)]
pub struct Topology<'a> {
    pub adjacency: &'a Adjacency,
    pub weights: Option<&'a [f64]>,
}

pub struct OwnedTopology {
    pub adjacency: Adjacency,
    pub weights: Option<Vec<f64>>,
}

impl OwnedTopology {
    pub fn borrow(&self) -> Topology<'_> {
        Topology { adjacency: &self.adjacency, weights: self.weights.as_deref() }
    }
}

impl<'a> Topology<'a> {
    pub fn node_count(self) -> usize {
        self.adjacency.node_count()
    }

    #[inline]
    pub fn weight(self, relationship: usize) -> f64 {
        self.weights.map_or(1.0, |weights| weights[relationship])
    }

    /// Yields the target and the weight of each relationship of a node.
    #[inline]
    pub fn edges(self, node: usize) -> impl Iterator<Item = (usize, f64)> + 'a {
        let targets = self.adjacency.neighbors(node).iter();
        targets
            .zip(self.adjacency.range(node))
            .map(move |(target, index)| (*target as usize, self.weight(index)))
    }

    /// Returns the sum of a node's positive weights.
    pub fn strength(self, node: usize) -> f64 {
        match self.weights {
            None => self.adjacency.degree(node) as f64,
            Some(weights) => weights[self.adjacency.range(node)]
                .iter()
                .filter(|weight| **weight > 0.0)
                .fold(0.0, |sum, weight| sum + weight),
        }
    }

    /// Returns the sum over a node's relationships of the weight times the value of the target.
    #[inline]
    pub fn weighted_sum(self, node: usize, values: &[f64]) -> f64 {
        match self.weights {
            None => {
                self.adjacency.neighbors(node).iter().fold(0.0, |sum, target| sum + values[*target as usize])
            }
            // A node that sends nothing must not spread the NaN of a missing weight.
            Some(_) => self.edges(node).fold(0.0, |sum, (target, weight)| {
                if values[target] == 0.0 { sum } else { sum + values[target] * weight }
            }),
        }
    }

    /// Rejects weights for which shortest paths and modularity are undefined and the search may not
    /// terminate.
    pub fn validate_weights(self, job: &Computation<'_>) -> Result<Self, ExecError> {
        match self.weights.into_iter().flatten().find(|weight| !(0.0..=1e150).contains(*weight)) {
            None => Ok(self),
            Some(weight) => Err(job.failed(&format!(
                "relationship weights must be from 0 to 1e150, got {weight:?}. NaN indicates a missing \
                 property: project it with a `defaultValue`"
            ))),
        }
    }

    /// Returns the transposed graph, or None if the graph is its own transpose.
    pub fn reversed(self, job: &Computation<'_>) -> Result<Option<OwnedTopology>, ExecError> {
        let Adjacency { targets, is_undirected, .. } = self.adjacency;
        if *is_undirected {
            return Ok(None);
        }
        // The next node's entry serves as this node's write cursor, and ends up as the next node's offset.
        let mut offsets = vec![0; self.node_count() + 2];
        targets.iter().for_each(|target| offsets[*target as usize + 2] += 1);
        (2..offsets.len()).for_each(|index| offsets[index] += offsets[index - 1]);
        let mut sources = vec![0; targets.len()];
        let mut weights = self.weights.map(|weights| vec![0.0; weights.len()]);
        for node in 0..self.node_count() {
            job.step(self.adjacency.degree(node))?;
            for (target, weight) in self.edges(node) {
                let position = &mut offsets[target + 1];
                sources[*position] = node as u32;
                if let Some(weights) = &mut weights {
                    weights[*position] = weight;
                }
                *position += 1;
            }
        }
        offsets.pop();
        Ok(Some(OwnedTopology {
            adjacency: Adjacency { offsets, targets: sources, is_undirected: false },
            weights,
        }))
    }

    /// Returns the union of two graphs on the same nodes. Both must be weighted, or both unweighted.
    pub fn union(self, other: Self, job: &Computation<'_>) -> Result<OwnedTopology, ExecError> {
        let mut joined =
            OwnedTopology { adjacency: Adjacency::new(true), weights: self.weights.map(|_| Vec::new()) };
        let mut edges = Vec::new();
        for node in 0..self.node_count() {
            edges.extend(self.edges(node).chain(other.edges(node)));
            job.step(edges.len())?;
            edges.sort_by_key(|(target, _)| *target);
            joined.push_node(edges.drain(..));
        }
        Ok(joined)
    }

    /// Removes self-loops and merges parallel relationships, summing their weights.
    pub fn simplify(self, job: &Computation<'_>) -> Result<OwnedTopology, ExecError> {
        let adjacency = Adjacency::new(self.adjacency.is_undirected);
        let mut simple = OwnedTopology { adjacency, weights: self.weights.map(|_| Vec::new()) };
        let mut edges = Vec::new();
        for node in 0..self.node_count() {
            edges.clear();
            edges.extend(self.edges(node).filter(|(target, _)| *target != node));
            job.step(edges.len())?;
            let runs = edges.chunk_by(|a, b| a.0 == b.0);
            simple.push_node(runs.map(|run| (run[0].0, run.iter().map(|(_, weight)| weight).sum())));
        }
        Ok(simple)
    }
}

impl OwnedTopology {
    pub fn push_node(&mut self, edges: impl Iterator<Item = (usize, f64)>) {
        for (target, weight) in edges {
            self.adjacency.targets.push(target as u32);
            self.weights.iter_mut().for_each(|weights| weights.push(weight));
        }
        self.adjacency.finish_node();
    }
}
