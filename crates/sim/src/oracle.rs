//! Passes every event of a cluster to every invariant. Each invariant checks one property.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::invariants::{self, Event, Invariant};
use crate::world::World;

pub struct Oracle {
    world: Arc<World>,
    invariants: Mutex<Vec<Box<dyn Invariant>>>,
}

impl Oracle {
    pub fn new(world: Arc<World>, nodes: usize) -> Arc<Oracle> {
        Arc::new(Oracle { world, invariants: Mutex::new(invariants::all(nodes)) })
    }

    pub fn observe(&self, event: &Event) {
        for invariant in self.invariants.lock().iter_mut() {
            if let Err(message) = invariant.observe(event) {
                self.world.report_violation(format!("{}: {message}", invariant.name()));
            }
        }
    }
}
