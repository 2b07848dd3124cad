//! Copies the allocations of a graph out of sparsely used memory, a few at a time (decision 0918).
//!
//! Versions share their allocations, so nothing is modified in place. Moving one also copies the path to it.

use std::collections::BTreeMap;
use std::sync::Arc;

use samyama_base::allocator::balance_bytes;
use triomphe::Arc as PageArc;

use super::heap_size::{Allocation, HeapSize, SeenPages};
use super::occupancy::Occupancy;
use crate::compare::identical;
use crate::{FloatList, KeyId, Value};

/// Visiting an allocation takes about as long as copying this much.
const VISIT_COST_BYTES: usize = 64;
const ITEM_COST_BYTES: usize = 8;
/// A step cannot end within a value. Beyond this much extra work, it leaves the rest of the value to a later pass.
const OVERRUN_BYTES_MAX: isize = 4 << 20;

pub(crate) trait Relocate: Clone {
    /// Returns an equal value, or None if nothing behind its pointers was moved.
    fn relocated(&self, _relocator: &mut Relocator) -> Option<Self> {
        None
    }
}

/// The object-safe form of [`Relocate`].
pub(crate) trait Field {
    /// Returns whether anything was moved.
    fn relocate(&mut self, relocator: &mut Relocator) -> bool;
}

impl<T: Relocate> Field for T {
    fn relocate(&mut self, relocator: &mut Relocator) -> bool {
        self.relocated(relocator).map(|moved| *self = moved).is_some()
    }
}

/// The copies of values with several owners, by their old addresses. All owners get the same copy. A hash table would
/// stall a step when it is resized.
pub(crate) type Forwarding = BTreeMap<usize, Value>;

pub(crate) enum Mode<'a> {
    Count(&'a mut Occupancy),
    Move(&'a Occupancy, &'a mut Forwarding),
}

/// The child to visit next at each level, innermost first. If the graph changes between two steps, a few allocations
/// may be skipped or visited twice.
pub(crate) type Cursor = Vec<usize>;

/// One step of a traversal.
pub(crate) struct Relocator<'a> {
    mode: Mode<'a>,
    resume_at: Cursor,
    stopped_at: Cursor,
    /// The step ends when the allocation balance of the thread reaches this.
    balance_max: isize,
    is_interruptible: bool,
    /// How often a traversal visits the current allocation.
    owners: usize,
    /// False within indexes. A shared key that moved there first would no longer be shared with its entity.
    pub(crate) may_forward: bool,
    /// The keys that have a vector index, and whether the current column has one of them.
    pub(crate) vector_keys: Vec<KeyId>,
    is_key_indexed: bool,
}

impl<'a> Relocator<'a> {
    pub(crate) fn new(mode: Mode<'a>, resume_at: Cursor, work_bytes: usize) -> Self {
        let work_bytes = work_bytes.saturating_add(resume_at.len() * VISIT_COST_BYTES);
        let balance_max = balance_bytes().saturating_add_unsigned(work_bytes);
        Self {
            mode,
            resume_at,
            stopped_at: Vec::new(),
            balance_max,
            is_interruptible: true,
            owners: 1,
            may_forward: true,
            vector_keys: Vec::new(),
            is_key_indexed: false,
        }
    }

    /// Returns false during a census.
    pub(crate) fn is_moving(&self) -> bool {
        matches!(self.mode, Mode::Move(..))
    }

    /// Returns where to resume, or None if the traversal is complete.
    pub(crate) fn finish(self) -> Option<Cursor> {
        Some(self.stopped_at).filter(|cursor| !cursor.is_empty())
    }

    /// Visits the children of a node until the step ends.
    pub(crate) fn each(&mut self, len: usize, visit: impl FnMut(&mut Self, usize)) {
        self.each_key(|first| first..len, visit);
    }

