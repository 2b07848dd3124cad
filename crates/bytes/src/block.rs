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

/// Reads a block written by [`write_block`]. `subject` names the value in errors.
///
/// # Errors
/// When `input` fails, or the block is corrupt or longer than `bytes_max`.
pub fn read_block<T: BorshDeserialize>(
    mut input: &mut dyn Read,
    subject: &str,
    bytes_max: usize,
) -> io::Result<T> {
    let corrupt = |reason: &str| io::Error::from(FormatError(format!("{subject} {reason}")));
    let (length, crc) = <(u32, u32)>::deserialize_reader(&mut input)?;
    if length as usize > bytes_max {
        return Err(corrupt("is too long"));
    }
    let mut content = Vec::new();
    if input.take(length.into()).read_to_end(&mut content)? < length as usize {
        return Err(corrupt("is truncated"));
    }
    if crc32c::crc32c(&content) != crc {
        return Err(corrupt("has the wrong checksum"));
    }
    borsh::from_slice(&content).map_err(|error| corrupt(&format!("cannot be read: {error}")))
}
