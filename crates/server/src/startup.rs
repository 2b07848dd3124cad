//! Monitors startup recovery, which can take minutes. Progress is reported over HTTP and logged every few
//! seconds.
//!
//! If the graph does not fit in memory, startup aborts with a clear error before the OOM killer intervenes.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use samyama_raft::{StartupProgress, StartupState, StartupStep};
use samyama_session::memory::MemoryManager;
use samyama_session::memory::meter::{self, MemoryLimit};
use samyama_session::node::lifecycle::Lifecycle;

const LOG_INTERVAL: Duration = Duration::from_secs(3);
/// Startup aborts when less than this percentage of the machine's or container's memory is free.
const FREE_PERCENT_MIN: u64 = 10;
/// This much free memory always suffices, so that a small graph can load on a busy machine.
const FREE_BYTES_SUFFICIENT: u64 = 256 * MIB;
/// Applying an entry of the log takes up to this many times its size: the entry, what it contains, and the graph.
const MEMORY_PER_ENTRY_BYTE: u64 = 4;
const MIB: u64 = 1 << 20;

pub struct Startup {
    pub memory: Arc<MemoryManager>,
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
    pub fn new(memory: Arc<MemoryManager>, lifecycle: Arc<Lifecycle>) -> Self {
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
        let (abort_reason, memory) = (Arc::clone(&self.abort_reason), Arc::clone(&self.memory));
        let initial_bytes = memory.stats().used_bytes;
        progress.guard(Some(Box::new(move |state, next_bytes| {
            let Some(limit) =
                meter::memory_limits().into_iter().find(|limit| is_memory_low(limit, state, next_bytes))
            else {
                return true;
            };
            let used_bytes = memory.stats().used_bytes;
            abort_reason.get_or_init(|| too_large(state, &limit, used_bytes, initial_bytes));
            false
        })));
        // A node opens its directory once.
        drop(self.progress.set(Arc::clone(progress)));
    }

    fn state(&self) -> StartupState {
        let opening = StartupState { step: StartupStep::Open, done: 0, total: 0, snapshot_bytes_left: 0 };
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

    /// Fails if startup was aborted.
    pub fn check(&self) -> io::Result<()> {
        self.abort_reason
            .get()
            .map_or(Ok(()), |reason| Err(io::Error::new(io::ErrorKind::OutOfMemory, reason.as_str())))
    }

    /// Marks loading as complete. Fails if startup was aborted.
    pub fn end(&self) -> io::Result<()> {
        self.progress.get().inspect(|progress| progress.guard(None));
        self.check()
    }

    /// Logs progress if a message is due.
    pub fn log_progress(&self) {
        if self.started.elapsed() >= LOG_INTERVAL * (self.lines.load(Ordering::Relaxed) + 1) {
            self.lines.fetch_add(1, Ordering::Relaxed);
            tracing::info!("the node is starting: {}", self.describe());
        }
    }
}

/// Returns whether too little memory is left to continue.
fn is_memory_low(limit: &MemoryLimit, state: StartupState, next_bytes: u64) -> bool {
    let min = (limit.bytes / 100 * FREE_PERCENT_MIN).min(FREE_BYTES_SUFFICIENT);
    let next = if state.step == StartupStep::ReplayLog { next_bytes * MEMORY_PER_ENTRY_BYTE } else { 0 };
    // A graph takes more memory than its snapshot takes on disk.
    limit.available_bytes < (min + next).max(state.snapshot_bytes_left)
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

/// Returns the out-of-memory message, with an estimate of the memory required.
fn too_large(state: StartupState, limit: &MemoryLimit, used_bytes: u64, initial_bytes: u64) -> String {
    let grown = used_bytes.saturating_sub(initial_bytes);
    let needed = match state.step {
        // Memory grows in proportion to progress only while loading the snapshot.
        StartupStep::ReadSnapshot if state.done > 0 => {
            let total = u128::from(grown) * u128::from(state.total) / u128::from(state.done);
            // The node needs a fifth of the machine's memory beyond the graph.
            let bytes = (initial_bytes + total as u64) / 4 * 5;
            format!("about {} MiB", bytes / MIB)
        }
        _ => format!("more than {} MiB", (limit.bytes + state.snapshot_bytes_left) / MIB),
    };
    format!(
        "the graph does not fit in memory. {} has {} MiB, of which {} MiB are left; this process used {} \
         MiB when startup was aborted ({}). Give it {needed}, and restart the node. No data was lost",
        limit.name,
        limit.bytes / MIB,
        limit.available_bytes / MIB,
        used_bytes / MIB,
        describe(state),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_out_of_memory_message_includes_an_estimate() {
        let state = StartupState {
            step: StartupStep::ReadSnapshot,
            done: 50 * MIB,
            total: 200 * MIB,
            snapshot_bytes_left: 0,
        };
        let limit = MemoryLimit { name: "the cgroup /x".into(), bytes: 400 * MIB, available_bytes: 10 * MIB };
        let text = too_large(state, &limit, 390 * MIB, 90 * MIB);
        for part in ["the cgroup /x has 400 MiB", "10 MiB are left", "used 390 MiB", "25 % (50 of 200 MiB)"] {
            assert!(text.contains(part), "{text}");
        }
        // 90 MiB without the graph and 4 * 300 MiB with it, and a fifth of the machine free.
        assert!(text.contains("about 1612 MiB"), "{text}");
    }
}
