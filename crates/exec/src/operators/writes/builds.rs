//! Index and constraint builds that a statement starts or waits for.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::sync::Arc;
use std::time::Duration;

use samyama_base::allocator::untracked;
use samyama_graph::{Admission, ApplyError, BuildRound, Effect, Graph, IndexId, SchemaBuild};
use samyama_memory::{Consumer, Reservation};

use crate::expression::Context;
use crate::expression::shared_memory::overwritten_by;
use crate::operators::schema::errors;
use crate::{Access, ExecError, Growth, SharedMemory};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Writes do not maintain a populating index, so they can outrun its build. After this many rounds, bulk
/// writes wait for it.
const UNTHROTTLED_ROUNDS: usize = 2;
const BULK_EFFECTS_MIN: usize = 32;

/// Rechecks and reserves an effect's index memory against a newer graph than its statement saw.
///
/// # Errors
/// Not enough memory is available.
pub fn recheck_index_memory(
    graph: &Graph,
    effect: &Effect,
    memory: &Arc<dyn SharedMemory>,
) -> Result<(), ExecError> {
    let created = graph.build_for(effect);
    if created.as_ref().is_some_and(|build| build.rounds() > 0) {
        return Ok(());
    }
    created.iter().for_each(|build| build.release_memory());
    let bytes = net_growth_bytes(graph, effect);
    if bytes > 0 {
        memory.check_growth(Growth { graph, statement_bytes: bytes, next_bytes: bytes })?;
    }
    match created {
        Some(build) => admit(&build, bytes, memory),
        None => reserve_for_builds(&graph.affected_builds(effect), graph, effect, memory),
    }
}

fn net_growth_bytes(graph: &Graph, effect: &Effect) -> usize {
    let freed_bytes = overwritten_by(effect, graph).map_or(0, |old| graph.index_growth_bytes(&old));
    graph.index_growth_bytes(effect).saturating_sub(freed_bytes)
}

fn admit(build: &SchemaBuild, bytes: usize, memory: &Arc<dyn SharedMemory>) -> Result<(), ExecError> {
    build.admit(bytes, |bytes| memory.reserve(Consumer::IndexBuild, bytes).map(Reservation::into_resizer))
}

/// Reserves the memory that an effect will need in the populating indexes it affects.
fn reserve_for_builds(
    affected: &[Arc<SchemaBuild>],
    graph: &Graph,
    effect: &Effect,
    memory: &Arc<dyn SharedMemory>,
) -> Result<(), ExecError> {
    // The estimate covers all indexes, so attach it to a large, slow build.
    let admitted = affected.iter().filter(|build| build.admission() == Admission::Admitted);
    let slowest = admitted.max_by_key(|build| build.index().is_some_and(|index| index.kind.has_terms()));
    let take = |bytes| memory.reserve(Consumer::IndexBuild, bytes).map(Reservation::into_resizer);
    slowest.map_or(Ok(()), |build| build.reserve(net_growth_bytes(graph, effect), take))
}

impl Context<'_> {
    /// Validates a new constraint. An index is built after the commit, so its build inherits the statement's
    /// reservation.
    pub(super) fn start_build(&mut self, build: Arc<SchemaBuild>, effect: &Effect) -> Result<(), ExecError> {
        if build.is_validation() {
            self.await_content(&build, |error| errors::from_apply_error(self.graph(), effect, error))?;
        } else if let (Some(memory), Some(budget)) = (&self.caller.resources.memory, &mut self.memory.budget)
        {
            admit(&build, budget.release_growth(), memory)?;
        }
        self.statement.builds.push(build);
        Ok(())
    }

    /// Called before an effect that may add entries to populating indexes.
    pub(super) fn throttle_for_builds(&self, effect: &Effect) -> Result<(), ExecError> {
        let is_due = || self.statement.effects.len() >= BULK_EFFECTS_MIN || effect.stores_large_value();
        let affected = self.graph().affected_builds(effect);
        for build in &affected {
            if build.unique_index().is_some() {
                self.await_index(build)?;
            }
            while is_due() && build.rounds() >= UNTHROTTLED_ROUNDS && build.is_running() {
                self.wait_limits().wait(POLL_INTERVAL)?;
            }
        }
        self.caller
            .resources
            .memory
            .iter()
            .try_for_each(|memory| reserve_for_builds(&affected, self.graph(), effect, memory))
    }

    /// Returns the statement's graph with an index installed, after waiting for its build if it is populating.
    pub(crate) fn graph_with_index(&self, index: IndexId) -> Result<Cow<'_, Graph>, ExecError> {
        if !self.graph().is_populating(index) {
            return Ok(Cow::Borrowed(self.graph()));
        }
        let mut cached = self.statement.indexed_graph.borrow_mut();
        let graph = cached.get_or_insert_with(|| Box::new(self.graph().clone()));
        if let Some(build) = graph.population(index) {
            self.await_index(build)?;
            let indexed = graph.with_index(index);
            if let Some(memory) = &self.caller.resources.memory {
                let bytes = || indexed.index_bytes().saturating_sub(graph.index_bytes()) as usize;
                build.charge_if_orphaned(|| {
                    memory.reserve(Consumer::TimeTravel, bytes()).map(Reservation::into_resizer)
                })?;
            }
            **graph = indexed;
        }
        Ok(Cow::Owned(Graph::clone(graph)))
    }

    /// Called before each effect. The draft adopts the indexes that the statement has read, and maintains
    /// them from then on.
    pub(super) fn adopt_indexes(&mut self) {
        if let (Some(indexed), Access::Write(draft)) =
            (self.statement.indexed_graph.get_mut().take(), &mut self.access)
        {
            untracked(|| draft.install_indexes_of(&indexed));
        }
    }

    /// Waits until the index can be installed cheaply in the statement's graph.
    fn await_index(&self, build: &SchemaBuild) -> Result<(), ExecError> {
        self.move_to_pool_if(|| true)?;
        let mut _reservation = None;
        // This statement may become its builder.
        if let Some(memory) = &self.caller.resources.memory {
            // The background build decides for the newest graph. This statement's may be far smaller.
            while build.is_scheduled() {
                match build.admission() {
                    Admission::Pending | Admission::Postponed => self.wait_limits().wait(POLL_INTERVAL)?,
                    Admission::Paused => return Err(memory.rejection()),
                    Admission::Admitted => break,
                }
            }
            // The newest graph no longer has this build, so each version pays for its own.
            if build.admission() != Admission::Admitted && !build.is_caught_up(self.graph()) {
                _reservation = Some(memory.reserve(Consumer::IndexBuild, build.size_bytes(self.graph()))?);
            }
        }
        self.await_content(build, |error| ExecError::internal(error.to_string()))
    }

    /// Catches a build up to near the statement's graph, unless another thread is doing so.
    fn await_content(
        &self,
        build: &SchemaBuild,
        describe: impl Fn(ApplyError) -> ExecError,
    ) -> Result<(), ExecError> {
        while !build.is_caught_up(self.graph()) {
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
