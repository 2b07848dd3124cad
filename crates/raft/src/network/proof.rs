//! The proof that a node knows a secret of its cluster, without revealing the secret.
//!
//! Each node generates a random *nonce* per connection. A proof is the HMAC-SHA256 of the handshake
//! transcript, keyed with the secret. It cannot be replayed on another connection, because the nonces differ,
//! or reflected, because it includes the side that made it.
//!
//! Over TLS, a proof also includes a channel binding, so a man in the middle cannot relay proofs, even with a
//! certificate that both nodes accept.
//!
//! If neither node has a secret, the key is empty. Everybody can compute the HMAC then, and it is no more than
//! a checksum.

use ring::hmac;
use samyama_bytes::WriteBytes;

use super::stream::Binding;

pub(crate) const NONCE_BYTES: usize = 32;
pub(crate) const PROOF_BYTES: usize = 32;
/// A domain separation prefix, so that a proof cannot be confused with another HMAC.
const PURPOSE: &[u8] = b"samyama peer proof";

pub(crate) type Nonce = [u8; NONCE_BYTES];
pub(crate) type Proof = [u8; PROOF_BYTES];

/// The side of a connection that makes a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandshakeSide {
    /// The node that has opened the connection.
    Caller = 1,
    /// The node that was called.
    Called = 2,
}

/// The handshake transcript before the first proof.
#[derive(Clone, Debug)]
pub(crate) struct Exchange {
    pub(crate) version: u16,
    /// Whether the proof has to be made with a secret.
    pub(crate) is_proof_wanted: bool,
    pub(crate) caller: Nonce,
    pub(crate) called: Nonce,
    /// Ties the proof to one TLS connection. None without TLS.
    pub(crate) binding: Option<Binding>,
}

impl Exchange {
    /// Returns the proof of one side for `message`, which is everything that this side sends besides its nonce.
    pub(crate) fn prove(&self, key: &hmac::Key, side: HandshakeSide, message: &[&[u8]]) -> Proof {
        let mut proof = [0; PROOF_BYTES];
        proof.copy_from_slice(hmac::sign(key, &self.text(side, message)).as_ref());
        proof
    }

    /// Verifies that side's proof for `message` in constant time.
    pub(crate) fn is_proven(
        &self,
        key: &hmac::Key,
        side: HandshakeSide,
        message: &[&[u8]],
        proof: &[u8],
    ) -> bool {
        hmac::verify(key, &self.text(side, message), proof).is_ok()
    }

    fn text(&self, side: HandshakeSide, message: &[&[u8]]) -> Vec<u8> {
        let mut text = PURPOSE.to_vec();
        text.put_u16(self.version);
        text.put_u8(side as u8);
        text.put_u8(u8::from(self.is_proof_wanted));
        text.put_slice(&self.caller);
        text.put_slice(&self.called);
        for part in message {
            text.put_borsh(part);
        }
        if let Some(binding) = &self.binding {
            text.put_borsh(&&binding[..]);
        }
        text
    }
}

/// Returns the key that is used when there is no secret.
pub(crate) fn open_key() -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, b"")
}