    /// Like [`Relocator::each`]. `keys_from` yields the keys of the children in ascending order, from a lower bound.
    pub(crate) fn each_key<I: Iterator<Item = usize>>(
        &mut self,
        keys_from: impl FnOnce(usize) -> I,
        mut visit: impl FnMut(&mut Self, usize),
    ) {
        if !self.is_interruptible {
            for at in keys_from(0) {
                if balance_bytes().saturating_sub(self.balance_max) < OVERRUN_BYTES_MAX {
                    visit(self, at);
                }
            }
            return;
        }
        let first = self.resume_at.pop().unwrap_or(0);
        for at in keys_from(first) {
            if at > first && balance_bytes() >= self.balance_max {
                return self.stopped_at.push(at);
            }
            visit(self, at);
            self.resume_at.clear();
            if !self.stopped_at.is_empty() {
                return self.stopped_at.push(at);
            }
        }
        self.resume_at.clear();
    }

    /// Returns whether anything in the fields was moved.
    pub(crate) fn fields(&mut self, fields: &mut [&mut dyn Field]) -> bool {
        let mut has_moved = false;
        self.each(fields.len(), |relocator, at| has_moved |= fields[at].relocate(relocator));
        has_moved
    }

    /// Returns a copy of the items if any was moved.
    pub(crate) fn items<T: Relocate>(&mut self, items: &[T]) -> Option<Vec<T>> {
        let mut moved = Vec::new();
        if std::mem::needs_drop::<T>() {
            self.charge(items.len() * ITEM_COST_BYTES);
            self.each(items.len(), |relocator, at| {
                moved.extend(items[at].relocated(relocator).map(|item| (at, item)))
            });
        }
        // Cloning earlier would make unshared values appear to be shared.
        let mut copy = (!moved.is_empty()).then(|| items.to_vec())?;
        moved.into_iter().for_each(|(at, item)| copy[at] = item);
        Some(copy)
    }

    /// Counts the work of a visit that finds nothing to move or count.
    pub(crate) fn skip(&mut self) {
        self.charge(VISIT_COST_BYTES);
    }

    /// Visits an allocation, and returns whether it should be moved.
    pub(crate) fn should_move(&mut self, allocation: Allocation) -> bool {
        self.charge(VISIT_COST_BYTES);
        match &mut self.mode {
            Mode::Count(occupancy) => {
                occupancy.add(allocation, self.owners);
                false
            }
            Mode::Move(occupancy, _) => occupancy.should_move(allocation, self.owners),
        }
    }

    /// Visits an allocation and its content. Returns the content for a new allocation, if one is needed.
    pub(crate) fn content<T>(
        &mut self,
        allocation: Allocation,
        moved: impl FnOnce(&mut Self) -> Option<T>,
        copy: impl FnOnce() -> T,
    ) -> Option<T> {
        let should_move = self.should_move(allocation);
        moved(self).or_else(|| should_move.then(copy))
    }

    /// Moves a value that entities and indexes may share. `moved` visits what it points to in turn.
    fn shared<T: ?Sized>(
        &mut self,
        old: &Arc<T>,
        wrap: fn(Arc<T>) -> Value,
        moved: impl FnOnce(&mut Self) -> Option<Arc<T>>,
        copy: fn(&T) -> Arc<T>,
    ) -> Option<Value> {
        let (allocation, owners) = (Allocation::of_std(old), Arc::strong_count(old));
        if let Mode::Move(_, forwarding) = &self.mode {
            // The address may have been reused since.
            let known = forwarding
                .get(&allocation.address)
                .filter(|new| identical(new, &wrap(Arc::clone(old))))
                .cloned();
            if known.is_some() || owners > 1 && !self.may_forward {
                self.charge(VISIT_COST_BYTES + known.heap_bytes(&mut SeenPages::default()) as usize);
                return known;
            }
        }
        let outer = (self.owners, self.is_interruptible);
        (self.owners, self.is_interruptible) = (self.owners.saturating_mul(owners), false);
        let new = self.content(allocation, moved, || copy(old)).map(wrap);
        (self.owners, self.is_interruptible) = outer;
        if let (Mode::Move(_, forwarding), Some(new), 2..) = (&mut self.mode, &new, owners) {
            forwarding.insert(allocation.address, new.clone());
        }
        new
    }

    /// Counts work that allocates nothing.
    fn charge(&mut self, cost_bytes: usize) {
        self.balance_max = self.balance_max.saturating_sub_unsigned(cost_bytes);
    }

