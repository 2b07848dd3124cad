//! The builds that a statement starts or has to wait for.

use std::cell::OnceCell;
use std::sync::Arc;
use std::time::Duration;

use samyama_base::allocator::untracked;
use samyama_graph::{ApplyError, BuildRound, Effect, Graph, SchemaBuild};

use crate::expression::Context;
use crate::expression::shared_memory::overwritten_by;
use crate::operators::schema::errors;
use crate::{ExecError, Reservation, SharedMemory};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Writes do not pay for a populating index, so they can outrun its build. After this many rounds, bulk writes wait for it.
const UNTHROTTLED_ROUNDS: usize = 2;
const BULK_EFFECTS_MIN: usize = 32;

/// Reserves the memory that an effect will need in indexes that are still populating.
///
/// # Errors
/// That much is not left.
pub fn reserve_for_builds(
    graph: &Graph,
    effect: &Effect,
    memory: &Arc<dyn SharedMemory>,
) -> Result<(), ExecError> {
    // The estimate covers all indexes, so it stays with the one that is built last.
    let Some(build) = graph.populations_fed_by(effect).pop() else { return Ok(()) };
    let freed_bytes = overwritten_by(effect, graph).map_or(0, |old| graph.index_growth_bytes(&old));
    build.reserve(graph.index_growth_bytes(effect).saturating_sub(freed_bytes), |bytes| {
        Reservation::new(Arc::clone(memory), bytes)
    })
}

impl Context<'_> {
    /// Validates a new constraint. An index is only built after the commit, so it takes the statement's memory for it along.
    pub(super) fn start_build(&mut self, build: Arc<SchemaBuild>, effect: &Effect) -> Result<(), ExecError> {
        if build.is_validation() {
            self.await_content(&build, |error| errors::refused(self.graph(), effect, error))?;
        } else if let Some(memory) = &self.caller.resources.memory {
            build
                .reserve(self.memory.release_growth(), |bytes| Reservation::new(Arc::clone(memory), bytes))?;
        }
        self.statement.builds.push(build);
        Ok(())
    }

    /// Comes before an effect that may add entries to populating indexes.
    pub(super) fn feed_builds(&self, effect: &Effect) -> Result<(), ExecError> {
        let is_due = || {
            (self.statement.effects.len() + 1).is_multiple_of(BULK_EFFECTS_MIN) || effect.stores_large_value()
        };
        for build in self.graph().populations_fed_by(effect) {
            if build.unique_index().is_some() {
                self.await_index(&build)?;
            }
            while is_due() && build.rounds() >= UNTHROTTLED_ROUNDS && build.is_running() {
                self.wait_limits().wait(POLL_INTERVAL)?;
            }
        }
        self.caller
            .resources
            .memory
            .iter()
            .try_for_each(|memory| reserve_for_builds(self.graph(), effect, memory))
    }

    /// Waits until installing an index in the statement's graph is a short step.
    pub(crate) fn await_index(&self, build: &SchemaBuild) -> Result<(), ExecError> {
        self.move_to_pool_if(|| true)?;
        self.await_content(build, |error| ExecError::internal(error.to_string()))
    }

    /// Brings a build close to the statement's graph, unless another thread does.
    fn await_content(
        &self,
        build: &SchemaBuild,
        describe: impl Fn(ApplyError) -> ExecError,
    ) -> Result<(), ExecError> {
        while !build.is_close_to(self.graph()) {
            let failure = OnceCell::new();
            // The memory belongs to the graph, and was checked when the index was created.
            let proceed =
                || !self.has_ticked() || self.check_time().map_err(|error| failure.set(error)).is_ok();
            if untracked(|| build.run_private_round(self.graph(), &proceed)).map_err(&describe)?
                == BuildRound::Busy
            {
                self.wait_limits().wait(POLL_INTERVAL)?;
            }
            failure.into_inner().map_or(Ok(()), Err)?;
        }
        Ok(())
    }
}
