//! Terminates transactions and unconsumed results that a client leaves open between requests.
//!
//! Both pin a view of the graph, and a transaction can block other writes. They end on timeout, by
//! `TERMINATE TRANSACTIONS`, or when their database is closed. Otherwise they can stay open indefinitely.

use std::convert::Infallible;
use std::future::pending;
use std::time::Instant;

use samyama_api::Failure;

use super::ClientSession;
use super::statement::ResultState;
use crate::admit::options::TransactionSettings;
use crate::failures::{self, timed_out};
use crate::node::sessions::Termination;

impl ClientSession {
    /// Waits for a timeout or termination, then drops the open work and saves the reason for the next
    /// request.
    pub(super) async fn expire_when_due(&mut self) -> Infallible {
        if self.open.is_some() || self.results.len() > 0 {
            let (until, by_client) = self.open_deadline();
            let time = async {
                match until {
                    Some(until) => tokio::time::sleep_until(until.into()).await,
                    None => pending().await,
                }
            };
            let reason = tokio::select! {
                () = self.client.interrupt.raised() => self.explain_eviction(self.interrupted()),
                () = time => timed_out(by_client),
            };
            // Save the reason first, because the next request may cancel this future while it waits for the
            // leader.
            self.ended = Some(reason);
            self.reset_all().await;
        }
        pending().await
    }

    /// Returns the failure for a result that is interrupted. `Terminated` guarantees that nothing was
    /// committed, which is not true of an auto-commit write whose rows are being sent.
    pub(super) fn interrupted(&self) -> Failure {
        let failure = self.results.iter().find_map(|(_, result)| match result {
            ResultState::Forwarded(_) => Some(failures::terminated_in_flight()),
            _ if self.open.is_some() => None,
            ResultState::Running(running) if !running.read => Some(failures::terminated_after_commit()),
            ResultState::Proxied { auto_commit: Some(remote), .. } if remote.commits_on_pull() => {
                Some(failures::terminated_in_flight())
            }
            ResultState::Pending(pending) if pending.submitted.is_some() => {
                Some(failures::terminated_in_flight())
            }
            _ => None,
        });
        failure.map_or_else(Failure::terminated, |failure| self.pipeline.extend_to_submitted(failure))
    }

    /// Makes the failure of an evicted transaction retryable. See `node/old_views.rs`.
    pub(super) fn explain_eviction(&self, failure: Failure) -> Failure {
        if failure.is_terminated() && self.client.registration.termination() == Some(Termination::Evicted) {
            failures::evicted()
        } else {
            failure
        }
    }

    /// Returns the deadline of the open transaction or result, if any, and whether the client set it.
    fn open_deadline(&self) -> (Option<Instant>, bool) {
        let settings: Option<&TransactionSettings> = match &self.open {
            Some(open) => Some(&open.settings),
            // An auto-commit write is committed before its rows are sent, so it has no time limit here. A
            // timeout would wrongly imply failure.
            None => self.results.iter().find_map(|(_, result)| match result {
                ResultState::Running(running) if running.read => Some(&*running.settings),
                ResultState::Proxied { auto_commit: Some(remote), settings, .. }
                    if !remote.commits_on_pull() =>
                {
                    Some(&**settings)
                }
                _ => None,
            }),
        };
        settings.map_or((None, false), |settings| (settings.deadline, settings.client_timeout))
    }

    /// Drops a partially consumed result. None selects the last result.
    pub fn abandon(&mut self, qid: Option<i64>) {
        self.finish_result(qid.unwrap_or(self.next_qid - 1));
    }

    /// Fails if the open work was terminated or has timed out. Every request that uses it calls this first.
    pub(super) fn check_open(&mut self) -> Result<(), Failure> {
        if self.open.is_some() || self.ended.as_ref().is_some_and(Failure::is_terminated) {
            self.client.identity.check_login()?;
        }
        if let Some(reason) = self.ended.take() {
            return Err(reason);
        }
        let Some(open) = &self.open else { return Ok(()) };
        if self.client.registration.termination().is_some() {
            return Err(Failure::terminated());
        }
        match open.settings.deadline {
            Some(deadline) if Instant::now() >= deadline => Err(timed_out(open.settings.client_timeout)),
            _ => Ok(()),
        }
    }
}
