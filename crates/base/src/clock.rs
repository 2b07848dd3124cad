//! Wall-clock time.

use std::time::{SystemTime, UNIX_EPOCH};

/// Returns the time in nanoseconds since the epoch, UTC.
pub fn now_ns() -> i128 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_nanos() as i128)
}

/// Converts a time in nanoseconds since the epoch. Times before the epoch become 0.
pub fn microseconds(time_ns: i128) -> u64 {
    (time_ns / 1_000).clamp(0, i64::MAX.into()) as u64
}
