//! Recovers from a writer panic outside any statement by closing the writer and reopening it shortly
//! afterward.
//!
//! This is safe despite partially updated state:
//! - Each job has a single owner, so none runs twice. A job owned by the panicking code has already received
//!   its reply ([`ReplySender`](super::job::ReplySender)).
//! - The head, the locks, the history and the keys are dropped and rebuilt from the applied state.
//! - The outcomes of proposed entries depend only on the log.

use std::pin::pin;

use bytes::Bytes;
use samyama_base::panics::{PanicId, contained_future};

use super::epoch::{Waiter, retain_retryable};
use super::run::Writer;
use crate::entry::EntryHeader;
use crate::limits::WRITER_PANICS_MAX;

impl Writer {
    /// Runs the writer until the node stops, reopening it after a panic.
    pub(super) async fn run(mut self) {
        loop {
            let served = contained_future(pin!(self.serve())).await;
            let Err(id) = served else { return self.stop() };
            self.consecutive_panics += 1;
            // This panic is not caught. It stops the node so that another can take over.
            assert!(
                self.consecutive_panics <= WRITER_PANICS_MAX,
                "the writer panicked {WRITER_PANICS_MAX} times without a commit in between; the last panic is {id}"
            );
            self.reset_after_panic(id);
        }
    }

    /// Closes the writer but keeps its statements. Those in the pending entry are marked as possible causes
    /// of the panic.
    fn reset_after_panic(&mut self, id: PanicId) {
        tracing::warn!("reopening the writer after {id}: unproposed work will be retried");
        let sealed = retain_retryable(self.drop_sealed(), id);
        if let Some(open) = &mut self.core.open {
            open.waiters = retain_retryable(std::mem::take(&mut open.waiters), id);
            open.dependents = retain_retryable(std::mem::take(&mut open.dependents), id);
        }
        self.core.close();
        for job in sealed.into_iter().rev().filter_map(Waiter::into_job) {
            self.core.queue.push_front(job);
        }
        // An entry proposed just before the panic may be untracked. Entries apply in order, so propose an
        // empty entry as a barrier and stay closed until it resolves. This also gives the next epoch a higher
        // index than this one.
        if let Some(epoch) = self.last_epoch {
            let header = EntryHeader { epoch, first: 1, count: 0, has_keys: false, parts: 1 };
            let proposal = self.log.propose(Bytes::new());
            self.in_flight.push(header, 0, Vec::new(), proposal, self.host.now());
        }
    }
}
