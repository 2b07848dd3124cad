//! The parsers of this crate that are not public, for the fuzzer in `tools/fuzz`. Each function may reject
//! its input, but must not panic.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bytes::{Bytes, BytesMut};

use crate::GroupId;
use crate::consensus::convert::decode_membership;
use crate::consensus::snapshot_header::{SnapshotHeader, read_header, write_header};
use crate::messages::{Request, Response};
use crate::network::frame::{Frame, FrameKind, put_frame, read_frame};
use crate::version::FIRST_VERSION;

/// Reads frames, and the message in each.
pub fn peer_frames(mut bytes: &[u8]) {
    // Reading from memory never has to wait.
    let mut context = Context::from_waker(Waker::noop());
    while let Poll::Ready(Ok(Some(frame))) = pin!(read_frame(&mut bytes, 1 << 20)).poll(&mut context) {
        if frame.kind == FrameKind::Response {
            drop(Response::decode(frame.body));
        } else if let Ok(Request::Append { entries, .. }) = Request::decode(frame.body) {
            entries.iter().for_each(|entry| drop(decode_membership(&entry.payload)));
        }
    }
}

/// Returns a message in a frame.
pub fn framed(body: &Bytes, is_response: bool) -> Vec<u8> {
    let mut out = BytesMut::new();
    let kind = if is_response { FrameKind::Response } else { FrameKind::Request };
    put_frame(
        &mut out,
        &Frame { group: GroupId(0), kind, version: FIRST_VERSION, request: 1, body: body.clone() },
    );
    out.to_vec()
}

/// Reads the header of a snapshot file.
pub fn snapshot_header(mut bytes: &[u8]) {
    drop(read_header(&mut bytes));
}

/// Returns a valid header of a snapshot file.
pub fn sample_snapshot_header() -> Vec<u8> {
    let header = SnapshotHeader { last: None, membership_id: None, membership: Bytes::new(), ids_max: 3 };
    let mut out = Vec::new();
    write_header(&header, &([7; 16], crate::GroupId::SYSTEM), &mut out).map(|()| out).unwrap_or_default()
}
