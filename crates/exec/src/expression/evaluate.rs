//! Evaluates compiled expressions for a row.

use samyama_graph::{Map, Value, ValueType};
use smallvec::SmallVec;

use super::functions::Function;
use super::{Context, Expression, ExpressionNode, KeyRef, Labels, arithmetic, entity, iterate, logic, path};
use crate::ExecError;
use crate::plan::{BinaryOperator, ComparisonOperator};
use crate::value_size::checked;

impl Expression {
    /// Returns the value for this row. Writes the slots of variables inside comprehensions and
    /// subplans, and no others.
    pub fn evaluate(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
        self.0.operand(row, context)
    }

    /// Evaluates a list from which the caller builds a set or vector, and reserves the memory for that.
    pub(crate) fn evaluate_with_scratch(&self, row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
        let list = self.evaluate(row, context)?;
        context.memory.ensure_scratch(&list)?;
        Ok(list)
    }

    /// Evaluates the expression as a condition. Returns true only if the value is true, not if it is null.
    pub fn holds(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        logic::is_true(&self.0.evaluate(row, context)?)
    }

    pub fn constant(&self) -> Option<&Value> {
        if let ExpressionNode::Constant(value) = &self.0 { Some(value) } else { None }
    }

    pub fn slot(&self) -> Option<usize> {
        if let ExpressionNode::Slot(slot) = self.0 { Some(slot) } else { None }
    }
}

impl ExpressionNode {
    /// Evaluates the expression for a caller that may traverse the whole value.
    #[inline]
    fn operand(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
        let value = self.evaluate(row, context)?;
        context.check_if_long(&value)?;
        Ok(value)
    }

    #[cold]
    fn check_and_evaluate(&self, row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
        context.check()?;
        self.evaluate(row, context)
    }

    /// Each arm is a single call, so that this function needs little stack. It is called once per level of
    /// nesting, and an unoptimized build reserves separate stack space for the temporary values of every arm.
    pub(crate) fn evaluate(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
        match self {
            _ if context.has_ticked() => self.check_and_evaluate(row, context),
            ExpressionNode::Constant(value) => Ok(value.clone()),
            ExpressionNode::Slot(slot) => Ok(row[*slot].clone()),
            ExpressionNode::SlotProperty(slot, key) => entity::property(&row[*slot], *key, context),
            ExpressionNode::Property(value, key) => property(value, *key, row, context),
            ExpressionNode::Compare(operator, a, b) => compare(*operator, a, b, row, context),
            ExpressionNode::CompareChain(operands, operators) => {
                compare_chain(operands, operators, row, context)
            }
            ExpressionNode::And(operands) => connective(operands, false, row, context),
            ExpressionNode::Or(operands) => connective(operands, true, row, context),
            ExpressionNode::Not(operand) => not(operand, row, context),
            ExpressionNode::IsNull(operand, expected) => is_null(operand, *expected, row, context),
            ExpressionNode::Negate(operand) => negate(operand, row, context),
            ExpressionNode::Binary(operator, a, b) => binary(*operator, a, b, row, context),
            ExpressionNode::Index(container, index) => indexed(container, index, row, context),
            ExpressionNode::Slice(list, start, end) => {
                slice(list, start.as_deref(), end.as_deref(), row, context)
            }
            ExpressionNode::List(items) => iterate::list_literal(items, row, context),
            ExpressionNode::Map(entries) => map_literal(entries, row, context),
            ExpressionNode::HasLabels(value, labels) => has_labels(value, labels, row, context),
            ExpressionNode::IsType(value, kind) => is_type(value, kind, row, context),
            ExpressionNode::Function(function, arguments) => call(function, arguments, row, context),
            ExpressionNode::Coalesce(arguments) => coalesce(arguments, row, context),
            ExpressionNode::SearchedCase(branches, otherwise) => {
                searched_case(branches, otherwise.as_deref(), row, context)
            }
            ExpressionNode::SimpleCase(subject, branches, otherwise) => {
                simple_case(subject, branches, otherwise.as_deref(), row, context)
            }
            ExpressionNode::ListComprehension { slot, list, predicate, projection } => {
                iterate::comprehension(*slot, list, predicate.as_deref(), projection.as_deref(), row, context)
            }
            ExpressionNode::Quantifier { kind, slot, list, predicate } => {
                iterate::quantifier(*kind, *slot, list, predicate, row, context)
            }
            ExpressionNode::Reduce { accumulator, initial, slot, list, body } => {
                iterate::reduce((*accumulator, *slot), initial, list, body, row, context)
            }
            ExpressionNode::Accumulate(slot, append, value) => {
                iterate::accumulate(*slot, *append, value, row, context)
            }
            ExpressionNode::Path(slots) => path::build(slots, row, context),
            ExpressionNode::Subplan(number) => subplan(*number, row, context),
            ExpressionNode::Once(slot, value) => once(*slot, value, row, context),
        }
    }
}

