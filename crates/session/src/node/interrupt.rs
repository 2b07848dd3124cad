//! Interrupts a session from another task on RESET, disconnect or termination by an operator.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_exec::CancelFlag;

#[derive(Default)]
pub struct Interrupt {
    raised: AtomicBool,
    /// Wakes the session task. One waker suffices because a session does one thing at a time.
    waiting: AtomicWaker,
    /// The running statement's cancel flag.
    pub cancel: Mutex<CancelFlag>,
}

impl Interrupt {
    pub fn raise(&self) {
        // A statement that starts concurrently installs its cancel flag first and reads `raised` second. With
        // the opposite order here, it cannot miss both.
        self.raised.store(true, Ordering::Release);
        self.cancel.lock().raise();
        self.waiting.wake();
    }

    /// Clears the interrupt so that it does not affect the next request.
    pub fn clear(&self) {
        *self.cancel.lock() = CancelFlag::default();
        self.raised.store(false, Ordering::Release);
    }

    pub fn is_raised(&self) -> bool {
        self.raised.load(Ordering::Acquire)
    }

    /// Waits until the session is interrupted. It is called while no request runs.
    pub async fn raised(&self) {
        poll_fn(|cx| {
            self.waiting.register(cx.waker());
            if self.is_raised() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Returns the result of `work`, or a failure if the session is interrupted first. If `work` does not
    /// have to wait, this costs nothing extra.
    ///
    /// The failure guarantees that nothing was committed, so work that may commit is not guarded. An
    /// interrupt only cancels its statement, and the session waits for the outcome, because the entry may be
    /// in the log already.
    pub async fn guard<T>(&self, work: impl Future<Output = T>) -> Result<T, Failure> {
        let mut work = pin!(work);
        poll_fn(|cx| {
            if let Poll::Ready(done) = work.as_mut().poll(cx) {
                return Poll::Ready(Ok(done));
            }
            self.waiting.register(cx.waker());
            // The flag is checked after the waker is registered, so that an interrupt in between is not
            // missed.
            if self.is_raised() { Poll::Ready(Err(Failure::terminated())) } else { Poll::Pending }
        })
        .await
    }
}
