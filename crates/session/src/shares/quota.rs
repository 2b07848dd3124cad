//! A semaphore that keeps each tenant within its share, and serves waiting tenants fairly.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::tenant::{Tenant, Usage};
use crate::limits::ADMINISTRATOR_RESERVE;

/// A resource with a fixed capacity.
pub struct Quota {
    pub capacity: u64,
    state: Mutex<QuotaState>,
}

#[derive(Default)]
struct QuotaState {
    usage: Usage,
    /// Oldest first.
    waiting: Vec<(Arc<Tenant>, oneshot::Sender<Permit>)>,
}

/// A portion of a [`Quota`], released on drop.
pub struct Permit {
    quota: Arc<Quota>,
    tenant: Arc<Tenant>,
    amount: u64,
}

impl Quota {
    pub fn new(capacity: u64) -> Arc<Self> {
        Arc::new(Self { capacity, state: Mutex::default() })
    }

    pub fn used(&self) -> u64 {
        self.state.lock().usage.total
    }

    /// Returns None if the amount is unavailable or exceeds the tenant's share.
    pub fn try_acquire(self: &Arc<Self>, tenant: &Arc<Tenant>, amount: u64) -> Option<Permit> {
        let usage = &mut self.state.lock().usage;
        self.fits(usage, tenant, amount).then(|| self.grant(usage, tenant, amount))
    }

    /// Waits for one unit. The waiting tenant with the lowest usage is served first.
    pub async fn acquire(self: &Arc<Self>, tenant: &Arc<Tenant>) -> Permit {
        let receiver = {
            let mut state = self.state.lock();
            if self.fits(&state.usage, tenant, 1) {
                return self.grant(&mut state.usage, tenant, 1);
            }
            state.waiting.retain(|(_, sender)| !sender.is_closed());
            let (sender, receiver) = oneshot::channel();
            state.waiting.push((Arc::clone(tenant), sender));
            receiver
        };
        receiver.await.unwrap_or_else(|_| unreachable!("a sender is only dropped after its receiver"))
    }

    fn fits(&self, usage: &Usage, tenant: &Tenant, amount: u64) -> bool {
        let reserve = if tenant.is_administrator { ADMINISTRATOR_RESERVE } else { 0 };
        let free = self.capacity.saturating_add(reserve).saturating_sub(usage.total);
        amount <= free && usage.allows(tenant, amount, |used| used + free)
    }

    fn grant(self: &Arc<Self>, usage: &mut Usage, tenant: &Arc<Tenant>, amount: u64) -> Permit {
        usage.adjust(tenant, amount.cast_signed());
        Permit { quota: Arc::clone(self), tenant: Arc::clone(tenant), amount }
    }

    /// Returns the position of the next waiter to serve.
    fn next_waiter(&self, QuotaState { usage, waiting }: &QuotaState) -> Option<usize> {
        let eligible = waiting
            .iter()
            .enumerate()
            .filter(|(_, (tenant, sender))| !sender.is_closed() && self.fits(usage, tenant, 1));
        eligible.min_by_key(|(_, (tenant, _))| usage.get(tenant)).map(|(at, _)| at)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let (mut state, mut granted) = (self.quota.state.lock(), Vec::new());
        state.usage.adjust(&self.tenant, -self.amount.cast_signed());
        while let Some(at) = self.quota.next_waiter(&state) {
            let (tenant, sender) = state.waiting.remove(at);
            granted.push((sender, self.quota.grant(&mut state.usage, &tenant, 1)));
        }
        // Dropping an abandoned permit takes the lock.
        drop(state);
        granted.into_iter().for_each(|(sender, permit)| drop(sender.send(permit)));
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::shares::tenant::ShareOwner;

    fn tenant(user: &str, database: &str) -> Arc<Tenant> {
        let owner = |name: &str, percent| Some(ShareOwner { name: name.into(), percent });
        Arc::new(Tenant {
            user: owner(user, 75),
            database: owner(database, 90),
            is_administrator: user == "root",
        })
    }

    fn take_all(quota: &Arc<Quota>, user: &str, database: &str) -> Vec<Permit> {
        std::iter::from_fn(|| quota.try_acquire(&tenant(user, database), 1)).collect()
    }

    #[test]
    fn shares_leave_capacity_and_administrators_have_a_reserve() {
        let quota = Quota::new(1_000);
        let permits = [("ada", "a"), ("bob", "a"), ("eve", "a"), ("eve", "b"), ("root", "a")]
            .map(|(user, database)| take_all(&quota, user, database));
        assert_eq!(permits.each_ref().map(Vec::len), [750, 150, 0, 75, 25 + 8]);
        drop(permits);
        assert_eq!(quota.used(), 0);
    }

    #[test]
    fn lowest_usage_is_served_first_and_cancelled_waiters_hold_nothing() {
        let (quota, ada, bob) = (Quota::new(3), tenant("ada", "a"), tenant("bob", "b"));
        let mut permits = take_all(&quota, "ada", "a");
        let mut waiting = [&ada, &bob, &bob].map(|tenant| Box::pin(quota.acquire(tenant)));
        assert!(waiting.iter_mut().all(|waiter| waiter.now_or_never().is_none()));
        let [mut first, second, third] = waiting;
        permits.pop();
        drop(second);
        let bob_permit = third.now_or_never().expect("bob overtakes ada");
        assert!(first.as_mut().now_or_never().is_none());
        drop(bob_permit);
        assert!(first.now_or_never().is_some());
        assert_eq!(quota.used(), 2);
    }
}
