//! Simulates a member that takes a write from a client and forwards it to the leader.
//!
//! The policy of the server, `samyama_replica::submit`, decides what happens when a leader is lost.
//! This file only connects it with the simulated network.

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
use crate::platform::runtime::sleep;
use crate::sessions::{Attempt, ClientReply, Done, pay_here, write_here};
use crate::setup::Defect;

/// How long a member waits for another leader to be known before it asks again.
const PAUSE: Duration = Duration::from_millis(25);

/// An auto-commit write that can be sent again.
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
        let takes_key = metadata.is_some_and(|metadata| metadata.is_retry) || keys.client.is_some();
        keyed_statement(&self.plan, &self.parameters, keys, takes_key).0
    }
}

/// Forwards a client's write to the leader.
pub async fn write_anywhere(cluster: Arc<Cluster>, running: Running, write: Write) -> ClientReply {
    let member = ForwardMember { cluster, running };
    let mut submission = Submission::once(None);
    loop {
        let asked = member.leader();
        let attempt_error = match member.attempt(&mut submission, &write).await {
            Ok(done) => return Ok(done),
            Err(attempt_error) => attempt_error,
        };
        member.cluster.world.note(|| {
            format!("node {}: {:?} at {asked:?} of {:?}", member.own(), attempt_error, write.parameters)
        });
        if attempt_error == AttemptError::Unknown {
            member.cluster.world.count("forwarded writes without a response");
        }
        let attempt_error = match member.cluster.setup.defect {
            Some(Defect::UnknownIsNotDone) if attempt_error == AttemptError::Unknown => AttemptError::NotDone,
            _ => attempt_error,
        };
        submit::prepare_retry(&member, &mut submission, asked, attempt_error).await?;
        if member.cluster.setup.defect == Some(Defect::AnotherKeyEachTime) {
            submission = Submission::once(None);
        }
    }
}

/// Forwards a client's transaction to the leader.
pub async fn pay_anywhere(
    cluster: Arc<Cluster>,
    running: Running,
    steps: Vec<Arc<Statement>>,
    rolls_back: bool,
) -> ClientReply {
    let mut payment = Payment { member: ForwardMember { cluster, running }, steps, rolls_back };
    submit::commit(&mut payment).await.map(|index| Done { rows: Vec::new(), index })
}

/// A member that handles the request of a client.
struct ForwardMember {
    cluster: Arc<Cluster>,
    running: Running,
}

impl ForwardMember {
    fn own(&self) -> MemberId {
        self.running.process.node
    }

    /// Makes one attempt to run the write on the current leader.
    async fn attempt(&self, submission: &mut Submission, write: &Write) -> Attempt {
        match self.leader() {
            None => Err(AttemptError::NotDone),
            Some(node) if node == self.own() => {
                let metadata = submission.retry_metadata();
                let done = write_here(self.running.clone(), write.statement(metadata)).await;
                done.map_err(|attempt_error| local_outcome(attempt_error, metadata.is_some()))
            }
            Some(node) => {
                let metadata = submission.forward_metadata(self.keys());
                let what = if metadata.is_retry { "forwarded writes sent again" } else { "forwarded writes" };
                self.cluster.world.count(what);
                let statement = write.statement(Some(metadata));
                self.ask(node, move |there| write_here(there, statement)).await
            }
        }
    }

    /// Sends a request to another member over a connection that may break.
    async fn ask<F>(&self, node: MemberId, work: impl FnOnce(Running) -> F + Send + 'static) -> Attempt
    where
        F: Future<Output = Attempt> + Send + 'static,
    {
        match self.cluster.ask(self.own(), node, work).await {
            Ok(attempt) => attempt,
            Err(NoResponse::Refused) => Err(AttemptError::NotDone),
            Err(NoResponse::Broken) => Err(AttemptError::Unknown),
        }
    }
}

/// If this member's own writer does not know the outcome, it can only be found out with a key. Without one, the
/// client gets an unknown outcome.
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
        &self.running.ring
    }

    fn leader(&self) -> Option<MemberId> {
        self.running.member.current_leader()
    }

    async fn leader_change(&self) {
        sleep(PAUSE).await;
    }

    async fn resolve(&self, key: ForwardKey) -> Option<Resolution> {
        self.cluster.world.count("keys resolved");
        let resolved = match self.leader() {
            None => None,
            Some(node) if node == self.own() => submit::resolve_locally(&self.running.writer, key).await,
            Some(node) => {
                let resolving =
                    move |there: Running| async move { submit::resolve_locally(&there.writer, key).await };
                self.cluster.ask(self.own(), node, resolving).await.ok().flatten()
            }
        };
        match self.cluster.setup.defect {
            Some(Defect::ResolvedTooEarly) => resolved.or(Some(Resolution::Never)),
            _ => resolved,
        }
    }
}

/// A transaction of several statements. The leader runs them together with COMMIT.
struct Payment {
    member: ForwardMember,
    steps: Vec<Arc<Statement>>,
    /// Whether the client rolls back instead of committing.
    rolls_back: bool,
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
        let (steps, rolls_back) = (self.steps.clone(), self.rolls_back);
        let done = match self.leader() {
            None => Err(AttemptError::NotDone),
            Some(node) if node == self.member.own() => {
                let done = pay_here(self.member.running.clone(), steps, rolls_back, None).await;
                done.map_err(|attempt_error| local_outcome(attempt_error, false))
            }
            Some(node) => {
                self.member
                    .ask(node, move |there| pay_here(there, steps, rolls_back, Some(metadata.key)))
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
