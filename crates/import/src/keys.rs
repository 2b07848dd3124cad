//! Finds nodes by the keys that the files give them.

use std::fmt;

use rustc_hash::FxHashMap;

use crate::text::digits;

/// These stand in the place of a node's id, if no node has a key or if several have it.
pub const MISSING: u32 = u32::MAX;
pub const SEVERAL: u32 = u32::MAX - 1;

/// A key. The text `7` and the integer 7 are the same key, so that CSV can refer to Parquet. The text `07` is another.
#[derive(Clone, Copy)]
pub enum Key<'a> {
    Integer(i64),
    Text(&'a [u8]),
}

impl<'a> Key<'a> {
    #[inline]
    pub fn of_text(text: &'a [u8]) -> Self {
        let number = match text {
            [b'0'] => Some(0),
            [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..] => {
                digits(text).or_else(|| str::from_utf8(text).ok()?.parse().ok())
            }
            _ => None,
        };
        number.map_or(Key::Text(text), Key::Integer)
    }
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Integer(number) => write!(f, "{number}"),
            Key::Text(text) => write!(f, "'{}'", String::from_utf8_lossy(text)),
        }
    }
}

/// The nodes of one ID space.
#[derive(Default)]
pub struct Keys {
    integers: FxHashMap<i64, u32>,
    texts: FxHashMap<Box<[u8]>, u32>,
}

impl Keys {
    /// Returns the id of the node with this key, [`MISSING`] or [`SEVERAL`].
    #[inline]
    pub fn get(&self, key: Key<'_>) -> u32 {
        let found = match key {
            Key::Integer(number) => self.integers.get(&number),
            Key::Text(text) => self.texts.get(text),
        };
        found.copied().unwrap_or(MISSING)
    }

    pub fn insert(&mut self, key: Key<'_>, node: u32) {
        let place = match key {
            Key::Integer(number) => self.integers.entry(number).or_insert(node),
            Key::Text(text) => self.texts.entry(text.into()).or_insert(node),
        };
        if *place != node {
            *place = SEVERAL;
        }
    }
}
