//! The lock table and the wait-for graph (decision 0914).
//!
//! A lock is a held read set. A *granted* lock lasts until its transaction ends, and a statement that would
//! invalidate it must wait. All other waits are optional: they avoid a likely abort or keep the queue fair,
//! and are skipped if they would deadlock. A *pending* lock belongs to a statement that has not succeeded
//! yet, and delays only younger transactions.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use samyama_exec::limits::READ_SET_ENTRIES_DEFAULT;
use samyama_exec::{ChangeSet, IdBitmap, ReadKind, ReadSet, Validator};
use samyama_graph::View;

use super::job::{Job, LockKey};
use super::transaction::Transaction;
use crate::host::find_in_place;
use crate::limits::{LIGHT_CHANGES_MAX, LIGHT_EFFECTS_MAX};

/// The settings of the same names in `limits`. A timeout of None means no limit.
#[derive(Clone, Copy, Debug)]
pub struct LockSettings {
    pub lock_timeout: Option<Duration>,
    pub idle_in_transaction_timeout: Option<Duration>,
    pub update_lock_window: Duration,
    pub read_set_entries_max: usize,
    pub validation_log_bytes_max: usize,
}

impl LockSettings {
    /// Returns how many effects the writer handles inline. Tests lower it through the size of read sets.
    pub(super) fn light_effects_max(&self) -> usize {
        LIGHT_EFFECTS_MAX.min(self.read_set_entries_max)
    }
}

impl Default for LockSettings {
    fn default() -> Self {
        Self {
            lock_timeout: None,
            idle_in_transaction_timeout: None,
            update_lock_window: Duration::ZERO,
            read_set_entries_max: READ_SET_ENTRIES_DEFAULT,
            validation_log_bytes_max: 256 << 20,
        }
    }
}

/// Uncommitted changes that a lock keeps, so that their readers can wait.
pub(super) struct HeldChanges {
    pub set: ChangeSet,
    pub before: View,
    pub after: View,
}

#[derive(Default)]
pub(super) struct Lock {
    pub reads: ReadSet,
    pub update_locks: IdBitmap,
    pub changes: Option<HeldChanges>,
}

/// The reads and writes of a statement or COMMIT.
#[derive(Clone, Copy, Default)]
pub(super) struct LockRequest<'a> {
    pub for_update: Option<&'a IdBitmap>,
    pub changes: Option<&'a HeldChanges>,
    pub update_locks: Option<&'a IdBitmap>,
    /// Reads that should not be invalidated when another transaction commits.
    pub reads: Option<&'a ReadSet>,
    /// Reads of earlier statements that are not locked yet. They may precede a holder, but must not overtake a waiter.
    pub earlier_reads: Option<&'a ReadSet>,
}

#[derive(Clone, Debug)]
pub(super) enum WaitCause {
    Key(LockKey),
    Read(ReadKind),
}

#[derive(Clone, Debug)]
pub(super) struct LockWait {
    pub holder: u64,
    pub cause: WaitCause,
    pub is_optional: bool,
}

fn first_conflict(reads: &ReadSet, changes: Option<&HeldChanges>) -> Option<WaitCause> {
    let HeldChanges { set, before, after } = changes.filter(|changes| changes.set.may_affect(reads))?;
    let validator = Validator::new(reads, before, after)?;
    find_in_place(set.list.iter(), |change| validator.test(*change))
        .map(|conflict| WaitCause::Read(conflict.read))
}

impl HeldChanges {
    /// Reduces many changes to the first that invalidates any of these locks. That takes one pass instead of one for each lock.
    fn narrowed_to<'l>(&self, locks: impl Iterator<Item = &'l Lock>) -> Self {
        let Self { set, before, after } = self;
        let (mut all, mut validators) = (ReadSet::default(), Vec::new());
        for lock in locks.filter(|lock| set.may_affect(&lock.reads)) {
            all.extend(&lock.reads);
            validators.extend(Validator::new(&lock.reads, before, after));
        }
        let first = Validator::new(&all, before, after).and_then(|all| {
            // The union can be less precise than its parts.
            find_in_place(set.list.iter(), |change| {
                all.test(*change).and_then(|_| validators.iter().find_map(|reads| reads.test(*change)))
            })
        });
        let list = Arc::new(first.iter().map(|conflict| conflict.change).collect());
        Self { set: ChangeSet { list, footprint: None }, before: before.clone(), after: after.clone() }
    }
}

impl Lock {
    fn hard_conflict(&self, request: &LockRequest<'_>) -> Option<WaitCause> {
        let entity = self
            .reads
            .for_update()
            .zip(request.for_update)
            .and_then(|(held, requested)| held.first_common(requested));
        entity
            .map(|id| WaitCause::Key(LockKey::Entity(id)))
            .or_else(|| first_conflict(&self.reads, request.changes))
    }

