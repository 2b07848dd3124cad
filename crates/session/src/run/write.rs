//! Runs auto-commit writes on the local writer, or forwards them to the leader. `samyama_replica::submit`
//! decides what happens when the leader is lost.

use samyama_api::Failure;
use samyama_exec::Counters;
use samyama_raft::MemberId;
use samyama_replica::keys::AppliedTransaction;
use samyama_replica::submit::{self, AttemptError, Completion, SubmitError, interpret};
use samyama_replica::writer::{JobResponse, Rejection, Reply};

use super::ClientSession;
use super::forwarded::Forwarded;
use super::leader::{LeaderLocator, WriteTarget};
use super::statement::{Pending, ResultState, Running};
use super::timeline::with_timeline;
use crate::admit::databases::explain_if_closed;
use crate::failures::{self, from_exec_error, from_read_error};
use crate::forward::ForwardConnection;

/// Where a write runs.
enum Started {
    Local(Box<Running>),
    /// The request is sent with the first PULL.
    Remote(Box<ForwardConnection>),
}

impl ClientSession {
    /// Runs an auto-commit write, retrying across leader changes.
    pub(super) async fn write(&mut self, mut pending: Pending) -> Result<ResultState, Failure> {
        loop {
            let attempted_leader = pending.admitted.settings.database.raft.current_leader();
            match self.attempt(&mut pending).await {
                Ok(Started::Local(running)) => return Ok(ResultState::Running(running)),
                Ok(Started::Remote(forward)) => {
                    return Ok(ResultState::Forwarded(Box::new(Forwarded::new(*forward, pending))));
                }
                Err(attempt_error) => {
                    self.prepare_retry(&mut pending, attempted_leader, attempt_error).await?
                }
            }
        }
    }

    /// Handles a failed attempt. Returns `Ok` to retry, or the failure to report.
    pub(super) async fn prepare_retry(
        &self,
        pending: &mut Pending,
        attempted_leader: Option<MemberId>,
        attempt_error: AttemptError<Failure>,
    ) -> Result<(), Failure> {
        let locator = LeaderLocator { session: self, database: &pending.admitted.settings.database };
        // Boxed so that this rare path does not enlarge every write's future.
        let decision = Box::pin(submit::prepare_retry(
            &locator,
            &mut pending.submission,
            attempted_leader,
            attempt_error,
        ))
        .await;
        let decision = decision.map_err(|submit_error| match submit_error {
            SubmitError::Failed(failure) => failure,
            SubmitError::NoEffect => failures::no_leader(),
            SubmitError::Unknown if pending.seen.count > 0 => failures::rows_lost(pending.seen.count),
            SubmitError::Unknown => failures::unknown(),
        });
        decision.map_err(|failure| explain_if_closed(&self.client.node_context, locator.database, failure))
    }

    /// Attempts the write once on the current leader.
    async fn attempt(&mut self, pending: &mut Pending) -> Result<Started, AttemptError<Failure>> {
        if let Some(submitted) = pending.submitted.take() {
            let reply = submitted.await.unwrap_or(Reply::Rejected(Rejection::Unknown));
            // If it was rejected because of its predecessor, retry it like any other write.
            if !matches!(reply, Reply::Rejected(Rejection::Skipped)) {
                return self.handle_reply(pending, reply).await;
            }
        }
        match self.route_write(&mut pending.admitted).await? {
            WriteTarget::Remote(node) => self.forward_write(node, pending).await,
            WriteTarget::Local => {
                let reply = self.submit(pending).await;
                self.handle_reply(pending, reply).await
            }
        }
    }

    async fn handle_reply(&self, pending: &Pending, reply: Reply) -> Result<Started, AttemptError<Failure>> {
        let mut running = match interpret(reply, pending.admitted.settings.client_timeout) {
            Ok(Completion::Executed(response)) => self.confirm_response(pending, *response).await?,
            Ok(Completion::Duplicate(applied)) => self.replay_stored(pending, &applied)?,
            // Only the forwarding member can allocate another key.
            Err(error @ AttemptError::StaleKey) if pending.admitted.settings.forward.is_some() => {
                return Err(AttemptError::Final(error.into_failure()));
            }
            // Without a key, a retry could apply the write twice.
            Err(AttemptError::Unknown) if pending.submission.retry_metadata().is_none() => {
                return Err(AttemptError::Final(self.pipeline.extend_to_submitted(failures::unknown())));
            }
            Err(error) => return Err(error),
        };
        // Do not resend rows that the client received from a previous leader.
        if pending.seen.count > 0
            && !running.rows.skip(pending.seen, self.dialect(), running.settings.database.memory.for_output())
        {
            return Err(AttemptError::Final(failures::rows_lost(pending.seen.count)));
        }
        Ok(Started::Local(Box::new(running)))
    }

    /// Sends the write to another member. The response arrives with the first PULL.
    async fn forward_write(
        &self,
        node: MemberId,
        pending: &mut Pending,
    ) -> Result<Started, AttemptError<Failure>> {
        let database = &pending.admitted.settings.database;
        let opened = Box::pin(self.open_forward(node, database)).await;
        let mut forward = opened.map_err(|error| Self::connect_error(node, error))?;
        let mut options = pending.options.clone().unwrap_or_default();
        options.forward = pending.submission.forward_metadata(&database.forward_keys).to_value();
        let sent = forward.run(&pending.admitted.query, &pending.admitted.parameters, Some(&options));
        sent.map_err(|error| AttemptError::Failed(error.into_failure(node)))?;
        Ok(Started::Remote(Box::new(forward)))
    }

    /// Builds the result of a local write after confirming that this node was the leader when it ran.
    async fn confirm_response(
        &self,
        pending: &Pending,
        response: JobResponse,
    ) -> Result<Running, AttemptError<Failure>> {
        let database = &pending.admitted.settings.database;
        let index = match (database.confirm(&response).await, self.pipeline.submitted()) {
            (Ok(Some(index)), _) => index,
            (Ok(None), 0) => return Err(AttemptError::NoEffect),
            (Err(error), 0) => return Err(from_read_error(&error).into()),
            // Later statements may have committed, so this one must not run again after them.
            _ => return Err(self.pipeline.extend_to_submitted(failures::unknown()).into()),
        };
        let JobResponse { outcome, leader, is_leader_confirmed, .. } = response;
        let mut result = outcome.map_err(|error| {
            AttemptError::Failed(from_exec_error(&error, pending.admitted.settings.client_timeout))
        })?;
        // A statement that has changed nothing has no log entry.
        if result.profile.is_some() && is_leader_confirmed && result.counters != Counters::default() {
            let trace = database.raft.trace(index);
            result.profile = match (result.profile, &trace) {
                (Some(profile), Some(trace)) => Some(with_timeline(profile, trace)),
                (profile, _) => profile,
            };
        }
        Ok(pending.finish_write(result, index, leader))
    }

    /// Replays the stored result of a statement that already ran under the same key.
    fn replay_stored(&self, pending: &Pending, applied: &AppliedTransaction) -> Result<Running, Failure> {
        let mut stored_results = super::duplicate::decode_results(applied)?;
        let digest = super::statement::digest(&pending.admitted);
        let client_key = pending.admitted.settings.client_key.as_deref();
        let is_same =
            stored_results.len() == 1 && client_key.is_none_or(|_| stored_results[0].digest == digest);
        match stored_results.pop() {
            Some(stored) if is_same => Ok(pending.replay(stored, applied.index)),
            _ => Err(failures::key_reused(client_key.unwrap_or_default())),
        }
    }
}
