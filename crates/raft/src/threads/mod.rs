//! Locks, channels and threads for code whose interleavings the tests explore.
//!
//! In production these are the standard types. In the tests of this crate they are wrappers that let a seeded
//! scheduler decide which thread runs next (`scheduler.rs`, `docs/architecture/storage.md`).

#[cfg(test)]
mod scheduled;
#[cfg(test)]
pub(crate) mod scheduler;

#[cfg(not(test))]
pub(crate) use {
    parking_lot::{Condvar, Mutex, MutexGuard},
    samyama_base::panics::spawn_thread,
    std::sync::mpsc::{Receiver, Sender, channel},
    std::thread::{JoinHandle, sleep},
};

#[cfg(test)]
pub(crate) use scheduled::*;
