//! Runs statements on the constituents of a composite database through [`crate::Constituents::run`].

use std::collections::VecDeque;
use std::sync::Arc;

use samyama_base::allocator::untracked;
use samyama_graph::{Map, Value};

use super::{RowOperator, Source};
use crate::expression::transfer::{export, import};
use crate::expression::{Context, Expression, value_bytes};
use crate::{ExecError, GraphQuery, GraphRows, Parameters, TextPart};

/// Maximum number of requests in flight. Different graphs execute in parallel.
const IN_FLIGHT_MAX: usize = 32;

/// A statement for another graph, which may depend on the input row.
pub(super) struct GraphQueryTemplate {
    pub(super) graph: Expression,
    pub(super) by_element_id: bool,
    pub(super) text: Arc<str>,
    /// The parameters that are the same for every row.
    pub(super) parameters: Arc<Map>,
    pub(super) imports: Vec<Arc<str>>,
    pub(super) values: Vec<Expression>,
    pub(super) writes: bool,
    pub(super) uses_projections: bool,
}

impl GraphQueryTemplate {
    fn send_query(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Box<dyn GraphRows>, ExecError> {
        let Value::String(graph) = self.graph.evaluate(row, context)? else {
            let message = "USE needs the name of a graph, or an element id, as a String";
            return Err(ExecError::type_error("InvalidArgumentType", message));
        };
        let (mut parameters, mut copied_bytes) = (Arc::clone(&self.parameters), 0);
        for (name, value) in self.imports.iter().zip(&self.values) {
            let value = value.evaluate(row, context)?;
            if has_copies(&value) {
                return Err(ExecError::entity_import(name.trim_start_matches('@'), &graph));
            }
            copied_bytes += value_bytes(&value);
            context.memory.ensure(copied_bytes)?;
            untracked(|| Arc::make_mut(&mut parameters).insert(Arc::clone(name), export(&value)));
        }
        let Some(constituents) = &context.caller.resources.constituents else {
            return Err(ExecError::requires_composite("USE of several graphs"));
        };
        let (text, by_element_id, writes) = (Arc::clone(&self.text), self.by_element_id, self.writes);
        // Another thread runs the statement and frees its parts.
        untracked(|| {
            let clocks_ns = [context.clock_and_seed.statement_ns, context.clock_and_seed.transaction_ns];
            let clocks = clocks_ns.map(|ns| Value::Integer(ns as i64)).to_vec();
            Arc::make_mut(&mut parameters).insert(GraphQuery::CLOCKS.into(), clocks.into());
            let query = GraphQuery {
                graph: Arc::from(&*graph),
                by_element_id,
                copied_bytes,
                text,
                parameters,
                writes,
                uses_projections: self.uses_projections,
            };
            constituents.run(query, &context.wait_limits())
        })
    }
}

/// Returns whether a value contains a node, relationship or path of another graph.
fn has_copies(value: &Value) -> bool {
    match value {
        Value::Copied(_) => true,
        Value::List(items) => items.iter().any(has_copies),
        Value::Map(map) => map.iter().any(|(_, item)| has_copies(item)),
        _ => false,
    }
}

/// Rebuilds a query string with the literals extracted by the plan cache.
pub(super) fn with_literals(parts: &[TextPart], parameters: &Parameters) -> Result<Arc<str>, ExecError> {
    let mut text = String::new();
    for part in parts {
        match part {
            TextPart::Text(part) => text.push_str(part),
            TextPart::Literal(number) => match parameters.literals.get(*number) {
                Some(Value::Integer(integer)) => text.push_str(&integer.to_string()),
                Some(Value::Float(float)) => text.push_str(&format!("{float:?}")),
                Some(Value::String(string)) => {
                    text.push_str(&format!("'{}'", string.replace('\\', "\\\\").replace('\'', "\\'")));
                }
                _ => return Err(ExecError::internal(format!("literal {number} is missing"))),
            },
        }
    }
    Ok(text.into())
}

/// The rows received so far, and the stream of the rest.
struct GraphResponse {
    rows: Box<dyn GraphRows>,
    ready: std::vec::IntoIter<Vec<Value>>,
}

impl GraphResponse {
    fn next(&mut self, context: &Context<'_>) -> Result<Option<Vec<Value>>, ExecError> {
        loop {
            if let Some(row) = self.ready.next() {
                return Ok(Some(import(row)));
            }
            match untracked(|| self.rows.next(&context.wait_limits()))? {
                Some(rows) => untracked(|| self.ready = rows.into_iter()),
                None => return Ok(None),
            }
        }
    }
}

fn fill(row: &mut [Value], slots: &[usize], values: Vec<Value>) -> Result<(), ExecError> {
    if values.len() != slots.len() {
        let message = format!("another graph returned {} columns, not {}", values.len(), slots.len());
        return Err(ExecError::internal(message));
    }
    slots.iter().zip(values).for_each(|(slot, value)| row[*slot] = value);
    Ok(())
}

/// An input row and the response to its query.
struct GraphRequest {
    row: Vec<Value>,
    response: GraphResponse,
}

/// Runs [`crate::plan::RunOnGraph`], pipelining the queries of several input rows.
pub(super) struct RunOnGraph {
    pub(super) input: Source,
    pub(super) template: GraphQueryTemplate,
    pub(super) slots: Vec<usize>,
    requested: VecDeque<GraphRequest>,
    is_exhausted: bool,
}

impl RunOnGraph {
    pub(super) fn new(input: Source, template: GraphQueryTemplate, slots: Vec<usize>) -> Self {
        Self { input, template, slots, requested: VecDeque::new(), is_exhausted: false }
    }

