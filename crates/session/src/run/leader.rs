//! Locates a database's leader: either the local writer or another member reached over Bolt.

use std::sync::Arc;

use samyama_api::{Failure, TransactionOptions, codes};
use samyama_raft::MemberId;
use samyama_replica::keys::ForwardKey;
use samyama_replica::limits::FORWARD_RETRY_DELAY;
use samyama_replica::state::ReplicaState;
use samyama_replica::submit::key_allocator::{ForwardMetadata, KeyAllocator};
use samyama_replica::submit::{self, AttemptError, Leader, Resolution};

use super::ClientSession;
use crate::admit::Admitted;
use crate::admit::databases::SessionDatabase;
use crate::database::Database;
use crate::failures;
use crate::forward::{ForwardConnection, ForwardError};
use crate::limits::REPLAN_WAIT;

/// The current destination for writes.
pub(super) enum WriteTarget {
    Local,
    Remote(MemberId),
}

/// Connects a session and one of its databases to the policy in `samyama_replica::submit`.
pub(super) struct LeaderLocator<'a> {
    pub session: &'a ClientSession,
    pub database: &'a SessionDatabase,
}

impl Leader for LeaderLocator<'_> {
    type Failure = Failure;

    fn replica(&self) -> &ReplicaState {
        &self.database.replica
    }

    fn keys(&self) -> &Arc<KeyAllocator> {
        &self.database.forward_keys
    }

    fn leader(&self) -> Option<MemberId> {
        self.database.raft.current_leader()
    }

    async fn leader_change(&self) {
        let mut leader = self.database.raft.leader();
        // The result is ignored because the caller rechecks the leader.
        drop(tokio::time::timeout(FORWARD_RETRY_DELAY, leader.changed()).await);
    }

    async fn resolve(&self, key: ForwardKey) -> Option<Resolution> {
        match self.session.write_target(self.database) {
            Ok(WriteTarget::Local) => submit::resolve_locally(&self.database.writer, key).await,
            Ok(WriteTarget::Remote(node)) => self.session.resolve_at(node, self.database, key).await,
            Err(_) => None,
        }
    }
}

impl ClientSession {
    /// Returns where a write runs. A local write is replanned to reflect earlier leaders' schema changes.
    pub(super) async fn route_write(
        &self,
        admitted: &mut Admitted,
    ) -> Result<WriteTarget, AttemptError<Failure>> {
        if let target @ WriteTarget::Remote(_) = self.write_target(&admitted.settings.database)? {
            return Ok(target);
        }
        let (replica, local_id) =
            (&admitted.settings.database.replica, self.client.node_context.settings.node);
        let has_caught_up =
            || replica.with_published(|now| now.leader.is_none_or(|leader| leader.node == local_id));
        if !has_caught_up() {
            let mut applied = replica.changed();
            // On timeout, defer to the writer.
            let waiting = tokio::time::timeout(REPLAN_WAIT, applied.wait_for(|_| has_caught_up()));
            drop(self.client.interrupt.guard(Box::pin(waiting)).await.map_err(AttemptError::Failed)?);
        }
        self.client.replan(admitted).await.map_err(AttemptError::Failed)?;
        Ok(WriteTarget::Local)
    }

    /// Returns where writes to a database go now. Fails with `NoEffect` if no leader is known.
    pub(super) fn write_target(&self, database: &Database) -> Result<WriteTarget, AttemptError<Failure>> {
        let local_id = self.client.node_context.settings.node;
        match database.raft.current_leader() {
            None => Err(AttemptError::NoEffect),
            Some(node) if node == local_id => Ok(WriteTarget::Local),
            // The forwarding member finds the leader itself, which prevents forwarding loops.
            Some(node) if self.client.info.forwarded_by.is_some() => {
                Err(AttemptError::Final(failures::not_a_leader(local_id, node)))
            }
            Some(node) => Ok(WriteTarget::Remote(node)),
        }
    }

    /// Opens a connection to the member that leads a database.
    pub(super) async fn open_forward(
        &self,
        node: MemberId,
        database: &SessionDatabase,
    ) -> Result<ForwardConnection, ForwardError> {
        self.client.registration.set_forwarded();
        let bookmark_prefix = Arc::clone(&database.bookmark_prefix);
        self.forwarder
            .open(
                node,
                self.client.identity.principal(),
                &self.client.info,
                bookmark_prefix,
                database.raft.leader(),
                &database.memory,
            )
            .await
    }

    /// Asks another member to resolve a key. Returns None if it is not the leader or does not respond.
    async fn resolve_at(
        &self,
        node: MemberId,
        database: &SessionDatabase,
        key: ForwardKey,
    ) -> Option<Resolution> {
        let mut forward = self.open_forward(node, database).await.ok()?;
        let forwarding = ForwardMetadata { key, is_retry: false, resolve_only: true };
        forward.begin(&TransactionOptions::default()).ok()?;
        match forward.commit(forwarding).await {
            Ok(index) => {
                self.forwarder.release(forward);
                Some(Resolution::Applied(index))
            }
            Err(ForwardError::Remote(failure)) if failure.code == codes::OUTDATED => {
                Some(Resolution::NotApplied)
            }
            Err(ForwardError::Remote(failure)) if failure.code == codes::KEY_OUTDATED => {
                Some(Resolution::Unknown)
            }
            Err(_) => None,
        }
    }

    /// Classifies the failure of a forwarded request.
    pub(super) fn attempt_error(&self, node: MemberId, error: ForwardError) -> AttemptError<Failure> {
        match error {
            ForwardError::Remote(failure) if failure.reports_commit() => AttemptError::Final(failure),
            ForwardError::Remote(failure) if failures::had_no_effect(&failure) => AttemptError::NoEffect,
            ForwardError::Remote(failure) if failure.code == codes::KEY_OUTDATED => AttemptError::StaleKey,
            ForwardError::Remote(failure) if failure.code != codes::COMMIT_FAILED => {
                AttemptError::Failed(failure)
            }
            ForwardError::Remote(_) | ForwardError::Lost(_) => {
                self.forwarder.evict_idle(node);
                AttemptError::Unknown
            }
            ForwardError::Invalid(failure) | ForwardError::NoMemory(failure) => AttemptError::Failed(failure),
            ForwardError::CommittedElsewhere => AttemptError::Final(failures::unknown()),
            ForwardError::ReplayMismatch => AttemptError::Final(failures::replay_mismatch()),
        }
    }

    /// Classifies a failure to connect to another member. Nothing was sent.
    pub(super) fn connect_error(node: MemberId, error: ForwardError) -> AttemptError<Failure> {
        match error {
            ForwardError::Lost(reason) => {
                tracing::debug!(node, %reason, "a write could not be forwarded yet");
                AttemptError::NoEffect
            }
            error => AttemptError::Failed(error.into_failure(node)),
        }
    }
}
