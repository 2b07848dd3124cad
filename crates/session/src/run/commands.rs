//! What follows a command that changes users, privileges or databases: the audit log, its announcement, and WAIT.

use samyama_api::Failure;

use super::ClientSession;
use super::statement::ResultState;
use crate::admit::{Admitted, Execution, changes_accounts};
use crate::node::databases::waiting::Awaited;
use crate::security::Event;

/// What has to be known from before a command ran.
pub(super) struct StartedCommand {
    admitted: Admitted,
    /// The version of the list of databases.
    list_before: u128,
    awaited: Option<Awaited>,
}

impl ClientSession {
    /// Returns None if the statement runs no such command.
    pub(super) fn begin_command(&self, admitted: &Admitted) -> Result<Option<Box<StartedCommand>>, Failure> {
        if !changes_accounts(&admitted.prepared.plan) || admitted.execution() == Execution::Explain {
            return Ok(None);
        }
        let (list_before, awaited) =
            (self.client.node_context.list_version(), self.client.awaited_database(admitted)?);
        Ok(Some(Box::new(StartedCommand { admitted: admitted.clone(), list_before, awaited })))
    }

    /// The member that has run a command audits it and announces it. In a transaction, the announcement and WAIT follow its commit.
    pub(super) async fn finish_command(
        &mut self,
        command: Box<StartedCommand>,
        state: &ResultState,
    ) -> Result<(), Failure> {
        let StartedCommand { admitted, list_before, awaited } = *command;
        let client = &self.client;
        if let ResultState::Running(running) = state {
            if running.counters.system_updates > 0 {
                let user = admitted.security.user.as_deref().unwrap_or(client.identity.principal().name());
                client.node_context.security.audit.note(
                    Event::AccountsChanged,
                    user,
                    client.info.peer,
                    &admitted.query,
                );
            }
            match &mut self.open {
                Some(open) => open.list_before = open.list_before.or(Some(list_before)),
                None => client.node_context.announce_list(Some(list_before)).await,
            }
        } else {
            self.has_forwarded_command = true;
        }
        match (awaited, &mut self.open) {
            (Some(awaited), Some(open)) => open.awaited.push(awaited),
            // A forwarded statement has not run yet. The member that runs it waits.
            (Some(awaited), None) if !matches!(state, ResultState::Forwarded(_)) => {
                client.wait_for_change(&awaited).await?
            }
            _ => {}
        }
        Ok(())
    }

    /// Waits until this node has applied a change of users, privileges or databases that another member has made for
    /// the client. Statements on other databases depend on it, and their bookmarks do not cover it. The change is
    /// committed, so the client gets its answer even if this node cannot catch up in time.
    pub(super) async fn follow_forwarded_command(&mut self) {
        if std::mem::take(&mut self.has_forwarded_command) {
            Box::pin(
                self.client.node_context.home().catch_up(self.client.node_context.settings.read_timeout),
            )
            .await;
        }
    }
}
