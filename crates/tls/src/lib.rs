//! Certificates and `rustls` configurations.
//!
//! - [`Certificates`] loads a node's certificate and private key for its listeners. It reloads them when
//!   the files change, so that a node gets a new certificate without a restart.
//! - [`NodeConfigurations`] are for TLS between nodes, in which both sides present a certificate.
//! - [`client_configuration`] is for clients of nodes: it indicates which servers they trust.
//! - [`make_ca`] and [`make_certificate`] issue the certificates of a new cluster.
//!
//! This crate opens no connections and starts no tasks. The caller decides when to check the files for
//! changes.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::{self, kx_group};

mod certificates;
mod client;
mod files;
mod issue;
mod nodes;

pub use certificates::{Certificates, Files};
pub use client::{Trust, client_configuration, explain};
pub use files::TlsError;
pub use issue::{IssueError, Issued, make_ca, make_certificate};
pub use nodes::NodeConfigurations;

/// Returns the crypto provider that all configurations use.
#[expect(
    deprecated,
    reason = "ring lacks post-quantum key exchange: docs/dependencies.md says why we use it"
)]
fn default_provider() -> Arc<CryptoProvider> {
    // `rustls` prefers P-384, which costs the node thirty times as much for each new connection.
    let kx_groups = vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
    Arc::new(CryptoProvider { kx_groups, ..ring::default_provider() })
}
