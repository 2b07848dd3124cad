//! Procedures that only a server can answer: about the cluster, the program and the session.

use std::sync::Arc;
use std::time::Duration;

use samyama_exec::{
    CompiledText, ExecError, Parameters, ServerRows, ServerServices, SharedMemory, SpareCores, SpillSpace,
    WaitLimits,
};
use samyama_graph::{Graph, Map, Value, View};

use crate::consensus::{Consensus, role_name};
use crate::cores::CORES;
use crate::database::Database;
use crate::databases::shown;
use crate::memory::MemoryKeeper;
use crate::own_state;
use crate::plan_cache::Prepared;
use crate::process::Process;
use crate::registry::{OwnTransaction, Registry};
use crate::security::Asker;
use crate::sources::Sources;
use crate::spill::Space;

/// A row with all columns of its procedure, by name.
pub type Row = Vec<(&'static str, Value)>;

/// The procedures of a database that need no session.
pub struct ServerProcedures {
    /// The name of the database.
    name: Arc<str>,
    raft: Consensus,
    uuid: Arc<str>,
    settings: Vec<(String, String)>,
    registry: Arc<Registry>,
    sources: Arc<Sources>,
    memory: Arc<MemoryKeeper>,
    spill: Option<Space>,
}

impl ServerProcedures {
    pub fn new(
        (name, uuid): (&str, Arc<str>),
        raft: Consensus,
        settings: Vec<(String, String)>,
        registry: Arc<Registry>,
        sources: Arc<Sources>,
        memory: Arc<MemoryKeeper>,
        spill: Option<Space>,
    ) -> Self {
        Self { name: name.into(), raft, uuid, settings, registry, sources, memory, spill }
    }

    /// Returns the rows of a procedure, or None if the procedure is not one of these.
    fn rows(&self, name: &str, arguments: &[Value]) -> Option<Vec<Row>> {
        match name {
            // Tools choose their syntax by this version, so it is Neo4j's. The real version is that of
            // `samyama.version`.
            "dbms.components" => Some(vec![vec![
                ("name", "Neo4j Kernel".into()),
                ("versions", vec![Value::from("5.26.0")].into()),
                ("edition", "community".into()),
            ]]),
            "samyama.version" => Some(vec![vec![("version", env!("CARGO_PKG_VERSION").into())]]),
            "db.info" => Some(vec![vec![
                ("id", Value::String(Arc::clone(&self.uuid))),
                ("name", Value::String(Arc::clone(&self.name))),
                ("creationDate", Value::from("")),
            ]]),
            "samyama.cluster" => Some(self.members()),
            "samyama.settings" => Some(
                self.settings
                    .iter()
                    .map(|(name, value)| vec![("name", name.clone().into()), ("value", value.clone().into())])
                    .collect(),
            ),
            "samyama.transactions" => Some(self.registry.transactions()),
            "samyama.connections" => Some(self.registry.connections()),
            "samyama.terminate" => {
                let Some(Value::List(ids)) = arguments.first() else { return Some(Vec::new()) };
                Some(self.registry.terminate(ids))
            }
            _ => None,
        }
    }

    fn members(&self) -> Vec<Row> {
        let status = self.raft.status();
        let role = |id: u64| match status.leader {
            _ if id == status.id => role_name(status.role),
            Some(leader) if leader == id => "leader",
            _ => "follower",
        };
        let members = status.members.iter().map(|member| {
            vec![
                ("id", Value::Integer(member.id as i64)),
                ("peer", member.address.peer.clone().into()),
                ("bolt", member.address.bolt.clone().into()),
                ("http", member.address.http.clone().into()),
                ("role", role(member.id).into()),
                ("voter", member.voter.into()),
            ]
        });
        members.collect()
    }
}

impl ServerServices for ServerProcedures {
    fn database_uuid(&self) -> Arc<str> {
        Arc::clone(&self.uuid)
    }

    fn shared_memory(&self) -> Option<&dyn SharedMemory> {
        Some(&*self.memory)
    }

    fn spare_cores(&self) -> Option<&dyn SpareCores> {
        Some(&*CORES)
    }

    fn spill_space(&self) -> Option<&dyn SpillSpace> {
        Some(self.spill.as_ref()?)
    }

    fn open_csv(
        &self,
        url: &str,
        wait_limits: &WaitLimits,
    ) -> Result<Box<dyn std::io::Read + Send>, ExecError> {
        self.sources.open(url, wait_limits)
    }

    fn call(&self, name: &str, arguments: &[Value], columns: &[Arc<str>]) -> Option<ServerRows> {
        self.rows(&name.to_ascii_lowercase(), arguments).map(|rows| Ok(chosen(&rows, columns)))
    }
}

/// Returns the rows with only these columns, in this order.
pub fn chosen(rows: &[Row], columns: &[Arc<str>]) -> Vec<Vec<Value>> {
    let pick = |row: &Row, column: &Arc<str>| {
        row.iter().find(|(name, _)| *name == column.as_ref()).map_or(Value::Null, |(_, value)| value.clone())
    };
    rows.iter().map(|row| columns.iter().map(|column| pick(row, column)).collect()).collect()
}

/// The procedures of one session on one database: those of the database, and those about its own transaction.
pub struct SessionProcedures {
    pub process: Arc<Process>,
    pub node: Arc<dyn ServerServices>,
    pub own: OwnTransaction,
    pub database: Arc<Database>,
}

/// How often a thread that waits for a plan looks whether its statement is to end.
const COMPILE_LOOK: Duration = Duration::from_millis(20);

impl SessionProcedures {
    /// Compiles a text on the planner's threads, and holds this thread until it is done.
    fn compile_now(
        &self,
        text: &Arc<str>,
        parameters: &Map,
        wait_limits: &WaitLimits,
    ) -> Result<Arc<Prepared>, ExecError> {
        let published = self.database.published();
        let compiled = tokio::runtime::Handle::current().block_on(async {
            let mut plan = std::pin::pin!(self.database.plans.prepare(text, parameters, &published.view));
            loop {
                wait_limits.check()?;
                if let Ok(done) = tokio::time::timeout(COMPILE_LOOK, &mut plan).await {
                    return Ok(done);
                }
            }
        })?;
        compiled.map_err(|error| ExecError::call_failed("procedure", "apoc.cypher.run", &error.message))
    }
}

impl ServerServices for SessionProcedures {
    fn inner(&self) -> Option<&dyn ServerServices> {
        Some(&*self.node)
    }

    fn compile(
        &self,
        text: &Arc<str>,
        parameters: &Arc<Map>,
        _graph: &Graph,
        wait_limits: &WaitLimits,
    ) -> Result<CompiledText, ExecError> {
        // As for any other text, the plan is made for the published graph. The graph of the statement may lack what
        // its user may not see, and a plan must not depend on who asks.
        let remembered = self
            .database
            .shared
            .with_published(|published| self.database.plans.remembered(text, parameters, &published.view));
        let prepared = match remembered {
            Some(prepared) => prepared,
            None if wait_limits.may_wait => self.compile_now(text, parameters, wait_limits)?,
            None => return Err(ExecError::budget_spent()),
        };
        let parameters = Parameters { named: Arc::clone(parameters), literals: prepared.literals.to_vec() };
        Ok(CompiledText {
            plan: Arc::clone(&prepared.plan),
            fields: Arc::clone(&prepared.fields),
            parameters,
        })
    }

    fn call(&self, name: &str, arguments: &[Value], columns: &[Arc<str>]) -> Option<ServerRows> {
        match (name.to_ascii_lowercase().as_str(), arguments) {
            ("tx.getmetadata", _) => {
                let row = vec![("metadata", Value::Map(self.own.metadata()))];
                Some(Ok(chosen(&[row], columns)))
            }
            ("tx.setmetadata", [Value::Map(more)]) => {
                self.own.add_metadata(more);
                Some(Ok(Vec::new()))
            }
            ("tx.setmetadata", _) => {
                let what = "tx.setMetaData takes a Map";
                Some(Err(ExecError::type_error("InvalidArgumentValue", what)))
            }
            ("samyama.databases", asker) => {
                let rows = shown::databases(&self.process, &Asker::from_arguments(asker));
                Some(Ok(chosen(&rows, columns)))
            }
            ("samyama.aliases", _) => Some(Ok(chosen(&shown::aliases(&self.process), columns))),
            (name_in_lower_case, _) => match own_state::rows(&self.process, name_in_lower_case) {
                Some(rows) => Some(Ok(chosen(&rows, columns))),
                None => self.node.call(name, arguments, columns),
            },
        }
    }

    fn cluster_graph(&self) -> Option<View> {
        shown::of_cluster(&self.process, &self.database)
    }
}
