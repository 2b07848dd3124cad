//! Procedures implemented as Rust functions.

use samyama_exec::ExecError;
use samyama_exec::expression::value_bytes;
use samyama_exec::procedure::{
    Declaration, Field, Procedure, ProcedureContext, ProcedureMode, ProcedureRows, RowCursor,
};
use samyama_graph::{Action, Value};

pub type OpenResult = Result<Box<dyn RowCursor>, ExecError>;

/// See [`Procedure::open`].
pub type OpenFn = fn(&[Value], &mut dyn ProcedureContext) -> OpenResult;

pub type Native = NativeDefinition<OpenFn>;

/// A procedure as a constant. [`Declaration`] explains the fields.
pub struct NativeDefinition<F> {
    /// `name(argument = default :: TYPE, ...) :: (column :: TYPE, ...)`. Without columns it ends after the arguments.
    pub signature: &'static str,
    pub description: &'static str,
    pub privileges: &'static [Action],
    pub is_deterministic: bool,
    pub is_internal: bool,
    /// Whether it only passes its arguments on to a query.
    pub runs_query: bool,
    pub mode: ProcedureMode,
    pub open: F,
}

impl<F: Copy> NativeDefinition<F> {
    pub const fn read(open: F) -> Self {
        Self {
            signature: "",
            description: "",
            privileges: &[],
            is_deterministic: false,
            is_internal: false,
            runs_query: false,
            mode: ProcedureMode::Read,
            open,
        }
    }

    pub const fn write(open: F) -> Self {
        Self { mode: ProcedureMode::Write, ..Self::read(open) }
    }

    pub const fn dbms(open: F) -> Self {
        Self { mode: ProcedureMode::Dbms, ..Self::read(open) }
    }

    pub const fn internal(open: F) -> Self {
        Self { is_internal: true, ..Self::dbms(open) }
    }

    /// # Panics
    /// The signature is malformed. This prevents startup, so any test catches it.
    pub fn to_procedure(&self) -> NativeProcedure<F> {
        let parsed = self.signature.strip_suffix(')').and_then(|text| text.split_once('(')).and_then(
            |(name, rest)| {
                let (arguments, columns) = rest.split_once(") :: (").unwrap_or((rest, ""));
                Some((name, fields(arguments)?, fields(columns)?))
            },
        );
        let Some((name, arguments, columns)) = parsed else {
            panic!("invalid signature `{}`", self.signature)
        };
        let declaration = Declaration {
            name: name.into(),
            arguments,
            columns,
            description: self.description.into(),
            mode: self.mode,
            privileges: self.privileges.to_vec(),
            is_deterministic: self.is_deterministic,
            commits: false,
            projects_graph: false,
            is_internal: self.is_internal,
            is_built_in_query: false,
            is_function: false,
        };
        NativeProcedure { declaration, open: self.open, runs_query: self.runs_query }
    }
}

/// Reads a list such as `keys = [1, 2] :: LIST<ANY>, limit :: INTEGER`. A default may contain commas, but a type does not.
fn fields(mut text: &str) -> Option<Vec<Field>> {
    let mut found = Vec::new();
    while !text.is_empty() {
        let (head, rest) = text.split_once(" :: ")?;
        let (type_name, rest) = rest.split_once(", ").unwrap_or((rest, ""));
        let (name, default) =
            head.split_once(" = ").map_or((head, None), |(name, default)| (name, Some(default.into())));
        found.push(Field { name: name.into(), type_name: type_name.into(), default });
        text = rest;
    }
    Some(found)
}

pub struct NativeProcedure<F> {
    pub declaration: Declaration,
    open: F,
    runs_query: bool,
}

impl<F: Copy> NativeProcedure<F> {
    /// Returns the function, if the statement has enough memory to call it with these arguments.
    pub fn function_for(&self, arguments: &[Value], context: &dyn ProcedureContext) -> Result<F, ExecError> {
        // A procedure may traverse its arguments, in which a shared value can occur any number of times.
        if !self.runs_query {
            context.ensure_memory(arguments.iter().map(value_bytes).sum())?;
        }
        Ok(self.open)
    }
}

impl Procedure for NativeProcedure<OpenFn> {
    fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    fn open(&self, arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
        self.function_for(arguments, context)?(arguments, context)
    }
}

/// Returns a cursor over materialized rows.
pub fn rows(rows: ProcedureRows) -> OpenResult {
    Ok(Box::new(rows))
}

/// Builds an error attributed to the running procedure.
pub fn failed(context: &dyn ProcedureContext, reason: &str) -> ExecError {
    ExecError::call_failed("procedure", &context.declaration().name, reason)
}
