//! Gets the view for a time travel read or a read that waits for changes.

use std::sync::Arc;
use std::time::Instant;

use futures_util::FutureExt;
use samyama_api::Failure;
use samyama_base::panics;
use samyama_exec::{ExecError, WaitLimits};
use samyama_graph::View;
use samyama_replica::engine::contained::panic_error;
use samyama_replica::history::Io;
use samyama_replica::state::{Published, ReadPosition};

use super::ClientSession;
use super::pull::with_deadline;
use crate::admit::options::TransactionSettings;
use crate::database::historical_graphs::HistoricalGraph;
use crate::failures::from_exec_error;
use crate::history::request::{HistoryRequest, PointInTime};
use crate::history::time_travel;

impl ClientSession {
    pub(super) async fn requested_view(
        &self,
        settings: &TransactionSettings,
        request: &HistoryRequest,
    ) -> Result<(Arc<Published>, ReadPosition), Failure> {
        let failed = |error| from_exec_error(&error, settings.client_timeout);
        let known_index = || settings.known_read_index(Instant::now());
        match request {
            HistoryRequest::ChangesAfter(cursor, time) => {
                let changed = settings.database.replica.wait_for_transaction(cursor.next_number(), *time);
                with_deadline(settings.deadline, changed.map(Ok)).await.map_err(failed)?;
                self.current_view(settings, known_index()).await
            }
            HistoryRequest::AsOf(point_in_time, cached) => {
                // Time travel results are the same at every consistency level, so a possibly lagging member
                // asks the leader.
                let known_index =
                    known_index().filter(|_| time_travel::is_applied(&settings.database, *point_in_time));
                let (current, position) = self.current_view(settings, known_index).await?;
                let graph = self
                    .historical_graph(settings, *point_in_time, current.view.clone())
                    .await
                    .map_err(failed)?;
                let view = cached.get_or_init(|| graph).view.clone();
                Ok((Arc::new(Published { view, ..*current }), position))
            }
        }
    }

    async fn historical_graph(
        &self,
        settings: &TransactionSettings,
        point_in_time: PointInTime,
        current: View,
    ) -> Result<Arc<HistoricalGraph>, ExecError> {
        let (database, resources) = (&settings.database, Arc::clone(&settings.database.resources));
        let session = Arc::clone(&database.session);
        let number = time_travel::resolve_transaction(&session, point_in_time, &current, Io::Forbidden);
        if let Some(found) = number
            .ok()
            .and_then(|number| database.historical_graphs.find(database.replica.generation(), number))
        {
            return Ok(found);
        }
        let threads = &self.client.node_context.shares.read_threads;
        let slot = with_deadline(settings.deadline, threads.acquire(&database.tenant).map(Ok)).await?;
        let limits = WaitLimits { may_wait: true, until: settings.deadline, cancel: self.new_cancel_flag() };
        let build = move || {
            let _slot = slot;
            resources.scheduler.iter().for_each(|scheduler| scheduler.begin_run());
            // Unwind-safe because only a draft is modified.
            let built = panics::contained(|| {
                let number =
                    time_travel::resolve_transaction(&session, point_in_time, &current, Io::Allowed)?;
                time_travel::graph_at(&session, number, &current, &limits)
            });
            resources.scheduler.iter().for_each(|scheduler| scheduler.end_run());
            built.unwrap_or_else(|id| Err(panic_error(id)))
        };
        tokio::task::spawn_blocking(build).await.unwrap_or_else(|_| Err(ExecError::cancelled()))
    }
}
