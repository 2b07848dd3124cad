//! The purposes for which memory is reserved.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Consumer {
    /// A running statement, its thread, and the entry that commits it.
    #[default]
    Query,
    Compilation,
    /// Messages that have not been processed.
    Request,
    /// Rows that a client has not read.
    UnsentRows,
    /// Rows that are being encoded, or are complete.
    Result,
    /// Index entries that a build has yet to allocate.
    IndexBuild,
    /// The same for an HNSW graph.
    VectorBuild,
    /// Records that are being written to the history or read from it.
    History,
    /// What a session keeps between requests, such as parameters and uncommitted changes.
    Transaction,
    Projection,
    /// Graphs reconstructed for a query of the past.
    TimeTravel,
}

/// When a consumer allocates the memory that it reserves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Allocation {
    /// The pool has measured it already, so it only counts towards a tenant's share.
    Before,
    /// A measurement may include any part of it.
    WhileHeld,
    /// Like `WhileHeld`, but it stays in use after its release.
    Permanently,
    /// None of it is in use, so it adds to every measurement.
    AfterRelease,
}

impl Consumer {
    pub fn allocation(self) -> Allocation {
        match self {
            Self::Transaction | Self::Projection | Self::TimeTravel => Allocation::Before,
            Self::IndexBuild => Allocation::Permanently,
            Self::VectorBuild => Allocation::AfterRelease,
            _ => Allocation::WhileHeld,
        }
    }

    /// Returns its name in metrics and procedures.
    pub fn name(self) -> &'static str {
        match self {
            Self::Query => "queries",
            Self::Compilation => "compilations",
            Self::Request => "requests",
            Self::UnsentRows | Self::Result => "results",
            Self::IndexBuild | Self::VectorBuild => "index builds",
            Self::History => "history",
            Self::Transaction => "transactions",
            Self::Projection => "projections",
            Self::TimeTravel => "time travel",
        }
    }
}
