//! Gets the view for a time travel read or a read that waits for changes.

use std::sync::Arc;
use std::time::Instant;

use futures_util::FutureExt;
use samyama_api::Failure;
use samyama_base::panics;
use samyama_exec::{ExecError, WaitLimits};
use samyama_graph::View;
use samyama_replica::engine::contained::error_unchanged;
use samyama_replica::state::{Published, ReadPosition};

use super::{ClientSession, until};
use crate::admit::options::TransactionSettings;
use crate::database::past_graphs::PastGraph;
use crate::failures::of_execution;
use crate::history::past;
use crate::history::request::{HistoryRequest, Moment};

impl ClientSession {
    pub(super) async fn requested_view(
        &self,
        settings: &TransactionSettings,
        request: &HistoryRequest,
    ) -> Result<(Arc<Published>, ReadPosition), Failure> {
        let failed = |error| of_execution(&error, settings.client_timeout);
        let known = || settings.known_read_index(Instant::now());
        match request {
            HistoryRequest::ChangesAfter(cursor, time) => {
                let changed = settings.database.replica.wait_for_transaction(cursor.next_number(), *time);
                until(settings.deadline, changed.map(Ok)).await.map_err(failed)?;
                self.present_view(settings, known()).await
            }
            HistoryRequest::AsOf(moment, kept) => {
                // Time travel results are the same at every consistency level, so a possibly lagging member
                // asks the leader.
                let known = known().filter(|_| past::is_applied(&settings.database, *moment));
                let (present, position) = self.present_view(settings, known).await?;
                let graph = self.past_graph(settings, *moment, present.view.clone()).await.map_err(failed)?;
                let view = kept.get_or_init(|| graph).view.clone();
                Ok((Arc::new(Published { view, ..*present }), position))
            }
        }
    }

    async fn past_graph(
        &self,
        settings: &TransactionSettings,
        moment: Moment,
        present: View,
    ) -> Result<Arc<PastGraph>, ExecError> {
        let (database, resources) = (&settings.database, Arc::clone(&settings.database.resources));
        let session = Arc::clone(&database.session);
        let number = past::number_of(&session, moment, &present)?;
        if let Some(found) = database.past.find(number) {
            return Ok(found);
        }
        let threads = &self.client.node_context.shares.read_threads;
        let place = until(settings.deadline, threads.acquire(&database.tenant).map(Ok)).await?;
        let limits = WaitLimits { may_wait: true, until: settings.deadline, cancel: self.new_cancel_flag() };
        let build = move || {
            let _place = place;
            resources.scheduler.iter().for_each(|scheduler| scheduler.begin_run());
            // Unwind-safe because only a draft is modified.
            let built = panics::contained(|| past::graph_at(&session, number, &present, &limits));
            resources.scheduler.iter().for_each(|scheduler| scheduler.end_run());
            built.unwrap_or_else(|id| Err(error_unchanged(id)))
        };
        tokio::task::spawn_blocking(build).await.unwrap_or_else(|_| Err(ExecError::cancelled()))
    }
}
