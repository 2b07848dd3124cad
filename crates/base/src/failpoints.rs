//! Failpoints at which tests can inject a panic, one for each kind of thread and task.
//!
//! They are compiled into every build, so that the tests run the program that is shipped. Each costs one
//! relaxed load of a value that never changes in production. No failpoint fires unless the environment of the
//! process has the variable `SAMYAMA_FAILPOINTS`. The names in it, separated by commas, are armed when the
//! node starts, and `POST /failpoints/NAME` arms others later. An armed failpoint panics once
//! (`docs/architecture/resource_limits.md`). Armed as `NAME:MILLISECONDS`, it blocks its thread instead.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

const VARIABLE: &str = "SAMYAMA_FAILPOINTS";

/// Bitmask of the armed failpoints.
static ARMED: AtomicU32 = AtomicU32::new(0);
/// How long each failpoint blocks. 0 makes it panic.
static DELAYS_MS: [AtomicU32; NAMES.len()] = [const { AtomicU32::new(0) }; NAMES.len()];

macro_rules! failpoints {
    ($($(#[$attribute:meta])* $failpoint:ident = $name:literal,)+) => {
        /// A location at which a test can inject a panic.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Failpoint { $($(#[$attribute])* $failpoint,)+ }

        const NAMES: &[(&str, Failpoint)] = &[$(($name, Failpoint::$failpoint),)+];
    };
}

failpoints! {
    /// An auto-commit or explicit write on the writer.
    Write = "write",
    /// A write that takes too long for the writer.
    WriteOnPool = "write_on_pool",
    /// Any write. It overflows the stack instead of panicking.
    StackOverflow = "stack_overflow",
    /// The writer, when writes have run and are not proposed yet.
    Writer = "writer",
    /// The writer, just after it has submitted an entry to the log.
    WriterProposed = "writer_proposed",
    /// A read on the serving thread.
    Read = "read",
    /// A read on another thread.
    ReadOnPool = "read_on_pool",
    /// The thread that compiles queries.
    Planner = "planner",
    /// Decoding a compiled plan.
    Plan = "plan",
    /// A session whose client asks for rows.
    Session = "session",
    /// A session that is about to forward a statement to the leader.
    Forward = "forward",
    /// The task that serves a client's connection.
    Connection = "connection",
    Http = "http",
    /// The state machine, before it applies entries.
    Apply = "apply",
    /// The thread that writes the log.
    Log = "log",
    SnapshotBuild = "snapshot_build",
    /// A follower that reads a snapshot from the leader.
    SnapshotInstall = "snapshot_install",
    /// Handling a peer request.
    PeerResponse = "peer_response",
    /// The task that serves a connection to another member.
    PeerConnection = "peer_connection",
    /// The task that watches openraft's metrics.
    Watcher = "watcher",
    /// openraft's core task.
    Consensus = "consensus",
    /// The task that sends entries to one follower.
    Replication = "replication",
}

/// Panics once if a test has armed this failpoint.
#[inline]
pub fn hit(failpoint: Failpoint) {
    if ARMED.load(Ordering::Relaxed) != 0 {
        trigger(failpoint);
    }
}

#[cold]
fn trigger(failpoint: Failpoint) {
    let bit = 1 << failpoint as u32;
    if ARMED.fetch_and(!bit, Ordering::Acquire) & bit != 0 {
        if let delay_ms @ 1.. = DELAYS_MS[failpoint as usize].load(Ordering::Relaxed) {
            return std::thread::sleep(Duration::from_millis(delay_ms.into()));
        }
        if failpoint == Failpoint::StackOverflow {
            recurse(u64::MAX);
        }
        panic!("injected by a test: {failpoint:?}");
    }
}

fn recurse(depth: u64) -> u64 {
    if depth == 0 { 0 } else { std::hint::black_box(recurse(std::hint::black_box(depth - 1))) }
}

/// Returns whether this process was started with failpoints allowed.
pub fn is_enabled() -> bool {
    std::env::var_os(VARIABLE).is_some()
}

/// Arms the failpoints listed in the environment.
pub fn arm_from_environment() {
    let names = std::env::var(VARIABLE).unwrap_or_default();
    for name in names.split(',').filter(|name| !name.is_empty()) {
        if !arm(name) {
            tracing::warn!("{VARIABLE}: unknown failpoint `{name}`");
        }
    }
}

/// Arms a failpoint. Returns false if it is unknown, or if failpoints are disabled in this process.
pub fn arm(name: &str) -> bool {
    let (name, delay_ms) = name.split_once(':').unwrap_or((name, "0"));
    let Ok(delay_ms) = delay_ms.parse() else { return false };
    let failpoint = NAMES.iter().find(|(known, _)| *known == name).filter(|_| is_enabled());
    if let Some((_, failpoint)) = failpoint {
        DELAYS_MS[*failpoint as usize].store(delay_ms, Ordering::Relaxed);
        ARMED.fetch_or(1 << *failpoint as u32, Ordering::Release);
    }
    failpoint.is_some()
}
