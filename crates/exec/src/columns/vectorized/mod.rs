//! Evaluates expressions for all rows of a chunk.
//!
//! Common expressions have vectorized `kernels`. Other expressions and type combinations fall back to
//! row-by-row evaluation in `crate::expression`.

mod branches;
mod compile;
mod kernels;

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::compare::identical;
use samyama_graph::{Graph, KeyId, LabelId, Map, NodeId, Value};

use super::Result;
use super::cell::NULL_ID;
use super::chunk::Chunk;
use super::column::{ChunkColumn, NEW_BYTES_MAX, new_bytes, too_large};
use super::pipeline::Pipeline;
use crate::ExecError;
use crate::expression::functions::Function;
use crate::expression::{Context, Expression, checked, property_by_name};
use crate::plan::{BinaryOperator, ComparisonOperator, SlotSet, SubplanKind};

const EXISTS_FAN_OUT_MAX: usize = 64;

pub(super) struct VectorizedExpression<'a> {
    kind: ExpressionKind<'a>,
    used: SlotSet,
    graph: &'a Graph,
}

type Operand<'a> = Box<VectorizedExpression<'a>>;

enum ExpressionKind<'a> {
    Constant(Value),
    Slot(u32),
    /// The key is None if the graph does not have the name.
    Property(Operand<'a>, &'a str, Option<KeyId>),
    /// Tests a slot for one label. Non-node values are tested row by row.
    HasLabel(u32, LabelId, ByRow),
    Compare(Vec<VectorizedExpression<'a>>, &'a [ComparisonOperator]),
    Binary(BinaryOperator, Operand<'a>, Operand<'a>),
    Not(Operand<'a>),
    /// `IS NULL` if the flag is true, else `IS NOT NULL`.
    IsNull(Operand<'a>, bool),
    /// OR if the flag is true, else AND.
    Connective(Vec<VectorizedExpression<'a>>, bool),
    /// The conditions and results of a CASE. An extra result is the ELSE branch.
    Case(Vec<VectorizedExpression<'a>>, Vec<VectorizedExpression<'a>>),
    Coalesce(Vec<VectorizedExpression<'a>>),
    Function(&'static Function, Vec<VectorizedExpression<'a>>),
    Map(&'a [Arc<str>], Vec<VectorizedExpression<'a>>),
    /// EXISTS or COUNT.
    Subplan(SubplanKind, &'a crate::plan::Expression, Pipeline<'a>),
    /// A memoized expression, recomputed only when its slots change.
    Once(ByRow, Option<Value>),
    ByRow(ByRow),
}

/// A row-runtime expression and its scratch row.
struct ByRow {
    expression: Expression,
    slots: usize,
    row: Vec<Value>,
}

impl ByRow {
    #[inline]
    fn evaluate(
        &mut self,
        chunk: &Chunk<'_>,
        at: usize,
        used: SlotSet,
        context: &mut Context<'_>,
    ) -> Result<Value> {
        if self.row.is_empty() {
            self.row.resize(self.slots, Value::Null);
        }
        chunk.load(at, used, &mut self.row);
        self.expression.evaluate(&mut self.row, context)
    }

    /// Returns whether this row has the same inputs as the last evaluation.
    fn has_same_inputs(&self, chunk: &Chunk<'_>, at: usize, used: SlotSet) -> bool {
        chunk.columns_of(used).all(|(slot, column)| {
            match (&self.row[*slot as usize], &*column.cell(at).as_value()) {
                (Value::List(a), Value::List(b)) => Arc::ptr_eq(a, b),
                (Value::Map(a), Value::Map(b)) => Arc::ptr_eq(a, b),
                (a, b) => identical(a, b),
            }
        })
    }
}

/// Computes a value for each row.
///
/// # Errors
/// The values are too large to hold in memory together.
#[inline]
fn map_rows<'a>(
    rows: usize,
    context: &mut Context<'a>,
    mut compute: impl FnMut(usize, &mut Context<'a>) -> Result<Value>,
) -> Result<ChunkColumn<'a>> {
    let (mut column, mut bytes) = (ChunkColumn::default(), 0);
    for row in 0..rows {
        if bytes > NEW_BYTES_MAX {
            return Err(too_large());
        }
        let value = compute(row, context)?;
        context.check_if_long(&value)?;
        bytes += if rows > 1 { new_bytes(&value, &column) } else { 0 };
        column.push(value);
    }
    context.memory.check()?;
    Ok(column)
}

impl<'a> VectorizedExpression<'a> {
    pub(super) fn evaluate<'c>(
        &mut self,
        chunk: &'c Chunk<'a>,
        context: &mut Context<'a>,
    ) -> Result<Cow<'c, ChunkColumn<'a>>> {
        if let ExpressionKind::Slot(slot) = self.kind {
            return Ok(Cow::Borrowed(chunk.column(slot)));
        }
        if chunk.rows > 1
            && chunk.columns_of(self.used).all(|(_, column)| matches!(column, ChunkColumn::Constant(_)))
        {
            let first = self.compute(&chunk.gather(&[0], self.used), context)?;
            return Ok(Cow::Owned(ChunkColumn::Constant(first.value(0))));
        }
        self.compute(chunk, context).map(Cow::Owned)
    }

    pub(super) fn evaluate_all(
        expressions: &mut [Self],
        chunk: &Chunk<'a>,
        context: &mut Context<'a>,
    ) -> Result<Vec<ChunkColumn<'a>>> {
        expressions.iter_mut().map(|compiled| Ok(compiled.evaluate(chunk, context)?.into_owned())).collect()
    }

    /// Like `evaluate_all` for values that are compared or hashed; see [`ChunkColumn::check_short`].
    pub(super) fn evaluate_short(
        expressions: &mut [Self],
        chunk: &Chunk<'a>,
        context: &mut Context<'a>,
    ) -> Result<Vec<ChunkColumn<'a>>> {
        let columns = Self::evaluate_all(expressions, chunk, context)?;
        columns.iter().try_for_each(ChunkColumn::check_short)?;
        Ok(columns)
    }

    pub(super) fn booleans(
        &mut self,
        chunk: &Chunk<'a>,
        context: &mut Context<'a>,
    ) -> Result<Vec<Option<bool>>> {
        match self.evaluate(chunk, context)? {
            Cow::Owned(ChunkColumn::Booleans(booleans)) => Ok(booleans),
            other => Ok(other.booleans(chunk.rows)?.into_owned()),
        }
    }

    /// Evaluates the expression for a nonempty selection of rows.
    pub(super) fn evaluate_for(
        &mut self,
        chunk: &Chunk<'a>,
        selection: &[u32],
        context: &mut Context<'a>,
    ) -> Result<ChunkColumn<'a>> {
        if selection.len() == chunk.rows {
            return Ok(self.evaluate(chunk, context)?.into_owned());
        }
        Ok(self.evaluate(&chunk.gather(selection, self.used), context)?.into_owned())
    }

    fn compute(&mut self, chunk: &Chunk<'a>, context: &mut Context<'a>) -> Result<ChunkColumn<'a>> {
        context.step()?;
        let (rows, used, graph) = (chunk.rows, self.used, self.graph);
        Ok(match &mut self.kind {
            ExpressionKind::Constant(value) => ChunkColumn::Constant(value.clone()),
            ExpressionKind::Slot(slot) => chunk.column(*slot).clone(),
            ExpressionKind::Property(entity, name, key) => {
                property(&*entity.evaluate(chunk, context)?, rows, (name, *key), graph, context)?
            }
            ExpressionKind::HasLabel(slot, label, _) if let ChunkColumn::Nodes(ids) = chunk.column(*slot) => {
                let mut reader = graph.label_reader(*label);
                ChunkColumn::Booleans(
                    ids.iter().map(|id| (*id != NULL_ID).then(|| reader.has(NodeId(*id)))).collect(),
                )
            }
            ExpressionKind::Compare(operands, operators) => {
                kernels::compare_chain(&Self::evaluate_short(operands, chunk, context)?, operators, rows)
            }
            ExpressionKind::Binary(operator, a, b) => {
                let (a, b) = (a.evaluate(chunk, context)?, b.evaluate(chunk, context)?);
                kernels::binary(*operator, &a, &b, rows, context)?
            }
            ExpressionKind::Not(operand) => ChunkColumn::Booleans(
                operand.booleans(chunk, context)?.into_iter().map(|truth| truth.map(|flag| !flag)).collect(),
            ),
            ExpressionKind::IsNull(operand, expected) => {
                let column = operand.evaluate(chunk, context)?;
                ChunkColumn::Booleans(
                    (0..rows).map(|row| Some(column.cell(row).is_null() == *expected)).collect(),
                )
            }
            ExpressionKind::Connective(operands, short_circuit) => {
                branches::connective(operands, *short_circuit, chunk, context)?
            }
            ExpressionKind::Case(conditions, results) => branches::case(conditions, results, chunk, context)?,
            ExpressionKind::Coalesce(arguments) => branches::coalesce(arguments, chunk, context)?,
            ExpressionKind::Function(function, arguments) => {
                let columns = Self::evaluate_all(arguments, chunk, context)?;
                let mut values = vec![Value::Null; columns.len()];
                map_rows(rows, context, |row, context| {
                    // A constant is cloned once, because all threads share its reference count.
                    for (value, column) in values.iter_mut().zip(&columns) {
                        if row == 0 || !matches!(column, ChunkColumn::Constant(_)) {
                            *value = column.value(row);
                        }
                    }
                    function.call(&values, context)
                })?
            }
            ExpressionKind::Map(keys, values) => {
                maps(keys, &Self::evaluate_all(values, chunk, context)?, rows, context)?
            }
            ExpressionKind::Subplan(kind, expression, pipeline) => {
                match subplan(*kind, pipeline, chunk.as_arguments(used), context)? {
                    Some(column) => column,
                    None => {
                        self.kind =
                            ExpressionKind::ByRow(compile::by_row(expression, pipeline.config, context)?);
                        self.evaluate(chunk, context)?.into_owned()
                    }
                }
            }
            ExpressionKind::Once(by_row, last) => map_rows(rows, context, |row, context| match last {
                Some(value) if by_row.has_same_inputs(chunk, row, used) => Ok(value.clone()),
                _ => Ok(last.insert(by_row.evaluate(chunk, row, used, context)?).clone()),
            })?,
            ExpressionKind::ByRow(by_row) | ExpressionKind::HasLabel(_, _, by_row) => {
                map_rows(rows, context, |row, context| by_row.evaluate(chunk, row, used, context))?
            }
        })
    }
}

