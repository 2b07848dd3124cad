//! The writing half of a connection. It also encodes the records of a backend.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use parking_lot::Mutex;
use samyama_api::{OutputMemory, RecordSink};
use samyama_graph::Value;
use samyama_graph::entity_records::Entities;
use tokio::io::AsyncWrite;

use crate::chunk::{begin_message, end_message, framing_bytes};
use crate::limits::{FLUSH_BYTES, RETAINED_BUFFER_BYTES};
use crate::message::tag;
use crate::packstream::{EncodeError, Encoder, write_record};
use crate::version::Dialect;

/// Complete messages awaiting a socket write. The lock is never held across an await, because the connection
/// may need to send a keep-alive while a backend call is flushing records.
pub(super) struct Output<W> {
    writer: W,
    pending: Vec<u8>,
    /// Bytes of `pending` already written.
    written: usize,
    /// When the current write stall began, if any.
    stalled_since: Option<Instant>,
    failed: bool,
}

impl<W: AsyncWrite + Unpin> Output<W> {
    pub fn new(writer: W) -> Self {
        Self { writer, pending: Vec::new(), written: 0, stalled_since: None, failed: false }
    }

    /// Queues complete messages, leaving `messages` empty.
    pub fn push(&mut self, messages: &mut Vec<u8>) {
        if messages.is_empty() {
            return;
        }
        if self.pending.is_empty() {
            std::mem::swap(&mut self.pending, messages);
        } else if messages.len() > RETAINED_BUFFER_BYTES.max(self.pending.len()) {
            // A large record stays in the buffer that was charged for it.
            messages.splice(..0, self.pending.drain(..));
            std::mem::swap(&mut self.pending, messages);
        } else {
            self.pending.extend_from_slice(messages);
            messages.clear();
        }
        if messages.capacity() > RETAINED_BUFFER_BYTES {
            *messages = Vec::new();
        }
    }

    pub fn shrink_to(&mut self, bytes: usize) {
        self.pending.shrink_to(bytes);
    }

    /// Returns how many bytes have not been written to the socket yet.
    pub fn len(&self) -> usize {
        self.pending.len() - self.written
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns when the current write stall began, if any.
    pub fn stalled_since(&self) -> Option<Instant> {
        self.stalled_since
    }

    /// Marks the connection as failed, so every later flush fails.
    pub fn fail(&mut self) {
        self.failed = true;
    }

    pub fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.failed {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        while self.written < self.pending.len() {
            let rest = &self.pending[self.written..];
            match Pin::new(&mut self.writer).poll_write(cx, rest) {
                Poll::Ready(Ok(0)) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Poll::Ready(Ok(count)) => {
                    self.written += count;
                    self.stalled_since = None;
                }
                Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                Poll::Pending => {
                    self.stalled_since.get_or_insert_with(Instant::now);
                    return Poll::Pending;
                }
            }
        }
        // The TLS or WebSocket layer may still be buffering bytes.
        let flushed = Pin::new(&mut self.writer).poll_flush(cx);
        if flushed.is_pending() {
            self.stalled_since.get_or_insert_with(Instant::now);
        }
        ready!(flushed)?;
        self.stalled_since = None;
        self.written = 0;
        self.pending.clear();
        if self.pending.capacity() > RETAINED_BUFFER_BYTES {
            self.pending = Vec::new();
        }
        Poll::Ready(Ok(()))
    }

    pub fn poll_shutdown(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.writer).poll_shutdown(cx)
    }
}

/// Writes all pending bytes to the socket.
pub(super) async fn flush<W: AsyncWrite + Unpin>(output: &Mutex<Output<W>>) -> io::Result<()> {
    poll_fn(|cx| output.lock().poll_flush(cx)).await
}

/// Encodes backend records as they arrive and writes them to the socket in batches.
pub(super) struct RecordWriter<'a, W> {
    messages: &'a mut Vec<u8>,
    memory: &'a mut OutputMemory,
    output: &'a Mutex<Output<W>>,
    dialect: Dialect,
    /// The error of a record that could not be encoded. All later records are dropped, and the request fails.
    pub failure: Option<EncodeError>,
}

impl<'a, W> RecordWriter<'a, W> {
    pub fn new(
        messages: &'a mut Vec<u8>,
        memory: &'a mut OutputMemory,
        output: &'a Mutex<Output<W>>,
        dialect: Dialect,
    ) -> Self {
        Self { messages, memory, output, dialect, failure: None }
    }

    /// Appends a RECORD message, or nothing if its values cannot be encoded.
    fn append(&mut self, write_values: impl FnOnce(&mut Self) -> Result<(), EncodeError>) {
        if self.failure.is_some() {
            return;
        }
        let start = begin_message(self.messages);
        Encoder::new(self.messages).structure(tag::RECORD, 1);
        let written = write_values(self).and_then(|()| {
            let framing = framing_bytes(self.messages.len());
            Ok(self.memory.grow(self.messages, framing)?)
        });
        match written {
            Ok(()) => end_message(self.messages, start),
            Err(error) => {
                self.messages.truncate(start);
                self.messages.shrink_to(RETAINED_BUFFER_BYTES);
                self.failure = Some(error);
            }
        }
    }
}

impl<W: AsyncWrite + Unpin + Send> RecordSink for RecordWriter<'_, W> {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        self.append(|writer| write_record(writer.messages, values, writer.dialect, entities, writer.memory));
    }

    fn raw(&mut self, record: &[u8]) {
        self.append(|writer| {
            writer.memory.grow(writer.messages, record.len())?;
            writer.messages.extend_from_slice(record);
            Ok(())
        });
    }

    fn is_full(&self) -> bool {
        self.messages.len() >= FLUSH_BYTES
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.failure.is_some() {
            // The request failed, so no more records are needed.
            return Err(io::ErrorKind::InvalidData.into());
        }
        if !self.is_full() {
            return Ok(());
        }
        self.output.lock().push(self.messages);
        flush(self.output).await?;
        self.memory.release();
        Ok(())
    }
}
