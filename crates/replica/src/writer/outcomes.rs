//! Responds to an entry's jobs once its outcome is known, or reruns them if it had no effect.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use samyama_graph::Admission;
use samyama_raft::{Applied, Leadership, LogIndex, ProposeError};

use super::core::abort_reason;
use super::epoch::Waiter;
use super::in_flight::{Arrival, InFlightEntry, Outcome};
use super::job::{Job, JobKind, JobResponse, Rejection, Reply, reject};
use super::run::{Message, Writer};
use crate::entry::WriterEpoch;
use crate::host::Host;
use crate::limits::{BUILD_POLL_INTERVAL, RESOLVE_TIMEOUT, WRITER_BACKOFF};
use crate::state::TransactionOutcome;

impl Writer {
    /// Responds to statements without effects. They may have read unapplied changes, so they wait for the
    /// latest in-flight entry, if any.
    pub(super) fn resolve_dependents(&mut self) {
        let Some(open) = &mut self.core.open else { return };
        if open.dependents.is_empty() {
            return;
        }
        let mut dependents = std::mem::take(&mut open.dependents);
        if let Some(newest) = self.sealed.back_mut() {
            newest.waiters.extend(dependents);
            return;
        }
        dependents.iter_mut().for_each(|waiter| waiter.precedes_entry = false);
        if let Some(newest) = self.in_flight.newest_mut() {
            newest.waiters.extend(dependents);
            return;
        }
        let leader = open.head.epoch().leader;
        let index = self.replica.published().index;
        for waiter in dependents {
            if waiter.outcome.is_none() {
                self.core.retry(waiter);
            } else if let Some(abandoned) = respond(&self.host, waiter, index, leader) {
                self.core.end(abandoned);
            }
        }
    }

