//! The certificate and the private key of a node, reloaded whenever their files change.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::{Error, ServerConfig};
use x509_parser::parse_x509_certificate;

use crate::default_provider;
use crate::files::{Stamp, TlsError, read_certificates, read_key, stamp};
use crate::nodes::{NodeConfigurations, node_configurations};

/// The files of a node. All are PEM.
#[derive(Clone, Debug)]
pub struct Files {
    /// The node's certificate, followed by any intermediates.
    pub certificate: PathBuf,
    /// The private key of the node's certificate.
    pub key: PathBuf,
    /// The CAs that sign the certificates of the cluster's nodes. None if peer TLS is disabled.
    pub ca_file: Option<PathBuf>,
}

type Stamps = [Option<Stamp>; 3];

impl Files {
    fn stamps(&self) -> Stamps {
        [stamp(&self.certificate), stamp(&self.key), self.ca_file.as_deref().and_then(stamp)]
    }

    fn load(&self) -> Result<Loaded, TlsError> {
        let chain = read_certificates(&self.certificate)?;
        let key = read_key(&self.key)?;
        let invalid = |message: String| TlsError::new(&self.certificate, message);
        let mut expires_at_s = i64::MAX;
        for certificate in &chain {
            expires_at_s = expires_at_s.min(expiry(certificate).map_err(invalid)?);
        }
        let configuration = ServerConfig::builder_with_provider(default_provider())
            .with_safe_default_protocol_versions()
            .and_then(|builder| {
                builder.with_no_client_auth().with_single_cert(chain.clone(), key.clone_key())
            });
        let configuration = configuration.map_err(|error| match error {
            Error::InconsistentKeys(_) => {
                invalid(format!("does not match the private key in {}", self.key.display()))
            }
            other => {
                invalid(format!("cannot be used with the private key in {}: {other}", self.key.display()))
            }
        })?;
        let ca_file = self.ca_file.as_deref();
        let nodes = ca_file.map(|file| node_configurations(file, &chain, &key)).transpose()?;
        Ok(Loaded { configuration: Arc::new(configuration), nodes, expires_at_s })
    }
}

/// Returns a certificate's expiry as a Unix timestamp.
pub(crate) fn expiry(certificate: &CertificateDer<'_>) -> Result<i64, String> {
    let (_, parsed) = parse_x509_certificate(certificate)
        .map_err(|error| format!("contains a certificate that cannot be read: {error}"))?;
    Ok(parsed.validity().not_after.timestamp())
}

struct Loaded {
    configuration: Arc<ServerConfig>,
    nodes: Option<NodeConfigurations>,
    expires_at_s: i64,
}

/// File metadata used to detect changes.
struct ReloadState {
    /// As of the last load attempt.
    loaded: Stamps,
    /// As of the last check.
    checked: Stamps,
}

/// The certificate that a node presents on new connections.
pub struct Certificates {
    files: Files,
    loaded: ArcSwap<Loaded>,
    reload_state: Mutex<ReloadState>,
}

impl Certificates {
    /// Loads the files.
    ///
    /// # Errors
    /// If a file cannot be used, or if certificate and key do not match. The error names the file.
    pub fn load(files: Files) -> Result<Self, TlsError> {
        let stamps = files.stamps();
        let loaded = ArcSwap::from_pointee(files.load()?);
        Ok(Self { files, loaded, reload_state: Mutex::new(ReloadState { loaded: stamps, checked: stamps }) })
    }

    /// Returns the configuration for a new connection of a client.
    pub fn configuration(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.loaded.load().configuration)
    }

    /// Returns the configurations for new connections between nodes. None if there are no CAs.
    pub fn peer_tls(&self) -> Option<NodeConfigurations> {
        self.loaded.load().nodes.clone()
    }

    /// Returns the seconds until the first certificate of the chain expires. The number is negative if it has
    /// expired.
    pub fn expires_in_s(&self) -> i64 {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        self.loaded.load().expires_at_s.saturating_sub_unsigned(now.as_secs())
    }

    /// Checks whether the files have changed, and loads them if so. Returns None if there was nothing to
    /// load. If the new files cannot be used, the old certificate stays in use.
    ///
    /// Files are loaded when two calls in a row have found them in the same new state. This avoids a spurious
    /// mismatch error when the certificate is copied before its key.
    pub fn reload_if_changed(&self) -> Option<Result<(), TlsError>> {
        let stamps = self.files.stamps();
        let mut reload_state = self.reload_state.lock();
        let is_settled = reload_state.checked == stamps;
        reload_state.checked = stamps;
        if reload_state.loaded == stamps || !is_settled {
            return None;
        }
        reload_state.loaded = stamps;
        Some(self.files.load().map(|loaded| self.loaded.store(Arc::new(loaded))))
    }
}

#[cfg(test)]
#[path = "certificates_tests.rs"]
mod tests;
