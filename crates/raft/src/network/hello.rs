//! The handshake ("hello") at the start of a peer connection. Both nodes identify themselves, and prove that
//! they know a secret of the cluster (`docs/format/peer_frames.md`). The node that has opened the connection
//! is the *caller*:
//!
//! 1. The caller sends an opening: `"SAMYPEER" | version u16 | nonce 32 | has a secret u8 | zeros 8 | crc32c u32`
//! 2. The called node sends a challenge: `3 u8 | wants proof u8 | nonce 32`
//! 3. The caller introduces itself: `cluster 16 | from u64 | to u64 | incarnation u64 | expected u64 | channel u8 | proof 32`
//! 4. The called node replies: `verdict u8 | incarnation u64 | length u16 | text | proof 32`
//!
//! Until the caller's proof is complete, the called node reveals nothing about itself and stores nothing. The
//! verdict is 0 (welcome), 1 (rejected), 2 (the caller was removed from the cluster) or 4 (no valid proof;
//! then nothing follows). The message gives the reason.

use std::io;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{ENVELOPE_BYTES, ReadBytes, SealError, WriteBytes, open_sealed, sealed, to_borsh};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::Channel;
use super::proof::{Exchange, HandshakeSide, NONCE_BYTES, Nonce, PROOF_BYTES, open_key};
use super::secrets::Secrets;
use super::stream::HelloStream;
use crate::config::tls::PeerTls;
use crate::membership::{ClusterMembership, PeerRejection};
use crate::{ClusterId, MemberId};

/// The peer protocol version of this build.
pub const PEER_PROTOCOL_VERSION: u16 = 10;
pub(super) const MAGIC: &[u8; 8] = b"SAMYPEER";
pub(super) const WELCOME: u8 = 0;
pub(super) const REFUSED: u8 = 1;
pub(super) const REMOVED: u8 = 2;
const CHALLENGE: u8 = 3;
const NOT_PROVEN: u8 = 4;
const TLS_MISSING: u8 = 5;
const INTRODUCTION_BYTES: usize = 16 + 8 + 8 + 8 + 8 + 1;
/// The opening has this length in every version of the protocol, so that a node can read it and name the
/// version that it rejects.
pub(super) const HELLO_BYTES: usize = ENVELOPE_BYTES + NONCE_BYTES + 1 + OPENING_PADDING.len();
const OPENING_PADDING: [u8; 8] = [0; 8];
/// The size of a response without its text and its proof.
const RESPONSE_BYTES: usize = 1 + 8 + 2;

/// What this node needs to introduce itself and to check its peers.
#[derive(Clone)]
pub(crate) struct Credentials {
    pub(crate) cluster_membership: Arc<ClusterMembership>,
    pub(crate) secrets: Arc<Secrets>,
    /// None if TLS is disabled.
    pub(crate) tls: Option<PeerTls>,
}

/// Writes and flushes.
pub(super) async fn write_flushed(stream: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

pub(super) fn rejected(text: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, text.into())
}

/// Identifies the caller and the node that it wants to reach.
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct Introduction {
    pub(super) cluster: ClusterId,
    pub(super) from: MemberId,
    pub(super) to: MemberId,
    pub(super) incarnation: u64,
    /// The incarnation that the caller's log names for the called node, or 0.
    pub(super) expected: u64,
    pub(super) channel: u8,
}

impl Introduction {
    pub(super) fn of(members: &ClusterMembership, to: MemberId, channel: Channel) -> Introduction {
        let (me, channel) = (members.identity(), channel as u8);
        let expected = members.logged_incarnation(to).unwrap_or(0);
        Introduction {
            cluster: me.cluster,
            from: me.node,
            to,
            incarnation: me.incarnation,
            expected,
            channel,
        }
    }
}

impl Credentials {
    /// Performs the handshake on an existing stream.
    #[cfg(test)]
    pub(super) async fn introduce_on(&self, stream: &mut impl HelloStream, to: MemberId) -> io::Result<()> {
        self.introduce(stream, to, Channel::Append).await
    }

