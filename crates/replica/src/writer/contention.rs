//! Tracks reads that recently caused aborts. These reads take update locks so that later transactions queue
//! instead of aborting.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use samyama_exec::{GraphChange, IdBitmap, ReadKind, Validator};

use super::transaction::Transaction;
use crate::engine::WriteResult;
use crate::limits::{CONTENDED_KINDS_MAX, CONTENDED_PLANS_MAX, SMALL_EFFECTS_MAX};

/// An update lock is downgraded to shared after this many consecutive commits that leave the locked data
/// unchanged.
const EXCLUSIVE_COMMITS: u8 = 8;

struct ContendedRead {
    kind: ReadKind,
    exclusive_commits_left: u8,
}

pub(super) struct Contention {
    window: Duration,
    /// The locking reads and their expiry, by plan hash.
    plans: BTreeMap<u64, (Vec<ContendedRead>, Instant)>,
}

impl Contention {
    pub(super) fn new(window: Duration) -> Self {
        Self { window, plans: BTreeMap::new() }
    }

    /// Records that a transaction with these plans was aborted because of a read of this kind.
    pub(super) fn record(&mut self, plans: &[u64], kind: &ReadKind, now: Instant) {
        self.plans.retain(|_, (_, until)| now < *until);
        for plan in plans {
            let (reads, until) = self.plans.entry(*plan).or_insert((Vec::new(), now));
            *until = now + self.window;
            reads.retain(|read| read.kind != *kind);
            reads.insert(0, ContendedRead { kind: kind.clone(), exclusive_commits_left: EXCLUSIVE_COMMITS });
            reads.truncate(CONTENDED_KINDS_MAX);
        }
        while self.plans.len() > CONTENDED_PLANS_MAX
            && let Some((&oldest, _)) = self.plans.iter().min_by_key(|(_, (_, until))| *until)
        {
            self.plans.remove(&oldest);
        }
    }

    /// Keeps the update locks of a committing transaction in force if it has changed what they cover.
    /// Otherwise one write to read-mostly data would serialize all of its readers.
    pub(super) fn review(&mut self, transaction: &Transaction, now: Instant) {
        for (plan, locked) in &transaction.contended {
            let Some((reads, until)) = self.plans.get_mut(plan) else { continue };
            let Some(validator) = Validator::new(locked, &transaction.before, &transaction.draft) else {
                continue;
            };
            let changes = GraphChange::from_effects(&transaction.effects).take(SMALL_EFFECTS_MAX);
            let updated: Vec<_> = changes.filter_map(|change| Some(validator.test(change)?.read)).collect();
            for read in reads {
                if updated.contains(&read.kind) {
                    (read.exclusive_commits_left, *until) = (EXCLUSIVE_COMMITS, now + self.window);
                } else {
                    read.exclusive_commits_left = read.exclusive_commits_left.saturating_sub(1);
                }
            }
        }
    }

    /// Returns the keys that a statement has to lock exclusively, or None if it need not lock its reads at all.
    pub(super) fn update_locks(&self, plan: u64, result: &WriteResult, now: Instant) -> Option<IdBitmap> {
        let (reads, _) = self.plans.get(&plan).filter(|(_, until)| now < *until)?;
        let (mut exclusive, mut shared) = (IdBitmap::default(), IdBitmap::default());
        for read in reads {
            let keys = if read.exclusive_commits_left > 0 { &mut exclusive } else { &mut shared };
            result.reads.add_keys_to(keys, &read.kind);
            result.snapshot_reads.add_keys_to(keys, &read.kind);
        }
        (!exclusive.is_empty() || !shared.is_empty()).then_some(exclusive)
    }
}
