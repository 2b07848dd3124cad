//! The graph while a batch of entries is applied.

use samyama_graph::{Draft, View};

/// A view that was published or prepared, or a draft on top of one.
pub(super) enum ApplyWork {
    View(View),
    Draft(Box<Draft>),
}

impl ApplyWork {
    pub(super) fn transaction_number(&self) -> u64 {
        match self {
            ApplyWork::View(view) => view.transaction_number(),
            ApplyWork::Draft(draft) => draft.transaction_number(),
        }
    }

    pub(super) fn fingerprint(&self) -> u128 {
        match self {
            ApplyWork::View(view) => view.fingerprint(),
            ApplyWork::Draft(draft) => draft.fingerprint(),
        }
    }

    /// Returns the draft, first creating one from the view if needed.
    pub(super) fn draft(&mut self) -> &mut Draft {
        if let ApplyWork::View(view) = self {
            *self = ApplyWork::Draft(Box::new(Draft::new(view)));
        }
        match self {
            ApplyWork::Draft(draft) => draft,
            ApplyWork::View(_) => unreachable!("a view has just been replaced by a draft"),
        }
    }

    /// Returns an independent draft of the same graph.
    pub(super) fn copy(&self) -> Draft {
        match self {
            ApplyWork::View(view) => Draft::new(view),
            ApplyWork::Draft(draft) => (**draft).clone(),
        }
    }

    pub(super) fn replace(&mut self, view: View) {
        *self = ApplyWork::View(view);
    }

    pub(super) fn freeze(self) -> View {
        match self {
            ApplyWork::View(view) => view,
            ApplyWork::Draft(draft) => draft.freeze(),
        }
    }
}
