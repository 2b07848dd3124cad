//! A cache of historical graphs, shared by the readers of a database.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use samyama_graph::View;
use samyama_memory::Reservation;

use crate::database::view_age::ViewAge;
use crate::limits::HISTORICAL_GRAPH_TTL;

pub struct HistoricalGraph {
    pub view: View,
    /// That of the view whose pages it shares.
    pub(crate) age: ViewAge,
    pub(crate) _charge: Option<Reservation>,
}

#[derive(Default)]
pub struct HistoricalGraphs {
    /// Graphs that may still be in use, by the generation of their replica and their transaction number.
    pub(crate) in_use: Mutex<BTreeMap<(u64, u64), Weak<HistoricalGraph>>>,
    /// The most recently requested graph and the time of the request.
    last: Mutex<Option<(Arc<HistoricalGraph>, Instant)>>,
    /// Held during reconstruction so that concurrent readers build a graph only once.
    pub(crate) building: Mutex<()>,
    is_closed: AtomicBool,
}

impl HistoricalGraphs {
    pub fn find(&self, generation: u64, number: u64) -> Option<Arc<HistoricalGraph>> {
        self.in_use.lock().get(&(generation, number))?.upgrade().inspect(|found| self.insert(found))
    }

    pub(crate) fn insert(&self, graph: &Arc<HistoricalGraph>) {
        let mut last = self.last.lock();
        if self.is_closed.load(Ordering::Relaxed) {
            return;
        }
        let replaced = last.replace((Arc::clone(graph), Instant::now()));
        drop_in_background(replaced.filter(|(other, _)| !Arc::ptr_eq(other, graph)));
    }

    /// Stops caching. Idle sessions keep a closed database, and nothing would expire its graph.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
        drop_in_background(self.last.lock().take());
    }

    /// Makes later readers build these graphs again, which frees the old pages once the current ones are done.
    pub(crate) fn forget(&self, is_stale: impl Fn(ViewAge) -> bool) {
        let graphs: Vec<_> =
            self.in_use.lock().iter().filter_map(|(key, graph)| Some((*key, graph.upgrade()?))).collect();
        for (key, graph) in graphs.into_iter().filter(|(_, graph)| is_stale(graph.age)) {
            self.in_use.lock().remove(&key);
            self.last.lock().take_if(|(last, _)| Arc::ptr_eq(last, &graph));
            drop_in_background(Some(graph));
        }
    }

    pub fn drop_unused(&self) {
        drop_in_background(
            self.last.lock().take_if(|(_, requested)| requested.elapsed() > HISTORICAL_GRAPH_TTL),
        );
        self.in_use.lock().retain(|_, graph| graph.strong_count() > 0);
    }
}

/// Freeing a large graph is slow.
fn drop_in_background(graph: Option<impl Send + 'static>) {
    if graph.is_some() {
        tokio::task::spawn_blocking(move || drop(graph));
    }
}
