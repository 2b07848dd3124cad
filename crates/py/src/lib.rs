//! The Python module `samyama._core`. This is the only crate that uses PyO3. It only converts between
//! Python's objects and the server's.
//!
//! Three rules apply: the GIL is never held while waiting (`py.detach`); only planner and pool threads enter
//! Python on behalf of a query; and a panic becomes an exception instead of terminating the host process.

mod algorithms;
mod arrow;
mod backup;
mod certificates;
mod client;
mod convert;
mod footprint;
mod frame;
mod frontend;
mod import;
mod interpreter;
mod interrupts;
mod load;
mod lookups;
mod node;
mod panics;
mod procedures;
mod salvage;
mod session;
mod signals;

use std::path::PathBuf;

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use samyama_raft::LogStore;

#[pyfunction]
fn version() -> &'static str {
    env!("CARGO_PKG_VERSION")
}

/// Returns each executor function's name with its minimum and maximum argument count (None if unbounded).
#[pyfunction]
fn functions() -> Vec<(&'static str, (usize, Option<usize>))> {
    let counts = |arity: std::ops::RangeInclusive<usize>| {
        (*arity.start(), Some(*arity.end()).filter(|max| *max < usize::MAX))
    };
    samyama_exec::expression::functions::all()
        .into_iter()
        .map(|(name, arity)| (name, counts(arity)))
        .collect()
}

/// Returns the declarations of all built-in procedures, as MessagePack.
#[pyfunction]
fn built_in_procedures(py: Python<'_>) -> PyResult<Vec<u8>> {
    Ok(procedures::built_in(py)?.encode().to_vec())
}

/// Returns false for the engine of `make demo`, which compiles in half the time and is many times slower.
#[pyfunction]
fn is_optimized() -> bool {
    !cfg!(debug_assertions)
}

/// Queues complete lines for the standard error stream, without blocking.
#[pyfunction]
fn write_stderr(lines: &[u8]) {
    samyama_base::log_queue::write_stderr(lines);
}

/// Waits briefly until the queued lines are written.
#[pyfunction]
fn flush_stderr(py: Python<'_>) {
    py.detach(|| samyama_base::log_queue::STDERR.flush());
}

/// Lets this thread report a stack overflow. Only for threads that Samyama has started.
#[pyfunction]
fn prepare_thread() {
    samyama_base::fatal_signals::prepare_thread();
}

/// Counts the memory of a child process towards `limits.memory_bytes_max`, until it ends.
#[pyfunction]
fn meter_process(pid: u32) {
    samyama_memory::meter::include_process(pid);
}

#[pyfunction]
fn log_stores() -> Vec<&'static str> {
    if cfg!(feature = "rocksdb") { vec!["files", "rocksdb"] } else { vec!["files"] }
}

/// Moves the log in a data directory into another kind of store, `files` or `rocksdb`. Returns the number of
/// entries, or None if the log is already there.
#[pyfunction]
fn move_log(py: Python<'_>, directory: PathBuf, to: &str) -> PyResult<Option<u64>> {
    let to = to.parse::<LogStore>().map_err(PyValueError::new_err)?;
    py.detach(|| Ok(samyama_raft::move_log(&directory, to)?))
}

/// Copies a log in RocksDB to segment files in `target`. Returns why it is corrupt, if it is.
#[cfg(feature = "rocksdb")]
#[pyfunction]
fn export_rocksdb_log(py: Python<'_>, log: PathBuf, target: PathBuf) -> PyResult<Option<String>> {
    py.detach(|| Ok(samyama_raft::export_rocksdb_log(&log, &target)?))
}

/// Opens `/dev/null` in place of each closed standard stream, so that no file or socket gets its descriptor.
#[pyfunction]
fn reserve_standard_streams() {
    samyama_base::directory::reserve_standard_streams();
}

/// Returns the time in microseconds since the epoch. In a node whose clock is wrong, it is the cluster's time.
#[pyfunction]
fn now_us() -> u64 {
    samyama_base::clock::microseconds(samyama_base::clock::now_ns())
}

/// Returns the bounds of the commit times that a clock correction moves to the other side of `time_us`.
#[pyfunction]
fn clock_crossing(from_us: u64, until_us: u64, offset_us: i64, time_us: u64) -> Option<(u64, u64)> {
    let correction = samyama_raft::ClockCorrection { from_us, until_us, offset_us };
    Some(correction.crossing(time_us)?.into_inner())
}

#[pymodule]
mod _core {
    /// The minimum time for which a server retains an idempotency key.
    #[pymodule_export]
    const KEY_RETENTION_S: f64 = samyama_replica::limits::CLIENT_KEY_AGE_MS_MIN as f64 / 1_000.0;
    #[pymodule_export]
    const PROJECTION_NAMES_MAX: usize = samyama_algorithms::NAMES_MAX;
    #[pymodule_export]
    const ID_STEP: u64 = samyama_raft::ID_STEP;
    #[pymodule_export]
    const TRANSACTION_EFFECTS_MAX: usize = samyama_replica::limits::TRANSACTION_EFFECTS_MAX;
    #[pymodule_export]
    const QUERY_BYTES_MAX: usize = samyama_bolt::limits::QUERY_BYTES_MAX;

    #[pymodule_export]
    use super::algorithms::{EngineArray, ProgressGauge, ReadScope, algorithm_operations};
    #[pymodule_export]
    use super::arrow::ArrowEncoder;
    #[pymodule_export]
    use super::backup::{HistoryLog, LoadedGraph};
    #[pymodule_export]
    use super::certificates::{make_ca, make_certificate};
    #[pymodule_export]
    use super::client::Client;
    #[pymodule_export]
    use super::convert::Opaque;
    #[cfg(feature = "rocksdb")]
    #[pymodule_export]
    use super::export_rocksdb_log;
    #[pymodule_export]
    use super::frame::FrameBuilder;
    #[pymodule_export]
    use super::import::GraphEncoder;
    #[pymodule_export]
    use super::interpreter::close_interpreter;
    #[pymodule_export]
    use super::interrupts::interrupt_thread;
    #[pymodule_export]
    use super::load::load;
    #[pymodule_export]
    use super::node::{Node, memory_limit_bytes};
    #[pymodule_export]
    use super::salvage::{copy_snapshot, encode_catalog_repair, encode_sole_voter, write_data_directory};
    #[pymodule_export]
    use super::session::Session;
    #[pymodule_export]
    use super::{
        built_in_procedures, clock_crossing, flush_stderr, functions, is_optimized, log_stores,
        meter_process, move_log, now_us, prepare_thread, reserve_standard_streams, version, write_stderr,
    };
}
