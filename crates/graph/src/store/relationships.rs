//! The nodes and the type of each relationship, by id.

use triomphe::Arc;

use super::heap_size::{HeapSize, SeenPages};
use super::pages::Pages;
use super::prefetch::RefCounted;
use super::record::IdPair;
use super::relocate::{Relocate, Relocator};
use super::slots::{SLOTS, clear, get_or_insert, item, locate, slots_of};
use crate::{NodeId, RelationshipEnds, TypeId};

#[derive(Clone, Default)]
pub(crate) struct Relationships {
    pages: Pages<Option<RelationshipPage>>,
}

#[derive(Clone)]
struct RelationshipPage {
    /// One bit for each relationship that exists.
    alive: u64,
    records: Arc<[PackedRelationship]>,
}

/// With 15 bytes for each, a full page and its reference count fit into an allocation of 1,024 bytes.
#[derive(Clone, Copy, Default)]
#[repr(C, packed)]
struct PackedRelationship {
    nodes: IdPair,
    type_id: u16,
}

impl RefCounted for PackedRelationship {}

impl RefCounted for RelationshipPage {
    #[inline(always)]
    fn prefetch_count(&self) {
        self.records.prefetch_count();
    }
}

impl RelationshipPage {
    #[inline]
    fn ends(&self, slot: usize) -> RelationshipEnds {
        let PackedRelationship { nodes, type_id } = *item::<SLOTS, _>(&self.records, self.alive, slot);
        RelationshipEnds {
            start: NodeId(nodes.first()),
            end: NodeId(nodes.second()),
            type_id: TypeId(type_id),
        }
    }
}

impl Relationships {
    #[inline]
    pub(crate) fn get(&self, id: u64) -> Option<RelationshipEnds> {
        let (number, slot) = locate(id);
        self.pages
            .get(number)?
            .as_ref()
            .filter(|page| page.alive >> slot & 1 == 1)
            .map(|page| page.ends(slot))
    }

    pub(crate) fn insert(&mut self, id: u64, ends: RelationshipEnds) {
        let (number, slot) = locate(id);
        self.insert_all(number, 1 << slot, &[ends]);
    }

    /// Adds the relationships of one page whose bits are set in `slots`, with one item of `ends` for each.
    #[inline]
    pub(crate) fn insert_all(&mut self, number: u64, slots: u64, ends: &[RelationshipEnds]) {
        let records = ends.iter().map(|ends| PackedRelationship {
            nodes: IdPair::new(ends.start.0, ends.end.0),
            type_id: ends.type_id.0,
        });
        match self.pages.get_mut(number) {
            Some(page) => {
                for (slot, record) in slots_of(slots).zip(records) {
                    *get_or_insert::<SLOTS, _>(&mut page.records, page.alive, slot) = record;
                    page.alive |= 1 << slot;
                }
            }
            vacant => *vacant = Some(RelationshipPage { alive: slots, records: records.collect() }),
        }
    }

    /// Removes a relationship that exists.
    pub(crate) fn delete(&mut self, id: u64) {
        let (number, slot) = locate(id);
        match self.pages.get_mut(number) {
            Some(page) if page.alive != 1 << slot => {
                clear::<SLOTS, _>(&mut page.records, page.alive, slot);
                page.alive &= !(1 << slot);
            }
            _ => self.pages.remove(number),
        }
    }

    /// Visits every relationship in ascending order.
    pub(crate) fn for_each(&self, visit: impl FnMut(u64, RelationshipEnds)) {
        self.for_each_in_part((0, 1), visit);
    }

    /// Visits the relationships of one of `parts` disjoint parts of similar size.
    #[inline]
    pub(crate) fn for_each_in_part(
        &self,
        (part, parts): (usize, usize),
        mut visit: impl FnMut(u64, RelationshipEnds),
    ) {
        let mut turns = (0..parts).cycle();
        self.pages.for_each(|number, page| {
            let Some(page) = page.as_ref().filter(|_| turns.next() == Some(part)) else { return };
            slots_of(page.alive).for_each(|slot| visit(number * SLOTS as u64 + slot as u64, page.ends(slot)));
        });
    }
}

impl HeapSize for Relationships {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.pages.heap_bytes(seen)
    }
}

impl HeapSize for RelationshipPage {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.records.heap_bytes(seen)
    }
}

impl HeapSize for PackedRelationship {}

impl Relocate for Relationships {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { pages: self.pages.relocated(relocator)? })
    }
}

impl Relocate for RelationshipPage {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { records: self.records.relocated(relocator)?, ..*self })
    }
}

impl Relocate for PackedRelationship {}
