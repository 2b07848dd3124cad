//! A small cache of strings that a client repeats: property keys, parameter names, query texts.
//!
//! Equal strings get the same `Arc`, without an allocation. The cache is direct-mapped: each string has one
//! possible slot, and a new string replaces the one in its slot. Memory is therefore limited, and a hostile
//! client can only cause cache misses.

use std::sync::Arc;

const KEY_SLOTS: usize = 64;
const KEY_BYTES_MAX: usize = 32;
const TEXT_SLOTS: usize = 16;
const TEXT_BYTES_MAX: usize = 2048;

/// The strings that one connection has used recently.
#[derive(Default)]
pub struct Interner {
    keys: Vec<Option<Arc<str>>>,
    texts: Vec<Option<Arc<str>>>,
}

impl Interner {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn key(&mut self, text: &str) -> Arc<str> {
        intern(&mut self.keys, KEY_SLOTS, KEY_BYTES_MAX, text)
    }

    pub fn text(&mut self, text: &str) -> Arc<str> {
        intern(&mut self.texts, TEXT_SLOTS, TEXT_BYTES_MAX, text)
    }
}

fn intern(slots: &mut Vec<Option<Arc<str>>>, slot_count: usize, bytes_max: usize, text: &str) -> Arc<str> {
    if text.len() > bytes_max {
        return Arc::from(text);
    }
    if slots.is_empty() {
        slots.resize(slot_count, None);
    }
    let slot = &mut slots[fingerprint(text.as_bytes()) as usize % slot_count];
    match slot {
        Some(existing) if existing.as_ref() == text => Arc::clone(existing),
        _ => Arc::clone(slot.insert(Arc::from(text))),
    }
}

/// Hashes the length and three samples of eight bytes, which is enough to spread the strings of one client
/// over the slots.
fn fingerprint(bytes: &[u8]) -> u64 {
    let sample = |at: usize| match bytes[at..].first_chunk() {
        Some(word) => u64::from_le_bytes(*word),
        None => bytes[at..].iter().fold(0, |word, byte| word << 8 | u64::from(*byte)),
    };
    let mut hash = bytes.len() as u64;
    for word in [sample(0), sample(bytes.len() / 2), sample(bytes.len().saturating_sub(8))] {
        hash = (hash.rotate_left(5) ^ word).wrapping_mul(0x517C_C1B7_2722_0A95);
    }
    hash >> 32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_strings_share_an_allocation() {
        let mut interner = Interner::new();
        let first = interner.key("name");
        assert!(Arc::ptr_eq(&first, &interner.key("name")), "a repeated key is shared");
        assert_eq!(interner.key("age").as_ref(), "age");
        let long = "x".repeat(KEY_BYTES_MAX + 1);
        assert!(!Arc::ptr_eq(&interner.key(&long), &interner.key(&long)), "long strings are not cached");
    }

    #[test]
    fn a_collision_never_returns_the_wrong_string() {
        let mut interner = Interner::new();
        for i in 0..10_000 {
            let text = format!("RETURN {i} AS n");
            assert_eq!(interner.text(&text).as_ref(), text);
        }
    }
}
