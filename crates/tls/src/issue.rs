//! Creates a CA and issues certificates.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, date_time_ymd,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::certificates::{now, validity};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// New certificates are backdated by this much to allow for clock skew.
const CLOCK_SKEW: Duration = Duration::from_secs(60 * 60);

/// A certificate and its private key, both as PEM.
#[derive(Clone, Debug)]
pub struct Issued {
    pub certificate: String,
    pub key: String,
}

/// Why a certificate could not be issued.
#[derive(Debug, thiserror::Error)]
pub enum IssueError {
    #[error(transparent)]
    Parameters(#[from] rcgen::Error),
    #[error("the CA certificate {0}")]
    Ca(String),
}

/// Creates a CA with this name, which can sign the certificates of nodes.
pub fn make_ca(name: &str, days: u32) -> Result<Issued, IssueError> {
    let mut parameters = valid_for(CertificateParams::default(), now() + DAY * days);
    parameters.distinguished_name = distinguished_name(name);
    // It may sign certificates, but not intermediate CAs.
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = new_key()?;
    let certificate = parameters.self_signed(&key)?;
    Ok(Issued { certificate: certificate.pem(), key: key.serialize_pem() })
}

/// Issues a certificate for a node that is reached at these hosts, which are names or IP addresses. It
/// expires with its CA at the latest.
pub fn make_certificate(ca: &Issued, name: &str, hosts: &[String], days: u32) -> Result<Issued, IssueError> {
    let ca_certificate = CertificateDer::from_pem_slice(ca.certificate.as_bytes())
        .map_err(|error| IssueError::Ca(format!("is not valid PEM: {error}")))?;
    let ca_expiry = validity(&ca_certificate).map_err(IssueError::Ca)?.end;
    let ca_expiry = Duration::from_secs(ca_expiry.try_into().unwrap_or_default());
    if ca_expiry <= now() {
        return Err(IssueError::Ca("has expired: create a new CA".into()));
    }
    let parameters = CertificateParams::new(hosts)?;
    let mut parameters = valid_for(parameters, ca_expiry.min(now() + DAY * days));
    parameters.distinguished_name = distinguished_name(name);
    parameters.use_authority_key_identifier_extension = true;
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    // Nodes are servers for their clients, and clients of each other.
    parameters.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let issuer = Issuer::from_ca_cert_der(&ca_certificate, KeyPair::from_pem(&ca.key)?)?;
    let key = new_key()?;
    let certificate = parameters.signed_by(&key, &issuer)?;
    Ok(Issued { certificate: certificate.pem(), key: key.serialize_pem() })
}

/// Generates a key. With the larger P-384, every new connection would cost the node much more.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

fn distinguished_name(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}

/// Sets the period for which a certificate is valid. `end` is a time since the epoch.
fn valid_for(mut parameters: CertificateParams, end: Duration) -> CertificateParams {
    let epoch = date_time_ymd(1970, 1, 1);
    parameters.not_before = epoch + now().saturating_sub(CLOCK_SKEW);
    parameters.not_after = epoch + end;
    parameters
}
