//! A value with its own checksum in a stream: `length u32 | crc32c u32 | the value in the Borsh encoding`.

use std::io::{self, Read, Write};

use borsh::{BorshDeserialize, BorshSerialize};

use crate::FormatError;

/// Writes a value as one block.
pub fn write_block(value: &impl BorshSerialize, mut out: &mut dyn Write) -> io::Result<()> {
    let content = borsh::to_vec(value)?;
    let length = u32::try_from(content.len()).map_err(|_| FormatError("a block exceeds 4 GiB".into()))?;
    (length, crc32c::crc32c(&content)).serialize(&mut out)?;
    out.write_all(&content)
}

/// Reads exactly `length` bytes, allocating only as they arrive. `subject` names them in errors.
///
/// # Errors
/// When `input` fails or ends early.
pub fn read_bytes(input: &mut dyn Read, length: usize, subject: &str) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(length as u64).read_to_end(&mut bytes)? < length {
        return Err(FormatError(format!("{subject} is truncated")).into());
    }
    Ok(bytes)
}

/// Reads a block written by [`write_block`]. `subject` names the value in errors.
///
/// # Errors
/// When `input` fails, or the block is corrupt or longer than `bytes_max`.
pub fn read_block<T: BorshDeserialize>(
    input: &mut dyn Read,
    subject: &str,
    bytes_max: usize,
) -> io::Result<T> {
    let corrupt = |reason: &str| io::Error::from(FormatError(format!("{subject} {reason}")));
    let (length, crc) = <(u32, u32)>::try_from_slice(&read_bytes(input, 8, subject)?)?;
    if length as usize > bytes_max {
        return Err(corrupt("is too long"));
    }
    let content = read_bytes(input, length as usize, subject)?;
    if crc32c::crc32c(&content) != crc {
        return Err(corrupt("has the wrong checksum"));
    }
    borsh::from_slice(&content).map_err(|error| corrupt(&format!("cannot be read: {error}")))
}