    fn soft_conflict(&self, request: &LockRequest<'_>) -> Option<WaitCause> {
        let key = request.update_locks.and_then(|requested| self.update_locks.first_common(requested));
        key.map(|key| WaitCause::Key(LockKey::UpdateLock(key))).or_else(|| self.invalidates(request.reads))
    }

    fn invalidates(&self, reads: Option<&ReadSet>) -> Option<WaitCause> {
        let (reads, changes) = (reads?, self.changes.as_ref()?);
        // Testing that many for each statement would stall the writer, so the footprint decides this optional wait.
        if changes.set.list.len() > LIGHT_CHANGES_MAX {
            return changes.set.may_affect(reads).then_some(WaitCause::Read(ReadKind::Global));
        }
        first_conflict(reads, Some(changes))
    }

    fn is_overtaken_by(&self, request: &LockRequest<'_>) -> Option<WaitCause> {
        self.hard_conflict(request)
            .or_else(|| self.soft_conflict(request))
            .or_else(|| self.invalidates(request.earlier_reads))
    }

    fn has(&self, key: LockKey) -> bool {
        match key {
            LockKey::Entity(id) => self.reads.for_update().is_some_and(|ids| ids.contains(id)),
            LockKey::UpdateLock(key) => self.update_locks.contains(key),
        }
    }
}

/// A transaction that has a lock of either kind.
#[derive(Default)]
struct LockOwner {
    /// Its number in SHOW TRANSACTIONS.
    listing_number: u64,
    job: Weak<AtomicBool>,
    is_expired: Weak<AtomicBool>,
    idle_since: Option<Instant>,
    /// Whether the idle timeout also limits how long it blocks others while it is active.
    is_limited: bool,
}

/// All maps are ordered by transaction id, which is the order of arrival.
#[derive(Default)]
pub(super) struct Locks {
    pub settings: LockSettings,
    owners: BTreeMap<u64, LockOwner>,
    granted: BTreeMap<u64, Lock>,
    pending: BTreeMap<u64, Lock>,
    waiting: BTreeMap<u64, (LockWait, Box<Job>)>,
    /// The same waits, as pairs of holder and waiter.
    waiters: BTreeSet<(u64, u64)>,
}

