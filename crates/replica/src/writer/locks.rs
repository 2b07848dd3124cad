//! Locks: what open transactions have read and written, and who waits for whom because of it.
//!
//! A transaction that has written holds a lock. Another statement meets the lock if it would change what
//! the holder has read, or if it has read what the holder has changed. Such a statement is taken back and
//! parked behind the holder, and it runs again when the lock ends. So statements that need the same data
//! take turns. Otherwise they would fail at COMMIT, and drivers would wait about a second before they try
//! again.
//!
//! A lock ends with its transaction, or after `LOCK_MS_MAX`. A transaction that is still open then is no
//! longer protected, and is checked at COMMIT like any optimistic transaction.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_exec::ReadSet;
use samyama_graph::{Draft, Effect, Graph};

use crate::host::find_in_place;
use crate::limits::LOCK_MS_MAX;

/// What one transaction has read and written.
struct Lock {
    reads: ReadSet,
    /// The graph on which the holder rests.
    before: Draft,
    /// What the holder has written, one item for each statement.
    effects: Vec<Arc<[Effect]>>,
    /// When the lock ends at the latest.
    until: Instant,
}

/// The locks of all open transactions. `J` is the type of a parked statement.
pub struct Locks<J> {
    /// The locks by transaction id. If a statement meets several locks, the one with the lowest id counts.
    /// With a hash map it could be any of them.
    held: BTreeMap<u64, Lock>,
    /// The statements that wait behind each transaction, in the order in which they came.
    parked: BTreeMap<u64, VecDeque<J>>,
    /// For each open transaction that waits, the transaction behind which it waits.
    waits: BTreeMap<u64, u64>,
}

impl<J> Default for Locks<J> {
    fn default() -> Self {
        Self { held: BTreeMap::new(), parked: BTreeMap::new(), waits: BTreeMap::new() }
    }
}

impl<J> Locks<J> {
    pub fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Returns true if the transaction holds a lock.
    pub fn holds(&self, transaction: u64) -> bool {
        self.held.contains_key(&transaction)
    }

    /// Returns the first transaction whose lock is met by a statement with these effects. `own` is the
    /// transaction of the statement, whose lock does not count. For a statement of an open transaction,
    /// `reads` are its reads and the graph on which it rests.
    pub fn met_by(
        &self,
        own: Option<u64>,
        effects: &[Effect],
        reads: Option<(&[&ReadSet], &Graph)>,
        now: &Graph,
    ) -> Option<u64> {
        let (reads, before) = reads.unwrap_or((&[], now));
        let others = self.held.iter().filter(|(holder, _)| Some(**holder) != own);
        let pairs = others.flat_map(|(holder, lock)| {
            let own_writes = effects.chunks(1).map(|effect| (&lock.reads, effect, &*lock.before));
            let own_reads = reads.iter().flat_map(move |reads| {
                lock.effects
                    .iter()
                    .flat_map(|written| written.chunks(1))
                    .map(move |effect| (*reads, effect, before))
            });
            own_writes.chain(own_reads).map(|pair| (*holder, pair))
        });
        find_in_place(pairs, |(_, (reads, effect, before))| reads.changed_by(effect, before, now))
            .map(|(holder, _)| holder)
    }

    /// Adds the effects of one more statement to the lock of a transaction. `reads` are all of its reads.
    /// The time of the lock runs from the first call.
    pub fn add(
        &mut self,
        transaction: u64,
        (reads, before): (&ReadSet, &Draft),
        effects: Arc<[Effect]>,
        now: Instant,
    ) {
        let lock = self.held.entry(transaction).or_insert_with(|| Lock {
            reads: ReadSet::default(),
            before: Draft::default(),
            effects: Vec::new(),
            until: now + Duration::from_millis(LOCK_MS_MAX),
        });
        lock.reads = reads.clone();
        lock.before = before.clone();
        lock.effects.push(effects);
    }

    /// Returns true if `waiter` would wait for itself if it waited behind `holder`.
    pub fn closes_cycle(&self, waiter: u64, holder: u64) -> bool {
        let mut at = holder;
        loop {
            if at == waiter {
                return true;
            }
            match self.waits.get(&at) {
                Some(next) => at = *next,
                None => return false,
            }
        }
    }

    /// Parks a statement behind a holder. `waiter` is the statement's transaction, if that one holds a lock
    /// itself.
    pub fn park(&mut self, holder: u64, waiter: Option<u64>, job: J) {
        if let Some(waiter) = waiter {
            self.waits.insert(waiter, holder);
        }
        self.parked.entry(holder).or_default().push_back(job);
    }

    /// Ends the lock of a transaction. Returns the statements that waited behind it, in order.
    pub fn release(&mut self, transaction: u64) -> VecDeque<J> {
        self.held.remove(&transaction);
        self.waits.remove(&transaction);
        let woken = self.parked.remove(&transaction).unwrap_or_default();
        self.waits.retain(|_, holder| *holder != transaction);
        woken
    }

    /// Ends the locks whose time is up. Returns the statements that waited behind them, in order.
    pub fn expire(&mut self, now: Instant) -> VecDeque<J> {
        let overdue: Vec<u64> =
            self.held.iter().filter(|(_, c)| c.until <= now).map(|(holder, _)| *holder).collect();
        let mut woken = VecDeque::new();
        for holder in overdue {
            self.held.remove(&holder);
            self.waits.retain(|_, behind| *behind != holder);
            woken.append(&mut self.parked.remove(&holder).unwrap_or_default());
        }
        woken
    }

    /// Removes and returns the parked statements for which `gone` returns true.
    pub fn drain_parked(&mut self, mut gone: impl FnMut(&J) -> bool) -> Vec<J> {
        let mut out = Vec::new();
        for queue in self.parked.values_mut() {
            let mut kept = VecDeque::with_capacity(queue.len());
            for job in queue.drain(..) {
                if gone(&job) { out.push(job) } else { kept.push_back(job) }
            }
            *queue = kept;
        }
        self.parked.retain(|_, queue| !queue.is_empty());
        out
    }
}
