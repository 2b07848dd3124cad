//! Populates the indexes of the published view in the background (decision 0915).

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use samyama_graph::{Admission, BuildRound, Draft, IndexId, SchemaBuild, View};
use samyama_memory::MemoryPool;

use super::index_admission::Attempts;
use super::{Published, ReplicaState, vector_builds};
use crate::limits::{BUILD_POLL_INTERVAL, MEMORY_POLL_INTERVAL};

/// The index of a constraint may exceed this by one, because writes would wait for it after a failover.
const CONCURRENT_BUILDS_MAX: usize = 2;
/// A build that does not converge yields to other builds.
const ROUNDS_PER_TURN: usize = 4;
/// A paused build waits this many times as long as it took to estimate its size.
const PAUSE_PER_ESTIMATE: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(30);
const STARTUP_POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct Rounds {
    /// Each token exists while a round for its index is queued, paused or running.
    running: Vec<(IndexId, Weak<Arc<SchemaBuild>>)>,
}

impl Rounds {
    fn active_count(&self) -> usize {
        let tokens = self.running.iter().filter_map(|(_, token)| token.upgrade());
        tokens.filter(|build| build.admission() != Admission::Paused).count()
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
                let (token, view, replica) =
                    (Arc::new(Arc::clone(build)), view.clone(), Arc::downgrade(self));
                rounds.running.push((id, Arc::downgrade(&token)));
                let memory = self.memory.get().cloned();
                self.host.spawn_background(Box::new(move || {
                    admit_round(&token, view, memory.as_ref(), &replica);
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
    replica: &Weak<ReplicaState>,
) {
    let Some(memory) = memory else { return run_round(build, view, replica) };
    let is_wanted = || is_wanted(build, replica);
    // At startup, the data of all databases comes first.
    if !memory.is_started() && build.admission() != Admission::Admitted {
        drop(view);
        while !memory.is_started() && is_wanted() {
            std::thread::sleep(STARTUP_POLL_INTERVAL);
        }
        return;
    }
    let mut attempts = Attempts::new(build, memory, &is_wanted);
    if attempts.admit(&view) {
        return run_round(build, view, replica);
    }
    drop(view);
    // A paused build lets another one start.
    replica.upgrade().inspect(|replica| replica.replace_published(Published::clone));
    for attempt in 0.. {
        // Deletions shrink the index, so it is estimated again.
        let (began, newest) = (Instant::now(), replica.upgrade().map(|replica| replica.published()));
        if !is_wanted() || newest.is_none_or(|newest| attempts.admit(&newest.view)) {
            break;
        }
        if attempt == 0 {
            tracing::warn!(
                index = build.index().map(|index| &*index.name),
                "an index does not fit in memory (limits.memory_bytes_max), so its build is paused on this node. \
                 Add memory, or drop the index"
            );
        }
        std::thread::sleep((PAUSE_PER_ESTIMATE * began.elapsed()).clamp(MEMORY_POLL_INTERVAL, PAUSE_MAX));
    }
}

fn is_wanted(build: &SchemaBuild, replica: &Weak<ReplicaState>) -> bool {
    build.is_scheduled() && replica.strong_count() > 0
}

fn run_round(build: &SchemaBuild, view: View, replica: &Weak<ReplicaState>) {
    if !build.is_caught_up(&view) {
        match build.run_round(&view, &|| is_wanted(build, replica)) {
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
