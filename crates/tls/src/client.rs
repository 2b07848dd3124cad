//! The configuration of a client: which servers it trusts.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    AlertDescription, CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme,
};
use rustls_platform_verifier::BuilderVerifierExt;

use crate::default_provider;
use crate::files::{TlsError, read_ca_file};

/// The servers that a client trusts.
#[derive(Clone, Debug)]
pub enum Trust {
    /// Servers whose certificate is signed by a system CA.
    System,
    /// Servers whose certificate is signed by a CA in this PEM file.
    CaFile(PathBuf),
    /// Every server. The connection is encrypted, but the server is not authenticated.
    AnyCertificate,
}

/// Returns the configuration of a client.
///
/// # Errors
/// If the CAs cannot be read. The error names the file.
pub fn client_configuration(trust: &Trust) -> Result<ClientConfig, TlsError> {
    let system = PathBuf::from("the system's certificates");
    let provider = default_provider();
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| TlsError::new(&system, error))?;
    let builder = match trust {
        Trust::System => builder.with_platform_verifier().map_err(|error| TlsError::new(&system, error))?,
        Trust::CaFile(file) => builder.with_root_certificates(read_ca_file(file)?),
        Trust::AnyCertificate => {
            builder.dangerous().with_custom_certificate_verifier(Arc::new(AcceptAnyCertificate(provider)))
        }
    };
    Ok(builder.with_no_client_auth())
}

/// Explains why a handshake has failed, and what to do about it.
pub fn explain(error: &io::Error) -> String {
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let advice = match cause {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            "the server's certificate is not signed by a trusted CA; specify the CA (--ca FILE)"
        }
        Some(Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        )) => "the server's certificate does not match the host name; connect with a name that it lists",
        Some(Error::AlertReceived(AlertDescription::HandshakeFailure)) => {
            "the server rejected TLS; if TLS is disabled, use bolt:// or neo4j://"
        }
        _ => return format!("TLS: {error}"),
    };
    format!("{advice} ({error})")
}

/// Accepts every certificate, but still verifies that the server has its private key.
#[derive(Debug)]
struct AcceptAnyCertificate(Arc<CryptoProvider>);

impl ServerCertVerifier for AcceptAnyCertificate {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
