//! Statements that take too long for the writer. They run on a thread of the pool, on a draft of their own, and
//! come back with their result.

use std::sync::Arc;

use samyama_graph::Effect;

use super::core::Core;
use super::epoch::{PendingActions, PoolRun, Start, Waiter, keyed, outdated};
use super::head::HeadError;
use super::job::{Job, JobKind, Refusal, Transaction, refuse};
use super::keys::KeyStatus;
use crate::engine::{Failed, Statement, WriteResult};
use crate::limits::{POOL_CONFLICTS_MAX, POOL_ONLY_CONFLICTS_MAX};

impl Core {
    /// Hands a statement over to run on the pool, on a draft of its own.
    pub(super) fn move_to_pool(
        &mut self,
        job: Job,
        statement: Arc<Statement>,
        mut transaction: Box<Transaction>,
        todo: &mut PendingActions,
    ) {
        let Some(open) = &mut self.open else { return self.restore(job, transaction) };
        // The draft has changes of the run on the writer, and the head may have changed as well. So the draft
        // is built again.
        transaction.needs_rebuild = true;
        if let Err(refusal) = open.rebase(&mut transaction) {
            self.end(transaction.id);
            return refuse(job, refusal);
        }
        let start = Start::now(&open.head, job.used);
        transaction.draft.reserve_ids(start.node, start.relationship);
        open.head.reserve(start.node_end, start.relationship_end);
        todo.pool.push(PoolRun { job, statement, transaction, start });
    }

    /// Handles the result of a statement that has run on the pool. If what it has read or used has changed
    /// meanwhile, it runs again: on the pool, or on the writer after `POOL_CONFLICTS_MAX` conflicts.
    pub fn pool_done(
        &mut self,
        mut run: PoolRun,
        result: Result<WriteResult, Failed>,
        todo: &mut PendingActions,
    ) {
        let Some(open) = &self.open else { return self.restore(run.job, run.transaction) };
        if open.generation != run.transaction.generation {
            return self.restore(run.job, run.transaction);
        }
        let draft = &run.transaction.draft;
        run.job.used = (
            draft.next_node_id().0 - run.start.node.0,
            draft.next_relationship_id().0 - run.start.relationship.0,
        );
        // A statement that is back on the pool after so many conflicts cannot run on the writer. If its transaction has changed
        // nothing, its result is still right: it is that of the head on which it began, which was after its request.
        let is_pool_only = run.job.conflicts >= POOL_CONFLICTS_MAX;
        let only_reads = |result: &WriteResult| {
            is_pool_only && result.effects.is_empty() && run.transaction.effects.is_empty()
        };
        if result
            .as_ref()
            .is_ok_and(|result| !only_reads(result) && open.stale(&run.transaction, &run.start, result))
        {
            run.job.conflicts += 1;
            if run.job.conflicts >= POOL_ONLY_CONFLICTS_MAX {
                self.end(run.transaction.id);
                return refuse(run.job, outdated());
            }
            if matches!(run.job.kind, JobKind::Write { .. }) {
                self.end(run.transaction.id);
                if run.job.conflicts >= POOL_CONFLICTS_MAX {
                    self.write(run.job, todo);
                    return;
                }
                let transaction = self.new_transaction(None);
                return self.move_to_pool(run.job, run.statement, transaction, todo);
            }
            if run.job.conflicts >= POOL_CONFLICTS_MAX {
                run.transaction.needs_rebuild = true;
                return self.restore_and_run(run.job, run.transaction, todo);
            }
            return self.move_to_pool(run.job, run.statement, run.transaction, todo);
        }
        self.finish(run.job, run.transaction, run.start, result.map_err(|failed| failed.error), todo);
    }

    /// Commits an auto-commit write that has run on the pool.
    pub(super) fn commit_pooled(
        &mut self,
        mut job: Job,
        transaction: Box<Transaction>,
        result: WriteResult,
        todo: &mut PendingActions,
    ) {
        let id = transaction.id;
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let statement = job.statement().cloned();
        let keys = statement.as_ref().map(|statement| statement.keys.clone()).unwrap_or_default();
        if !matches!(open.keys.status(&keys, &self.replica), KeyStatus::New) {
            // Another transaction has taken its key meanwhile. The job runs again and gets the answer of that
            // one.
            self.end(id);
            return self.requeue(job);
        }
        if transaction.effects.is_empty() && statement.as_ref().is_none_or(|s| !s.takes_key) {
            open.answer(Waiter::new(job, Ok(result)));
            return self.end(id);
        }
        if self.replica.is_read_only() {
            refuse(job, Refusal::ReadOnly);
            return self.end(id);
        }
        let effects: Arc<[Effect]> = transaction.effects.into();
        let keyed = statement.and_then(|statement| keyed(&open.keys, &statement, &result, &*self.host));
        let applied =
            open.head.adopt(transaction.draft, Arc::clone(&effects), keyed.as_ref(), &transaction.origin);
        match applied {
            Ok(number) => {
                open.committed(job, result, number, &effects, keyed);
                self.end(id);
            }
            Err(error @ HeadError::TooLarge(_)) => {
                refuse(job, Refusal::from_head(&error));
                self.end(id);
            }
            Err(HeadError::Apply(_)) => {
                job.conflicts = POOL_CONFLICTS_MAX;
                self.end(id);
                self.write(job, todo);
            }
        }
    }
}
