//! Runs auto-commit writes in the lane of this node, or relays them to the leader. `crate::submit` decides
//! what happens when the leader is lost.

use samyama_bolt::Failure;
use samyama_exec::Counters;
use samyama_raft::MemberId;

use super::BoltSession;
use super::ahead::with_those_behind;
use super::leader::{Seeker, WritePlace};
use super::relayed::Relayed;
use super::statement::{Pending, ResultState, Running};
use super::timeline::with_timeline;
use crate::failures::{self, of_execution, of_read, of_refusal};
use crate::forward::Relay;
use crate::keys::AppliedTransaction;
use crate::lane::{Answer, Refusal, Reply};
use crate::submit::{self, GivenUp, Undone};

/// Where a write runs.
enum Started {
    Here(Box<Running>),
    /// The leader is asked with the first PULL.
    There(Box<Relay>),
}

impl BoltSession {
    /// Runs an auto-commit write, on the next leader if one is lost.
    pub(super) async fn write(&mut self, mut pending: Pending) -> Result<ResultState, Failure> {
        loop {
            let asked = pending.admitted.terms.database.raft.leader_now();
            match self.attempt(&mut pending).await {
                Ok(Started::Here(running)) => return Ok(ResultState::Running(running)),
                Ok(Started::There(relay)) => {
                    return Ok(ResultState::Relayed(Box::new(Relayed::new(*relay, pending))));
                }
                Err(undone) => self.again(&mut pending, asked, undone).await?,
            }
        }
    }

    /// Decides after an attempt without an answer. Returns when the write has to be tried again, or fails
    /// with what the client is told.
    pub(super) async fn again(
        &self,
        pending: &mut Pending,
        asked: Option<MemberId>,
        undone: Undone<Failure>,
    ) -> Result<(), Failure> {
        let seeker = Seeker { session: self, database: &pending.admitted.terms.database };
        // The future is boxed, because few writes come here and it would make the future of every write
        // large.
        let decided = Box::pin(submit::again(&seeker, &mut pending.submission, asked, undone)).await;
        decided.map_err(|given_up| match given_up {
            GivenUp::Failed(failure) => failure,
            GivenUp::NotDone => failures::no_leader(),
            GivenUp::Unknown if pending.seen.count > 0 => failures::rows_lost(pending.seen.count),
            GivenUp::Unknown => failures::unknown(),
        })
    }

    /// Tries once to get the write done by the node that leads now.
    async fn attempt(&mut self, pending: &mut Pending) -> Result<Started, Undone<Failure>> {
        if let Some(submitted) = pending.submitted.take() {
            let reply = submitted.await.unwrap_or(Reply::Refused(Refusal::Unknown));
            // If the lane refused it because of the statement before it, it is tried again like any other
            // write.
            if !matches!(reply, Reply::Refused(Refusal::Behind)) {
                return self.replied(pending, reply).await;
            }
        }
        match self.place_of_writes(&pending.admitted.terms.database)? {
            WritePlace::There(node) => self.relay_write(node, pending).await,
            WritePlace::Here => {
                let reply = self.submit(pending).await;
                self.replied(pending, reply).await
            }
        }
    }

    /// Handles the reply of this node's lane.
    async fn replied(&self, pending: &Pending, reply: Reply) -> Result<Started, Undone<Failure>> {
        let mut running = match reply {
            Reply::Answer(answer) => self.answered(pending, *answer).await?,
            Reply::Repeated(applied) => self.repeated(pending, &applied)?,
            Reply::Refused(Refusal::NotLeader) => return Err(Undone::NotDone),
            // The key is that of the member that relays. Only that member can draw another one.
            Reply::Refused(Refusal::KeyStale) if pending.admitted.terms.relay.is_some() => {
                return Err(Undone::Told(of_refusal(&Refusal::KeyStale)));
            }
            Reply::Refused(Refusal::KeyStale) => return Err(Undone::KeyStale),
            // The write has a key, and the log applies one transaction for each key. So it can be tried
            // again.
            Reply::Refused(Refusal::Unknown) if pending.submission.earlier_note().is_some() => {
                return Err(Undone::Unknown);
            }
            Reply::Refused(refusal) => {
                let failure = of_refusal(&refusal);
                let failure = with_those_behind(failure, &refusal, self.ahead.submitted());
                let is_certain = refusal != Refusal::Unknown;
                return Err(if is_certain { Undone::Failed(failure) } else { Undone::Told(failure) });
            }
        };
        // Rows that the client has received from a leader that is lost are not sent again.
        if pending.seen.count > 0 && !running.rows.skip(pending.seen, self.dialect()) {
            return Err(Undone::Told(failures::rows_lost(pending.seen.count)));
        }
        Ok(Started::Here(Box::new(running)))
    }

    /// Sends the write to another member. The answer comes with the first PULL.
    async fn relay_write(&self, node: MemberId, pending: &mut Pending) -> Result<Started, Undone<Failure>> {
        let database = &pending.admitted.terms.database;
        let opened = Box::pin(self.open_relay(node, database)).await;
        let mut relay = opened.map_err(|error| Self::unopened(node, error))?;
        let mut options = pending.options.clone().unwrap_or_default();
        options.relay = pending.submission.note(&database.relay_keys).to_value();
        let sent = relay.run(&pending.admitted.query, &pending.admitted.parameters, Some(&options));
        sent.map_err(|error| Undone::Failed(error.into_failure(node)))?;
        Ok(Started::There(Box::new(relay)))
    }

    /// Makes the result of a statement that the lane has run. First makes sure that this node led when it
    /// ran.
    async fn answered(&self, pending: &Pending, answer: Answer) -> Result<Running, Undone<Failure>> {
        let database = &pending.admitted.terms.database;
        let Answer { outcome, mut index, leader, proven, .. } = answer;
        if !proven {
            index = match (database.confirm(leader).await, self.ahead.submitted()) {
                (Ok(Some(index)), _) => index,
                (Ok(None), 0) => return Err(Undone::NotDone),
                (Err(error), 0) => return Err(of_read(&error).into()),
                // The statements behind this one may have been committed, so it must not run again after them.
                (_, behind) => {
                    return Err(with_those_behind(failures::unknown(), &Refusal::Unknown, behind).into());
                }
            };
        }
        let mut ran = outcome
            .map_err(|error| Undone::Failed(of_execution(&error, pending.admitted.terms.client_timeout)))?;
        // A statement that has changed nothing has no log entry.
        if ran.profile.is_some() && proven && ran.counters != Counters::default() {
            let journey = database.raft.journey(index);
            ran.profile = match (ran.profile, &journey) {
                (Some(profile), Some(journey)) => Some(with_timeline(profile, journey)),
                (profile, _) => profile,
            };
        }
        Ok(pending.written(ran, index, leader))
    }

    /// Makes the result of a statement that was done before under the same key: the client gets the first
    /// answer again.
    fn repeated(&self, pending: &Pending, applied: &AppliedTransaction) -> Result<Running, Failure> {
        let mut answers = super::repeated::answers(applied)?;
        let digest = super::statement::digest(&pending.admitted);
        let client_key = pending.admitted.terms.client_key.as_deref();
        let is_it = answers.len() == 1 && client_key.is_none_or(|_| answers[0].digest == digest);
        match answers.pop() {
            Some(answered) if is_it => Ok(pending.told_again(answered, applied.index)),
            _ => Err(failures::key_misused(client_key.unwrap_or_default())),
        }
    }
}
