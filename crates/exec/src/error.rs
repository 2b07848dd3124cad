//! Execution errors, with openCypher TCK names and Neo4j status codes.
//!
//! There is one constructor for each combination of type, detail and code, so that callers do
//! not write codes themselves.

use samyama_api::{codes, gql};

/// The error category, for programmatic handling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// An error in the query or its data, for example a TypeError or an ArgumentError.
    /// [`ExecError::error_type`] says which.
    Query,
    ConstraintViolation,
    MemoryLimit,
    TimedOut,
    Cancelled,
    /// The statement exhausted its time budget on the writer. The caller rolls it back and reruns it
    /// elsewhere; clients never see this error.
    BudgetExceeded,
    /// The plan is corrupt or incompatible with this executor. This is a bug.
    Internal,
}

/// A client-facing error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ExecError {
    pub kind: ErrorKind,
    /// The Neo4j status code, for example `Neo.ClientError.Statement.TypeError`.
    pub code: &'static str,
    pub gql_status: &'static str,
    /// The type of the error in the TCK: `TypeError`, `ArgumentError`, `EntityNotFound`,
    /// `ConstraintVerificationFailed`, ...
    pub error_type: &'static str,
    /// The detail of the error in the TCK: `InvalidArgumentType`, `NumberOutOfRange`, ...
    /// Empty if the TCK has none.
    pub detail: &'static str,
    pub message: String,
}

impl ExecError {
    fn query(
        error_type: &'static str,
        detail: &'static str,
        code: &'static str,
        gql_status: &'static str,
        message: impl Into<String>,
    ) -> Self {
        // Messages can quote arbitrarily large values and are copied several times, so they are truncated to
        // this size.
        const MESSAGE_BYTES_MAX: usize = 64 << 10;
        let mut message: String = message.into();
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        message.shrink_to(MESSAGE_BYTES_MAX);
        ExecError { kind: ErrorKind::Query, code, gql_status, error_type, detail, message }
    }

    /// A TypeError with the given detail (`InvalidArgumentValue`, `InvalidArgumentType`,
    /// `InvalidPropertyType`, ...).
    pub fn type_error(detail: &'static str, message: impl Into<String>) -> Self {
        Self::query("TypeError", detail, codes::TYPE_ERROR, gql::INVALID_TYPE, message)
    }

    /// An ArgumentError with the given detail (`InvalidArgumentType`, `NumberOutOfRange`, ...).
    pub fn argument_error(detail: &'static str, message: impl Into<String>) -> Self {
        Self::query("ArgumentError", detail, codes::ARGUMENT_ERROR, gql::OUT_OF_RANGE, message)
    }

    pub fn integer_overflow(message: impl Into<String>) -> Self {
        let code = codes::ARITHMETIC_ERROR;
        Self::query("ArithmeticError", "IntegerOverflow", code, gql::OVERFLOW_ERROR, message)
    }

    pub fn division_by_zero() -> Self {
        let code = codes::ARITHMETIC_ERROR;
        Self::query("ArithmeticError", "DivisionByZero", code, gql::DIVISION_BY_ZERO, "/ by zero")
    }

    /// An error for which the TCK has no name.
    pub fn database_error(code: &'static str, gql_status: &'static str, message: impl Into<String>) -> Self {
        Self::query("ArgumentError", "InvalidArgumentValue", code, gql_status, message)
    }

    /// A SyntaxError that is only found at run time, for example when a parameter gives an invalid
    /// value for SKIP or LIMIT.
    pub fn syntax_error(detail: &'static str, message: impl Into<String>) -> Self {
        Self::query("SyntaxError", detail, codes::SYNTAX_ERROR, gql::INVALID_SYNTAX, message)
    }

    /// A statement on a composite database passes a node, relationship or path to another graph.
    pub fn entity_import(name: &str, graph: &str) -> Self {
        let message = format!(
            "Importing entity values to a graph with a USE clause is not supported. Attempted to import \
             {name} to {graph}. Import a property that both graphs share."
        );
        Self::query(
            "TypeError",
            "InvalidArgumentValue",
            codes::TYPE_ERROR,
            gql::INVALID_IMPORT_VALUE,
            message,
        )
    }

    /// USE or a function names a graph that the composite database does not have.
    pub fn graph_not_found(name: &str) -> Self {
        let message = format!("Graph not found: {name}. `RETURN graph.names()` lists the available graphs.");
        let code = codes::DATABASE_NOT_FOUND;
        Self::query("EntityNotFound", "", code, gql::NO_SUCH_CONSTITUENT, message)
    }

    /// The id passed to `graph.byElementId` does not belong to any constituent graph.
    pub fn unknown_element_id(element_id: &str) -> Self {
        let message = format!(
            "No database is corresponding to `graph.byElementId({element_id})`. Verify that the elementId is correct."
        );
        let code = codes::DATABASE_NOT_FOUND;
        Self::query("EntityNotFound", "", code, gql::REFERENCED_DATABASE_NOT_FOUND, message)
    }

