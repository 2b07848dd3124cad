//! The load generator for Python. It takes a JSON document and returns one.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use pyo3::exceptions::{PyOSError, PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use samyama_bolt::load::{Connect, LoadError, Plain, Spec, run};
use samyama_tls::{Trust, client_configuration};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::panics::detached;

struct Encrypted(TlsConnector);

impl Encrypted {
    fn new(ca_file: PathBuf) -> PyResult<Self> {
        let configuration = client_configuration(&Trust::CaFile(ca_file))
            .map_err(|error| PyOSError::new_err(error.to_string()))?;
        Ok(Self(TlsConnector::from(Arc::new(configuration))))
    }
}

impl Connect for Encrypted {
    type Stream = TlsStream<TcpStream>;

    async fn connect(&self, address: &str) -> io::Result<Self::Stream> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        self.0.connect(name, Plain.connect(address).await?).await
    }
}

/// Runs a workload to completion without the GIL. See `crates/bolt/src/load/spec.rs` for the JSON schema of
/// `spec`, and `counters.rs` for the result.
#[pyfunction]
pub fn load(py: Python<'_>, spec: &str) -> PyResult<String> {
    let spec: Spec = serde_json::from_str(spec).map_err(|error| PyValueError::new_err(error.to_string()))?;
    let encrypted = spec.ca_file.as_ref().map(|file| Encrypted::new(file.into())).transpose()?;
    let report = detached(py, || match &encrypted {
        None => run(&spec, &Plain),
        Some(encrypted) => run(&spec, encrypted),
    })?;
    let report = report.map_err(|error| match error {
        LoadError::Spec(_) => PyValueError::new_err(error.to_string()),
        LoadError::Connect { .. } | LoadError::Io(_) => PyOSError::new_err(error.to_string()),
    })?;
    serde_json::to_string(&report).map_err(|error| PyRuntimeError::new_err(error.to_string()))
}
