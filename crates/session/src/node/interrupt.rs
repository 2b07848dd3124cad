//! Ends what a session is doing, from another task: after a RESET, when the client is gone, or when an
//! operator ends a transaction.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_exec::CancelFlag;

/// Ends what a session is doing, from another task.
#[derive(Default)]
pub struct Interrupt {
    raised: AtomicBool,
    /// The task of the session, while it waits for something. A session does one thing at a time.
    waiting: AtomicWaker,
    /// The cancel flag of the statement that runs, if one does.
    pub cancel: Mutex<CancelFlag>,
}

impl Interrupt {
    /// Interrupts the session.
    pub fn raise(&self) {
        // A statement that starts at this moment installs its cancel flag first and reads `raised` second. With the opposite
        // order here, it cannot miss both.
        self.raised.store(true, Ordering::Release);
        self.cancel.lock().raise();
        self.waiting.wake();
    }

    /// Forgets an earlier interrupt, so that it does not end what the session does next.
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
    /// The failure promises that nothing was committed, so work that may commit is not guarded. An interrupt only cancels its
    /// statement, and the session waits for the outcome, because the entry may be in the log already.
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
