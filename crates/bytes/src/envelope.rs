//! Checksums, and the envelope of files and messages that another version of Samyama may read.

use crate::{ReadBytes, WriteBytes};

/// The number of bytes that [`envelope()`] adds to the content.
pub const ENVELOPE_BYTES: usize = 8 + 2 + 4;

/// Returns `magic | version u16 | content | crc32c u32`. The checksum covers everything before it.
pub fn envelope(magic: &[u8; 8], version: u16, content: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(ENVELOPE_BYTES + content.len());
    out.put_slice(magic);
    out.put_u16(version);
    out.put_slice(content);
    put_checksum(&mut out);
    out
}

/// Why [`open_envelope`] rejects an envelope.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EnvelopeError {
    /// The input is too short, or has the wrong magic number.
    Magic,
    Checksum,
    /// The envelope is intact, but has a different version.
    Version(u16),
}

/// Verifies an envelope created by [`envelope()`] and returns its content.
pub fn open_envelope<'a>(magic: &[u8; 8], version: u16, bytes: &'a [u8]) -> Result<&'a [u8], EnvelopeError> {
    if bytes.len() < ENVELOPE_BYTES || !bytes.starts_with(magic) {
        return Err(EnvelopeError::Magic);
    }
    let mut content = &verify_checksum(bytes).ok_or(EnvelopeError::Checksum)?[magic.len()..];
    match content.take_u16() {
        Ok(found) if found == version => Ok(content),
        Ok(found) => Err(EnvelopeError::Version(found)),
        Err(_) => Err(EnvelopeError::Magic),
    }
}

/// Appends the CRC32C of everything that `out` contains.
pub fn put_checksum(out: &mut Vec<u8>) {
    let crc = crc32c::crc32c(out);
    out.put_u32(crc);
}

/// Returns the bytes before the CRC32C at the end of `bytes`. Returns None if the checksum is wrong.
pub fn verify_checksum(bytes: &[u8]) -> Option<&[u8]> {
    let (content, crc) = bytes.split_last_chunk()?;
    (crc32c::crc32c(content) == u32::from_le_bytes(*crc)).then_some(content)
}
