//! Populates the indexes of the published view in the background, one at a time (decision 0915).

use std::sync::{Arc, Weak};

use samyama_graph::{BuildRound, SchemaBuild, View};

use super::{Published, ReplicaState, vector_builds};
use crate::limits::BUILD_POLL_INTERVAL;

const ROUNDS_PER_TURN: usize = 4;

/// Exists while a round is queued or running.
pub(super) type RunningRound = Weak<()>;

impl ReplicaState {
    /// Replaces the published view. Installs the indexes that are ready, and starts or cancels the builds of the others.
    pub(super) fn replace_published(self: &Arc<Self>, next: impl FnOnce(&Published) -> Published) {
        let mut running = self.publishing.lock();
        let old = self.published();
        let next = next(&old);
        let view = next.view.with_ready_indexes();
        vector_builds::follow(&view, self.vector_files.get().filter(|_| !next.is_closed));
        view.populations().for_each(|(_, build)| build.set_scheduled(true));
        self.published.store(Arc::new(Published { view: view.clone(), ..next }));
        let ended = old.view.populations().filter(|(id, _)| !view.is_populating(*id));
        ended.for_each(|(_, build)| build.set_scheduled(false));
        // After a failover, writes would wait for the index of a constraint. A build that does not converge lets others pass.
        let rank =
            |build: &&Arc<SchemaBuild>| (build.rounds() / ROUNDS_PER_TURN, build.unique_index().is_none());
        let first = view.populations().map(|(_, build)| build).min_by_key(rank).cloned();
        if let Some(build) = first.filter(|_| running.strong_count() == 0) {
            let (replica, token) = (Arc::downgrade(self), Arc::new(()));
            *running = Arc::downgrade(&token);
            self.host.in_background(Box::new(move || {
                run_round(&build, view, &replica);
                drop(token);
                replica.upgrade().inspect(|replica| replica.replace_published(Published::clone));
            }));
        }
        // Freeing the old view can take long.
        drop(running);
    }
}

fn run_round(build: &SchemaBuild, view: View, replica: &Weak<ReplicaState>) {
    match build.run_round(&view, &|| build.is_scheduled() && replica.strong_count() > 0) {
        Ok(BuildRound::Done) => {
            drop(view);
            let newest = replica.upgrade().map(|replica| replica.published());
            if let Some(newest) = newest.filter(|newest| build.is_close_to(&newest.view)) {
                build.set_ready(newest.view.transaction_number());
            }
        }
        Ok(BuildRound::Busy) => std::thread::sleep(BUILD_POLL_INTERVAL),
        Ok(BuildRound::Interrupted) => {}
        Err(error) => panic!("a committed constraint does not hold: {error}"),
    }
}
