//! The builds that a statement starts or has to wait for.

use std::cell::OnceCell;
use std::sync::Arc;
use std::time::Duration;

use samyama_base::allocator::untracked;
use samyama_graph::{ApplyError, BuildRound, Effect, IndexId, SchemaBuild};

use crate::expression::Context;
use crate::operators::schema::errors;
use crate::{ExecError, Reservation};

const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Context<'_> {
    /// Validates a new constraint. An index is only built after the commit, so it takes the statement's memory for it along.
    pub(super) fn start_build(&mut self, build: Arc<SchemaBuild>, effect: &Effect) -> Result<(), ExecError> {
        if build.is_validation() {
            self.await_content(&build, |error| errors::refused(self.graph(), effect, error))?;
        } else if let Some(memory) = &self.caller.resources.memory {
            let reservation = Reservation::new(Arc::clone(memory), self.memory.release_growth())?;
            build.reserve(Some(Box::new(reservation)));
        }
        self.statement.builds.push(build);
        Ok(())
    }

    /// Waits until installing an index needs no more than a catch-up.
    pub(crate) fn await_index(&self, index: IndexId) -> Result<(), ExecError> {
        let Some(build) = self.graph().population(index) else { return Ok(()) };
        self.move_to_pool_if(|| true)?;
        self.await_content(build, |error| ExecError::internal(error.to_string()))
    }

    /// Runs the first round of a build, unless another thread does.
    fn await_content(
        &self,
        build: &SchemaBuild,
        describe: impl Fn(ApplyError) -> ExecError,
    ) -> Result<(), ExecError> {
        while !build.has_content() {
            let failure = OnceCell::new();
            // The memory belongs to the graph, and was checked when the index was created.
            let proceed =
                || !self.has_ticked() || self.check_time().map_err(|error| failure.set(error)).is_ok();
            if untracked(|| build.run_round(self.graph(), &proceed)).map_err(&describe)? == BuildRound::Busy {
                self.wait_limits().wait(POLL_INTERVAL)?;
            }
            failure.into_inner().map_or(Ok(()), Err)?;
        }
        Ok(())
    }
}
