//! The integration tests share one binary, so that generic code is compiled and linked once.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod defects;
mod groups;
mod leases;
mod linearizability;
mod moves;
mod regressions;
mod schedules;
mod smoke;
