//! Generates certificates for `samyama cluster create`.

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use samyama_tls::{IssueError, Issued};

/// A certificate and its private key, both as PEM.
type Pair = (String, String);

fn to_pem_pair(issued: Result<Issued, IssueError>) -> PyResult<Pair> {
    let issued = issued.map_err(|error| PyValueError::new_err(error.to_string()))?;
    Ok((issued.certificate, issued.key))
}

/// Generates a CA for signing node certificates.
#[pyfunction]
pub fn make_ca(name: &str, days: u32) -> PyResult<Pair> {
    to_pem_pair(samyama_tls::make_ca(name, days))
}

/// Generates a node certificate for the given hosts, signed by a CA from `make_ca`.
#[pyfunction]
pub fn make_certificate(ca: Pair, name: &str, hosts: Vec<String>, days: u32) -> PyResult<Pair> {
    let (certificate, key) = ca;
    to_pem_pair(samyama_tls::make_certificate(&Issued { certificate, key }, name, &hosts, days))
}
