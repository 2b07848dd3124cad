//! Reads certificates and private keys from PEM files.

use std::fs::{File, Metadata};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustls::RootCertStore;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// The group and other permission bits.
const FORBIDDEN_MODE: u32 = 0o077;
/// The same for a file that belongs to root. Root may let one group read it, as Kubernetes and many
/// distributions do for services that do not run as root.
const FORBIDDEN_MODE_ROOT: u32 = 0o037;

/// A file that cannot be used, and the reason.
#[derive(Debug, thiserror::Error)]
#[error("{}: {message}", file.display())]
pub struct TlsError {
    pub file: PathBuf,
    pub message: String,
}

impl TlsError {
    pub(crate) fn new(file: &Path, message: impl ToString) -> Self {
        Self { file: file.to_owned(), message: message.to_string() }
    }
}

/// Reads all certificates of a file. There is at least one.
pub(crate) fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let (text, _) = read(path)?;
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let certificates =
        certificates.map_err(|error| TlsError::new(path, format!("is not valid PEM: {error}")))?;
    if certificates.is_empty() {
        let message =
            "contains no certificate: expected a block that begins with -----BEGIN CERTIFICATE-----";
        return Err(TlsError::new(path, message));
    }
    Ok(certificates)
}

/// Reads the private key in a file. Rejects a key that other users can read.
pub(crate) fn read_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let (text, metadata) = read(path)?;
    let forbidden = if metadata.uid() == 0 { FORBIDDEN_MODE_ROOT } else { FORBIDDEN_MODE };
    if metadata.mode() & forbidden != 0 {
        let message = format!(
            "other users can read this private key (mode {:03o}): make it private with `chmod 600`, and replace \
             the key if others may have read it",
            metadata.mode() & 0o777
        );
        return Err(TlsError::new(path, message));
    }
    PrivateKeyDer::from_pem_slice(&text).map_err(|error| {
        let message = match error {
            pem::Error::NoItemsFound => {
                "contains no readable private key: expected an unencrypted block that begins with \
                 -----BEGIN PRIVATE KEY-----"
                    .into()
            }
            other => format!("is not valid PEM: {other}"),
        };
        TlsError::new(path, message)
    })
}

/// Returns a file's content and metadata, from the same open file.
fn read(path: &Path) -> Result<(Vec<u8>, Metadata), TlsError> {
    let read = || {
        let mut file = File::open(path)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok((bytes, file.metadata()?))
    };
    read().map_err(|error: std::io::Error| TlsError::new(path, format!("cannot be read: {error}")))
}

/// Metadata that identifies a version of a file. It uses the ctime, which programs cannot set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stamp {
    changed: (i64, i64),
    inode: u64,
    bytes: u64,
}

/// Returns the stamp of a file, or None if there is no such file.
pub(crate) fn stamp(path: &Path) -> Option<Stamp> {
    let metadata = std::fs::metadata(path).ok()?;
    Some(Stamp {
        changed: (metadata.ctime(), metadata.ctime_nsec()),
        inode: metadata.ino(),
        bytes: metadata.len(),
    })
}

/// Reads the CAs in a PEM file.
pub(crate) fn read_ca_file(path: &Path) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in read_certificates(path)? {
        roots.add(certificate).map_err(|error| TlsError::new(path, error))?;
    }
    Ok(roots)
}
