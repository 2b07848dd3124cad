//! Wall-clock time. A node whose system clock disagrees with its cluster uses the cluster's time instead.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

/// Clocks that differ by at most this much agree.
pub const SKEW_MAX: Duration = Duration::from_millis(500);

const UNKNOWN: i64 = i64::MIN;
/// The cluster's time minus [`since_boot`], so that a step of the system clock does not affect it.
static CLUSTER_EPOCH_US: AtomicI64 = AtomicI64::new(UNKNOWN);

/// Returns the time in nanoseconds since the epoch, UTC.
pub fn now_ns() -> i128 {
    // Read first: if the thread is preempted in between, the later reading is the one that is returned.
    let system_ns = system_time().as_nanos().cast_signed();
    let cluster_ns = match CLUSTER_EPOCH_US.load(Ordering::Relaxed) {
        UNKNOWN => return system_ns,
        epoch_us => i128::from(epoch_us) * 1_000 + since_boot().as_nanos().cast_signed(),
    };
    if system_ns.abs_diff(cluster_ns) <= SKEW_MAX.as_nanos() { system_ns } else { cluster_ns }
}

/// Returns the uncorrected system clock.
pub fn system_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

/// Returns a monotonic clock that keeps running during system suspend.
pub fn since_boot() -> Duration {
    #[cfg(target_os = "linux")]
    let clock = ClockId::Boottime;
    #[cfg(not(target_os = "linux"))]
    let clock = ClockId::Monotonic;
    let now = clock_gettime(clock);
    Duration::new(now.tv_sec as u64, now.tv_nsec as u32)
}

/// Sets the cluster's time at which [`since_boot`] was zero. With None, the system clock is trusted.
pub fn set_cluster_epoch(epoch_us: Option<i64>) {
    CLUSTER_EPOCH_US.store(epoch_us.unwrap_or(UNKNOWN), Ordering::Relaxed);
}

/// Converts a time in nanoseconds since the epoch. Times before the epoch become 0.
pub fn microseconds(time_ns: i128) -> u64 {
    (time_ns / 1_000).clamp(0, i64::MAX.into()) as u64
}
