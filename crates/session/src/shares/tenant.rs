//! Tenants and their resource usage.

use std::collections::BTreeMap;
use std::sync::Arc;

/// A user or a database with its share.
#[derive(Debug)]
pub struct Holder {
    pub name: Arc<str>,
    /// 100 means that only the limit of the node applies.
    pub percent: u64,
}

impl Holder {
    /// Returns the share of what the others leave, rounded up so that a newcomer gets the last unit.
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
    pub user: Option<Holder>,
    /// None for `system`, and for connections.
    pub database: Option<Holder>,
    /// An administrator's usage is tracked but not limited by a share.
    pub is_administrator: bool,
}

impl Tenant {
    fn holders(&self) -> [Option<&Holder>; 2] {
        [self.user.as_ref(), self.database.as_ref()]
    }

    /// Returns the shares that limit the tenant, for messages.
    pub fn describe_shares(&self) -> Option<String> {
        let describe = |(kind, holder): (&str, Option<&Holder>)| {
            let Holder { name, percent } =
                holder.filter(|holder| holder.percent < 100 && !self.is_administrator)?;
            Some(format!("{percent} % for the {kind} `{name}`"))
        };
        let shares: Vec<_> =
            ["user", "database"].into_iter().zip(self.holders()).filter_map(describe).collect();
        (!shares.is_empty()).then(|| {
            format!(
                " The `shares` settings allow {} of the capacity not used by others.",
                shares.join(" and ")
            )
        })
    }
}

/// How much of one resource is held.
#[derive(Default)]
pub(super) struct Usage {
    pub total: u64,
    /// Usage by user and by database. Zero entries are removed.
    by_holder: [BTreeMap<Arc<str>, u64>; 2],
}

impl Usage {
    /// Returns what the user and the database of a tenant hold.
    pub fn of(&self, tenant: &Tenant) -> [u64; 2] {
        let held = |kind: usize| self.by_holder[kind].get(&tenant.holders()[kind]?.name).copied();
        [0, 1].map(|kind| held(kind).unwrap_or(0))
    }

    /// Returns what an administrator holds, or None for another user. Without authentication, all clients are one administrator.
    pub fn administrator_usage(&self, tenant: &Tenant) -> Option<u64> {
        if tenant.user.is_none() {
            Some(self.total)
        } else {
            tenant.is_administrator.then(|| self.of(tenant)[0])
        }
    }

    /// Returns whether a tenant can take `more` within its shares. `available` maps a holder's usage to the
    /// amount that the others leave it.
    pub fn allows(&self, tenant: &Tenant, more: u64, available: impl Fn(u64) -> u64) -> bool {
        let fits = |(holder, held): (Option<&Holder>, u64)| {
            holder.is_none_or(|holder| held.saturating_add(more) <= holder.share_of(available(held)))
        };
        tenant.is_administrator || tenant.holders().into_iter().zip(self.of(tenant)).all(fits)
    }

    pub fn add(&mut self, tenant: &Tenant, amount: u64) {
        self.change(tenant, |held| held + amount);
    }

    pub fn remove(&mut self, tenant: &Tenant, amount: u64) {
        self.change(tenant, |held| held - amount);
    }

    fn change(&mut self, tenant: &Tenant, change: impl Fn(u64) -> u64) {
        self.total = change(self.total);
        for (amounts, holder) in self.by_holder.iter_mut().zip(tenant.holders()) {
            let Some(Holder { name, .. }) = holder else { continue };
            match change(amounts.get(name).copied().unwrap_or(0)) {
                0 => amounts.remove(name),
                held => amounts.insert(Arc::clone(name), held),
            };
        }
    }
}
