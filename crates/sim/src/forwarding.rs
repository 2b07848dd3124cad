//! Simulates a member that takes a write from a client and forwards it to the leader.
//!
//! Connects the server's retry policy, `samyama_replica::submit`, to the simulated network.

use std::sync::Arc;
use std::time::Duration;

use samyama_exec::Plan;
use samyama_graph::Value;
use samyama_raft::{LogIndex, MemberId};
use samyama_replica::engine::Statement;
use samyama_replica::keys::{ForwardKey, TransactionKeys};
use samyama_replica::state::ReplicaState;
use samyama_replica::submit::key_allocator::{ForwardMetadata, KeyAllocator};
use samyama_replica::submit::{self, AttemptError, Leader, Resolution, Submission};

use crate::cluster::{Cluster, NoResponse, Running};
use crate::history::ClientOutcome;
use crate::plans::keyed_statement;
use crate::platform::time::sleep;
use crate::sessions::{Attempt, ClientReply, Done, run_transaction, run_write};
use crate::setup::Defect;

/// The delay before a retry while waiting for a new leader.
const RETRY_DELAY: Duration = Duration::from_millis(25);

/// A retryable auto-commit write.
#[derive(Clone)]
pub struct Write {
    pub plan: Arc<Plan>,
    pub parameters: Vec<(&'static str, Value)>,
    /// The client's idempotency key, if it uses one.
    pub client_key: Option<Arc<str>>,
}

impl Write {
    fn statement(&self, metadata: Option<ForwardMetadata>) -> Arc<Statement> {
        let keys = TransactionKeys {
            forward: metadata.map(|metadata| metadata.key),
            client: self.client_key.clone(),
        };
        let claims_key = metadata.is_some_and(|metadata| metadata.is_retry) || keys.client.is_some();
        keyed_statement(&self.plan, &self.parameters, keys, claims_key).0
    }
}

/// Forwards a client's write to the leader.
pub async fn forward_write(cluster: Arc<Cluster>, running: Running, write: Write) -> ClientReply {
    let member = ForwardMember { cluster, running };
    let mut submission = Submission::auto_commit(None);
    loop {
        let attempted_leader = member.leader();
        let attempt_error = match member.attempt(&mut submission, &write).await {
            Ok(done) => return Ok(done),
            Err(attempt_error) => attempt_error,
        };
        member.cluster.world.trace(|| {
            format!(
                "node {}: {:?} at {attempted_leader:?} of {:?}",
                member.node_id(),
                attempt_error,
                write.parameters
            )
        });
        if attempt_error == AttemptError::Unknown {
            member.cluster.world.count("forwarded writes without a response");
        }
        let attempt_error = match member.cluster.setup.defect {
            Some(Defect::UnknownAsFailure) if attempt_error == AttemptError::Unknown => {
                AttemptError::NoEffect
            }
            _ => attempt_error,
        };
        submit::prepare_retry(&member, &mut submission, attempted_leader, attempt_error).await?;
        if member.cluster.setup.defect == Some(Defect::NewKeyOnRetry) {
            submission = Submission::auto_commit(None);
        }
    }
}

/// Forwards a client's transaction to the leader.
pub async fn forward_transaction(
    cluster: Arc<Cluster>,
    running: Running,
    steps: Vec<Arc<Statement>>,
    rollback: bool,
) -> ClientReply {
    let mut payment = Payment { member: ForwardMember { cluster, running }, steps, rollback };
    submit::commit(&mut payment).await.map(|index| Done { rows: Vec::new(), index })
}

/// A member that handles the request of a client.
struct ForwardMember {
    cluster: Arc<Cluster>,
    running: Running,
}

impl ForwardMember {
    fn node_id(&self) -> MemberId {
        self.running.process.node
    }

    /// Makes one attempt to run the write on the current leader.
    async fn attempt(&self, submission: &mut Submission, write: &Write) -> Attempt {
        match self.leader() {
            None => Err(AttemptError::NoEffect),
            Some(node) if node == self.node_id() => {
                let metadata = submission.retry_metadata();
                let done = run_write(self.running.clone(), write.statement(metadata)).await;
                done.map_err(|attempt_error| local_outcome(attempt_error, metadata.is_some()))
            }
            Some(node) => {
                let metadata = submission.forward_metadata(self.keys());
                let counter = if metadata.is_retry { "forwarded writes retried" } else { "forwarded writes" };
                self.cluster.world.count(counter);
                let statement = write.statement(Some(metadata));
                self.peer_call(node, move |remote| run_write(remote, statement)).await
            }
        }
    }

