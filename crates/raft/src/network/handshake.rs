//! The handshake ("hello") at the start of a peer connection. Both nodes identify themselves, and prove that
//! they know a secret of the cluster (`docs/format/peer_frames.md`). The node that has opened the connection
//! is the *caller*:
//!
//! 1. The caller sends a hello: `"SAMYPEER" | version u16 | nonce 32 | has a secret u8 | zeros 8 | crc32c
//!    u32`
//! 2. The callee sends a challenge: `3 u8 | requires proof u8 | nonce 32`
//! 3. The caller identifies itself: `cluster 16 | from u64 | to u64 | incarnation u64 | expected u64 |
//!    channel u8 | active version u8 | newest version u8 | has a quorum u8 | proof 32`
//! 4. The callee replies: `status u8 | incarnation u64 | length u16 | text | proof 32`
//!
//! Until the caller's proof is complete, the callee reveals nothing about itself and stores nothing. The
//! status is 0 (accepted), 1 (rejected), 2 (the caller was removed from the cluster) or 4 (no valid proof;
//! then nothing follows). The message gives the reason.

use std::io;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{
    ENVELOPE_BYTES, EnvelopeError, ReadBytes, WriteBytes, envelope, open_envelope, to_borsh,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::Channel;
use super::proof::{HandshakeSide, NONCE_BYTES, Nonce, PROOF_BYTES, Transcript, empty_key};
use super::secrets::Secrets;
use super::stream::HandshakeStream;
use crate::config::tls::PeerTls;
use crate::membership::{ClusterMembership, PeerRejection};
use crate::version::{ClusterVersion, NodeVersion};
use crate::{ClusterId, MemberId, MembershipState};

/// The layout of the handshake. Everything after it depends on the cluster version ([`crate::version`]).
pub const PEER_PROTOCOL_VERSION: u16 = 18;
pub(super) const MAGIC: &[u8; 8] = b"SAMYPEER";
pub(super) const ACCEPTED: u8 = 0;
pub(super) const REJECTED: u8 = 1;
pub(super) const REMOVED: u8 = 2;
const CHALLENGE: u8 = 3;
const AUTH_FAILED: u8 = 4;
const TLS_REQUIRED: u8 = 5;
const IDENTITY_BYTES: usize = 16 + 8 + 8 + 8 + 8 + 1 + 2 + 1;
/// The hello has this length in every version of the protocol, so that a node can read it and report the
/// version that it rejects.
pub(super) const HELLO_BYTES: usize = ENVELOPE_BYTES + NONCE_BYTES + 1 + HELLO_PADDING.len();
const HELLO_PADDING: [u8; 8] = [0; 8];
/// The size of a response without its text and its proof.
const RESPONSE_BYTES: usize = 1 + 8 + 2;

/// The credentials for mutual authentication with peers.
#[derive(Clone)]
pub(crate) struct Credentials {
    pub(crate) cluster_membership: Arc<ClusterMembership>,
    pub(crate) secrets: Arc<Secrets>,
    /// None if TLS is disabled.
    pub(crate) tls: Option<PeerTls>,
    pub(crate) version: Arc<NodeVersion>,
}

pub(super) async fn write_flushed(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

pub(super) fn rejected(text: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, text.into())
}

/// Identifies the caller and the node that it wants to reach.
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct CallerIdentity {
    pub(super) cluster: ClusterId,
    pub(super) from: MemberId,
    pub(super) to: MemberId,
    pub(super) incarnation: u64,
    /// The incarnation that the caller knows for the callee, or 0.
    pub(super) expected: u64,
    pub(super) channel: u8,
    /// See [`NodeVersion::range`].
    pub(super) versions: (ClusterVersion, ClusterVersion),
    /// See [`ClusterMembership::has_quorum`].
    pub(super) has_quorum: bool,
}

impl CallerIdentity {
    pub(super) fn new(caller: &Credentials, to: MemberId, channel: Channel) -> CallerIdentity {
        let members = &caller.cluster_membership;
        let (me, channel) = (members.identity(), channel as u8);
        let expected = members.incarnation(to).unwrap_or(0);
        CallerIdentity {
            cluster: me.cluster,
            from: me.node,
            to,
            incarnation: me.incarnation,
            expected,
            channel,
            versions: caller.version.range().into_inner(),
            has_quorum: members.has_quorum(),
        }
    }
}

impl Credentials {
    /// Performs the handshake on an existing stream.
    #[cfg(test)]
    pub(super) async fn handshake_on(
        &self,
        stream: &mut impl HandshakeStream,
        to: MemberId,
    ) -> io::Result<()> {
        self.handshake(stream, to, Channel::Append).await
    }

    /// Performs the caller's side of the handshake, and verifies the peer's identity.
    pub(super) async fn handshake(
        &self,
        stream: &mut impl HandshakeStream,
        to: MemberId,
        channel: Channel,
    ) -> io::Result<()> {
        let keys = self.secrets.current();
        let caller: Nonce = rand::random();
        let mut payload = caller.to_vec();
        payload.put_u8(u8::from(keys.primary().is_some()));
        payload.put_slice(&HELLO_PADDING);
        write_flushed(stream, &envelope(MAGIC, PEER_PROTOCOL_VERSION, &payload)).await?;
        match stream.read_u8().await? {
            CHALLENGE => {}
            TLS_REQUIRED => {
                return Err(rejected(format!("node {to} requires TLS: set tls.peers on this node too")));
            }
            _ => {
                return Err(rejected(format!(
                    "node {to} does not support peer protocol {PEER_PROTOCOL_VERSION}: upgrade the older \
                     node"
                )));
            }
        }
        let requires_proof = stream.read_u8().await? != 0;
        let mut callee = [0; NONCE_BYTES];
        stream.read_exact(&mut callee).await?;
        let key = match keys.primary() {
            Some(key) if requires_proof => key.clone(),
            None if requires_proof => {
                return Err(rejected(format!(
                    "node {to} requires the cluster secret: copy its cluster.secret_file to this node"
                )));
            }
            _ if self.secrets.accepts_unauthenticated() => empty_key(),
            _ => return Err(rejected(auth_failed_message(to, "has no cluster.secret_file"))),
        };
        let binding = stream.binding()?;
        let transcript =
            Transcript { version: PEER_PROTOCOL_VERSION, requires_proof, caller, callee, binding };
        let identity_bytes = to_borsh(&CallerIdentity::new(self, to, channel));
        let proof = transcript.prove(&key, HandshakeSide::Caller, &[&identity_bytes]);
        write_flushed(stream, &[identity_bytes.as_slice(), &proof].concat()).await?;
        self.read_response(stream, to, &transcript, &identity_bytes).await
    }

    /// Reads and authenticates the callee's response.
    async fn read_response(
        &self,
        stream: &mut (impl AsyncRead + Unpin),
        to: MemberId,
        transcript: &Transcript,
        identity_bytes: &[u8],
    ) -> io::Result<()> {
        let mut response = vec![stream.read_u8().await?];
        if response[0] == AUTH_FAILED {
            return Err(rejected(format!(
                "node {to} does not know this node's secret: make the first line of cluster.secret_file one that both nodes have"
            )));
        }
        response.resize(RESPONSE_BYTES, 0);
        stream.read_exact(&mut response[1..]).await?;
        let mut fields = &response[..];
        let (status, incarnation, length) = (fields.take_u8()?, fields.take_u64()?, fields.take_u16()?);
        let mut text = vec![0; length.into()];
        stream.read_exact(&mut text).await?;
        let mut proof = [0; PROOF_BYTES];
        stream.read_exact(&mut proof).await?;
        let message: [&[u8]; 3] = [identity_bytes, &response, &text];
        let keys = self.secrets.current().accepted(transcript.requires_proof);
        if !keys.iter().any(|key| transcript.verify(key, HandshakeSide::Callee, &message, &proof)) {
            return Err(rejected(auth_failed_message(to, "did not prove that it has the cluster secret")));
        }
        self.handle_status(to, status, incarnation, &String::from_utf8_lossy(&text))
    }

    /// Handles the callee's authenticated status.
    pub(super) fn handle_status(
        &self,
        to: MemberId,
        status: u8,
        incarnation: u64,
        text: &str,
    ) -> io::Result<()> {
        let is_expected = self.cluster_membership.record_response(to, incarnation);
        if status == REMOVED {
            // An earlier cluster at the same addresses has the same id, and may have removed a node with this node's id.
            if !is_expected || !self.cluster_membership.is_member(to) {
                return Err(rejected(format!(
                    "node {to} has the data of another cluster with the same addresses and secret: give it the \
                     right directory, or an empty one"
                )));
            }
            self.cluster_membership.record_removal(text);
        }
        if status != ACCEPTED {
            return Err(rejected(text));
        }
        self.cluster_membership.check(to, incarnation).map_err(|rejection| rejected(rejection.into_message()))
    }

    /// Performs the handshake on an accepted connection. Only an authenticated peer learns why it was
    /// rejected.
    ///
    /// # Errors
    /// The peer was rejected.
    pub(crate) async fn receive(&self, stream: &mut impl HandshakeStream) -> io::Result<(MemberId, Channel)> {
        let mut hello = [0; HELLO_BYTES];
        stream.read_exact(&mut hello).await?;
        let is_tls_required = self.tls.as_ref().is_some_and(|tls| !tls.is_optional);
        if is_tls_required && stream.binding()?.is_none() {
            write_flushed(stream, &[TLS_REQUIRED]).await?;
            return Err(rejected("it connected without TLS, which this node requires"));
        }
        match open_envelope(MAGIC, PEER_PROTOCOL_VERSION, &hello) {
            Ok(payload) => self.challenge(stream, payload).await,
            Err(error) => {
                let reason = match error {
                    EnvelopeError::Magic => {
                        "this is Samyama's peer port; clients use the Bolt port".to_owned()
                    }
                    EnvelopeError::Checksum => "the hello has the wrong checksum".to_owned(),
                    EnvelopeError::Version(version) => format!(
                        "peer protocol {version} was offered but this node uses {PEER_PROTOCOL_VERSION}: \
                         upgrade the older node"
                    ),
                };
                write_flushed(stream, &encode_response(REJECTED, 0, &reason)).await?;
                Err(rejected(reason))
            }
        }
    }

    /// Challenges the caller, verifies its proof, and responds.
    async fn challenge(
        &self,
        stream: &mut impl HandshakeStream,
        mut payload: &[u8],
    ) -> io::Result<(MemberId, Channel)> {
        let caller: Nonce = payload.take_array()?;
        let has_secret = payload.take_u8()? != 0;
        let keys = self.secrets.current();
        let requires_proof =
            keys.primary().is_some() && (has_secret || !self.secrets.accepts_unauthenticated());
        let callee: Nonce = rand::random();
        let challenge = [&[CHALLENGE, u8::from(requires_proof)], callee.as_slice()].concat();
        write_flushed(stream, &challenge).await?;
        let mut identity_bytes = [0; IDENTITY_BYTES + PROOF_BYTES];
        stream.read_exact(&mut identity_bytes).await?;
        let (identity_bytes, proof) = identity_bytes.split_at(IDENTITY_BYTES);
        let binding = stream.binding()?;
        let transcript =
            Transcript { version: PEER_PROTOCOL_VERSION, requires_proof, caller, callee, binding };
        let mut accepted = keys.accepted(requires_proof).into_iter();
        let key =
            accepted.find(|key| transcript.verify(key, HandshakeSide::Caller, &[identity_bytes], proof));
        let claimed: CallerIdentity = borsh::from_slice(identity_bytes)?;
        // Guard against reflection attacks.
        let is_reflected =
            claimed.from == self.cluster_membership.identity().node && claimed.to != claimed.from;
        let Some(key) = key.filter(|_| !is_reflected) else {
            write_flushed(stream, &[AUTH_FAILED]).await?;
            return Err(rejected("invalid proof of the cluster secret"));
        };
        // The id of the cluster need not match: a wiped node computes another one if its address has ever changed.
        if requires_proof {
            self.cluster_membership.record_expected(
                (claimed.cluster, claimed.to),
                claimed.expected,
                claimed.has_quorum,
            );
        }
        let status = self.authorize(&claimed);
        let (kind, text) = encode_status(&status);
        let response = encode_response(kind, self.cluster_membership.identity().incarnation, text);
        let (header, text) = response.split_at(RESPONSE_BYTES);
        let proof = transcript.prove(&key, HandshakeSide::Callee, &[identity_bytes, header, text]);
        write_flushed(stream, &[response.as_slice(), &proof].concat()).await?;
        let (from, channel) = status.map_err(|rejection| rejected(rejection.into_message()))?;
        if !requires_proof {
            self.secrets.record_unauthenticated(from);
        }
        Ok((from, channel))
    }

    /// Checks that the caller dialed this node and may connect.
    pub(super) fn authorize(&self, identity: &CallerIdentity) -> Result<(MemberId, Channel), PeerRejection> {
        let CallerIdentity { cluster, from, to, incarnation, channel, versions: (active, newest), .. } =
            *identity;
        let me = self.cluster_membership.identity();
        let other = |reason: String| Err(PeerRejection::Other(reason));
        if cluster != me.cluster {
            return other(format!(
                "node {from} belongs to another cluster: check cluster.members and the data directories"
            ));
        }
        if to != me.node {
            return other(format!("node {to} was dialed, but this is node {}: check the addresses", me.node));
        }
        if from == to {
            return other(format!("another node claims id {from}: node ids must be unique"));
        }
        let Some(channel) = Channel::from_byte(channel) else {
            return other(format!("channel {channel} is unknown"));
        };
        self.version.negotiate(to, (from, active..=newest)).map_err(PeerRejection::Other)?;
        // Its first response would raise the version of the cluster, which only a finalization may do.
        if self.version.active() > active
            && self.cluster_membership.membership_state() == MembershipState::Waiting
        {
            return other(format!(
                "the directory of node {to} has a later cluster version than node {from}: start it with an empty one"
            ));
        }
        self.cluster_membership.admit(from, incarnation)?;
        if channel == Channel::Stream && !self.cluster_membership.is_member(from) {
            return other(format!("node {from} is not a member yet, so it cannot forward writes"));
        }
        Ok((from, channel))
    }
}

/// Returns the status code and message.
pub(super) fn encode_status<A>(status: &Result<A, PeerRejection>) -> (u8, &str) {
    match status {
        Ok(_) => (ACCEPTED, ""),
        Err(PeerRejection::Removed(reason)) => (REMOVED, reason),
        Err(PeerRejection::Other(reason)) => (REJECTED, reason),
    }
}

pub(super) fn encode_response(status: u8, incarnation: u64, text: &str) -> Vec<u8> {
    let mut response = vec![status];
    response.put_u64(incarnation);
    response.put_u16(text.len() as u16);
    response.put_slice(text.as_bytes());
    response
}

/// Returns the error message for a callee that failed to authenticate.
pub(super) fn auth_failed_message(to: MemberId, reason: &str) -> String {
    format!(
        "node {to} {reason}: give it a copy of this node's cluster.secret_file. While rolling out a secret, \
         cluster.allow_unauthenticated_peers = true lets the nodes connect without it"
    )
}
