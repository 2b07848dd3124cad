//! Simulates clients. They write, increment counters, transfer money, read, and change registers by
//! compare-and-set, at random nodes. Some look for the leader themselves, some let any node forward for them,
//! and some retry a write under an idempotency key until they have a response.
//!
//! If a request definitely failed, the client tries another node. If no response comes, its outcome is
//! unknown.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_exec::{CancelFlag, Plan};
use samyama_graph::Value;
use samyama_raft::{LogIndex, MemberId, Runtime};
use samyama_replica::submit::{AttemptError, SubmitError};
use samyama_replica::writer::{Rejection, Reply};

use crate::cluster::{Cluster, NoResponse, Running};
use crate::forwarding::{Write, forward_transaction, forward_write};
use crate::history::{ClientOutcome, FinalState, History, bulk_rows};
use crate::linearizability::RegisterCall;
use crate::plans::{Plans, statement};
use crate::platform::runtime::Simulated;
use crate::platform::time::{self, sleep};
use crate::sessions::{
    Attempt, ClientReply, Done, READ_TIMEOUT, Rows, linearizable_read, read_rows, run_transaction, run_write,
};

/// How often a client checks whether a pause is over.
const PAUSE_POLL_INTERVAL: Duration = Duration::from_millis(100);
pub const ACCOUNTS: i64 = 6;
pub const BALANCE: i64 = 1_000;
const COUNTERS: u64 = 2;
const REGISTERS: usize = 3;
/// The number of writes in a run that are too large for one record of the log. They are few, because every
/// later snapshot contains them.
const LARGE_WRITES: u64 = 3;
const LARGE_BYTES: usize = 2 << 20;
/// Runs with smaller snapshot chunks than this have no large writes.
const LARGE_CHUNK_BYTES_MIN: usize = 4096;
/// After this many operations another register is used instead, so that the histories stay short enough to be
/// checked.
const REGISTER_OPERATIONS: u64 = 60;

/// State shared by all clients of a run.
pub struct Workload {
    pub cluster: Arc<Cluster>,
    pub plans: Plans,
    pub history: Arc<History>,
    /// The serial number of the next write.
    serials: AtomicI64,
    /// The number of large writes remaining.
    large_writes: AtomicU64,
    is_stopped: AtomicBool,
    /// The number of registers so far, and those in use with the number of their operations.
    registers: Mutex<(u64, Vec<(String, u64)>)>,
    started: Instant,
}

impl Workload {
    pub fn new(cluster: Arc<Cluster>, plans: Plans, history: Arc<History>) -> Arc<Workload> {
        Arc::new(Workload {
            cluster,
            plans,
            history,
            serials: AtomicI64::new(1),
            large_writes: AtomicU64::new(LARGE_WRITES),
            is_stopped: AtomicBool::new(false),
            registers: Mutex::default(),
            started: Simulated::now(),
        })
    }

    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    fn serial(&self) -> i64 {
        self.serials.fetch_add(1, Ordering::Relaxed)
    }

    fn register(&self) -> String {
        let mut registers = self.registers.lock();
        let at = self.cluster.world.random_range(0, REGISTERS as u64 - 1) as usize;
        while registers.1.len() <= at || registers.1[at].1 >= REGISTER_OPERATIONS {
            registers.0 += 1;
            let fresh = (format!("r{}", registers.0), 0);
            if registers.1.len() <= at { registers.1.push(fresh) } else { registers.1[at] = fresh }
        }
        registers.1[at].1 += 1;
        registers.1[at].0.clone()
    }

