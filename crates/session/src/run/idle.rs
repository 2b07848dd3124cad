//! Ends what a client leaves open between two requests: a transaction, or a result that it has not read to
//! its end.
//!
//! Both hold a view of the graph, and a transaction makes other writes wait for a while. They are ended when
//! their time limit is reached, or by an operator (`TERMINATE TRANSACTIONS`). Without a time limit they may
//! stay open for ever.

use std::convert::Infallible;
use std::future::pending;
use std::time::Instant;

use samyama_api::Failure;

use super::ClientSession;
use super::statement::ResultState;
use crate::admit::options::TransactionSettings;
use crate::failures::{self, timed_out};

impl ClientSession {
    /// Waits until the time limit of what is open is reached or an operator ends it. Then drops it, and keeps
    /// the reason for the next request.
    pub(super) async fn end_when_due(&mut self) -> Infallible {
        if self.open.is_some() || self.results.len() > 0 {
            let (until, by_client) = self.open_until();
            let time = async {
                match until {
                    Some(until) => tokio::time::sleep_until(until.into()).await,
                    None => pending().await,
                }
            };
            let why = tokio::select! {
                () = self.client.interrupt.raised() => self.interrupted(),
                () = time => timed_out(by_client),
            };
            // The next request cancels this future, perhaps while it waits for the leader. So the reason comes first.
            self.ended = Some(why);
            self.reset_all().await;
        }
        pending().await
    }

    /// Returns the failure for a result that is interrupted. `Terminated` promises that nothing was committed, which is not true
    /// of an auto-commit write whose rows are being sent.
    pub(super) fn interrupted(&self) -> Failure {
        let failure = self.results.iter().find_map(|(_, result)| match result {
            _ if self.open.is_some() => None,
            ResultState::Running(running) if !running.read => Some(failures::terminated_after_commit()),
            ResultState::Forwarded(_) => Some(failures::terminated_in_flight()),
            ResultState::Pending(pending) if pending.submitted.is_some() => {
                Some(failures::terminated_in_flight())
            }
            _ => None,
        });
        failure.map_or_else(Failure::terminated, |failure| self.pipeline.extend_to_submitted(failure))
    }

    /// Returns when the open transaction or result has to end, and whether the client has set that limit.
    /// Returns None if there is no limit.
    fn open_until(&self) -> (Option<Instant>, bool) {
        let settings: Option<&TransactionSettings> = match &self.open {
            Some(open) => Some(&open.settings),
            // An auto-commit write is committed before its rows are sent, so it has no time limit here. After
            // a timeout the client would think that it had failed.
            None => self.results.iter().find_map(|(_, result)| match result {
                ResultState::Running(running) if running.read => Some(&*running.settings),
                _ => None,
            }),
        };
        settings.map_or((None, false), |settings| (settings.deadline, settings.client_timeout))
    }

    /// Drops a result that nobody will read to its end. None means the last result.
    pub fn abandon(&mut self, qid: Option<i64>) {
        self.finish_result(qid.unwrap_or(self.next_qid - 1));
    }

    /// Fails if what was open has been ended, or if the open transaction has to end now. Each request that
    /// uses it calls this first.
    pub(super) fn check_open(&mut self) -> Result<(), Failure> {
        if self.open.is_some() || self.ended.as_ref().is_some_and(Failure::is_terminated) {
            self.client.identity.check_logon()?;
        }
        if let Some(why) = self.ended.take() {
            return Err(why);
        }
        let Some(open) = &self.open else { return Ok(()) };
        if self.client.registration.is_terminated() {
            return Err(Failure::terminated());
        }
        match open.settings.deadline {
            Some(deadline) if Instant::now() >= deadline => Err(timed_out(open.settings.client_timeout)),
            _ => Ok(()),
        }
    }
}
