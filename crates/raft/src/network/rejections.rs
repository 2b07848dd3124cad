//! Throttles connections from addresses that were recently rejected.
//!
//! Each invalid connection costs 0.1 ms. Without throttling, one attacker could cut write throughput by a
//! third.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

const WINDOW: Duration = Duration::from_secs(1);
/// Bounds memory: with more addresses than this, records expire early.
const ADDRESSES_MAX: usize = 10_000;

/// Recently rejected connections.
pub struct Rejections {
    /// The wait for each rejection from the same address in the current window and the one before it.
    delay_step: Duration,
    delay_max: Duration,
    window_start: Instant,
    current: HashMap<IpAddr, u32>,
    previous: HashMap<IpAddr, u32>,
}

impl Rejections {
    /// Makes a connection wait for `delay_step` times the number of rejections, and at most for `delay_max`.
    pub fn new(delay_step: Duration, delay_max: Duration) -> Self {
        let (current, previous) = Default::default();
        Self { delay_step, delay_max, window_start: Instant::now(), current, previous }
    }

    /// Records that a connection from this address was rejected.
    pub fn record(&mut self, address: IpAddr, now: Instant) {
        self.rotate(now);
        *self.current.entry(address).or_default() += 1;
    }

    /// Returns how long a new connection has to wait before it is read.
    pub fn wait(&mut self, address: IpAddr, now: Instant) -> Duration {
        self.rotate(now);
        let count = |window: &HashMap<IpAddr, u32>| window.get(&address).copied().unwrap_or(0);
        let rejected = count(&self.current).saturating_add(count(&self.previous));
        self.delay_step.saturating_mul(rejected).min(self.delay_max)
    }

    /// Begins a new window if the current one is over.
    fn rotate(&mut self, now: Instant) {
        let age = now.saturating_duration_since(self.window_start);
        if age < WINDOW && self.current.len() < ADDRESSES_MAX {
            return;
        }
        self.previous = std::mem::take(&mut self.current);
        if age >= 2 * WINDOW {
            self.previous.clear();
        }
        self.window_start = now;
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn repeated_rejections_throttle_an_address_temporarily() {
        let delay_max = Duration::from_millis(50);
        let mut rejections = Rejections::new(Duration::from_micros(100), delay_max);
        let at = |last| IpAddr::V4(Ipv4Addr::new(10, 0, 0, last));
        let window_start = rejections.window_start;
        assert_eq!(rejections.wait(at(1), window_start), Duration::ZERO);
        (0..30).for_each(|_| rejections.record(at(1), window_start));
        assert_eq!(rejections.wait(at(1), window_start), Duration::from_millis(3));
        assert_eq!(rejections.wait(at(2), window_start), Duration::ZERO, "others do not wait");
        assert_eq!(rejections.wait(at(1), window_start + WINDOW), Duration::from_millis(3));
        assert_eq!(rejections.wait(at(1), window_start + 2 * WINDOW), Duration::ZERO);
        (0..100_000).for_each(|_| rejections.record(at(1), window_start + 2 * WINDOW));
        assert_eq!(rejections.wait(at(1), window_start + 2 * WINDOW), delay_max);
        assert_eq!(rejections.wait(at(1), window_start + 9 * WINDOW), Duration::ZERO);
    }
}
