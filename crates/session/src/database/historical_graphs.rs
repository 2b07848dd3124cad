//! A cache of historical graphs, shared by the readers of a database.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use samyama_graph::View;
use samyama_memory::Reservation;

use crate::limits::HISTORICAL_GRAPH_TTL;

pub struct HistoricalGraph {
    pub view: View,
    pub(crate) _charge: Option<Reservation>,
}

#[derive(Default)]
pub struct HistoricalGraphs {
    /// Graphs that may still be in use, by transaction number.
    pub(crate) in_use: Mutex<BTreeMap<u64, Weak<HistoricalGraph>>>,
    /// The most recently requested graph and the time of the request.
    last: Mutex<Option<(Arc<HistoricalGraph>, Instant)>>,
    /// Held during reconstruction so that concurrent readers build a graph only once.
    pub(crate) building: Mutex<()>,
    is_closed: AtomicBool,
}

impl HistoricalGraphs {
    pub fn find(&self, number: u64) -> Option<Arc<HistoricalGraph>> {
        self.in_use.lock().get(&number)?.upgrade().inspect(|found| self.insert(found))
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

    pub fn drop_unused(&self) {
        drop_in_background(
            self.last.lock().take_if(|(_, requested)| requested.elapsed() > HISTORICAL_GRAPH_TTL),
        );
        self.in_use.lock().retain(|_, graph| graph.strong_count() > 0);
    }
}

/// Freeing a large graph is slow.
fn drop_in_background(graph: Option<(Arc<HistoricalGraph>, Instant)>) {
    if graph.is_some() {
        tokio::task::spawn_blocking(move || drop(graph));
    }
}