type EvalResult = Result<Value, ExecError>;

fn property(value: &ExpressionNode, key: KeyRef, row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
    let value = value.evaluate(row, context)?;
    entity::property(&value, key, context)
}

fn compare(
    operator: ComparisonOperator,
    a: &ExpressionNode,
    b: &ExpressionNode,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let (a, b) = (a.operand(row, context)?, b.evaluate(row, context)?);
    Ok(logic::from_truth(logic::compare(operator, &a, &b)))
}

/// A null slot is indistinguishable from an empty cache, so null results are recomputed.
fn once(slot: usize, value: &ExpressionNode, row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
    if row[slot].is_null() {
        row[slot] = value.evaluate(row, context)?;
    }
    Ok(row[slot].clone())
}

fn not(operand: &ExpressionNode, row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
    let operand = operand.evaluate(row, context)?;
    Ok(logic::from_truth(logic::truth(&operand)?.map(|truth| !truth)))
}

fn is_null(
    operand: &ExpressionNode,
    expected: bool,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    Ok(Value::Boolean(operand.evaluate(row, context)?.is_null() == expected))
}

fn negate(operand: &ExpressionNode, row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
    let operand = operand.evaluate(row, context)?;
    arithmetic::negate(&operand)
}

fn binary(
    operator: BinaryOperator,
    a: &ExpressionNode,
    b: &ExpressionNode,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let a = a.evaluate(row, context)?;
    let b = b.evaluate(row, context)?;
    apply_binary(operator, a, b, context)
}

fn indexed(
    container: &ExpressionNode,
    index: &ExpressionNode,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let (container, index) = (container.evaluate(row, context)?, index.operand(row, context)?);
    entity::index(&container, &index, context)
}

fn slice(
    list: &ExpressionNode,
    start: Option<&ExpressionNode>,
    end: Option<&ExpressionNode>,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let list = list.evaluate(row, context)?;
    let start = start.map(|e| e.evaluate(row, context)).transpose()?;
    let end = end.map(|e| e.evaluate(row, context)).transpose()?;
    context.check_if_long(&list)?;
    entity::slice(&list, start, end, context)
}

fn has_labels(
    value: &ExpressionNode,
    labels: &Labels,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let value = value.evaluate(row, context)?;
    entity::has_labels(&value, labels, context)
}

fn is_type(
    value: &ExpressionNode,
    kind: &ValueType,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    Ok(Value::Boolean(kind.includes(&value.operand(row, context)?)))
}

fn call(
    function: &Function,
    arguments: &[ExpressionNode],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let mut values: SmallVec<Value, 3> = SmallVec::with_capacity(arguments.len());
    for argument in arguments {
        values.push(argument.evaluate(row, context)?);
    }
    function.call(&values, context)
}

fn coalesce(arguments: &[ExpressionNode], row: &mut [Value], context: &mut Context<'_>) -> EvalResult {
    for argument in arguments {
        let value = argument.evaluate(row, context)?;
        if !value.is_null() {
            return Ok(value);
        }
    }
    Ok(Value::Null)
}

