//! Derives an index from its source and checks a constraint on it, from scratch or from an earlier result.

use std::sync::Arc;

use crate::graph::vector::VectorIndex;
use crate::index::Index;
use crate::index::source::{IndexSource, Report};
use crate::{ApplyError, ConstraintDefinition, ConstraintKind, Graph, IndexDefinition};

/// An index, a constraint, or a constraint with its index.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct BuildTarget {
    pub(super) index: Option<IndexDefinition>,
    pub(super) constraint: Option<ConstraintDefinition>,
}

/// A version of the source that satisfies the constraint, and its index.
#[derive(Clone)]
pub(super) struct BuiltContent {
    pub(super) source: IndexSource,
    pub(super) index: Option<Index>,
    pub(super) vectors: Option<VectorIndex>,
}

impl BuildTarget {
    pub(super) fn new(index: Option<&IndexDefinition>, constraint: Option<&ConstraintDefinition>) -> Self {
        Self { index: index.cloned(), constraint: constraint.cloned() }
    }

    pub(super) fn source_in(&self, graph: &Graph) -> IndexSource {
        match (&self.index, &self.constraint) {
            (Some(index), _) => graph.source_of(index.entities(), &index.keys),
            (None, Some(constraint)) => graph.source_of([constraint.entity], &constraint.keys),
            (None, None) => graph.source_of([], &[]),
        }
    }

    /// Returns the content for a graph, which is incomplete if `report` stops the work. `earlier` may be from any version.
    pub(super) fn build(
        &self,
        graph: &Graph,
        earlier: Option<&BuiltContent>,
        report: Report<'_>,
    ) -> Result<BuiltContent, ApplyError> {
        let source = self.source_in(graph);
        match earlier {
            Some(earlier) => self.update(earlier, source, &|| report(1.0)),
            None => self.fill(source, report),
        }
    }

    fn fill(&self, source: IndexSource, report: Report<'_>) -> Result<BuiltContent, ApplyError> {
        self.check_constraint(&source, source.scan(&|_| report(0.0)))?;
        let mut index = self.index.clone().map(Index::new);
        self.check_unique(index.as_mut().and_then(|index| index.fill(&source, report)))?;
        let vectors = self.index.as_ref().and_then(|index| VectorIndex::collect(index, &source, report));
        Ok(BuiltContent { source, index, vectors })
    }

    fn update(
        &self,
        earlier: &BuiltContent,
        source: IndexSource,
        proceed: &dyn Fn() -> bool,
    ) -> Result<BuiltContent, ApplyError> {
        let changed = &earlier.source.changed_in(&source);
        let ids = || changed.iter().copied().take_while(|_| proceed());
        let BuiltContent { source: old, mut index, mut vectors } = earlier.clone();
        self.check_constraint(&source, ids().filter(|id| source.contains(*id)))?;
        match (&mut vectors, &mut index) {
            (Some(vectors), _) => vectors.update(&source, ids()),
            (None, Some(index)) => self.check_unique(index.update([&old, &source], changed, proceed))?,
            (None, None) => {}
        }
        Ok(BuiltContent { source, index, vectors })
    }

    fn check_constraint(
        &self,
        source: &IndexSource,
        ids: impl Iterator<Item = u64>,
    ) -> Result<(), ApplyError> {
        let rule = self.constraint.as_ref().filter(|constraint| constraint.kind != ConstraintKind::Unique);
        rule.map_or(Ok(()), |rule| rule.check(source, ids))
    }

    fn check_unique(&self, duplicate: Option<(u64, u64)>) -> Result<(), ApplyError> {
        match (duplicate, self.index.as_ref().and_then(|index| index.owner.as_ref())) {
            (Some((rejected, existing)), Some(owner)) => {
                Err(ApplyError::UniquenessViolated { constraint: Arc::clone(owner), existing, rejected })
            }
            _ => Ok(()),
        }
    }
}