    /// A statement on a composite database names a database that has no alias there.
    pub fn not_a_constituent(name: &str, composite: &str) -> Self {
        let message = format!(
            "When connected to a composite database, access is allowed only to its constituents. Attempted to access \
             '{name}' while connected to '{composite}'. Create an alias for it: CREATE ALIAS {composite}.x FOR DATABASE \
             {name}."
        );
        Self::query("SemanticError", "", codes::SEMANTIC_ERROR, gql::STANDARD_DATABASE_ACCESS, message)
    }

    /// A transaction on a composite database writes to a second graph.
    pub fn multi_graph_write(attempt: &str, current: &str) -> Self {
        let message = format!(
            "Writing to more than one database per transaction is not allowed. Attempted write to \
             {attempt}, currently writing to {current}. Write to {attempt} in a separate transaction."
        );
        Self::query("SemanticError", "", codes::ACCESS_MODE, gql::WRITING_TO_MULTIPLE_GRAPHS, message)
    }

    /// A composite transaction writes to a graph after reading too much of it.
    pub fn replay_too_large(graph: &str) -> Self {
        Self::memory_limit(format!(
            "The transaction read too much data in {graph} before its first write there. Write first, or \
             read in a separate transaction."
        ))
    }

    pub fn requires_composite(feature: &str) -> Self {
        let message = format!("{feature} is only supported on composite databases.");
        Self::query("SemanticError", "", codes::SEMANTIC_ERROR, gql::GRAPH_FUNCTION_NEEDS_COMPOSITE, message)
    }

    /// A statement accessed the graph of a composite database, which has none.
    pub fn no_graph_selected() -> Self {
        let message = "Graph access operations are not supported on composite databases. Select a graph with USE \
             first.";
        let code = codes::UNSUPPORTED_OPERATION_ERROR;
        Self::query("SemanticError", "", code, gql::GRAPH_ACCESS_ON_COMPOSITE, message)
    }

    /// The query read the properties or labels of an entity deleted in this transaction.
    pub fn deleted_entity(kind: &str, id: u64) -> Self {
        let message = format!("{kind} with id {id} has been deleted in this transaction");
        let code = codes::ENTITY_NOT_FOUND;
        Self::query("EntityNotFound", "DeletedEntityAccess", code, gql::ENTITY_DELETED, message)
    }

    /// The query treated a virtual schema entity as a stored one.
    pub(crate) fn virtual_entity() -> Self {
        let message = "The entities of the schema graph are virtual. Return them, or read them with apoc.any.property().";
        Self::query("EntityNotFound", "", codes::ENTITY_NOT_FOUND, gql::ENTITY_DELETED, message)
    }

    pub fn missing_parameter(name: &str) -> Self {
        let message = format!("Expected parameter(s): {name}");
        let code = codes::PARAMETER_MISSING;
        Self::query("ParameterMissing", "MissingParameter", code, gql::INVALID_PARAMETER, message)
    }

    pub fn semantic_error(detail: &'static str, message: impl Into<String>) -> Self {
        Self::query("SemanticError", detail, codes::SEMANTIC_ERROR, gql::INVALID_PARAMETER, message)
    }

    /// DELETE removed a node that still has relationships. This is checked when the statement ends.
    pub fn node_has_relationships(id: u64) -> Self {
        let message = format!(
            "Cannot delete node<{id}>, because it still has relationships. To delete this node, you must first delete \
             its relationships. DETACH DELETE does both."
        );
        ExecError {
            kind: ErrorKind::ConstraintViolation,
            code: codes::CONSTRAINT_VALIDATION_FAILED,
            gql_status: gql::UNIQUENESS_VIOLATED,
            error_type: "ConstraintVerificationFailed",
            detail: "DeleteConnectedNode",
            message,
        }
    }

    /// Permission denied.
    pub fn forbidden(message: impl Into<String>) -> Self {
        Self::query("SecurityError", "Forbidden", codes::FORBIDDEN, gql::ACCESS_DENIED, message)
    }

    pub fn constraint_violation(message: impl Into<String>) -> Self {
        ExecError {
            kind: ErrorKind::ConstraintViolation,
            code: codes::CONSTRAINT_VALIDATION_FAILED,
            gql_status: gql::UNIQUENESS_VIOLATED,
            error_type: "ConstraintValidationFailed",
            detail: "",
            message: message.into(),
        }
    }

    pub fn procedure_not_found(name: &str) -> Self {
        let message = format!(
            "There is no procedure with the name `{name}` registered for this database instance. Please ensure you've \
             spelled the procedure name correctly and that the procedure is properly deployed."
        );
        let code = codes::PROCEDURE_NOT_FOUND;
        Self::query("ProcedureError", "ProcedureNotFound", code, gql::NO_SUCH_PROCEDURE, message)
    }