fn searched_case(
    branches: &[(ExpressionNode, ExpressionNode)],
    otherwise: Option<&ExpressionNode>,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    for (when, then) in branches {
        if logic::is_true(&when.evaluate(row, context)?)? {
            return then.evaluate(row, context);
        }
    }
    otherwise.map_or(Ok(Value::Null), |e| e.evaluate(row, context))
}

fn simple_case(
    subject: &ExpressionNode,
    branches: &[(ExpressionNode, ExpressionNode)],
    otherwise: Option<&ExpressionNode>,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> EvalResult {
    let subject = subject.evaluate(row, context)?;
    for (when, then) in branches {
        let when = when.operand(row, context)?;
        if logic::compare(ComparisonOperator::Equal, &subject, &when) == Some(true) {
            return then.evaluate(row, context);
        }
    }
    otherwise.map_or(Ok(Value::Null), |e| e.evaluate(row, context))
}

/// Evaluates AND (`short_circuit` is false) or OR (`short_circuit` is true). It stops at the first operand that equals
/// `short_circuit`. Otherwise the result is null if an operand was null.
fn connective(
    operands: &[ExpressionNode],
    short_circuit: bool,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let mut result = Value::Boolean(!short_circuit);
    for operand in operands {
        match logic::truth(&operand.evaluate(row, context)?)? {
            Some(truth) if truth == short_circuit => return Ok(Value::Boolean(short_circuit)),
            Some(_) => {}
            None => result = Value::Null,
        }
    }
    Ok(result)
}

fn compare_chain(
    operands: &[ExpressionNode],
    operators: &[ComparisonOperator],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let Some((first, rest)) = operands.split_first() else {
        return Ok(Value::Boolean(true));
    };
    let mut result = Value::Boolean(true);
    let mut left = first.evaluate(row, context)?;
    for (operator, operand) in operators.iter().zip(rest) {
        let right = operand.operand(row, context)?;
        match logic::compare(*operator, &left, &right) {
            Some(false) => return Ok(Value::Boolean(false)),
            Some(true) => {}
            None => result = Value::Null,
        }
        left = right;
    }
    Ok(result)
}

pub(crate) fn apply_binary(
    operator: BinaryOperator,
    a: Value,
    b: Value,
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    context.check_if_long(&a)?;
    if !matches!(operator, BinaryOperator::In) {
        context.check_if_long(&b)?;
    }
    match operator {
        BinaryOperator::Xor => Ok(logic::from_truth(logic::xor(logic::truth(&a)?, logic::truth(&b)?))),
        BinaryOperator::In => Ok(logic::from_truth(context.is_in(&a, &b)?)),
        BinaryOperator::StartsWith => Ok(logic::string_predicate(&a, &b, |a, b| a.starts_with(b))),
        BinaryOperator::EndsWith => Ok(logic::string_predicate(&a, &b, |a, b| a.ends_with(b))),
        BinaryOperator::Contains => Ok(logic::string_predicate(&a, &b, |a, b| a.contains(b))),
        BinaryOperator::Regex => match (&a, &b) {
            (Value::String(text), Value::String(pattern)) => {
                Ok(Value::Boolean(context.matches_regex(text, pattern)?))
            }
            (Value::String(_), other) if !other.is_null() => Err(ExecError::type_error(
                "InvalidArgumentType",
                format!(
                    "Type mismatch: expected a String as the pattern of =~ but was {}",
                    other.type_name()
                ),
            )),
            _ => Ok(Value::Null),
        },
        _ => arithmetic::arithmetic(operator, a, b, context),
    }
}

fn map_literal(
    entries: &[(std::sync::Arc<str>, ExpressionNode)],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let mut map = Map::new();
    for (key, value) in entries {
        let value = value.operand(row, context)?;
        map.insert(key.clone(), value);
        context.memory.check()?;
    }
    checked(map)
}

fn subplan(number: usize, row: &mut [Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let missing = || ExecError::internal(format!("subplan {number} is missing or already running"));
    let mut subplan = context.subplans.get_mut(number).and_then(Option::take).ok_or_else(missing)?;
    let result = subplan.run(row, context);
    context.subplans[number] = Some(subplan);
    result
}
