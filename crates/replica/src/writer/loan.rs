//! Lends the head to the thread that defragments it. The allocator packs blocks best if one thread allocates them all.

use std::time::Duration;

use samyama_graph::View;
use tokio::sync::oneshot;

use super::run::Writer;
use crate::host::with_timeout;

/// A step takes about a millisecond. If its thread stalls, the writer continues and discards the result.
const LOAN_TIMEOUT: Duration = Duration::from_millis(50);

/// The head of a writer that is waiting for it.
pub(crate) struct HeadLoan {
    view: View,
    reply: oneshot::Sender<View>,
}

impl HeadLoan {
    /// Replaces the head with a graph of the same content, if `step` returns one. Returns the head.
    pub(crate) fn replace(self, step: impl FnOnce(&View) -> Option<View>) -> View {
        let Some(view) = step(&self.view) else { return self.view };
        if self.reply.send(view.clone()).is_ok() { view } else { self.view }
    }
}

impl Writer {
    /// Serves a pending request for the head. A closed writer drops the request.
    pub(super) async fn lend_head(&mut self) {
        let Some(borrower) = self.borrower.take() else { return };
        self.core.install_ready_indexes();
        let Some(open) = &mut self.core.open else { return };
        let (reply, returned) = oneshot::channel();
        drop(borrower.send(HeadLoan { view: open.head.draft().view(), reply }));
        if let Some(Ok(view)) = with_timeout(&*self.host, LOAN_TIMEOUT, returned).await {
            open.head.rearrange(&view);
        }
    }
}
