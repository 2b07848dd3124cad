//! The header of a snapshot file. It precedes the state machine's own stream and has its own checksum.

use std::io::{self, Read, Write};

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use samyama_bytes::{FormatError, read_block, write_block};

use crate::log::LogId;
use crate::{ClusterId, GroupId};

const MAGIC: &[u8; 8] = b"SAMYSNAP";
const VERSION: u8 = 3;
const HEADER_BYTES_MAX: usize = 1 << 20;

/// The cluster and the group to which a snapshot belongs.
pub(crate) type SnapshotOwner = (ClusterId, GroupId);

/// The snapshot metadata.
#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct SnapshotHeader {
    /// The last log id that the snapshot covers.
    pub(crate) last: Option<LogId>,
    /// The log id of the newest membership that the snapshot covers, and the encoded membership.
    pub(crate) membership_id: Option<LogId>,
    pub(crate) membership: Bytes,
    /// The highest member id ever used.
    pub(crate) ids_max: u64,
}

pub(crate) fn write_header(
    header: &SnapshotHeader,
    owner: &SnapshotOwner,
    out: &mut dyn Write,
) -> io::Result<()> {
    out.write_all(MAGIC)?;
    write_block(&(VERSION, owner, header), out)
}

pub(crate) fn read_header(mut input: &mut dyn Read) -> io::Result<(SnapshotOwner, SnapshotHeader)> {
    if <[u8; 8]>::deserialize_reader(&mut input)? != *MAGIC {
        return Err(FormatError("bad magic number for a snapshot".into()).into());
    }
    match read_block(input, "its header", HEADER_BYTES_MAX)? {
        (VERSION, owner, header) => Ok((owner, header)),
        (version, ..) => {
            Err(FormatError(format!("format version {version}; this program reads {VERSION}")).into())
        }
    }
}
