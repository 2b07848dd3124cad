//! The Python class with which `samyama backup` and `samyama restore` read the graphs in a backup.

use std::fs::File;
use std::io::{self, BufReader, BufWriter};
use std::path::PathBuf;

use pyo3::prelude::*;
use pyo3::types::PyDict;
use samyama_graph::{Value, View};
use samyama_replica::catalog;
use samyama_replica::state::ReplicaState;
use samyama_replica::state_machine::Machine;

use crate::convert::plain_to_python;
use crate::panics::detached;

/// A graph in memory that belongs to no database. All methods raise `OSError` for a file that is damaged or cannot be used.
#[pyclass(frozen, module = "samyama._core")]
pub struct LoadedGraph(View);

#[pymethods]
impl LoadedGraph {
    /// Loads a graph in the format of a snapshot's content, and verifies its fingerprint.
    #[staticmethod]
    fn read(py: Python<'_>, path: PathBuf) -> PyResult<Self> {
        Ok(Self(detached(py, || samyama_graph::read_snapshot(&mut BufReader::new(File::open(path)?)))??))
    }

    /// Verifies the checksums of such a file, without loading it.
    #[staticmethod]
    fn check(py: Python<'_>, path: PathBuf) -> PyResult<()> {
        Ok(detached(py, || samyama_graph::check_snapshot(&mut BufReader::new(File::open(path)?)))??)
    }

    /// Builds the graph from the snapshot and the log of a stopped database.
    #[staticmethod]
    fn replay(py: Python<'_>, path: PathBuf) -> PyResult<Self> {
        let replay = || -> io::Result<View> {
            let mut machine = Machine::new(ReplicaState::new(), false);
            samyama_raft::replicas::replay(&mut BufReader::new(File::open(path)?), &mut machine)?;
            Ok(machine.view().clone())
        };
        Ok(Self(detached(py, replay)??))
    }

    /// Replaces the content of an existing file by the graph.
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
