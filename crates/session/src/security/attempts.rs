//! Rate-limits password guessing.
//!
//! After [`FAILURES_MAX`] consecutive failures, a client is locked out for [`LOCKOUT`]. Failures are counted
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
const LOCKOUT: Duration = Duration::from_secs(5);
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
    /// The digest of the last password, until its check has ended.
    unfinished: Option<u64>,
}

impl Failures {
    /// Returns whether the next attempt may be checked.
    pub fn allows_attempt(&self, now: Instant) -> bool {
        self.count < FAILURES_MAX || self.last.is_none_or(|last| now.duration_since(last) >= LOCKOUT)
    }

    /// Counts an attempt as failed before its check. Repeating an abandoned one is no new guess, so a client
    /// that times out on a busy node does not lock itself out.
    pub fn begin(&mut self, digest: u64, now: Instant) {
        if self.unfinished != Some(digest) {
            self.record(false, now);
            self.unfinished = Some(digest);
        }
    }

    /// Restarts the lockout after a check, which may have been queued for a long time.
    pub fn restart_lockout(&mut self, now: Instant) {
        (self.last, self.unfinished) = (Some(now), None);
    }

    pub fn record(&mut self, succeeded: bool, now: Instant) {
        *self = if succeeded {
            Self::default()
        } else {
            Self { count: self.count.saturating_add(1), last: Some(now), unfinished: None }
        };
    }
}

/// Recent login failures on this node.
#[derive(Default)]
pub struct Attempts {
    all: Mutex<HashMap<AttemptKey, SharedFailures>>,
    names: RandomState,
    /// Held while hashing for an address whose last attempt failed.
    penalty_slot: tokio::sync::Mutex<()>,
}

impl Attempts {
    /// Returns a keyed hash of a password, for [`Failures::begin`].
    pub fn digest(&self, password: &str) -> u64 {
        self.names.hash_one(password)
    }

    /// Returns the failures for a user and address. The lock must be held while checking a password.
    pub fn failures(&self, user: &Arc<str>, address: Option<SocketAddr>) -> SharedFailures {
        self.entry((Some(self.names.hash_one(user)), network_of(address)))
    }

    /// Runs `hashing` in the address's queue slot. `is_match` determines from its result whether the password
    /// matched.
    pub async fn run_queued<T>(
        &self,
        address: Option<SocketAddr>,
        hashing: impl Future<Output = T>,
        is_match: fn(&T) -> bool,
    ) -> T {
        let mut failures = self.entry((None, network_of(address))).lock_owned().await;
        let _slot = if failures.count > 0 { Some(self.penalty_slot.lock().await) } else { None };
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
                failures.try_lock().map_or(true, |failures| !failures.allows_attempt(now))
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
    fn three_failures_cause_a_lockout() {
        let (mut failures, now) = (Failures::default(), Instant::now());
        for _ in 0..FAILURES_MAX {
            assert!(failures.allows_attempt(now));
            failures.record(false, now);
        }
        assert!(!failures.allows_attempt(now) && failures.allows_attempt(now + LOCKOUT));
        failures.record(false, now + LOCKOUT);
        assert!(!failures.allows_attempt(now + LOCKOUT), "one more attempt for each pause");
        failures.record(true, now + 2 * LOCKOUT);
        assert!(failures.allows_attempt(now + 2 * LOCKOUT));
    }

    #[test]
    fn abandoned_attempts_count_once_for_each_guess() {
        for (digests, is_allowed) in [([1, 1, 1], true), ([1, 2, 3], false)] {
            let (mut failures, now) = (Failures::default(), Instant::now());
            digests.into_iter().for_each(|digest| failures.begin(digest, now));
            assert_eq!(failures.allows_attempt(now), is_allowed);
        }
    }

    #[tokio::test]
    async fn users_and_addresses_are_counted_separately() {
        let attempts = Attempts::default();
        let failures = |user: &str, address: &str| {
            attempts.failures(&user.into(), address.parse().ok().map(|ip| SocketAddr::new(ip, 1)))
        };
        let now = Instant::now();
        for _ in 0..FAILURES_MAX {
            failures("ada", "10.0.0.1").lock().await.record(false, now);
            failures("ada", "2001:db8::1").lock().await.record(false, now);
        }
        let allows_attempt = async |user, address| failures(user, address).lock().await.allows_attempt(now);
        assert!(!allows_attempt("ada", "10.0.0.1").await && !allows_attempt("ada", "::ffff:10.0.0.1").await);
        assert!(
            !allows_attempt("ada", "2001:db8::7").await && allows_attempt("ada", "2001:db8:0:1::1").await
        );
        assert!(allows_attempt("ada", "10.0.0.2").await && allows_attempt("bob", "10.0.0.1").await);
    }
}
