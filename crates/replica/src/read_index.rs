//! Asks for read indexes, with one question to the log for all reads that wait at the same time.
//!
//! A read may share a question only if the question is sent after the read has arrived. So reads are
//! collected until the next question is sent. At most `ROUNDS_MAX` questions are under way at a time.

use std::sync::Arc;
use std::time::Duration;

use samyama_raft::{LogIndex, ReadError};
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::host::{Boxed, Host, within};
use crate::limits::READ_RETRY_PAUSE;

type ReadReply = oneshot::Sender<Result<LogIndex, ReadError>>;
/// The largest number of questions under way.
const ROUNDS_MAX: usize = 2;

/// Gives read indexes to the reads of one database.
pub struct ReadIndexBatcher {
    arrivals: mpsc::UnboundedSender<(Duration, ReadReply)>,
    host: Arc<dyn Host>,
}

impl ReadIndexBatcher {
    /// `ask` asks the log for a read index. It must not use an answer that is older than the call.
    pub fn start(
        host: Arc<dyn Host>,
        ask: impl Fn(Duration) -> Boxed<Result<LogIndex, ReadError>> + Send + 'static,
    ) -> Self {
        let (arrivals, mut waiting) = mpsc::unbounded_channel::<(Duration, ReadReply)>();
        let tasks = Arc::clone(&host);
        host.spawn(Box::pin(async move {
            let rounds = Arc::new(Semaphore::new(ROUNDS_MAX));
            let mut is_busy = false;
            while let Some(first) = waiting.recv().await {
                let Ok(permit) = Arc::clone(&rounds).acquire_owned().await else { return };
                if is_busy {
                    // Sessions whose requests have arrived run first, so that their reads join this round.
                    tasks.give_way().await;
                }
                let mut round = vec![first];
                while let Ok(next) = waiting.try_recv() {
                    round.push(next);
                }
                is_busy = round.len() > 1;
                let timeout = round.iter().map(|(timeout, _)| *timeout).max().unwrap_or_default();
                // The question is asked only now, when all reads of this round have arrived.
                let question = ask(timeout);
                tasks.spawn(Box::pin(async move {
                    let answer = question.await;
                    drop(permit);
                    for (_, reply) in round {
                        // A reader that has gone away needs no answer.
                        drop(reply.send(answer.clone()));
                    }
                }));
            }
        }));
        Self { arrivals, host }
    }

    /// Returns a read index: a log index that is at or after every write acknowledged before this call, and
    /// that this node has applied. While no leader is known it asks again until `timeout`, because an
    /// election is much faster than a client that is refused and has to try again.
    pub async fn read_index(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        let deadline = self.host.now() + timeout;
        loop {
            let left = deadline.saturating_duration_since(self.host.now());
            match self.ask(left).await {
                Err(ReadError::NoLeader | ReadError::NoQuorum) if !left.is_zero() => {
                    self.host.sleep_until(self.host.now() + READ_RETRY_PAUSE.min(left)).await;
                }
                done => return done,
            }
        }
    }

    async fn ask(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        let (reply, answer) = oneshot::channel();
        let stopped = || ReadError::Fatal("the node has stopped".into());
        self.arrivals.send((timeout, reply)).map_err(|_| stopped())?;
        match within(&*self.host, timeout, answer).await {
            Some(answer) => answer.map_err(|_| stopped())?,
            None => Err(ReadError::Timeout),
        }
    }
}
