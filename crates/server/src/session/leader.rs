//! Finds the leader of a database for a session: this node with its lane, or another member, which is reached
//! over Bolt.

use std::sync::Arc;

use samyama_bolt::{Failure, TransactionOptions};
use samyama_raft::MemberId;

use super::BoltSession;
use super::databases::SessionDatabase;
use crate::database::Database;
use crate::failures;
use crate::forward::{KeyRing, Relay, RelayError, RelayNote};
use crate::keys::RelayKey;
use crate::limits::RELAY_RETRY_PAUSE;
use crate::shared::Shared;
use crate::submit::{self, Leader, Settled, Undone};

/// The node to which writes go now.
pub(super) enum WritePlace {
    /// This node.
    Here,
    /// Another member.
    There(MemberId),
}

/// Connects a session and one of its databases to the policy in `crate::submit`.
pub(super) struct Seeker<'a> {
    pub session: &'a BoltSession,
    pub database: &'a SessionDatabase,
}

impl Leader for Seeker<'_> {
    type Failure = Failure;

    fn shared(&self) -> &Shared {
        &self.database.shared
    }

    fn keys(&self) -> &Arc<KeyRing> {
        &self.database.relay_keys
    }

    fn leader(&self) -> Option<MemberId> {
        self.database.raft.leader_now()
    }

    async fn leader_change(&self) {
        let mut leader = self.database.raft.leader();
        // It does not matter how the wait ends, because the caller looks at the leader again.
        drop(tokio::time::timeout(RELAY_RETRY_PAUSE, leader.changed()).await);
    }

    async fn settle(&self, key: RelayKey) -> Option<Settled> {
        match self.session.place_of_writes(self.database) {
            Ok(WritePlace::Here) => submit::settle_here(&self.database.lane, key).await,
            Ok(WritePlace::There(node)) => self.session.settle_at(node, self.database, key).await,
            Err(_) => None,
        }
    }
}

impl BoltSession {
    /// Returns where writes to a database go now. Fails with `NotDone` if no leader is known.
    pub(super) fn place_of_writes(&self, database: &Database) -> Result<WritePlace, Undone<Failure>> {
        let own = self.process.settings.node;
        match database.raft.leader_now() {
            None => Err(Undone::NotDone),
            Some(node) if node == own => Ok(WritePlace::Here),
            // The member that has relayed the write to this node looks for the leader itself. So no write is
            // relayed in a circle.
            Some(node) if self.info.forwarded_by.is_some() => {
                Err(Undone::Told(failures::not_a_leader(own, node)))
            }
            Some(node) => Ok(WritePlace::There(node)),
        }
    }

    /// Opens a connection to the member that leads a database.
    pub(super) async fn open_relay(&self, node: MemberId, database: &Database) -> Result<Relay, RelayError> {
        let mark = Arc::clone(&database.mark);
        self.relays.open(node, self.identity.principal(), &self.info, mark, database.raft.leader()).await
    }

    /// Asks another member to settle a key. Returns None if it does not lead or does not answer.
    async fn settle_at(&self, node: MemberId, database: &SessionDatabase, key: RelayKey) -> Option<Settled> {
        let mut relay = self.open_relay(node, database).await.ok()?;
        let note = RelayNote { key, is_again: false, settles: true };
        relay.begin(&TransactionOptions::default()).ok()?;
        match relay.commit(note).await {
            Ok(index) => {
                self.relays.give_back(relay);
                Some(Settled::Applied(index))
            }
            Err(RelayError::Answered(failure)) if failure.code == failures::ABANDONED => Some(Settled::Never),
            Err(RelayError::Answered(failure)) if failure.code == failures::STALE_KEY => {
                Some(Settled::Unknown)
            }
            Err(_) => None,
        }
    }

    /// Returns what the failure of a request to another member means for the write.
    pub(super) fn undone(&self, node: MemberId, error: RelayError) -> Undone<Failure> {
        match error {
            RelayError::Answered(failure) if failures::is_not_done(&failure) => Undone::NotDone,
            RelayError::Answered(failure) if failure.code == failures::STALE_KEY => Undone::KeyStale,
            RelayError::Answered(failure) if failure.code != failures::COMMIT_FAILED => {
                Undone::Failed(failure)
            }
            RelayError::Answered(_) | RelayError::Lost(_) => {
                self.relays.forget(node);
                Undone::Unknown
            }
            RelayError::Invalid(failure) => Undone::Failed(failure),
            RelayError::CommittedElsewhere => Undone::Told(failures::unknown()),
            RelayError::Differs => Undone::Told(failures::another_answer()),
        }
    }

    /// Returns what it means for the write that no connection to another member could be opened. Nothing was
    /// sent.
    pub(super) fn unopened(node: MemberId, error: RelayError) -> Undone<Failure> {
        match error {
            RelayError::Lost(why) => {
                tracing::debug!(node, %why, "a write could not be relayed yet");
                Undone::NotDone
            }
            error => Undone::Failed(error.into_failure(node)),
        }
    }
}
