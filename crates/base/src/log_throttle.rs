//! Rate-limits a log message. The first occurrence is logged immediately; later ones are logged periodically,
//! with the number suppressed.

use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The minimum time between two messages.
const INTERVAL: Duration = Duration::from_secs(10);

/// When the message was last written, and how often it was suppressed since then.
#[derive(Default)]
pub struct LogThrottle(Mutex<(Option<Instant>, u64)>);

impl LogThrottle {
    /// Returns the number of suppressed messages if this one should be logged, or None to suppress it.
    pub fn due(&self) -> Option<u64> {
        self.due_at(Instant::now())
    }

    fn due_at(&self, now: Instant) -> Option<u64> {
        let mut state = self.0.lock();
        let (last, suppressed) = &mut *state;
        if last.is_some_and(|last| now.saturating_duration_since(last) < INTERVAL) {
            *suppressed += 1;
            return None;
        }
        *last = Some(now);
        Some(std::mem::take(suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_message_is_immediate_and_later_ones_carry_a_count() {
        let (throttle, start) = (LogThrottle::default(), Instant::now());
        assert_eq!(throttle.due_at(start), Some(0));
        for _ in 0..4_000 {
            assert_eq!(throttle.due_at(start + INTERVAL / 2), None);
        }
        assert_eq!(throttle.due_at(start + INTERVAL), Some(4_000));
        assert_eq!(throttle.due_at(start + INTERVAL), None);
        assert_eq!(throttle.due_at(start + INTERVAL * 3), Some(1));
    }
}
