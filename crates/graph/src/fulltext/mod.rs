//! The content of full-text indexes (decision 0127).
//!
//! Each indexed property is a *field* with its own inverted index. It is persistent like the rest of the
//! graph, so every view and transaction searches its own version, with exact statistics.

mod analyzer;
pub(crate) mod inverted;
mod languages;
pub(crate) mod postings;
mod tokenizer;
pub(crate) mod vocabulary;

use std::sync::Arc;

pub use self::analyzer::{Analyzer, DEFAULT_ANALYZER, is_java_whitespace};
pub use self::inverted::FieldStatistics;
pub(crate) use self::inverted::InvertedIndex;
pub use self::postings::{Posting, length_of_norm};
use crate::Value;

/// Yields the value itself if it is a string, or all strings in it if it is a list.
pub(crate) fn texts(value: &Value) -> impl Iterator<Item = &Arc<str>> {
    let items = if let Value::List(items) = value { &items[..] } else { std::slice::from_ref(value) };
    items.iter().filter_map(|item| if let Value::String(text) = item { Some(text) } else { None })
}
