//! Starts pending statements, each in the way that its plan and its transaction require.

use std::sync::Arc;

use samyama_api::Failure;

use super::ClientSession;
use super::result::Rows;
use super::statement::{Pending, ResultState};
use crate::admit::Execution;
use crate::failures;
use crate::forward::Ending;

impl ClientSession {
    /// Starts all statements that are still pending, oldest first.
    pub(super) async fn start_pending(&mut self) -> Result<(), Failure> {
        let pending: Vec<i64> = self
            .results
            .iter()
            .filter(|(_, r)| matches!(r, ResultState::Pending(_)))
            .map(|(qid, _)| *qid)
            .collect();
        for qid in pending {
            if let Err(failure) = self.start(qid).await {
                return Err(self.undo_after(failure).await);
            }
        }
        Ok(())
    }

    /// Starts a statement, unless it already started.
    pub(super) async fn start(&mut self, qid: i64) -> Result<(), Failure> {
        if !matches!(self.results.get(&qid), Some(ResultState::Pending(_))) {
            return Ok(());
        }
        let Some(ResultState::Pending(pending)) = self.results.remove(&qid) else { return Ok(()) };
        let is_command = crate::admit::changes_system(&pending.admitted.prepared.plan)
            && pending.admitted.execution() != Execution::Explain;
        let command =
            if is_command { Some(Box::pin(self.begin_command(&pending.admitted)).await?) } else { None };
        if let Some(open) = &mut self.open {
            let has_open_results = self.results.iter().any(|(earlier, _)| *earlier < qid);
            open.check_independent_commits(&pending.admitted, has_open_results)?;
            if pending.admitted.execution() == Execution::InBatches {
                // It has only read, and its later statements must see what the procedure commits.
                Box::pin(open.end(&self.forwarder, Ending::Rollback)).await;
            }
        }
        let proxied = if self.may_proxy(&pending.admitted) {
            Box::pin(self.start_proxied(&pending)).await?
        } else {
            None
        };
        let mut state = match proxied {
            Some(state) => state,
            None => self.start_here(pending, is_command).await?,
        };
        if let Some(command) = command {
            Box::pin(self.finish_command(command, &mut state)).await?;
        }
        if let ResultState::Running(running) = &mut state {
            // A pipelined write ran before it became the current statement.
            self.client.registration.set_local(&running.settings.database.replica);
            let is_auto_commit = (self.open.is_none() || running.prepared.plan.is_batched()) && !running.read;
            // The last clauses of a batched statement still run, and may fail although no batch has changed anything.
            self.set_committed(
                is_auto_commit && (!running.prepared.plan.is_batched() || running.follows_batches()),
            );
            running.charge_rows(is_auto_commit)?;
        }
        self.results.insert(qid, state);
        Ok(())
    }

    /// Starts a statement on a database that this node serves. A write may still be forwarded.
    async fn start_here(&mut self, pending: Box<Pending>, is_command: bool) -> Result<ResultState, Failure> {
        match pending.admitted.execution() {
            Execution::Explain => {
                let database = &pending.admitted.settings.database;
                let published = database.published();
                let rows = Rows::buffered(Vec::new(), published.view.clone(), Arc::clone(&database.uuid));
                Ok(ResultState::Running(pending.into_running(rows, published.position())))
            }
            Execution::OnComposite => {
                // After a failure the transaction is dropped, with all its subtransactions.
                Box::pin(self.start_on_composite(pending)).await.inspect_err(|_| self.open = None)
            }
            Execution::Proxied => Err(failures::invalid("The database is not on this node; this is a bug.")),
            Execution::InBatches => Box::pin(self.write_in_batches(*pending)).await,
            _ if self.open.is_some() => Box::pin(self.start_in_transaction(pending)).await,
            Execution::Read => Ok(ResultState::Running(self.read(pending).await?)),
            Execution::Write | Execution::Command => {
                let written = Box::pin(self.write(*pending)).await;
                if is_command {
                    self.client.audit_changes(&written);
                }
                written
            }
        }
    }
}
