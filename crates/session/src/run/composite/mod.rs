//! Runs statements on composite databases. Each USE subquery runs as an ordinary statement on its
//! constituent: with the user's privileges and limits, and on the leader if it writes. The rest of the query
//! runs locally, without a graph, on the returned rows.

mod copies;
mod graphs;
pub(super) mod location;
pub mod relay;
mod subtransaction;
mod transaction;

use std::sync::Arc;

use samyama_api::{ConnectionInfo, Failure, TransactionOptions};
use samyama_base::clock::now_ns;
use samyama_bolt::Version;
use samyama_config::ReadLevel;
use samyama_exec::{PlanKind, Resources};
use samyama_replica::engine::Statement;

use self::transaction::SubtxClient;
use super::statement::{Pending, ResultState};
use super::transaction::Mode;
use super::{ClientSession, result};
use crate::admit::databases::{closed, is_closed};
use crate::admit::options::TransactionSettings;
use crate::failures::{from_exec_error, invalid};
use crate::node::resources::SessionClient;

pub use self::copies::copy_row;
pub use self::transaction::CompositeTransaction;

/// Returns the connection info to present to other members, so that they send lossless values regardless of
/// the client's protocol version.
fn lossless_connection_info(info: &ConnectionInfo) -> Arc<ConnectionInfo> {
    Arc::new(ConnectionInfo {
        version: (Version::NEWEST.major, Version::NEWEST.minor),
        utc_datetimes: true,
        ..info.clone()
    })
}

impl ClientSession {
    /// Begins a transaction on a composite database. Its subtransactions are opened when they are needed.
    pub(super) fn begin_on_composite(
        &self,
        settings: &TransactionSettings,
        options: &TransactionOptions,
    ) -> Arc<CompositeTransaction> {
        let client = SubtxClient {
            node_context: Arc::clone(&self.client.node_context),
            caller: SessionClient {
                forwarder: Arc::clone(&self.forwarder),
                info: lossless_connection_info(&self.client.info),
                principal: self.client.identity.principal().clone(),
            },
            memory: Arc::clone(&settings.database.memory),
        };
        let parent_session = Some(self.client.registration.transaction_handle().client_session());
        let options = TransactionOptions { parent_session, ..options.clone() };
        CompositeTransaction::new(&settings.database.name, client, options, settings.deadline)
    }

    /// Starts a composite statement. A read streams its rows. A write first runs to completion and, outside
    /// an explicit transaction, commits.
    pub(super) async fn start_on_composite(&mut self, pending: Box<Pending>) -> Result<ResultState, Failure> {
        let settings = Arc::clone(&pending.admitted.settings);
        let is_write = pending.admitted.prepared.plan.kind() != PlanKind::Read;
        let (transaction, started_ns) = match &self.open {
            Some(open) => match &open.mode {
                Mode::Composite(transaction) => (Arc::clone(transaction), open.started_ns),
                _ => return Err(invalid("There is no open transaction.")),
            },
            None => {
                let mut options = pending.options.clone().unwrap_or_default();
                options.read_only |= !is_write;
                (self.begin_on_composite(&settings, &options), now_ns())
            }
        };
        let is_auto_commit = self.open.is_none();
        if is_write || settings.level == ReadLevel::Linearizable {
            // The list of graphs is in `system`, and may have been changed through another member.
            Box::pin(self.client.catch_up_with_system(None)).await?;
        }
        if is_closed(&self.client.node_context, &settings.database) {
            return Err(closed(&settings.database.name));
        }
        let mut resources = Resources::clone(&settings.database.resources);
        resources.constituents = Some(Arc::<CompositeTransaction>::clone(&transaction));
        let statement = Statement { resources: Arc::new(resources), ..self.statement(&pending, started_ns) };
        let bytes_max = statement.memory_bytes_max;
        let published = settings.database.published();
        let running = async {
            if is_write {
                // An open result may query a graph later and must not see this statement's writes.
                for result in self.results.values_mut() {
                    if let ResultState::Running(earlier) = result {
                        earlier.rows.gather(bytes_max).await?;
                    }
                }
            }
            let view = published.view.clone();
            let mut rows =
                result::read(&self.client.node_context, &settings.database, Arc::new(statement), view)
                    .await?;
            if is_write {
                rows.gather(bytes_max).await?;
            }
            Ok(rows)
        };
        let rows = self.client.interrupt.guard(Box::pin(running)).await?;
        let rows = rows.map_err(|error| from_exec_error(&error, settings.client_timeout))?;
        let mut running = pending.into_running(rows, published.position());
        if is_write {
            running.read = false;
            running.counters = transaction.take_counters();
        }
        if is_write && is_auto_commit {
            running.security.check_current().map_err(|error| from_exec_error(&error, false))?;
            // Not interruptible, because the client must learn the outcome of its write.
            running.bookmark = transaction.commit().await?;
        } else if is_auto_commit {
            running.composite = Some(transaction);
        }
        Ok(ResultState::Running(running))
    }
}
