//! TCP keepalive for the connections of clients.

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

use crate::limits::{KEEPALIVE_AFTER, KEEPALIVE_INTERVAL};

/// Lets the system ask whether the other machine still exists when nothing comes from it. A machine that
/// loses its power closes no connection, and everything that its client has open would stay open for ever.
pub fn notice_lost_peers(stream: &TcpStream) {
    let asking = TcpKeepalive::new().with_time(KEEPALIVE_AFTER).with_interval(KEEPALIVE_INTERVAL);
    if let Err(error) = SockRef::from(stream).set_tcp_keepalive(&asking) {
        tracing::debug!(%error, "could not enable TCP keepalive");
    }
}
