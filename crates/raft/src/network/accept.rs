//! An accept loop that survives errors.

use std::time::Duration;

use samyama_base::log_throttle::LogThrottle;
use tokio::net::{TcpListener, TcpStream};

/// The pause after an error.
const ERROR_DELAY: Duration = Duration::from_millis(50);
/// Tokio's default of 128 overflows in a burst, and each dropped SYN costs its client a second.
const BACKLOG: i32 = 4_096;

/// A listener that continues after errors.
pub struct Acceptor {
    listener: TcpListener,
    /// What is accepted, for messages: "a Bolt connection", for example.
    description: &'static str,
    failures: LogThrottle,
}

impl Acceptor {
    pub fn new(listener: TcpListener, description: &'static str) -> Self {
        if let Err(error) = socket2::SockRef::from(&listener).listen(BACKLOG) {
            tracing::debug!(%error, "the listen backlog could not be raised");
        }
        Self { listener, description, failures: LogThrottle::default() }
    }

    /// Waits for the next connection.
    pub async fn next(&self) -> TcpStream {
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => return stream,
                Err(error) => {
                    // For example, the process has no file descriptors left. Open connections are not
                    // affected.
                    if let Some(suppressed) = self.failures.due() {
                        tracing::warn!(suppressed, %error, "{} could not be accepted", self.description);
                    }
                    tokio::time::sleep(ERROR_DELAY).await;
                }
            }
        }
    }
}
