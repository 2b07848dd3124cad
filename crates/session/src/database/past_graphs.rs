//! A cache of historical graphs, shared by the readers of a database.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;
use samyama_graph::View;

use crate::limits::PAST_GRAPH_KEPT;
use crate::shares::memory::Charge;

pub struct PastGraph {
    pub view: View,
    pub(crate) _charge: Option<Charge>,
}

#[derive(Default)]
pub struct PastGraphs {
    /// Graphs that may still be in use, by transaction number.
    pub(crate) in_use: Mutex<BTreeMap<u64, Weak<PastGraph>>>,
    /// The most recently requested graph and the time of the request.
    last: Mutex<Option<(Arc<PastGraph>, Instant)>>,
    /// Held during reconstruction so that concurrent readers build a graph only once.
    pub(crate) building: Mutex<()>,
}

impl PastGraphs {
    /// Returns a cached graph.
    pub fn find(&self, number: u64) -> Option<Arc<PastGraph>> {
        self.in_use.lock().get(&number)?.upgrade().inspect(|found| self.keep(found))
    }

    pub(crate) fn keep(&self, graph: &Arc<PastGraph>) {
        let replaced = self.last.lock().replace((Arc::clone(graph), Instant::now()));
        free_elsewhere(replaced.filter(|(other, _)| !Arc::ptr_eq(other, graph)));
    }

    pub fn drop_unused(&self) {
        free_elsewhere(self.last.lock().take_if(|(_, asked)| asked.elapsed() > PAST_GRAPH_KEPT));
        self.in_use.lock().retain(|_, graph| graph.strong_count() > 0);
    }
}

/// Freeing a large graph is slow.
fn free_elsewhere(graph: Option<(Arc<PastGraph>, Instant)>) {
    if graph.is_some() {
        tokio::task::spawn_blocking(move || drop(graph));
    }
}
