//! The integration tests share one binary, so that generic code is compiled and linked once.
#![allow(clippy::unwrap_used, clippy::expect_used)]

mod aggregates;
mod common;
mod expressions;
mod functions;
mod hidden;
mod plan_document;
mod semantics;
mod temporal;
