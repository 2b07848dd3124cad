//! Populates the indexes of the published view in the background (decision 0915).

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use samyama_graph::{BuildRound, Draft, IndexId, SchemaBuild, View};
use samyama_memory::{Consumer, MemoryPool, Reservation};

use super::{Published, ReplicaState, vector_builds};
use crate::limits::{BUILD_POLL_INTERVAL, MEMORY_POLL_INTERVAL};

/// The index of a constraint may exceed this by one, because writes would wait for it after a failover.
const CONCURRENT_BUILDS_MAX: usize = 2;
/// A build that does not converge yields to other builds.
const ROUNDS_PER_TURN: usize = 4;

#[derive(Default)]
pub(super) struct Rounds {
    /// Each token exists while a round for its index is queued or running. It is set while that waits for memory.
    running: Vec<(IndexId, Weak<AtomicBool>)>,
}

impl Rounds {
    fn active_count(&self) -> usize {
        let tokens = self.running.iter().filter_map(|(_, token)| token.upgrade());
        tokens.filter(|is_paused| !is_paused.load(Ordering::Relaxed)).count()
    }
}

impl ReplicaState {
    /// Replaces the published view. Installs the indexes that are ready, and starts or cancels the builds of the others.
    pub(super) fn replace_published(self: &Arc<Self>, next: impl FnOnce(&Published) -> Published) {
        let mut rounds = self.publishing.lock();
        let old = self.published();
        let next = next(&old);
        let view = next.view.with_ready_indexes();
        let files = self.vector_files.get().filter(|_| !next.is_closed);
        vector_builds::start(&*self.host, &view, files, self.memory.get());
        view.populations().for_each(|(_, build)| build.set_scheduled(true));
        self.published.store(Arc::new(Published { view: view.clone(), ..next }));
        let ended = old.view.populations().filter(|(id, _)| !view.is_populating(*id));
        ended.for_each(|(_, build)| build.set_scheduled(false));
        self.start_rounds(&view, &mut rounds);
        // Freeing the old view can be slow.
        drop(rounds);
    }

    /// While the returned guard lives, an index that lags far behind the writer's next head cannot become
    /// ready. Otherwise the writer would have to catch it up.
    pub(crate) fn announce(&self, next_head: &Draft) -> Option<Arc<View>> {
        let view = next_head.populations().next().map(|_| Arc::new(next_head.view()))?;
        *self.upcoming.lock() = Arc::downgrade(&view);
        Some(view)
    }

    fn start_rounds(self: &Arc<Self>, view: &View, rounds: &mut Rounds) {
        rounds.running.retain(|(_, token)| token.strong_count() > 0);
        let mut idle: Vec<_> = view
            .populations()
            .filter(|(id, _)| rounds.running.iter().all(|(other, _)| other != id))
            .collect();
        // A ready index is about to be published by the round that built it.
        idle.retain(|(id, _)| view.ready_indexes().all(|ready| ready != *id));
        idle.sort_by_cached_key(|(_, build)| build.rounds() / ROUNDS_PER_TURN);
        for (id, build) in idle {
            if rounds.active_count() < CONCURRENT_BUILDS_MAX + usize::from(build.unique_index().is_some()) {
                let token = Arc::new(AtomicBool::new(false));
                let (build, view, replica) = (Arc::clone(build), view.clone(), Arc::downgrade(self));
                rounds.running.push((id, Arc::downgrade(&token)));
                let memory = self.memory.get().cloned();
                self.host.spawn_background(Box::new(move || {
                    admit_round(&build, view, memory.as_ref(), &token, &replica);
                    drop(token);
                    replica.upgrade().inspect(|replica| replica.replace_published(Published::clone));
                }));
            }
        }
    }
}

/// Runs a round if the index fits. Another node may have admitted it while this one admitted others.
fn admit_round(
    build: &SchemaBuild,
    view: View,
    memory: Option<&Arc<MemoryPool>>,
    is_paused: &AtomicBool,
    replica: &Weak<ReplicaState>,
) {
    let Some(memory) = memory else { return run_round(build, view, replica) };
    let bytes = build.unreserved_size_bytes(&view);
    let take = |bytes| {
        let reservation = Reservation::new(Arc::clone(memory) as _, Consumer::IndexBuild, bytes);
        reservation.map(Reservation::into_resizer).ok_or(())
    };
    if bytes == 0 || build.reserve(bytes, take).is_ok() {
        return run_round(build, view, replica);
    }
    drop(view);
    tracing::warn!(
        index = build.index().map(|index| &*index.name),
        "an index does not fit in memory (limits.memory_bytes_max), so its build is paused on this node. Add \
         memory, or drop the index"
    );
    is_paused.store(true, Ordering::Relaxed);
    replica.upgrade().inspect(|replica| replica.replace_published(Published::clone));
    // A statement that needs the index may build it first.
    let is_waiting = || build.is_scheduled() && build.rounds() == 0 && replica.strong_count() > 0;
    while is_waiting() && build.reserve(bytes, take).is_err() {
        std::thread::sleep(MEMORY_POLL_INTERVAL);
    }
}

fn run_round(build: &SchemaBuild, view: View, replica: &Weak<ReplicaState>) {
    let is_wanted = || build.is_scheduled() && replica.strong_count() > 0;
    if !build.is_caught_up(&view) {
        match build.run_round(&view, &is_wanted) {
            Ok(BuildRound::Done) => {}
            Ok(_) => return,
            Err(error) => panic!("a committed constraint does not hold: {error}"),
        }
    }
    drop(view);
    let Some(replica) = replica.upgrade() else { return };
    // In this order, because the upcoming view disappears once it is published.
    let upcoming = replica.upcoming.lock().upgrade();
    let newest = replica.published();
    if !build.is_caught_up(&newest.view) {
        return;
    }
    if upcoming.is_none_or(|upcoming| build.is_caught_up(&upcoming)) {
        build.set_ready(&newest.view);
    } else {
        replica.host.pause(BUILD_POLL_INTERVAL);
    }
}
