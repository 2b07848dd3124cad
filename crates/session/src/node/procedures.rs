//! The procedure registry of a node. A lookup binds a procedure to the calling session.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLock;
use samyama_exec::procedure::{Declaration, Procedure, ProcedureContext, ProcedureSource};
use samyama_graph::Value;
use samyama_procedures::native::{NativeDefinition, NativeProcedure, OpenResult};

use super::resources::SessionState;

/// A [`Procedure`] that also receives the session of its caller.
pub trait SessionProcedure: Send + Sync {
    fn declaration(&self) -> &Declaration;

    fn open(
        &self,
        arguments: &[Value],
        session: &Arc<SessionState>,
        context: &mut dyn ProcedureContext,
    ) -> OpenResult;
}

/// A procedure that needs only the graph.
pub struct Sessionless<P>(pub P);

impl<P: Procedure> SessionProcedure for Sessionless<P> {
    fn declaration(&self) -> &Declaration {
        self.0.declaration()
    }

    fn open(
        &self,
        arguments: &[Value],
        _: &Arc<SessionState>,
        context: &mut dyn ProcedureContext,
    ) -> OpenResult {
        self.0.open(arguments, context)
    }
}

type SessionOpenFn = fn(&[Value], &Arc<SessionState>, &mut dyn ProcedureContext) -> OpenResult;

pub type SessionNative = NativeDefinition<SessionOpenFn>;

impl SessionProcedure for NativeProcedure<SessionOpenFn> {
    fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    fn open(
        &self,
        arguments: &[Value],
        session: &Arc<SessionState>,
        context: &mut dyn ProcedureContext,
    ) -> OpenResult {
        self.function_for(arguments, context)?(arguments, session, context)
    }
}

struct BoundProcedure {
    procedure: Arc<dyn SessionProcedure>,
    session: Arc<SessionState>,
}

impl Procedure for BoundProcedure {
    fn declaration(&self) -> &Declaration {
        self.procedure.declaration()
    }

    fn open(&self, arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
        self.procedure.open(arguments, &self.session, context)
    }
}

impl ProcedureSource for SessionState {
    fn find(self: Arc<Self>, name: &str) -> Option<Arc<dyn Procedure>> {
        Some(Arc::new(BoundProcedure { procedure: self.node_context.procedures.find(name)?, session: self }))
    }
}

type ByName = BTreeMap<String, Arc<dyn SessionProcedure>>;

/// All procedures of a node. Names are not case-sensitive.
pub struct ProcedureRegistry {
    built_in: ByName,
    /// The procedures that the operator or the embedding program has defined.
    defined: RwLock<ByName>,
}

impl ProcedureRegistry {
    /// # Errors
    /// Two procedures have the same name.
    pub fn new(built_in: Vec<Arc<dyn SessionProcedure>>) -> Result<Self, String> {
        Ok(Self { built_in: by_name(built_in, &ByName::new())?, defined: RwLock::default() })
    }

    /// Replaces all procedures that are not built in.
    ///
    /// # Errors
    /// Two procedures have the same name. The registry is left unchanged.
    pub fn define(&self, procedures: Vec<Arc<dyn SessionProcedure>>) -> Result<(), String> {
        *self.defined.write() = by_name(procedures, &self.built_in)?;
        Ok(())
    }

    fn find(&self, name: &str) -> Option<Arc<dyn SessionProcedure>> {
        let name = name.to_lowercase();
        self.built_in.get(&name).cloned().or_else(|| self.defined.read().get(&name).cloned())
    }

    /// Returns all declarations as MessagePack, for the compiler.
    pub fn encode(&self) -> Arc<[u8]> {
        let defined = self.defined.read();
        let all: Vec<_> =
            self.built_in.values().chain(defined.values()).map(|procedure| procedure.declaration()).collect();
        // Writing strings and lists to a vector cannot fail.
        rmp_serde::to_vec_named(&all).unwrap_or_default().into()
    }
}

fn by_name(procedures: Vec<Arc<dyn SessionProcedure>>, existing: &ByName) -> Result<ByName, String> {
    let mut found = ByName::new();
    for procedure in procedures {
        let name = procedure.declaration().name.clone();
        if existing.contains_key(&name.to_lowercase())
            || found.insert(name.to_lowercase(), procedure).is_some()
        {
            return Err(format!("there is already a procedure with the name `{name}`"));
        }
    }
    Ok(found)
}
