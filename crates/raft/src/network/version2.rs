//! The hello of protocol version 2, which contains no proof. It is spoken with nodes of the version before, so
//! that a cluster can be upgraded node by node. The caller sends:
//!
//! `"SAMYPEER" | version u16 | cluster 16 | from u64 | to u64 | incarnation u64 | channel u8 | crc32c u32`
//!
//! The called node answers with `verdict u8 | incarnation u64 | length u16 | text`.

use std::io;

use samyama_bytes::{ReadBytes, open_sealed, sealed};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};

use super::Channel;
use super::hello::{
    Credentials, HELLO_BYTES, Introduction, MAGIC, REFUSED, encode_answer, no_proof, refused, say, verdict_of,
};
use crate::MemberId;

pub(super) const VERSION: u16 = 2;

/// Introduces this node to a node of version 2, and checks who answers.
///
/// # Errors
/// When the other side refuses, is not the node that was called, or must prove itself.
pub(super) async fn introduce(
    credentials: &Credentials,
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    to: MemberId,
    channel: Channel,
) -> io::Result<()> {
    if !credentials.secrets.is_unproven_accepted() {
        return Err(refused(no_proof(to, "runs an earlier version of Samyama, which has no secrets")));
    }
    let hello = Introduction::of(credentials.cluster_membership.identity(), to, channel).encode();
    say(stream, &sealed(MAGIC, VERSION, &hello)).await?;
    let mut answer = [0; 11];
    stream.read_exact(&mut answer).await?;
    let mut answer = &answer[..];
    let (verdict, incarnation, length) = (answer.take_u8()?, answer.take_u64()?, answer.take_u16()?);
    let mut text = vec![0; length.into()];
    stream.read_exact(&mut text).await?;
    credentials.take_verdict(to, verdict, incarnation, &String::from_utf8_lossy(&text))?;
    credentials.versions.note(to, VERSION);
    Ok(())
}

/// Checks the hello of a node of version 2, and answers it.
///
/// # Errors
/// When the other side may not speak to this node.
pub(super) async fn receive(
    credentials: &Credentials,
    stream: &mut (impl AsyncWrite + Unpin),
    hello: &[u8; HELLO_BYTES],
) -> io::Result<(MemberId, Channel)> {
    if !credentials.secrets.is_unproven_accepted() {
        const WHY: &str = "this cluster has a secret, and peer protocol 2 has no proof of it: upgrade Samyama and set \
                           cluster.secret_file, or set cluster.unproven_peers_allowed on the members until that is done";
        say(stream, &encode_answer(REFUSED, 0, WHY)).await?;
        return Err(refused(WHY));
    }
    let content = open_sealed(MAGIC, VERSION, hello).map_err(|_| io::ErrorKind::InvalidData)?;
    let verdict = credentials.judge(&Introduction::decode(content)?);
    let (kind, text) = verdict_of(&verdict);
    let answer = encode_answer(kind, credentials.cluster_membership.identity().incarnation, text);
    say(stream, &answer).await?;
    let (from, channel) = verdict.map_err(|stranger| refused(stranger.why()))?;
    credentials.secrets.note_unproven(from);
    credentials.versions.note(from, VERSION);
    Ok((from, channel))
}
