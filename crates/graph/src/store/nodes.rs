//! Which nodes exist, and their labels.
//!
//! Nodes with consecutive ids often have the same labels. A page of 64 such nodes stores their record once.

use triomphe::Arc;

use super::column::{SLOTS, slots_of};
use super::pages::Pages;
use super::prefetch::{Counted, prefetch};
use super::properties::place;
use super::record::NodeRecord;

#[derive(Clone, Default)]
pub(crate) struct Nodes {
    pages: Pages<NodePage>,
}

#[derive(Clone, Default)]
struct NodePage {
    /// One bit for each id that was ever used. An id is used only once.
    used: u64,
    /// One bit for each node that exists.
    alive: u64,
    /// The record of all nodes, unless `each` exists.
    common: NodeRecord,
    each: Option<Arc<[NodeRecord; SLOTS]>>,
}

impl Counted for NodePage {
    #[inline(always)]
    fn prefetch_count(&self) {
        self.each.prefetch_count();
    }
}

impl NodePage {
    #[inline]
    fn get(&self, slot: usize) -> Option<&NodeRecord> {
        (self.alive >> slot & 1 == 1).then(|| self.each.as_ref().map_or(&self.common, |each| &each[slot]))
    }
}

impl Nodes {
    /// Returns the record of a node that exists.
    #[inline]
    pub(crate) fn get(&self, id: u64) -> Option<&NodeRecord> {
        let (page, slot) = place(id);
        self.pages.get(page)?.get(slot)
    }

    /// Starts to load what `get` reads first.
    #[inline]
    pub(crate) fn prefetch(&self, id: u64) {
        if let Some(page) = self.pages.get(place(id).0) {
            prefetch(page);
        }
    }

    /// Returns whether the node exists or was deleted.
    pub(crate) fn is_used(&self, id: u64) -> bool {
        let (page, slot) = place(id);
        self.pages.get(page).is_some_and(|page| page.used >> slot & 1 == 1)
    }

    /// Adds a node, or replaces its record.
    pub(crate) fn set(&mut self, id: u64, record: NodeRecord) {
        let (page, slot) = place(id);
        let page = self.pages.get_mut(page);
        page.used |= 1 << slot;
        page.alive |= 1 << slot;
        if page.alive == 1 << slot {
            (page.common, page.each) = (record, None);
        } else if page.each.is_some() || page.common != record {
            let each =
                page.each.get_or_insert_with(|| Arc::new(std::array::from_fn(|_| page.common.clone())));
            Arc::make_mut(each)[slot] = record;
        }
    }

    /// Marks an id as used and its node as deleted.
    pub(crate) fn delete(&mut self, id: u64) {
        let (page, slot) = place(id);
        let page = self.pages.get_mut(page);
        page.used |= 1 << slot;
        page.alive &= !(1 << slot);
        if page.alive == 0 {
            page.each = None;
        }
    }

    /// Visits every id that was ever used, in ascending order. A deleted node has no record.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(u64, Option<&NodeRecord>)) {
        self.pages.for_each(|number, page| {
            slots_of(page.used).for_each(|slot| visit(number * SLOTS as u64 + slot as u64, page.get(slot)));
        });
    }
}
