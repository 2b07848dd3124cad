//! The executor's implementation of the procedure context.

use std::any::Any;
use std::borrow::Cow;
use std::sync::Arc;

use samyama_base::allocator::untracked;
use samyama_graph::{Action, Graph, IndexId, Map, NodeId, RelationshipId, Value};

use crate::expression::transfer::export_map;
use crate::expression::{Context, functions};
use crate::interface::procedure::{
    Declaration, Procedure, ProcedureContext, ProcedureMode, ProcedureRows, RowCursor,
};
use crate::operators::nested_query::NestedQuery;
use crate::operators::procedure::{CallContext, all_rows};
use crate::operators::writes::{create, set};
use crate::row_size::row_bytes;
use crate::{
    Caller, CompiledText, ExecError, InnerOutcome, Parameters, Plan, PlanKind, PlanMode, Read, WaitLimits,
};

/// Maximum nesting depth of procedure queries. A query can recurse through a parameter.
const DEPTH_MAX: u32 = 8;

/// Yields one row per batch to avoid computing unused rows. None once exhausted.
struct QueryCursor(Option<NestedQuery>);

impl RowCursor for QueryCursor {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        context.advance_query(self, false)
    }

    fn close(&mut self, context: &mut dyn ProcedureContext) {
        drop(context.advance_query(self, true));
    }
}

impl<'a> CallContext<'_, 'a> {
    fn failed(&self, reason: &str) -> ExecError {
        ExecError::call_failed("procedure", &self.declaration.name, reason)
    }

    /// Returns the context for modifying the graph.
    fn writable(&mut self) -> Result<&mut Context<'a>, ExecError> {
        if self.declaration.mode.may_write() && !self.declaration.commits {
            Ok(self.context)
        } else {
            Err(self.failed("it has read-only access to the caller's transaction"))
        }
    }

    /// Returns why the procedure may not run a plan. The caller was planned according to the declared mode
    /// and may run on a follower.
    fn rejection_reason(&self, plan: &Plan) -> Option<&'static str> {
        if plan.kind() != PlanKind::Read && !self.declaration.mode.may_write() {
            Some("its query may only read: move the write to the outer query")
        } else if plan.is_batched() {
            Some("its query cannot commit its own transactions")
        } else if plan.database().is_some() || !plan.graphs().is_empty() {
            Some("its query cannot contain USE: move it to the outer query")
        } else if plan.administration().is_some() {
            Some("its query cannot change users, roles or databases")
        } else if plan.kind() == PlanKind::Schema && self.declaration.mode != ProcedureMode::Schema {
            Some("its query cannot change indexes or constraints")
        } else {
            None
        }
    }
}

impl ProcedureContext for CallContext<'_, '_> {
    fn declaration(&self) -> &Declaration {
        self.declaration
    }

