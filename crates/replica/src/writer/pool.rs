//! Runs statements that are too slow for the writer on a pool thread, each with its own draft.

use std::sync::Arc;

use super::core::Core;
use super::epoch::{PendingActions, PoolRun};
use super::job::Job;
use super::transaction::Transaction;
use crate::engine::Statement;

impl Core {
    pub(super) fn move_to_pool(
        &mut self,
        mut job: Job,
        statement: Arc<Statement>,
        transaction: Box<Transaction>,
        actions: &mut PendingActions,
    ) {
        let Some(open) = &mut self.open else { return self.restore(job, transaction) };
        (job.attempts.is_long, job.attempts.blocked_since) = (true, None);
        actions.pool.push(PoolRun { job, statement, transaction, context: open.context.clone() });
    }
}
