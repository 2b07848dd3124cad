//! Answers the jobs of an entry when its outcome is known, or runs them again if it has no effect.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use samyama_raft::{Applied, Leadership, LogIndex, ProposeError};

use super::core::over;
use super::epoch::Waiter;
use super::in_flight::{Arrival, InFlightEntry, Outcome};
use super::job::{Answer, Job, JobKind, Refusal, Reply, refuse};
use super::run::{Message, Writer};
use crate::entry::WriterEpoch;
use crate::host::Host;
use crate::limits::{BUILD_POLL_INTERVAL, RESOLVE_TIMEOUT, WRITER_PAUSE};
use crate::state::TransactionOutcome;

impl Writer {
    /// Answers statements that have no effects in any entry. They may have seen changes that are not applied
    /// yet, so they wait for the newest entry on its way. If there is none, they are answered at once.
    pub(super) fn resolve_dependents(&mut self) {
        let Some(open) = &mut self.core.open else { return };
        if open.dependents.is_empty() {
            return;
        }
        let dependents = std::mem::take(&mut open.dependents);
        if let Some(newest) = self.sealed.back_mut() {
            newest.waiters.extend(dependents);
            return;
        }
        if let Some(newest) = self.in_flight.newest_mut() {
            newest.waiters.extend(dependents);
            return;
        }
        let leader = open.head.epoch().leader;
        let index = self.replica.published().index;
        for waiter in dependents {
            if waiter.outcome.is_none() {
                self.core.again(waiter);
            } else if let Some(abandoned) = answer(&self.host, waiter, index, leader, false) {
                self.core.end(abandoned);
            }
        }
    }

    /// Handles the outcome of a proposal.
    pub(super) fn arrived(&mut self, arrival: Arrival) {
        match self.in_flight.note(arrival, self.host.now()) {
            None => {}
            Some((epoch, waiters, ProposeError::NoSpace(why))) => {
                self.refuse_writes(epoch, waiters, &Refusal::NoRoom(why));
            }
            Some((epoch, waiters, ProposeError::Panicked(id))) => {
                self.refuse_writes(epoch, waiters, &Refusal::Panicked(id));
            }
            Some((epoch, waiters, _)) => {
                tracing::info!(?epoch, "proposal rejected: reopening the writer shortly");
                self.closed_until = Some(self.host.now() + WRITER_PAUSE);
                self.take_back(epoch, waiters);
            }
        }
        while let Some((entry, outcome)) = self.in_flight.resolved() {
            self.resolve(entry, outcome);
        }
    }

    /// Handles the outcome of an entry that was appended to the log.
    fn resolve(&mut self, entry: InFlightEntry, outcome: Outcome) {
        let epoch = entry.header.epoch;
        self.appended = true;
        match outcome {
            Ok((index, Applied::Done)) => {
                if entry.header.count > 0 {
                    self.panics_in_a_row = 0;
                }
                for waiter in entry.waiters {
                    self.core.applied(&waiter);
                    if waiter.outcome.is_none() {
                        self.core.again(waiter);
                    } else if let Some(abandoned) = answer(&self.host, waiter, index, epoch.leader, true) {
                        self.core.end(abandoned);
                    }
                }
            }
            Ok((index, Applied::Fenced)) => {
                tracing::info!(index, ?epoch, "entry fenced: reopening the writer");
                self.take_back(epoch, entry.waiters);
            }
            Err(error) => {
                tracing::warn!(?epoch, %error, "the outcome of a proposal is not known here");
                self.metrics.unknown_outcomes.fetch_add(1, Ordering::Relaxed);
                self.close(epoch);
                self.await_outcomes(epoch, entry.waiters, RESOLVE_TIMEOUT);
            }
        }
    }

    /// Gives up entries that are not committed in time, because this node is cut off or the other members
    /// have failed.
    ///
    /// Such an entry may still be committed, so its clients are told that the outcome is unknown. The writer
    /// closes, and opens again when everything that it has proposed is resolved.
    pub(super) fn give_up_overdue(&mut self) {
        for (header, waiters) in self.in_flight.tick(self.host.now(), self.bounds.commit_timeout) {
            let epoch = header.epoch;
            tracing::warn!(
                ?epoch,
                first = header.first,
                "abandoning a proposal that was not committed in time"
            );
            self.metrics.unknown_outcomes.fetch_add(1, Ordering::Relaxed);
            self.close(epoch);
            self.await_outcomes(epoch, waiters, Duration::ZERO);
        }
    }

