//! A watch channel that wakes waiters in FIFO order.
//!
//! `tokio::sync::watch` spreads its waiters over eight lists with a random number that cannot be seeded, so
//! two runs of a simulation with the same seed would differ. This module has only one list. It is meant for
//! values that are small and cheap to clone.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::Notify;

struct WatchState<T> {
    value: RwLock<T>,
    /// Increases with every change. It is changed under the lock of `value`.
    version: AtomicU64,
    is_closed: AtomicBool,
    changed: Notify,
}

/// The sender was dropped, so the value can no longer change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the sender was dropped")]
pub struct Closed;

/// The sending half.
pub struct Sender<T> {
    shared: Arc<WatchState<T>>,
}

/// The receiving half. A new receiver treats the current value as seen.
pub struct Receiver<T> {
    shared: Arc<WatchState<T>>,
    seen: u64,
}

impl<T> Sender<T> {
    pub fn new(value: T) -> Self {
        let (version, is_closed) = (AtomicU64::new(0), AtomicBool::new(false));
        let (value, changed) = (RwLock::new(value), Notify::new());
        Sender { shared: Arc::new(WatchState { value, version, is_closed, changed }) }
    }

    /// Replaces the value and returns the old one. Wakes the waiters even if both are equal.
    pub fn send_replace(&self, value: T) -> T {
        let mut old = value;
        self.send_if_modified(|current| {
            std::mem::swap(current, &mut old);
            true
        });
        old
    }

    /// Changes the value with `modify`, which returns whether it has changed something. Wakes the waiters if
    /// so.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let is_modified = {
            let mut value = self.shared.value.write();
            let is_modified = modify(&mut value);
            if is_modified {
                self.shared.version.fetch_add(1, Ordering::Release);
            }
            is_modified
        };
        if is_modified {
            self.shared.changed.notify_waiters();
        }
        is_modified
    }

    /// Returns the current value. It must not be held across an await, because it blocks the sender.
    pub fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.shared.value.read()
    }

    pub fn subscribe(&self) -> Receiver<T> {
        let seen = self.shared.version.load(Ordering::Acquire);
        Receiver { shared: Arc::clone(&self.shared), seen }
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.shared.is_closed.store(true, Ordering::Release);
        self.shared.changed.notify_waiters();
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Receiver { shared: Arc::clone(&self.shared), seen: self.seen }
    }
}

impl<T> Receiver<T> {
    /// Returns the current value. It must not be held across an await, because it blocks the sender.
    pub fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.shared.value.read()
    }

    /// Returns the current value, and marks all changes up to now as seen.
    pub fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.shared.value.read();
        self.seen = self.shared.version.load(Ordering::Acquire);
        value
    }

    /// Marks all changes up to now as seen.
    pub fn mark_seen(&mut self) {
        self.seen = self.shared.version.load(Ordering::Acquire);
    }

    /// Waits for a change that this receiver has not seen.
    ///
    /// # Errors
    /// When there is none and the sender was dropped.
    pub async fn changed(&mut self) -> Result<(), Closed> {
        loop {
            // Registers before the version is read, so that every later change wakes this waiter.
            let notified = self.shared.changed.notified();
            let version = self.shared.version.load(Ordering::Acquire);
            if version != self.seen {
                self.seen = version;
                return Ok(());
            }
            if self.shared.is_closed.load(Ordering::Acquire) {
                return Err(Closed);
            }
            notified.await;
        }
    }
}

impl<T: Clone> Receiver<T> {
    /// Waits until `predicate` accepts the value, and returns that value.
    ///
    /// # Errors
    /// When the sender was dropped and the final value does not match.
    pub async fn wait_for(&mut self, mut predicate: impl FnMut(&T) -> bool) -> Result<T, Closed> {
        loop {
            let value = self.borrow_and_update().clone();
            if predicate(&value) {
                return Ok(value);
            }
            self.changed().await?;
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::future::Future;
    use std::pin::pin;
    use std::sync::Mutex;
    use std::task::{Context, Poll, Wake, Waker};

    use super::*;

    /// A waker that records its number when it is woken.
    struct RecordingWaker(u32, Arc<Mutex<Vec<u32>>>);

    impl Wake for RecordingWaker {
        fn wake(self: Arc<Self>) {
            self.1.lock().unwrap().push(self.0);
        }
    }

    fn is_ready<F: Future>(future: F) -> bool {
        matches!(pin!(future).poll(&mut Context::from_waker(Waker::noop())), Poll::Ready(_))
    }

    #[test]
    fn waiters_wake_in_fifo_order() {
        let sender = Sender::new(0);
        let woken = Arc::new(Mutex::new(Vec::new()));
        let mut receivers: Vec<_> = (0..40).map(|_| sender.subscribe()).collect();
        let mut waiting: Vec<_> = receivers.iter_mut().map(|receiver| Box::pin(receiver.changed())).collect();
        for (number, future) in waiting.iter_mut().enumerate() {
            let waker = Waker::from(Arc::new(RecordingWaker(number as u32, Arc::clone(&woken))));
            assert!(future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
        }
        sender.send_replace(1);
        assert_eq!(*woken.lock().unwrap(), (0..40).collect::<Vec<_>>());
    }

    #[test]
    fn a_change_is_seen_once() {
        let sender = Sender::new(1);
        let mut receiver = sender.subscribe();
        assert!(!is_ready(receiver.changed()));
        assert_eq!(sender.send_replace(2), 1);
        assert!(is_ready(receiver.changed()));
        assert!(!is_ready(receiver.changed()));
        sender.send_if_modified(|_| false);
        assert!(!is_ready(receiver.changed()), "nothing was changed");
        sender.send_replace(3);
        assert_eq!(*receiver.borrow_and_update(), 3);
        assert!(!is_ready(receiver.changed()));
    }

    #[test]
    fn waiting_ends_when_the_sender_is_dropped() {
        let sender = Sender::new(1);
        let mut receiver = sender.subscribe();
        assert!(is_ready(receiver.wait_for(|value| *value == 1)));
        sender.send_replace(2);
        drop(sender);
        assert!(is_ready(receiver.wait_for(|value| *value == 2)), "the final value is still readable");
        assert!(is_ready(receiver.wait_for(|value| *value == 3)), "waiting for another value fails");
    }
}
