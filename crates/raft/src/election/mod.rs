//! The timers and measurements that decide when a member starts an election, and the history of elections.

pub(crate) mod event_loop_lag;
pub(crate) mod history;
pub(crate) mod stalls;
pub(crate) mod timer;
