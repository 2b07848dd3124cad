//! Monitors startup recovery, which can take minutes. Progress is reported over HTTP and logged every few
//! seconds.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use samyama_memory::MemoryPool;
use samyama_raft::{StartupProgress, StartupState, StartupStep};
use samyama_session::node::lifecycle::Lifecycle;

const LOG_INTERVAL: Duration = Duration::from_secs(3);
const MIB: u64 = 1 << 20;

pub struct Startup {
    pub memory: Arc<MemoryPool>,
    pub lifecycle: Arc<Lifecycle>,
    /// None until the data directory is open.
    progress: OnceLock<Arc<StartupProgress>>,
    started: Instant,
    /// The number of progress messages logged.
    lines: AtomicU32,
}

impl Startup {
    pub fn new(memory: Arc<MemoryPool>, lifecycle: Arc<Lifecycle>) -> Self {
        Self {
            memory,
            lifecycle,
            progress: OnceLock::new(),
            started: Instant::now(),
            lines: AtomicU32::new(0),
        }
    }

    /// Starts monitoring snapshot and log loading.
    pub fn watch(&self, progress: &Arc<StartupProgress>) {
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
