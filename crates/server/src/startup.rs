//! Monitors startup recovery, which can take minutes. Progress is reported over HTTP and logged every few
//! seconds.
//!
//! If the log or `system` does not fit in memory, startup aborts with a clear error before the OOM killer intervenes.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use samyama_memory::MemoryPool;
use samyama_memory::meter;
use samyama_raft::{StartupProgress, StartupState, StartupStep};
use samyama_session::node::lifecycle::Lifecycle;

const LOG_INTERVAL: Duration = Duration::from_secs(3);
/// Applying an entry of the log takes up to this many times its size: the entry, what it contains, and the graph.
const MEMORY_PER_ENTRY_BYTE: u64 = 4;
const MIB: u64 = 1 << 20;

pub struct Startup {
    pub memory: Arc<MemoryPool>,
    pub lifecycle: Arc<Lifecycle>,
    /// None until the data directory is open.
    progress: OnceLock<Arc<StartupProgress>>,
    started: Instant,
    /// The number of progress messages logged.
    lines: AtomicU32,
    /// Why startup was aborted.
    abort_reason: Arc<OnceLock<String>>,
}

impl Startup {
    pub fn new(memory: Arc<MemoryPool>, lifecycle: Arc<Lifecycle>) -> Self {
        Self {
            memory,
            lifecycle,
            progress: OnceLock::new(),
            started: Instant::now(),
            lines: AtomicU32::new(0),
            abort_reason: Arc::default(),
        }
    }

    /// Starts monitoring snapshot and log loading, and aborts if memory runs out.
    pub fn watch(&self, progress: &Arc<StartupProgress>) {
        let abort_reason = Arc::clone(&self.abort_reason);
        progress.guard(Some(Box::new(move |state, next_bytes| {
            let bytes = if state.step == StartupStep::ReplayLog { next_bytes * MEMORY_PER_ENTRY_BYTE } else { 0 };
            let Some(limit) = meter::exceeded_limit(bytes) else { return true };
            abort_reason.get_or_init(|| {
                format!("startup was aborted at {}, because {limit}. Add memory, and restart the node. No data was lost", describe(state))
            });
            false
        })));
        // A node opens its directory once.
        drop(self.progress.set(Arc::clone(progress)));
    }

    fn state(&self) -> StartupState {
        let opening = StartupState { step: StartupStep::Open, done: 0, total: 0 };
        self.progress.get().map_or(opening, |progress| progress.state())
    }

    /// Returns the current step's progress as a percentage.
    pub fn percent(&self) -> u64 {
        percent(self.state())
    }

    /// Returns a human-readable progress description.
    pub fn describe(&self) -> String {
        describe(self.state())
    }

    /// Removes the guard once `system` is open, because other databases have their own. Fails if startup was aborted.
    pub fn end_guard(&self) -> io::Result<()> {
        self.progress.get().inspect(|progress| progress.guard(None));
        self.abort_reason
            .get()
            .map_or(Ok(()), |reason| Err(io::Error::new(io::ErrorKind::OutOfMemory, reason.as_str())))
    }

    /// Logs progress if a message is due.
    pub fn log_progress(&self) {
        if self.started.elapsed() >= LOG_INTERVAL * (self.lines.load(Ordering::Relaxed) + 1) {
            self.lines.fetch_add(1, Ordering::Relaxed);
            tracing::info!("the node is starting: {}", self.describe());
        }
    }
}

fn percent(StartupState { done, total, .. }: StartupState) -> u64 {
    (done * 100).checked_div(total).unwrap_or(0)
}

fn describe(state: StartupState) -> String {
    let StartupState { step, done, total, .. } = state;
    let percent = percent(state);
    let in_mib = |message| format!("{message}, {percent} % ({} of {} MiB)", done / MIB, total / MIB);
    match step {
        StartupStep::Open => "opening the data directory".into(),
        StartupStep::ReadLog => in_mib("step 1 of 3, reading the log"),
        StartupStep::ReadSnapshot => in_mib("step 2 of 3, reading the snapshot"),
        StartupStep::ReplayLog => {
            format!("step 3 of 3, applying the log, {percent} % ({done} of {total} entries)")
        }
    }
}