fn property<'a>(
    source: &ChunkColumn<'a>,
    rows: usize,
    (name, key): (&str, Option<KeyId>),
    graph: &'a Graph,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let (ids, reader) = match source {
        ChunkColumn::Nodes(ids) => (ids, key.map(|key| graph.node_property_reader(key))),
        ChunkColumn::Relationships(ids) => (ids, key.map(|key| graph.relationship_property_reader(key))),
        _ => {
            return map_rows(rows, context, |row, context| {
                property_by_name(&source.cell(row).as_value(), name, context)
            });
        }
    };
    context.statement.hits += rows as u64;
    Ok(reader.map_or(ChunkColumn::Constant(Value::Null), |reader| kernels::read(reader, ids)))
}

fn maps<'a>(
    keys: &[Arc<str>],
    values: &[ChunkColumn<'a>],
    rows: usize,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    // Copy the plan's names to avoid contention on their reference counts.
    let keys: Vec<Arc<str>> = keys.iter().map(|key| Arc::from(&**key)).collect();
    map_rows(rows, context, |row, context| {
        let map = Map::from_pairs(keys.iter().cloned().zip(values.iter().map(|column| column.value(row))));
        map.iter().try_for_each(|(_, value)| context.check_if_long(value))?;
        checked(map)
    })
}

/// Returns None if EXISTS finds so many rows that it is faster to stop at the first one of each argument.
fn subplan<'a>(
    kind: SubplanKind,
    pipeline: &mut Pipeline<'a>,
    arguments: Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<Option<ChunkColumn<'a>>> {
    let mut found_rows = 0;
    let mut counts = vec![0_i64; arguments.rows];
    pipeline.feed(arguments);
    while let Some(found) = pipeline.next_full(context)? {
        found_rows += found.rows;
        if kind == SubplanKind::Exists && found_rows > EXISTS_FAN_OUT_MAX * counts.len() {
            return Ok(None);
        }
        for (row, origin) in found.origins.iter().flatten().enumerate() {
            let count = &mut counts[*origin as usize];
            *count = count
                .checked_add_unsigned(found.weight(row))
                .ok_or_else(|| ExecError::integer_overflow("COUNT"))?;
        }
    }
    Ok(Some(match kind {
        SubplanKind::Exists => {
            ChunkColumn::Booleans(counts.into_iter().map(|count| Some(count > 0)).collect())
        }
        _ => ChunkColumn::Integers(counts),
    }))
}