    /// Prepares the graph: accounts with money, and a constraint. Retries until both exist.
    pub async fn initialize(self: &Arc<Self>) {
        let accounts = [("count", Value::Integer(ACCOUNTS)), ("balance", Value::Integer(BALANCE))];
        while self.write(&self.plans.open_accounts, &accounts).await.is_err() {}
        // If the response is lost, a second attempt fails because the constraint exists. So the result does
        // not matter.
        drop(self.write(&self.plans.unique_register_key, &[]).await);
        while self.query_serials().await.is_none() {}
        let exists = |running: &Running| running.replica.published().view.constraints().next().is_some();
        while !self.cluster.all_running().iter().any(|(_, running)| exists(running)) {
            drop(self.write(&self.plans.unique_register_key, &[]).await);
        }
    }

    /// Returns whether clients are paused: for 2.5 of every 5 seconds, if the setup enables pauses.
    fn is_paused(&self) -> bool {
        let elapsed_ms = (Simulated::now() - self.started).as_millis();
        self.cluster.setup.has_pauses && elapsed_ms % 5_000 >= 2_500
    }

    /// Runs one client until the workload stops.
    pub async fn run_client(self: Arc<Self>, client: u64) {
        let world = &self.cluster.world;
        while !self.is_stopped.load(Ordering::Relaxed) {
            if self.is_paused() {
                // Lease reads do not wake an idle group.
                if world.chance(self.cluster.setup.lease_probability / 4.0) {
                    self.get().await;
                }
                sleep(PAUSE_POLL_INTERVAL).await;
                continue;
            }
            match world.random_range(0, 99) {
                0..16 => self.write_one(client).await,
                16..20 => self.change_schema().await,
                20..26 => self.write_pipelined(client).await,
                26..36 => self.increment().await,
                36..40 => self.increment_with_key().await,
                40..54 => self.put().await,
                54..64 => self.compare_and_set().await,
                64..80 => self.get().await,
                80..90 => self.pay().await,
                90..92 => self.write_bulk().await,
                92..94 => self.run_failing_statement().await,
                94..97 => self.read_balances().await,
                _ => self.read_serials().await,
            }
            sleep(world.delay(self.cluster.setup.think_time)).await;
        }
    }

    async fn write_one(&self, client: u64) {
        let serial = self.serial();
        let invoked = self.history.begin_request();
        let reply = self.write(&self.plans.write, &write_parameters(serial, client as i64)).await;
        if let Ok(Done { index, .. }) = reply {
            self.history.record_index(invoked, "a write", index);
        }
        self.history.record_write(serial, client_outcome(&reply));
    }

