//! The simulated platform: tasks, clock and disk.

pub mod disk;
pub mod host;
pub mod process;
pub mod runtime;
pub mod time;
mod watch;
