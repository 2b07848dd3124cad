//! Operators that read the graph: scans, seeks, expansions, paths and counts.

use std::sync::Arc;

use samyama_graph::Direction;
use serde::Deserialize;

use super::{Expression, Info, Operator};

/// The direction of a relationship in a pattern, seen from the node that the pattern names first. `Out`
/// starts at that node, `In` ends at it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PatternDirection {
    Out,
    In,
    Both,
}

impl PatternDirection {
    /// Returns the sides of the node's adjacency that have these relationships.
    #[inline]
    pub(crate) fn directions(self) -> &'static [Direction] {
        match self {
            PatternDirection::Out => &[Direction::Outgoing],
            PatternDirection::In => &[Direction::Incoming],
            PatternDirection::Both => &[Direction::Outgoing, Direction::Incoming],
        }
    }

    /// Returns the direction of the same relationships, seen from the other node.
    pub fn reversed(self) -> Self {
        match self {
            PatternDirection::Out => PatternDirection::In,
            PatternDirection::In => PatternDirection::Out,
            PatternDirection::Both => PatternDirection::Both,
        }
    }
}

/// Returns one row: the row that the enclosing operator passed in. At the top of a
/// query this is a row of nulls.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Argument {
    pub info: Info,
}

/// Inclusive id bounds for a scan. They are only a hint, so a filter must recheck the rows. The expressions
/// use no slots.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IdBounds {
    pub lower: Option<Expression>,
    pub upper: Option<Expression>,
}

impl IdBounds {
    pub(super) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.lower.iter().chain(&self.upper)
    }
}

/// For each input row, returns a row for every node of the graph, with the node in `slot`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AllNodesScan {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub ids: Option<IdBounds>,
}

/// Like [`AllNodesScan`], for the nodes with one label.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeByLabelScan {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub label: Arc<str>,
    pub ids: Option<IdBounds>,
}

/// For each input row, returns a superset of the nodes with the given `labels` and values for `keys`. It
/// picks an index or label at run time. A filter must recheck the rows.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DynamicLabelNodeLookup {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub labels: Expression,
    pub keys: Vec<Arc<str>>,
    pub values: Vec<Expression>,
}

/// For each input row, returns the nodes with the given ids. `ids` evaluates to one id, as an integer or as
/// an element id (a string), or a list of ids. An id without a node is skipped.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeByIdSeek {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub ids: Expression,
}

/// For each input row, returns the nodes with a label whose properties satisfy the predicates. It uses the
/// index on `keys`.
///
/// The predicates are equality on the first keys, then at most one range or prefix on the next key. An index
/// on a single key can also be searched for the elements of a list.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeIndexSeek {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub label: Arc<str>,
    /// The property keys of the index, in its order.
    pub keys: Vec<Arc<str>>,
    /// The values of the first keys.
    pub equal: Vec<Expression>,
    /// Searches the index once for each distinct element of this list. Only for an index on one key, and
    /// without other predicates.
    pub in_list: Option<Expression>,
    /// Lower and upper bound of the next key.
    pub lower: Option<Expression>,
    pub lower_included: bool,
    pub upper: Option<Expression>,
    pub upper_included: bool,
    /// A string with which the value of the next key must begin.
    pub prefix: Option<Expression>,
    /// See [`samyama_graph::IndexRange::fragment`]. A filter must recheck the rows.
    pub fragment: Option<Expression>,
    /// The two corners of a box as a list; see [`samyama_graph::IndexRange::area`]. A filter must recheck the
    /// rows.
    pub area: Option<Expression>,
    /// If set, rows are ordered by the key after `equal`. That key may have bounds, or a prefix if ascending.
    pub descending: Option<bool>,
}

/// Like [`NodeIndexSeek`], for relationships of one type and with their end nodes. With direction `Both` it
/// returns each relationship twice, once in each direction, but a self-loop only once.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RelationshipIndexSeek {
    pub info: Info,
    pub input: Operator,
    pub relationship: u32,
    pub start: u32,
    pub end: u32,
    #[serde(rename = "type")]
    pub type_name: Arc<str>,
    pub direction: PatternDirection,
    pub keys: Vec<Arc<str>>,
    pub equal: Vec<Expression>,
    pub in_list: Option<Expression>,
    pub lower: Option<Expression>,
    pub lower_included: bool,
    pub upper: Option<Expression>,
    pub upper_included: bool,
    pub prefix: Option<Expression>,
    /// See [`samyama_graph::IndexRange::fragment`]. A filter must recheck the rows.
    pub fragment: Option<Expression>,
    /// The two corners of a box as a list; see [`samyama_graph::IndexRange::area`]. A filter must recheck the
    /// rows.
    pub area: Option<Expression>,
    /// See [`NodeIndexSeek::descending`].
    pub descending: Option<bool>,
}

