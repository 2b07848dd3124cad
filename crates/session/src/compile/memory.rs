//! Memory reservations and worker limits for compilation.

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_memory::{Consumer, Reservation};

use super::frontend::CompileError;
use crate::limits::{COMPILE_BYTES_PER_BYTE, COMPILE_BYTES_PER_TOKEN};
use crate::shares::memory::TenantMemory;

/// A step that needs no more than this reserves nothing, so that a full node can be repaired. Only a few run at a time.
const STEP_BYTES_FREE: usize = 1 << 20;
/// A worker may allocate this much more than is reserved, so that short statements compile on a full node.
const WORKER_BYTES_FREE: usize = 8 << 20;
/// A limit that has reached this size is not raised again.
const WORKER_BYTES_MAX: usize = 1 << 30;
/// A compilation that exceeds its limit is retried with the limit multiplied by this factor.
const GROWTH_FACTOR: usize = 3;

/// The tenant charged for a compilation, and the caller's reservation.
#[derive(Clone, Default)]
pub struct CompileMemory {
    pub(super) tenant: Option<Arc<TenantMemory>>,
    reserved_bytes: usize,
}

impl CompileMemory {
    pub(super) fn new(tenant: Option<&Arc<TenantMemory>>, reserved_bytes: usize) -> Self {
        Self { tenant: tenant.cloned(), reserved_bytes }
    }

    /// Estimates the memory to compile a typical statement of this size. `tokens` is empty if they were not
    /// counted.
    pub(super) fn estimate(text: &str, tokens: &[usize], parameters: &[(Arc<str>, &str)]) -> usize {
        let tokens = if tokens.is_empty() { text.len() } else { tokens.len() } + parameters.len();
        // One wide character makes Python store a whole string with four bytes per character.
        let width = |text: &str| if text.is_ascii() { text.len() } else { 4 * text.len() };
        let bytes = width(text) + parameters.iter().map(|(name, _)| width(name)).sum::<usize>();
        tokens * COMPILE_BYTES_PER_TOKEN + bytes * COMPILE_BYTES_PER_BYTE
    }

    /// Calls `attempt` with a limit in bytes. While it returns None, reserves more and calls it with a higher one.
    pub(super) fn with_limit<T>(
        &self,
        attempt: impl Fn(usize) -> Result<Option<T>, CompileError>,
    ) -> Result<T, CompileError> {
        let covered_bytes = self.reserved_bytes + WORKER_BYTES_FREE;
        let mut limit_bytes = covered_bytes;
        loop {
            let _reserved = reserve(self.tenant.as_ref(), limit_bytes - covered_bytes)?;
            if let Some(done) = attempt(limit_bytes)? {
                return Ok(done);
            }
            if limit_bytes >= WORKER_BYTES_MAX {
                return Err(CompileError::from_limit_error(&ExecError::memory_limit(format!(
                    "Compiling the query needs more than {limit_bytes} bytes. Split it, or pass long values as parameters."
                ))));
            }
            limit_bytes = WORKER_BYTES_MAX.min(GROWTH_FACTOR * limit_bytes);
        }
    }
}

/// Reserves memory for one step of a compilation. Small amounts are free.
pub(super) fn reserve(
    tenant: Option<&Arc<TenantMemory>>,
    bytes: usize,
) -> Result<Option<Reservation>, CompileError> {
    let Some(tenant) = tenant.filter(|_| bytes > STEP_BYTES_FREE) else { return Ok(None) };
    tenant
        .reserve(Consumer::Compilation, bytes)
        .map(Some)
        .map_err(|error| CompileError::from_limit_error(&error))
}
