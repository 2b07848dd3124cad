//! Checks statement limits inside standard library sorts, which can only be aborted by unwinding.

use std::cmp::Ordering;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use crate::ExecError;
use crate::expression::Context;

/// Lets a comparator abort [`interruptibly`].
pub(crate) struct Checkpoint<'c, 'a>(&'c Context<'a>);

impl Checkpoint<'_, '_> {
    #[inline]
    pub(crate) fn check(&self) {
        if let Err(error) = self.0.check_if_ticked() {
            // This is not a panic, so no hook runs.
            resume_unwind(Box::new(error));
        }
    }
}

pub(crate) fn interruptibly<T>(
    context: &Context<'_>,
    work: impl FnOnce(Checkpoint<'_, '_>) -> T,
) -> Result<T, ExecError> {
    catch_unwind(AssertUnwindSafe(|| work(Checkpoint(context)))).map_err(|payload| match payload.downcast() {
        Ok(error) => *error,
        Err(panic) => resume_unwind(panic),
    })
}

/// A stable sort. After an error, the order is unspecified.
pub(crate) fn sort_interruptibly<T>(
    items: &mut [T],
    context: &Context<'_>,
    compare: impl Fn(&T, &T) -> Ordering,
) -> Result<(), ExecError> {
    interruptibly(context, |checkpoint| {
        items.sort_by(|a, b| {
            checkpoint.check();
            compare(a, b)
        });
    })
}
