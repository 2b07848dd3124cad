//! Runs a procedure that commits its own transactions, such as `apoc.periodic.iterate`.

use std::sync::Arc;

use futures_util::future::Either;
use samyama_api::Failure;
use samyama_exec::{CompiledText, ExecError, InnerOutcome, InnerTransactions, Resources};
use samyama_graph::{Value, View};
use samyama_replica::engine::{Statement, WriteResult};
use samyama_replica::submit::AttemptError;
use tokio::sync::{mpsc, oneshot};

use super::{BatchOutcome, BatchProgress, part_deadline};
use crate::admit::client::ClientContext;
use crate::failures::from_exec_error;
use crate::run::ClientSession;
use crate::run::pull::with_deadline;
use crate::run::statement::Pending;
use crate::run::stream::{Stream, StreamItem};

struct CommitRequest {
    query: CompiledText,
    reply: oneshot::Sender<InnerOutcome>,
}

/// Passes a procedure's queries from its thread to its session.
struct CommitRequests(mpsc::UnboundedSender<CommitRequest>);

impl InnerTransactions for CommitRequests {
    fn commit(&self, query: CompiledText) -> Result<InnerOutcome, ExecError> {
        let (reply, outcome) = oneshot::channel();
        // A session that aborts the statement drops the request, and reports its own reason to the client.
        drop(self.0.send(CommitRequest { query, reply }));
        outcome.blocking_recv().map_err(|_| ExecError::cancelled())
    }
}

impl ClientSession {
    /// Runs a plan that calls a procedure as a read on the pool, and commits the queries that the procedure
    /// submits.
    pub(super) async fn run_committing_call(
        &self,
        pending: &Pending,
        call: Statement,
        view: View,
        progress: &mut BatchProgress,
    ) -> Result<(), AttemptError<Failure>> {
        let (settings, ClientContext { node_context, interrupt, .. }) =
            (&pending.admitted.settings, &self.client);
        let failed = |error| from_exec_error(&error, settings.client_timeout);
        let (sender, mut requests) = mpsc::unbounded_channel();
        let mut resources = Resources::clone(&settings.database.resources);
        resources.transactions = Some(Arc::new(CommitRequests(sender)));
        let call = Arc::new(Statement { deadline: None, resources: Arc::new(resources), ..call });
        let mut stream = interrupt
            .guard(Stream::start(node_context, &settings.database, call, view))
            .await?
            .map_err(failed)?;
        loop {
            let next = with_deadline(part_deadline(pending), async {
                tokio::select! {
                    Some(request) = requests.recv() => Ok(Either::Left(request)),
                    next = stream.next() => next.map(Either::Right),
                }
            });
            match interrupt.guard(next).await?.map_err(failed)? {
                Either::Left(CommitRequest { query, reply }) => {
                    let statement = Statement {
                        parameters: query.parameters,
                        ..self.part(pending, query.plan, None, progress)
                    };
                    let outcome = match self.commit_batch(pending, Arc::new(statement), progress).await? {
                        _ if interrupt.is_raised() => return Err(Failure::terminated().into()),
                        BatchOutcome::Committed(result, ..) => InnerOutcome::Committed {
                            first_column_sum: first_column_sum(&result),
                            counters: result.counters,
                        },
                        BatchOutcome::Failed(failure) => {
                            self.client.record_rejection(&failure);
                            InnerOutcome::RolledBack(failure.message)
                        }
                    };
                    // If the procedure has already stopped, its stream reports why.
                    drop(reply.send(outcome));
                }
                Either::Right(StreamItem::Rows(batch, _permit)) => {
                    self.append_rows(pending, batch.to_rows().collect(), progress)?
                }
                Either::Right(StreamItem::End(_)) => return Ok(()),
            }
        }
    }
}

fn first_column_sum(result: &WriteResult) -> Option<i64> {
    let mut rows = result.rows.iter().flat_map(|batch| (0..batch.rows).map(|row| batch.row(row)));
    rows.try_fold(0_i64, |sum, row| match row.first() {
        Some(Value::Integer(number)) => sum.checked_add(*number),
        _ => None,
    })
}