    /// Visits the values of a property key.
    pub(crate) fn column<T: Relocate>(&mut self, key: KeyId, values: &T) -> Option<T> {
        self.is_key_indexed = self.vector_keys.contains(&key);
        values.relocated(self)
    }

    fn numbers<T: Copy>(&mut self, old: &Arc<[T]>, may_move: bool) -> Option<Arc<[T]>> {
        (self.should_move(Allocation::of_std(old)) && may_move).then(|| old[..].into())
    }
}

impl Relocate for u8 {}
impl Relocate for u64 {}
impl Relocate for i64 {}
impl Relocate for f64 {}
impl Relocate for crate::Adjacent {}
impl Relocate for crate::LabelId {}

impl<T: Relocate> Relocate for Option<T> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        self.as_ref()?.relocated(relocator).map(Some)
    }
}

impl<T: Relocate> Relocate for Vec<T> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let allocation = Allocation::new(self.as_ptr(), self.capacity() * size_of::<T>());
        // The items of a very long list would take too long for one step.
        if !allocation.is_movable() && !relocator.is_interruptible {
            return None;
        }
        relocator.content(allocation, |relocator| relocator.items(self), || self.clone())
    }
}

impl<T: Relocate> Relocate for imbl::Vector<T> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let mut copy = None;
        relocator.each(self.len(), |relocator, at| {
            if let Some(moved) = self[at].relocated(relocator) {
                copy.get_or_insert_with(|| self.clone()).set(at, moved);
            }
        });
        copy
    }
}

/// For allocations that only the versions of a graph share.
macro_rules! relocate_pointer {
    ($pointer:ident, $allocation_of:path) => {
        impl<T: Relocate> Relocate for $pointer<T> {
            fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
                let moved = |relocator: &mut Relocator| T::relocated(self, relocator);
                relocator.content($allocation_of(self), moved, || T::clone(self)).map(Self::new)
            }
        }

        impl<T: Relocate> Relocate for $pointer<[T]> {
            fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
                let moved = |relocator: &mut Relocator| relocator.items(self);
                relocator.content($allocation_of(self), moved, || self.to_vec()).map(Self::from)
            }
        }
    };
}

relocate_pointer!(PageArc, Allocation::of_page);
relocate_pointer!(Arc, Allocation::of_std);

impl Relocate for Arc<str> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let moved = relocator.shared(self, Value::String, |_| None, |text| text.into())?;
        if let Value::String(text) = &moved { Some(Arc::clone(text)) } else { None }
    }
}

impl Relocate for FloatList {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            FloatList::Single(numbers) => {
                // An index moves what it shares (`vector/relocate.rs`). Any other owner is an old version.
                let is_indexed = relocator.is_key_indexed && Arc::strong_count(numbers) > 1;
                relocator.numbers(numbers, !is_indexed).map(FloatList::Single)
            }
            FloatList::Double(numbers) => relocator.numbers(numbers, true).map(FloatList::Double),
        }
    }
}

impl Relocate for Value {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        fn copy<T: Clone>(value: &T) -> Arc<T> {
            Arc::new(value.clone())
        }
        match self {
            Value::String(text) => text.relocated(relocator).map(Value::String),
            Value::Bytes(bytes) => relocator.shared(bytes, Value::Bytes, |_| None, |bytes| bytes.into()),
            Value::List(items) => relocator.shared(
                items,
                Value::List,
                |relocator| Vec::relocated(items, relocator).map(Arc::new),
                copy,
            ),
            Value::DateTime(value) => relocator.shared(value, Value::DateTime, |_| None, copy),
            Value::Duration(value) => relocator.shared(value, Value::Duration, |_| None, copy),
            Value::Point(value) => relocator.shared(value, Value::Point, |_| None, copy),
            Value::Vector(vector) => {
                let allocation = Allocation::new(vector.bytes().as_ptr(), vector.bytes().len());
                let moved =
                    |relocator: &mut Relocator| relocator.should_move(allocation).then(|| copy(&**vector));
                relocator.shared(vector, Value::Vector, moved, copy)
            }
            _ => None,
        }
    }
}
