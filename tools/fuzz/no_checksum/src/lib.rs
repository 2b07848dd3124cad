//! Takes the place of the crate `crc32c` in the fuzzer. All data have the same checksum, so a valid input stays
//! valid for every checksum whatever the fuzzer changes in it.

pub fn crc32c(_: &[u8]) -> u32 {
    0
}

pub fn crc32c_append(_: u32, _: &[u8]) -> u32 {
    0
}
