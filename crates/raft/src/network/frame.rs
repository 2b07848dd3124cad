//! The frames of the peer protocol, little endian:
//!
//! `length u32 | crc32c u32 | group u32 | kind u8 | version u8 | flags u16 | request u64 | body`
//!
//! `group` is the Raft group that the request is for. A response has the group of its request. The length and
//! the checksum each cover everything after themselves. Lengths are checked before memory is allocated.
//! `version` is the active cluster version of the sender.

use std::io;

use bytes::{Bytes, BytesMut};
use samyama_bytes::WriteBytes;
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::GroupId;
use crate::version::ClusterVersion;

const HEADER_BYTES: usize = 24;
/// The checksum covers the frame from here on.
const CHECKSUM_START: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FrameKind {
    Request = 1,
    Response = 2,
}

/// A request or a response. A response has the same `request` number as the request that it belongs to.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    pub(crate) group: GroupId,
    pub(crate) kind: FrameKind,
    pub(crate) version: ClusterVersion,
    pub(crate) request: u64,
    pub(crate) body: Bytes,
}

pub(crate) fn put_frame(out: &mut BytesMut, Frame { group, kind, version, request, body }: &Frame) {
    let mut header = [0; HEADER_BYTES];
    let mut fields = &mut header[CHECKSUM_START..];
    fields.put_u32(group.0);
    fields.put_slice(&[*kind as u8, *version, 0, 0]);
    fields.put_u64(*request);
    let crc = checksum(&header, body);
    let mut fields = &mut header[..CHECKSUM_START];
    fields.put_u32((HEADER_BYTES - 4 + body.len()) as u32);
    fields.put_u32(crc);
    out.extend_from_slice(&header);
    out.extend_from_slice(body);
}

fn checksum(header: &[u8; HEADER_BYTES], body: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&header[CHECKSUM_START..]), body)
}

fn invalid_data(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// Reads the next frame, of at most `bytes_max`. Returns None if the connection ended between two frames.
///
/// # Errors
/// When the peer sends an invalid frame, or the connection breaks.
pub(crate) async fn read_frame(
    input: &mut (impl AsyncRead + Unpin),
    bytes_max: usize,
) -> io::Result<Option<Frame>> {
    let mut header = [0; HEADER_BYTES];
    if input.read(&mut header[..1]).await? == 0 {
        return Ok(None);
    }
    input.read_exact(&mut header[1..]).await?;
    let (len, crc, group, [kind, version, _, _], request): (u32, u32, _, [u8; 4], _) =
        borsh::from_slice(&header)?;
    let len = len as usize;
    if !(HEADER_BYTES - 4..=bytes_max).contains(&len) {
        return Err(invalid_data(format!("invalid frame length: {len} bytes")));
    }
    let mut body = BytesMut::new();
    let mut missing = len + 4 - HEADER_BYTES;
    // The buffer grows with the bytes that arrive, not with the announced length.
    while missing > 0 {
        body.reserve(missing.min(1 << 20));
        let read = (&mut *input).take(missing as u64).read_buf(&mut body).await?;
        if read == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        missing -= read;
    }
    if checksum(&header, &body) != crc {
        return Err(invalid_data("a frame has the wrong checksum"));
    }
    let kind = match kind {
        1 => FrameKind::Request,
        2 => FrameKind::Response,
        kind => return Err(invalid_data(format!("unknown frame kind {kind}"))),
    };
    Ok(Some(Frame { group, kind, version, request, body: body.freeze() }))
}
