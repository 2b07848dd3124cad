//! Replaces the `crc32c` crate in the fuzzer with a constant, so that mutated inputs pass checksum validation.

pub fn crc32c(_: &[u8]) -> u32 {
    0
}

pub fn crc32c_append(_: u32, _: &[u8]) -> u32 {
    0
}