    /// Retries a write on these nodes until it succeeds.
    pub async fn write_to_any(&self, nodes: &[MemberId]) {
        loop {
            if let Some(node) = self.cluster.world.pick(nodes).copied()
                && self.try_write(node).await
            {
                return;
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    /// Attempts one write on this node. Returns whether it was acknowledged.
    pub async fn try_write(&self, node: MemberId) -> bool {
        let serial = self.serial();
        let (statement, _) = statement(&self.plans.write, &write_parameters(serial, -1));
        let invoked = self.history.begin_request();
        // The caller may drop this future before there is a response. Then the outcome stays unknown.
        self.history.record_write(serial, ClientOutcome::Unknown);
        let request = self.cluster.client_call(node, 0.0, move |running| run_write(running, statement));
        let result =
            request.await.map_err(from_no_response).and_then(|attempt| attempt.map_err(submit_error));
        self.history.record_write(serial, client_outcome(&result));
        let Ok(Done { index, .. }) = result else { return false };
        self.history.record_index(invoked, "a write", index);
        true
    }

    /// Pipelines several writes. Each of them takes effect only if the one before it does.
    async fn write_pipelined(&self, client: u64) {
        let serials: Vec<i64> = (0..self.cluster.world.random_range(2, 4)).map(|_| self.serial()).collect();
        let write = |serial: &i64| statement(&self.plans.write, &write_parameters(*serial, client as i64)).0;
        let statements: Vec<_> = serials.iter().map(write).collect();
        let Some(node) = self.node() else { return };
        let send = move |running: Running| async move {
            let mut outcomes = Vec::new();
            for reply in running.writer.run_pipelined(statements) {
                outcomes.push(match reply.await.unwrap_or(Reply::Rejected(Rejection::Unknown)) {
                    Reply::Response(response) if response.outcome.is_ok() => ClientOutcome::Committed,
                    Reply::Rejected(Rejection::Unknown) => ClientOutcome::Unknown,
                    _ => ClientOutcome::Aborted,
                });
            }
            outcomes
        };
        let loss = self.cluster.setup.client_loss;
        let request = self.cluster.client_call(node, loss, send);
        let outcomes = match time::timeout(self.cluster.setup.timeout, request).await {
            Ok(Ok(outcomes)) => outcomes,
            Ok(Err(NoResponse::Refused)) => vec![ClientOutcome::Aborted; serials.len()],
            Ok(Err(NoResponse::Broken)) | Err(_) => vec![ClientOutcome::Unknown; serials.len()],
        };
        for (serial, outcome) in serials.into_iter().zip(outcomes) {
            self.history.record_write(serial, outcome);
        }
    }

    async fn increment(&self) {
        let name = format!("c{}", self.cluster.world.random_range(1, COUNTERS));
        let invoked = self.history.begin_request();
        let reply = self.write(&self.plans.increment, &[("name", Value::from(name.as_str()))]).await;
        let result = match &reply {
            Ok(Done { rows, index }) => {
                self.history.record_index(invoked, "an increment", *index);
                first_integer(rows).ok_or(ClientOutcome::Unknown)
            }
            _ => Err(client_outcome(&reply)),
        };
        self.history.record_increment(&name, result);
    }

    /// Sends the same increment several times under one key to random nodes, until it was acknowledged twice.
    /// It must happen only once, and all responses must be the same.
    async fn increment_with_key(&self) {
        let (name, key) =
            (format!("c{}", self.cluster.world.random_range(1, COUNTERS)), format!("k{}", self.serial()));
        let write = Write {
            plan: Arc::clone(&self.plans.increment),
            parameters: vec![("name", Value::from(name.as_str()))],
            client_key: Some(Arc::from(key.as_str())),
        };
        let (mut result, mut acks) = (Err(ClientOutcome::Aborted), 0);
        for _ in 0..self.cluster.world.random_range(2, 5) {
            let (write, cluster) = (write.clone(), Arc::clone(&self.cluster));
            match self.call_any_node(move |running| forward_write(cluster, running, write)).await {
                Ok(Done { rows, index }) => {
                    self.history.record_keyed_result(&key, index, first_integer(&rows));
                    result = first_integer(&rows).ok_or(ClientOutcome::Unknown);
                    acks += 1;
                }
                reply if client_outcome(&reply) == ClientOutcome::Unknown && result.is_err() => {
                    result = Err(ClientOutcome::Unknown)
                }
                _ => {}
            }
            if acks == 2 {
                break;
            }
        }
        self.history.record_increment(&name, result);
    }

    async fn put(&self) {
        let (key, value) = (self.register(), self.serial());
        let parameters = [("key", Value::from(key.as_str())), ("value", Value::Integer(value))];
        let invoked = self.history.begin_request();
        let reply = self.write(&self.plans.put, &parameters).await;
        self.history.record_operation(&key, invoked, RegisterCall::Write(value), client_outcome(&reply));
    }

    /// Reads a register and then changes it by compare-and-set.
    async fn compare_and_set(&self) {
        let key = self.register();
        let invoked = self.history.begin_request();
        let Some((rows, _)) = self.read(&self.plans.get, &[("key", Value::from(key.as_str()))]).await else {
            return;
        };
        self.history.record_operation(
            &key,
            invoked,
            RegisterCall::Read(first_integer(&rows)),
            ClientOutcome::Committed,
        );
        let Some(old) = first_integer(&rows) else { return };
        let new = self.serial();
        let parameters =
            [("key", Value::from(key.as_str())), ("old", Value::Integer(old)), ("new", Value::Integer(new))];
        let invoked = self.history.begin_request();
        let reply = self.write(&self.plans.compare_and_set, &parameters).await;
        let done = match &reply {
            Ok(Done { rows, .. }) => Some(!rows.is_empty()),
            _ => None,
        };
        self.history.record_operation(
            &key,
            invoked,
            RegisterCall::CompareAndSet { old, new, done },
            client_outcome(&reply),
        );
    }

    async fn get(&self) {
        let key = self.register();
        let invoked = self.history.begin_request();
        if let Some((rows, index)) = self.read(&self.plans.get, &[("key", Value::from(key.as_str()))]).await {
            self.history.record_index(invoked, "a read", index);
            self.history.record_operation(
                &key,
                invoked,
                RegisterCall::Read(first_integer(&rows)),
                ClientOutcome::Committed,
            );
        }
    }

    /// Changes two accounts and creates a receipt, in one transaction of three statements.
    async fn pay(&self) {
        let world = &self.cluster.world;
        let (serial, amount) = (self.serial(), world.random_range(1, 50) as i64);
        let from = world.random_range(1, ACCOUNTS as u64) as i64;
        let to = (from + world.random_range(1, ACCOUNTS as u64 - 1) as i64 - 1) % ACCOUNTS + 1;
        let move_money = |id: i64, amount: i64| {
            let parameters = [("id", Value::Integer(id)), ("amount", Value::Integer(amount))];
            statement(&self.plans.move_money, &parameters).0
        };
        let receipt =
            [("from", Value::Integer(from)), ("to", Value::Integer(to)), ("serial", Value::Integer(serial))];
        let steps =
            vec![move_money(from, -amount), move_money(to, amount), statement(&self.plans.pay, &receipt).0];
        let (invoked, rollback) = (self.history.begin_request(), world.chance(0.1));
        let reply = if world.chance(self.cluster.setup.forward_probability) {
            let cluster = Arc::clone(&self.cluster);
            self.call_any_node(move |running| forward_transaction(cluster, running, steps, rollback)).await
        } else {
            let transaction = |running: Running| run_transaction(running, steps.clone(), rollback, None);
            self.call_leader(&CancelFlag::default(), transaction).await
        };
        if let Ok(Done { index, .. }) = reply {
            self.history.record_index(invoked, "a payment", index);
        }
        self.history.record_payment(serial, client_outcome(&reply));
    }

    async fn write_bulk(&self) {
        let (serial, world) = (self.serial(), &self.cluster.world);
        let count = bulk_rows(serial) as i64;
        let mut parameters = vec![("serial", Value::Integer(serial)), ("count", Value::Integer(count))];
        let may_be_large = self.cluster.setup.snapshot_chunk_bytes >= LARGE_CHUNK_BYTES_MIN;
        let reply = if may_be_large && world.chance(0.3) && self.reserve_large_write() {
            let padding = "x".repeat(LARGE_BYTES / count as usize);
            parameters.push(("padding", Value::from(padding.as_str())));
            self.write(&self.plans.large, &parameters).await
        } else {
            self.write(&self.plans.bulk, &parameters).await
        };
        self.history.record_bulk(serial, client_outcome(&reply));
    }

    /// Consumes one large write from the budget. Returns false if none is left.
    fn reserve_large_write(&self) -> bool {
        let take = |budget: u64| budget.checked_sub(1);
        self.large_writes.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
    }

    /// Recreates an index or a constraint, or tries to violate the constraint. A member panics if it applies
    /// or indexes a duplicate.
    async fn change_schema(&self) {
        let (plans, world) = (&self.plans, &self.cluster.world);
        let steps = match world.random_range(0, 15) {
            0 => vec![&plans.drop_constraint, &plans.reset_claims, &plans.create_constraint],
            1 => vec![&plans.drop_index, &plans.create_index],
            _ => vec![&plans.claim],
        };
        for plan in steps {
            drop(self.write(plan, &[("key", Value::Integer(world.random_range(1, 300) as i64))]).await);
        }
    }

    /// Runs a statement that creates a node and then divides by zero.
    async fn run_failing_statement(&self) {
        let reply = self.write(&self.plans.fail_midway, &[("serial", Value::Integer(self.serial()))]).await;
        if reply.is_ok() {
            self.cluster.world.report_violation("a statement that divides by zero was acknowledged");
        }
    }

    async fn read_balances(&self) {
        if let Some((rows, _)) = self.read(&self.plans.balances, &[]).await {
            let balances: Vec<i64> = rows.iter().filter_map(|row| as_integer(row.get(1))).collect();
            self.history.check_balances(&balances, ACCOUNTS * BALANCE);
        }
    }

    async fn read_serials(&self) {
        let acknowledged = self.history.acknowledged();
        if let Some(seen) = self.query_serials().await {
            self.history.check_read(&acknowledged, &seen);
        }
    }

    async fn query_serials(&self) -> Option<Vec<i64>> {
        let (rows, _) = self.read(&self.plans.serials, &[]).await?;
        Some(rows.iter().filter_map(|row| as_integer(row.first())).collect())
    }

    /// Runs an auto-commit write, on the leader or through any node.
    async fn write(&self, plan: &Arc<Plan>, parameters: &[(&'static str, Value)]) -> ClientReply {
        if self.cluster.world.chance(self.cluster.setup.forward_probability) {
            let cluster = Arc::clone(&self.cluster);
            let write = Write { plan: Arc::clone(plan), parameters: parameters.to_vec(), client_key: None };
            return self.call_any_node(move |running| forward_write(cluster, running, write)).await;
        }
        let (statement, cancel) = statement(plan, parameters);
        self.call_leader(&cancel, |running| run_write(running, Arc::clone(&statement))).await
    }

    /// Runs a request on a random node, which forwards it to the leader if necessary.
    async fn call_any_node<F>(&self, work: impl FnOnce(Running) -> F + Send + 'static) -> ClientReply
    where
        F: Future<Output = ClientReply> + Send + 'static,
    {
        let Some(node) = self.node() else { return Err(SubmitError::NoEffect) };
        let request = self.cluster.client_call(node, self.cluster.setup.client_loss, work);
        match time::timeout(self.cluster.setup.timeout, request).await {
            Ok(Ok(result)) => result,
            Ok(Err(error)) => Err(from_no_response(error)),
            Err(_) => Err(SubmitError::Unknown),
        }
    }

    /// Tries random nodes until the leader accepts the request or the client times out.
    async fn call_leader<F>(
        &self,
        cancel: &CancelFlag,
        work: impl Fn(Running) -> F + Send + Sync,
    ) -> ClientReply
    where
        F: Future<Output = Attempt> + Send + 'static,
    {
        let attempts = async {
            loop {
                let Some(node) = self.node() else { return Err(SubmitError::NoEffect) };
                let work = &work;
                let (loss, running) = (self.cluster.setup.client_loss, self.cluster.running(node));
                let Some(running) = running else {
                    sleep(self.cluster.world.delay(Duration::from_millis(20))).await;
                    continue;
                };
                let request = work(running);
                match self.cluster.client_call(node, loss, move |_| request).await {
                    Ok(Err(AttemptError::NoEffect)) | Err(NoResponse::Refused) => {}
                    Ok(attempt) => return attempt.map_err(submit_error),
                    Err(NoResponse::Broken) => return Err(SubmitError::Unknown),
                }
                sleep(self.cluster.world.delay(Duration::from_millis(10))).await;
            }
        };
        match time::timeout(self.cluster.setup.timeout, attempts).await {
            Ok(reply) => reply,
            Err(_) => {
                cancel.raise();
                Err(SubmitError::Unknown)
            }
        }
    }

    fn node(&self) -> Option<MemberId> {
        self.cluster.world.pick(&self.cluster.ids()).copied()
    }

    /// Runs a linearizable read on a random node. Returns None if there is no response.
    async fn read(&self, plan: &Arc<Plan>, parameters: &[(&str, Value)]) -> Option<(Rows, LogIndex)> {
        let (statement, _) = statement(plan, parameters);
        let node = self.node()?;
        let may_lease = self.cluster.world.chance(self.cluster.setup.lease_probability);
        let request = self
            .cluster
            .client_call(node, 0.0, move |running| linearizable_read(running, statement, may_lease));
        time::timeout(self.cluster.setup.timeout.max(READ_TIMEOUT), request).await.ok()?.ok()?
    }

    /// Returns the content of a node's graph.
    pub fn read_all(&self, running: &Running) -> FinalState {
        let rows = |plan: &Arc<Plan>| {
            let (statement, _) = statement(plan, &[]);
            read_rows(&statement, running).unwrap_or_default()
        };
        let integers =
            |plan| rows(plan).iter().filter_map(|row| as_integer(row.first())).collect::<Vec<i64>>();
        let pairs = |plan| {
            rows(plan)
                .into_iter()
                .filter_map(|row| Some((as_string(row.first()?)?, row.get(1).cloned())))
                .collect::<Vec<_>>()
        };
        FinalState {
            serials: integers(&self.plans.serials),
            payments: integers(&self.plans.payments),
            bulk: rows(&self.plans.bulks)
                .iter()
                .filter_map(|row| Some((as_integer(row.first())?, as_integer(row.get(1))? as u64)))
                .collect(),
            aborted_rows: integers(&self.plans.aborted_rows).first().map_or(0, |count| *count as u64),
            counters: pairs(&self.plans.counters)
                .into_iter()
                .filter_map(|(name, value)| Some((name, as_integer(value.as_ref())?)))
                .collect(),
            registers: pairs(&self.plans.registers)
                .into_iter()
                .map(|(key, value)| (key, as_integer(value.as_ref())))
                .collect(),
            balances: rows(&self.plans.balances).iter().filter_map(|row| as_integer(row.get(1))).collect(),
        }
    }
}

fn write_parameters(serial: i64, client: i64) -> [(&'static str, Value); 2] {
    [("serial", Value::Integer(serial)), ("client", Value::Integer(client))]
}

fn client_outcome(result: &ClientReply) -> ClientOutcome {
    match result {
        Ok(_) => ClientOutcome::Committed,
        Err(SubmitError::Unknown) => ClientOutcome::Unknown,
        Err(SubmitError::Failed(outcome)) => *outcome,
        Err(SubmitError::NoEffect) => ClientOutcome::Aborted,
    }
}

/// Returns the client's view of the outcome after a single attempt.
fn submit_error(attempt_error: AttemptError<ClientOutcome>) -> SubmitError<ClientOutcome> {
    match attempt_error {
        AttemptError::Unknown => SubmitError::Unknown,
        AttemptError::NoEffect | AttemptError::StaleKey => SubmitError::NoEffect,
        AttemptError::Failed(outcome) | AttemptError::Final(outcome) => SubmitError::Failed(outcome),
    }
}

fn from_no_response(error: NoResponse) -> SubmitError<ClientOutcome> {
    match error {
        NoResponse::Refused => SubmitError::NoEffect,
        NoResponse::Broken => SubmitError::Unknown,
    }
}

fn as_integer(value: Option<&Value>) -> Option<i64> {
    match value {
        Some(Value::Integer(number)) => Some(*number),
        _ => None,
    }
}

fn first_integer(rows: &Rows) -> Option<i64> {
    as_integer(rows.first().and_then(|row| row.first()))
}

fn as_string(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.to_string()),
        _ => None,
    }
}
