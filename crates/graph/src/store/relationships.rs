//! The nodes and the type of each relationship, by id.
//!
//! A relationship takes eight bytes in a page whose relationships all have the same type, and ten otherwise.

use triomphe::Arc;

use super::pages::Pages;
use super::record::RelationshipRecord;

/// With this many relationships, a page and its reference count fill an allocation of 1,024 bytes.
const SLOTS: usize = 125;
/// No node has this id (see `limits::IDS_MAX`).
const NO_NODE: u32 = u32::MAX;
const NEVER_USED: [u32; 2] = [NO_NODE, 0];
const DELETED: [u32; 2] = [NO_NODE, 1];

#[derive(Clone, Default)]
pub(crate) struct Relationships {
    pages: Pages<Option<Arc<RelationshipPage>>>,
}

#[derive(Clone)]
struct RelationshipPage {
    /// The type of all relationships, unless `types` exists.
    common_type: u16,
    types: Option<Box<[u16; SLOTS]>>,
    /// The start node and the end node, or `NEVER_USED`, or `DELETED`.
    ends: [[u32; 2]; SLOTS],
}

impl RelationshipPage {
    #[inline]
    fn get(&self, slot: usize) -> Option<RelationshipRecord> {
        let [start, end] = self.ends[slot];
        let type_id = self.types.as_ref().map_or(self.common_type, |types| types[slot]);
        (start != NO_NODE).then_some(RelationshipRecord { start, end, type_id })
    }
}

#[inline]
fn slot(id: u64) -> usize {
    (id % SLOTS as u64) as usize
}

impl Relationships {
    #[inline]
    fn page(&self, id: u64) -> Option<&RelationshipPage> {
        self.pages.get(id / SLOTS as u64)?.as_deref()
    }

    fn page_mut(&mut self, id: u64, common_type: u16) -> &mut RelationshipPage {
        let new = || Arc::new(RelationshipPage { common_type, types: None, ends: [NEVER_USED; SLOTS] });
        Arc::make_mut(self.pages.get_mut(id / SLOTS as u64).get_or_insert_with(new))
    }

    /// Returns the record of a relationship that exists.
    #[inline]
    pub(crate) fn get(&self, id: u64) -> Option<RelationshipRecord> {
        self.page(id)?.get(slot(id))
    }

    /// Returns whether the relationship exists or was deleted.
    pub(crate) fn is_used(&self, id: u64) -> bool {
        self.page(id).is_some_and(|page| page.ends[slot(id)] != NEVER_USED)
    }

    pub(crate) fn insert(&mut self, id: u64, record: RelationshipRecord) {
        let page = self.page_mut(id, record.type_id);
        page.ends[slot(id)] = [record.start, record.end];
        if record.type_id != page.common_type {
            page.types.get_or_insert_with(|| Box::new([page.common_type; SLOTS]))[slot(id)] = record.type_id;
        }
    }

    /// Marks an id as used and its relationship as deleted.
    pub(crate) fn delete(&mut self, id: u64) {
        self.page_mut(id, 0).ends[slot(id)] = DELETED;
    }

    /// Visits every id that was ever used, in ascending order. A deleted relationship has no record.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(u64, Option<RelationshipRecord>)) {
        self.pages.for_each(|number, page| {
            let Some(page) = page else { return };
            for slot in (0..SLOTS).filter(|slot| page.ends[*slot] != NEVER_USED) {
                visit(number * SLOTS as u64 + slot as u64, page.get(slot));
            }
        });
    }
}
