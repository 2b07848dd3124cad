//! Reads fields.

use std::{fmt, io};

use borsh::BorshDeserialize;

const UINT_BYTES_MAX: usize = 10;

/// The error for bytes that are corrupt or do not follow their format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormatError(pub String);

impl fmt::Display for FormatError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for FormatError {}

impl From<FormatError> for io::Error {
    fn from(error: FormatError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

/// Returns a [`FormatError`] with this message.
#[cold]
pub fn malformed<T>(message: impl Into<String>) -> Result<T, FormatError> {
    Err(FormatError(message.into()))
}

/// Reads fields from the front of a slice and advances it. Each method fails if the slice is too short. After
/// an error, the slice may be partially consumed and must not be used.
pub trait ReadBytes<'a> {
    /// Takes this many bytes.
    fn take_slice(&mut self, length: usize) -> Result<&'a [u8], FormatError>;

    /// Returns the number of bytes that are left.
    fn remaining_len(&self) -> usize;

    /// Takes a value in the Borsh encoding. Its type must not be recursive, because nothing limits the depth.
    fn take_borsh<T: BorshDeserialize>(&mut self) -> Result<T, FormatError>;

    #[inline]
    fn take_array<const N: usize>(&mut self) -> Result<[u8; N], FormatError> {
        let mut array = [0; N];
        array.copy_from_slice(self.take_slice(N)?);
        Ok(array)
    }

    #[inline]
    fn take_u8(&mut self) -> Result<u8, FormatError> {
        self.take_array().map(u8::from_le_bytes)
    }

    #[inline]
    fn take_u16(&mut self) -> Result<u16, FormatError> {
        self.take_array().map(u16::from_le_bytes)
    }

    #[inline]
    fn take_u32(&mut self) -> Result<u32, FormatError> {
        self.take_array().map(u32::from_le_bytes)
    }

    #[inline]
    fn take_u64(&mut self) -> Result<u64, FormatError> {
        self.take_array().map(u64::from_le_bytes)
    }

    #[inline]
    fn take_f64(&mut self) -> Result<f64, FormatError> {
        self.take_u64().map(f64::from_bits)
    }

    /// Reads a number written by [`put_uint`](crate::WriteBytes::put_uint).
    fn take_uint(&mut self) -> Result<u64, FormatError>;

    /// Reads a number written by [`put_int`](crate::WriteBytes::put_int).
    #[inline]
    fn take_int(&mut self) -> Result<i64, FormatError> {
        let raw = self.take_uint()?;
        Ok((raw >> 1) as i64 ^ -((raw & 1) as i64))
    }

    /// Takes a number like [`take_uint`](Self::take_uint), and converts it to a smaller type. A number that
    /// does not fit is an error.
    #[inline]
    fn take_uint_as<T: TryFrom<u64>>(&mut self) -> Result<T, FormatError> {
        let value = self.take_uint()?;
        T::try_from(value).or_else(|_| malformed(format!("{value} is out of range")))
    }

    /// Takes the number of items that follow. Each item takes at least one byte, so a number larger than the
    /// bytes that are left is an error.
    #[inline]
    fn take_count(&mut self) -> Result<usize, FormatError> {
        let count = self.take_uint()?;
        if count > self.remaining_len() as u64 {
            return malformed(format!("{count} items declared, {} bytes left", self.remaining_len()));
        }
        Ok(count as usize)
    }

    /// Reads bytes written by [`put_bytes`](crate::WriteBytes::put_bytes).
    #[inline]
    fn take_bytes(&mut self) -> Result<&'a [u8], FormatError> {
        let length = self.take_count()?;
        self.take_slice(length)
    }

    /// Reads a string written by [`put_str`](crate::WriteBytes::put_str).
    #[inline]
    fn take_str(&mut self) -> Result<&'a str, FormatError> {
        std::str::from_utf8(self.take_bytes()?).or_else(|error| malformed(format!("invalid UTF-8: {error}")))
    }
}

/// Returns the varint at the start of `bytes`, and its length.
#[inline(always)]
fn split_uint(bytes: &[u8]) -> Option<(u64, usize)> {
    let mut value = 0;
    for at in 0..UINT_BYTES_MAX {
        let byte = *bytes.get(at)?;
        value |= u64::from(byte & 0x7F) << (7 * at);
        if byte < 0x80 {
            return (at + 1 < UINT_BYTES_MAX || byte <= 1).then_some((value, at + 1));
        }
    }
    None
}

#[cold]
fn invalid_uint(bytes: &[u8]) -> FormatError {
    FormatError(if bytes.len() < UINT_BYTES_MAX { "truncated" } else { "varint exceeds 64 bits" }.into())
}

impl<'a> ReadBytes<'a> for &'a [u8] {
    #[inline]
    fn take_slice(&mut self, length: usize) -> Result<&'a [u8], FormatError> {
        match self.split_at_checked(length) {
            Some((first, rest)) => {
                *self = rest;
                Ok(first)
            }
            None => malformed("truncated"),
        }
    }

    #[inline]
    fn remaining_len(&self) -> usize {
        self.len()
    }

    #[inline(always)]
    fn take_uint(&mut self) -> Result<u64, FormatError> {
        let Some((value, length)) = split_uint(self) else { return Err(invalid_uint(self)) };
        *self = &self[length..];
        Ok(value)
    }

    #[inline]
    fn take_borsh<T: BorshDeserialize>(&mut self) -> Result<T, FormatError> {
        T::deserialize(self).or_else(|error| malformed(error.to_string()))
    }
}
