//! Mutual TLS between cluster nodes.
//!
//! A certificate is accepted if one of the cluster's CAs has signed it for a server. Its names do not matter,
//! because the addresses of nodes change. Node identity and cluster membership are verified over TLS by the
//! handshake in `crates/raft`.

use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::crypto::ring::kx_group::X25519;
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{NoServerSessionStorage, ParsedCertificate};
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, PeerIncompatible,
    RootCertStore, ServerConfig, SignatureScheme,
};

use crate::default_provider;
use crate::files::{TlsError, read_ca_file};

/// Building a path takes exponential time in the number of intermediates, and unauthenticated clients can
/// send them.
const INTERMEDIATES_MAX: usize = 4;

/// The configurations for connections that other nodes open, and for those that this node opens.
pub type NodeConfigurations = (Arc<ServerConfig>, Arc<ClientConfig>);

/// Returns the configurations of a node with this certificate and key.
pub(crate) fn node_configurations(
    ca_file: &Path,
    chain: &[CertificateDer<'static>],
    key: &PrivateKeyDer<'static>,
) -> Result<NodeConfigurations, TlsError> {
    let invalid = |error: Error| TlsError::new(ca_file, error);
    let provider = fast_provider();
    let nodes = Arc::new(NodeVerifier { roots: read_ca_file(ca_file)?, provider: Arc::clone(&provider) });
    nodes.check_local(chain).map_err(|error| {
        let message =
            format!("does not accept this node's own certificate, so other nodes would not either: {error}");
        TlsError::new(ca_file, message)
    })?;
    let mut server = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&[&TLS13])
        .map_err(invalid)?
        .with_client_cert_verifier(Arc::clone(&nodes) as Arc<dyn ClientCertVerifier>)
        .with_single_cert(chain.to_vec(), key.clone_key())
        .map_err(invalid)?;
    let mut client = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])
        .map_err(invalid)?
        .dangerous()
        .with_custom_certificate_verifier(nodes)
        .with_client_auth_cert(chain.to_vec(), key.clone_key())
        .map_err(invalid)?;
    // Disable resumption, so that every connection verifies the certificates.
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;
    client.resumption = Resumption::disabled();
    client.enable_sni = false;
    Ok((Arc::new(server), Arc::new(client)))
}

/// Returns a provider with cheap handshakes, because unauthenticated clients can trigger many. Clients may
/// also choose P-384, which takes a millisecond and a half.
fn fast_provider() -> Arc<CryptoProvider> {
    let default = default_provider();
    Arc::new(CryptoProvider { kx_groups: vec![X25519], ..(*default).clone() })
}

/// Accepts the certificates of nodes, whichever side opens the connection.
#[derive(Debug)]
struct NodeVerifier {
    roots: RootCertStore,
    provider: Arc<CryptoProvider>,
}

impl NodeVerifier {
    fn check(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        if intermediates.len() > INTERMEDIATES_MAX {
            return Err(Error::General(format!(
                "a node's chain can have at most {INTERMEDIATES_MAX} intermediate certificates"
            )));
        }
        verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(certificate)?,
            &self.roots,
            intermediates,
            now,
            self.provider.signature_verification_algorithms.all,
        )
    }

    /// Checks the certificate of this node. Only peers check its validity period: it may be renewed while the
    /// node runs.
    fn check_local(&self, chain: &[CertificateDer<'_>]) -> Result<(), Error> {
        let Some((certificate, intermediates)) = chain.split_first() else { return Ok(()) };
        match self.check(certificate, intermediates, UnixTime::now()) {
            Err(Error::InvalidCertificate(
                CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. },
            )) => Ok(()),
            checked => checked,
        }
    }
}

impl ServerCertVerifier for NodeVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(certificate, intermediates, now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(
            message,
            certificate,
            signature,
            &self.provider.signature_verification_algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for NodeVerifier {
    /// Do not reveal CA names to unauthenticated clients.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(certificate, intermediates, now).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ServerCertVerifier::verify_tls12_signature(self, message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        ServerCertVerifier::verify_tls13_signature(self, message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ServerCertVerifier::supported_verify_schemes(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_chain_is_rejected_before_it_is_parsed() {
        let nodes = NodeVerifier { roots: RootCertStore::empty(), provider: fast_provider() };
        let error = |length| nodes.check_local(&vec![CertificateDer::from(vec![0]); length]).unwrap_err();
        assert!(matches!(error(5), Error::InvalidCertificate(_)));
        assert!(error(6).to_string().contains("at most 4 intermediate"));
    }
}
