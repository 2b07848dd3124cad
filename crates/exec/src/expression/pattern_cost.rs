//! The worst-case cost of a search with a regular expression.
//!
//! A search is linear in its input, but the factor is the size of the pattern times the number of its groups.
//! The size limit of the `regex` crate covers neither that time nor the table in which a search tracks the
//! groups.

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
    pub(super) fn estimate(pattern: &str) -> Result<Self, regex::Error> {
        let parsed = ParserBuilder::new().utf8(false).build().parse(pattern);
        let tree = parsed.map_err(|error| regex::Error::Syntax(error.to_string()))?;
        let groups = tree.properties().explicit_captures_len();
        let states = expanded_size(&tree, |kind| match kind {
            HirKind::Class(Class::Unicode(class)) => Some(8 + 2 * class.ranges().len()),
            _ => None,
        });
        Ok(Self {
            steps_per_byte: expanded_size(&tree, active_trie_states)
                .saturating_mul(1 + groups / GROUPS_PER_STEP),
            search_bytes: states.saturating_mul(GROUP_BYTES * groups),
        })
    }
}

/// An alternation of literals is compiled to a trie. At each depth one state is active, and one more for each literal that is a
/// prefix of another.
fn active_trie_states(kind: &HirKind) -> Option<usize> {
    let HirKind::Alternation(branches) = kind else { return None };
    let literals = branches.iter().map(|branch| match branch.kind() {
        HirKind::Literal(literal) => Some(&*literal.0),
        _ => None,
    });
    let mut literals: Vec<_> = literals.collect::<Option<_>>()?;
    literals.sort_unstable();
    let prefixes = literals.windows(2).filter(|pair| pair[1].starts_with(pair[0])).count();
    let lengths = literals.iter().map(|literal| literal.len());
    Some((lengths.clone().max()? * (1 + prefixes)).min(lengths.sum()))
}

/// Returns a pattern's size with counted repetitions expanded. `special_size` overrides the size of a
/// subexpression.
fn expanded_size(tree: &Hir, special_size: fn(&HirKind) -> Option<usize>) -> usize {
    if let Some(size) = special_size(tree.kind()) {
        return size;
    }
    let inner =
        tree.kind().subs().iter().map(|sub| expanded_size(sub, special_size)).fold(0, usize::saturating_add);
    match tree.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Repetition(repetition) => {
            inner.saturating_add(1).saturating_mul(repetition.max.unwrap_or(repetition.min).max(1) as usize)
        }
        HirKind::Capture(_) => inner.saturating_add(2),
        _ => inner.saturating_add(1),
    }
}
