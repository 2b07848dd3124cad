//! Replaces the graph of a replica with a defragmented copy of the same content (decision 0918).
//!
//! Nothing is logged. A follower's newest graph belongs to its state machine. The leader's is the head of its writer,
//! which reaches the state machine with the next entry, or directly if there is none.

use samyama_graph::View;

use crate::consensus::Consensus;
use crate::writer::WriterHandle;

/// Runs `step` on the newest graph, which cannot change meanwhile, and continues with its result. It is not run if
/// the replica is closed or loading. This blocks, and must not be called on a thread of the runtime.
pub fn rearrange(consensus: &Consensus, writer: &WriterHandle, step: impl FnOnce(&View) -> Option<View>) {
    match writer.borrow_head() {
        Some(loan) => {
            let head = loan.replace(step);
            consensus.with_machine(|machine| machine.rearrange(|_| Some(head)));
        }
        None => consensus.with_machine(|machine| machine.rearrange(step)),
    }
}