    /// Sends a request to another member over a connection that may break.
    async fn peer_call<F>(&self, node: MemberId, work: impl FnOnce(Running) -> F + Send + 'static) -> Attempt
    where
        F: Future<Output = Attempt> + Send + 'static,
    {
        match self.cluster.peer_call(self.node_id(), node, work).await {
            Ok(attempt) => attempt,
            Err(NoResponse::Refused) => Err(AttemptError::NoEffect),
            Err(NoResponse::Broken) => Err(AttemptError::Unknown),
        }
    }
}

/// An unknown outcome from the local writer can only be resolved with a key. Without one, it is reported to
/// the client.
fn local_outcome(attempt_error: AttemptError<ClientOutcome>, has_key: bool) -> AttemptError<ClientOutcome> {
    if attempt_error == AttemptError::Unknown && !has_key {
        AttemptError::Final(ClientOutcome::Unknown)
    } else {
        attempt_error
    }
}

impl Leader for ForwardMember {
    type Failure = ClientOutcome;

    fn replica(&self) -> &ReplicaState {
        &self.running.replica
    }

    fn keys(&self) -> &Arc<KeyAllocator> {
        &self.running.key_allocator
    }

    fn leader(&self) -> Option<MemberId> {
        self.running.member.current_leader()
    }

    async fn leader_change(&self) {
        sleep(RETRY_DELAY).await;
    }

    async fn resolve(&self, key: ForwardKey) -> Option<Resolution> {
        self.cluster.world.count("keys resolved");
        let resolved = match self.leader() {
            None => None,
            Some(node) if node == self.node_id() => submit::resolve_locally(&self.running.writer, key).await,
            Some(node) => {
                let resolving =
                    move |remote: Running| async move { submit::resolve_locally(&remote.writer, key).await };
                self.cluster.peer_call(self.node_id(), node, resolving).await.ok().flatten()
            }
        };
        match self.cluster.setup.defect {
            Some(Defect::ResolvedTooEarly) => resolved.or(Some(Resolution::NotApplied)),
            _ => resolved,
        }
    }
}

/// A transaction of several statements. The leader runs them together with COMMIT.
struct Payment {
    member: ForwardMember,
    steps: Vec<Arc<Statement>>,
    /// Whether the client rolls back instead of committing.
    rollback: bool,
}

impl Leader for Payment {
    type Failure = ClientOutcome;

    fn replica(&self) -> &ReplicaState {
        self.member.replica()
    }

    fn keys(&self) -> &Arc<KeyAllocator> {
        self.member.keys()
    }

    fn leader(&self) -> Option<MemberId> {
        self.member.leader()
    }

    async fn leader_change(&self) {
        self.member.leader_change().await;
    }

    async fn resolve(&self, key: ForwardKey) -> Option<Resolution> {
        self.member.resolve(key).await
    }
}

impl submit::Transaction for Payment {
    async fn commit(&mut self, metadata: ForwardMetadata) -> Result<LogIndex, AttemptError<ClientOutcome>> {
        let (steps, rollback) = (self.steps.clone(), self.rollback);
        let done = match self.leader() {
            None => Err(AttemptError::NoEffect),
            Some(node) if node == self.member.node_id() => {
                let done = run_transaction(self.member.running.clone(), steps, rollback, None).await;
                done.map_err(|attempt_error| local_outcome(attempt_error, false))
            }
            Some(node) => {
                self.member
                    .peer_call(node, move |remote| {
                        run_transaction(remote, steps, rollback, Some(metadata.key))
                    })
                    .await
            }
        };
        done.map(|done| done.index)
    }

    /// Does nothing but wait, because the statements run again together with the next COMMIT.
    async fn replay(&mut self) -> Result<(), AttemptError<ClientOutcome>> {
        self.leader_change().await;
        Ok(())
    }
}
