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
    wait_each: Duration,
    wait_max: Duration,
    began: Instant,
    present: HashMap<IpAddr, u32>,
    before: HashMap<IpAddr, u32>,
}

impl Rejections {
    /// Makes a connection wait for `wait_each` times the number of rejections, and at most for `wait_max`.
    pub fn new(wait_each: Duration, wait_max: Duration) -> Self {
        let (present, before) = Default::default();
        Self { wait_each, wait_max, began: Instant::now(), present, before }
    }

    /// Records that a connection from this address was rejected.
    pub fn record(&mut self, address: IpAddr, now: Instant) {
        self.turn(now);
        *self.present.entry(address).or_default() += 1;
    }

    /// Returns how long a new connection has to wait before it is read.
    pub fn wait(&mut self, address: IpAddr, now: Instant) -> Duration {
        self.turn(now);
        let count = |window: &HashMap<IpAddr, u32>| window.get(&address).copied().unwrap_or(0);
        let rejected = count(&self.present).saturating_add(count(&self.before));
        self.wait_each.saturating_mul(rejected).min(self.wait_max)
    }

    /// Begins a new window if the current one is over.
    fn turn(&mut self, now: Instant) {
        let age = now.saturating_duration_since(self.began);
        if age < WINDOW && self.present.len() < ADDRESSES_MAX {
            return;
        }
        self.before = std::mem::take(&mut self.present);
        if age >= 2 * WINDOW {
            self.before.clear();
        }
        self.began = now;
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    #[test]
    fn repeated_rejections_throttle_an_address_temporarily() {
        let wait_max = Duration::from_millis(50);
        let mut rejections = Rejections::new(Duration::from_micros(100), wait_max);
        let at = |last| IpAddr::V4(Ipv4Addr::new(10, 0, 0, last));
        let began = rejections.began;
        assert_eq!(rejections.wait(at(1), began), Duration::ZERO);
        (0..30).for_each(|_| rejections.record(at(1), began));
        assert_eq!(rejections.wait(at(1), began), Duration::from_millis(3));
        assert_eq!(rejections.wait(at(2), began), Duration::ZERO, "others do not wait");
        assert_eq!(rejections.wait(at(1), began + WINDOW), Duration::from_millis(3));
        assert_eq!(rejections.wait(at(1), began + 2 * WINDOW), Duration::ZERO);
        (0..100_000).for_each(|_| rejections.record(at(1), began + 2 * WINDOW));
        assert_eq!(rejections.wait(at(1), began + 2 * WINDOW), wait_max);
        assert_eq!(rejections.wait(at(1), began + 9 * WINDOW), Duration::ZERO);
    }
}
