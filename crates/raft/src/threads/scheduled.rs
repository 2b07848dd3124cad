//! Locks, channels and threads that obey the scheduler during an exploration, and are the usual ones otherwise.

use std::io;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvError, RecvTimeoutError, SendError, TryRecvError};
use std::time::Duration;

use super::scheduler::{Resource, draw, is_exploring, schedule_point, scheduled, wait_for, wake, yield_now};

fn address<T>(value: &T) -> Resource {
    std::ptr::from_ref(value).addr()
}

#[derive(Default)]
pub(crate) struct Mutex<T>(parking_lot::Mutex<T>);

pub(crate) struct MutexGuard<'a, T> {
    mutex: &'a Mutex<T>,
    /// None while its thread waits for a condition variable.
    guard: Option<parking_lot::MutexGuard<'a, T>>,
}

impl<T> Mutex<T> {
    pub(crate) fn new(value: T) -> Self {
        Mutex(parking_lot::Mutex::new(value))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        MutexGuard { mutex: self, guard: Some(self.acquire()) }
    }

    fn acquire(&self) -> parking_lot::MutexGuard<'_, T> {
        schedule_point();
        while is_exploring() && self.0.is_locked() {
            wait_for(address(self));
        }
        self.0.lock()
    }
}

impl<T> Deref for MutexGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.guard.as_ref().unwrap_or_else(|| unreachable!("the lock is held"))
    }
}

impl<T> DerefMut for MutexGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.guard.as_mut().unwrap_or_else(|| unreachable!("the lock is held"))
    }
}

impl<T> Drop for MutexGuard<'_, T> {
    fn drop(&mut self) {
        wake(address(self.mutex));
    }
}

pub(crate) struct Condvar(parking_lot::Condvar);

impl Condvar {
    pub(crate) fn new() -> Self {
        Condvar(parking_lot::Condvar::new())
    }

    pub(crate) fn wait<T>(&self, held: &mut MutexGuard<'_, T>) {
        if let Some(guard) = held.guard.as_mut().filter(|_| !is_exploring()) {
            return self.0.wait(guard);
        }
        held.guard = None;
        wake(address(held.mutex));
        wait_for(address(self));
        held.guard = Some(held.mutex.acquire());
    }

    pub(crate) fn notify_all(&self) {
        self.0.notify_all();
        wake(address(self));
    }
}

/// The two ends of a channel share an allocation, whose address identifies the channel.
pub(crate) struct Sender<T>(mpsc::Sender<T>, Arc<u8>);
pub(crate) struct Receiver<T>(mpsc::Receiver<T>, Arc<u8>);

pub(crate) fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let ((sender, receiver), identity) = (mpsc::channel(), Arc::new(0));
    (Sender(sender, Arc::clone(&identity)), Receiver(receiver, identity))
}

impl<T> Sender<T> {
    pub(crate) fn send(&self, message: T) -> Result<(), SendError<T>> {
        schedule_point();
        wake(address(&*self.1));
        self.0.send(message)
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        wake(address(&*self.1));
    }
}

impl<T> Receiver<T> {
    pub(crate) fn try_recv(&self) -> Result<T, TryRecvError> {
        schedule_point();
        self.0.try_recv()
    }

    pub(crate) fn recv(&self) -> Result<T, RecvError> {
        while is_exploring() {
            match self.try_recv() {
                Err(TryRecvError::Empty) => wait_for(address(&*self.1)),
                received => return received.map_err(|_| RecvError),
            }
        }
        self.0.recv()
    }

    /// During an exploration no time passes, and the seed decides whether the timeout comes first.
    pub(crate) fn recv_timeout(&self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        if !is_exploring() {
            return self.0.recv_timeout(timeout);
        }
        match self.try_recv() {
            Ok(message) => Ok(message),
            Err(TryRecvError::Empty) if draw(4) == 0 => Err(RecvTimeoutError::Timeout),
            Err(_) => Ok(self.recv()?),
        }
    }
}

/// Receives the result of a thread.
pub(crate) struct JoinHandle<T>(Receiver<T>);

impl<T> JoinHandle<T> {
    /// Returns an error if the thread has panicked.
    pub(crate) fn join(self) -> Result<T, RecvError> {
        self.0.recv()
    }
}

pub(crate) fn spawn_thread<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    let (sender, result) = channel();
    samyama_base::panics::spawn_thread(name, scheduled(move || drop(sender.send(work()))))?;
    Ok(JoinHandle(result))
}

pub(crate) fn sleep(duration: Duration) {
    if is_exploring() { yield_now() } else { std::thread::sleep(duration) }
}