    pub(super) fn handle_outcome(&mut self, arrival: Arrival) {
        match self.in_flight.record(arrival, self.host.now()) {
            None => {}
            Some((epoch, waiters, ProposeError::NoSpace(reason))) => {
                self.reject_writes(epoch, waiters, &Rejection::NoSpace(reason));
            }
            Some((epoch, waiters, ProposeError::Panicked(id))) => {
                self.reject_writes(epoch, waiters, &Rejection::Panicked(id));
            }
            Some((epoch, waiters, _)) => {
                tracing::info!(?epoch, "proposal rejected: reopening the writer shortly");
                self.closed_until = Some(self.host.now() + WRITER_BACKOFF);
                self.roll_back_entry(epoch, waiters);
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
                    self.consecutive_panics = 0;
                }
                for waiter in entry.waiters {
                    self.core.applied(&waiter);
                    if waiter.outcome.is_none() {
                        self.core.retry(waiter);
                    } else if let Some(abandoned) = respond(&self.host, waiter, index, epoch.leader) {
                        self.core.end(abandoned);
                    }
                }
            }
            Ok((index, Applied::Fenced)) => {
                tracing::info!(index, ?epoch, "entry fenced: reopening the writer");
                self.roll_back_entry(epoch, entry.waiters);
            }
            Err(error) => {
                tracing::warn!(?epoch, %error, "the outcome of a proposal is not known here");
                self.metrics.unknown_outcomes.fetch_add(1, Ordering::Relaxed);
                self.close(epoch);
                // A member that has stopped learns nothing more.
                let timeout =
                    if matches!(error, ProposeError::Fatal(_)) { Duration::ZERO } else { RESOLVE_TIMEOUT };
                self.await_outcomes(epoch, entry.waiters, timeout);
            }
        }
    }

    /// Times out entries that cannot commit because this node is partitioned or the other members are down.
    ///
    /// Such an entry may still commit, so its clients get an unknown outcome. The writer closes and reopens
    /// once all its proposals are resolved.
    pub(super) fn time_out_entries(&mut self) {
        for (header, waiters) in self.in_flight.tick(self.host.now(), self.limits.commit_timeout) {
            let epoch = header.epoch;
            tracing::warn!(
                ?epoch,
                first = header.first,
                "abandoning a proposal that was not committed in time"
            );
            self.metrics.unknown_outcomes.fetch_add(1, Ordering::Relaxed);
            if !self.sealed.is_empty() {
                // Rerunning a partly proposed entry would only time out again.
                self.reject_writes(epoch, Vec::new(), &Rejection::ReplicationTimeout);
            }
            self.close(epoch);
            self.await_outcomes(epoch, waiters, Duration::ZERO);
        }
    }

    /// Rolls back an entry that will never take effect. The writer closes and the statements are rerun.
    fn roll_back_entry(&mut self, epoch: WriterEpoch, waiters: Vec<Waiter>) {
        self.metrics.rejected_entries.fetch_add(1, Ordering::Relaxed);
        self.close(epoch);
        for job in waiters.into_iter().rev().filter_map(Waiter::into_job) {
            self.core.queue.push_front(job);
        }
    }

    /// Rolls back an entry and rejects its writes, which would fail again because the disk is full or
    /// applying them panics. Statements without effects need neither the disk nor the state machine, so they
    /// are rerun.
    fn reject_writes(&mut self, epoch: WriterEpoch, mut waiters: Vec<Waiter>, reason: &Rejection) {
        waiters.extend(self.drop_sealed());
        let (without_effects, writes): (Vec<Waiter>, Vec<Waiter>) =
            waiters.into_iter().partition(|waiter| waiter.number.is_none());
        self.roll_back_entry(epoch, without_effects);
        for waiter in writes {
            reject(waiter.job, reason.clone());
        }
    }

    /// Resolves transactions whose proposal has an unknown outcome. Responds to their clients, or reruns
    /// statements that definitely had no effect.
    fn await_outcomes(&self, epoch: WriterEpoch, waiters: Vec<Waiter>, timeout: Duration) {
        if waiters.is_empty() {
            return;
        }
        let (replica, sender) = (Arc::clone(&self.replica), self.pool.clone());
        self.host.spawn(Box::pin(async move {
            for waiter in waiters {
                let outcome = match waiter.number.or(waiter.followed_by) {
                    Some(number) => replica.resolve(epoch, number, timeout).await,
                    None => TransactionOutcome::NotApplied,
                };
                match outcome {
                    TransactionOutcome::Applied(index) => {
                        if let (Some(id), Some(sender)) =
                            (respond(replica.host(), waiter, index, epoch.leader), sender.upgrade())
                        {
                            drop(sender.send(Message::End(id)));
                        }
                    }
                    TransactionOutcome::NotApplied => {
                        if let (Some(job), Some(sender)) = (waiter.into_job(), sender.upgrade()) {
                            drop(sender.send(Message::Job(job)));
                        }
                    }
                    TransactionOutcome::Unknown => reject(waiter.job, Rejection::Unknown),
                }
            }
        }));
    }
}

/// Sends a response. If the session has closed, returns the id of its open transaction, which the caller must
/// end.
#[must_use]
fn respond(host: &Arc<dyn Host>, mut waiter: Waiter, index: LogIndex, leader: Leadership) -> Option<u64> {
    if let Some(Ok(result)) = &mut waiter.outcome
        && !result.builds.is_empty()
    {
        // The client's next statement should find its new indexes online. They are committed, so a timeout only ends the wait.
        let (builds, clock) = (std::mem::take(&mut result.builds), Arc::clone(host));
        host.spawn(Box::pin(async move {
            while builds.iter().any(|build| build.is_scheduled() && build.admission() != Admission::Paused)
                && abort_reason(&waiter.job, &*clock).is_none()
            {
                clock.sleep_until(clock.now() + BUILD_POLL_INTERVAL).await;
            }
            // A committed transaction is not open.
            let _ = respond(&clock, waiter, index, leader);
        }));
        return None;
    }
    let Waiter {
        job: Job { kind, reply, .. },
        outcome: Some(outcome),
        transaction,
        precedes_entry: is_leader_confirmed,
        ..
    } = waiter
    else {
        return None;
    };
    debug_assert!(
        !matches!(kind, JobKind::Commit { .. }) || transaction.is_none(),
        "a committed transaction is never requeued"
    );
    let response =
        Reply::Response(Box::new(JobResponse { outcome, index, leader, is_leader_confirmed, transaction }));
    match reply.send(response) {
        Err(Reply::Response(unread)) => unread.transaction.map(|transaction| transaction.id()),
        _ => None,
    }
}
