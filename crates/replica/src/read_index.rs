//! Batches concurrent reads into shared read index requests.
//!
//! A read may only share a request sent after the read arrived, so reads accumulate until the next request.
//! At most `ROUNDS_MAX` requests are in flight.

use std::sync::Arc;
use std::time::Duration;

use samyama_raft::{LogIndex, ReadError};
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::host::{Boxed, Host, with_timeout};
use crate::limits::READ_RETRY_DELAY;

type ReadReply = oneshot::Sender<Result<LogIndex, ReadError>>;
/// The maximum number of requests in flight.
const ROUNDS_MAX: usize = 2;

pub struct ReadIndexBatcher {
    requests: mpsc::UnboundedSender<(Duration, ReadReply)>,
    host: Arc<dyn Host>,
}

impl ReadIndexBatcher {
    /// `request_index` requests a read index from the log. It must not reuse a response from before the call.
    pub fn start(
        host: Arc<dyn Host>,
        request_index: impl Fn(Duration) -> Boxed<Result<LogIndex, ReadError>> + Send + 'static,
    ) -> Self {
        let (requests, mut waiting) = mpsc::unbounded_channel::<(Duration, ReadReply)>();
        let tasks = Arc::clone(&host);
        host.spawn(Box::pin(async move {
            let rounds = Arc::new(Semaphore::new(ROUNDS_MAX));
            let mut is_busy = false;
            while let Some(first) = waiting.recv().await {
                let Ok(permit) = Arc::clone(&rounds).acquire_owned().await else { return };
                if is_busy {
                    // Sessions whose requests have arrived run first, so that their reads join this round.
                    tasks.yield_now().await;
                }
                let mut round = vec![first];
                while let Ok(next) = waiting.try_recv() {
                    round.push(next);
                }
                is_busy = round.len() > 1;
                let timeout = round.iter().map(|(timeout, _)| *timeout).max().unwrap_or_default();
                // Send the request only after all reads in this round have arrived.
                let request = request_index(timeout);
                tasks.spawn(Box::pin(async move {
                    let response = request.await;
                    drop(permit);
                    for (_, reply) in round {
                        // The reader may have been cancelled.
                        drop(reply.send(response.clone()));
                    }
                }));
            }
        }));
        Self { requests, host }
    }

    /// Returns a locally applied log index that covers every write acknowledged before this call. While there
    /// is no leader it retries until `timeout`, because an election is much faster than a client retry.
    pub async fn read_index(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        let deadline = self.host.now() + timeout;
        loop {
            let remaining = deadline.saturating_duration_since(self.host.now());
            match self.request_index(remaining).await {
                Err(ReadError::NoLeader | ReadError::NoQuorum) if !remaining.is_zero() => {
                    self.host.sleep_until(self.host.now() + READ_RETRY_DELAY.min(remaining)).await;
                }
                result => return result,
            }
        }
    }

    async fn request_index(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        let (reply, response) = oneshot::channel();
        let stopped = || ReadError::Fatal("the node has stopped".into());
        self.requests.send((timeout, reply)).map_err(|_| stopped())?;
        match with_timeout(&*self.host, timeout, response).await {
            Some(response) => response.map_err(|_| stopped())?,
            None => Err(ReadError::Timeout),
        }
    }
}
