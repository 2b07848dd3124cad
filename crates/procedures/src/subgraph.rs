//! `apoc.path.subgraphNodes` and `apoc.path.subgraphAll`: return everything that can be reached from some
//! start nodes. Each node is returned once, the nearest first.

use std::collections::BTreeSet;
use std::sync::Arc;

use samyama_exec::expression::functions::apoc::direction_and_type;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read, Side};
use samyama_graph::{Direction, Graph, Map, NodeId, Value};

use crate::native::{Native, Opened, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.path.subgraphNodes(startNode :: ANY, config :: MAP) :: (node :: NODE)",
        description: "All nodes that are reached from a node or a list of them, the nearest first; `config`: \
            `relationshipFilter`, `labelFilter`, `minLevel`, `maxLevel`, `limit`, `filterStartNode`.",
        ..Native::read(nodes)
    },
    Native {
        signature: "apoc.path.subgraphAll(startNode :: ANY, config :: MAP) :: (nodes :: LIST<NODE>, \
            relationships :: LIST<RELATIONSHIP>)",
        description: "The same nodes as one list, with all relationships between them.",
        ..Native::read(all)
    },
];

/// One part of `relationshipFilter`, for example `KNOWS>`, `<KNOWS`, `KNOWS` or `>`.
struct Hop {
    sides: &'static [Direction],
    kind: Option<Arc<str>>,
}

/// The labels in `labelFilter`, by the sign before each label.
#[derive(Default)]
struct LabelFilter {
    /// `-`: the search never visits nodes with these labels.
    denied: Vec<Arc<str>>,
    /// `+` or no sign: if there are any, the search visits only nodes with these labels.
    allowed: Vec<Arc<str>>,
    /// `>`: nodes with these labels are results, and the search continues from them. If the filter has labels
    /// with `>` or `/`, no other nodes are results.
    ends: Vec<Arc<str>>,
    /// `/`: nodes with these labels are results, and the search does not continue from them.
    terminators: Vec<Arc<str>>,
}

/// The options of a search.
struct SearchOptions {
    hops: Vec<Hop>,
    labels: LabelFilter,
    /// Whether `labels` also applies to the start nodes.
    filters_start: bool,
    levels_min: i64,
    /// None means no limit.
    levels_max: Option<i64>,
    rows_max: usize,
}

const FILTER_BYTES_MAX: usize = 64 << 10;

/// The options that are supported.
const KNOWN: [&str; 8] = [
    "relationshipFilter",
    "labelFilter",
    "minLevel",
    "maxLevel",
    "limit",
    "filterStartNode",
    "bfs",
    "uniqueness",
];

fn refuse(what: String) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", what)
}

impl SearchOptions {
    fn of(config: &Map) -> Result<Self, ExecError> {
        if let Some((key, _)) = config.iter().find(|(key, _)| !KNOWN.contains(&key.as_ref())) {
            return Err(refuse(format!("`{key}` is not supported here; there are {}", KNOWN.join(", "))));
        }
        let text = |key: &str| match config.get(key) {
            Some(Value::String(text)) => text.trim().to_owned(),
            _ => String::new(),
        };
        let number = |key: &str| match config.get(key) {
            Some(Value::Integer(number)) => Some(*number),
            Some(Value::Float(number)) => Some(*number as i64),
            _ => None,
        };
        let (relationships, labels) = (text("relationshipFilter"), text("labelFilter"));
        if relationships.len().max(labels.len()) > FILTER_BYTES_MAX {
            return Err(refuse(format!("a filter can have at most {FILTER_BYTES_MAX} bytes")));
        }
        if relationships.contains(',') || labels.contains(',') {
            return Err(refuse(
                "sequences of filters, written with a comma, are not supported here".to_owned(),
            ));
        }
        let levels_min = number("minLevel").unwrap_or(0);
        if !(0..=1).contains(&levels_min) {
            return Err(refuse("minLevel can only be 0 or 1 in a subgraph".to_owned()));
        }
        let hop = |one: &str| {
            let (sides, kind) = direction_and_type(one);
            Hop { sides, kind: kind.map(Arc::from) }
        };
        Ok(Self {
            hops: relationships.split('|').map(hop).collect(),
            labels: LabelFilter::of(&labels),
            filters_start: matches!(config.get("filterStartNode"), Some(Value::Boolean(true))),
            levels_min,
            levels_max: number("maxLevel").filter(|levels| *levels >= 0),
            rows_max: number("limit").and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX),
        })
    }

    fn run(&self, start: Vec<NodeId>, context: &mut dyn ProcedureContext) -> Result<Vec<NodeId>, ExecError> {
        let mut seen: BTreeSet<NodeId> = start.iter().copied().collect();
        let (mut found, mut border, mut level) = (Vec::new(), start, 0);
        while !border.is_empty() {
            let mut entered = Vec::new();
            for node in border {
                context.step()?;
                let is_free = level == 0 && !self.filters_start;
                let (is_answer, goes_on) =
                    self.labels.judge(context.graph_for(Read::Node(node)), node, is_free);
                if is_answer && level >= self.levels_min {
                    found.push(node);
                }
                if found.len() >= self.rows_max {
                    return Ok(found);
                }
                if goes_on {
                    entered.push(node);
                }
            }
            if self.levels_max.is_some_and(|most| level >= most) {
                break;
            }
            border = self.next(&entered, &mut seen, context)?;
            level += 1;
        }
        Ok(found)
    }

    /// Returns the nodes that are one step further and were not reached before.
    fn next(
        &self,
        from: &[NodeId],
        seen: &mut BTreeSet<NodeId>,
        context: &mut dyn ProcedureContext,
    ) -> Result<Vec<NodeId>, ExecError> {
        let mut border = Vec::new();
        for node in from {
            for hop in &self.hops {
                for side in hop.sides {
                    context.step()?;
                    let types = hop.kind.as_ref().map(|kind| Arc::from([Arc::clone(kind)]));
                    let graph =
                        context.graph_for(Read::Adjacency(Side { node: *node, direction: *side, types }));
                    let kind = hop.kind.as_ref().map(|kind| graph.relationship_type(kind));
                    if kind == Some(None) {
                        continue;
                    }
                    let neighbours = graph.adjacency(*node, *side, kind.flatten()).flatten();
                    border
                        .extend(neighbours.map(|entry| entry.neighbour()).filter(|next| seen.insert(*next)));
                }
            }
        }
        Ok(border)
    }
}