/// For each input row, returns every relationship of the given types with its end nodes. An empty
/// `types` means all types. With direction `Both` it returns each relationship twice, once in each
/// direction, but a self-loop only once.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RelationshipScan {
    pub info: Info,
    pub input: Operator,
    pub relationship: u32,
    pub start: u32,
    pub end: u32,
    pub types: Vec<Arc<str>>,
    pub direction: PatternDirection,
    pub ids: Option<IdBounds>,
}

/// Follows one relationship from the node in `from` to the node in `to`. Returns one row for each such
/// relationship, and none if `from` is null.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Expand {
    pub info: Info,
    pub input: Operator,
    pub from: u32,
    pub relationship: u32,
    pub to: u32,
    pub types: Vec<Arc<str>>,
    pub direction: PatternDirection,
    /// `to` is already bound, and the relationship must lead to that node.
    pub into: bool,
    /// Slots of relationships, or of lists of them, that the same MATCH already uses. They
    /// must not be followed again.
    pub exclude: Vec<u32>,
}

/// Follows every path of `min` to `max` relationships from the node in `from`. No relationship occurs twice
/// in a path. The relationships go to `relationships` as a list, the last node goes to `to`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VarLengthExpand {
    pub info: Info,
    pub input: Operator,
    pub from: u32,
    pub relationships: u32,
    pub to: u32,
    pub types: Vec<Arc<str>>,
    pub direction: PatternDirection,
    pub min: u64,
    /// None means no upper bound.
    pub max: Option<u64>,
    /// As in [`Expand`].
    pub into: bool,
    /// As in [`Expand`].
    pub exclude: Vec<u32>,
    /// The slot that holds a relationship while `predicate` is evaluated.
    pub hop: Option<u32>,
    /// A condition that every relationship of the path must satisfy.
    pub predicate: Option<Expression>,
    /// Additional upper bounds on the path length.
    pub longest: Vec<Expression>,
    /// The query uses only the last nodes and not the paths, so each reachable node is returned once.
    pub distinct_ends: bool,
}

/// Matches a relationship pattern against a relationship that is already bound, or with `is_list` against a
/// list of relationships. Checks types and direction, and writes the end nodes to `start` and `end`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BoundRelationships {
    pub info: Info,
    pub input: Operator,
    pub relationship: u32,
    pub is_list: bool,
    pub start: u32,
    /// Whether `start` is already bound. The node there must then be the start of the relationship.
    /// `end_bound` is the same for `end`.
    pub start_bound: bool,
    pub end: u32,
    pub end_bound: bool,
    pub types: Vec<Arc<str>>,
    pub direction: PatternDirection,
    /// The minimum length of the list. `max` is the maximum length; None means no upper bound.
    pub min: u64,
    pub max: Option<u64>,
    /// As in [`Expand`].
    pub exclude: Vec<u32>,
}

/// Finds the shortest path between two bound nodes, or with `all` every shortest path. The relationships go
/// to `relationships` as a list.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ShortestPath {
    pub info: Info,
    pub input: Operator,
    pub from: u32,
    pub relationships: u32,
    pub to: u32,
    pub types: Vec<Arc<str>>,
    pub direction: PatternDirection,
    pub min: u64,
    pub max: Option<u64>,
    pub all: bool,
    /// The slot that holds a relationship while `predicate` or a condition of `some` is evaluated.
    pub hop: Option<u32>,
    /// A condition that every relationship of the path must satisfy.
    pub predicate: Option<Expression>,
    /// Also return longer paths, in order of length.
    pub longer: bool,
    /// Conditions for the longer paths. Each condition must be satisfied by at least one relationship of the
    /// path.
    pub some: Vec<Expression>,
    /// Additional upper bounds on the path length.
    pub longest: Vec<Expression>,
}

/// What a path may contain more than once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PathMode {
    /// Nodes, but no relationship.
    #[default]
    Trail,
    /// Nodes and relationships.
    Walk,
    /// Neither nodes nor relationships.
    Acyclic,
}

