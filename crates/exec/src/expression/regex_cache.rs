//! Per-execution cache of compiled `=~` patterns. Compiling costs about a thousand times as much as matching.

use std::collections::hash_map::Entry;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::Memory;
use super::pattern::{self, CompiledPattern, Matching};
use super::pattern_subject::Ending;
use crate::ExecError;

/// Large enough that testing a keyword list against each row does not thrash the cache.
const PATTERNS_MAX: usize = 1_000;
/// The cache is cleared at this size, or at 1/16 of the execution's memory limit.
const BYTES_MAX: usize = 32 << 20;

#[derive(Default)]
pub(super) struct RegexCache {
    compiled: FxHashMap<(Arc<str>, Matching, Ending), CompiledPattern>,
    /// The execution's memory usage when the cache was last empty. All later growth counts, because patterns
    /// grow with use.
    empty_at_bytes: usize,
}

impl RegexCache {
    /// Returns a Java pattern in compiled form.
    ///
    /// # Errors
    /// The pattern is invalid. With `must_be_quick`, `BudgetSpent` means that compilation would be slow.
    pub(super) fn get(
        &mut self,
        java: &Arc<str>,
        matching: Matching,
        ending: Ending,
        must_be_quick: bool,
        memory: &Memory<'_>,
    ) -> Result<&CompiledPattern, ExecError> {
        let grown_bytes = memory.used_bytes().saturating_sub(self.empty_at_bytes);
        if self.compiled.len() > PATTERNS_MAX || grown_bytes > BYTES_MAX.min(memory.max_bytes() / 16) {
            self.compiled.retain(|(known, ..), _| known == java);
            self.empty_at_bytes = memory.used_bytes();
        }
        Ok(match self.compiled.entry((Arc::clone(java), matching, ending)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(compile(java, matching, ending, must_be_quick, memory)?),
        })
    }
}

fn compile(
    java: &str,
    matching: Matching,
    ending: Ending,
    must_be_quick: bool,
    memory: &Memory<'_>,
) -> Result<CompiledPattern, ExecError> {
    if let Some(compiled) = pattern::compile_quickly(java, matching, ending) {
        return Ok(compiled);
    }
    if must_be_quick {
        return Err(ExecError::budget_spent());
    }
    memory.ensure_shared(pattern::compilation_bytes(java))?;
    pattern::compile(java, matching, ending).map_err(|problem| {
        ExecError::semantic_error("InvalidRegex", format!("Invalid Regex: {problem} in `{java:.1000}`"))
    })
}
