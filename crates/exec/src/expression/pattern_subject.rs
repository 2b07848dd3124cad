//! The string that a regular expression is matched against.
//!
//! In Java, `$` and `\Z` also match before a final line break. The crate `regex` has no look-ahead to express that, but
//! its multi-line `$` can look for any byte. So a marker byte is inserted before the final line break, and the pattern
//! is translated to stop at the marker for `$`, and to skip it otherwise.

use std::borrow::Cow;
use std::ops::Range;

use regex::bytes::Match;

use super::Context;
use crate::ExecError;

/// Never occurs in UTF-8.
pub(super) const MARKER: u8 = 0xFF;

pub(crate) struct Subject<'t> {
    pub(crate) text: &'t str,
    /// The text, with the marker if there is one.
    pub(crate) bytes: Cow<'t, [u8]>,
    marker_offset: Option<usize>,
}

impl<'t> Subject<'t> {
    /// Does the same as [`Subject::new`], and first reserves the copy that a marker needs.
    pub(crate) fn within(text: &'t str, pattern: &str, context: &Context<'_>) -> Result<Self, ExecError> {
        context.memory.ensure_shared(Self::marker_offset(text, pattern).unwrap_or_default())?;
        Ok(Self::new(text, pattern))
    }

    fn marker_offset(text: &str, pattern: &str) -> Option<usize> {
        text.strip_suffix("\r\n")
            .or_else(|| text.strip_suffix(['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}']))
            .filter(|_| pattern.contains('$') || pattern.contains(r"\Z"))
            .map(str::len)
    }

    pub(crate) fn new(text: &'t str, pattern: &str) -> Self {
        let marker_offset = Self::marker_offset(text, pattern);
        let bytes = text.as_bytes();
        let marked = marker_offset.map(|at| [&bytes[..at], &[MARKER], &bytes[at..]].concat());
        Self { text, bytes: marked.map_or(Cow::Borrowed(bytes), Cow::Owned), marker_offset }
    }

    pub(crate) fn is_marked(&self) -> bool {
        self.marker_offset.is_some()
    }

    /// Converts an offset in `text` to one in `bytes`.
    pub(crate) fn offset_in_bytes(&self, offset: usize) -> usize {
        offset + usize::from(self.is_past_marker(offset))
    }

    /// Returns the range of `text` that corresponds to a match in `bytes`.
    pub(crate) fn range_of(&self, found: Match<'_>) -> Range<usize> {
        let in_text = |offset| offset - usize::from(self.is_past_marker(offset));
        in_text(found.start())..in_text(found.end())
    }

    pub(crate) fn text_of(&self, found: Match<'_>) -> &'t str {
        &self.text[self.range_of(found)]
    }

    fn is_past_marker(&self, offset: usize) -> bool {
        self.marker_offset.is_some_and(|marker| offset > marker)
    }
}
