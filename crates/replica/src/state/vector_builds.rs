//! Builds the HNSW graphs of vector indexes in the background. An index has a thread only while it has work.

use std::sync::Arc;
use std::time::Duration;

use samyama_base::panics;
use samyama_graph::View;
use samyama_graph::vector::{BuildProgress, HnswBuilder};
use samyama_memory::{Consumer, MemoryPool, Reservation};

use super::vector_files::VectorFiles;
use crate::host::Host;
use crate::limits::MEMORY_POLL_INTERVAL;

/// How long a caught-up builder waits in order to batch further writes.
const BATCH_DELAY: Duration = Duration::from_millis(50);

/// Starts updating the HNSW graphs to a committed view, without waiting.
pub(super) fn start(
    host: &dyn Host,
    view: &View,
    files: Option<&Arc<VectorFiles>>,
    memory: Option<&Arc<MemoryPool>>,
) {
    files.inspect(|files| files.remove_dropped(view));
    for builder in view.request_vector_builds() {
        if let Some(memory) = memory {
            let mut reservation = Reservation::empty(Arc::<MemoryPool>::clone(memory), Consumer::VectorBuild);
            builder.set_reservation(move |bytes| reservation.try_resize(bytes));
        }
        let (files, memory) = (files.cloned(), memory.cloned());
        // A builder changes only its own copy, so after a panic searches continue with the last complete one.
        host.spawn_background(Box::new(move || {
            _ = panics::contained(|| run(builder, files.as_deref(), memory.as_deref()))
        }));
    }
}

fn run(mut builder: HnswBuilder, files: Option<&VectorFiles>, memory: Option<&MemoryPool>) {
    while memory.is_some_and(|memory| !memory.is_started()) && builder.is_unbuilt() {
        std::thread::sleep(BATCH_DELAY);
    }
    wait_for_memory(&mut builder, memory);
    files.inspect(|files| files.load(&mut builder));
    loop {
        wait_for_memory(&mut builder, memory);
        let progress = builder.step();
        files.inspect(|files| files.save(&mut builder));
        match progress {
            BuildProgress::Behind => {}
            BuildProgress::CaughtUp => std::thread::sleep(BATCH_DELAY),
            BuildProgress::Finished => return,
        }
    }
}

fn wait_for_memory(builder: &mut HnswBuilder, memory: Option<&MemoryPool>) {
    let headroom = || memory.map_or(i64::MAX, MemoryPool::measure_headroom);
    if builder.reserve(headroom) {
        return;
    }
    tracing::warn!(
        "a vector index does not fit in memory (limits.memory_bytes_max), so its build is paused. Searches scan the \
         vectors that it lacks. Add memory, or delete data"
    );
    while !builder.reserve(headroom) {
        std::thread::sleep(MEMORY_POLL_INTERVAL);
        builder.adopt_copies();
    }
}
