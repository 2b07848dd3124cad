//! Writes fields.

use std::io::Write;

use borsh::BorshSerialize;

/// Appends fields. A `Vec<u8>` grows as needed. A `&mut [u8]` is overwritten from the front and advanced, and
/// panics if a field does not fit.
pub trait WriteBytes: Write + Sized {
    /// Writes the bytes as they are, without their length.
    fn put_slice(&mut self, bytes: &[u8]);

    /// Writes a value in the Borsh encoding. It panics if the value contains a NaN or a list of 2^32 items.
    #[inline]
    fn put_borsh(&mut self, value: &impl BorshSerialize) {
        let written = value.serialize(self);
        assert!(written.is_ok(), "a value cannot be encoded: {written:?}");
    }

    #[inline]
    fn put_u8(&mut self, value: u8) {
        self.put_slice(&[value]);
    }

    #[inline]
    fn put_u16(&mut self, value: u16) {
        self.put_slice(&value.to_le_bytes());
    }

    #[inline]
    fn put_u32(&mut self, value: u32) {
        self.put_slice(&value.to_le_bytes());
    }

    #[inline]
    fn put_u64(&mut self, value: u64) {
        self.put_slice(&value.to_le_bytes());
    }

    #[inline]
    fn put_f64(&mut self, value: f64) {
        self.put_u64(value.to_bits());
    }

    /// Writes a number as LEB128: seven bits per byte, the least significant first.
    #[inline]
    fn put_uint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.put_u8(value as u8 | 0x80);
            value >>= 7;
        }
        self.put_u8(value as u8);
    }

    /// Writes a signed number in zigzag form, so that small negative numbers are short.
    #[inline]
    fn put_int(&mut self, value: i64) {
        self.put_uint((value << 1 ^ value >> 63) as u64);
    }

    /// Writes the length as a [`put_uint`](Self::put_uint), then the bytes.
    #[inline]
    fn put_bytes(&mut self, bytes: &[u8]) {
        self.put_uint(bytes.len() as u64);
        self.put_slice(bytes);
    }

    /// Writes a string like [`put_bytes`](Self::put_bytes).
    #[inline]
    fn put_str(&mut self, text: &str) {
        self.put_bytes(text.as_bytes());
    }
}

impl WriteBytes for Vec<u8> {
    #[inline]
    fn put_slice(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}

impl WriteBytes for &mut [u8] {
    #[inline]
    fn put_slice(&mut self, bytes: &[u8]) {
        let (target, rest) = std::mem::take(self).split_at_mut(bytes.len());
        target.copy_from_slice(bytes);
        *self = rest;
    }
}

/// Returns the Borsh encoding of a value, like [`WriteBytes::put_borsh`].
pub fn to_borsh(value: &impl BorshSerialize) -> Vec<u8> {
    let mut out = Vec::new();
    out.put_borsh(value);
    out
}
