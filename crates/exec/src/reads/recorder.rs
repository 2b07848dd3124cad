//! Records the reads of one execution. The isolation level chooses which of them are validated.

use std::sync::Arc;

use samyama_graph::{ReadScope, Rights};

use super::read::Read;
use super::set::{ReadSet, Reads};
use crate::limits::READS_BEFORE_PROMOTION;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IsolationLevel {
    #[default]
    Serializable,
    /// Validates only what writes require: the entities that change, the ends of new relationships, and the matches of MERGE.
    Snapshot,
}

impl IsolationLevel {
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "serializable" => Some(Self::Serializable),
            "snapshot" => Some(Self::Snapshot),
            _ => None,
        }
    }
}

pub(crate) struct ReadRecorder {
    validated: Reads,
    /// Only under snapshot isolation.
    unvalidated: Option<Box<Reads>>,
    /// Whether the current reads decide what a write does, and so are validated at every level.
    pub(crate) is_for_write: bool,
    /// The number of reads so far, including duplicates.
    pub(crate) count: usize,
    /// Whether predicates already cover all that the plan's operators read.
    pub(super) is_promoted: bool,
    charged_bytes: usize,
}

impl ReadRecorder {
    pub(crate) fn new(isolation: IsolationLevel, entries_max: usize) -> Self {
        Self {
            validated: Reads::new(entries_max),
            unvalidated: (isolation == IsolationLevel::Snapshot).then(|| Box::new(Reads::new(entries_max))),
            is_for_write: false,
            count: 0,
            is_promoted: false,
            charged_bytes: 0,
        }
    }

    pub(super) fn target(&mut self) -> &mut Reads {
        self.unvalidated.as_deref_mut().filter(|_| !self.is_for_write).unwrap_or(&mut self.validated)
    }

    #[inline]
    pub(crate) fn add(&mut self, read: &Read) {
        self.count += 1;
        if !self.is_promoted || matches!(read, Read::Content(_)) {
            self.target().add(read);
        }
    }

    /// Adds a read that is validated at every level.
    pub(crate) fn require(&mut self, read: &Read) {
        self.validated.add(read);
    }

    pub(crate) fn is_large(&self) -> bool {
        self.count > READS_BEFORE_PROMOTION.min(self.validated.entries_max)
    }

    /// Returns how much memory it has added since the last call.
    pub(crate) fn take_growth_bytes(&mut self) -> usize {
        let bytes =
            self.validated.memory_bytes() + self.unvalidated.as_deref().map_or(0, Reads::memory_bytes);
        let growth = bytes.saturating_sub(self.charged_bytes);
        self.charged_bytes += growth;
        growth
    }

    /// Returns the validated reads and the others.
    pub(crate) fn finish(mut self, rights: Option<&Arc<Rights>>) -> (ReadSet, ReadSet) {
        if let Some(rights) = rights.filter(|rights| rights.read_scope() != ReadScope::Everything) {
            if self.count > 0 {
                rights
                    .read_labels()
                    .for_each(|label| self.target().add(&Read::LabelChanges(Some(Arc::clone(label)))));
            }
            for reads in self.unvalidated.as_deref_mut().into_iter().chain([&mut self.validated]) {
                reads.rights = Some(Arc::clone(rights));
            }
        }
        (ReadSet(Some(Arc::new(self.validated))), ReadSet(self.unvalidated.map(Arc::from)))
    }
}
