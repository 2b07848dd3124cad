//! Follow-up work for administration commands: announcing the change and WAIT.

use std::sync::Arc;
use std::time::Duration;

use samyama_api::{Failure, gql};
use samyama_exec::Notification;
use samyama_raft::MemberId;
use tokio::sync::OwnedMutexGuard;

use super::ClientSession;
use super::statement::ResultState;
use crate::admit::Admitted;
use crate::failures::from_exec_error;
use crate::node::databases::waiting::WaitTarget;

/// After this time a command runs without the command lock, whose holder may be waiting for an open transaction.
const COMMAND_LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// State captured before a command runs.
pub(super) struct StartedCommand {
    wait_for: Option<WaitTarget>,
    changes_databases: bool,
    lock: Option<OwnedMutexGuard<()>>,
}

impl ClientSession {
    pub(super) async fn begin_command(&self, admitted: &Admitted) -> Result<Box<StartedCommand>, Failure> {
        let node_context = &self.client.node_context;
        let mut lock = None;
        if self.open.is_none() {
            let locking = tokio::time::timeout(
                COMMAND_LOCK_TIMEOUT,
                Arc::clone(&node_context.command_lock).lock_owned(),
            );
            lock = self.client.interrupt.guard(locking).await?.ok();
        }
        let wait_for = self.client.wait_target(admitted).map_err(|error| from_exec_error(&error, false))?;
        let changes_databases =
            admitted.prepared.plan.administration().is_some_and(|command| command.database.is_some());
        Ok(Box::new(StartedCommand { wait_for, changes_databases, lock }))
    }

    /// The member that ran a command announces it. In a transaction, the announcement and WAIT follow its
    /// commit.
    pub(super) async fn finish_command(
        &mut self,
        command: Box<StartedCommand>,
        state: &mut ResultState,
    ) -> Result<(), Failure> {
        let StartedCommand { wait_for, changes_databases, lock } = *command;
        drop(lock);
        self.open.iter_mut().for_each(|open| open.changes_databases |= changes_databases);
        let client = &self.client;
        if let ResultState::Running(running) = state {
            // A no-op command may be a retry of one that was never announced.
            if self.open.is_none() {
                running.warning = unconfirmed_warning(
                    &client.node_context.announce_catalog(running.index, changes_databases).await,
                );
            }
        } else {
            self.has_forwarded_command = self.open.is_none();
        }
        match (wait_for, &mut self.open) {
            (Some(wait_for), Some(open)) => open.wait_for.push(wait_for),
            // A forwarded statement has not run yet. The member that runs it waits.
            (Some(wait_for), None) if !matches!(state, ResultState::Forwarded(_)) => {
                client.wait_for_target(&wait_for).await?
            }
            _ => {}
        }
        Ok(())
    }

    /// Waits until a forwarded administration command is applied locally. Statements on other databases
    /// depend on it, but their bookmarks do not cover it. The change is committed, so the client gets its
    /// response even if this times out.
    pub(super) async fn await_forwarded_command(&mut self) {
        if std::mem::take(&mut self.has_forwarded_command) {
            Box::pin(
                self.client.node_context.system().catch_up(self.client.node_context.settings.read_timeout),
            )
            .await;
        }
    }
}

/// Returns a warning listing any members that may not have applied a change yet.
fn unconfirmed_warning(members: &[MemberId]) -> Option<Box<Notification>> {
    let ids = members.iter().map(ToString::to_string).reduce(|all, id| format!("{all}, {id}"))?;
    let description = format!(
        "Members that have not confirmed this change: {ids}. They will apply it when they reconnect. With \
         authentication, they reject all users after security.staleness_max_ms at the latest."
    );
    Some(Box::new(Notification {
        code: "Samyama.ClientNotification.Cluster.MembersNotReached".into(),
        title: "The change is committed, but may not be in effect on all members yet.".into(),
        description: description.into(),
        severity: "WARNING".into(),
        category: "TOPOLOGY".into(),
        gql_status: gql::WARNING.into(),
        offset: 0,
        line: 1,
        column: 1,
        unknown: None,
    }))
}
