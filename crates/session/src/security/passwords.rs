//! Hashes passwords, and checks them against stored hashes.
//!
//! Hashing is deliberately slow (20 to 50 ms of CPU) to resist offline attacks. It runs on low-priority
//! threads so that a flood of wrong passwords cannot starve other clients.
//!
//! Drivers open many connections with the same password, so successful checks are cached briefly under a fast
//! hash with a per-process secret key.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use argon2::{Algorithm, Argon2, Params, Version};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use parking_lot::Mutex;
use rand::RngExt;
use samyama_base::panics;
use tokio::sync::oneshot;

/// The memory, passes and lanes of a new hash. OWASP recommends these as the minimum for argon2id.
const COSTS: Costs = Costs { memory_kib: 19 * 1024, passes: 2, lanes: 1 };
/// The costs of the cache key hash, which takes a few microseconds.
const CACHE_KEY_COSTS: Costs = Costs { memory_kib: 8, passes: 1, lanes: 1 };
/// A stored hash with higher costs is rejected. An administrator can store any hash, and checking one must
/// not exhaust the node's memory.
const MEMORY_KIB_MAX: u32 = 64 * 1024;
const PASSES_MAX: u32 = 10;
const SALT_BYTES: usize = 16;
const HASH_BYTES: usize = 32;
/// How long a verified password is cached.
const CACHE_TTL: Duration = Duration::from_secs(60);
const CACHE_ENTRIES_MAX: usize = 10_000;
/// The nice value of the threads. With 3, such a thread gets half the time of a normal one when all cores are
/// busy. With a much lower priority, the long reads of one user would delay a login by many seconds.
#[cfg(target_os = "linux")]
const NICENESS: i32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Costs {
    memory_kib: u32,
    passes: u32,
    lanes: u32,
}

/// A hash parsed from the PHC format: `$argon2id$v=19$m=19456,t=2,p=1$SALT$HASH`.
#[derive(Debug, PartialEq, Eq)]
struct StoredHash {
    costs: Costs,
    salt: Vec<u8>,
    hash: Vec<u8>,
}

impl StoredHash {
    /// Returns None if the text is not an argon2id hash, or if it is too expensive to check.
    fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.split('$').collect();
        let ["", "argon2id", "v=19", costs, salt, hash] = parts.as_slice() else { return None };
        let mut costs = costs.split(',');
        let mut next = |name: &str| costs.next()?.strip_prefix(name)?.parse::<u32>().ok();
        let costs = Costs { memory_kib: next("m=")?, passes: next("t=")?, lanes: next("p=")? };
        if costs.memory_kib > MEMORY_KIB_MAX || costs.passes > PASSES_MAX {
            return None;
        }
        let (salt, hash) = (STANDARD_NO_PAD.decode(salt).ok()?, STANDARD_NO_PAD.decode(hash).ok()?);
        (hash.len() >= HASH_BYTES / 2).then_some(Self { costs, salt, hash })
    }

    fn to_text(&self) -> String {
        let Costs { memory_kib, passes, lanes } = self.costs;
        let (salt, hash) = (STANDARD_NO_PAD.encode(&self.salt), STANDARD_NO_PAD.encode(&self.hash));
        format!("$argon2id$v=19$m={memory_kib},t={passes},p={lanes}${salt}${hash}")
    }
}

/// Computes a hash of length `bytes`, using `key` as the secret.
fn compute(
    password: &[u8],
    salt: &[u8],
    key: &[u8],
    costs: Costs,
    bytes: usize,
) -> Result<Vec<u8>, argon2::Error> {
    let params = Params::new(costs.memory_kib, costs.passes, costs.lanes, Some(bytes))?;
    let mut hash = vec![0; bytes];
    Argon2::new_with_secret(key, Algorithm::Argon2id, Version::V0x13, params)?
        .hash_password_into(password, salt, &mut hash)?;
    Ok(hash)
}

fn hash_blocking(password: &str) -> Result<Arc<str>, argon2::Error> {
    let salt = rand::rng().random::<[u8; SALT_BYTES]>().to_vec();
    let hash = compute(password.as_bytes(), &salt, &[], COSTS, HASH_BYTES)?;
    Ok(StoredHash { costs: COSTS, salt, hash }.to_text().into())
}

/// Returns whether the password matches the stored hash. Without a hash it returns false, but takes as long
/// as for an existing user.
fn verify_blocking(password: &str, stored: Option<&str>) -> bool {
    let parsed = stored.and_then(StoredHash::parse);
    let is_known = parsed.is_some();
    let StoredHash { costs, salt, hash } = parsed.unwrap_or_else(|| StoredHash {
        costs: COSTS,
        salt: vec![0; SALT_BYTES],
        hash: vec![0; HASH_BYTES],
    });
    let Ok(found) = compute(password.as_bytes(), &salt, &[], costs, hash.len()) else { return false };
    // Compare in constant time.
    let differences = found.iter().zip(&hash).fold(0, |sum, (a, b)| sum | (a ^ b));
    is_known && differences == 0
}

type HashJob = Box<dyn FnOnce() + Send>;

/// Hashes and checks passwords for all sessions of a node.
pub struct Passwords {
    work: mpsc::Sender<HashJob>,
    /// The key of the hashes in `cached`.
    key: [u8; 32],
    /// Cache expiry times, keyed by a hash of the password and the stored hash. A password change replaces
    /// the stored hash and so invalidates the entry.
    cached: Mutex<HashMap<Vec<u8>, Instant>>,
}

/// A hash could not be computed, because the thread has ended or there is no memory.
#[derive(Debug, thiserror::Error)]
#[error("a password could not be hashed: {0}")]
pub struct HashingFailed(String);

