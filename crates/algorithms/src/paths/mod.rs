//! Path finding. Sources and targets are positions.

pub mod dijkstra;
pub mod spanning_tree;
pub mod topological;
pub mod traversal;
pub mod walks;
pub mod yen;

use std::cmp::Ordering;

use samyama_exec::ExecError;
use samyama_graph::Value;

use crate::array::Array;
use crate::computation::Computation;
use crate::operands::{FromOperand, IntoOperand, Operand, input};

/// A min-heap entry for `BinaryHeap`, ordered by cost and then by node.
pub struct HeapEntry(pub f64, pub usize);

impl Ord for HeapEntry {
    fn cmp(&self, other: &Self) -> Ordering {
        other.0.total_cmp(&self.0).then(other.1.cmp(&self.1))
    }
}

impl PartialOrd for HeapEntry {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for HeapEntry {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for HeapEntry {}

/// Paths stored as a forest of steps, so single-source shortest paths need only O(n) memory.
#[derive(Default)]
struct PathForest {
    nodes: Vec<i64>,
    /// The step before each step, or -1.
    previous: Vec<i64>,
    /// The cost of the path up to each step.
    costs: Vec<f64>,
    /// The last step of each path.
    ends: Vec<i64>,
}

impl PathForest {
    /// Returns the index of the new step.
    fn add_step(&mut self, node: usize, previous: i64, cost: f64) -> i64 {
        self.nodes.push(node as i64);
        self.previous.push(previous);
        self.costs.push(cost);
        self.nodes.len() as i64 - 1
    }

    fn into_output(self) -> ForestOutput {
        (self.nodes, self.previous, self.costs, self.ends)
    }
}

type ForestOutput = (Vec<i64>, Vec<i64>, Vec<f64>, Vec<i64>);

/// Reads the arrays of a [`PathForest`], in which the nodes are ids.
pub struct ForestView<'a> {
    nodes: &'a [i64],
    previous: &'a [i64],
    costs: &'a [f64],
    pub ends: &'a [i64],
}

impl<'a> FromOperand<'a> for ForestView<'a> {
    fn python_type() -> String {
        <ForestOutput as IntoOperand>::python_type()
    }

    fn from_operand(operand: &'a Operand) -> Option<Self> {
        let (nodes, previous, costs, ends) = FromOperand::from_operand(operand)?;
        Some(Self { nodes, previous, costs, ends })
    }
}

impl ForestView<'_> {
    /// Returns the nodes of a path in order, with cumulative costs.
    pub fn steps(&self, path: usize) -> Vec<(i64, f64)> {
        let backwards = std::iter::successors(Some(self.ends[path] as usize), |step| {
            self.previous[*step].try_into().ok()
        });
        let mut steps: Vec<_> = backwards.map(|step| (self.nodes[step], self.costs[step])).collect();
        steps.reverse();
        steps
    }
}

/// Returns the node list and the cost list.
pub fn as_lists(steps: &[(i64, f64)]) -> (Value, Value) {
    let (nodes, costs): (Vec<_>, Vec<_>) =
        steps.iter().map(|(id, cost)| (Value::Integer(*id), Value::Float(*cost))).unzip();
    (nodes.into(), costs.into())
}

input! {
    pub struct PathLists<'a> {
        forest: ForestView<'a>,
    }
}

/// Returns the list of nodes and the list of costs of each path.
pub fn lists(input: PathLists<'_>, job: &Computation<'_>) -> Result<(Array, Array), ExecError> {
    let (forest, mut all_nodes, mut all_costs) = (input.forest, Vec::new(), Vec::new());
    for path in 0..forest.ends.len() {
        let steps = forest.steps(path);
        job.step(steps.len())?;
        job.grow_by((steps.len() + 4) * 2 * size_of::<Value>())?;
        let (nodes, costs) = as_lists(&steps);
        all_nodes.push(nodes);
        all_costs.push(costs);
    }
    Ok((Array::Values(all_nodes), Array::Values(all_costs)))
}

input! {
    pub struct PathEnds<'a> {
        forest: ForestView<'a>,
        is_traversal: bool,
    }
}

/// Returns the first node, the last node and the cost of each path, or of each step of a traversal.
pub fn ends(input: PathEnds<'_>) -> (Vec<i64>, Vec<i64>, Vec<f64>) {
    let ForestView { nodes, costs, ends, .. } = input.forest;
    if input.is_traversal {
        return (nodes[..nodes.len() - 1].to_vec(), nodes[1..].to_vec(), costs[1..].to_vec());
    }
    let (targets, totals): (Vec<_>, Vec<_>) =
        ends.iter().map(|end| (nodes[*end as usize], costs[*end as usize])).unzip();
    (vec![nodes.first().copied().unwrap_or(0); ends.len()], targets, totals)
}
