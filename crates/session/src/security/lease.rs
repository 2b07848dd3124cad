//! The lease that bounds the staleness of this node's users and privileges.
//!
//! The node renews its lease on `system` by requesting a read index and applying the log up to it. The lease
//! starts at the request, so every revocation older than `security.staleness_max_ms` is in effect.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use samyama_api::Failure;
use samyama_base::address::is_loopback;
use samyama_config::{Authentication, Config};
use samyama_replica::catalog::{SharedCatalog, SystemCatalog};

use crate::database::Database;
use crate::failures;

const RENEWAL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// The state that authorization decisions are based on.
pub struct SecurityLease {
    pub(super) catalog: Arc<SharedCatalog>,
    /// `Auto` only if authentication still depends on creating the first administrator.
    pub(super) authentication: Authentication,
    system: Arc<Database>,
    staleness_max: Duration,
    started: Instant,
    /// The lease expiry, relative to `started`. A starting node has no lease.
    lease_end_ms: AtomicU64,
}

impl SecurityLease {
    pub fn new(config: &Config, system: Arc<Database>, catalog: Arc<SharedCatalog>) -> Self {
        let listen = &config.listen;
        let is_exposed = ![&listen.bolt, &listen.peer, &listen.http]
            .into_iter()
            .all(|address| address.is_empty() || is_loopback(address));
        Self {
            catalog,
            authentication: match config.security.authentication {
                Authentication::Auto if is_exposed || !config.oidc.issuer.is_empty() => Authentication::On,
                configured => configured,
            },
            system,
            staleness_max: Duration::from_millis(config.security.staleness_max_ms),
            started: Instant::now(),
            lease_end_ms: AtomicU64::new(0),
        }
    }

    /// Returns whether clients must log in. With `auto`, this starts once a user who can create users exists;
    /// any earlier, the cluster could not be administered.
    pub(super) fn requires_login(&self, catalog: &SystemCatalog) -> bool {
        self.authentication == Authentication::On
            || self.authentication == Authentication::Auto && catalog.has_administrator
    }

    /// # Errors
    /// The lease has expired.
    pub fn check_lease(&self) -> Result<(), Failure> {
        let is_valid =
            (self.started.elapsed().as_millis() as u64) < self.lease_end_ms.load(Ordering::Acquire);
        if is_valid || self.system.read_index_now().is_some() {
            Ok(())
        } else {
            Err(failures::auth_lease_expired(self.staleness_max))
        }
    }

    /// Applies every change to `system` that was acknowledged before this call, and renews the lease. Returns
    /// false if that takes too long.
    pub async fn catch_up(&self, timeout: Duration) -> bool {
        let lease_end = self.started.elapsed() + self.staleness_max;
        let is_current = self.system.catch_up(timeout).await;
        if is_current {
            self.lease_end_ms.fetch_max(lease_end.as_millis() as u64, Ordering::Release);
        }
        is_current
    }

    /// Renews the lease until the runtime ends.
    pub async fn maintain_lease(&self) {
        loop {
            if self.requires_login(&self.catalog.load()) {
                self.catch_up(self.staleness_max).await;
            }
            tokio::time::sleep(RENEWAL_INTERVAL_MAX.min(self.staleness_max / 4)).await;
        }
    }
}
