//! Tasks that do not outlive the future that waits for them.

use tokio::runtime::Handle;
use tokio::task::JoinSet;

/// Runs `work` as a task of `runtime`, and aborts it when this future is dropped. Returns None if the task
/// panics or the runtime shuts down.
pub async fn run_on<T: Send + 'static>(
    runtime: &Handle,
    work: impl Future<Output = T> + Send + 'static,
) -> Option<T> {
    let mut task = JoinSet::new();
    task.spawn_on(work, runtime);
    task.join_next().await?.ok()
}