    /// Performs the caller's side of the handshake, and verifies the peer's identity.
    pub(super) async fn introduce(
        &self,
        stream: &mut impl HelloStream,
        to: MemberId,
        channel: Channel,
    ) -> io::Result<()> {
        let keys = self.secrets.current();
        let caller: Nonce = rand::random();
        let mut opening = caller.to_vec();
        opening.put_u8(u8::from(keys.own().is_some()));
        opening.put_slice(&OPENING_PADDING);
        write_flushed(stream, &sealed(MAGIC, PEER_PROTOCOL_VERSION, &opening)).await?;
        match stream.read_u8().await? {
            CHALLENGE => {}
            TLS_MISSING => {
                return Err(rejected(format!("node {to} requires TLS: set tls.peers on this node too")));
            }
            _ => {
                return Err(rejected(format!(
                    "node {to} does not support peer protocol {PEER_PROTOCOL_VERSION}: upgrade the older \
                     node"
                )));
            }
        }
        let is_proof_wanted = stream.read_u8().await? != 0;
        let mut called = [0; NONCE_BYTES];
        stream.read_exact(&mut called).await?;
        let key = match keys.own() {
            Some(key) if is_proof_wanted => key.clone(),
            None if is_proof_wanted => {
                return Err(rejected(format!(
                    "node {to} requires the cluster secret: copy its cluster.secret_file to this node"
                )));
            }
            _ if self.secrets.accepts_unauthenticated() => open_key(),
            _ => return Err(rejected(no_proof(to, "has no cluster.secret_file"))),
        };
        let binding = stream.binding()?;
        let exchange = Exchange { version: PEER_PROTOCOL_VERSION, is_proof_wanted, caller, called, binding };
        let introduction = to_borsh(&Introduction::of(&self.cluster_membership, to, channel));
        let proof = exchange.prove(&key, HandshakeSide::Caller, &[&introduction]);
        write_flushed(stream, &[introduction.as_slice(), &proof].concat()).await?;
        self.read_response(stream, to, &exchange, &introduction).await
    }

    /// Reads the response to the introduction, and checks that a node of the cluster has written it.
    async fn read_response(
        &self,
        stream: &mut (impl AsyncRead + Unpin),
        to: MemberId,
        exchange: &Exchange,
        introduction: &[u8],
    ) -> io::Result<()> {
        let mut response = vec![stream.read_u8().await?];
        if response[0] == NOT_PROVEN {
            return Err(rejected(format!(
                "node {to} does not know this node's secret: make the first line of cluster.secret_file one that both nodes have"
            )));
        }
        response.resize(RESPONSE_BYTES, 0);
        stream.read_exact(&mut response[1..]).await?;
        let mut fields = &response[..];
        let (verdict, incarnation, length) = (fields.take_u8()?, fields.take_u64()?, fields.take_u16()?);
        let mut text = vec![0; length.into()];
        stream.read_exact(&mut text).await?;
        let mut proof = [0; PROOF_BYTES];
        stream.read_exact(&mut proof).await?;
        let message: [&[u8]; 3] = [introduction, &response, &text];
        let keys = self.secrets.current().accepted(exchange.is_proof_wanted);
        if !keys.iter().any(|key| exchange.is_proven(key, HandshakeSide::Called, &message, &proof)) {
            return Err(rejected(no_proof(to, "did not prove that it has the cluster secret")));
        }
        self.take_verdict(to, verdict, incarnation, &String::from_utf8_lossy(&text))
    }

    /// Handles the authenticated verdict of the called node.
    pub(super) fn take_verdict(
        &self,
        to: MemberId,
        verdict: u8,
        incarnation: u64,
        text: &str,
    ) -> io::Result<()> {
        self.cluster_membership.record_response(to, incarnation);
        if verdict == REMOVED {
            self.cluster_membership.record_removal(text);
        }
        if verdict != WELCOME {
            return Err(rejected(text));
        }
        self.cluster_membership.check(to, incarnation).map_err(|outsider| rejected(outsider.why()))
    }

    /// Performs the handshake on an accepted connection. Only an authenticated peer learns why it was
    /// rejected.
    ///
    /// # Errors
    /// The peer was rejected.
    pub(crate) async fn receive(&self, stream: &mut impl HelloStream) -> io::Result<(MemberId, Channel)> {
        let mut hello = [0; HELLO_BYTES];
        stream.read_exact(&mut hello).await?;
        let is_tls_required = self.tls.as_ref().is_some_and(|tls| !tls.is_optional);
        if is_tls_required && stream.binding()?.is_none() {
            write_flushed(stream, &[TLS_MISSING]).await?;
            return Err(rejected("it connected without TLS, which this node requires"));
        }
        match open_sealed(MAGIC, PEER_PROTOCOL_VERSION, &hello) {
            Ok(opening) => self.challenge(stream, opening).await,
            Err(error) => {
                let why = match error {
                    SealError::Magic => "this is Samyama's peer port; clients use the Bolt port".to_owned(),
                    SealError::Checksum => "the hello has the wrong checksum".to_owned(),
                    SealError::Version(version) => format!(
                        "peer protocol {version} was offered but this node uses {PEER_PROTOCOL_VERSION}: \
                         upgrade the older node"
                    ),
                };
                write_flushed(stream, &encode_response(REFUSED, 0, &why)).await?;
                Err(rejected(why))
            }
        }
    }

