//! Rate-limits password guessing.
//!
//! After [`FAILURES_MAX`] consecutive failures, a client is locked out for [`PAUSE`]. Failures are counted
//! per user and address, so an attacker cannot lock a user out from elsewhere. Attempts for the same pair are
//! serialized, so parallel guesses do not help.
//!
//! Each address gets one slot in the hashing queue, and all addresses whose last attempt failed share a
//! single slot. A legitimate login therefore waits for only a few hashes, regardless of the guess rate.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_base::fair_queue::network_of;

/// These values match Neo4j's.
const FAILURES_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(5);
/// The maximum number of tracked (user, address) pairs. Locked-out pairs are evicted last.
const TRACKED_KEYS_MAX: usize = 10_000;

/// A user name, hashed to bound its size, and a client address. A hash of None covers all names.
type AttemptKey = (Option<u64>, Option<IpAddr>);
type SharedFailures = Arc<tokio::sync::Mutex<Failures>>;

/// The failures since the last successful login.
#[derive(Debug, Default)]
pub struct Failures {
    count: u32,
    last: Option<Instant>,
}

impl Failures {
    /// Returns whether the next attempt may be checked.
    pub fn may_try(&self, now: Instant) -> bool {
        self.count < FAILURES_MAX || self.last.is_none_or(|last| now.duration_since(last) >= PAUSE)
    }

    /// Restarts the lockout after a check, which may have been queued for a long time.
    pub fn restart_pause(&mut self, now: Instant) {
        self.last = Some(now);
    }

    pub fn record(&mut self, succeeded: bool, now: Instant) {
        *self = if succeeded {
            Self::default()
        } else {
            Self { count: self.count.saturating_add(1), last: Some(now) }
        };
    }
}

/// Recent login failures on this node.
#[derive(Default)]
pub struct Attempts {
    all: Mutex<HashMap<AttemptKey, SharedFailures>>,
    names: RandomState,
    /// Held while hashing for an address whose last attempt failed.
    suspects: tokio::sync::Mutex<()>,
}

impl Attempts {
    /// Returns the failures for a user and address. The lock must be held while checking a password.
    pub fn of(&self, user: &Arc<str>, address: Option<SocketAddr>) -> SharedFailures {
        self.entry((Some(self.names.hash_one(user)), network_of(address)))
    }

    /// Runs `hashing` in the address's queue slot. `is_match` determines from its result whether the password
    /// matched.
    pub async fn in_turn<T>(
        &self,
        address: Option<SocketAddr>,
        hashing: impl Future<Output = T>,
        is_match: fn(&T) -> bool,
    ) -> T {
        let mut failures = self.entry((None, network_of(address))).lock_owned().await;
        let _turn = if failures.count > 0 { Some(self.suspects.lock().await) } else { None };
        failures.record(false, Instant::now());
        let result = hashing.await;
        if is_match(&result) {
            failures.record(true, Instant::now());
        }
        result
    }

    fn entry(&self, attempt_key: AttemptKey) -> SharedFailures {
        let mut all = self.all.lock();
        if all.len() >= TRACKED_KEYS_MAX {
            let now = Instant::now();
            let is_needed = |failures: &SharedFailures| {
                failures.try_lock().map_or(true, |failures| !failures.may_try(now))
            };
            all.retain(|_, failures| is_needed(failures));
        }
        if all.len() >= TRACKED_KEYS_MAX {
            all.clear();
        }
        Arc::clone(all.entry(attempt_key).or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_third_failure_is_followed_by_a_pause() {
        let (mut failures, now) = (Failures::default(), Instant::now());
        for _ in 0..FAILURES_MAX {
            assert!(failures.may_try(now));
            failures.record(false, now);
        }
        assert!(!failures.may_try(now) && failures.may_try(now + PAUSE));
        failures.record(false, now + PAUSE);
        assert!(!failures.may_try(now + PAUSE), "one more attempt for each pause");
        failures.record(true, now + 2 * PAUSE);
        assert!(failures.may_try(now + 2 * PAUSE));
    }

    #[tokio::test]
    async fn users_and_addresses_are_counted_separately() {
        let attempts = Attempts::default();
        let of = |user: &str, address: &str| {
            attempts.of(&user.into(), address.parse().ok().map(|ip| SocketAddr::new(ip, 1)))
        };
        let now = Instant::now();
        for _ in 0..FAILURES_MAX {
            of("ada", "10.0.0.1").lock().await.record(false, now);
            of("ada", "2001:db8::1").lock().await.record(false, now);
        }
        let may_try = async |user, address| of(user, address).lock().await.may_try(now);
        assert!(!may_try("ada", "10.0.0.1").await && !may_try("ada", "::ffff:10.0.0.1").await);
        assert!(!may_try("ada", "2001:db8::7").await && may_try("ada", "2001:db8:0:1::1").await);
        assert!(may_try("ada", "10.0.0.2").await && may_try("bob", "10.0.0.1").await);
    }
}
