//! Builds the HNSW graphs of vector indexes in the background. An index has a thread only while it has work.

use std::sync::Arc;
use std::time::Duration;

use samyama_base::panics;
use samyama_graph::View;
use samyama_graph::vector::{BuildProgress, HnswBuilder};

use super::vector_files::VectorFiles;
use crate::host::Host;

/// How long a caught-up builder waits in order to batch further writes.
const BATCH_DELAY: Duration = Duration::from_millis(50);

/// Starts updating the HNSW graphs to a committed view, without waiting.
pub(super) fn start(host: &dyn Host, view: &View, files: Option<&Arc<VectorFiles>>) {
    files.inspect(|files| files.remove_dropped(view));
    for builder in view.request_vector_builds() {
        let files = files.cloned();
        // A builder changes only its own copy, so after a panic searches continue with the last complete one.
        host.spawn_background(Box::new(move || _ = panics::contained(|| run(builder, files.as_deref()))));
    }
}

fn run(mut builder: HnswBuilder, files: Option<&VectorFiles>) {
    files.inspect(|files| files.load(&mut builder));
    loop {
        let progress = builder.step();
        files.inspect(|files| files.save(&mut builder));
        match progress {
            BuildProgress::Behind => {}
            BuildProgress::CaughtUp => std::thread::sleep(BATCH_DELAY),
            BuildProgress::Finished => return,
        }
    }
}
