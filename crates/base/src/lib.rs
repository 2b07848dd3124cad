//! Utilities independent of graphs, Raft and Cypher. Any crate may use them.

pub mod activity;
pub mod address;
pub mod allocator;
pub mod clock;
pub mod directory;
pub mod failpoints;
pub mod fair_queue;
pub mod fatal_signals;
pub mod histogram;
pub mod log_queue;
pub mod log_throttle;
pub mod os_memory;
pub mod os_usage;
pub mod panics;
pub mod polling;
pub mod scoped_task;
pub mod shards;
pub mod ticks;
pub mod watch;
