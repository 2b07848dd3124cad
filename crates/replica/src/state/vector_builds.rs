//! Builds the HNSW graphs of vector indexes in the background. An index has a thread only while it has work.

use std::sync::Arc;
use std::time::Duration;

use samyama_base::panics;
use samyama_graph::View;
use samyama_graph::vector::{BuildProgress, HnswBuilder};

use super::vector_files::VectorFiles;

/// How long a builder that has caught up waits for further writes, so that it takes many of them in one step.
const PAUSE: Duration = Duration::from_millis(50);
/// By how much the priority of a builder is below that of statements and heartbeats.
#[cfg(target_os = "linux")]
const NICENESS: i32 = 5;

/// Makes the HNSW graphs follow a committed view. Does not wait for them.
pub(super) fn follow(view: &View, files: Option<&Arc<VectorFiles>>) {
    files.inspect(|files| files.remove_dropped(view));
    for builder in view.request_vector_builds() {
        let files = files.cloned();
        // A builder changes only its own copy, so after a panic searches go on with the last complete one.
        let spawned = panics::spawn_thread("samyama-vectors", move || {
            panics::contained(|| run(builder, files.as_deref()))
        });
        if let Err(error) = spawned {
            tracing::warn!(%error, "a vector index got no thread; searches are slower until its next change");
        }
    }
}

fn run(mut builder: HnswBuilder, files: Option<&VectorFiles>) {
    files.inspect(|files| files.load(&mut builder));
    // On other systems this would concern the whole process.
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::nice(NICENESS) {
        tracing::debug!(%error, "the thread for a vector index has a normal priority");
    }
    loop {
        let progress = builder.step();
        files.inspect(|files| files.save(&mut builder));
        match progress {
            BuildProgress::Behind => {}
            BuildProgress::CaughtUp => std::thread::sleep(PAUSE),
            BuildProgress::Finished => return,
        }
    }
}
