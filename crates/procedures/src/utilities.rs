//! Small procedures that neither read nor change nodes and relationships.

use std::time::Duration;

use samyama_exec::expression::functions::validate::validate;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read};
use samyama_graph::{Action, ReadScope, Requirement, Value};

use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.create.vRelationship(from :: NODE, relType :: STRING, props :: MAP, \
            to :: NODE) :: (rel :: RELATIONSHIP)",
        description: "Create a virtual relationship, which is not stored in the graph.",
        ..Native::read(virtual_relationship)
    },
    Native {
        signature: "apoc.util.sleep(duration :: INTEGER)",
        description: "Sleep for the given milliseconds, unless the transaction ends first.",
        ..Native::read(sleep)
    },
    Native {
        signature: "apoc.util.validate(predicate :: BOOLEAN, message :: STRING, params :: LIST<ANY>)",
        description: "Raise an error with the given message if the predicate is true or null.",
        ..Native::read(fail_if)
    },
    Native {
        signature: "engine.ifExecutable(kind :: STRING, name :: STRING) :: (name :: STRING)",
        ..Native::internal(if_executable)
    },
    Native {
        signature: "db.ping() :: (success :: BOOLEAN)",
        description: "Check that the database responds.",
        ..Native::dbms(|_, _| rows(vec![vec![true.into()]]))
    },
    Native {
        signature: "samyama.seesEverything() :: (everything :: BOOLEAN, readScope :: STRING)",
        description: "Whether the user's privileges hide no node, relationship or property of this database, and hid none from earlier statements of this read transaction. `readScope` identifies the read privileges, and is null if they have changed during the transaction.",
        ..Native::read(sees_everything)
    },
];

fn virtual_relationship(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    rows(vec![vec![context.call_function("apoc.create.vrelationship", arguments)?]])
}

fn sleep(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [Value::Integer(time_ms)] = arguments else {
        return Err(ExecError::type_error(
            "InvalidArgumentValue",
            "apoc.util.sleep takes milliseconds as an Integer",
        ));
    };
    context.sleep(Duration::from_millis(u64::try_from(*time_ms).unwrap_or(0)))?;
    rows(Vec::new())
}

fn fail_if(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    validate("procedure", &context.declaration().name, arguments)?;
    rows(Vec::new())
}

fn sees_everything(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let security = context.caller().security;
    let is_unrestricted = !security.was_restricted && !context.graph_for(Read::Names).is_restricted();
    let scope = match security.read_scope() {
        _ if security.has_scope_changed => Value::Null,
        ReadScope::Everything => "everything".into(),
        ReadScope::Restricted(hash) | ReadScope::Exact(hash) => format!("{hash:032x}").into(),
    };
    rows(vec![vec![is_unrestricted.into(), scope]])
}

/// Returns the name of a function or procedure, or no row if the user may not call it.
fn if_executable(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [Value::String(kind), Value::String(name)] = arguments else { return rows(Vec::new()) };
    let named = |action| Requirement { action, name: name.clone() };
    let needed = match context.caller().resources.procedure(name) {
        Some(procedure) if &**kind == "PROCEDURE" => {
            let others = procedure.declaration().privileges.iter();
            let others = others.map(|action| Requirement { action: *action, name: "".into() });
            others.chain([named(Action::Execute)]).collect()
        }
        _ if name.starts_with("apoc.") || name.starts_with("gds.") => vec![named(Action::ExecuteFunction)],
        _ => Vec::new(),
    };
    let is_allowed = needed.iter().all(|required| context.caller().security.require(required).is_ok());
    rows(Vec::from_iter(is_allowed.then(|| vec![arguments[1].clone()])))
}