impl LabelFilter {
    fn of(filter: &str) -> Self {
        let mut labels = Self::default();
        for part in filter.split('|').map(str::trim).filter(|part| !part.is_empty()) {
            let name = Arc::from(part.trim_start_matches(['-', '+', '>', '/']));
            match part.as_bytes()[0] {
                b'-' => labels.denied.push(name),
                b'>' => labels.ends.push(name),
                b'/' => labels.terminators.push(name),
                _ => labels.allowed.push(name),
            }
        }
        labels
    }

    /// Returns whether the node is a result, and whether the search continues from it. `is_free` is true for
    /// a start node to which the labels do not apply.
    fn judge(&self, graph: &Graph, node: NodeId, is_free: bool) -> (bool, bool) {
        let has = |names: &[Arc<str>]| {
            names.iter().any(|name| {
                **name == *"*" || graph.label(name).is_some_and(|label| graph.has_label(node, label))
            })
        };
        let are_chosen = !self.ends.is_empty() || !self.terminators.is_empty();
        if is_free {
            return (!are_chosen, true);
        }
        if has(&self.denied) {
            return (false, false);
        }
        if has(&self.terminators) {
            return (true, false);
        }
        if has(&self.ends) {
            return (true, true);
        }
        let is_entered = self.allowed.is_empty() || has(&self.allowed);
        (is_entered && !are_chosen, is_entered)
    }
}

fn search(arguments: &[Value], context: &mut dyn ProcedureContext) -> Result<Vec<NodeId>, ExecError> {
    let node = |value: &Value| match value {
        Value::Node(id) => Ok(*id),
        other => Err(refuse(format!(
            "a subgraph begins at a Node or a list of them, not at a {}",
            other.type_name()
        ))),
    };
    let empty = Map::new();
    let (start, config) = match arguments {
        [Value::Null, _] => return Ok(Vec::new()),
        [Value::List(nodes), Value::Map(config)] => {
            (nodes.iter().map(node).collect::<Result<_, _>>()?, &**config)
        }
        [one, Value::Map(config)] => (vec![node(one)?], &**config),
        [one, ..] => (vec![node(one)?], &empty),
        [] => return Err(ExecError::internal("a subgraph without a beginning")),
    };
    SearchOptions::of(config)?.run(start, context)
}

fn nodes(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let found = search(arguments, context)?;
    rows(found.into_iter().map(|node| vec![Value::Node(node)]).collect())
}

/// Returns the reachable nodes, and every relationship between two of them.
fn all(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let nodes = search(arguments, context)?;
    let inside: BTreeSet<NodeId> = nodes.iter().copied().collect();
    let mut relationships = Vec::new();
    for node in &nodes {
        context.step()?;
        let side = Side { node: *node, direction: Direction::Outgoing, types: None };
        let steps =
            context.graph_for(Read::Adjacency(side)).adjacency(*node, Direction::Outgoing, None).flatten();
        let between = steps.filter(|entry| inside.contains(&entry.neighbour()));
        relationships.extend(between.map(|entry| Value::Relationship(entry.relationship())));
    }
    let nodes: Vec<_> = nodes.into_iter().map(Value::Node).collect();
    rows(vec![vec![nodes.into(), relationships.into()]])
}
