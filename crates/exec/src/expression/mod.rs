//! Expressions: [`Compiler`] translates them from the plan once per execution, and [`Expression::evaluate`]
//! computes the value for a row.
//!
//! The compiler replaces parameters and extracted literals with constants, looks up functions, and turns
//! names of labels, types and property keys into references to [`TokenCache`], which track schema changes.
//! During evaluation, a comprehension writes the slots of its variables into the row.
//!
//! All arithmetic and comparison of Cypher values is in this module and in `samyama_graph::compare`.
//! `crate::columns` has loops for the most common types, and calls this module for all others.

mod arithmetic;
mod compile;
mod context;
mod elements;
mod entity;
mod evaluate;
pub mod functions;
mod iterate;
mod logic;
pub(crate) mod membership;
mod memory;
mod path;
pub(crate) mod pattern;
mod pattern_class;
mod pattern_cost;
pub(crate) mod pattern_subject;
mod regex_cache;
pub(crate) mod shared_memory;
pub(crate) mod statement;
mod tokens;
pub mod transfer;

use std::sync::Arc;

use samyama_graph::Value;

use self::functions::Function;
use crate::plan::{BinaryOperator, ComparisonOperator, QuantifierKind};

pub(crate) use crate::value_size::{check_new, checked};
pub use crate::value_size::{map_bytes, value_bytes};
pub(crate) use arithmetic::floats as float_arithmetic;
pub use compile::Compiler;
pub(crate) use context::Fork;
pub use context::{Context, RowSubplan};
pub(crate) use elements::Elements;
pub(crate) use evaluate::apply_binary;
pub(crate) use logic::compare as compare_values;
pub use logic::{is_true, truth};
pub use memory::Memory;
pub use shared_memory::growth_of;
pub use tokens::{KeyRef, LabelRef, TokenCache, TypeRef};

pub(crate) use entity::{
    as_list, deleted_node, deleted_relationship, entity_properties, node_of, property_by_name, rejected_type,
};

/// A condition on labels or types, with references instead of names. A name has a reference for both, because
/// only the entity at run time decides whether it is a label or a type.
#[derive(Clone, Debug)]
pub(crate) enum Labels {
    Name(LabelRef, TypeRef),
    Any,
    Not(Box<Labels>),
    And(Vec<Labels>),
    Or(Vec<Labels>),
}

#[derive(Clone, Debug)]
pub struct Expression(pub(crate) ExpressionNode);

/// The kinds of compiled expressions. Most of them correspond to one in [`crate::plan::Expression`].
#[derive(Clone, Debug)]
pub(crate) enum ExpressionNode {
    Constant(Value),
    Slot(usize),
    /// A property of a variable, which is the most frequent case of `Property`.
    SlotProperty(usize, KeyRef),
    Property(Box<ExpressionNode>, KeyRef),
    Index(Box<ExpressionNode>, Box<ExpressionNode>),
    Slice(Box<ExpressionNode>, Option<Box<ExpressionNode>>, Option<Box<ExpressionNode>>),
    List(Vec<ExpressionNode>),
    Map(Vec<(Arc<str>, ExpressionNode)>),
    Not(Box<ExpressionNode>),
    Negate(Box<ExpressionNode>),
    /// `IS NULL` if the flag is true, else `IS NOT NULL`.
    IsNull(Box<ExpressionNode>, bool),
    Binary(BinaryOperator, Box<ExpressionNode>, Box<ExpressionNode>),
    /// `accumulator + value` or `accumulator || value` as the result of a `reduce`. It takes the value out of the slot, so that a list grows in place.
    Accumulate(usize, iterate::Append, Box<ExpressionNode>),
    And(Vec<ExpressionNode>),
    Or(Vec<ExpressionNode>),
    Compare(ComparisonOperator, Box<ExpressionNode>, Box<ExpressionNode>),
    CompareChain(Vec<ExpressionNode>, Vec<ComparisonOperator>),
    HasLabels(Box<ExpressionNode>, Labels),
    /// The operator `IS ::`.
    IsType(Box<ExpressionNode>, Arc<samyama_graph::ValueType>),
    Function(&'static Function, Vec<ExpressionNode>),
    Coalesce(Vec<ExpressionNode>),
    SearchedCase(Vec<(ExpressionNode, ExpressionNode)>, Option<Box<ExpressionNode>>),
    SimpleCase(Box<ExpressionNode>, Vec<(ExpressionNode, ExpressionNode)>, Option<Box<ExpressionNode>>),
    ListComprehension {
        slot: usize,
        list: Box<ExpressionNode>,
        predicate: Option<Box<ExpressionNode>>,
        projection: Option<Box<ExpressionNode>>,
    },
    Quantifier {
        kind: QuantifierKind,
        slot: usize,
        list: Box<ExpressionNode>,
        predicate: Box<ExpressionNode>,
    },
    Reduce {
        accumulator: usize,
        initial: Box<ExpressionNode>,
        slot: usize,
        list: Box<ExpressionNode>,
        body: Box<ExpressionNode>,
    },
    /// A path from the slots of its parts.
    Path(Vec<usize>),
    /// The index of the subplan in [`Context::subplans`].
    Subplan(usize),
    /// Caches the expression's value in a slot.
    Once(usize, Box<ExpressionNode>),
}