impl Passwords {
    /// Starts the threads. They exit when the returned value is dropped.
    pub fn start() -> io::Result<Arc<Self>> {
        let (work, queue) = mpsc::channel::<HashJob>();
        let queue = Arc::new(Mutex::new(queue));
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        for _ in 0..(cores / 4).max(1) {
            let queue = Arc::clone(&queue);
            panics::spawn_thread("samyama-passwords", move || {
                lower_priority();
                loop {
                    let next = queue.lock().recv();
                    let Ok(work) = next else { return };
                    work();
                }
            })?;
        }
        Ok(Arc::new(Self { work, key: rand::rng().random(), cached: Mutex::default() }))
    }

    /// Runs `work` on one of the threads. Returns None if the thread has ended.
    async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let (sender, receiver) = oneshot::channel();
        let work = move || {
            // Skip the work if the client disconnected.
            if !sender.is_closed() {
                drop(sender.send(work()));
            }
        };
        self.work.send(Box::new(work)).ok()?;
        receiver.await.ok()
    }

    /// Returns the hash of a new password, as it is stored.
    ///
    /// # Errors
    /// If the hash could not be computed.
    pub async fn hash(&self, password: &Arc<str>) -> Result<Arc<str>, HashingFailed> {
        let password = Arc::clone(password);
        match self.run(move || hash_blocking(&password)).await {
            Some(hash) => hash.map_err(|error| HashingFailed(error.to_string())),
            None => Err(HashingFailed("the node is stopping".into())),
        }
    }

    /// Returns whether the password was recently verified against this hash. Takes a few microseconds.
    pub fn is_cached(&self, password: &str, stored: &str) -> bool {
        let Some(cache_key) = self.cache_key(password, stored) else { return false };
        self.cached.lock().get(&cache_key).is_some_and(|until| Instant::now() < *until)
    }

    /// Returns whether the password matches the stored hash. Always false for None.
    ///
    /// A match is cached even if the client has stopped waiting. On a busy machine a check can take longer
    /// than a client waits, and that client would otherwise never log in.
    pub async fn verify(self: &Arc<Self>, password: &Arc<str>, stored: Option<&Arc<str>>) -> bool {
        let (this, password, stored) = (Arc::clone(self), Arc::clone(password), stored.cloned());
        self.run(move || this.verify_and_cache(&password, stored.as_deref())).await.unwrap_or(false)
    }

    fn verify_and_cache(&self, password: &str, stored: Option<&str>) -> bool {
        let matches = verify_blocking(password, stored);
        if matches && let Some(cache_key) = stored.and_then(|stored| self.cache_key(password, stored)) {
            let now = Instant::now();
            let mut cached = self.cached.lock();
            if cached.len() >= CACHE_ENTRIES_MAX {
                cached.retain(|_, until| now < *until);
            }
            if cached.len() < CACHE_ENTRIES_MAX {
                cached.insert(cache_key, now + CACHE_TTL);
            }
        }
        matches
    }

    /// Returns the cache key for a password and stored hash.
    fn cache_key(&self, password: &str, stored: &str) -> Option<Vec<u8>> {
        compute(password.as_bytes(), stored.as_bytes(), &self.key, CACHE_KEY_COSTS, HASH_BYTES).ok()
    }
}

fn lower_priority() {
    // On other systems this would affect the whole process.
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::process::nice(NICENESS) {
        tracing::debug!(%error, "could not lower the priority of the password hashing thread");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_password_matches_its_own_hash_only() {
        let passwords = Passwords::start().expect("threads start");
        let (right, wrong): (Arc<str>, Arc<str>) = ("correct horse".into(), "correct horsf".into());
        let stored = passwords.hash(&right).await.expect("hashing succeeds");
        assert!(stored.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{stored}");
        assert_ne!(stored, passwords.hash(&right).await.expect("hashing succeeds"), "salts are random");
        assert!(!passwords.verify(&wrong, Some(&stored)).await && !passwords.is_cached(&right, &stored));
        assert!(passwords.verify(&right, Some(&stored)).await && passwords.is_cached(&right, &stored));
        assert!(!passwords.is_cached(&wrong, &stored));
        assert!(!passwords.verify(&right, None).await);
        // This would succeed if the placeholder for a missing hash were compared.
        assert!(!passwords.verify(&right, Some(&"no hash".into())).await);
    }

    #[tokio::test]
    async fn an_abandoned_check_is_still_cached() {
        let passwords = Passwords::start().expect("threads start");
        let right: Arc<str> = "correct horse".into();
        let stored = passwords.hash(&right).await.expect("hashing succeeds");
        let until = Instant::now() + Duration::from_secs(60);
        while !passwords.is_cached(&right, &stored) {
            assert!(Instant::now() < until, "no completed check was cached");
            drop(
                tokio::time::timeout(Duration::from_millis(2), passwords.verify(&right, Some(&stored))).await,
            );
        }
    }

    #[test]
    fn reference_implementation_hashes_verify() {
        // Made by `echo -n password | argon2 somesalt -id -t 2 -k 65536 -p 1 -l 32 -e`.
        let stored = "$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc";
        assert!(verify_blocking("password", Some(stored)) && !verify_blocking("passwore", Some(stored)));
        assert_eq!(StoredHash::parse(stored).map(|stored| stored.to_text()).as_deref(), Some(stored));
        for wrong in [
            stored.replace("argon2id", "argon2i"),
            stored.replace("m=65536", "m=4294967295"),
            stored.replace("t=2", "t=1000000"),
            stored.replace("CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc", ""),
            String::new(),
        ] {
            assert_eq!(StoredHash::parse(&wrong), None, "{wrong}");
        }
    }
}
