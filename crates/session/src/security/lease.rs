//! The lease that bounds the staleness of this node's users and privileges.
//!
//! The node renews its lease on `system` by requesting a read index and applying the log up to it. The lease
//! starts at the request, so every revocation older than `security.staleness_max_ms` is in effect.
//! A shorter lease, [`CATALOG_LEASE`], does the same for databases that were stopped, dropped or replaced.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use samyama_api::Failure;
use samyama_base::address::is_loopback;
use samyama_base::clock::since_boot;
use samyama_config::{Authentication, Config};
use samyama_replica::catalog::{SharedCatalog, SystemCatalog};

use crate::database::Database;
use crate::failures;
use crate::limits::CATALOG_LEASE;

const RENEWAL_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// The state that authorization decisions are based on.
pub struct SecurityLease {
    pub(super) catalog: Arc<SharedCatalog>,
    /// `Auto` only if authentication still depends on creating the first administrator.
    pub(super) authentication: Authentication,
    system: Arc<Database>,
    staleness_max: Duration,
    /// The lease expiry, by [`since_boot`]. A starting node has no lease.
    lease_end_ms: AtomicU64,
    catalog_lease_end_ms: AtomicU64,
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
            lease_end_ms: AtomicU64::new(0),
            catalog_lease_end_ms: AtomicU64::new(0),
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
        if self.is_before(&self.lease_end_ms) {
            Ok(())
        } else {
            Err(failures::auth_lease_expired(self.staleness_max))
        }
    }

    /// Returns whether the local catalog has every database command that has returned to its client.
    pub fn is_catalog_current(&self) -> bool {
        self.is_before(&self.catalog_lease_end_ms)
    }

    fn is_before(&self, end_ms: &AtomicU64) -> bool {
        self.system.read_index_now().is_some()
            || (since_boot().as_millis() as u64) < end_ms.load(Ordering::Acquire)
    }

    /// Applies every change to `system` that was acknowledged before this call, and renews the lease. Returns
    /// false if that takes too long.
    pub async fn catch_up(&self, timeout: Duration) -> bool {
        let requested_at = since_boot();
        let is_current = self.system.catch_up(timeout).await;
        if is_current {
            for (end_ms, duration) in
                [(&self.lease_end_ms, self.staleness_max), (&self.catalog_lease_end_ms, CATALOG_LEASE)]
            {
                end_ms.fetch_max((requested_at + duration).as_millis() as u64, Ordering::Release);
            }
        }
        is_current
    }

    /// Renews the lease until the runtime ends.
    pub async fn maintain_lease(&self) {
        loop {
            self.catch_up(self.staleness_max).await;
            tokio::time::sleep(RENEWAL_INTERVAL_MAX.min(self.staleness_max / 4)).await;
        }
    }
}
