//! Measures event loop lag: how late the Raft thread wakes from a sleep.
//!
//! The thread is late if it has too much work, or if the system gives it too little CPU time. Every write
//! that the node leads waits several times as long, so a node with much more lag than another one should not
//! lead.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use openraft::AsyncRuntime;

use crate::runtime::Runtime;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// Samples are capped, so that one long pause does not mark a node as slow.
const SAMPLE_MAX: Duration = Duration::from_millis(300);
/// The inverse of a new sample's weight in the moving average.
const SMOOTHING_FACTOR: u32 = 10;

/// A moving average of the last few seconds.
#[derive(Default)]
pub(crate) struct EventLoopLag {
    mean_us: AtomicU32,
}

impl EventLoopLag {
    pub(crate) fn mean_us(&self) -> u32 {
        self.mean_us.load(Ordering::Relaxed)
    }

    /// Takes samples forever.
    pub(crate) async fn measure<T: Runtime>(&self) {
        loop {
            let expected = T::now() + SAMPLE_INTERVAL;
            T::Rt::sleep(SAMPLE_INTERVAL).await;
            let sample_us = T::now().saturating_duration_since(expected).min(SAMPLE_MAX).as_micros() as u32;
            self.mean_us.store(
                (self.mean_us() * (SMOOTHING_FACTOR - 1) + sample_us) / SMOOTHING_FACTOR,
                Ordering::Relaxed,
            );
        }
    }
}
