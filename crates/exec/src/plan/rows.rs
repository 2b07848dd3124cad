//! Operators that work on rows: filter, project, group, sort and combine them.

use std::sync::Arc;

use serde::Deserialize;

use super::{Expression, Info, Operator, TextPart};

/// Returns the input rows for which `predicate` is true.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Filter {
    pub info: Info,
    pub input: Operator,
    pub predicate: Expression,
}

/// Evaluates all expressions on the input row, and only then writes the results to `slots`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Projection {
    pub info: Info,
    pub input: Operator,
    pub slots: Vec<u32>,
    pub expressions: Vec<Expression>,
}

/// One aggregate function of an [`Aggregation`]. Its result goes to `slot`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Aggregate {
    pub slot: u32,
    pub function: AggregateFunction,
    pub arguments: Vec<Expression>,
    pub distinct: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AggregateFunction {
    #[serde(rename = "count_star")]
    CountStar,
    Count,
    Sum,
    Avg,
    Min,
    Max,
    Collect,
    PercentileCont,
    PercentileDisc,
    StDev,
    StDevP,
    #[serde(rename = "gds.graph.project")]
    Project,
}

/// Groups the input rows by `keys` and computes the aggregates of each group.
///
/// Groups are returned in the order in which they first appear, and the keys have the values of the
/// group's first row. In the returned rows, only the slots of keys and aggregates and the slots of the
/// argument have defined values.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Aggregation {
    pub info: Info,
    pub input: Operator,
    pub key_slots: Vec<u32>,
    pub keys: Vec<Expression>,
    pub aggregates: Vec<Aggregate>,
}

/// Returns the first row for each distinct combination of `slots`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Distinct {
    pub info: Info,
    pub input: Operator,
    pub slots: Vec<u32>,
}

/// Sorts the input by Cypher's orderability. The sort is stable. With `limit`, returns only the first rows.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sort {
    pub info: Info,
    pub input: Operator,
    pub keys: Vec<Expression>,
    pub descending: Vec<bool>,
    pub limit: Option<Expression>,
    /// The input is already sorted by the first key.
    pub presorted: bool,
    /// Dead slots, omitted from buffered rows.
    pub dead: Vec<u32>,
}

/// Skips the first `count` rows.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Skip {
    pub info: Info,
    pub input: Operator,
    pub count: Expression,
}

/// Returns the first `count` rows.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Limit {
    pub info: Info,
    pub input: Operator,
    pub count: Expression,
    /// The input contains a write, so it runs to completion even when `count` rows have been returned.
    pub exhaust: bool,
}

/// For each input row, returns one row for each element of `list`, with the element in `slot`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Unwind {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub list: Expression,
}

/// Concatenates its inputs. The value of slot `mappings[i][j]` of input `i` goes to `slots[j]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Union {
    pub info: Info,
    pub inputs: Vec<Operator>,
    pub mappings: Vec<Vec<u32>>,
    pub slots: Vec<u32>,
}

/// For each input row, returns the rows of `right`. The input row is the argument of `right`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Apply {
    pub info: Info,
    pub input: Operator,
    pub right: Operator,
}

/// Returns the input rows for which `right` returns at least one row, or with `anti` those
/// for which it returns none.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SemiApply {
    pub info: Info,
    pub input: Operator,
    pub right: Operator,
    pub anti: bool,
}

/// Like [`Apply`], but an input row for which `right` returns nothing is returned once,
/// with `slots` set to null.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OptionalApply {
    pub info: Info,
    pub input: Operator,
    pub right: Operator,
    pub slots: Vec<u32>,
}

/// Returns every combination of an input row and a row of `right`. Both sides have the same argument. The
/// values of `right_slots` are copied into the input row.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CartesianProduct {
    pub info: Info,
    pub input: Operator,
    pub right: Operator,
    pub right_slots: Vec<u32>,
}

/// Returns every combination of an input row and a row of `right` whose keys are equal under Cypher's `=`. A
/// null key matches nothing. The values of `right_slots` are copied into the input row.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HashJoin {
    pub info: Info,
    pub input: Operator,
    pub right: Operator,
    pub left_keys: Vec<Expression>,
    pub right_keys: Vec<Expression>,
    pub right_slots: Vec<u32>,
}

/// Reads its whole input before it returns the first row.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Eager {
    pub info: Info,
    pub input: Operator,
    /// Dead slots, omitted from buffered rows.
    pub dead: Vec<u32>,
}

/// Calls a procedure for each input row and returns its rows. Column `yield_columns[i]` goes to slot
/// `yield_slots[i]`. A call without such columns returns the input row once.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProcedureCall {
    pub info: Info,
    pub input: Operator,
    pub name: Arc<str>,
    pub arguments: Vec<Expression>,
    pub yield_columns: Vec<Arc<str>>,
    pub yield_slots: Vec<u32>,
    /// The procedure is a function with one column. It is called for a batch of input rows, so the operator reads ahead.
    pub is_function: bool,
}

/// For each input row, returns the records of a CSV file. A record is a list of strings or, with `headers`, a
/// map whose keys are the values of the first record.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadCsv {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    /// Receive the values of `file()` and `linenumber()`.
    pub position_slots: [u32; 2],
    pub url: Expression,
    pub headers: bool,
    /// The field delimiter. Defaults to a comma.
    pub delimiter: Option<Expression>,
}

/// The root of every plan. `slots` holds the result columns in order. Without columns,
/// the rows are only counted.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProduceResults {
    pub info: Info,
    pub input: Operator,
    pub slots: Vec<u32>,
}

impl AggregateFunction {
    /// Returns how many arguments the function takes.
    pub fn arity(self) -> usize {
        match self {
            AggregateFunction::CountStar => 0,
            AggregateFunction::PercentileCont | AggregateFunction::PercentileDisc => 2,
            _ => 1,
        }
    }
}

/// Runs a statement on another graph for each input row, and returns its rows. Without `slots`, it returns the
/// input row once.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunOnGraph {
    pub info: Info,
    pub input: Operator,
    /// The name of the graph or, with `by_element_id`, the element id of something in it.
    pub graph: Expression,
    pub by_element_id: bool,
    /// The query text, into which extracted literals are reinserted.
    pub text: Vec<TextPart>,
    /// The client parameters to pass along.
    pub parameters: Vec<Arc<str>>,
    /// The parameters that hold variables of the row, with their values.
    pub imports: Vec<Arc<str>>,
    pub values: Vec<Expression>,
    pub slots: Vec<u32>,
    /// Whether the statement changes its graph.
    pub writes: bool,
    /// Whether it uses the projections of GDS, which the previous row may have changed.
    #[serde(default)]
    pub uses_projections: bool,
    /// Whether the result is the same for every input row.
    pub once: bool,
}
