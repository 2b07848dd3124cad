//! Lazy breadth-first or depth-first path traversal.

use std::collections::VecDeque;
use std::iter::successors;
use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};
use samyama_exec::{ExecError, Read};
use samyama_graph::{NodeId, Path, PathStep, Value};

use super::options::{TraversalOptions, Uniqueness};

/// The kind of value that a traversal yields.
#[derive(Clone, Copy)]
pub enum ResultKind {
    Paths,
    Ends,
}

/// A path, stored as its last step and the index of its parent.
#[derive(Clone, Copy)]
struct Branch {
    node: NodeId,
    parent: Option<(PathStep, usize)>,
    depth: usize,
}

pub struct Traversal {
    pub options: TraversalOptions,
    returned: ResultKind,
    branches: Vec<Branch>,
    /// The positions of the branches that are not visited yet.
    frontier: VecDeque<usize>,
    /// Visited nodes or relationships, with their depth for per-level uniqueness.
    visited: FxHashSet<(u64, usize)>,
    results: usize,
}

impl Traversal {
    pub fn new(starts: &[NodeId], options: TraversalOptions, returned: ResultKind) -> Self {
        let (branches, frontier, visited) = Default::default();
        let mut traversal = Self { options, returned, branches, frontier, visited, results: 0 };
        traversal.add(starts.iter().map(|node| Branch { node: *node, parent: None, depth: 0 }).collect());
        traversal
    }

    fn add(&mut self, mut branches: Vec<Branch>) {
        if !self.options.is_breadth_first {
            branches.reverse();
        }
        self.frontier.extend(self.branches.len()..self.branches.len() + branches.len());
        self.branches.append(&mut branches);
    }

    /// Yields a path and all its prefixes.
    fn ancestors(&self, last: Branch) -> impl Iterator<Item = Branch> {
        successors(Some(last), |branch| branch.parent.map(|(_, at)| self.branches[at]))
    }

    /// Returns a branch's key in `visited`, unless uniqueness is per path.
    fn visit_key(&self, branch: &Branch) -> Option<(u64, usize)> {
        let relationship = branch.parent.map(|(step, _)| step.relationship.0);
        match self.options.uniqueness {
            Uniqueness::NodeGlobal => Some((branch.node.0, 0)),
            Uniqueness::NodeLevel => Some((branch.node.0, branch.depth)),
            Uniqueness::RelationshipGlobal => Some((relationship?, 0)),
            Uniqueness::RelationshipLevel => Some((relationship?, branch.depth)),
            Uniqueness::NodePath | Uniqueness::RelationshipPath | Uniqueness::None => None,
        }
    }

    fn is_repeated(&self, branch: &Branch) -> bool {
        let relationship = |branch: &Branch| branch.parent.map(|(step, _)| step.relationship);
        let mut earlier = self.ancestors(*branch).skip(1);
        match self.options.uniqueness {
            Uniqueness::NodePath => earlier.any(|other| other.node == branch.node),
            Uniqueness::RelationshipPath => earlier.any(|other| relationship(&other) == relationship(branch)),
            _ => self.visit_key(branch).is_some_and(|key| self.visited.contains(&key)),
        }
    }

    fn next_result(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<Branch>, ExecError> {
        while self.results < self.options.rows_max {
            context.step()?;
            let next = if self.options.is_breadth_first {
                self.frontier.pop_front()
            } else {
                self.frontier.pop_back()
            };
            let Some(at) = next else { break };
            if !self.options.is_breadth_first {
                self.branches.truncate(at + 1);
            }
            let branch = self.branches[at];
            if self.visit_key(&branch).is_some_and(|key| !self.visited.insert(key)) {
                continue;
            }
            let evaluation =
                self.options.evaluate(context.graph_for(Read::Node(branch.node)), branch.node, branch.depth);
            if evaluation.should_expand {
                let mut children = Vec::new();
                for step in self.options.relationships_at(branch.depth).steps(branch.node, context)? {
                    context.step()?;
                    let next = Branch { node: step.node, parent: Some((step, at)), depth: branch.depth + 1 };
                    children.extend((!self.is_repeated(&next)).then_some(next));
                }
                self.add(children);
            }
            if evaluation.is_result {
                self.results += 1;
                return Ok(Some(branch));
            }
        }
        Ok(None)
    }

    pub fn next_end(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<NodeId>, ExecError> {
        Ok(self.next_result(context)?.map(|branch| branch.node))
    }

    fn path(&self, last: Branch) -> Value {
        let mut steps: Vec<_> = self.ancestors(last).filter_map(|branch| Some(branch.parent?.0)).collect();
        steps.reverse();
        Value::Path(Arc::new(Path { start: self.ancestors(last).last().unwrap_or(last).node, steps }))
    }
}

impl RowCursor for Traversal {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let value = match (self.next_result(context)?, self.returned) {
            (Some(branch), ResultKind::Paths) => self.path(branch),
            (Some(branch), ResultKind::Ends) => Value::Node(branch.node),
            (None, _) if self.results == 0 && std::mem::take(&mut self.options.is_optional) => Value::Null,
            (None, _) => return Ok(None),
        };
        Ok(Some(vec![vec![value]]))
    }
}
