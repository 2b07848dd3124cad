//! Procedures that run one query: a text that is an argument, or one to which a user has given a name.

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::{Declaration, Procedure, ProcedureContext, ProcedureRows, RowCursor};
use samyama_graph::{Map, Value};

use crate::native::{Native, Opened, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.cypher.run(statement :: STRING, params :: MAP) :: (value :: MAP)",
        description: "Run a query whose text is a value; each of its rows is a map. The parameters \
            are also its variables. It may only read.",
        ..Native::read(run)
    },
    Native {
        signature: "apoc.cypher.doIt(statement :: STRING, params :: MAP) :: (value :: MAP)",
        description: "Run a query whose text is a value; each of its rows is a map. The parameters \
            are also its variables. It may write.",
        ..Native::write(run)
    },
];

fn run(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let (text, parameters) = match arguments {
        [Value::String(text), Value::Map(parameters)] => (text, Arc::clone(parameters)),
        [Value::String(text), Value::Null] => (text, Arc::default()),
        _ => {
            let what = format!(
                "{} takes a query as a String and its parameters as a Map",
                context.declaration().name
            );
            return Err(ExecError::type_error("InvalidArgumentValue", what));
        }
    };
    // As in APOC, each parameter is also a variable. Otherwise `MATCH (n) DELETE n` with `{n: node}` would delete all nodes.
    let quoted = parameters.iter().map(|(name, _)| name.replace('`', "``").replace('\\', r"\u005C"));
    let variables: Vec<_> = quoted.map(|name| format!("$`{name}` AS `{name}`")).collect();
    let text = if variables.is_empty() {
        Arc::clone(text)
    } else {
        format!("WITH {}\n{text}", variables.join(", ")).into()
    };
    let query = context.compile(&text, &parameters)?;
    if query.fields.is_empty() {
        // As in APOC, a query without columns returns one empty map, so that the row of the caller is not lost.
        context.fetch_all(&query)?;
        return rows(vec![vec![Map::new().into()]]);
    }
    Ok(Box::new(RowsAsMaps { rows: context.query(&query)?, columns: query.fields }))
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

/// A procedure that a user has defined by a query (`docs/cypher/own_procedures.md`).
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

    fn open(&self, arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
        let names = self.declaration.arguments.iter().map(|argument| Arc::clone(&argument.name));
        let query =
            context.compile(&self.query, &Arc::new(Map::from_pairs(names.zip(arguments.iter().cloned()))))?;
        context.query(&query)
    }
}
