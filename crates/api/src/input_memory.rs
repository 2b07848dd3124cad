//! Memory accounting for buffered input: partial messages, queued requests and HTTP bodies.

use std::sync::Arc;

use samyama_memory::{Budget, Consumer, Reservation};

/// Returns an empty reservation for the input of a connection. Short messages are free.
pub fn input_memory(budget: Option<Arc<dyn Budget>>) -> Reservation {
    Reservation::in_steps(budget, Consumer::Request, 64 << 10, 256 << 10)
}
