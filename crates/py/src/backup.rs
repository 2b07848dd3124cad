//! The Python classes that read the graphs and the transactions in a backup or an archive.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read};
use std::path::PathBuf;
use std::sync::Arc;

use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::{PyDict, PyIterator};
use samyama_graph::{Draft, Value, View};
use samyama_replica::catalog;
use samyama_replica::history::anomalies::Anomalies;
use samyama_replica::history::record::{COUNTER_NAMES, Record};
use samyama_replica::history::retention::HistoryLimits;
use samyama_replica::history::segment::{HistorySegment, Position};
use samyama_replica::history::time_travel::{TimeTravelError, graph_after};
use samyama_replica::history::{Io, log_file};
use samyama_replica::state::ReplicaState;
use samyama_replica::state_machine::Machine;

use crate::convert::plain_to_python;
use crate::panics::{catch_panic, detached};

/// A standalone in-memory graph. All methods raise `OSError` for a corrupt or inaccessible file.
#[pyclass(frozen, module = "samyama._core")]
pub struct LoadedGraph(pub View);

#[pymethods]
impl LoadedGraph {
    /// Creates the graph of a new database.
    #[staticmethod]
    fn empty() -> Self {
        Self(View::default())
    }

    /// Loads a graph in the format of a snapshot's content, and verifies its fingerprint.
    #[staticmethod]
    fn read(py: Python<'_>, path: PathBuf) -> PyResult<Self> {
        Ok(Self(detached(py, || samyama_graph::read_snapshot(&mut BufReader::new(File::open(path)?)))??))
    }

    /// Verifies the checksums and the fingerprint of such a file, without loading it.
    #[staticmethod]
    fn check(py: Python<'_>, path: PathBuf) -> PyResult<()> {
        Ok(detached(py, || samyama_graph::check_snapshot(&mut BufReader::new(File::open(path)?)))??)
    }

    /// Estimates the bytes of memory that a node needs for the graph in these chunks.
    #[staticmethod]
    fn estimate_memory(py: Python<'_>, chunks: Bound<'_, PyIterator>) -> PyResult<u64> {
        catch_panic(py, || {
            Ok(samyama_graph::estimate_memory(&mut ChunkReader { chunks, current: io::Cursor::default() })?)
        })
    }

    /// Builds the graph from the snapshot and the log of a stopped database. Also returns its fingerprint
    /// after the transaction `earlier`, if available, and whether it is still the initial graph.
    #[staticmethod]
    fn replay(py: Python<'_>, path: PathBuf, earlier: Option<u64>) -> PyResult<(Self, Option<u128>, bool)> {
        let replay = || -> io::Result<_> {
            let replica = ReplicaState::new();
            replica.history.configure(HistoryLimits::of_size(earlier.map_or(0, |_| u64::MAX)));
            let mut machine = Machine::new(Arc::clone(&replica), false);
            samyama_raft::replicas::replay(&mut BufReader::new(File::open(path)?), &mut machine)?;
            let position = earlier.and_then(|number| replica.history.position(number, Io::Allowed).ok()?);
            let is_initial = replica.history.last().commit_us == 0;
            Ok((Self(machine.view().clone()), position.map(|position| position.fingerprint), is_initial))
        };
        Ok(detached(py, replay)??)
    }

    /// Applies archived transactions up to `last`, verifying the fingerprint after each, and returns the
    /// resulting graph.
    fn after(&self, py: Python<'_>, log_file: &HistoryLog, last: u64) -> PyResult<Self> {
        let apply = || -> io::Result<View> {
            let (mut draft, first) = (Draft::new(&self.0), self.0.transaction_number() + 1);
            for record in log_file.records().filter(|record| (first..=last).contains(&record.position.number))
            {
                log_file::apply(&record, &mut draft)?;
            }
            Ok(draft.freeze())
        };
        Ok(Self(detached(py, apply)??))
    }

    /// Undoes the archived transactions after `last`, verifying the fingerprint after each, and returns the
    /// resulting graph.
    fn rewound(&self, py: Python<'_>, log_file: &HistoryLog, last: u64) -> PyResult<Self> {
        let segment_with = |number| {
            let found = log_file.0.get(log_file.0.partition_point(|segment| segment.last.number < number));
            let found = found.filter(|segment| segment.base.number < number);
            found.cloned().ok_or_else(|| format!("transaction {number} is not in the log file"))
        };
        let rewound = detached(py, || graph_after(last, &self.0, segment_with, |_, _| Ok(())))?;
        Ok(Self(rewound.map_err(|error| match error {
            TimeTravelError::TooLarge(number) => {
                io::Error::other(format!("transaction {number} is too large to undo"))
            }
            TimeTravelError::Inconsistent(reason) | TimeTravelError::Stopped(reason) => {
                io::Error::other(reason)
            }
        })?))
    }