    fn caller(&self) -> Caller<'_> {
        self.context.caller
    }

    fn is_yielded(&self, column: &str) -> bool {
        self.yielded.is_none_or(|columns| columns.iter().any(|name| **name == *column))
    }

    fn graph_for(&self, read: Read) -> &Graph {
        self.hits.set(self.hits.get() + 1);
        if self.declaration.mode.may_write() {
            self.context.require(&read);
        } else {
            self.context.depend_on(|| read);
        }
        self.context.graph()
    }

    fn graph_with_index(&self, index: IndexId) -> Result<Cow<'_, Graph>, ExecError> {
        self.context.graph_with_index(index)
    }

    fn has_changes(&self) -> bool {
        !self.context.statement.effects.is_empty()
    }

    fn step(&mut self) -> Result<(), ExecError> {
        self.context.step()
    }

    fn check(&self) -> Result<(), ExecError> {
        self.context.check()
    }

    fn check_if_ticked(&self) -> Result<(), ExecError> {
        self.context.check_if_ticked()
    }

    fn check_before_count(&self) -> Result<(), ExecError> {
        self.context.check_before_count()
    }

    fn ensure_memory(&self, bytes: usize) -> Result<(), ExecError> {
        self.context.memory.ensure(bytes)
    }

    fn ensure_copy(&self, rows: &[Vec<Value>]) -> Result<(), ExecError> {
        self.ensure_memory(row_bytes(rows.iter().flatten(), self.context)?.saturating_mul(2))
    }

    fn wait_limits(&self) -> WaitLimits {
        self.context.wait_limits()
    }

    fn open_file(&self, url: &str) -> Result<Box<dyn std::io::Read + Send>, ExecError> {
        self.context.open_file(url)
    }

    fn create_node(&mut self, labels: &[Arc<str>], properties: &Map) -> Result<NodeId, ExecError> {
        let context = self.writable()?;
        create::create_node(labels, create::to_storable(properties, context)?, context)
    }

    fn create_relationship(
        &mut self,
        start: NodeId,
        type_name: &Arc<str>,
        end: NodeId,
        properties: &Map,
    ) -> Result<RelationshipId, ExecError> {
        let context = self.writable()?;
        create::create_relationship(
            (start, end),
            type_name,
            create::to_storable(properties, context)?,
            context,
        )
    }

    fn set_properties(&mut self, entity: &Value, properties: &Map) -> Result<(), ExecError> {
        let context = self.writable()?;
        set::to_entity(entity.clone(), context)?
            .map_or(Ok(()), |entity| set::set_all(entity, properties, false, context))
    }

    fn add_labels(&mut self, node: NodeId, labels: &[Arc<str>]) -> Result<(), ExecError> {
        let context = self.writable()?;
        set::to_entity(Value::Node(node), context)?;
        set::add_labels(node, labels, context)
    }

    fn add_metadata(&mut self, extra: &Map) {
        extra
            .iter()
            .for_each(|(key, value)| self.context.statement.metadata.insert(Arc::clone(key), value.clone()));
    }

    fn call_function(&mut self, name: &str, arguments: &[Value]) -> Result<Value, ExecError> {
        let function = functions::lookup(name).filter(|function| function.arity.contains(&arguments.len()));
        function
            .ok_or_else(|| self.failed(&format!("there is no function `{name}` for these arguments")))?
            .call(arguments, self.context)
    }

    fn call_procedure(
        &mut self,
        procedure: &dyn Procedure,
        arguments: &[Value],
    ) -> Result<ProcedureRows, ExecError> {
        let callee = procedure.declaration();
        if callee.mode.may_write() || callee.arguments.len() != arguments.len() {
            return Err(
                self.failed(&format!("`{}` writes, or takes a different number of arguments", callee.name))
            );
        }
        let mut call = CallContext::new(self.context, callee);
        all_rows(procedure.open(arguments, &mut call)?, &mut call)
    }

    fn compile(&self, text: &Arc<str>, parameters: &Arc<Map>) -> Result<CompiledText, ExecError> {
        let Caller { resources, security, waits } = self.context.caller;
        let compiler = resources.compiler.as_ref().ok_or_else(|| self.failed("no compiler is available"))?;
        let compile = || compiler.compile(&self.declaration.name, text, parameters, &self.wait_limits());
        let query =
            if self.context.is_retryable() { waits.plan(text, parameters, compile) } else { compile() }?;
        security.check_unless(&query.plan, |requirement| {
            self.declaration.is_built_in_query
                && matches!(requirement.action, Action::Execute | Action::ExecuteFunction)
        })?;
        self.rejection_reason(&query.plan).map_or(Ok(query), |reason| Err(self.failed(reason)))
    }

    fn query(&mut self, query: &CompiledText) -> Result<Box<dyn RowCursor>, ExecError> {
        if self.context.statement.depth >= DEPTH_MAX {
            return Err(self.failed(&format!("queries are nested more than {DEPTH_MAX} levels deep")));
        }
        if query.plan.mode() == PlanMode::Explain {
            return Ok(Box::new(ProcedureRows::new()));
        }
        if query.plan.kind() != PlanKind::Read {
            self.writable()?;
        }
        self.context.check_before_build(&query.plan)?;
        let cursor = Box::new(QueryCursor(Some(NestedQuery::open(query, self.context)?)));
        Ok(if self.context.statement.writes { Box::new(all_rows(cursor, self)?) } else { cursor })
    }

    fn fetch_all(&mut self, query: &CompiledText) -> Result<ProcedureRows, ExecError> {
        all_rows(self.query(query)?, self)
    }

    fn advance_query(
        &mut self,
        query: &mut dyn Any,
        is_closing: bool,
    ) -> Result<Option<ProcedureRows>, ExecError> {
        let Some(QueryCursor(open)) = query.downcast_mut() else {
            return Err(ExecError::internal("the statement is not a query"));
        };
        let row = match open {
            Some(query) if !is_closing => query.next(self.context)?,
            _ => None,
        };
        open.take_if(|_| row.is_none());
        Ok(row.map(|row| vec![row]))
    }

    fn commit(&self, query: CompiledText) -> Result<InnerOutcome, ExecError> {
        match &self.context.caller.resources.transactions {
            _ if query.plan.mode() == PlanMode::Explain => {
                Err(self.failed("a query with EXPLAIN cannot be committed"))
            }
            Some(transactions) if self.declaration.commits => {
                let parameters =
                    Parameters { named: export_map(&query.parameters.named), ..query.parameters };
                untracked(|| transactions.commit(CompiledText { parameters, ..query }))
            }
            _ => Err(self.failed("it has not declared that it commits transactions")),
        }
    }
}
