//! The integration tests share one binary, so that generic code is compiled and linked once.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod defragment;
mod hidden;
mod model;
mod online_builds;
mod snapshots;
