//! A path pattern as a finite automaton. Its states are computed as needed, so a quantifier such as `{1,1000000}` costs nothing.

use samyama_graph::{NodeId, RelationshipId, Value};
use smallvec::SmallVec;

use crate::expression::{Context, Expression};
use crate::operators::walk::Walk;
use crate::{ExecError, Read};

/// See [`crate::plan::SegmentStep`].
pub(crate) struct Transition {
    pub(crate) slots: [usize; 3],
    /// Forwards and backwards.
    pub(crate) walks: [Walk; 2],
    pub(crate) predicate: Option<Expression>,
}

/// See [`crate::plan::PathSegment`].
pub(crate) struct Segment {
    pub(crate) steps: Vec<Transition>,
    pub(crate) min: u64,
    pub(crate) max: Option<u64>,
    pub(crate) relationships: usize,
    pub(crate) is_list: bool,
    pub(crate) inner: Vec<usize>,
    pub(crate) groups: Vec<usize>,
    pub(crate) predicate: Option<Expression>,
    pub(crate) end: usize,
    pub(crate) end_predicate: Option<Expression>,
}

pub(crate) struct Automaton {
    pub(super) segments: Vec<Segment>,
    /// None if the pattern matches nothing.
    pub(super) length_max: Option<u64>,
    reversed: bool,
}

/// A segment and the number of relationships matched in it. Without an upper bound, the last required
/// repetition represents all later ones. The state after the last segment is accepting.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct AutomatonState {
    pub(super) segment: usize,
    pub(super) offset: u64,
}

/// A relationship between two nodes or, without one, the end of a segment.
pub(super) type PathMove = (NodeId, Option<RelationshipId>, NodeId);

impl Transition {
    fn write(
        &self,
        start: NodeId,
        id: RelationshipId,
        end: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) {
        context.depend_on(|| Read::Node(start));
        context.depend_on(|| Read::Relationship(id));
        context.depend_on(|| Read::Node(end));
        let [a, b, c] = self.slots;
        (row[a], row[b], row[c]) = (Value::Node(start), Value::Relationship(id), Value::Node(end));
    }

    pub(super) fn allows(
        &self,
        start: NodeId,
        id: RelationshipId,
        end: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<bool, ExecError> {
        let Some(predicate) = &self.predicate else { return Ok(true) };
        self.write(start, id, end, row, context);
        predicate.holds(row, context)
    }
}

impl Segment {
    fn width(&self) -> u64 {
        self.steps.len() as u64
    }

    fn last_offset(&self) -> u64 {
        self.max.unwrap_or(self.min.max(1)).saturating_mul(self.width())
    }

    /// Returns the step that leads from an offset to the next one.
    pub(super) fn step_at(&self, offset: u64) -> &Transition {
        &self.steps[(offset % self.width()) as usize]
    }

    pub(super) fn offset_after(&self, offset: u64) -> Option<u64> {
        if offset < self.last_offset() {
            Some(offset + 1)
        } else {
            self.max.is_none().then(|| offset - self.width() + 1)
        }
    }

    pub(super) fn offsets_before(&self, offset: u64) -> SmallVec<u64, 2> {
        match offset {
            0 => SmallVec::new(),
            _ if self.offset_after(self.last_offset()) == Some(offset) => {
                SmallVec::from([offset - 1, self.last_offset()])
            }
            _ => SmallVec::from([offset - 1]),
        }
    }

    pub(super) fn may_end_after(&self, offset: u64) -> bool {
        offset.is_multiple_of(self.width()) && offset / self.width() >= self.min
    }

    /// Yields the offsets at which the segment may end.
    pub(super) fn final_offsets(&self) -> impl Iterator<Item = u64> {
        (self.min.saturating_mul(self.width())..=self.last_offset()).step_by(self.steps.len())
    }

    pub(super) fn may_end_at(
        &self,
        node: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<bool, ExecError> {
        let Some(predicate) = &self.end_predicate else { return Ok(true) };
        context.record_read(|| Read::Node(node));
        row[self.end] = Value::Node(node);
        predicate.holds(row, context)
    }
}

impl Automaton {
    pub(crate) fn new(mut segments: Vec<Segment>, reversed: bool) -> Self {
        let length_max = segments.iter().try_fold(0_u64, |sum, segment| {
            let max = segment.max.unwrap_or(u64::MAX);
            (segment.min <= max).then(|| sum.saturating_add(max.saturating_mul(segment.width())))
        });
        // If only one segment varies, the length of the whole path bounds it, and no states have to count its repetitions.
        let mut varying = segments.iter_mut().filter(|segment| segment.max != Some(segment.min));
        if let (Some(single), None) = (varying.next(), varying.next()) {
            single.max = None;
        }
        Self { segments, length_max, reversed }
    }

    /// Writes the variables of a path. Returns false if a repetition fails the predicate of its segment.
    pub(super) fn bind(
        &self,
        mut moves: impl Iterator<Item = PathMove>,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<bool, ExecError> {
        let list = |mut items: Vec<Value>| {
            if self.reversed {
                items.reverse();
            }
            Value::from(items)
        };
        for segment in &self.segments {
            let (mut relationships, mut groups) = (Vec::new(), vec![Vec::new(); segment.groups.len()]);
            for (start, relationship, end) in moves.by_ref() {
                let Some(id) = relationship else {
                    row[segment.end] = Value::Node(end);
                    break;
                };
                segment.step_at(relationships.len() as u64).write(start, id, end, row, context);
                relationships.push(Value::Relationship(id));
                if relationships.len().is_multiple_of(segment.steps.len()) {
                    if !super::holds(&segment.predicate, row, context)? {
                        return Ok(false);
                    }
                    groups
                        .iter_mut()
                        .zip(&segment.inner)
                        .for_each(|(group, slot)| group.push(row[*slot].clone()));
                }
            }
            row[segment.relationships] =
                if segment.is_list { list(relationships) } else { relationships.pop().unwrap_or_default() };
            segment.groups.iter().zip(groups).for_each(|(slot, group)| row[*slot] = list(group));
        }
        Ok(true)
    }
}
