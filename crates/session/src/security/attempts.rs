//! Slows those who guess passwords.
//!
//! After [`FAILURES_MAX`] wrong passwords in a row, a client has to wait for [`PAUSE`] before its next attempt
//! counts. Failures are counted by user and address, so that nobody can keep a user out by guessing from
//! elsewhere. The attempts of one address for one user are checked one after the other, so it does not help to
//! send many at once.
//!
//! Each address has at most one password in the queue for hashing, and so have all addresses together whose last password was
//! wrong. A right password from elsewhere therefore waits for few hashes, however many are guessed.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_base::fair_queue::network_of;

/// The same numbers as in Neo4j.
const FAILURES_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(5);
/// The largest number of users and addresses that are remembered. Those that have to pause are forgotten last.
const GUESSERS_MAX: usize = 10_000;

/// The hash of a user name, which may be long, with the address that has tried it. No hash stands for all names.
type Guesser = (Option<u64>, Option<IpAddr>);
type SharedFailures = Arc<tokio::sync::Mutex<Failures>>;

/// The wrong passwords since the last right one.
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

    /// Lets the pause count from the end of a check, which may have waited long.
    pub fn restart_pause(&mut self, now: Instant) {
        self.last = Some(now);
    }

    pub fn note(&mut self, was_right: bool, now: Instant) {
        *self = if was_right {
            Self::default()
        } else {
            Self { count: self.count.saturating_add(1), last: Some(now) }
        };
    }
}

/// The wrong passwords that this node has seen lately.
#[derive(Default)]
pub struct Attempts {
    all: Mutex<HashMap<Guesser, SharedFailures>>,
    names: RandomState,
    /// Held while a password is hashed for an address whose last one was wrong.
    suspects: tokio::sync::Mutex<()>,
}

impl Attempts {
    /// Returns the failures for a user from an address. Whoever holds the lock may check a password.
    pub fn of(&self, user: &Arc<str>, address: Option<SocketAddr>) -> SharedFailures {
        self.entry((Some(self.names.hash_one(user)), network_of(address)))
    }

    /// Waits for the turn of an address, and runs `hashing`. `is_right` tells from its result whether the password was right.
    pub async fn in_turn<T>(
        &self,
        address: Option<SocketAddr>,
        hashing: impl Future<Output = T>,
        is_right: fn(&T) -> bool,
    ) -> T {
        let mut failures = self.entry((None, network_of(address))).lock_owned().await;
        let _turn = if failures.count > 0 { Some(self.suspects.lock().await) } else { None };
        failures.note(false, Instant::now());
        let result = hashing.await;
        if is_right(&result) {
            failures.note(true, Instant::now());
        }
        result
    }

    fn entry(&self, guesser: Guesser) -> SharedFailures {
        let mut all = self.all.lock();
        if all.len() >= GUESSERS_MAX {
            let now = Instant::now();
            let is_needed = |failures: &SharedFailures| {
                failures.try_lock().map_or(true, |failures| !failures.may_try(now))
            };
            all.retain(|_, failures| is_needed(failures));
        }
        if all.len() >= GUESSERS_MAX {
            all.clear();
        }
        Arc::clone(all.entry(guesser).or_default())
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
            failures.note(false, now);
        }
        assert!(!failures.may_try(now) && failures.may_try(now + PAUSE));
        failures.note(false, now + PAUSE);
        assert!(!failures.may_try(now + PAUSE), "one more attempt for each pause");
        failures.note(true, now + 2 * PAUSE);
        assert!(failures.may_try(now + 2 * PAUSE));
    }

    #[tokio::test]
    async fn users_and_addresses_are_counted_apart() {
        let attempts = Attempts::default();
        let of = |user: &str, address: &str| {
            attempts.of(&user.into(), address.parse().ok().map(|ip| SocketAddr::new(ip, 1)))
        };
        let now = Instant::now();
        for _ in 0..FAILURES_MAX {
            of("ada", "10.0.0.1").lock().await.note(false, now);
            of("ada", "2001:db8::1").lock().await.note(false, now);
        }
        let may_try = async |user, address| of(user, address).lock().await.may_try(now);
        assert!(!may_try("ada", "10.0.0.1").await && !may_try("ada", "::ffff:10.0.0.1").await);
        assert!(!may_try("ada", "2001:db8::7").await && may_try("ada", "2001:db8:0:1::1").await);
        assert!(may_try("ada", "10.0.0.2").await && may_try("bob", "10.0.0.1").await);
    }
}
