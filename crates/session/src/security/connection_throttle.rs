//! Throttles addresses whose connections fail the protocol handshake or never log in.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_raft::network::Rejections;

/// The delay per recent failed connection from the same address.
const DELAY_PER_FAILURE: Duration = Duration::from_millis(2);
const WAIT_MAX: Duration = Duration::from_millis(200);

/// The addresses with recent failed connections.
pub struct ConnectionThrottle(Mutex<Rejections>);

impl Default for ConnectionThrottle {
    fn default() -> Self {
        Self(Mutex::new(Rejections::new(DELAY_PER_FAILURE, WAIT_MAX)))
    }
}

impl ConnectionThrottle {
    /// Records a failed connection or wrong password.
    pub fn record(&self, address: Option<SocketAddr>) {
        if let Some(address) = address {
            self.0.lock().record(address.ip(), Instant::now());
        }
    }

    /// Waits before a new connection from this address is read. Most do not have to wait.
    pub async fn pause(&self, address: Option<SocketAddr>) {
        let Some(address) = address else { return };
        let wait = self.0.lock().wait(address.ip(), Instant::now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
    }
}