    #[getter]
    fn transaction_number(&self) -> u64 {
        self.0.transaction_number()
    }

    #[getter]
    fn fingerprint(&self) -> u128 {
        self.0.fingerprint()
    }

    /// Overwrites an existing file with the graph.
    fn write(&self, py: Python<'_>, path: PathBuf) -> PyResult<()> {
        let open = || File::options().write(true).truncate(true).open(path);
        Ok(detached(py, || samyama_graph::write_snapshot(&self.0, &mut BufWriter::new(open()?)))??)
    }

    /// Returns the properties of the nodes of `system` that have a label, each with the `roles` that it points to.
    fn system_nodes<'py>(&self, py: Python<'py>, label: &str) -> PyResult<Vec<Bound<'py, PyAny>>> {
        let graph = self.0.unrestricted();
        let convert = |node: catalog::SystemNode| {
            let properties = plain_to_python(py, &Value::Map(node.properties.into()))?;
            properties
                .cast::<PyDict>()?
                .set_item("roles", node.roles.iter().map(|role| &**role).collect::<Vec<_>>())?;
            Ok(properties)
        };
        catalog::nodes(&graph, label).map(convert).collect()
    }
}

struct ChunkReader<'py> {
    chunks: Bound<'py, PyIterator>,
    current: io::Cursor<Vec<u8>>,
}

impl Read for ChunkReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.position() == self.current.get_ref().len() as u64
            && let Some(chunk) = self.chunks.next()
        {
            self.current = io::Cursor::new(chunk?.extract::<PyBackedBytes>().map_err(PyErr::from)?.to_vec());
        }
        self.current.read(buffer)
    }
}

/// Consecutive transactions, at least one. A position is a transaction number, its commit time in microseconds, and the fingerprint
/// after it.
#[pyclass(frozen, module = "samyama._core")]
pub struct HistoryLog(Vec<HistorySegment>);

impl HistoryLog {
    fn records(&self) -> impl Iterator<Item = Record<'_>> {
        self.0.iter().flat_map(HistorySegment::records)
    }
}

fn position(Position { number, commit_us, fingerprint }: Position) -> (u64, u64, u128) {
    (number, commit_us, fingerprint)
}

#[pymethods]
impl HistoryLog {
    /// Raises `OSError` if the bytes are corrupt.
    #[new]
    fn new(py: Python<'_>, bytes: &[u8]) -> PyResult<Self> {
        let segments = detached(py, || log_file::read(bytes.to_vec().into()))??;
        if segments.is_empty() {
            Err(io::Error::other("it has no transactions").into())
        } else {
            Ok(Self(segments))
        }
    }

    /// The position before the first transaction.
    #[getter]
    fn base(&self) -> (u64, u64, u128) {
        position(self.0[0].base)
    }

    #[getter]
    fn last(&self) -> (u64, u64, u128) {
        position(self.0[self.0.len() - 1].last)
    }

    /// The range of the unreliable commit times, and how far off they can be.
    #[getter]
    fn clock_step_us(&self) -> Option<(u64, u64, u64)> {
        let step = self.records().map(|record| Anomalies::of(&record)).reduce(Anomalies::merge)?.clock_step?;
        Some((step.from_us, step.until_us, step.error_us))
    }

    /// Returns the position after each transaction.
    fn positions(&self) -> Vec<(u64, u64, u128)> {
        self.records().map(|record| position(record.position)).collect()
    }

    /// Returns the transactions as the rows of `samyama.history.transactions`, but with `commitTime` in microseconds.
    fn transactions<'py>(&self, py: Python<'py>) -> PyResult<Vec<Bound<'py, PyDict>>> {
        let describe = |record: Record<'_>| {
            let (row, origin) = (PyDict::new(py), record.origin().map_err(io::Error::from)?);
            row.set_item("txId", record.position.number)?;
            row.set_item("commitTime", record.position.commit_us)?;
            for (name, value) in
                ["executingUser", "authenticatedUser", "txMetadata"].iter().zip(origin.users_and_metadata())
            {
                row.set_item(name, plain_to_python(py, &value)?)?;
            }
            COUNTER_NAMES
                .iter()
                .zip(record.counts)
                .try_for_each(|(name, count)| row.set_item(name, count))?;
            Ok(row)
        };
        self.records().map(describe).collect()
    }
}
