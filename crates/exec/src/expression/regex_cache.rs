//! Per-execution cache of compiled `=~` patterns. Compiling costs about a thousand times as much as matching.

use std::collections::hash_map::Entry;
use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::Memory;
use super::pattern::{self, CompiledPattern, MatchMode};
use super::pattern_subject::LineEnding;
use crate::ExecError;

/// Large enough that testing a keyword list against each row does not thrash the cache.
const PATTERNS_MAX: usize = 1_000;
/// The cache is cleared at this size, or at 1/16 of the execution's memory limit.
const BYTES_MAX: usize = 32 << 20;

#[derive(Default)]
pub(super) struct RegexCache {
    compiled: FxHashMap<(Arc<str>, MatchMode, LineEnding), CompiledPattern>,
    /// The execution's memory usage when the cache was last empty. All later growth counts, because patterns
    /// grow with use.
    empty_at_bytes: usize,
}

impl RegexCache {
    /// Returns a Java pattern in compiled form.
    ///
    /// # Errors
    /// The pattern is invalid. With `is_inline`, `BudgetExceeded` means that compilation would be slow.
    pub(super) fn get(
        &mut self,
        java: &Arc<str>,
        mode: MatchMode,
        ending: LineEnding,
        is_inline: bool,
        memory: &Memory<'_>,
    ) -> Result<&CompiledPattern, ExecError> {
        let grown_bytes = memory.used_bytes().saturating_sub(self.empty_at_bytes);
        if self.compiled.len() > PATTERNS_MAX || grown_bytes > BYTES_MAX.min(memory.max_bytes() / 16) {
            self.compiled.retain(|(existing, ..), _| existing == java);
            self.empty_at_bytes = memory.used_bytes();
        }
        Ok(match self.compiled.entry((Arc::clone(java), mode, ending)) {
            Entry::Occupied(existing) => existing.into_mut(),
            Entry::Vacant(new) => new.insert(compile(java, mode, ending, is_inline, memory)?),
        })
    }
}

fn compile(
    java: &str,
    mode: MatchMode,
    ending: LineEnding,
    is_inline: bool,
    memory: &Memory<'_>,
) -> Result<CompiledPattern, ExecError> {
    if let Some(compiled) = pattern::try_compile_inline(java, mode, ending) {
        return Ok(compiled);
    }
    if is_inline {
        return Err(ExecError::budget_exceeded());
    }
    memory.ensure_shared(pattern::compilation_bytes(java))?;
    pattern::compile(java, mode, ending).map_err(|problem| {
        ExecError::semantic_error("InvalidRegex", format!("Invalid Regex: {problem} in `{java:.1000}`"))
    })
}
