//! Writes and reads the fields of Samyama's own formats (`docs/format`): files, log entries, and messages
//! between nodes. All numbers are little-endian.
//!
//! [`WriteBytes`] appends fields to a buffer. [`ReadBytes`] takes them from the start of a slice, and checks
//! every length against the bytes that are left. [`envelope()`] wraps the content with a magic number, a version
//! and a checksum. Callers define the meaning of the fields.
//!
//! Most structs and enums derive their encoding with [Borsh](https://borsh.io), so the order of their fields
//! and variants is part of a format. Nodes, relationships and values use varints instead
//! (`docs/architecture/storage.md`).

mod block;
mod envelope;
mod read;
mod write;

pub use block::{read_block, read_bytes, write_block};
pub use envelope::{ENVELOPE_BYTES, EnvelopeError, envelope, open_envelope, put_checksum, verify_checksum};
pub use read::{FormatError, ReadBytes, malformed};
pub use write::{WriteBytes, to_borsh};

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn fields_round_trip_and_truncation_is_detected() {
        let mut bytes = Vec::new();
        bytes.put_u8(7);
        bytes.put_u16(0x0102);
        bytes.put_u32(0x0304_0506);
        assert_eq!(bytes, [7, 2, 1, 6, 5, 4, 3]);
        bytes.put_u64(u64::MAX - 1);
        bytes.put_f64(-0.5);
        for number in [0, 127, 128, u64::MAX] {
            bytes.put_uint(number);
        }
        for number in [0, -1, i64::MIN, i64::MAX] {
            bytes.put_int(number);
        }
        bytes.put_str("ä");
        bytes.put_borsh(&"b");
        let read = |mut rest: &[u8]| {
            assert_eq!((rest.take_u8()?, rest.take_u16()?, rest.take_u32()?), (7, 0x0102, 0x0304_0506));
            assert_eq!((rest.take_u64()?, rest.take_f64()?), (u64::MAX - 1, -0.5));
            for number in [0, 127, 128, u64::MAX] {
                assert_eq!(rest.take_uint()?, number);
            }
            for number in [0, -1, i64::MIN, i64::MAX] {
                assert_eq!(rest.take_int()?, number);
            }
            assert_eq!((rest.take_str()?, &*rest.take_borsh::<String>()?), ("ä", "b"));
            Ok::<bool, FormatError>(rest.is_empty())
        };
        assert_eq!(read(&bytes), Ok(true));
        for length in 0..bytes.len() {
            read(&bytes[..length]).unwrap_err();
        }
    }

    #[test]
    fn numbers_that_are_too_large_are_rejected() {
        (&[0xFF; 11][..]).take_uint().unwrap_err();
        (&[0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 2][..]).take_uint().unwrap_err();
        (&[0x80, 2][..]).take_uint_as::<u8>().unwrap_err();
        (&[3, 0, 0][..]).take_count().unwrap_err();
        (&[0xFF; 12][..]).take_borsh::<Vec<u64>>().unwrap_err();
    }

    #[test]
    fn every_corruption_of_a_block_is_detected() {
        let (value, mut encoded) = ((7_u64, Some("text".to_owned())), Vec::new());
        write_block(&value, &mut encoded).unwrap();
        let read = |mut bytes: &[u8], bytes_max| read_block(&mut bytes, "it", bytes_max).ok();
        assert_eq!((read(&encoded, 17), read(&encoded, 16)), (Some(value), None));
        for bit in 0..encoded.len() * 8 {
            let mut corrupt = encoded.clone();
            corrupt[bit / 8] ^= 1 << (bit % 8);
            assert_eq!((read(&corrupt, usize::MAX), read(&encoded[..bit / 8], 17)), (None, None));
        }
    }

    #[test]
    fn a_slice_is_overwritten_from_its_start() {
        let mut header = [9; 8];
        let mut fields = &mut header[1..7];
        fields.put_u32(1);
        fields.put_u8(2);
        assert_eq!(header, [9, 1, 0, 0, 0, 2, 9, 9]);
    }

    #[test]
    fn envelope_errors_are_specific() {
        let encoded = envelope(b"SAMYTEST", 3, &[1, 2]);
        assert_eq!(encoded.len(), ENVELOPE_BYTES + 2);
        assert_eq!(open_envelope(b"SAMYTEST", 3, &encoded), Ok(&[1, 2][..]));
        assert_eq!(open_envelope(b"SAMYTEST", 4, &encoded), Err(EnvelopeError::Version(3)));
        assert_eq!(open_envelope(b"SAMYTES2", 3, &encoded), Err(EnvelopeError::Magic));
        for length in 0..encoded.len() {
            open_envelope(b"SAMYTEST", 3, &encoded[..length]).unwrap_err();
        }
        for bit in 0..encoded.len() * 8 {
            let mut corrupt = encoded.clone();
            corrupt[bit / 8] ^= 1 << (bit % 8);
            open_envelope(b"SAMYTEST", 3, &corrupt).unwrap_err();
        }
    }
}
