//! Measures how much a replica has grown during a catch-up.

#[derive(Clone, Copy)]
pub(super) struct UsageSample {
    /// The estimated size of the graph and its indexes.
    pub content_bytes: u64,
    /// What the replica has allocated so far, including copies of pages that were freed since.
    pub allocated_bytes: u64,
    /// The usage of the whole node.
    pub node_bytes: u64,
}

impl UsageSample {
    /// Content of the same size can take more memory, for example if unique strings replace shared ones.
    pub(super) fn growth_since(self, before: Self) -> u64 {
        let allocated = self.allocated_bytes.saturating_sub(before.allocated_bytes);
        let measured = allocated.min(self.node_bytes.saturating_sub(before.node_bytes));
        measured.max(self.content_bytes.saturating_sub(before.content_bytes))
    }
}