/// Matches a quantified path pattern such as `((a)-[r]->(b)){1,3}`: starts at the node in `from` and repeats
/// `body` `min` to `max` times.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Repeat {
    pub info: Info,
    pub input: Operator,
    pub body: Operator,
    pub from: u32,
    pub to: u32,
    /// `to` is already bound, and the path must end at that node.
    pub into: bool,
    /// The slot that holds the node where a repetition starts, for `body` to read.
    pub inner_start: u32,
    /// The slot where `body` writes the node at which the repetition ends.
    pub inner_end: u32,
    /// The slots where `body` writes the relationships that it followed.
    pub inner_relationships: Vec<u32>,
    /// The slot for the list of all relationships of the path.
    pub relationships: u32,
    /// The slots of the variables inside the pattern. `groups[i]` gets the list of the values that `inner[i]`
    /// had, one for each repetition.
    pub inner: Vec<u32>,
    pub groups: Vec<u32>,
    pub min: u64,
    pub max: Option<u64>,
    /// With [`PathMode::Acyclic`], only the nodes at which repetitions begin and end are compared.
    pub mode: PathMode,
}

/// Returns the leading rows that have the same `length`. The input is ordered by length.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SelectPaths {
    pub info: Info,
    pub input: Operator,
    pub length: Expression,
    /// Receives the length of the first row, and null before that, so that the search below can stop.
    pub slot: u32,
}

/// Finds the `count` shortest paths of a pattern from the node in `from` to each node, or with `groups` all paths of the `count`
/// shortest lengths. No relationship occurs twice in a path.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StatefulShortestPath {
    pub info: Info,
    pub input: Operator,
    pub from: u32,
    /// Nonempty, in search order.
    pub segments: Vec<PathSegment>,
    /// The end of the last segment is already bound, and the path must end at that node.
    pub into: bool,
    /// The search runs against the order of the pattern, so all lists are reversed.
    pub reversed: bool,
    /// Only the end and the length of one shortest path are needed. The slot for the relationships of the only segment gets that length.
    pub lengths_only: bool,
    pub count: Expression,
    pub groups: bool,
    /// A condition on the whole path. Paths that fail it do not count.
    pub predicate: Option<Expression>,
    /// Upper bounds for the length of a path.
    pub longest: Vec<Expression>,
    pub mode: PathMode,
}

/// A sequence of steps that is repeated `min` to `max` times, and the node after it.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PathSegment {
    /// At least one.
    pub steps: Vec<SegmentStep>,
    pub min: u64,
    pub max: Option<u64>,
    /// The slot for the relationships: a list if `is_list`, otherwise a single relationship.
    pub relationships: u32,
    pub is_list: bool,
    /// As in [`Repeat`].
    pub inner: Vec<u32>,
    pub groups: Vec<u32>,
    /// A condition on several steps of each repetition.
    pub predicate: Option<Expression>,
    pub end: u32,
    pub end_predicate: Option<Expression>,
}

/// One relationship of a [`PathSegment`]. `predicate` reads it and its nodes from the three slots.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SegmentStep {
    pub start: u32,
    pub relationship: u32,
    pub end: u32,
    pub types: Vec<Arc<str>>,
    pub direction: PatternDirection,
    pub predicate: Option<Expression>,
}

impl PathSegment {
    pub(super) fn slots(&self) -> impl Iterator<Item = &u32> {
        let step_slots = self.steps.iter().flat_map(|step| [&step.start, &step.relationship, &step.end]);
        step_slots.chain(&self.inner).chain(&self.groups).chain([&self.relationships, &self.end])
    }

    pub(super) fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.steps.iter().flat_map(|step| &step.predicate).chain(&self.predicate).chain(&self.end_predicate)
    }
}

/// Reads a count from the count store into `slot`, without a scan.
///
/// It counts the nodes with `label`, or the relationships of `types` that start at a node with `start_label`
/// or end at one with `end_label`. At most one of these two labels is given. An omitted label, or an empty
/// `types`, means any.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CountStore {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub kind: CountKind,
    pub label: Option<Arc<str>>,
    pub types: Vec<Arc<str>>,
    pub start_label: Option<Arc<str>>,
    pub end_label: Option<Arc<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CountKind {
    Nodes,
    Relationships,
}
