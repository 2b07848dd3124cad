//! Column kernels for property access, comparison and arithmetic.

use std::cmp::Ordering;

use memchr::memmem::Finder;
use samyama_graph::{PropertyReader, Value, ValueRef};

use super::map_rows;
use crate::columns::Result;
use crate::columns::cell::Cell;
use crate::columns::column::ChunkColumn;
use crate::expression::{Context, apply_binary, compare_values, float_arithmetic};
use crate::plan::{BinaryOperator, ComparisonOperator};

/// Reads a property of some entities. If all values are integers, or all are floats, the column is typed.
pub(super) fn read<'a>(mut reader: PropertyReader<'a>, ids: &[u64]) -> ChunkColumn<'a> {
    let (mut integers, mut floats) = (Vec::new(), Vec::new());
    match reader.get(ids[0]) {
        ValueRef::Integer(_) => reader.integers(ids, &mut integers),
        ValueRef::Float(_) => reader.floats(ids, &mut floats),
        _ => {}
    }
    match ids.len() {
        rows if rows == integers.len() => ChunkColumn::Integers(integers),
        rows if rows == floats.len() => ChunkColumn::Floats(floats),
        _ => ChunkColumn::Cells(ids.iter().map(|id| reader.get(*id).into()).collect()),
    }
}

/// Evaluates a chain such as `a < b <= c`.
pub(super) fn compare_chain<'a>(
    operands: &[ChunkColumn<'a>],
    operators: &[ComparisonOperator],
    rows: usize,
) -> ChunkColumn<'a> {
    let links = operators
        .iter()
        .zip(operands.windows(2))
        .map(|(operator, pair)| compare(*operator, &pair[0], &pair[1], rows));
    let and = |(a, b): (Option<bool>, Option<bool>)| if a == Some(false) || b == Some(true) { a } else { b };
    let all = links.reduce(|all, link| all.into_iter().zip(link).map(and).collect());
    ChunkColumn::Booleans(all.unwrap_or_else(|| vec![Some(true); rows]))
}

fn compare(
    operator: ComparisonOperator,
    a: &ChunkColumn<'_>,
    b: &ChunkColumn<'_>,
    rows: usize,
) -> Vec<Option<bool>> {
    use ComparisonOperator as C;
    // A truth table with one bit each for greater, equal and less.
    let bits: u8 = match operator {
        C::Less => 0b001,
        C::Equal => 0b010,
        C::LessOrEqual => 0b011,
        C::Greater => 0b100,
        C::NotEqual => 0b101,
        C::GreaterOrEqual => 0b110,
    };
    let predicate = |ordering: Ordering| Some(bits >> (ordering as i8 + 1) & 1 == 1);
    let is_equality = matches!(operator, C::Equal | C::NotEqual);
    let compare_cells = |a: Cell<'_>, b: Cell<'_>| match (a, b) {
        (Cell::Null, _) | (_, Cell::Null) => None,
        (Cell::Integer(x), Cell::Integer(y)) => predicate(x.cmp(&y)),
        (Cell::Float(x), Cell::Float(y)) if let Some(ordering) = x.partial_cmp(&y) => predicate(ordering),
        (Cell::Node(x), Cell::Node(y)) | (Cell::Relationship(x), Cell::Relationship(y)) => {
            predicate(x.cmp(&y))
        }
        (Cell::String(x), Cell::String(y)) if is_equality => Some((x == y) == (operator == C::Equal)),
        (Cell::String(x), Cell::String(y)) => predicate(x.cmp(y)),
        _ => compare_values(operator, &a.as_value(), &b.as_value()),
    };
    match (a, b) {
        (ChunkColumn::Integers(xs), ChunkColumn::Constant(Value::Integer(y))) => {
            xs.iter().map(|x| predicate(x.cmp(y))).collect()
        }
        (ChunkColumn::Constant(Value::Integer(x)), ChunkColumn::Integers(ys)) => {
            ys.iter().map(|y| predicate(x.cmp(y))).collect()
        }
        (ChunkColumn::Integers(xs), ChunkColumn::Integers(ys)) => {
            xs.iter().zip(ys).map(|(x, y)| predicate(x.cmp(y))).collect()
        }
        _ => (0..rows).map(|row| compare_cells(a.cell(row), b.cell(row))).collect(),
    }
}

