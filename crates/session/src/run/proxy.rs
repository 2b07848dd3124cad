//! Relays a transaction that another member must run, and that drivers cannot route there themselves:
//!
//! - Its USE names a database that only other members serve.
//! - It begins with a read of graph projections, which only the leader has (decision 0810).

use std::sync::Arc;

use futures_util::FutureExt;
use samyama_api::{Failure, PullReply, RecordSink};
use samyama_exec::PlanKind;

use super::ClientSession;
use super::composite::location::Remote;
use super::pull::with_deadline;
use super::statement::{Pending, ResultState};
use super::transaction::{ExplicitTransaction, Mode};
use crate::admit::databases::explain_if_closed;
use crate::admit::{Admitted, Execution};
use crate::failures;

impl ExplicitTransaction {
    /// Fails if a statement is for another database than the earlier ones, and either of them is remote.
    pub(super) fn check_remote(&self, admitted: &Admitted) -> Result<(), Failure> {
        let current = if let Mode::Proxied(record, _) = &self.mode { record.as_ref() } else { None };
        if self.is_unused()
            || current.map(|record| record.group) == admitted.remote.as_ref().map(|record| record.group)
        {
            return Ok(());
        }
        let [current, requested] = [current, admitted.remote.as_ref()]
            .map(|record| record.map_or(&self.settings.database.name, |record| &record.desired.name));
        Err(failures::database_mismatch(current, requested))
    }
}

impl ClientSession {
    /// Starts a statement on another member. Returns None if this node runs it.
    pub(super) async fn start_proxied(&mut self, pending: &Pending) -> Result<Option<ResultState>, Failure> {
        let admitted @ Admitted { prepared, .. } = &pending.admitted;
        let proxied = |qid, auto_commit| ResultState::Proxied {
            qid,
            auto_commit,
            settings: Arc::clone(&admitted.settings),
        };
        if let Some(Mode::Proxied(_, remote)) = self.open.as_mut().map(|open| &mut open.mode) {
            let qid = remote.run_admitted(admitted).inspect_err(|_| self.open = None)?;
            return Ok(Some(proxied(qid, None)));
        }
        let Some(mut remote) = self.choose_remote(admitted).await? else { return Ok(None) };
        let Some(mut open) = self.open.take() else {
            let mut options = pending.options.clone().unwrap_or_default();
            options.read_only |= prepared.plan.kind() == PlanKind::Read && !prepared.plan.is_batched();
            self.client.interrupt.guard(remote.connect(&options, true)).await??;
            return Ok(Some(proxied(remote.run_admitted(admitted)?, Some(remote))));
        };
        self.client.interrupt.guard(remote.connect(&open.options, false)).await??;
        let qid = remote.run_admitted(admitted)?;
        open.mode = Mode::Proxied(admitted.remote.clone(), remote);
        self.open = Some(open);
        Ok(Some(proxied(qid, None)))
    }

    /// Returns whether [`Self::start_proxied`] may start a statement. It does not wait.
    pub(super) fn may_proxy(&self, admitted: &Admitted) -> bool {
        match (admitted.execution(), self.open.as_ref().map(|open| &open.mode)) {
            (Execution::Proxied, _) | (Execution::Read, Some(Mode::Proxied(..))) => true,
            (Execution::Read, None | Some(Mode::Reading(None))) => {
                admitted.prepared.plan.uses_projections()
                    && !admitted.settings.is_subquery
                    // The forwarding member finds the leader itself, which prevents forwarding loops.
                    && self.client.info.forwarded_by.is_none()
            }
            _ => false,
        }
    }

    async fn choose_remote(&self, admitted: &Admitted) -> Result<Option<Box<Remote>>, Failure> {
        let (node_context, database) = (&self.client.node_context, &admitted.settings.database);
        let (client, memory) = (self.client.databases.client.clone(), Arc::clone(&database.memory));
        if let Some(record) = &admitted.remote {
            return Ok(Some(Box::new(Remote::new(node_context, record, client, memory))));
        }
        let local_id = node_context.settings.node;
        if database.raft.current_leader() != Some(local_id) {
            // If the known leader has failed, this waits for the election.
            let confirmed = self.client.interrupt.guard(database.read_index()).await?;
            confirmed.map_err(|_| explain_if_closed(node_context, database, failures::no_leader()))?;
        }
        let leader = database.raft.current_leader().filter(|leader| *leader != local_id);
        Ok(leader.map(|leader| Box::new(Remote::on_leader(database, leader, client, memory))))
    }

    pub(super) async fn pull_proxied<R: RecordSink>(
        &mut self,
        result: i64,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let (qid, settings, remote) =
            match (self.results.get_mut(&result), self.open.as_mut().map(|open| &mut open.mode)) {
                (Some(ResultState::Proxied { qid, settings, auto_commit: Some(remote) }), _)
                | (Some(ResultState::Proxied { qid, settings, .. }), Some(Mode::Proxied(_, remote))) => {
                    (*qid, settings, remote)
                }
                _ => return Err(failures::invalid("The transaction has ended.")),
            };
        // The other member began later. A timeout here must not hide the outcome of a write.
        let deadline = settings.deadline.filter(|_| !remote.commits_on_pull());
        let pulling = with_deadline(deadline, remote.pull(qid, n, discard, records).map(Ok));
        let pulled = self.client.interrupt.guard(Box::pin(pulling)).await;
        let pulled =
            pulled.map(|pulled| pulled.unwrap_or_else(|_| Err(failures::timed_out(settings.client_timeout))));
        // After a failure, only the other member knows what was committed, and the failure says so.
        if remote.commits_on_pull() && !matches!(pulled, Ok(Err(_))) {
            self.is_committed |= self.open.is_none() && pulled.is_ok();
            self.record_procedure_commits();
        }
        pulled.map_err(|_| self.interrupted())?
    }
}
