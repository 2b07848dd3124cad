//! The string that a regular expression is matched against.
//!
//! In Java, `$` and `\Z` also match before a final line break. The `regex` crate has no look-ahead to express
//! that, but its multi-line `$` can look for any byte. So a marker byte is inserted before the final line
//! break, and the pattern is translated to stop at the marker for `$`, and to skip it otherwise.
//!
//! Java's multi-line `^` does not match at the end of the input. A trailer byte after the final line break
//! identifies that position.

use std::borrow::Cow;
use std::ops::Range;

use regex::bytes::Match;

use super::Memory;
use crate::ExecError;

/// These bytes never occur in UTF-8.
pub(super) const MARKER: u8 = 0xFF;
pub(super) const TRAILER: u8 = 0xFE;

/// How a subject ends, if that can matter to the pattern. Each kind needs its own translation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum LineEnding {
    Ordinary,
    Empty,
    /// The final line break is between a [`MARKER`] and a [`TRAILER`].
    Marked,
}

pub(crate) struct Subject<'t> {
    pub(crate) text: &'t str,
    /// The text, with the marker if there is one.
    pub(crate) bytes: Cow<'t, [u8]>,
    pub(crate) ending: LineEnding,
    marker_offset: Option<usize>,
}

impl<'t> Subject<'t> {
    /// # Errors
    /// There is no memory for a marked copy.
    pub(crate) fn new(text: &'t str, pattern: &str, memory: &Memory<'_>) -> Result<Self, ExecError> {
        let may_have_line_start = || pattern.contains('^') && pattern.contains("(?");
        let marker_offset = (text.strip_suffix("\r\n"))
            .or_else(|| text.strip_suffix(['\n', '\r', '\u{85}', '\u{2028}', '\u{2029}']))
            .filter(|_| pattern.contains('$') || pattern.contains(r"\Z") || may_have_line_start())
            .map(str::len);
        let bytes = text.as_bytes();
        let (ending, bytes) = match marker_offset {
            Some(at) => {
                memory.ensure_shared(bytes.len())?;
                (LineEnding::Marked, [&bytes[..at], &[MARKER], &bytes[at..], &[TRAILER]].concat().into())
            }
            None if text.is_empty() && may_have_line_start() => (LineEnding::Empty, bytes.into()),
            None => (LineEnding::Ordinary, bytes.into()),
        };
        Ok(Self { text, bytes, ending, marker_offset })
    }

    pub(crate) fn before_marker(&self) -> &'t str {
        &self.text[..self.marker_offset.unwrap_or(self.text.len())]
    }

    /// Converts an offset in `text` to one in `bytes`.
    pub(crate) fn offset_in_bytes(&self, offset: usize) -> usize {
        offset + usize::from(self.is_past_marker(offset))
    }

    /// Returns the range of `text` that corresponds to a match in `bytes`.
    pub(crate) fn range_of(&self, found: Match<'_>) -> Range<usize> {
        let in_text = |offset| self.text.len().min(offset - usize::from(self.is_past_marker(offset)));
        in_text(found.start())..in_text(found.end())
    }

    pub(crate) fn text_of(&self, found: Match<'_>) -> &'t str {
        &self.text[self.range_of(found)]
    }

    fn is_past_marker(&self, offset: usize) -> bool {
        self.marker_offset.is_some_and(|marker| offset > marker)
    }
}
