//! The transport between nodes: requests and responses. Each kind of request has its own connection, to avoid
//! head-of-line blocking.
//!
//! A connection begins with a [`handshake`], in which both nodes prove that they belong to the cluster.
//!
//! [`Transport`] is the interface that consensus uses. Production uses [`tcp`](mod@tcp), and a simulation has
//! its own.

mod accept;
mod connection_limits;
mod dial;
pub(crate) mod frame;
pub(crate) mod handshake;
#[cfg(test)]
mod handshake_tests;
pub(crate) mod listen;
pub(crate) mod proof;
mod rejections;
pub(crate) mod secrets;
mod socket;
pub(crate) mod stream;
pub(crate) mod tcp;
#[cfg(test)]
mod tls_tests;

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::limits::{ENTRIES_FRAME_BYTES_MAX, SMALL_FRAME_BYTES_MAX, SNAPSHOT_FRAME_BYTES_MAX};
use crate::{GroupId, MemberId, NodeAddress};

pub use self::accept::Acceptor;
pub use self::handshake::PEER_PROTOCOL_VERSION;
pub use self::rejections::Rejections;
pub use self::socket::TlsSocket;
pub use self::stream::{MaybeTls, PeerStream};
pub use crate::config::tls::{PeerTls, TlsConfigurations};

/// The kinds of connections between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Channel {
    /// Votes, heartbeats, and transfers of leadership.
    Heartbeat = 0,
    /// Log entries.
    Append = 1,
    /// Chunks of snapshots.
    Snapshot = 2,
    /// Requests of followers for a read index.
    Read = 3,
    /// A plain byte stream after the handshake. The peer passes it to its `StreamHandler`.
    Stream = 4,
}

impl Channel {
    pub(crate) fn from_byte(byte: u8) -> Option<Channel> {
        [Channel::Heartbeat, Channel::Append, Channel::Snapshot, Channel::Read, Channel::Stream]
            .into_iter()
            .find(|l| *l as u8 == byte)
    }

    /// Returns the maximum size of a request on this kind of connection.
    pub(crate) fn frame_bytes_max(self) -> usize {
        match self {
            Channel::Append => ENTRIES_FRAME_BYTES_MAX,
            Channel::Snapshot => SNAPSHOT_FRAME_BYTES_MAX,
            Channel::Heartbeat | Channel::Read | Channel::Stream => SMALL_FRAME_BYTES_MAX,
        }
    }
}

/// Why a request got no response.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CallError {
    /// The peer's address refused the connection, or no address is known.
    #[error("unreachable: {0}")]
    Unreachable(String),
    #[error("request timed out")]
    Timeout,
    #[error("{0}")]
    Broken(String),
}

/// Resolves to the bytes of a response.
pub type ResponseFuture = Pin<Box<dyn Future<Output = Bytes> + Send>>;

/// Handles requests: takes the node that sends a request, the group that it is for, and its bytes.
pub type PeerHandler = Arc<dyn Fn(MemberId, GroupId, Bytes) -> ResponseFuture + Send + Sync>;

/// Handles the requests for one group. Takes the node that sends a request, and its bytes.
pub(crate) type GroupHandler = Arc<dyn Fn(MemberId, Bytes) -> ResponseFuture + Send + Sync>;

pub type CallFuture = Pin<Box<dyn Future<Output = Result<Bytes, CallError>> + Send>>;

/// A request to a member of a group.
#[derive(Clone, Debug)]
pub struct GroupRequest {
    pub group: GroupId,
    pub bytes: Bytes,
}

/// Sends requests to peers. Making a call is cheap. A call ends after `ttl` at the latest, even if it has to
/// connect first.
pub trait Transport: Send + Sync + 'static {
    /// Sends a request to the member of its group on node `to`.
    fn call(&self, to: MemberId, channel: Channel, request: GroupRequest, ttl: Duration) -> CallFuture;

    /// Returns whether this node accepts peer connections. Simulated nodes always do.
    fn is_listening(&self) -> bool {
        true
    }

    /// Adds or updates a peer's address before it is contacted. A transport without addresses can ignore
    /// this.
    fn add_peer(&self, _id: MemberId, _address: &NodeAddress) {}

    /// Updates the members of a group, and closes connections to nodes that are in no group.
    fn set_members(&self, _group: GroupId, _members: &BTreeMap<MemberId, NodeAddress>) {}
}
