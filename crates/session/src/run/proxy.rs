//! Relays a transaction whose USE names a database that only other members serve. Drivers route by the session's
//! database, so they cannot send it there themselves.

use std::sync::Arc;

use samyama_api::{Failure, PullReply, RecordSink, TransactionOptions};
use samyama_exec::PlanKind;
use samyama_replica::catalog::DatabaseRecord;

use super::ClientSession;
use super::composite::location::Remote;
use super::statement::{Pending, ResultState};
use super::transaction::{ExplicitTransaction, Mode};
use crate::admit::Admitted;
use crate::failures;

impl ExplicitTransaction {
    /// Fails if a statement is for another database than the earlier ones, and either of them is remote.
    pub(super) fn check_remote(&self, admitted: &Admitted) -> Result<(), Failure> {
        let current = if let Mode::Proxied(record, _) = &self.mode { Some(record) } else { None };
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
    pub(super) async fn start_proxied(&mut self, pending: &Pending) -> Result<ResultState, Failure> {
        let admitted @ Admitted { query, parameters, remote: Some(record), .. } = &pending.admitted else {
            return Err(failures::invalid("The statement has no remote database; this is a bug."));
        };
        let Some(mut open) = self.open.take() else {
            let (mut options, plan) = (pending.options.clone().unwrap_or_default(), &admitted.prepared.plan);
            options.read_only |= plan.kind() == PlanKind::Read && !plan.is_batched();
            let mut remote = self.connect_remote(record, admitted, &options, true).await?;
            return Ok(ResultState::Proxied {
                qid: remote.run(query, parameters)?,
                auto_commit: Some(remote),
            });
        };
        let mut remote = match open.mode {
            Mode::Proxied(_, remote) => remote,
            _ => self.connect_remote(record, admitted, &open.options, false).await?,
        };
        let qid = remote.run(query, parameters)?;
        open.mode = Mode::Proxied(Arc::clone(record), remote);
        self.open = Some(open);
        Ok(ResultState::Proxied { qid, auto_commit: None })
    }

    async fn connect_remote(
        &self,
        record: &DatabaseRecord,
        admitted: &Admitted,
        options: &TransactionOptions,
        is_auto_commit: bool,
    ) -> Result<Box<Remote>, Failure> {
        let (client, memory) = (&self.client, Arc::clone(&admitted.settings.database.memory));
        let mut remote =
            Box::new(Remote::new(&client.node_context, record, client.databases.client.clone(), memory));
        client.interrupt.guard(Box::pin(remote.connect(options, is_auto_commit))).await??;
        Ok(remote)
    }

    pub(super) async fn pull_proxied<R: RecordSink>(
        &mut self,
        result: i64,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let (qid, remote) =
            match (self.results.get_mut(&result), self.open.as_mut().map(|open| &mut open.mode)) {
                (Some(ResultState::Proxied { qid, auto_commit: Some(remote) }), _)
                | (Some(ResultState::Proxied { qid, .. }), Some(Mode::Proxied(_, remote))) => (*qid, remote),
                _ => return Err(failures::invalid("The transaction has ended.")),
            };
        let pulled = self.client.interrupt.guard(Box::pin(remote.pull(qid, n, discard, records))).await;
        self.is_committed |= remote.commits_on_pull() && matches!(pulled, Ok(Ok(_)));
        pulled.map_err(|_| self.interrupted())?
    }
}
