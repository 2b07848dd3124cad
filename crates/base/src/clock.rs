//! Wall-clock time. A node whose system clock disagrees with its cluster uses the cluster's time instead.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

/// Clocks that differ by at most this much agree.
pub const SKEW_MAX: Duration = Duration::from_millis(500);
/// Two nodes that agree with the cluster's time can differ by this much.
pub const CLOCK_SKEW_US_MAX: u64 = 2 * SKEW_MAX.as_micros() as u64;

const UNKNOWN: i64 = i64::MIN;
static TRUSTED_EPOCH_US: AtomicI64 = AtomicI64::new(UNKNOWN);
static RIVAL_EPOCH_US: AtomicI64 = AtomicI64::new(UNKNOWN);

/// Other clocks, each as its time minus [`since_boot`], so that a step of the system clock does not affect them.
#[derive(Clone, Copy)]
pub struct Epochs {
    /// Overrides the system clock if they disagree.
    pub trusted_us: Option<i64>,
    /// May be right instead, because no majority has decided.
    pub rival_us: Option<i64>,
}

pub fn set_epochs(epochs: Epochs) {
    RIVAL_EPOCH_US.store(epochs.rival_us.unwrap_or(UNKNOWN), Ordering::Relaxed);
    TRUSTED_EPOCH_US.store(epochs.trusted_us.unwrap_or(UNKNOWN), Ordering::Relaxed);
}

/// Reads another clock, if it disagrees with `clock`. Two readings enclose it, in case the thread is preempted.
fn disagreeing_ns(epoch_us: &AtomicI64, before_ns: i128, clock: impl Fn() -> i128) -> Option<i128> {
    let epoch_us = Some(epoch_us.load(Ordering::Relaxed)).filter(|epoch_us| *epoch_us != UNKNOWN)?;
    let other_ns = i128::from(epoch_us) * 1_000 + since_boot().as_nanos().cast_signed();
    let skew_ns = SKEW_MAX.as_nanos().cast_signed();
    (other_ns < before_ns - skew_ns || other_ns > before_ns + skew_ns && other_ns > clock() + skew_ns)
        .then_some(other_ns)
}

/// Returns the time in nanoseconds since the epoch, UTC.
pub fn now_ns() -> i128 {
    let system_ns = || system_time().as_nanos().cast_signed();
    let time_ns = system_ns();
    disagreeing_ns(&TRUSTED_EPOCH_US, time_ns, system_ns).unwrap_or(time_ns)
}

/// Returns another time that may be the right one, if [`now_ns`] is in doubt.
pub fn rival_ns() -> Option<i128> {
    disagreeing_ns(&RIVAL_EPOCH_US, now_ns(), now_ns)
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

/// Converts a time in nanoseconds since the epoch. Times before the epoch become 0.
pub fn microseconds(time_ns: i128) -> u64 {
    (time_ns / 1_000).clamp(0, i64::MAX.into()) as u64
}
