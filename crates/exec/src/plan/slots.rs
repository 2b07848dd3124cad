//! Finds the slots that operators and expressions use. The column runtime keeps only columns that are used later.

use std::ops::{BitAnd, BitOr, BitOrAssign, Sub};

use super::{Expression, Operator, PathSegment};

/// A set of slots below [`SlotSet::SLOTS_MAX`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SlotSet(u128);

impl SlotSet {
    pub(crate) const SLOTS_MAX: usize = 128;
    pub(crate) const NONE: SlotSet = SlotSet(0);
    pub(crate) const ALL: SlotSet = SlotSet(u128::MAX);

    pub(crate) fn new<'s>(slots: impl IntoIterator<Item = &'s u32>) -> Self {
        SlotSet(slots.into_iter().fold(0, |set, slot| set | 1 << slot))
    }

    #[inline]
    pub(crate) fn has(self, slot: u32) -> bool {
        self.0 >> slot & 1 == 1
    }

    pub(crate) fn iter(self) -> impl Iterator<Item = u32> {
        (0..u128::BITS - self.0.leading_zeros()).filter(move |slot| self.has(*slot))
    }
}

impl BitOr for SlotSet {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        SlotSet(self.0 | other.0)
    }
}

impl BitOrAssign for SlotSet {
    fn bitor_assign(&mut self, other: Self) {
        self.0 |= other.0;
    }
}

impl BitAnd for SlotSet {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        SlotSet(self.0 & other.0)
    }
}

impl Sub for SlotSet {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        SlotSet(self.0 & !other.0)
    }
}

impl Expression {
    /// Returns all slots that the expression may read, including in its subplans.
    pub(crate) fn slots_used(&self) -> SlotSet {
        let mut used = match self {
            Expression::Slot { slot } | Expression::Once { slot, .. } => SlotSet::new([slot]),
            Expression::PathBuild { slots } => SlotSet::new(slots),
            Expression::Subplan { input, slot, .. } => {
                input.subtree_slots(Operator::slots_used) | SlotSet::new(slot)
            }
            _ => SlotSet::NONE,
        };
        self.for_each_child(&mut |child| used |= child.slots_used());
        used
    }
}

impl Operator {
    /// Returns the slots that this read-only operator may write, excluding its children.
    pub(crate) fn slots_written(&self) -> SlotSet {
        use Operator as O;
        match self {
            O::AllNodesScan(o) => SlotSet::new([&o.slot]),
            O::NodeByLabelScan(o) => SlotSet::new([&o.slot]),
            O::NodeByIdSeek(o) => SlotSet::new([&o.slot]),
            O::NodeIndexSeek(o) => SlotSet::new([&o.slot]),
            O::DynamicLabelNodeLookup(o) => SlotSet::new([&o.slot]),
            O::StatefulShortestPath(o) => SlotSet::new(o.segments.iter().flat_map(PathSegment::slots)),
            O::CountStore(o) => SlotSet::new([&o.slot]),
            O::SelectPaths(o) => SlotSet::new([&o.slot]),
            O::Unwind(o) => SlotSet::new([&o.slot]),
            O::LoadCsv(o) => SlotSet::new(o.position_slots.iter().chain([&o.slot])),
            O::RelationshipIndexSeek(o) => SlotSet::new(&[o.relationship, o.start, o.end]),
            O::RelationshipScan(o) => SlotSet::new(&[o.relationship, o.start, o.end]),
            O::BoundRelationships(o) => SlotSet::new(&[o.start, o.end]),
            O::Expand(o) => SlotSet::new(&[o.relationship, o.to]),
            O::VarLengthExpand(o) => SlotSet::new(&[o.relationships, o.to]),
            O::ShortestPath(o) => SlotSet::new([&o.relationships]),
            O::Repeat(o) => SlotSet::new(&[o.to, o.inner_start, o.relationships]) | SlotSet::new(&o.groups),
            O::Projection(o) => SlotSet::new(&o.slots),
            O::Aggregation(o) => SlotSet::new(o.aggregates.iter().map(|a| &a.slot).chain(&o.key_slots)),
            O::Union(o) => SlotSet::new(&o.slots),
            O::OptionalApply(o) => SlotSet::new(&o.slots),
            O::CartesianProduct(o) => SlotSet::new(&o.right_slots),
            O::HashJoin(o) => SlotSet::new(&o.right_slots),
            O::ProcedureCall(o) => SlotSet::new(&o.yield_slots),
            O::RunOnGraph(o) => SlotSet::new(&o.slots),
            // These operators only pass rows on.
            O::Argument(_)
            | O::Filter(_)
            | O::Distinct(_)
            | O::Sort(_)
            | O::Skip(_)
            | O::Limit(_)
            | O::Apply(_)
            | O::SemiApply(_)
            | O::Eager(_)
            | O::ProduceResults(_) => SlotSet::NONE,
            // These operators occur only in plans that write.
            O::Create(_)
            | O::Merge(_)
            | O::Set(_)
            | O::Delete(_)
            | O::Foreach(_)
            | O::CreateIndex(_)
            | O::DropIndex(_)
            | O::CreateConstraint(_)
            | O::DropConstraint(_) => SlotSet::NONE,
        }
    }

    /// Returns all slots that this operator may read or write, excluding its children.
    pub(crate) fn slots_used(&self) -> SlotSet {
        use Operator as O;
        let mut used = match self {
            O::Expand(o) => SlotSet::new(o.exclude.iter().chain([&o.from])),
            O::VarLengthExpand(o) => SlotSet::new(o.exclude.iter().chain([&o.from])),
            O::BoundRelationships(o) => SlotSet::new(o.exclude.iter().chain([&o.relationship])),
            O::ShortestPath(o) => SlotSet::new(&[o.from, o.to]),
            O::Repeat(o) => {
                SlotSet::new(o.inner.iter().chain(&o.inner_relationships).chain(&[o.from, o.inner_end]))
            }
            O::StatefulShortestPath(o) => SlotSet::new([&o.from]),
            O::Distinct(o) => SlotSet::new(&o.slots),
            O::Union(o) => SlotSet::new(o.mappings.iter().flatten()),
            _ => SlotSet::NONE,
        };
        self.for_each_expression(&mut |expression| used |= expression.slots_used());
        used | self.slots_written()
    }

    /// Returns the union of `slots` over this subtree.
    pub(crate) fn subtree_slots(&self, slots: fn(&Operator) -> SlotSet) -> SlotSet {
        self.children().into_iter().fold(slots(self), |set, child| set | child.subtree_slots(slots))
    }

    /// Like `subtree_slots`, but excludes the input subtree.
    pub(crate) fn slots_above_input(&self, slots: fn(&Operator) -> SlotSet) -> SlotSet {
        self.children().into_iter().skip(1).fold(slots(self), |set, child| set | child.subtree_slots(slots))
    }
}
