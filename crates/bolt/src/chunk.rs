//! Message framing: a message is a sequence of chunks (length, bytes) that ends with an empty chunk.
//!
//! [`Dechunker`] extracts messages from received bytes, regardless of packet boundaries. Single-chunk
//! messages, the common case, are returned without copying; others are reassembled. An empty chunk between
//! messages is a keep-alive and is skipped.

use bytes::{Buf, BytesMut};

/// The longest chunk that is written.
pub const CHUNK_BYTES_MAX: usize = u16::MAX as usize;

/// The buffer space that is reserved for the next read.
const READ_BYTES_MIN: usize = 8 * 1024;
/// Each read that fills the buffer doubles that space, up to this size. Writes that are read together share a log entry.
const READ_BYTES_MAX: usize = 64 * 1024;

/// A message was longer than allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageTooLong {
    pub bytes_max: usize,
}

/// Extracts messages from received bytes.
#[derive(Default)]
pub struct Dechunker {
    received: BytesMut,
    /// The message being reassembled.
    assembled: Vec<u8>,
    in_message: bool,
    /// Bytes at the front of `received` that belong to the last returned message.
    consumed: usize,
    /// The buffer space that is reserved for the next read, or 0 before the first one.
    read_bytes: usize,
}

impl Dechunker {
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the buffer to which received bytes are appended.
    pub fn buffer(&mut self) -> &mut BytesMut {
        self.release();
        &mut self.received
    }

    /// Returns the buffer with capacity for a large read. Otherwise it might fit only one of several pending
    /// messages.
    pub fn reserve_buffer(&mut self) -> &mut BytesMut {
        self.release();
        let (len, free) = (self.received.len(), self.received.capacity() - self.received.len());
        if free == 0 || self.read_bytes == 0 {
            self.read_bytes = (2 * self.read_bytes).clamp(READ_BYTES_MIN, READ_BYTES_MAX);
        }
        if free < self.read_bytes / 2 {
            self.received.reserve(self.read_bytes.max(len));
        }
        &mut self.received
    }

    /// Returns the number of received bytes not yet returned as a message.
    pub fn pending_bytes(&self) -> usize {
        self.received.len() - self.consumed + self.assembled.len()
    }

    /// Returns the next complete message, or None if more bytes must arrive first.
    pub fn next_message(&mut self, bytes_max: usize) -> Result<Option<&[u8]>, MessageTooLong> {
        self.release();
        if !self.in_message && !self.assembled.is_empty() {
            self.assembled.clear();
        }
        loop {
            let Some((header, rest)) = self.received.split_first_chunk::<2>() else {
                return Ok(None);
            };
            let length = usize::from(u16::from_be_bytes(*header));
            if length == 0 {
                self.received.advance(2);
                if self.in_message {
                    self.in_message = false;
                    return Ok(Some(&self.assembled));
                }
                continue;
            }
            if self.assembled.len() + length > bytes_max {
                return Err(MessageTooLong { bytes_max });
            }
            if rest.len() < length + 2 {
                // Zero-copy requires the end marker too. If only the marker is missing, copy the chunk to
                // `assembled`.
                if rest.len() < length {
                    return Ok(None);
                }
            } else if !self.in_message && rest[length..length + 2] == [0, 0] {
                self.consumed = length + 4;
                return Ok(Some(&self.received[2..2 + length]));
            }
            self.in_message = true;
            self.assembled.extend_from_slice(&rest[..length]);
            self.received.advance(2 + length);
        }
    }

    fn release(&mut self) {
        if self.consumed > 0 {
            self.received.advance(self.consumed);
            self.consumed = 0;
        }
    }

    /// Frees buffers that have grown beyond `capacity_max` in a burst.
    pub fn shrink(&mut self, capacity_max: usize) {
        // `capacity` does not count the part of the allocation that was consumed.
        if self.received.is_empty() && self.received.try_reclaim(capacity_max + 1) {
            (self.received, self.read_bytes) = (BytesMut::new(), 0);
        }
        if !self.in_message && self.assembled.capacity() > capacity_max {
            self.assembled = Vec::new();
        }
    }
}

/// Begins a message in `out`. The result must be passed to [`end_message`].
pub fn begin_message(out: &mut Vec<u8>) -> usize {
    let start = out.len();
    out.extend_from_slice(&[0, 0]);
    start
}

