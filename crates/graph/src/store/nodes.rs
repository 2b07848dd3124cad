//! Node existence and labels.
//!
//! Nodes with consecutive ids often have the same labels. A page of 64 such nodes stores their record once.

use triomphe::Arc;

use super::heap_size::{HeapSize, SeenPages};
use super::pages::Pages;
use super::prefetch::{RefCounted, prefetch};
use super::record::{Labels, NodeRecord};
use super::relocate::{Relocate, Relocator};
use super::slots::{SLOTS, clear, get_or_insert, item, locate, slots_of};
use crate::LabelId;

#[derive(Clone, Default)]
pub(crate) struct Nodes {
    pages: Pages<NodePage>,
}

#[derive(Clone, Default)]
struct NodePage {
    /// One bit for each node that exists.
    alive: u64,
    /// The record of all nodes, unless `records` exists.
    common: NodeRecord,
    records: Option<Arc<[NodeRecord]>>,
}

impl RefCounted for NodeRecord {}

impl RefCounted for NodePage {
    #[inline(always)]
    fn prefetch_count(&self) {
        self.records.prefetch_count();
    }
}

impl NodePage {
    #[inline]
    fn record(&self, slot: usize) -> &NodeRecord {
        self.records.as_ref().map_or(&self.common, |records| item::<SLOTS, _>(records, self.alive, slot))
    }
}

impl Nodes {
    /// Returns the record of a node that exists.
    #[inline]
    pub(crate) fn get(&self, id: u64) -> Option<&NodeRecord> {
        let (page, slot) = locate(id);
        self.pages.get(page).filter(|page| page.alive >> slot & 1 == 1).map(|page| page.record(slot))
    }

    /// Prefetches what `get` reads first.
    #[inline]
    pub(crate) fn prefetch(&self, id: u64) {
        if let Some(page) = self.pages.get(locate(id).0) {
            prefetch(page);
        }
    }

    /// Adds a node, or replaces its record.
    pub(crate) fn set(&mut self, id: u64, record: NodeRecord) {
        let (page, slot) = locate(id);
        self.set_all(page, 1 << slot, &record);
    }

    /// Changes the record of a node that exists.
    pub(crate) fn update(&mut self, id: u64, change: impl FnOnce(&mut NodeRecord)) {
        let (number, slot) = locate(id);
        let page = self.pages.get_mut(number);
        if page.alive == 1 << slot && page.records.is_none() {
            return change(&mut page.common);
        }
        let records =
            page.records.get_or_insert_with(|| slots_of(page.alive).map(|_| page.common.clone()).collect());
        change(get_or_insert::<SLOTS, _>(records, page.alive, slot));
        // A label that is added to all nodes in order must not leave each with a record of its own.
        let last = item::<SLOTS, _>(records, page.alive, slot);
        if page.alive >> slot == 1
            && slots_of(page.alive).all(|other| item::<SLOTS, _>(records, page.alive, other) == last)
        {
            (page.common, page.records) = (last.clone(), None);
        }
    }

    /// Like [`Self::set`], for the nodes of one page whose bits are set in `slots`.
    pub(crate) fn set_all(&mut self, page: u64, slots: u64, record: &NodeRecord) {
        let page = self.pages.get_mut(page);
        if page.alive & !slots == 0 {
            (page.common, page.records) = (record.clone(), None);
        } else if page.records.is_some() || page.common != *record {
            let records = page
                .records
                .get_or_insert_with(|| slots_of(page.alive).map(|_| page.common.clone()).collect());
            for slot in slots_of(slots) {
                *get_or_insert::<SLOTS, _>(records, page.alive, slot) = record.clone();
                page.alive |= 1 << slot;
            }
        }
        page.alive |= slots;
    }

    /// Removes a node that exists.
    pub(crate) fn delete(&mut self, id: u64) {
        let (number, slot) = locate(id);
        let page = self.pages.get_mut(number);
        if let Some(records) = &mut page.records {
            clear::<SLOTS, _>(records, page.alive, slot);
        }
        page.alive &= !(1 << slot);
        if page.alive == 0 {
            self.pages.remove(number);
        }
    }

    /// Visits every node in ascending order.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(u64, &NodeRecord)) {
        self.pages.for_each(|number, page| {
            slots_of(page.alive)
                .for_each(|slot| visit(number * SLOTS as u64 + slot as u64, page.record(slot)));
        });
    }
}

impl HeapSize for Nodes {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.pages.heap_bytes(seen)
    }
}

impl HeapSize for NodePage {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.common.heap_bytes(seen) + self.records.heap_bytes(seen)
    }
}

impl HeapSize for NodeRecord {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        if let Labels::Many(ids) = &self.labels { ids.heap_bytes(seen) } else { 0 }
    }
}

impl HeapSize for LabelId {}

impl Relocate for Nodes {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { pages: self.pages.relocated(relocator)? })
    }
}

impl Relocate for NodePage {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let mut copy = self.clone();
        relocator.fields(&mut [&mut copy.common, &mut copy.records]).then_some(copy)
    }
}

impl Relocate for NodeRecord {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let Labels::Many(ids) = &self.labels else { return None };
        Some(Self { labels: Labels::Many(ids.relocated(relocator)?) })
    }
}
