//! Ends what a session is doing, from another task: after a RESET, when the client is gone, or when an
//! operator ends a transaction.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use futures_util::task::AtomicWaker;
use parking_lot::Mutex;
use samyama_bolt::Failure;
use samyama_exec::CancelFlag;

use crate::failures::terminated;

/// Ends what a session is doing, from another task.
#[derive(Default)]
pub struct Interrupt {
    raised: AtomicBool,
    /// Whether the client has asked for it, or is gone. Otherwise it still waits for the outcome of what it has sent.
    is_by_client: AtomicBool,
    /// The task of the session, while it waits for something. A session does one thing at a time.
    waiting: AtomicWaker,
    /// The cancel flag of the statement that runs, if one does.
    pub cancel: Mutex<CancelFlag>,
}

impl Interrupt {
    /// Interrupts the session because its client has sent RESET or is gone.
    pub fn raise(&self) {
        self.is_by_client.store(true, Ordering::Release);
        self.terminate();
    }

    /// Interrupts the session because an operator has asked for it.
    pub fn terminate(&self) {
        self.cancel.lock().raise();
        self.raised.store(true, Ordering::Release);
        self.waiting.wake();
    }

    /// Forgets an earlier interrupt, so that it does not end what the session does next.
    pub fn clear(&self) {
        *self.cancel.lock() = CancelFlag::default();
        self.raised.store(false, Ordering::Release);
        self.is_by_client.store(false, Ordering::Release);
    }

    pub fn is_by_client(&self) -> bool {
        self.is_by_client.load(Ordering::Acquire)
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
    pub async fn guard<T>(&self, work: impl Future<Output = T>) -> Result<T, Failure> {
        self.unless(work, Self::is_raised).await
    }

    /// Like [`Interrupt::guard`], for work that may commit. An operator only cancels its statement, and the work goes on until
    /// the outcome is known, because its entry may be in the log already.
    pub async fn guard_commit<T>(&self, work: impl Future<Output = T>) -> Result<T, Failure> {
        self.unless(work, Self::is_by_client).await
    }

    async fn unless<T>(&self, work: impl Future<Output = T>, ends: fn(&Self) -> bool) -> Result<T, Failure> {
        let mut work = pin!(work);
        poll_fn(|cx| {
            if let Poll::Ready(done) = work.as_mut().poll(cx) {
                return Poll::Ready(Ok(done));
            }
            self.waiting.register(cx.waker());
            // The flag is checked after the waker is registered, so that an interrupt in between is not
            // missed.
            if ends(self) { Poll::Ready(Err(terminated())) } else { Poll::Pending }
        })
        .await
    }
}
