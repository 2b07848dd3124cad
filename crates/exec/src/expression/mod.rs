//! Expressions: [`Compiler`] translates them from the plan once per execution, and [`Expression::evaluate`]
//! computes the value for a row.
//!
//! The compiler replaces parameters and removed literals by constants, looks up functions, and turns names of
//! labels, types and property keys into references to [`Tokens`], which follow changes of the graph. During
//! evaluation, a comprehension writes the slots of its variables into the row.
//!
//! All arithmetic and comparison of Cypher values is in this module and in `samyama_graph::compare`.
//! `crate::columns` has loops for the most common types, and calls this module for all others.

mod arithmetic;
mod compile;
mod context;
mod elements;
mod entity;
mod evaluate;
mod iterate;
mod logic;
mod membership;
mod memory;
mod path;
pub(crate) mod pattern;
mod pattern_class;
mod tokens;

use std::sync::Arc;

use samyama_graph::Value;

pub(crate) use arithmetic::floats as float_arithmetic;
pub use compile::Compiler;
pub(crate) use context::Fork;
pub use context::{Context, RowSubplan};
pub(crate) use elements::Elements;
pub(crate) use evaluate::apply_binary;
pub(crate) use logic::compare as compare_values;
pub use logic::{is_true, truth};
pub use memory::{Memory, value_bytes};
pub(crate) use memory::{check_depth, check_new};
pub use tokens::{KeyRef, LabelRef, Tokens, TypeRef};

pub(crate) use entity::{as_list, deleted_node, deleted_relationship, entity_properties, property_by_name};

use crate::functions::Function;
use crate::plan::{BinaryOperator, ComparisonOperator, QuantifierKind};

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

/// A compiled expression.
#[derive(Clone, Debug)]
pub struct Expression(pub(crate) Node);

/// The kinds of compiled expressions. Most of them correspond to one in [`crate::plan::Expression`].
#[derive(Clone, Debug)]
pub(crate) enum Node {
    Constant(Value),
    Slot(usize),
    /// A property of a variable, which is the most frequent case of `Property`.
    SlotProperty(usize, KeyRef),
    Property(Box<Node>, KeyRef),
    Index(Box<Node>, Box<Node>),
    Slice(Box<Node>, Option<Box<Node>>, Option<Box<Node>>),
    List(Vec<Node>),
    Map(Vec<(Arc<str>, Node)>),
    Not(Box<Node>),
    Negate(Box<Node>),
    /// `IS NULL` if the flag is true, else `IS NOT NULL`.
    IsNull(Box<Node>, bool),
    Binary(BinaryOperator, Box<Node>, Box<Node>),
    And(Vec<Node>),
    Or(Vec<Node>),
    Compare(ComparisonOperator, Box<Node>, Box<Node>),
    CompareChain(Vec<Node>, Vec<ComparisonOperator>),
    HasLabels(Box<Node>, Labels),
    /// The operator `IS ::`.
    IsType(Box<Node>, Arc<samyama_graph::ValueType>),
    Function(&'static Function, Vec<Node>),
    Coalesce(Vec<Node>),
    SearchedCase(Vec<(Node, Node)>, Option<Box<Node>>),
    SimpleCase(Box<Node>, Vec<(Node, Node)>, Option<Box<Node>>),
    ListComprehension {
        slot: usize,
        list: Box<Node>,
        predicate: Option<Box<Node>>,
        projection: Option<Box<Node>>,
    },
    Quantifier {
        kind: QuantifierKind,
        slot: usize,
        list: Box<Node>,
        predicate: Box<Node>,
    },
    Reduce {
        accumulator: usize,
        initial: Box<Node>,
        slot: usize,
        list: Box<Node>,
        body: Box<Node>,
    },
    /// A path from the slots of its parts.
    Path(Vec<usize>),
    /// The index of the subplan in [`Context::subplans`].
    Subplan(usize),
    /// Keeps the value of the expression in a slot.
    Once(usize, Box<Node>),
}
