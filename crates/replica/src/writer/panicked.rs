//! What happens when the writer's own code panics, outside of any statement: the writer closes, and opens again a
//! moment later.
//!
//! This is safe although the code may have left something half done:
//! - Each job is in one place at a time, so no job runs twice. If the code that panicked was holding a job,
//!   the job has had its reply ([`Requester`](super::job::Requester)).
//! - The head, the locks, the history and the keys are dropped, and made again from what is applied.
//! - What was proposed keeps its outcome, which only the log decides.

use std::pin::pin;

use bytes::Bytes;
use samyama_base::panics::{PanicId, contained_future};

use super::epoch::{Waiter, after_panic};
use super::run::Writer;
use crate::entry::EntryHeader;
use crate::limits::WRITER_PANICS_MAX;

impl Writer {
    /// Serves the writer until the node stops, and opens it again after a panic.
    pub(super) async fn run(mut self) {
        loop {
            let served = contained_future(pin!(self.serve())).await;
            let Err(id) = served else { return self.stop() };
            self.panics_in_a_row += 1;
            // Nothing contains this panic. It ends the node, and another node comes to lead.
            assert!(
                self.panics_in_a_row <= WRITER_PANICS_MAX,
                "the writer panicked {WRITER_PANICS_MAX} times without a commit in between; the last panic is {id}"
            );
            self.begin_anew(id);
        }
    }

    /// Closes the writer and keeps its statements. The panic may have been caused by one of those that have run
    /// for the entry being filled, so these are marked.
    fn begin_anew(&mut self, id: PanicId) {
        tracing::warn!("reopening the writer after {id}: unproposed work will be retried");
        let sealed = after_panic(self.drop_sealed(), id);
        if let Some(open) = &mut self.core.open {
            open.waiters = after_panic(std::mem::take(&mut open.waiters), id);
            open.dependents = after_panic(std::mem::take(&mut open.dependents), id);
        }
        self.core.close();
        for job in sealed.into_iter().rev().filter_map(Waiter::into_job) {
            self.core.queue.push_front(job);
        }
        // An entry that was handed to the log immediately before the panic may be in none of the lists here.
        // Entries are applied in order, so the outcome of an empty entry, proposed now, shows that everything
        // before it is resolved. The writer stays closed until then. So the next epoch is at a higher index,
        // and differs from this one.
        if let Some(epoch) = self.last_epoch {
            let header = EntryHeader { epoch, first: 1, count: 0, has_keys: false, parts: 1 };
            let proposal = self.log.propose(Bytes::new());
            self.in_flight.push(header, 0, Vec::new(), proposal, self.host.now());
        }
    }
}
