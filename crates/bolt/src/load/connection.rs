//! One connection of the load generator.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Instant;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::Window;
use super::counters::SharedCounters;
use super::request::{Random, Requests};
use crate::chunk::{Dechunker, begin_message, end_message};
use crate::failure::read_failure;
use crate::limits::{MESSAGE_BYTES_MAX, RESPONSE_NESTING_DEPTH_MAX};
use crate::message::tag;
use crate::packstream::{Decoder, Encoder, Interner, UtcOnly};

/// The request that the next SUCCESS responds to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Expected {
    Run,
    Pull,
    /// RESET after a failure. The server ignores the requests in between.
    Reset,
}

pub(super) struct Driver<S> {
    stream: S,
    requests: Arc<Requests>,
    depth: usize,
    window: Window,
    /// The index of this connection across all threads.
    number: usize,
    random: Random,
    dechunker: Dechunker,
    out: Vec<u8>,
    /// Send times of the requests in flight.
    in_flight: VecDeque<Instant>,
    expected: Expected,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Driver<S> {
    pub fn new(stream: S, requests: Arc<Requests>, number: usize, depth: usize, window: Window) -> Self {
        let random = requests.random(number as u64);
        Self {
            stream,
            requests,
            depth,
            window,
            number,
            random,
            dechunker: Dechunker::new(),
            out: Vec::new(),
            in_flight: VecDeque::with_capacity(depth),
            expected: Expected::Run,
        }
    }

    /// Sends requests until the window ends or the request limit is reached, then waits for all responses.
    /// Returns early on disconnect.
    pub async fn run(mut self, counters: SharedCounters) {
        if let Err(error) = self.run_requests(&counters).await {
            let lost = self.in_flight.len() as u64;
            counters.borrow_mut().connection_lost(&error.to_string(), lost);
        }
    }

    async fn run_requests(&mut self, counters: &SharedCounters) -> io::Result<()> {
        loop {
            let now = Instant::now();
            let refills = self.in_flight.len() <= self.depth / 2;
            if refills && self.expected != Expected::Reset && now < self.window.until {
                while self.in_flight.len() < self.depth && self.requests.take() {
                    self.requests.write(&mut self.out, self.number, &self.random);
                    self.in_flight.push_back(now);
                }
            }
            if !self.out.is_empty() {
                self.stream.write_all(&self.out).await?;
                // TLS may buffer the last bytes until flushed.
                self.stream.flush().await?;
                self.out.clear();
            }
            if self.in_flight.is_empty() && self.expected != Expected::Reset {
                return Ok(());
            }
            if self.stream.read_buf(self.dechunker.reserve_buffer()).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.read_responses(counters)?;
        }
    }

    fn read_responses(&mut self, counters: &SharedCounters) -> io::Result<()> {
        let now = Instant::now();
        let mut counters = counters.borrow_mut();
        loop {
            let message = match self.dechunker.next_message(MESSAGE_BYTES_MAX) {
                Ok(Some(message)) => message,
                Ok(None) => return Ok(()),
                Err(_) => return Err(io::Error::other("response too long")),
            };
            match (message.get(1).copied(), self.expected) {
                (Some(tag::RECORD), _) => counters.rows += 1,
                (Some(tag::SUCCESS), Expected::Run) => self.expected = Expected::Pull,
                (Some(tag::SUCCESS), Expected::Pull) => {
                    self.expected = Expected::Run;
                    if let Some(sent) = self.in_flight.pop_front() {
                        counters.completed(sent, now);
                    }
                }
                (Some(tag::SUCCESS), Expected::Reset) => {
                    self.expected = Expected::Run;
                    counters.ignored(self.in_flight.len() as u64, now);
                    self.in_flight.clear();
                }
                (Some(tag::IGNORED), Expected::Reset) => {}
                (Some(tag::FAILURE), Expected::Run | Expected::Pull) => {
                    counters.failed(&failure_code(message), now);
                    self.in_flight.pop_front();
                    self.expected = Expected::Reset;
                    let reset = begin_message(&mut self.out);
                    Encoder::new(&mut self.out).structure(tag::RESET, 0);
                    end_message(&mut self.out, reset);
                }
                _ => return Err(io::Error::other("unexpected response from the server")),
            }
        }
    }
}

fn failure_code(message: &[u8]) -> String {
    let mut interner = Interner::new();
    let mut decoder = Decoder::new(message, RESPONSE_NESTING_DEPTH_MAX, &mut interner, &UtcOnly);
    let failure = decoder.structure().and_then(|_| decoder.dictionary()).map(read_failure);
    failure.map_or_else(|error| format!("unreadable failure: {error}"), |failure| failure.code)
}
