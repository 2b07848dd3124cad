//! Runs the statements of one request in a session.

use std::pin::pin;
use std::sync::Arc;
use std::time::SystemTime;

use samyama_api::{Failure, PullReply, RecordSink, Session, TransactionOptions};
use samyama_base::panics::contained_future;
use samyama_graph::Value;
use samyama_session::shares::connections::ClientConnection;

use super::document::HttpOutcome;
use super::output::ResponseStream;
use super::request::{QueryRequest, RequestedStatement};
use super::transactions::TransactionHandle;
use crate::http::routes::TransactionStep;
use crate::limits::HTTP_TRANSACTION_IDLE_TIMEOUT;
use crate::statements::MeteredSession;

/// An authenticated session and its connection slot.
pub struct QuerySession {
    pub session: MeteredSession,
    pub connection: Arc<ClientConnection>,
}

/// One request and its response.
pub struct Exchange {
    pub step: TransactionStep,
    pub request: QueryRequest,
    /// None if the transaction begins and ends with this request.
    pub transaction: Option<TransactionHandle>,
    pub output: ResponseStream,
}

impl Exchange {
    /// Runs the request and sends the response. A disconnect or panic drops the session, which rolls back its
    /// transaction and aborts the response.
    pub async fn run(self, session: QuerySession) {
        let connection = Arc::clone(&session.connection);
        let handler = pin!(self.respond(session));
        connection.slot.unless_closed(contained_future(handler)).await;
    }

    async fn respond(mut self, mut session: QuerySession) {
        let (interrupt, closed) = (session.session.interrupter(), self.output.closed());
        let outcome = {
            let mut calls = pin!(self.call(&mut session.session));
            tokio::select! {
                outcome = &mut calls => outcome,
                () = closed => {
                    interrupt();
                    calls.await
                }
            }
        };
        // Park or remove the transaction before responding.
        let end = match (outcome, self.transaction.take()) {
            (Ok(None), Some(handle)) if !self.output.is_broken() => {
                let (id, expires) = (handle.id, SystemTime::now() + HTTP_TRANSACTION_IDLE_TIMEOUT);
                handle.park(session);
                HttpOutcome::StillOpen { id, expires }
            }
            (outcome, _handle) => {
                let outcome = outcome.map_err(|failure| session.session.transaction_failure(failure));
                session.session.reset().await;
                drop(session);
                outcome.map_or_else(HttpOutcome::Failed, |end| end.unwrap_or(HttpOutcome::RolledBack))
            }
        };
        self.output.finish(end).await;
    }

    /// Drives the session. Returns None if the transaction stays open.
    async fn call(&mut self, session: &mut MeteredSession) -> Result<Option<HttpOutcome>, Failure> {
        let QueryRequest { statements, options } = std::mem::take(&mut self.request);
        if let (TransactionStep::AutoCommit, [statement]) = (self.step, &statements[..]) {
            let bookmark = self.statement(session, statement, Some(options)).await?;
            return Ok(Some(HttpOutcome::Committed { bookmark }));
        }
        if self.step.begins() {
            session.begin(options).await?;
        }
        for statement in &statements {
            self.statement(session, statement, None).await?;
            self.output.flush_if_full().await.map_err(|_| Failure::terminated())?;
        }
        match self.step {
            TransactionStep::Begin | TransactionStep::Continue => Ok(None),
            TransactionStep::Rollback => session.rollback().await.map(|()| Some(HttpOutcome::RolledBack)),
            _ if self.output.is_broken() => Err(Failure::terminated()),
            TransactionStep::AutoCommit | TransactionStep::Commit => {
                let bookmark = Some(Value::String(session.commit(Value::Null).await?.bookmark));
                Ok(Some(HttpOutcome::Committed { bookmark }))
            }
        }
    }

    /// Runs a statement and writes its result. With `options`, it auto-commits and returns the bookmark.
    async fn statement(
        &mut self,
        session: &mut MeteredSession,
        statement: &RequestedStatement,
        options: Option<TransactionOptions>,
    ) -> Result<Option<Value>, Failure> {
        let reply =
            session.run(Arc::clone(&statement.query), Arc::clone(&statement.parameters), options).await?;
        self.output.document.begin_result(&reply, statement)?;
        loop {
            let pulled = session.pull(reply.qid, None, false, &mut self.output).await;
            if let Ok(PullReply::Done(summary)) = &pulled {
                self.output.document.end_result(Some(summary));
            }
            // An explicit transaction must fail here, before it is committed.
            if let Some(cause) = self.output.document.failure() {
                return Err(session.delivery_failure(cause.clone()));
            }
            if let PullReply::Done(summary) = pulled? {
                // Short reads never yield, so a long series would starve other connections on this thread.
                tokio::task::consume_budget().await;
                return Ok(summary.get("bookmark").cloned());
            }
        }
    }
}
