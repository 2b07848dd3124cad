//! The proof that a node knows a secret of its cluster, without revealing the secret.
//!
//! Each node generates a random *nonce* per connection. A proof is the HMAC-SHA256 of the handshake
//! transcript, keyed with the secret. It cannot be replayed on another connection, because the nonces differ,
//! or reflected, because it includes the side that made it.
//!
//! Over TLS, a proof also includes a channel binding, so a man in the middle cannot relay proofs, even with a
//! certificate that both nodes accept.
//!
//! If neither node has a secret, the key is empty and the HMAC is only a checksum.

use ring::hmac;
use samyama_bytes::WriteBytes;

use super::stream::Binding;

pub(crate) const NONCE_BYTES: usize = 32;
pub(crate) const PROOF_BYTES: usize = 32;
/// A domain separation prefix, so that a proof cannot be confused with another HMAC.
const DOMAIN: &[u8] = b"samyama peer proof";

pub(crate) type Nonce = [u8; NONCE_BYTES];
pub(crate) type Proof = [u8; PROOF_BYTES];

/// The side of a connection that makes a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandshakeSide {
    /// The node that has opened the connection.
    Caller = 1,
    /// The node that accepted the connection.
    Callee = 2,
}

/// The handshake transcript before the first proof.
#[derive(Clone, Debug)]
pub(crate) struct Transcript {
    pub(crate) version: u16,
    /// Whether the proof has to be made with a secret.
    pub(crate) requires_proof: bool,
    pub(crate) caller: Nonce,
    pub(crate) callee: Nonce,
    /// Ties the proof to one TLS connection. None without TLS.
    pub(crate) binding: Option<Binding>,
}

impl Transcript {
    /// Returns the proof of one side for `message`, which is everything that this side sends besides its nonce.
    pub(crate) fn prove(&self, key: &hmac::Key, side: HandshakeSide, message: &[&[u8]]) -> Proof {
        let mut proof = [0; PROOF_BYTES];
        proof.copy_from_slice(hmac::sign(key, &self.encode(side, message)).as_ref());
        proof
    }

    /// Verifies that side's proof for `message` in constant time.
    pub(crate) fn verify(
        &self,
        key: &hmac::Key,
        side: HandshakeSide,
        message: &[&[u8]],
        proof: &[u8],
    ) -> bool {
        hmac::verify(key, &self.encode(side, message), proof).is_ok()
    }

    fn encode(&self, side: HandshakeSide, message: &[&[u8]]) -> Vec<u8> {
        let mut bytes = DOMAIN.to_vec();
        bytes.put_u16(self.version);
        bytes.put_u8(side as u8);
        bytes.put_u8(u8::from(self.requires_proof));
        bytes.put_slice(&self.caller);
        bytes.put_slice(&self.callee);
        for part in message {
            bytes.put_borsh(part);
        }
        if let Some(binding) = &self.binding {
            bytes.put_borsh(&&binding[..]);
        }
        bytes
    }
}

/// Returns the key that is used when there is no secret.
pub(crate) fn empty_key() -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, b"")
}