impl Locks {
    pub(super) fn new(settings: LockSettings) -> Self {
        Self { settings, ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.owners.is_empty()
    }

    /// Returns whether any transaction but this one has a lock.
    pub(super) fn has_others(&self, id: u64) -> bool {
        self.owners.keys().any(|owner| *owner != id)
    }

    pub(super) fn is_granted(&self, id: u64) -> bool {
        self.granted.contains_key(&id)
    }

    /// Returns the transaction for which transaction `id` has to wait, if any.
    pub(super) fn blocker(&self, id: u64, request: &LockRequest<'_>) -> Option<LockWait> {
        self.required_wait(id, request).or_else(|| self.optional_wait(id, request))
    }

    pub(super) fn required_wait(&self, id: u64, request: &LockRequest<'_>) -> Option<LockWait> {
        let granted = self.granted.iter().filter(|(holder, _)| **holder != id);
        let (holder, cause) = self.first_holder(granted, request, Lock::hard_conflict)?;
        Some(LockWait { holder, cause, is_optional: false })
    }

    fn optional_wait(&self, id: u64, request: &LockRequest<'_>) -> Option<LockWait> {
        let cyclic = LazyCell::new(|| self.blocked_by(id));
        let is_acyclic = |(holder, _): &(&u64, &Lock)| **holder != id && !cyclic.contains(*holder);
        let granted = self.granted.iter().filter(is_acyclic);
        // Youngest first, so that the waiters form a chain and a release wakes only one.
        let pending = self.pending.range(..id).rev().filter(is_acyclic);
        let (holder, cause) =
            find_in_place(granted, |(holder, lock)| Some((*holder, lock.soft_conflict(request)?)))
                .or_else(|| self.first_holder(pending, request, Lock::is_overtaken_by))?;
        Some(LockWait { holder, cause, is_optional: true })
    }

    /// Returns a holder whose lock conflicts with the request.
    fn first_holder<'l>(
        &self,
        locks: impl Iterator<Item = (&'l u64, &'l Lock)> + Clone,
        request: &LockRequest<'_>,
        conflict: fn(&Lock, &LockRequest<'_>) -> Option<WaitCause>,
    ) -> Option<(u64, WaitCause)> {
        let large =
            request.changes.filter(|changes| changes.set.list.len() > self.settings.light_effects_max());
        let narrowed = large.map(|changes| changes.narrowed_to(locks.clone().map(|(_, lock)| lock)));
        let request = &LockRequest { changes: narrowed.as_ref().or(request.changes), ..*request };
        find_in_place(locks, |(holder, lock)| Some((*holder, conflict(lock, request)?)))
    }

    /// Predicts a wait from the job's last attempt, to avoid a wasted execution.
    pub(super) fn expected_wait(&self, job: &Job) -> Option<LockWait> {
        let for_key = job.attempts.awaited_key.and_then(|key| {
            let (holder, _) = self.granted.iter().find(|(_, lock)| lock.has(key))?;
            let wait = LockWait { holder: *holder, cause: WaitCause::Key(key), is_optional: true };
            (!self.blocked_by(job.id).contains(holder)).then_some(wait)
        });
        for_key.or_else(|| {
            let will_rerun = job.attempts.reruns > 0 && job.attempts.suspended.is_none();
            let Lock { reads, update_locks, .. } = self.pending.get(&job.id).filter(|_| will_rerun)?;
            let request = LockRequest {
                for_update: reads.for_update(),
                update_locks: Some(update_locks),
                reads: Some(reads),
                ..LockRequest::default()
            };
            self.optional_wait(job.id, &request)
        })
    }

    /// Returns a transaction and all that wait for it, directly or not. Waiting for one of them would deadlock.
    fn blocked_by(&self, id: u64) -> BTreeSet<u64> {
        let (mut blocked, mut unvisited) = (BTreeSet::new(), vec![id]);
        while let Some(holder) = unvisited.pop() {
            if blocked.insert(holder) {
                unvisited
                    .extend(self.waiters.range((holder, 0)..=(holder, u64::MAX)).map(|(_, waiter)| waiter));
            }
        }
        blocked
    }

    /// Follows the wait-for graph, in which each transaction waits for at most one other.
    fn waits_from(&self, id: u64) -> impl Iterator<Item = &(LockWait, Box<Job>)> {
        std::iter::successors(self.waiting.get(&id), |(wait, _)| self.waiting.get(&wait.holder))
            .take(self.waiting.len())
    }

    /// Returns the waits that form a cycle with that of transaction `id`, or none.
    pub(super) fn cycle(&self, id: u64) -> Vec<&(LockWait, Box<Job>)> {
        let last = self.waits_from(id).position(|(wait, _)| wait.holder == id);
        self.waits_from(id).take(last.map_or(0, |last| last + 1)).collect()
    }

    /// Returns the granted lock of a transaction, for extending it.
    pub(super) fn grant(&mut self, job: &mut Job, transaction: &Transaction) -> &mut Lock {
        self.owners.entry(job.id).or_default().is_expired = Arc::downgrade(&transaction.is_expired);
        self.mark_active(job);
        self.granted.entry(job.id).or_default()
    }

    /// Returns the pending lock of a job, for extending it.
    pub(super) fn enqueue(&mut self, job: &mut Job) -> &mut Lock {
        self.owners.entry(job.id).or_default();
        self.mark_active(job);
        self.pending.entry(job.id).or_default()
    }

    pub(super) fn pending_bytes(&self, id: u64) -> usize {
        self.pending.get(&id).map_or(0, |lock| lock.reads.memory_bytes() + lock.update_locks.memory_bytes())
    }

    /// The job's transaction is not idle as long as the job exists.
    pub(super) fn mark_active(&mut self, job: &mut Job) {
        if let Some(owner) = self.owners.get_mut(&job.id) {
            owner.job = Arc::downgrade(job.attempts.is_expired.get_or_insert_default());
            owner.listing_number = job.listing().map_or(0, |listing| listing.number);
            owner.idle_since = None;
            owner.is_limited |=
                job.statement().is_some_and(|statement| !statement.security.may_block_indefinitely());
        }
    }

    pub(super) fn park(&mut self, wait: LockWait, job: Job) {
        if let (Some(listing), Some(holder)) = (job.listing(), self.owners.get(&wait.holder)) {
            listing.set_blocker(holder.listing_number);
        }
        self.waiters.insert((wait.holder, job.id));
        self.waiting.insert(job.id, (wait, Box::new(job)));
    }

    /// Removes the matching waiters and returns them oldest first.
    pub(super) fn unpark(&mut self, predicate: impl Fn(&LockWait, &Job) -> bool) -> Vec<Job> {
        let mut jobs = Vec::new();
        for (id, (wait, job)) in self.waiting.extract_if(.., |_, (wait, job)| predicate(wait, job)) {
            self.waiters.remove(&(wait.holder, id));
            job.listing().inspect(|listing| listing.set_blocker(0));
            jobs.push(*job);
        }
        jobs
    }

    /// Releases a pending lock. Returns the jobs that may have waited for it.
    pub(super) fn dequeue(&mut self, id: u64) -> Vec<Job> {
        match self.pending.remove(&id) {
            Some(_) if self.is_granted(id) => self.unpark(|wait, _| wait.holder == id && wait.is_optional),
            Some(_) => self.release(id),
            None => Vec::new(),
        }
    }

    /// Releases all locks of a transaction. Returns the jobs that waited for them.
    pub(super) fn release(&mut self, id: u64) -> Vec<Job> {
        if self.owners.remove(&id).is_none() {
            return Vec::new();
        }
        self.granted.remove(&id);
        self.pending.remove(&id);
        self.unpark(|wait, _| wait.holder == id)
    }

    /// Marks and returns the transactions that have reached the idle timeout while they block another, or that no longer exist.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<u64> {
        let mut expired = Vec::new();
        let timeout = self.settings.idle_in_transaction_timeout;
        let is_due = |since: Instant| timeout.is_some_and(|timeout| now >= since + timeout);
        // Whether each holder has an overdue waiter. The whole wait counts, so that holders cannot take
        // turns.
        let mut blocking = BTreeMap::<u64, bool>::new();
        for (wait, job) in self.waiting.values() {
            *blocking.entry(wait.holder).or_default() |= job.attempts.blocked_since.is_some_and(is_due);
        }
        for (id, owner) in &mut self.owners {
            let (job, transaction) = (owner.job.upgrade(), owner.is_expired.upgrade());
            let is_idle = job.is_none() && is_due(*owner.idle_since.get_or_insert(now));
            let is_dropped = job.is_none() && transaction.is_none();
            if is_dropped
                || blocking.get(id).is_some_and(|is_waiter_due| is_idle || owner.is_limited && *is_waiter_due)
            {
                job.iter().chain(&transaction).for_each(|flag| flag.store(true, Ordering::Relaxed));
                expired.push(*id);
            }
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use samyama_exec::Read;
    use samyama_graph::{Draft, Effect, NodeId};

    use super::*;
    use crate::keys::ForwardKey;
    use crate::writer::job::JobKind;

    fn job(id: u64) -> Job {
        let key = ForwardKey { node: 1, incarnation: 1, sequence: id, low_watermark: 0 };
        Job { id, ..Job::new(JobKind::Resolve { key }).0 }
    }

    fn read_node(node: usize) -> ReadSet {
        ReadSet::from_iter([Read::Node(NodeId(node as u64))])
    }

    fn create_nodes(count: usize) -> HeldChanges {
        let create = |id| Effect::CreateNode {
            id: NodeId(id),
            labels: Default::default(),
            properties: Default::default(),
        };
        let effects: Vec<_> = (0..count as u64).map(create).collect();
        let (before, mut after) = (View::default(), Draft::default());
        effects.iter().for_each(|effect| after.apply(effect).unwrap());
        let set = ChangeSet::new(&effects, &before, &after, READ_SET_ENTRIES_DEFAULT);
        HeldChanges { set, before, after: after.freeze() }
    }

    #[test]
    fn skipping_a_wait_that_would_deadlock_does_not_skip_the_others() {
        for count in [2, LIGHT_EFFECTS_MAX + 1] {
            let (mut locks, changes) = (Locks::default(), create_nodes(count));
            locks.enqueue(&mut job(1)).reads = read_node(1);
            locks.enqueue(&mut job(2)).reads = read_node(0);
            let request = LockRequest { changes: Some(&changes), ..LockRequest::default() };
            for (waiter, holder) in [(2, 3), (3, 4)] {
                let cause = WaitCause::Read(ReadKind::Global);
                locks.park(LockWait { holder, cause, is_optional: false }, job(waiter));
            }
            assert_eq!(locks.blocker(4, &request).map(|wait| wait.holder), Some(1));
            locks.unpark(|_, job| job.id == 3);
            assert_eq!(locks.blocker(4, &request).map(|wait| wait.holder), Some(2));
        }
    }

    #[test]
    fn only_readers_of_its_changes_queue_behind_a_waiting_commit() {
        for count in [1, LIGHT_CHANGES_MAX + 1] {
            let mut locks = Locks::default();
            locks.enqueue(&mut job(1)).changes = Some(create_nodes(count));
            let waits = |node| {
                locks
                    .blocker(2, &LockRequest { reads: Some(&read_node(node)), ..LockRequest::default() })
                    .is_some()
            };
            assert_eq!([count - 1, count].map(waits), [true, false]);
        }
    }
}