/// Returns an upper bound on the bytes that [`end_message`] adds to a message of this length.
pub fn framing_bytes(length: usize) -> usize {
    2 * (length / CHUNK_BYTES_MAX + 1)
}

/// Ends the message that began at `start`: writes the chunk headers and the end marker.
pub fn end_message(out: &mut Vec<u8>, start: usize) {
    let length = out.len() - start - 2;
    debug_assert!(length > 0, "a message has at least a two-byte header");
    if let Ok(short) = u16::try_from(length) {
        out[start..start + 2].copy_from_slice(&short.to_be_bytes());
    } else {
        split_into_chunks(out, start, length);
    }
    out.extend_from_slice(&[0, 0]);
}

/// Inserts the headers of the second and all later chunks. The last chunk is moved first, so that no chunk
/// overwrites another.
fn split_into_chunks(out: &mut Vec<u8>, start: usize, length: usize) {
    let chunks = length.div_ceil(CHUNK_BYTES_MAX);
    out.resize(out.len() + 2 * (chunks - 1), 0);
    let body = start + 2;
    for chunk in (0..chunks).rev() {
        let from = body + chunk * CHUNK_BYTES_MAX;
        let chunk_length = CHUNK_BYTES_MAX.min(length - chunk * CHUNK_BYTES_MAX);
        let to = from + 2 * chunk;
        out.copy_within(from..from + chunk_length, to);
        out[to - 2..to].copy_from_slice(&(chunk_length as u16).to_be_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn framed(body: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        let start = begin_message(&mut out);
        out.extend_from_slice(body);
        end_message(&mut out, start);
        out
    }

    fn messages(stream: &[u8], size: usize) -> Vec<Vec<u8>> {
        let mut dechunker = Dechunker::new();
        let mut found = Vec::new();
        for part in stream.chunks(size) {
            dechunker.buffer().extend_from_slice(part);
            while let Some(message) = dechunker.next_message(1 << 20).expect("message within the size limit")
            {
                found.push(message.to_vec());
            }
        }
        found
    }

    #[test]
    fn messages_round_trip_at_chunk_boundaries() {
        for length in [1usize, 2, 65_534, 65_535, 65_536, 65_537, 131_070, 131_071, 200_000] {
            let body: Vec<u8> = (0..length).map(|i| (i % 251) as u8).collect();
            let stream = framed(&body);
            let chunks = length.div_ceil(CHUNK_BYTES_MAX);
            assert_eq!(stream.len(), length + 2 * chunks + 2, "one header per chunk plus the end marker");
            assert_eq!(messages(&stream, usize::MAX), std::slice::from_ref(&body));
            assert_eq!(messages(&stream, 1000), [body]);
        }
    }

    #[test]
    fn a_stream_split_at_every_byte_gives_the_same_messages() {
        let mut stream = vec![0, 0];
        stream.extend(framed(b"first"));
        stream.extend([0, 0, 0, 0]);
        stream.extend([0, 2, b's', b'e', 0, 4, b'c', b'o', b'n', b'd', 0, 0]);
        stream.extend(framed(&[0, 0, 0, 0]));
        let expected = [b"first".to_vec(), b"second".to_vec(), vec![0, 0, 0, 0]];
        for size in 1..=stream.len() {
            assert_eq!(messages(&stream, size), expected, "reads of {size} bytes");
        }
    }

    #[test]
    fn message_size_limit_is_inclusive() {
        for (length, fits) in [(99, true), (100, true), (101, false)] {
            let mut dechunker = Dechunker::new();
            dechunker.buffer().extend_from_slice(&framed(&vec![7; length]));
            assert_eq!(dechunker.next_message(100).is_ok(), fits, "{length} bytes of 100");
        }
        // The declared length is rejected before the payload arrives.
        let mut dechunker = Dechunker::new();
        dechunker.buffer().extend_from_slice(&[0xFF, 0xFF]);
        assert_eq!(dechunker.next_message(100), Err(MessageTooLong { bytes_max: 100 }));
        // Small chunks of an unterminated message count toward the limit.
        let mut dechunker = Dechunker::new();
        for _ in 0..34 {
            dechunker.buffer().extend_from_slice(&[0, 3, 1, 2, 3]);
        }
        assert_eq!(dechunker.next_message(100), Err(MessageTooLong { bytes_max: 100 }));
    }
}
