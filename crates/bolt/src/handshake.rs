//! Version negotiation at the start of a connection.
//!
//! A client sends the magic and four proposals. The server chooses a version, or, if the client asks for the
//! manifest, lists all versions that it supports and lets the client choose. Clients of other protocols that
//! connect to this port are recognized by their first bytes.

use crate::version::{SUPPORTED, Version};

/// The first bytes of every Bolt connection.
pub const MAGIC: [u8; 4] = [0x60, 0x60, 0xB0, 0x17];

/// The proposal that asks for the manifest, version 1.
const MANIFEST_V1: [u8; 4] = [0x00, 0x00, 0x01, 0xFF];

/// The manifest: its version, four ranges of protocol versions (6.1-6.0, 5.8-5.6, 5.4-5.0, 4.4; a single range would
/// offer 5.5), and no capabilities. It must be sent in one write, because two drivers fail if it arrives in
/// pieces.
pub const MANIFEST: [u8; 22] = [0, 0, 1, 0xFF, 4, 0, 1, 1, 6, 0, 2, 8, 5, 0, 4, 4, 5, 0, 0, 4, 4, 0];

/// The response when there is no common version.
pub const NO_VERSION: [u8; 4] = [0; 4];

/// A fatal TLS alert (handshake_failure) for clients that attempt TLS on a plaintext port, so that they
/// report a better error than "connection reset".
pub const TLS_ALERT: [u8; 7] = [0x15, 0x03, 0x03, 0x00, 0x02, 0x02, 0x28];

/// Maximum length of the capabilities field. All known capabilities fit.
const VARINT_BYTES_MAX: usize = 5;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientKind {
    Bolt,
    Tls,
    Http,
    Unknown,
}

/// Detects the client's protocol from its first four bytes.
pub fn detect_protocol(first: [u8; 4]) -> ClientKind {
    match &first {
        bytes if *bytes == MAGIC => ClientKind::Bolt,
        [0x16, 0x03, ..] => ClientKind::Tls,
        b"GET " | b"POST" | b"PUT " | b"HEAD" | b"OPTI" | b"DELE" | b"PATC" | b"CONN" => ClientKind::Http,
        _ => ClientKind::Unknown,
    }
}

/// The server's response to a client's four proposals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    Version(Version),
    /// The server sends [`MANIFEST`], and the client chooses.
    Manifest,
    None,
}

/// Selects the highest supported minor version of the first matching proposal.
pub fn choose(proposals: [u8; 16]) -> Choice {
    let (proposals, _) = proposals.as_chunks::<4>();
    for proposal in proposals {
        if *proposal == MANIFEST_V1 {
            return Choice::Manifest;
        }
        let [_, range, minor, major] = *proposal;
        let lowest = minor.saturating_sub(range);
        let fits = |version: &&Version| version.major == major && (lowest..=minor).contains(&version.minor);
        if let Some(version) = SUPPORTED.iter().find(fits) {
            return Choice::Version(*version);
        }
    }
    Choice::None
}

/// Encodes the server's version confirmation. A client's manifest selection has the same format.
pub fn confirmation(version: Version) -> [u8; 4] {
    [0, 0, version.minor, version.major]
}

/// Decodes a client's choice from the manifest. Returns None if the version is not supported.
pub fn decode_choice(choice: [u8; 4]) -> Option<Version> {
    let [_, _, minor, major] = choice;
    Some(Version::new(major, minor)).filter(|version| version.is_supported())
}

/// Reads a little-endian varint byte by byte.
#[derive(Default)]
pub struct Varint {
    value: u64,
    bytes: usize,
}

impl Varint {
    /// Adds one byte. Returns the number once it is complete, and an error if it is too long.
    pub fn push(&mut self, byte: u8) -> Result<Option<u64>, String> {
        if self.bytes == VARINT_BYTES_MAX {
            return Err(format!("a varint in the handshake is longer than {VARINT_BYTES_MAX} bytes"));
        }
        self.value |= u64::from(byte & 0x7F) << (7 * self.bytes);
        self.bytes += 1;
        Ok((byte & 0x80 == 0).then_some(self.value))
    }
}

/// Encodes a client handshake proposing up to four versions, in order of preference.
pub fn encode_proposals(versions: &[Version]) -> [u8; 20] {
    let mut bytes = [0; 20];
    let words = std::iter::once(MAGIC).chain(versions.iter().copied().map(confirmation));
    bytes.as_chunks_mut().0.iter_mut().zip(words).for_each(|(position, word)| *position = word);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proposals(entries: &[[u8; 4]]) -> [u8; 16] {
        let mut bytes = [0; 16];
        for (i, entry) in entries.iter().enumerate() {
            bytes[4 * i..4 * i + 4].copy_from_slice(entry);
        }
        bytes
    }

    #[test]
    fn the_drivers_get_the_manifest() {
        let drivers = proposals(&[MANIFEST_V1, [0, 8, 8, 5], [0, 2, 4, 4], [0, 0, 0, 3]]);
        assert_eq!(choose(drivers), Choice::Manifest);
    }

    #[test]
    fn the_highest_version_in_a_range_wins_except_5_5() {
        let cases = [
            ([0, 8, 8, 5], Some((5, 8))),
            ([0, 6, 6, 5], Some((5, 6))),
            ([0, 5, 5, 5], Some((5, 4))),
            ([0, 0, 5, 5], None),
            ([0, 9, 20, 5], None),
            ([0, 12, 20, 5], Some((5, 8))),
            ([0, 2, 4, 4], Some((4, 4))),
            ([0, 0, 3, 4], None),
            ([0, 0, 1, 4], None),
            ([0, 255, 3, 5], Some((5, 3))),
        ];
        for (entry, expected) in cases {
            let expected = match expected {
                Some((major, minor)) => Choice::Version(Version::new(major, minor)),
                None => Choice::None,
            };
            assert_eq!(choose(proposals(&[entry])), expected, "proposal {entry:?}");
        }
        let first_wins = proposals(&[[0, 0, 4, 4], [0, 8, 8, 5]]);
        assert_eq!(choose(first_wins), Choice::Version(Version::new(4, 4)));
    }

    #[test]
    fn the_manifest_offers_exactly_what_is_supported() {
        let (entries, _) = MANIFEST[5..21].as_chunks::<4>();
        let mut offered = Vec::new();
        for [_, range, minor, major] in entries {
            offered.extend((0..=*range).map(|offset| Version::new(*major, minor - offset)));
        }
        assert_eq!(offered, SUPPORTED);
    }

    #[test]
    fn other_protocols_are_detected() {
        assert_eq!(detect_protocol(*b"GET "), ClientKind::Http);
        assert_eq!(detect_protocol([0x16, 3, 1, 2]), ClientKind::Tls);
        assert_eq!(detect_protocol([0; 4]), ClientKind::Unknown);
        assert_eq!(detect_protocol(MAGIC), ClientKind::Bolt);
    }

    #[test]
    fn varints_are_little_endian_and_bounded() {
        let read = |bytes: &[u8]| {
            let mut varint = Varint::default();
            for byte in bytes {
                if let Some(value) = varint.push(*byte)? {
                    return Ok(Some(value));
                }
            }
            Ok::<_, String>(None)
        };
        assert_eq!(read(&[0]), Ok(Some(0)));
        assert_eq!(read(&[0xFF, 0x01]), Ok(Some(255)));
        assert_eq!(read(&[0x80, 0x80]), Ok(None));
        assert!(read(&[0x80; 6]).is_err(), "an unterminated varint is rejected");
    }
}
