//! A minimal session without Bolt, which submits statements to the writer and returns their results. Like a
//! real session, it first confirms that this node was the leader when the result was computed.

use std::sync::Arc;
use std::time::Duration;

use samyama_exec::Batch;
use samyama_graph::Value;
use samyama_raft::LogIndex;
use samyama_replica::engine::{RunOn, Statement, run_read};
use samyama_replica::keys::{AppliedTransaction, ForwardKey};
use samyama_replica::submit::{AttemptError, Completion, SubmitError, interpret};
use samyama_replica::writer::{HeldTransaction, JobKind};

use crate::cluster::Running;
use crate::history::ClientOutcome;
use crate::platform::time::sleep;

pub const READ_TIMEOUT: Duration = Duration::from_secs(2);

pub type Rows = Vec<Vec<Value>>;

/// The response to a client.
pub struct Done {
    pub rows: Rows,
    pub index: LogIndex,
}

/// The outcome of one attempt on one node.
pub type Attempt = Result<Done, AttemptError<ClientOutcome>>;

/// The final response to a client.
pub type ClientReply = Result<Done, SubmitError<ClientOutcome>>;

fn check_leader(running: &Running) -> Result<(), AttemptError<ClientOutcome>> {
    if running.member.current_leader() == Some(running.process.node) {
        Ok(())
    } else {
        Err(AttemptError::NoEffect)
    }
}

/// Runs an auto-commit write in the writer of this node, as a session does.
pub async fn run_write(running: Running, statement: Arc<Statement>) -> Attempt {
    check_leader(&running)?;
    match run_job(&running, JobKind::Write { statement }).await? {
        Completion::Duplicate(applied) => replay_result(&running, &applied),
        Completion::Executed(response) => {
            let mut index = response.index;
            if !response.is_leader_confirmed {
                // Nothing was written. The result or the error is valid if this node still leads.
                match running.read_indexes.read_index(READ_TIMEOUT).await {
                    Ok(read_index) if running.replica.is_led_by(response.leader) => index = read_index,
                    Ok(_) => return Err(AttemptError::NoEffect),
                    Err(_) => return Err(AttemptError::Failed(ClientOutcome::Aborted)),
                }
            }
            match response.outcome {
                Ok(result) => Ok(Done { rows: result.rows.iter().flat_map(Batch::to_rows).collect(), index }),
                Err(_) => Err(AttemptError::Failed(ClientOutcome::Aborted)),
            }
        }
    }
}

async fn run_job(running: &Running, job: JobKind) -> Result<Completion, AttemptError<ClientOutcome>> {
    interpret(running.writer.run(job).await, false).map_err(|error| match error {
        AttemptError::NoEffect => AttemptError::NoEffect,
        AttemptError::Unknown => AttemptError::Unknown,
        AttemptError::StaleKey => AttemptError::StaleKey,
        AttemptError::Failed(_) | AttemptError::Final(_) => AttemptError::Failed(ClientOutcome::Aborted),
    })
}

/// Replays the stored result of an earlier write with the same key.
fn replay_result(running: &Running, applied: &AppliedTransaction) -> Attempt {
    let world = &running.process.world;
    if applied.is_abandoned {
        return Err(AttemptError::Failed(ClientOutcome::Aborted));
    }
    world.count("stored results replayed");
    let Some(stored) = samyama_replica::stored_results::read(&applied.stored_results)
        .and_then(|mut stored_results| stored_results.pop())
    else {
        world.report_violation("could not decode the result stored under a key");
        return Err(AttemptError::Failed(ClientOutcome::Aborted));
    };
    let rows = stored.rows.iter().flat_map(Batch::to_rows).collect();
    Ok(Done { rows, index: applied.index })
}

/// Runs an explicit transaction in the writer of this node, as a session does. With `rollback` it is rolled
/// back.
pub async fn run_transaction(
    running: Running,
    steps: Vec<Arc<Statement>>,
    rollback: bool,
    forward: Option<ForwardKey>,
) -> Attempt {
    check_leader(&running)?;
    let world = Arc::clone(&running.process.world);
    let mut held = HeldTransaction::new(None, running.writer.clone());
    for (number, statement) in steps.into_iter().enumerate() {
        match run_job(&running, JobKind::Run { statement, transaction: held.take() }).await {
            Ok(Completion::Executed(response)) if response.outcome.is_ok() => {
                held = HeldTransaction::new(response.transaction, running.writer.clone());
            }
            Err(AttemptError::NoEffect) if number == 0 => return Err(AttemptError::NoEffect),
            _ => return Err(AttemptError::Failed(ClientOutcome::Aborted)),
        }
        sleep(world.delay(Duration::from_millis(3))).await;
    }
    let Some(transaction) = held.take() else {
        world.report_violation("a statement of a transaction succeeded and the transaction is gone");
        return Err(AttemptError::Failed(ClientOutcome::Aborted));
    };
    if rollback {
        drop(HeldTransaction::new(Some(transaction), running.writer.clone()));
        return Err(AttemptError::Failed(ClientOutcome::Aborted));
    }
    match run_job(&running, JobKind::Commit { transaction, forward }).await? {
        Completion::Executed(response) => Ok(Done { rows: Vec::new(), index: response.index }),
        Completion::Duplicate(applied) => replay_result(&running, &applied),
    }
}

/// Runs a linearizable read on this node, as a session does. With `may_lease` it relies on the lease of the
/// leader, if there is one. Returns None if the read times out.
pub async fn linearizable_read(
    running: Running,
    statement: Arc<Statement>,
    may_lease: bool,
) -> Option<(Rows, LogIndex)> {
    let leased = if may_lease { running.member.lease_read_index() } else { None };
    let read_index = match leased {
        Some(read_index) => {
            running.process.world.count("lease reads");
            read_index
        }
        None => running.read_indexes.read_index(READ_TIMEOUT).await.ok()?,
    };
    if !running.replica.wait_for(read_index, READ_TIMEOUT).await {
        return None;
    }
    let index = running.replica.published().index;
    Some((read_rows(&statement, &running)?, index))
}

/// Returns the rows of a read on the published view.
pub fn read_rows(statement: &Statement, running: &Running) -> Option<Rows> {
    let view = running.replica.published().view.clone();
    if view.is_schema_only() {
        // The node is loading a snapshot. A session would wait.
        return None;
    }
    let mut rows = Vec::new();
    let read = run_read(statement, &view, RunOn::Pool, |batch| {
        rows.extend(batch.to_rows());
        true
    });
    match read {
        Ok(_) => Some(rows),
        Err(error) => {
            running.process.world.report_violation(format!("a read failed: {error}"));
            None
        }
    }
}
