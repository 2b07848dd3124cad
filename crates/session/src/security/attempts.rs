//! Slows those who guess passwords.
//!
//! After [`FAILURES_MAX`] wrong passwords in a row, a client has to wait for [`PAUSE`] before its next attempt
//! counts. Failures are counted by user and address, so that nobody can keep a user out by guessing from
//! elsewhere. The attempts of one address for one user are checked one after the other, so it does not help to
//! send many at once.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The same numbers as in Neo4j.
const FAILURES_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(5);
/// The largest number of users and addresses that are remembered. To make this node forget one of them, a client
/// has to wait for as many other checks, which takes minutes.
const GUESSERS_MAX: usize = 10_000;

/// A user name with the address from which somebody has tried it.
type Guesser = (Arc<str>, Option<IpAddr>);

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

    pub fn note(&mut self, was_right: bool, now: Instant) {
        *self = if was_right { Self::default() } else { Self { count: self.count + 1, last: Some(now) } };
    }
}

/// The wrong passwords that this node has seen lately.
#[derive(Default)]
pub struct Attempts(Mutex<HashMap<Guesser, Arc<tokio::sync::Mutex<Failures>>>>);

impl Attempts {
    /// Returns the failures for a user from an address. Whoever holds the lock may check a password.
    pub fn of(&self, user: &Arc<str>, address: Option<IpAddr>) -> Arc<tokio::sync::Mutex<Failures>> {
        let mut all = self.0.lock();
        if all.len() >= GUESSERS_MAX {
            let now = Instant::now();
            let is_needed = |failures: &Arc<tokio::sync::Mutex<Failures>>| {
                failures.try_lock().map_or(true, |failures| !failures.may_try(now))
            };
            all.retain(|_, failures| is_needed(failures));
        }
        if all.len() >= GUESSERS_MAX {
            all.clear();
        }
        Arc::clone(all.entry((Arc::clone(user), address.map(network))).or_default())
    }
}

/// Returns the address, or for IPv6 the network that belongs to one customer.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        address => address,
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
        let of = |user: &str, address: &str| attempts.of(&user.into(), address.parse().ok());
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