    /// Sends the queries for the next input rows.
    fn send_query(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        // Queries with effects run one at a time, because each must see those of the previous ones only.
        let limit = if self.template.writes || self.template.uses_projections { 1 } else { IN_FLIGHT_MAX };
        while self.requested.len() < limit && !self.is_exhausted {
            context.step()?;
            // The input continues from its last row, but `next` has restored an older one since.
            if let Some(newest) = self.requested.back() {
                row.clone_from_slice(&newest.row);
            }
            self.is_exhausted = !self.input.next(row, context)?;
            if !self.is_exhausted {
                let rows = self.template.send_query(row, context)?;
                context.memory.track()?;
                let response = GraphResponse { rows, ready: Vec::new().into_iter() };
                self.requested.push_back(GraphRequest { row: row.to_vec(), response });
            }
        }
        Ok(())
    }
}

impl RowOperator for RunOnGraph {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.requested.clear();
        self.is_exhausted = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            self.send_query(row, context)?;
            let Some(requested) = self.requested.front_mut() else { return Ok(false) };
            let found = requested.response.next(context)?;
            if let Some(values) = found {
                if !self.slots.is_empty() {
                    row.clone_from_slice(&requested.row);
                    fill(row, &self.slots, values)?;
                    return Ok(true);
                }
                continue;
            }
            if let Some(done) = self.requested.pop_front()
                && self.slots.is_empty()
            {
                row.clone_from_slice(&done.row);
                return Ok(true);
            }
        }
    }
}

/// Runs an uncorrelated [`crate::plan::RunOnGraph`]. The query is sent once, before the input is read, so
/// several such operators run concurrently.
pub(super) struct RunOnGraphOnce {
    pub(super) input: Source,
    pub(super) template: GraphQueryTemplate,
    pub(super) slots: Vec<usize>,
    response: Option<GraphResponse>,
    /// The rows received so far.
    cached: Vec<Vec<Value>>,
    /// The next row to return for the current input row. None before there is one.
    at: Option<usize>,
}

impl RunOnGraphOnce {
    pub(super) fn new(input: Source, template: GraphQueryTemplate, slots: Vec<usize>) -> Self {
        Self { input, template, slots, response: None, cached: Vec::new(), at: None }
    }

    /// Returns a result row, or None past the end.
    fn row(&mut self, at: usize, context: &mut Context<'_>) -> Result<Option<Vec<Value>>, ExecError> {
        if at == self.cached.len()
            && let Some(response) = &mut self.response
            && let Some(values) = response.next(context)?
        {
            context.memory.track()?;
            self.cached.push(values);
        }
        Ok(self.cached.get(at).cloned())
    }
}

impl RowOperator for RunOnGraphOnce {
    fn restart(&mut self, context: &mut Context<'_>) {
        // Keep the result, which does not depend on the argument either.
        self.input.restart(context);
        self.at = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if self.response.is_none() {
            let rows = self.template.send_query(row, context)?;
            self.response = Some(GraphResponse { rows, ready: Vec::new().into_iter() });
        }
        loop {
            context.step()?;
            let Some(at) = self.at else {
                if !self.input.next(row, context)? {
                    return Ok(false);
                }
                self.at = Some(0);
                continue;
            };
            if let Some(values) = self.row(at, context)? {
                self.at = Some(at + 1);
                fill(row, &self.slots, values)?;
                return Ok(true);
            }
            self.at = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracted_literals_are_reinserted() {
        let text = |text: &str| TextPart::Text(text.into());
        let parts = [text("RETURN "), TextPart::Literal(1), text(" + "), TextPart::Literal(0)];
        let literals = vec![Value::Float(1e300), Value::from(r"it's a \ ")];
        let parameters = Parameters { literals, ..Parameters::default() };
        let query = with_literals(&parts, &parameters).map_err(|error| error.message);
        assert_eq!(query.as_deref(), Ok(r"RETURN 'it\'s a \\ ' + 1e300"));
        assert!(with_literals(&[TextPart::Literal(2)], &parameters).is_err());
    }
}
