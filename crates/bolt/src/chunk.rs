//! Message framing: a message is a sequence of chunks (length, bytes) that ends with an empty chunk.
//!
//! [`Dechunker`] extracts the messages from the bytes that have arrived, however the network has split them.
//! A message in one chunk, as nearly all are, is returned without a copy. Other messages are put together
//! first. An empty chunk between two messages is a keep-alive and is skipped.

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
    /// Chunks of the message that is being put together.
    assembled: Vec<u8>,
    in_message: bool,
    /// The number of bytes at the front of `received` that belong to the message that was returned last.
    handed_out: usize,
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

    /// Returns the same buffer with enough free space for a large read. The space that happens to be free
    /// might hold only one message when eight have arrived.
    pub fn roomy_buffer(&mut self) -> &mut BytesMut {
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

    /// Returns how many bytes have arrived that do not belong to a returned message.
    pub fn pending_bytes(&self) -> usize {
        self.received.len() - self.handed_out + self.assembled.len()
    }

    /// Returns the next complete message, or None if more bytes must arrive first.
    pub fn next_message(&mut self, bytes_max: usize) -> Result<Option<&[u8]>, MessageTooLong> {
        self.release();
        if !self.in_message && !self.assembled.is_empty() {
            self.assembled.clear();
        }
        loop {
            let Some((head, rest)) = self.received.split_first_chunk::<2>() else {
                return Ok(None);
            };
            let length = usize::from(u16::from_be_bytes(*head));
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
                // A message can be returned without a copy only if its end mark has arrived too. If just the
                // end mark is missing, the chunk is copied to `assembled`.
                if rest.len() < length {
                    return Ok(None);
                }
            } else if !self.in_message && rest[length..length + 2] == [0, 0] {
                self.handed_out = length + 4;
                return Ok(Some(&self.received[2..2 + length]));
            }
            self.in_message = true;
            self.assembled.extend_from_slice(&rest[..length]);
            self.received.advance(2 + length);
        }
    }

    fn release(&mut self) {
        if self.handed_out > 0 {
            self.received.advance(self.handed_out);
            self.handed_out = 0;
        }
    }

    /// Frees buffers that have grown beyond `bytes_kept` in a burst.
    pub fn shrink(&mut self, bytes_kept: usize) {
        // `capacity` does not count the part of the allocation that was consumed.
        if self.received.is_empty() && self.received.try_reclaim(bytes_kept + 1) {
            (self.received, self.read_bytes) = (BytesMut::new(), 0);
        }
        if !self.in_message && self.assembled.capacity() > bytes_kept {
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

/// Returns at most how many bytes [`end_message`] adds to a message of this length.
pub fn framing_bytes(length: usize) -> usize {
    2 * (length / CHUNK_BYTES_MAX + 1)
}

/// Ends the message that began at `start`: writes the chunk headers and the end mark.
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

    fn messages(stream: &[u8], piece: usize) -> Vec<Vec<u8>> {
        let mut dechunker = Dechunker::new();
        let mut found = Vec::new();
        for part in stream.chunks(piece) {
            dechunker.buffer().extend_from_slice(part);
            while let Some(message) = dechunker.next_message(1 << 20).expect("no message here is too long") {
                found.push(message.to_vec());
            }
        }
        found
    }

    #[test]
    fn messages_at_the_edges_of_a_chunk_survive() {
        for length in [1usize, 2, 65_534, 65_535, 65_536, 65_537, 131_070, 131_071, 200_000] {
            let body: Vec<u8> = (0..length).map(|i| (i % 251) as u8).collect();
            let stream = framed(&body);
            let chunks = length.div_ceil(CHUNK_BYTES_MAX);
            assert_eq!(stream.len(), length + 2 * chunks + 2, "one header per chunk and the end mark");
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
        for cut in 1..=stream.len() {
            assert_eq!(messages(&stream, cut), expected, "pieces of {cut} bytes");
        }
    }

    #[test]
    fn a_message_may_have_the_greatest_length_and_no_more() {
        for (length, fits) in [(99, true), (100, true), (101, false)] {
            let mut dechunker = Dechunker::new();
            dechunker.buffer().extend_from_slice(&framed(&vec![7; length]));
            assert_eq!(dechunker.next_message(100).is_ok(), fits, "{length} bytes of 100");
        }
        // The declared length alone is refused, before its bytes arrive.
        let mut dechunker = Dechunker::new();
        dechunker.buffer().extend_from_slice(&[0xFF, 0xFF]);
        assert_eq!(dechunker.next_message(100), Err(MessageTooLong { bytes_max: 100 }));
        // Small chunks without an end add up.
        let mut dechunker = Dechunker::new();
        for _ in 0..34 {
            dechunker.buffer().extend_from_slice(&[0, 3, 1, 2, 3]);
        }
        assert_eq!(dechunker.next_message(100), Err(MessageTooLong { bytes_max: 100 }));
    }
}
