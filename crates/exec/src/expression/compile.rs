//! Translates the expressions of a plan to expressions that can be evaluated.

use std::sync::Arc;

use super::iterate::rewrite_accumulator;
use super::{Expression, ExpressionNode, Labels, TokenCache, functions};
use crate::plan::{Expression as Plan, LabelExpression, Operator, SubplanKind, UnaryOperator};
use crate::{ExecError, Parameters};

/// Builds the operators of a subplan and returns its index in
/// [`Context::subplans`](super::Context::subplans).
pub type SubplanBinder<'b> =
    dyn FnMut(SubplanKind, &Arc<Operator>, Option<u32>, &mut TokenCache) -> Result<usize, ExecError> + 'b;

pub struct Compiler<'b> {
    pub tokens: &'b mut TokenCache,
    pub parameters: &'b Parameters,
    pub subplans: &'b mut SubplanBinder<'b>,
}

impl Compiler<'_> {
    pub fn compile(&mut self, expression: &Plan) -> Result<Expression, ExecError> {
        Ok(Expression(self.node(expression)?))
    }

    pub fn compile_all(&mut self, expressions: &[Plan]) -> Result<Vec<Expression>, ExecError> {
        expressions.iter().map(|expression| self.compile(expression)).collect()
    }

    fn boxed(&mut self, expression: &Plan) -> Result<Box<ExpressionNode>, ExecError> {
        self.node(expression).map(Box::new)
    }

    fn optional(&mut self, expression: Option<&Plan>) -> Result<Option<Box<ExpressionNode>>, ExecError> {
        expression.map(|expression| self.boxed(expression)).transpose()
    }

    fn nodes(&mut self, expressions: &[Plan]) -> Result<Vec<ExpressionNode>, ExecError> {
        expressions.iter().map(|expression| self.node(expression)).collect()
    }

    fn pairs(
        &mut self,
        whens: &[Plan],
        thens: &[Plan],
    ) -> Result<Vec<(ExpressionNode, ExpressionNode)>, ExecError> {
        whens.iter().zip(thens).map(|(when, then)| Ok((self.node(when)?, self.node(then)?))).collect()
    }

    fn node(&mut self, expression: &Plan) -> Result<ExpressionNode, ExecError> {
        Ok(match expression {
            Plan::Literal { value } => ExpressionNode::Constant(value.clone()),
            Plan::Parameter { name } => match self.parameters.named.get(name) {
                Some(value) => ExpressionNode::Constant(value.clone()),
                None => return Err(ExecError::missing_parameter(name)),
            },
            Plan::AutoParameter { index } => match self.parameters.literals.get(*index) {
                Some(value) => ExpressionNode::Constant(value.clone()),
                None => {
                    return Err(ExecError::internal(format!("stripped literal {index} is missing")));
                }
            },
            Plan::Slot { slot } => ExpressionNode::Slot(*slot as usize),
            Plan::Property { entity, key } => {
                let key = self.tokens.add_key(key);
                match &**entity {
                    Plan::Slot { slot } => ExpressionNode::SlotProperty(*slot as usize, key),
                    entity => ExpressionNode::Property(self.boxed(entity)?, key),
                }
            }
            Plan::Index { container, index } => {
                ExpressionNode::Index(self.boxed(container)?, self.boxed(index)?)
            }
            Plan::Slice { list, start, end } => ExpressionNode::Slice(
                self.boxed(list)?,
                self.optional(start.as_deref())?,
                self.optional(end.as_deref())?,
            ),
            Plan::ListLiteral { items } => ExpressionNode::List(self.nodes(items)?),
            Plan::MapLiteral { keys, values } => {
                ExpressionNode::Map(keys.iter().cloned().zip(self.nodes(values)?).collect())
            }
            Plan::Unary { operator, operand } => match operator {
                UnaryOperator::Not => ExpressionNode::Not(self.boxed(operand)?),
                UnaryOperator::Neg => ExpressionNode::Negate(self.boxed(operand)?),
                // Unary plus returns its operand unchanged, whatever the type.
                UnaryOperator::Pos => self.node(operand)?,
                UnaryOperator::IsNull => ExpressionNode::IsNull(self.boxed(operand)?, true),
                UnaryOperator::IsNotNull => ExpressionNode::IsNull(self.boxed(operand)?, false),
            },
            Plan::Binary { operator, left, right } => {
                ExpressionNode::Binary(*operator, self.boxed(left)?, self.boxed(right)?)
            }
            Plan::And { operands } => ExpressionNode::And(self.nodes(operands)?),
            Plan::Or { operands } => ExpressionNode::Or(self.nodes(operands)?),
            Plan::Comparison { operands, operators } => match (&operands[..], &operators[..]) {
                ([left, right], [operator]) => {
                    ExpressionNode::Compare(*operator, self.boxed(left)?, self.boxed(right)?)
                }
                _ => ExpressionNode::CompareChain(self.nodes(operands)?, operators.clone()),
            },
            Plan::HasLabels { entity, labels } => {
                ExpressionNode::HasLabels(self.boxed(entity)?, self.labels(labels))
            }
            Plan::Function { name, arguments } => self.function(name, arguments)?,
            Plan::Case { subject: None, whens, thens, otherwise } => {
                ExpressionNode::SearchedCase(self.pairs(whens, thens)?, self.optional(otherwise.as_deref())?)
            }
            Plan::Case { subject: Some(subject), whens, thens, otherwise } => ExpressionNode::SimpleCase(
                self.boxed(subject)?,
                self.pairs(whens, thens)?,
                self.optional(otherwise.as_deref())?,
            ),
            Plan::ListComprehension { slot, list, predicate, projection } => {
                ExpressionNode::ListComprehension {
                    slot: *slot as usize,
                    list: self.boxed(list)?,
                    predicate: self.optional(predicate.as_deref())?,
                    projection: self.optional(projection.as_deref())?,
                }
            }
            Plan::Quantifier { kind, slot, list, predicate } => ExpressionNode::Quantifier {
                kind: *kind,
                slot: *slot as usize,
                list: self.boxed(list)?,
                predicate: self.boxed(predicate)?,
            },
            Plan::Reduce { accumulator, initial, slot, list, body } => ExpressionNode::Reduce {
                accumulator: *accumulator as usize,
                initial: self.boxed(initial)?,
                slot: *slot as usize,
                list: self.boxed(list)?,
                body: Box::new(rewrite_accumulator(self.node(body)?, *accumulator as usize)),
            },
            Plan::Once { slot, value } => ExpressionNode::Once(*slot as usize, self.boxed(value)?),
            Plan::PathBuild { slots } => {
                ExpressionNode::Path(slots.iter().map(|slot| *slot as usize).collect())
            }
            Plan::Subplan { kind, input, slot } => {
                ExpressionNode::Subplan((self.subplans)(*kind, input, *slot, self.tokens)?)
            }
        })
    }

    fn function(&mut self, name: &str, arguments: &[Plan]) -> Result<ExpressionNode, ExecError> {
        let arguments = self.nodes(arguments)?;
        if name == "coalesce" {
            return Ok(ExpressionNode::Coalesce(arguments)); // evaluates its arguments only until one is not null
        }
        if let ("is ::", [value, ExpressionNode::Constant(samyama_graph::Value::String(text))]) =
            (name, &arguments[..])
        {
            let unknown = || ExecError::syntax_error("UnexpectedSyntax", format!("Unknown type '{text}'"));
            let kind = samyama_graph::ValueType::parse(text).ok_or_else(unknown)?;
            return Ok(ExpressionNode::IsType(Box::new(value.clone()), Arc::new(kind)));
        }
        let function = functions::lookup(name).ok_or_else(|| {
            ExecError::syntax_error("UnknownFunction", format!("Unknown function '{name}'"))
        })?;
        if !function.arity.contains(&arguments.len()) {
            return Err(ExecError::syntax_error(
                "InvalidNumberOfArguments",
                format!("Function '{name}' does not take {} arguments", arguments.len()),
            ));
        }
        Ok(ExpressionNode::Function(function, arguments))
    }

    fn labels(&mut self, labels: &LabelExpression) -> Labels {
        match labels {
            LabelExpression::LabelName { name } => {
                Labels::Name(self.tokens.add_label(name), self.tokens.add_type(name))
            }
            LabelExpression::LabelAny => Labels::Any,
            LabelExpression::LabelNot { operand } => Labels::Not(Box::new(self.labels(operand))),
            LabelExpression::LabelAnd { operands } => {
                Labels::And(operands.iter().map(|operand| self.labels(operand)).collect())
            }
            LabelExpression::LabelOr { operands } => {
                Labels::Or(operands.iter().map(|operand| self.labels(operand)).collect())
            }
        }
    }
}
