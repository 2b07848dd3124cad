//! Splits texts into words for full-text indexes.
//!
//! An analyzer splits each text. Each property key of the index is a field. For each word, field and entity,
//! the index stores how often the word occurs in the field and how many words the field has, as an ordinary
//! index key `[word, field, count, length]`. For each field and entity it also stores `["", field, length]`.
//! A full-text index is therefore the same persistent ordered set as every other index, and is rebuilt and
//! verified in the same way. The positions of words are not stored: a search for a phrase reads the texts
//! themselves.

use std::collections::BTreeMap;
use std::sync::Arc;

use smallvec::smallvec;

use crate::analyzer::{Analyzer, DEFAULT_ANALYZER};
use crate::compare::Equivalent;
use crate::index::IndexKey;
use crate::store::record::Properties;
use crate::{KeyId, Value};

/// Splits a text into words. An analyzer that only a later version knows is replaced by the default one.
pub fn words(analyzer: &str, text: &str) -> Vec<String> {
    Analyzer::named(analyzer).map_or_else(|| words(DEFAULT_ANALYZER, text), |analyzer| analyzer.words(text))
}

/// Returns the value itself if it is a string, or all strings in it if it is a list.
pub fn texts(value: &Value) -> Vec<&Arc<str>> {
    match value {
        Value::String(text) => vec![text],
        Value::List(items) => items.iter().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

/// Builds the index key `["", field, length]`.
pub(crate) fn length_key(field: usize, length: usize) -> IndexKey {
    smallvec![
        Equivalent(Value::from("")),
        Equivalent(Value::Integer(field as i64)),
        Equivalent(Value::Integer(length as i64)),
    ]
}

/// Returns all index keys of an entity with these properties.
pub(crate) fn index_keys(analyzer: &str, keys: &[KeyId], properties: &Properties) -> Vec<IndexKey> {
    let mut found = Vec::new();
    for (field, key) in keys.iter().enumerate() {
        let value = crate::store::record::property(properties, *key);
        let mut counts: BTreeMap<String, i64> = BTreeMap::new();
        let mut length = 0;
        for word in texts(&value).into_iter().flat_map(|text| words(analyzer, text)) {
            length += 1;
            if !word.is_empty() {
                *counts.entry(word).or_default() += 1;
            }
        }
        if length > 0 {
            found.push(length_key(field, length));
        }
        found.extend(counts.into_iter().map(|(word, count)| {
            let (word, field) = (Value::from(word), Value::Integer(field as i64));
            let length = Value::Integer(length as i64);
            smallvec![
                Equivalent(word),
                Equivalent(field),
                Equivalent(Value::Integer(count)),
                Equivalent(length)
            ]
        }));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_cut_into_words() {
        assert_eq!(
            words("standard-no-stop-words", "The quick, brown-Fox's 2nd"),
            ["the", "quick", "brown", "fox's", "2nd"]
        );
        assert_eq!(words("standard", "The end of it"), ["end"]);
        assert_eq!(words("whitespace", " A  b-c "), ["A", "b-c"]);
        assert_eq!(words("keyword", "A b"), ["A b"]);
        assert_eq!(words("simple", "a1b"), ["a", "b"]);
        assert_eq!(words("standard", "東京 tower"), ["東", "京", "tower"]);
    }
}
