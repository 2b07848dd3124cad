//! Procedures that run a query, either passed as an argument or registered under a name.

use std::sync::Arc;

use samyama_exec::procedure::{
    Declaration, Procedure, ProcedureContext, ProcedureMode, ProcedureRows, RowCursor,
};
use samyama_exec::{CompiledText, ExecError};
use samyama_graph::{Map, Value};

use crate::native::{Native, OpenFn, OpenResult, failed, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.cypher.run(statement :: STRING, params :: MAP) :: (value :: MAP)",
        description: "Run a dynamic read-only query and return each row as a map. Parameters are also available as \
             variables.",
        ..query_runner(ProcedureMode::Read, run)
    },
    Native {
        signature: "apoc.cypher.doIt(statement :: STRING, params :: MAP) :: (value :: MAP)",
        description: "Run a dynamic query that may write, and return each row as a map. Parameters are also \
             available as variables. A query without RETURN yields no rows.",
        ..query_runner(ProcedureMode::Write, run)
    },
    Native {
        signature: "apoc.cypher.runWrite(statement :: STRING, params :: MAP) :: (value :: MAP)",
        description: "The same as apoc.cypher.doIt.",
        ..query_runner(ProcedureMode::Write, run)
    },
    Native {
        signature: "apoc.when(condition :: BOOLEAN, ifQuery :: STRING, elseQuery = '' :: STRING, params = {} :: MAP) \
            :: (value :: MAP)",
        description: "Run one of two queries as apoc.cypher.run does. An empty query returns one empty map.",
        ..query_runner(ProcedureMode::Read, when)
    },
    Native {
        signature: "apoc.do.when(condition :: BOOLEAN, ifQuery :: STRING, elseQuery :: STRING, params = {} :: MAP) \
            :: (value :: MAP)",
        description: "The same as apoc.when, but the queries may write.",
        ..query_runner(ProcedureMode::Write, when)
    },
    Native {
        signature: "apoc.case(conditionals :: LIST<ANY>, elseQuery = '' :: STRING, params = {} :: MAP) :: (value :: MAP)",
        description: "Run the query after the first condition in the list that is true, as apoc.when does.",
        ..query_runner(ProcedureMode::Read, case)
    },
    Native {
        signature: "apoc.do.case(conditionals :: LIST<ANY>, elseQuery = '' :: STRING, params = {} :: MAP) :: (value :: MAP)",
        description: "The same as apoc.case, but the queries may write.",
        ..query_runner(ProcedureMode::Write, case)
    },
    Native {
        signature: "engine.firstColumn(statement :: STRING, params :: MAP) :: (value :: ANY)",
        is_internal: true,
        ..query_runner(ProcedureMode::Read, first_column)
    },
];

const fn query_runner(mode: ProcedureMode, open: OpenFn) -> Native {
    Native { mode, runs_query: true, ..Native::read(open) }
}

fn run(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let query = compile(&arguments[0], &arguments[1], context)?;
    if query.fields.is_empty() {
        context.fetch_all(&query)?;
        return rows(Vec::new());
    }
    Ok(Box::new(RowsAsMaps { rows: context.query(&query)?, columns: query.fields }))
}

fn when(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    case(&[arguments[..2].to_vec().into(), arguments[2].clone(), arguments[3].clone()], context)
}

fn case(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let Value::List(conditionals) = &arguments[0] else {
        return Err(failed(context, "`conditionals` must not be null"));
    };
    let (pairs, []) = conditionals.as_chunks() else {
        return Err(failed(context, "`conditionals` must have a query after each condition"));
    };
    let text = match pairs.iter().find(|[condition, _]| !matches!(condition, Value::Boolean(false))) {
        None => &arguments[1],
        Some([Value::Boolean(true), text]) => text,
        Some(_) => return Err(failed(context, "a condition must be true or false")),
    };
    if matches!(text, Value::String(text) if text.is_empty()) {
        return rows(vec![vec![Map::new().into()]]);
    }
    run(&[text.clone(), arguments[2].clone()], context)
}

fn first_column(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let query = compile(&arguments[0], &arguments[1], context)?;
    let all = context.fetch_all(&query)?;
    rows(all.into_iter().filter_map(|row| Some(vec![row.into_iter().next()?])).collect())
}

fn compile(
    text: &Value,
    parameters: &Value,
    context: &dyn ProcedureContext,
) -> Result<CompiledText, ExecError> {
    let (text, parameters) = match (text, parameters) {
        (Value::String(text), Value::Map(parameters)) => (text, Arc::clone(parameters)),
        (Value::String(text), Value::Null) => (text, Arc::default()),
        _ => {
            let message = format!(
                "{} takes a query as a String and its parameters as a Map",
                context.declaration().name
            );
            return Err(ExecError::type_error("InvalidArgumentValue", message));
        }
    };
    // A name occurs twice, and quoting can make it six times as long. Up to four copies of the query exist at once.
    let names_bytes: usize = parameters.iter().map(|(name, _)| 12 * name.len() + 16).sum();
    context.ensure_memory(4 * (text.len() + names_bytes))?;
    // As in APOC, each parameter is also a variable. Otherwise `MATCH (n) DELETE n` with `{n: node}` would delete all nodes.
    let quoted = parameters.iter().map(|(name, _)| quoted_name(name));
    let variables: Vec<_> = quoted.map(|name| format!("${name} AS {name}")).collect();
    let text = if variables.is_empty() {
        Arc::clone(text)
    } else {
        format!("WITH {}\n{text}", variables.join(", ")).into()
    };
    context.compile(&text, &parameters)
}

/// Returns a name in backticks. Cypher resolves Unicode escapes before it reads names, so a backslash is escaped too.
pub fn quoted_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``").replace('\\', r"\u005C"))
}

struct RowsAsMaps {
    rows: Box<dyn RowCursor>,
    columns: Arc<[Arc<str>]>,
}

impl RowCursor for RowsAsMaps {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let as_map = |row: Vec<Value>| vec![Map::from_pairs(self.columns.iter().cloned().zip(row)).into()];
        Ok(self.rows.next(context)?.map(|batch| batch.into_iter().map(as_map).collect()))
    }

    fn close(&mut self, context: &mut dyn ProcedureContext) {
        self.rows.close(context);
    }
}

/// A procedure that is defined by a query: by a user (`docs/cypher/custom_procedures.md`), or in
/// `python/samyama/_engine/procedures/library`.
#[derive(serde::Deserialize)]
pub struct NamedQuery {
    declaration: Declaration,
    /// It has the arguments as parameters, and returns the declared columns in their order.
    query: Arc<str>,
}

impl Procedure for NamedQuery {
    fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    fn open(&self, arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
        let names = self.declaration.arguments.iter().map(|argument| Arc::clone(&argument.name));
        let query =
            context.compile(&self.query, &Arc::new(Map::from_pairs(names.zip(arguments.iter().cloned()))))?;
        context.query(&query)
    }
}