pub(super) fn binary<'a>(
    operator: BinaryOperator,
    a: &ChunkColumn<'a>,
    b: &ChunkColumn<'a>,
    rows: usize,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    use BinaryOperator as B;
    if matches!(operator, B::StartsWith | B::EndsWith | B::Contains | B::In) {
        a.check_short()?;
    }
    let fast_path = match (operator, b) {
        (B::StartsWith, ChunkColumn::Constant(Value::String(part))) => {
            Some(test_strings(a, rows, |text| text.starts_with(&**part)))
        }
        (B::EndsWith, ChunkColumn::Constant(Value::String(part))) => {
            Some(test_strings(a, rows, |text| text.ends_with(&**part)))
        }
        (B::Contains, ChunkColumn::Constant(Value::String(part))) => {
            b.check_short()?;
            let finder = Finder::new(part.as_bytes());
            Some(test_strings(a, rows, |text| finder.find(text.as_bytes()).is_some()))
        }
        (B::Regex, ChunkColumn::Constant(Value::String(pattern))) => {
            let test = |row| match a.cell(row) {
                Cell::String(text) => context.matches_regex(text, pattern).map(Some),
                _ => Ok(None),
            };
            Some(ChunkColumn::Booleans((0..rows).map(test).collect::<Result<_>>()?))
        }
        (B::In, _) => {
            let is_in = |row| {
                let (value, list) = (a.cell(row), b.cell(row));
                match search_short_list(value, list) {
                    None => context.is_in(&value.as_value(), &list.as_value()),
                    found => Ok(found),
                }
            };
            Some(ChunkColumn::Booleans((0..rows).map(is_in).collect::<Result<_>>()?))
        }
        (B::Add, _) => arithmetic(operator, a, b, rows, i64::checked_add),
        (B::Sub, _) => arithmetic(operator, a, b, rows, i64::checked_sub),
        (B::Mul, _) => arithmetic(operator, a, b, rows, i64::checked_mul),
        (B::Div, _) => arithmetic(operator, a, b, rows, i64::checked_div),
        (B::Mod, _) => arithmetic(operator, a, b, rows, i64::checked_rem),
        _ => None,
    };
    match fast_path {
        Some(column) => Ok(column),
        None => map_rows(rows, context, |row, context| {
            apply_binary(operator, a.value(row), b.value(row), context)
        }),
    }
}

/// Searches a short list whose elements have the type of the value. Returns None for all other lists.
#[inline]
fn search_short_list(value: Cell<'_>, list: Cell<'_>) -> Option<bool> {
    let Cell::Other(Value::List(items)) = list else { return None };
    let mut items = Some(items.iter()).filter(|items| items.len() <= 24)?;
    items.try_fold(false, |is_found, item| match (value, item) {
        (Cell::Node(a), Value::Node(b)) => Some(is_found | (a == b.0)),
        (Cell::Integer(a), Value::Integer(b)) => Some(is_found | (a == *b)),
        (Cell::String(a), Value::String(b)) => Some(is_found || a == b),
        _ => None,
    })
}

fn test_strings<'a>(
    column: &ChunkColumn<'_>,
    rows: usize,
    predicate: impl Fn(&str) -> bool,
) -> ChunkColumn<'a> {
    let test = |row| if let Cell::String(text) = column.cell(row) { Some(predicate(text)) } else { None };
    ChunkColumn::Booleans((0..rows).map(test).collect())
}

/// Returns None unless all results are integers or all are floats.
fn arithmetic<'a>(
    operator: BinaryOperator,
    a: &ChunkColumn<'_>,
    b: &ChunkColumn<'_>,
    rows: usize,
    integer_op: impl Fn(i64, i64) -> Option<i64>,
) -> Option<ChunkColumn<'a>> {
    let integer = |row| match (a.cell(row), b.cell(row)) {
        (Cell::Integer(x), Cell::Integer(y)) => integer_op(x, y),
        _ => None,
    };
    let float = |row| match (a.cell(row), b.cell(row)) {
        (Cell::Float(x), Cell::Float(y)) => Some(float_arithmetic(operator, x, y)),
        (Cell::Float(x), Cell::Integer(y)) => Some(float_arithmetic(operator, x, y as f64)),
        (Cell::Integer(x), Cell::Float(y)) => Some(float_arithmetic(operator, x as f64, y)),
        _ => None,
    };
    let integers = (0..rows).map(integer).collect::<Option<_>>().map(ChunkColumn::Integers);
    integers.or_else(|| (0..rows).map(float).collect::<Option<_>>().map(ChunkColumn::Floats))
}
