//! Expressions of a plan as the planner writes them. Labels, types, property keys and functions are still
//! names here; `crate::expression` resolves them.

use std::sync::Arc;

use samyama_graph::Value;
use serde::Deserialize;

use super::Operator;
use super::literal::literal_value;
use crate::Parameters;

#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "op", deny_unknown_fields)]
pub enum Expression {
    Literal {
        #[serde(deserialize_with = "literal_value")]
        value: Value,
    },
    Parameter {
        name: Arc<str>,
    },
    /// A literal extracted from the query by the plan cache.
    AutoParameter {
        index: usize,
    },
    Slot {
        slot: u32,
    },
    Property {
        entity: Box<Expression>,
        key: Arc<str>,
    },
    Index {
        container: Box<Expression>,
        index: Box<Expression>,
    },
    Slice {
        list: Box<Expression>,
        start: Option<Box<Expression>>,
        end: Option<Box<Expression>>,
    },
    ListLiteral {
        items: Vec<Expression>,
    },
    MapLiteral {
        keys: Vec<Arc<str>>,
        values: Vec<Expression>,
    },
    Unary {
        operator: UnaryOperator,
        operand: Box<Expression>,
    },
    Binary {
        operator: BinaryOperator,
        left: Box<Expression>,
        right: Box<Expression>,
    },
    And {
        operands: Vec<Expression>,
    },
    Or {
        operands: Vec<Expression>,
    },
    /// A chain such as `a < b <= c`, which is true if each operator holds between its two neighbors. Each
    /// operand is evaluated once. There is one more operand than operators.
    Comparison {
        operands: Vec<Expression>,
        operators: Vec<ComparisonOperator>,
    },
    HasLabels {
        entity: Box<Expression>,
        labels: LabelExpression,
    },
    /// A call of a built-in function, by its lower-case name.
    Function {
        name: Arc<str>,
        arguments: Vec<Expression>,
    },
    /// With a `subject`, a simple CASE that compares it with each `when` by `=`. Without one, a searched CASE
    /// in which each `when` is a condition.
    Case {
        subject: Option<Box<Expression>>,
        whens: Vec<Expression>,
        thens: Vec<Expression>,
        otherwise: Option<Box<Expression>>,
    },
    ListComprehension {
        slot: u32,
        list: Box<Expression>,
        predicate: Option<Box<Expression>>,
        projection: Option<Box<Expression>>,
    },
    Quantifier {
        kind: QuantifierKind,
        slot: u32,
        list: Box<Expression>,
        predicate: Box<Expression>,
    },
    Reduce {
        accumulator: u32,
        initial: Box<Expression>,
        slot: u32,
        list: Box<Expression>,
        body: Box<Expression>,
    },
    /// A path from the slots of its parts: node, relationship (or list of relationships), node, and so on.
    PathBuild {
        slots: Vec<u32>,
    },
    /// Evaluates `value` if `slot` is null, and caches the result there.
    Once {
        slot: u32,
        value: Box<Expression>,
    },
    /// A plan that runs for one row. `slot` is only given for the kind `Collect`.
    Subplan {
        kind: SubplanKind,
        input: Arc<Operator>,
        slot: Option<u32>,
    },
}

impl Expression {
    /// Returns the value of a literal or a parameter, which is known before the plan runs. Returns None for
    /// other expressions, and if the parameter is missing.
    pub fn constant_value<'a>(&'a self, parameters: &'a Parameters) -> Option<&'a Value> {
        match self {
            Expression::Literal { value } => Some(value),
            Expression::Parameter { name } => parameters.named.get(name),
            Expression::AutoParameter { index } => parameters.literals.get(*index),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnaryOperator {
    Not,
    Neg,
    Pos,
    IsNull,
    IsNotNull,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BinaryOperator {
    Add,
    Sub,
    Mul,
    Div,
    Mod,
    Pow,
    Xor,
    In,
    StartsWith,
    EndsWith,
    Contains,
    Regex,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum ComparisonOperator {
    #[serde(rename = "=")]
    Equal,
    #[serde(rename = "<>")]
    NotEqual,
    #[serde(rename = "<")]
    Less,
    #[serde(rename = "<=")]
    LessOrEqual,
    #[serde(rename = ">")]
    Greater,
    #[serde(rename = ">=")]
    GreaterOrEqual,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum QuantifierKind {
    All,
    Any,
    None,
    Single,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SubplanKind {
    /// Whether the plan returns at least one row.
    Exists,
    /// The number of rows.
    Count,
    /// The list of the values that one slot has in the rows.
    Collect,
}

/// A condition on the labels of a node or on the type of a relationship.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "op", deny_unknown_fields)]
pub enum LabelExpression {
    LabelName { name: Arc<str> },
    LabelAny,
    LabelNot { operand: Box<LabelExpression> },
    LabelAnd { operands: Vec<LabelExpression> },
    LabelOr { operands: Vec<LabelExpression> },
}

impl Expression {
    /// Returns how deep the expression nests, including the operators of its subplans.
    pub(super) fn levels(&self) -> usize {
        let mut deepest = 0;
        if let Expression::Subplan { input, .. } = self {
            deepest = input.levels();
        }
        self.for_each_child(&mut |child| deepest = deepest.max(child.levels()));
        deepest + 1
    }

    pub(crate) fn has_subplan(&self) -> bool {
        let mut found = matches!(self, Expression::Subplan { .. });
        self.for_each_child(&mut |child| found |= child.has_subplan());
        found
    }

    /// Calls `visit` on every direct sub-expression. Expressions inside the operators of a
    /// subplan are not visited.
    pub fn for_each_child<'a>(&'a self, visit: &mut dyn FnMut(&'a Expression)) {
        use Expression as E;
        match self {
            E::Literal { .. }
            | E::Parameter { .. }
            | E::AutoParameter { .. }
            | E::Slot { .. }
            | E::PathBuild { .. }
            | E::Subplan { .. } => {}
            E::Property { entity, .. } | E::HasLabels { entity, .. } => visit(entity),
            E::Unary { operand, .. } => visit(operand),
            E::Once { value, .. } => visit(value),
            E::Index { container: a, index: b } | E::Binary { left: a, right: b, .. } => {
                visit(a);
                visit(b);
            }
            E::Slice { list, start, end } => {
                visit(list);
                start.iter().chain(end).for_each(|e| visit(e));
            }
            E::ListLiteral { items } => items.iter().for_each(visit),
            E::MapLiteral { values, .. } => values.iter().for_each(visit),
            E::And { operands } | E::Or { operands } | E::Comparison { operands, .. } => {
                operands.iter().for_each(visit);
            }
            E::Function { arguments, .. } => arguments.iter().for_each(visit),
            E::Case { subject, whens, thens, otherwise } => {
                subject.iter().for_each(|e| visit(e));
                whens.iter().chain(thens).for_each(&mut *visit);
                otherwise.iter().for_each(|e| visit(e));
            }
            E::ListComprehension { list, predicate, projection, .. } => {
                visit(list);
                predicate.iter().chain(projection).for_each(|e| visit(e));
            }
            E::Quantifier { list, predicate, .. } => {
                visit(list);
                visit(predicate);
            }
            E::Reduce { initial, list, body, .. } => {
                visit(initial);
                visit(list);
                visit(body);
            }
        }
    }
}