    /// Takes back an entry that certainly has no effect and never will have one. The writer closes, and the
    /// statements run again.
    fn take_back(&mut self, epoch: WriterEpoch, waiters: Vec<Waiter>) {
        self.metrics.refused_entries.fetch_add(1, Ordering::Relaxed);
        self.close(epoch);
        for job in waiters.into_iter().rev().filter_map(Waiter::into_job) {
            self.core.queue.push_front(job);
        }
    }

    /// Takes back an entry whose writes would be refused again, because the disk is full or because applying
    /// them panics. The writes are refused. Statements without effects need neither the disk nor the state
    /// machine, so they run again.
    fn refuse_writes(&mut self, epoch: WriterEpoch, mut waiters: Vec<Waiter>, why: &Refusal) {
        waiters.extend(self.drop_sealed());
        let (without_effects, writes): (Vec<Waiter>, Vec<Waiter>) =
            waiters.into_iter().partition(|waiter| waiter.number.is_none());
        self.take_back(epoch, without_effects);
        for waiter in writes {
            refuse(waiter.job, why.clone());
        }
    }

    /// Finds out what became of transactions whose proposal has no outcome. Answers their clients, or runs a
    /// statement again if it certainly has no effect.
    fn await_outcomes(&self, epoch: WriterEpoch, waiters: Vec<Waiter>, timeout: Duration) {
        if waiters.is_empty() {
            return;
        }
        let (replica, sender) = (Arc::clone(&self.replica), self.pool.clone());
        self.host.spawn(Box::pin(async move {
            for waiter in waiters {
                let outcome = match waiter.number.or(waiter.followed_by) {
                    Some(number) => replica.resolve(epoch, number, timeout).await,
                    None => TransactionOutcome::Never,
                };
                match outcome {
                    TransactionOutcome::Applied(index) => {
                        if let (Some(id), Some(sender)) =
                            (answer(replica.host(), waiter, index, epoch.leader, true), sender.upgrade())
                        {
                            drop(sender.send(Message::End(id)));
                        }
                    }
                    TransactionOutcome::Never => {
                        if let (Some(job), Some(sender)) = (waiter.into_job(), sender.upgrade()) {
                            drop(sender.send(Message::Job(job)));
                        }
                    }
                    TransactionOutcome::Open => refuse(waiter.job, Refusal::Unknown),
                }
            }
        }));
    }
}

/// Answers a statement. If its session has gone away, returns the id of its open transaction, which the
/// caller has to end.
#[must_use]
fn answer(
    host: &Arc<dyn Host>,
    mut waiter: Waiter,
    index: LogIndex,
    leader: Leadership,
    proven: bool,
) -> Option<u64> {
    if let Some(Ok(result)) = &mut waiter.outcome
        && !result.builds.is_empty()
    {
        // The client's next statement should find its new indexes online. They are committed, so a timeout only ends the wait.
        let (builds, clock) = (std::mem::take(&mut result.builds), Arc::clone(host));
        host.spawn(Box::pin(async move {
            while builds.iter().any(|build| build.is_scheduled()) && over(&waiter.job, &*clock).is_none() {
                clock.sleep_until(clock.now() + BUILD_POLL_INTERVAL).await;
            }
            // A committed transaction is not open.
            let _ = answer(&clock, waiter, index, leader, proven);
        }));
        return None;
    }
    let Waiter { job: Job { kind, reply, .. }, outcome: Some(outcome), transaction, .. } = waiter else {
        return None;
    };
    debug_assert!(
        !matches!(kind, JobKind::Commit { .. }) || transaction.is_none(),
        "a committed transaction is never requeued"
    );
    let answer = Reply::Answer(Box::new(Answer { outcome, index, leader, proven, transaction }));
    match reply.send(answer) {
        Err(Reply::Answer(unread)) => unread.transaction.map(|transaction| transaction.id()),
        _ => None,
    }
}
