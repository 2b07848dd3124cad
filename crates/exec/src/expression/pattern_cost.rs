//! The worst-case cost of a search with a regular expression.
//!
//! A search is linear in its input, but the factor is the size of the pattern times the number of its groups. The size limit of
//! the crate `regex` covers neither that time nor the table in which a search tracks the groups.

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};

/// Each state tracks two offsets for each group, in two tables.
const GROUP_BYTES: usize = 4 * size_of::<usize>();
/// Copying the offsets of this many groups takes as long as one step.
const GROUPS_PER_STEP: usize = 4;

#[derive(Debug)]
pub(crate) struct PatternCost {
    pub steps_per_byte: usize,
    pub search_bytes: usize,
}

impl PatternCost {
    /// `pattern` must have been compiled, which bounds its depth and its size.
    pub(super) fn of(pattern: &str) -> Result<Self, regex::Error> {
        let parsed = ParserBuilder::new().utf8(false).build().parse(pattern);
        let tree = parsed.map_err(|error| regex::Error::Syntax(error.to_string()))?;
        let groups = tree.properties().explicit_captures_len();
        // A class has states for the bytes of each range, but only one of them is active at a time.
        let states = expanded_size(&tree, |class| match class {
            Class::Unicode(class) => 8 + 2 * class.ranges().len(),
            Class::Bytes(_) => 1,
        });
        Ok(Self {
            steps_per_byte: expanded_size(&tree, |_| 1).saturating_mul(1 + groups / GROUPS_PER_STEP),
            search_bytes: states.saturating_mul(GROUP_BYTES * groups),
        })
    }
}

/// Returns the size of a pattern with its counted repetitions written out.
fn expanded_size(tree: &Hir, of_class: fn(&Class) -> usize) -> usize {
    let inner =
        tree.kind().subs().iter().map(|sub| expanded_size(sub, of_class)).fold(0, usize::saturating_add);
    match tree.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Class(class) => of_class(class),
        HirKind::Repetition(repetition) => {
            inner.saturating_add(1).saturating_mul(repetition.max.unwrap_or(repetition.min).max(1) as usize)
        }
        HirKind::Capture(_) => inner.saturating_add(2),
        _ => inner.saturating_add(1),
    }
}
