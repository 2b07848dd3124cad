//! A size-bounded cache that approximates LRU with two generations.
//!
//! New and recently used entries are in the young generation. When it reaches half the capacity, it replaces
//! the old generation, whose remaining entries are evicted. A hit costs one lookup and at most one move per
//! generation.

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

/// The cache. Each value is kept with its size.
pub struct Generations<K, V> {
    young: HashMap<K, (V, usize)>,
    old: HashMap<K, (V, usize)>,
    young_bytes: usize,
    old_bytes: usize,
    bytes_max: usize,
    pub evicted: u64,
}

impl<K: Hash + Eq, V: Clone> Generations<K, V> {
    pub fn new(bytes_max: usize) -> Self {
        Self {
            young: HashMap::default(),
            old: HashMap::default(),
            young_bytes: 0,
            old_bytes: 0,
            bytes_max,
            evicted: 0,
        }
    }

    /// Returns a value, and moves it to the young generation if it is in the old one.
    pub fn get<Q>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
        Q: Hash + Eq + ?Sized,
    {
        if let Some((value, _)) = self.young.get(key) {
            return Some(value.clone());
        }
        let (key, (value, bytes)) = self.old.remove_entry(key)?;
        self.old_bytes -= bytes;
        self.insert(key, value.clone(), bytes);
        Some(value)
    }

    /// Inserts a value, unless it is large enough to evict everything else.
    pub fn insert(&mut self, key: K, value: V, bytes: usize) {
        if bytes > self.bytes_max / 2 {
            return;
        }
        if let Some((_, replaced)) = self.young.insert(key, (value, bytes)) {
            self.young_bytes -= replaced;
        }
        self.young_bytes += bytes;
        if self.young_bytes > self.bytes_max / 2 {
            self.evicted += self.old.len() as u64;
            self.old = std::mem::take(&mut self.young);
            self.old_bytes = std::mem::take(&mut self.young_bytes);
        }
    }

    pub fn bytes(&self) -> usize {
        self.young_bytes + self.old_bytes
    }

    pub fn len(&self) -> usize {
        self.young.len() + self.old.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hot_entries_survive_and_size_is_bounded() {
        let mut cache = Generations::new(100);
        cache.insert("kept", 0, 10);
        for i in 0..1_000 {
            cache.insert(Box::leak(i.to_string().into_boxed_str()) as &str, i, 10);
            assert_eq!(cache.get("kept"), Some(0), "hot entry evicted after {i} inserts");
            assert!(cache.bytes() <= 120, "{} bytes are held", cache.bytes());
        }
        assert_eq!(cache.get("0"), None);
        assert!(cache.evicted > 900);
    }
}
