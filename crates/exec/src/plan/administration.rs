//! Metadata for a command that changes users, roles, privileges, databases or aliases. The plan of such a
//! command is one call of a procedure in `python/samyama/_engine/admin`, which returns a row for each change.

use std::sync::Arc;

use samyama_graph::Value;
use serde::Deserialize;

use super::{Argument, Expression, Info, Operator, Plan, PlanKind, PlanMode, ProcedureCall, ProduceResults};
use crate::{ExecError, Parameters};

/// `python/samyama/_cypher/plan.py` describes the fields. All expressions are literals or parameters.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Administration {
    pub password: Option<Expression>,
    pub is_encrypted: bool,
    pub old_password: Option<Expression>,
    pub secrets: Vec<(usize, usize)>,
    pub database: Option<Expression>,
    pub wait_seconds: Option<Expression>,
    pub is_seeded: bool,
    pub sets_topology: bool,
}

impl Expression {
    /// Returns the value of a literal or parameter. `what` describes it in errors.
    ///
    /// # Errors
    /// The value is not a string.
    pub fn constant_string(&self, parameters: &Parameters, what: &str) -> Result<Arc<str>, ExecError> {
        let message = match (self.constant_value(parameters).unwrap_or(&Value::Null), self) {
            (Value::String(text), _) => return Ok(Arc::clone(text)),
            (other, Expression::Parameter { name }) => {
                format!("Expected parameter ${name} to have type String but was {}", other.type_name())
            }
            (other, _) => format!("A {what} must be a String, got {}", other.type_name()),
        };
        Err(ExecError::type_error("InvalidArgumentType", message))
    }
}

impl Plan {
    /// Returns the plan for a command that has no Cypher syntax. The first literals are the procedure's
    /// arguments.
    pub fn for_command(procedure: &str, argument_count: usize) -> Plan {
        let call = ProcedureCall {
            info: Info::default(),
            input: Operator::Argument(Box::new(Argument { info: Info::default() })),
            name: procedure.into(),
            arguments: (0..argument_count).map(|index| Expression::AutoParameter { index }).collect(),
            yield_columns: Vec::new(),
            yield_slots: Vec::new(),
            is_function: false,
        };
        let input = Operator::ProcedureCall(Box::new(call));
        Plan {
            levels: input.levels(),
            kind: PlanKind::Schema,
            mode: PlanMode::Run,
            slots: 0,
            columns: Vec::new(),
            parameters: Vec::new(),
            root: Box::new(ProduceResults { info: Info::default(), input, slots: Vec::new() }),
            notifications: Vec::new(),
            cacheable: false,
            fits_other_literals: true,
            requirements: Vec::new(),
            administration: Some(Box::default()),
            uses_graph: false,
            reads_system: false,
            is_node_local: false,
            uses_projections: false,
            document_bytes: 0,
            stages: Vec::new(),
            database: None,
            graphs: Vec::new(),
            chunks: None,
            names_read: Default::default(),
            document_hash: 0,
        }
    }
}
