//! Finds terms within an edit distance of a query term. A transposition counts as one edit.
//!
//! Terms are sorted, so adjacent ones share the leading rows of the distance matrix. When a prefix is already
//! too distant, the search skips to the next viable one.

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::TermCursor;

pub(super) const EDITS_MAX: usize = 2;
/// Lucene's limit on the terms of one fuzzy query.
const EXPANSIONS_MAX: usize = 50;
const TERMS_PER_CHECK: usize = 1_024;
const TOO_FAR: u8 = EDITS_MAX as u8 + 1;

/// One row of the distance matrix, limited to `EDITS_MAX` on either side of the diagonal.
type Band = [u8; 2 * EDITS_MAX + 1];

struct EditDistances {
    target: Vec<char>,
    edits: u8,
    prefix: Vec<char>,
    /// A row for the empty prefix, and one for each character.
    rows: Vec<Band>,
}

/// Returns the most similar terms, where similarity is `1 - edits / shorter length`.
pub(super) fn most_similar<'a>(
    mut terms: TermCursor<'a>,
    target: &str,
    edits: u8,
    context: &dyn ProcedureContext,
) -> Result<Vec<(&'a str, f32)>, ExecError> {
    let mut table = EditDistances {
        target: target.chars().collect(),
        edits,
        prefix: Vec::new(),
        rows: vec![[TOO_FAR, TOO_FAR, 0, 1, 2]],
    };
    let (mut found, mut lower_bound) = (Vec::new(), String::new());
    for number in 1_usize.. {
        let Some(term) = terms.seek(lower_bound.as_bytes()) else { break };
        if number.is_multiple_of(TERMS_PER_CHECK) {
            context.check()?;
        }
        let shared = term.chars().zip(&table.prefix).take_while(|(a, b)| a == *b).count();
        table.truncate(shared);
        let rejected = term.chars().skip(shared).find(|character| !table.push(*character));
        if let (None, Some(distance)) = (rejected, table.distance()) {
            found.push((
                term,
                1.0 - f32::from(distance) / table.prefix.len().min(table.target.len()).max(1) as f32,
            ));
        }
        if !table.move_past(rejected) {
            break;
        }
        lower_bound.clear();
        lower_bound.extend(&table.prefix);
    }
    found.sort_by(|a, b| b.1.total_cmp(&a.1));
    found.truncate(EXPANSIONS_MAX);
    Ok(found)
}

impl EditDistances {
    fn truncate(&mut self, length: usize) {
        self.prefix.truncate(length);
        self.rows.truncate(length + 1);
    }

    /// Returns the distance between the prefix and the full target term, if it is within the limit.
    fn distance(&self) -> Option<u8> {
        let at = (self.target.len() + EDITS_MAX).checked_sub(self.prefix.len())?;
        self.rows[self.prefix.len()].get(at).copied().filter(|distance| *distance <= self.edits)
    }

    /// Extends the prefix if it can still lead to a match.
    fn push(&mut self, character: char) -> bool {
        let (length, mut row): (_, Band) = (self.prefix.len(), [TOO_FAR; _]);
        let (above, mut left) = (self.rows[length], TOO_FAR);
        for at in 0..row.len() {
            let Some(target) =
                (length + 1 + at).checked_sub(EDITS_MAX).and_then(|end| self.target.get(..end))
            else {
                continue;
            };
            left = (above[at] + u8::from(target.last() != Some(&character)))
                .min(above.get(at + 1).unwrap_or(&TOO_FAR) + 1)
                .min(left + 1)
                .min(TOO_FAR);
            if self.prefix.last().is_some_and(|before| target.last_chunk() == Some(&[character, *before])) {
                left = left.min(self.rows[length - 1][at] + 1);
            }
            row[at] = left;
        }
        let can_match = row.iter().any(|distance| *distance <= self.edits);
        if can_match {
            self.prefix.push(character);
            self.rows.push(row);
        }
        can_match
    }

    /// Moves to the next prefix that can match: one that continues with a greater character than `last`, or
    /// else a later one. Returns false if there is none.
    fn move_past(&mut self, mut last: Option<char>) -> bool {
        loop {
            let length = self.prefix.len();
            let mut next = last.map_or(Some('\0'), |last| (last..=char::MAX).nth(1));
            // If the immediate successor fails, only characters of the query term can succeed.
            while let Some(character) = next {
                if self.push(character) {
                    return true;
                }
                let near = self
                    .target
                    .iter()
                    .take(length + 1 + usize::from(self.edits))
                    .skip(length.saturating_sub(self.edits.into()));
                next = near.copied().filter(|candidate| *candidate > character).min();
            }
            last = self.prefix.last().copied();
            if last.is_none() {
                return false;
            }
            self.truncate(length - 1);
        }
    }
}
