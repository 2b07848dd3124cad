//! Traversal configuration and filters.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_exec::expression::functions::apoc::relationship_filter;
use samyama_exec::expression::functions::excerpt;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{AdjList, ExecError, Read};
use samyama_graph::{Direction, Graph, NodeId, PathStep, Value};

use crate::entities::nodes_in;
use crate::native::failed;

const FILTER_BYTES_MAX: usize = 64 << 10;

/// A relationship filter such as `KNOWS>|<LIKES`: directions, each with a type or with None for all.
pub struct RelationshipFilter(Vec<(&'static [Direction], Option<Arc<str>>)>);

impl RelationshipFilter {
    pub fn parse(text: &str) -> Self {
        Self(relationship_filter(text).map(|(sides, name)| (sides, name.map(Arc::from))).collect())
    }

    pub fn steps(
        &self,
        node: NodeId,
        context: &mut dyn ProcedureContext,
    ) -> Result<Vec<PathStep>, ExecError> {
        let mut steps = Vec::new();
        for (sides, name) in &self.0 {
            for &direction in *sides {
                context.step()?;
                let types = name.as_ref().map(|name| Arc::from([Arc::clone(name)]));
                let graph = context.graph_for(Read::Adjacency(AdjList { node, direction, types }));
                let type_id = name.as_ref().map(|name| graph.relationship_type(name));
                if type_id == Some(None) {
                    continue;
                }
                let forward = direction == Direction::Outgoing;
                let entries = graph.adjacency(node, direction, type_id.flatten()).flatten();
                // A self-loop appears in both directions but is one step.
                let entries = entries.filter(|entry| forward || sides.len() == 1 || entry.neighbor() != node);
                steps.extend(entries.map(|entry| PathStep {
                    relationship: entry.relationship(),
                    forward,
                    node: entry.neighbor(),
                }));
            }
            context.ensure_memory(0)?;
        }
        Ok(steps)
    }
}

/// Alternatives such as `A:B|C`. A node must have all labels of one of them.
type LabelSets = Vec<Vec<String>>;

/// A label filter such as `+A|-B`, grouped by prefix.
#[derive(Default)]
struct LabelFilter {
    /// `-`: the search never visits these nodes.
    denied: LabelSets,
    /// `+` or no sign: if there are any, the search visits only these nodes.
    allowed: LabelSets,
    /// `>`: these nodes are results, and the search continues from them. If any filter has `>` or `/`, no other nodes are results.
    ends: LabelSets,
    /// `/`: these nodes are results, and the search does not continue from them.
    terminators: LabelSets,
}

impl LabelFilter {
    fn parse(text: &str) -> Self {
        let mut filter = Self::default();
        for part in text.split('|').map(str::trim).filter(|part| !part.is_empty()) {
            let names = part.trim_start_matches(['-', '+', '>', '/', ':']).replace(r"\:", "\0");
            let names = names.split(':').map(|name| name.replace('\0', ":")).collect();
            match part.as_bytes()[0] {
                b'-' => filter.denied.push(names),
                b'>' => filter.ends.push(names),
                b'/' => filter.terminators.push(names),
                _ => filter.allowed.push(names),
            }
        }
        filter
    }
}

/// What must be unique, and in which scope.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Uniqueness {
    RelationshipPath,
    RelationshipGlobal,
    RelationshipLevel,
    NodePath,
    NodeGlobal,
    NodeLevel,
    None,
}

const UNIQUENESSES: [(&str, Uniqueness); 7] = [
    ("RELATIONSHIP_PATH", Uniqueness::RelationshipPath),
    ("RELATIONSHIP_GLOBAL", Uniqueness::RelationshipGlobal),
    ("RELATIONSHIP_LEVEL", Uniqueness::RelationshipLevel),
    ("NODE_PATH", Uniqueness::NodePath),
    ("NODE_GLOBAL", Uniqueness::NodeGlobal),
    ("NODE_LEVEL", Uniqueness::NodeLevel),
    ("NONE", Uniqueness::None),
];

/// Whether to return a path and whether to extend it.
pub struct Evaluation {
    pub is_result: bool,
    pub should_expand: bool,
}

pub struct TraversalOptions {
    /// Per-step filters, applied cyclically.
    relationships: Vec<RelationshipFilter>,
    labels: Vec<LabelFilter>,
    /// If false, the first relationship filter applies only to the first step, and label filters start at the
    /// second node.
    begins_at_start: bool,
    filters_start: bool,
    ends: FxHashSet<NodeId>,
    terminators: FxHashSet<NodeId>,
    allowed: FxHashSet<NodeId>,
    denied: FxHashSet<NodeId>,
    pub depth_min: usize,
    depth_max: usize,
    pub rows_max: usize,
    pub uniqueness: Uniqueness,
    pub is_breadth_first: bool,
    /// Whether an empty result yields one null row.
    pub is_optional: bool,
}

impl TraversalOptions {
    pub fn read(config: &Value, context: &dyn ProcedureContext) -> Result<Self, ExecError> {
        let mut options = Self {
            relationships: vec![RelationshipFilter::parse("")],
            labels: vec![LabelFilter::default()],
            begins_at_start: true,
            filters_start: false,
            ends: FxHashSet::default(),
            terminators: FxHashSet::default(),
            allowed: FxHashSet::default(),
            denied: FxHashSet::default(),
            depth_min: 0,
            depth_max: usize::MAX,
            rows_max: usize::MAX,
            uniqueness: Uniqueness::RelationshipPath,
            is_breadth_first: true,
            is_optional: false,
        };
        let Value::Map(config) = config else { return Ok(options) };
        // The keys are sorted, so `sequence` comes after all that it depends on or replaces.
        for (key, value) in config.iter().filter(|(_, value)| !value.is_null()) {
            if options.set(key, value, context)?.is_none() {
                return Err(failed(
                    context,
                    &format!("unknown configuration key `{key}`, or invalid value {}", excerpt(value)),
                ));
            }
        }
        if options.labels.is_empty() || options.relationships.is_empty() {
            return Err(failed(context, "a `sequence` needs a label filter and a relationship filter"));
        }
        Ok(options)
    }

    /// Returns None if there is no such option.
    fn set(
        &mut self,
        key: &str,
        value: &Value,
        context: &dyn ProcedureContext,
    ) -> Result<Option<()>, ExecError> {
        // JavaScript sends whole numbers as floats. A negative number means no limit.
        let count = match value {
            Value::Integer(number) => Some(usize::try_from(*number).ok()),
            Value::Float(number) if number.fract() == 0.0 => {
                Some((*number >= 0.0).then_some(*number as usize))
            }
            _ => None,
        };
        match (key, value, count) {
            (_, Value::String(text), _) if text.len() > FILTER_BYTES_MAX => {
                return Err(failed(context, &format!("a filter can have at most {FILTER_BYTES_MAX} bytes")));
            }
            ("relationshipFilter", Value::String(text), _) => {
                self.relationships = text.split(',').map(RelationshipFilter::parse).collect()
            }
            ("labelFilter", Value::String(text), _) => {
                self.labels = text.split(',').map(LabelFilter::parse).collect()
            }
            ("sequence", Value::String(text), _) if text.trim().is_empty() => {}
            ("sequence", Value::String(text), _) => {
                let every_other = |skips_first: bool| text.split(',').skip(skips_first.into()).step_by(2);
                self.labels = every_other(!self.begins_at_start).map(LabelFilter::parse).collect();
                self.relationships =
                    every_other(self.begins_at_start).map(RelationshipFilter::parse).collect();
            }
            ("uniqueness", Value::String(text), _) => {
                let found = UNIQUENESSES.iter().find(|(name, _)| name.eq_ignore_ascii_case(text));
                return Ok(found.map(|(_, uniqueness)| self.uniqueness = *uniqueness));
            }
            ("minLevel", _, Some(count)) => self.depth_min = count.unwrap_or(0),
            ("maxLevel", _, Some(count)) => self.depth_max = count.unwrap_or(usize::MAX),
            ("limit", _, Some(count)) => self.rows_max = count.unwrap_or(usize::MAX),
            ("beginSequenceAtStart", Value::Boolean(flag), _) => self.begins_at_start = *flag,
            ("filterStartNode", Value::Boolean(flag), _) => self.filters_start = *flag,
            ("bfs", Value::Boolean(flag), _) => self.is_breadth_first = *flag,
            ("optional", Value::Boolean(flag), _) => self.is_optional = *flag,
            ("endNodes", ..) => self.ends.extend(nodes_in(value, context)?),
            ("terminatorNodes", ..) => self.terminators.extend(nodes_in(value, context)?),
            ("allowlistNodes" | "whitelistNodes", ..) => self.allowed.extend(nodes_in(value, context)?),
            ("denylistNodes" | "blacklistNodes", ..) => self.denied.extend(nodes_in(value, context)?),
            _ => return Ok(None),
        }
        Ok(Some(()))
    }

    /// Returns the filter for the steps from the end of a path with `depth` relationships.
    pub fn relationships_at(&self, depth: usize) -> &RelationshipFilter {
        match &self.relationships[..] {
            [_, repeated @ ..] if !self.begins_at_start && depth > 0 && !repeated.is_empty() => {
                &repeated[(depth - 1) % repeated.len()]
            }
            all => &all[depth % all.len()],
        }
    }

    /// Evaluates a path with `depth` relationships that ends at `node`.
    pub fn evaluate(&self, graph: &Graph, node: NodeId, depth: usize) -> Evaluation {
        let (is_exempt, is_short) = (depth == 0 && !self.filters_start, depth < self.depth_min);
        let by_labels = self.evaluate_labels(graph, node, depth);
        let is_named_end = self.ends.contains(&node) || self.terminators.contains(&node);
        let is_allowed = self.allowed.is_empty() || is_named_end || self.allowed.contains(&node);
        let is_admitted = is_exempt || (is_allowed && !self.denied.contains(&node));
        let is_end = (self.ends.is_empty() && self.terminators.is_empty()) || (is_named_end && !is_exempt);
        let is_terminator = !is_exempt && !is_short && self.terminators.contains(&node);
        Evaluation {
            is_result: by_labels.is_result && is_admitted && is_end && !is_short,
            should_expand: by_labels.should_expand && is_admitted && !is_terminator && depth < self.depth_max,
        }
    }

    fn evaluate_labels(&self, graph: &Graph, node: NodeId, depth: usize) -> Evaluation {
        let are_ends_named =
            self.labels.iter().any(|filter| !filter.ends.is_empty() || !filter.terminators.is_empty());
        if depth == 0 && !(self.filters_start && self.begins_at_start) {
            return Evaluation { is_result: !are_ends_named, should_expand: true };
        }
        let filter = &self.labels[(depth - usize::from(!self.begins_at_start)) % self.labels.len()];
        let has_label = |name: &String| {
            name == "*" || graph.label(name).is_some_and(|label| graph.has_label(node, label))
        };
        let has = |sets: &LabelSets| sets.iter().any(|names| names.iter().all(has_label));
        let (is_result, should_expand) = if has(&filter.denied) {
            (false, false)
        } else if has(&filter.terminators) {
            (true, depth < self.depth_min)
        } else if has(&filter.ends) {
            (true, true)
        } else {
            let is_admitted = filter.allowed.is_empty() || has(&filter.allowed);
            (is_admitted && !are_ends_named, is_admitted)
        };
        Evaluation { is_result, should_expand }
    }
}
