//! Tenants and their resource usage.

use std::collections::BTreeMap;
use std::sync::Arc;

/// A user or a database with its share.
#[derive(Debug)]
pub struct ShareOwner {
    pub name: Arc<str>,
    /// 100 means that only the limit of the node applies.
    pub percent: u64,
}

impl ShareOwner {
    /// Returns this share of the available capacity, rounded up so that a new tenant can get the last unit.
    pub(super) fn share_of(&self, available: u64) -> u64 {
        match self.percent {
            100 => u64::MAX,
            percent => (u128::from(available) * u128::from(percent)).div_ceil(100) as u64,
        }
    }
}

/// A user and a database, both charged for a statement's resources. The default is subject only to node
/// limits.
#[derive(Debug, Default)]
pub struct Tenant {
    /// None if authentication is disabled.
    pub user: Option<ShareOwner>,
    /// None for `system`, and for connections.
    pub database: Option<ShareOwner>,
    /// An administrator's usage is tracked but not limited by a share.
    pub is_administrator: bool,
}

impl Tenant {
    fn owners(&self) -> [Option<&ShareOwner>; 2] {
        [self.user.as_ref(), self.database.as_ref()]
    }

    /// Returns the shares that limit the tenant, for messages.
    pub fn describe_shares(&self) -> Option<String> {
        let describe = |(kind, owner): (&str, Option<&ShareOwner>)| {
            let ShareOwner { name, percent } =
                owner.filter(|owner| owner.percent < 100 && !self.is_administrator)?;
            Some(format!("{percent} % for the {kind} `{name}`"))
        };
        let shares: Vec<_> =
            ["user", "database"].into_iter().zip(self.owners()).filter_map(describe).collect();
        (!shares.is_empty()).then(|| {
            format!(
                " The `shares` settings allow {} of the capacity not used by others.",
                shares.join(" and ")
            )
        })
    }
}

/// The usage of one resource.
#[derive(Default)]
pub(super) struct Usage {
    pub total: u64,
    /// Usage by user and by database. Zero entries are removed.
    by_owner: [BTreeMap<Arc<str>, u64>; 2],
}

impl Usage {
    /// Returns the usage of a tenant's user and database.
    pub fn get(&self, tenant: &Tenant) -> [u64; 2] {
        let used = |kind: usize| self.by_owner[kind].get(&tenant.owners()[kind]?.name).copied();
        [0, 1].map(|kind| used(kind).unwrap_or(0))
    }

    /// Returns an administrator's usage, or None for another user. Without authentication, all clients are
    /// one administrator.
    pub fn administrator_usage(&self, tenant: &Tenant) -> Option<u64> {
        if tenant.user.is_none() {
            Some(self.total)
        } else {
            tenant.is_administrator.then(|| self.get(tenant)[0])
        }
    }

    /// Returns whether `extra` fits in a tenant's shares. `available` maps an owner's usage to the capacity
    /// not used by others.
    pub fn allows(&self, tenant: &Tenant, extra: u64, available: impl Fn(u64) -> u64) -> bool {
        let fits = |(owner, used): (Option<&ShareOwner>, u64)| {
            owner.is_none_or(|owner| used.saturating_add(extra) <= owner.share_of(available(used)))
        };
        tenant.is_administrator || tenant.owners().into_iter().zip(self.get(tenant)).all(fits)
    }

    pub fn adjust(&mut self, tenant: &Tenant, amount: i64) {
        let change = |used: u64| used.wrapping_add_signed(amount);
        self.total = change(self.total);
        for (amounts, owner) in self.by_owner.iter_mut().zip(tenant.owners()) {
            let Some(ShareOwner { name, .. }) = owner else { continue };
            match change(amounts.get(name).copied().unwrap_or(0)) {
                0 => amounts.remove(name),
                used => amounts.insert(Arc::clone(name), used),
            };
        }
    }
}
