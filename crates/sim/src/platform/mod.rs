//! What the process of a simulated node runs on: its tasks, its clock and its disk.

pub mod disk;
pub mod host;
pub mod life;
pub mod runtime;