    /// A function or procedure failed. The message follows Neo4j's format for plugin exceptions, which some
    /// clients parse.
    pub fn call_failed(kind: &str, name: &str, message: &str) -> Self {
        let message =
            format!("Failed to invoke {kind} `{name}`: Caused by: java.lang.RuntimeException: {message}");
        let code = codes::PROCEDURE_CALL_FAILED;
        Self::query("ProcedureError", "ProcedureCallFailed", code, gql::PROCEDURE_EXECUTION_ERROR, message)
    }

    /// A query exceeded a limit: memory, list length, string length or nesting. Not retryable.
    pub fn memory_limit(message: impl Into<String>) -> Self {
        ExecError {
            kind: ErrorKind::MemoryLimit,
            code: codes::TRANSACTION_OUT_OF_MEMORY_ERROR,
            gql_status: gql::LIMIT_REACHED,
            error_type: "TransactionOutOfMemoryError",
            detail: "",
            message: message.into(),
        }
    }

    /// The process-wide memory budget is exhausted. Retryable.
    pub fn shared_memory_exhausted(bytes_max: u64) -> Self {
        let message = format!(
            "The graph and the running statements together need more memory than limits.memory_bytes_max \
             ({bytes_max} bytes). This statement had no effect. Retry under lower load, write less in one \
             transaction, or raise the limit."
        );
        let code = codes::MEMORY_POOL_OUT_OF_MEMORY_ERROR;
        ExecError { code, error_type: "MemoryPoolOutOfMemoryError", ..Self::memory_limit(message) }
    }

    /// Graph growth was rejected because the process is low on memory.
    pub fn growth_rejected(bytes_max: u64, bytes: usize) -> Self {
        let used = match bytes >> 20 {
            0 => "is in use".into(),
            mebibytes => format!("would be in use after allocating another {mebibytes} MiB"),
        };
        let message = format!(
            "The graph cannot grow: 90% of limits.memory_bytes_max ({bytes_max} bytes) {used}, and the rest \
             is reserved for reads and deletes. The statement had no effect. Delete data, or raise the \
             limit if the machine has enough memory."
        );
        let code = codes::OUT_OF_MEMORY_ERROR;
        ExecError { code, error_type: "OutOfMemoryError", ..Self::memory_limit(message) }
    }

    /// A value or a query nests more deeply than allowed.
    pub fn too_deep(message: impl Into<String>) -> Self {
        let code = codes::ARGUMENT_ERROR;
        ExecError {
            code,
            gql_status: gql::OUT_OF_RANGE,
            error_type: "ArgumentError",
            ..Self::memory_limit(message)
        }
    }

    /// The database has reached one of its fixed limits, which no setting can change.
    pub fn database_full(limit: &str, value: u64) -> Self {
        let (code, what) = match limit {
            "labels_max" => (codes::TOKEN_LIMIT_REACHED, "label names"),
            "relationship_types_max" => (codes::TOKEN_LIMIT_REACHED, "relationship type names"),
            "property_keys_max" => (codes::TOKEN_LIMIT_REACHED, "property names"),
            "nodes_max" => (codes::EXECUTION_FAILED, "node ids"),
            _ => (codes::EXECUTION_FAILED, "relationship ids"),
        };
        ExecError {
            kind: ErrorKind::Query,
            code,
            gql_status: gql::UNEXPECTED_ERROR,
            error_type: "",
            detail: "",
            message: format!(
                "The database has used all {value} {what} ({limit}), and deleting data does not free them. \
                 Store variable data in property values, or export and import into a new database."
            ),
        }
    }

    pub fn timed_out() -> Self {
        ExecError {
            kind: ErrorKind::TimedOut,
            code: codes::TIMED_OUT,
            gql_status: gql::UNEXPECTED_ERROR,
            error_type: "TransactionTimedOut",
            detail: "",
            message: "The transaction has not completed within the specified timeout. Raise the timeout or make the \
                      query smaller."
                .to_owned(),
        }
    }

    pub fn cancelled() -> Self {
        ExecError {
            kind: ErrorKind::Cancelled,
            code: codes::TERMINATED,
            gql_status: gql::TERMINATED,
            error_type: "Terminated",
            detail: "",
            message: "The transaction has been terminated.".to_owned(),
        }
    }

    pub fn budget_exceeded() -> Self {
        ExecError {
            kind: ErrorKind::BudgetExceeded,
            code: codes::EXECUTION_FAILED,
            gql_status: gql::UNEXPECTED_ERROR,
            error_type: "BudgetExceeded",
            detail: "",
            message: "the statement exhausted its time slice on the writer".to_owned(),
        }
    }

    pub fn internal(message: impl Into<String>) -> Self {
        ExecError {
            kind: ErrorKind::Internal,
            code: codes::EXECUTION_FAILED,
            gql_status: gql::UNEXPECTED_ERROR,
            error_type: "InternalError",
            detail: "",
            message: message.into(),
        }
    }
}
