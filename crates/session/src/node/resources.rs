//! Assembles the execution resources for one session on one database.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use samyama_api::ConnectionInfo;
use samyama_bolt::limits::QUERY_BYTES_MAX;
use samyama_exec::{
    CompiledText, DatabaseNames, ExecError, QueryCompiler, Resources, SecurityContext, WaitLimits,
};
use samyama_graph::Map;

use crate::compile::plan_cache::Prepared;
use crate::database::Database;
use crate::forward::Forwarder;
use crate::node::NodeContext;
use crate::node::sessions::CurrentTransaction;
use crate::security::may_access;
use crate::security::principal::Principal;
use crate::shares::memory::TenantMemory;

/// How often to check for cancellation while waiting for a plan.
const COMPILE_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The session state visible to procedures.
pub struct SessionState {
    pub node_context: Arc<NodeContext>,
    pub database: Arc<Database>,
    pub transaction: CurrentTransaction,
    /// None for internal commands.
    pub memory: Option<Arc<TenantMemory>>,
    /// None for internal statements.
    pub client: Option<SessionClient>,
}

/// The effects of a transaction's procedures outside the graph.
pub trait UndoLog: Any + Send + Sync {
    /// Blocks.
    fn undo(&self);
    /// Undoes only the effects of the last statement. Blocks.
    fn undo_statement(&self);
}

/// The client state needed to call another member on its behalf.
#[derive(Clone)]
pub struct SessionClient {
    pub forwarder: Arc<Forwarder>,
    pub info: Arc<ConnectionInfo>,
    pub principal: Principal,
}

impl SessionState {
    pub fn resources(self: &Arc<Self>) -> Resources {
        Resources {
            database_uuid: Arc::clone(&self.database.uuid),
            procedures: Some(Arc::<Self>::clone(self)),
            compiler: Some(Arc::<Self>::clone(self)),
            database_names: Some(Arc::<Self>::clone(self)),
            memory: self.memory.clone().map(|memory| memory as _),
            ..self.node_context.resources.clone()
        }
    }

    /// Compiles a query on the planner threads, blocking until it is done.
    fn compile_now(
        &self,
        procedure: &str,
        text: &Arc<str>,
        parameters: &Map,
        wait_limits: &WaitLimits,
    ) -> Result<Arc<Prepared>, ExecError> {
        let published = self.database.published();
        let compiling = async {
            let mut plan = std::pin::pin!(self.database.plans.prepare(
                text,
                parameters,
                &published.view,
                self.memory.as_ref()
            ));
            loop {
                wait_limits.check()?;
                if let Ok(done) = tokio::time::timeout(COMPILE_POLL_INTERVAL, &mut plan).await {
                    return Ok::<_, ExecError>(done);
                }
            }
        };
        let compiled = self.node_context.block_on(compiling)??;
        compiled.map_err(|error| ExecError::call_failed("procedure", procedure, &error.message))
    }
}

impl DatabaseNames for SessionState {
    fn name_of(&self, uuid: &str, security: &SecurityContext) -> Option<Arc<str>> {
        let catalog = self.node_context.catalog();
        let (name, _) = catalog.databases.iter().find(|(_, record)| *record.uuid == *uuid)?;
        may_access(&catalog, security, name).then(|| Arc::clone(name))
    }
}

impl QueryCompiler for SessionState {
    fn compile(
        &self,
        procedure: &str,
        text: &Arc<str>,
        parameters: &Arc<Map>,
        wait_limits: &WaitLimits,
    ) -> Result<CompiledText, ExecError> {
        if text.len() > QUERY_BYTES_MAX {
            let reason = format!("its query has {} bytes; {QUERY_BYTES_MAX} are allowed", text.len());
            return Err(ExecError::call_failed("procedure", procedure, &reason));
        }
        // Plan against the published graph, as usual. The statement's graph may be filtered by privileges,
        // and plans must not depend on the user.
        let Database { replica, plans, .. } = &*self.database;
        let prepared =
            match replica.with_published(|published| plans.cached(text, parameters, &published.view)) {
                Some(prepared) => prepared,
                None if wait_limits.may_wait => self.compile_now(procedure, text, parameters, wait_limits)?,
                None => return Err(ExecError::budget_exceeded()),
            };
        let parameters = prepared.bind(parameters);
        Ok(CompiledText {
            plan: Arc::clone(&prepared.plan),
            fields: Arc::clone(&prepared.fields),
            parameters,
        })
    }
}