    /// Asks the caller for its proof, and replies to its introduction.
    async fn challenge(
        &self,
        stream: &mut impl HelloStream,
        mut opening: &[u8],
    ) -> io::Result<(MemberId, Channel)> {
        let caller: Nonce = opening.take_array()?;
        let has_secret = opening.take_u8()? != 0;
        let keys = self.secrets.current();
        let is_proof_wanted = keys.own().is_some() && (has_secret || !self.secrets.accepts_unauthenticated());
        let called: Nonce = rand::random();
        let challenge = [&[CHALLENGE, u8::from(is_proof_wanted)], called.as_slice()].concat();
        write_flushed(stream, &challenge).await?;
        let mut introduction = [0; INTRODUCTION_BYTES + PROOF_BYTES];
        stream.read_exact(&mut introduction).await?;
        let (introduction, proof) = introduction.split_at(INTRODUCTION_BYTES);
        let binding = stream.binding()?;
        let exchange = Exchange { version: PEER_PROTOCOL_VERSION, is_proof_wanted, caller, called, binding };
        let mut accepted = keys.accepted(is_proof_wanted).into_iter();
        let key = accepted.find(|key| exchange.is_proven(key, HandshakeSide::Caller, &[introduction], proof));
        let read: Introduction = borsh::from_slice(introduction)?;
        // Guard against reflection attacks.
        let is_reflected = read.from == self.cluster_membership.identity().node && read.to != read.from;
        let Some(key) = key.filter(|_| !is_reflected) else {
            write_flushed(stream, &[NOT_PROVEN]).await?;
            return Err(rejected("invalid proof of the cluster secret"));
        };
        // The id of the cluster is not compared: a wiped node computes another one if its address has ever changed.
        if is_proof_wanted {
            self.cluster_membership.record_expected(read.to, read.expected);
        }
        let verdict = self.authorize(&read);
        let (kind, text) = verdict_of(&verdict);
        let response = encode_response(kind, self.cluster_membership.identity().incarnation, text);
        let (head, text) = response.split_at(RESPONSE_BYTES);
        let proof = exchange.prove(&key, HandshakeSide::Called, &[introduction, head, text]);
        write_flushed(stream, &[response.as_slice(), &proof].concat()).await?;
        let (from, channel) = verdict.map_err(|outsider| rejected(outsider.why()))?;
        if !is_proof_wanted {
            self.secrets.record_unauthenticated(from);
        }
        Ok((from, channel))
    }

    /// Checks that the introduction is meant for this node, and that the caller may connect.
    pub(super) fn authorize(
        &self,
        introduction: &Introduction,
    ) -> Result<(MemberId, Channel), PeerRejection> {
        let Introduction { cluster, from, to, incarnation, channel, .. } = *introduction;
        let me = self.cluster_membership.identity();
        let other = |why: String| Err(PeerRejection::Other(why));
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
        self.cluster_membership.admit(from, incarnation)?;
        if channel == Channel::Stream && !self.cluster_membership.is_member(from) {
            return other(format!("node {from} is not a member yet, so it cannot forward writes"));
        }
        Ok((from, channel))
    }
}

/// Returns the verdict's number and text.
pub(super) fn verdict_of<A>(verdict: &Result<A, PeerRejection>) -> (u8, &str) {
    match verdict {
        Ok(_) => (WELCOME, ""),
        Err(PeerRejection::Removed(why)) => (REMOVED, why),
        Err(PeerRejection::Other(why)) => (REFUSED, why),
    }
}

pub(super) fn encode_response(verdict: u8, incarnation: u64, text: &str) -> Vec<u8> {
    let mut response = vec![verdict];
    response.put_u64(incarnation);
    response.put_u16(text.len() as u16);
    response.put_slice(text.as_bytes());
    response
}

/// Returns the error message for a called node that failed to authenticate.
pub(super) fn no_proof(to: MemberId, why: &str) -> String {
    format!(
        "node {to} {why}: give it a copy of this node's cluster.secret_file. While rolling out a secret, \
         cluster.allow_unauthenticated_peers = true lets the nodes connect without it"
    )
}
