//! The certificate and the private key of a node, reloaded whenever their files change.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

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
        let mut validity_s = i64::MIN..i64::MAX;
        for certificate in &chain {
            let Range { start, end } = validity(certificate).map_err(invalid)?;
            validity_s = validity_s.start.max(start)..validity_s.end.min(end);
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
        Ok(Loaded { configuration: Arc::new(configuration), nodes, validity_s })
    }
}

/// Returns the period in which a certificate is valid, as Unix timestamps.
pub(crate) fn validity(certificate: &CertificateDer<'_>) -> Result<Range<i64>, String> {
    let (_, parsed) = parse_x509_certificate(certificate)
        .map_err(|error| format!("contains a certificate that cannot be read: {error}"))?;
    Ok(parsed.validity().not_before.timestamp()..parsed.validity().not_after.timestamp())
}

/// Returns the time since the Unix epoch.
pub(crate) fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

fn now_s() -> i64 {
    now().as_secs().cast_signed()
}

struct Loaded {
    configuration: Arc<ServerConfig>,
    nodes: Option<NodeConfigurations>,
    validity_s: Range<i64>,
}

/// File metadata used to detect changes.
struct ReloadState {
    /// As of the last load attempt.
    loaded: Stamps,
    /// As of the last check.
    checked: Stamps,
    /// The content of the files, if it is not valid at this time, but the current certificate is.
    deferred: Option<Loaded>,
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
        let reload_state = Mutex::new(ReloadState { loaded: stamps, checked: stamps, deferred: None });
        Ok(Self { files, loaded, reload_state })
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
    /// expired, or is not yet valid.
    pub fn expires_in_s(&self) -> i64 {
        let (now_s, Range { start, end }) = (now_s(), self.loaded.load().validity_s.clone());
        if now_s < start { now_s - start } else { end - now_s }
    }

    /// Checks whether the files have changed, and loads them if so. Returns None if there was nothing to
    /// load. If the new files cannot be used, the old certificate stays in use. So it does while it is
    /// valid and the new one is not.
    ///
    /// Files are loaded when two calls in a row have found them in the same new state. This avoids a spurious
    /// mismatch error when the certificate is copied before its key.
    pub fn reload_if_changed(&self) -> Option<Result<(), TlsError>> {
        self.reload_at(now_s())
    }

    fn reload_at(&self, now_s: i64) -> Option<Result<(), TlsError>> {
        let stamps = self.files.stamps();
        let mut reload_state = self.reload_state.lock();
        let is_settled = reload_state.checked == stamps;
        reload_state.checked = stamps;
        let has_changed = is_settled && reload_state.loaded != stamps;
        if has_changed {
            (reload_state.loaded, reload_state.deferred) = (stamps, None);
            match self.files.load() {
                Ok(new) => reload_state.deferred = Some(new),
                Err(error) => return Some(Err(error)),
            }
        }
        let is_valid = |loaded: &Loaded| loaded.validity_s.contains(&now_s);
        match reload_state.deferred.take_if(|new| is_valid(new) || !is_valid(&self.loaded.load())) {
            Some(new) => {
                self.loaded.store(Arc::new(new));
                Some(Ok(()))
            }
            None => has_changed.then(|| {
                Err(TlsError::new(&self.files.certificate, "has expired, or is not yet valid".to_owned()))
            }),
        }
    }
}

#[cfg(test)]
#[path = "certificates_tests.rs"]
mod tests;
