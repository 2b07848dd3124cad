//! Readers for one property or one label of many entities. The executor reads its batches with them.
//!
//! Readers borrow values and apply the access filter. They cache the last page, so ascending ids are fastest.

use crate::store::column::PropertyColumn;
use crate::store::id_set::IdSet;
use crate::store::properties::{PropertyStore, position};
use crate::store::slots::{SLOTS, item, locate};
use crate::value::borrowed::ValueRef;
use crate::{Graph, KeyId, LabelId, NodeId, RelationshipId};

/// No id belongs to this page.
const NO_PAGE: u64 = u64::MAX;

/// Reads one property of many nodes, or of many relationships.
pub struct PropertyReader<'a> {
    store: &'a PropertyStore,
    key: KeyId,
    /// The graph, if it hides anything.
    restricted: Option<&'a Graph>,
    is_node: bool,
    /// The page of the last id, and its column for the key.
    page: u64,
    column: Option<&'a PropertyColumn>,
    /// Where the column was last found. Pages of similar entities have it at the same position.
    position: usize,
}

impl<'a> PropertyReader<'a> {
    fn new(graph: &'a Graph, key: KeyId, is_node: bool) -> Self {
        let store = if is_node { &graph.node_properties } else { &graph.relationship_properties };
        let restricted = graph.is_restricted().then_some(graph);
        PropertyReader { store, key, restricted, is_node, page: NO_PAGE, column: None, position: 0 }
    }

    #[inline(always)]
    fn load_page(&mut self, page: u64) {
        let columns = self.store.columns(page);
        self.page = page;
        self.column = columns.get(self.position).filter(|column| column.key == self.key && !column.is_gap());
        if self.column.is_none()
            && let Some(at) = position(columns, self.key)
        {
            (self.position, self.column) = (at, columns.get(at));
        }
    }

    /// Returns null if the entity does not exist or does not have the property.
    #[inline(always)]
    pub fn get(&mut self, id: u64) -> ValueRef<'a> {
        let (page, slot) = locate(id);
        if page != self.page {
            if let Some(graph) = self.restricted {
                // This leaves `self.page` at `NO_PAGE`, so every id is checked.
                return get_restricted(graph, self.is_node, id, self.key);
            }
            self.load_page(page);
        }
        match self.column {
            Some(column) => column.get(slot),
            None => ValueRef::Null,
        }
    }

    /// Appends the values of these entities to `out`, up to the first one that is not an integer. This is faster
    /// than calling `get` for each.
    pub fn integers(&mut self, ids: &[u64], out: &mut Vec<i64>) {
        self.numbers(ids, out, PropertyColumn::integers, |value| {
            if let ValueRef::Integer(integer) = value { Some(integer) } else { None }
        });
    }

    /// Like `integers`, for floats.
    pub fn floats(&mut self, ids: &[u64], out: &mut Vec<f64>) {
        self.numbers(ids, out, PropertyColumn::floats, |value| {
            if let ValueRef::Float(float) = value { Some(float) } else { None }
        });
    }

    fn numbers<T: Copy + 'a>(
        &mut self,
        mut ids: &[u64],
        out: &mut Vec<T>,
        typed_values: impl Fn(&'a PropertyColumn) -> Option<(&'a [T], u64)>,
        number_of: impl Fn(ValueRef<'a>) -> Option<T>,
    ) {
        out.reserve(ids.len());
        // The values are located first and read afterwards in a short loop, so that their cache misses overlap.
        let mut locations: Vec<&T> = Vec::with_capacity(ids.len());
        while let Some(&id) = ids.first() {
            let page = locate(id).0;
            let (run, rest) = ids.split_at(ids.iter().take_while(|id| locate(**id).0 == page).count());
            ids = rest;
            if self.restricted.is_none() {
                self.load_page(page);
            }
            let slots = run.iter().map(|id| locate(*id).1);
            if let Some((all, present)) = self.column.and_then(&typed_values)
                && (present == u64::MAX || slots.clone().all(|slot| present >> slot & 1 == 1))
            {
                locations.extend(slots.map(|slot| item::<SLOTS, T>(all, present, slot)));
                continue;
            }
            out.extend(locations.drain(..).copied());
            for id in run {
                let Some(number) = number_of(self.get(*id)) else { return };
                out.push(number);
            }
        }
        out.extend(locations);
    }
}

#[cold]
fn get_restricted(graph: &Graph, is_node: bool, id: u64, key: KeyId) -> ValueRef<'_> {
    match is_node {
        true if graph.can_read_node_key(NodeId(id), key) => graph.node_properties.get(id, key),
        false if graph.can_read_relationship_key(RelationshipId(id), key) => {
            graph.relationship_properties.get(id, key)
        }
        _ => ValueRef::Null,
    }
}

/// Tests many nodes for one label.
pub struct LabelReader<'a> {
    nodes: Option<&'a IdSet>,
    /// The graph, if it hides nodes.
    restricted: Option<&'a Graph>,
    /// The page of the last id, and its part of the label's bitmap.
    page: u64,
    word: u64,
}

impl LabelReader<'_> {
    /// Returns false if the node does not exist.
    #[inline(always)]
    pub fn has(&mut self, id: NodeId) -> bool {
        let (page, slot) = locate(id.0);
        if page != self.page {
            (self.page, self.word) = (page, self.nodes.map_or(0, |nodes| nodes.word(page)));
        }
        self.restricted.is_none_or(|graph| graph.node_exists(id)) && self.word >> slot & 1 == 1
    }
}

impl Graph {
    pub fn node_property_reader(&self, key: KeyId) -> PropertyReader<'_> {
        PropertyReader::new(self, key, true)
    }

    pub fn relationship_property_reader(&self, key: KeyId) -> PropertyReader<'_> {
        PropertyReader::new(self, key, false)
    }

    pub fn label_reader(&self, label: LabelId) -> LabelReader<'_> {
        let (nodes, restricted) = (self.by_label.get(usize::from(label.0)), self.node_filter().map(|_| self));
        LabelReader { nodes, restricted, page: NO_PAGE, word: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;

    #[test]
    fn typed_batches_stop_at_a_type_change() {
        // The pages are full, have a gap, have mixed types, are full again, and have only floats.
        let mut graph = Graph::default();
        for id in (0..320).filter(|id| *id != 70) {
            let value = if id == 130 || id >= 256 { Value::Float(id as f64) } else { Value::Integer(id) };
            graph.node_properties.insert(id as u64, [(KeyId(1), value)].into_iter());
        }
        let mut reader = graph.node_property_reader(KeyId(1));
        for last in [70, 130, 300, 320, 1 << 32] {
            let mut found = Vec::new();
            reader.integers(&[5, 3, 200, 69, 0, 131, 255, last, 1], &mut found);
            assert_eq!(found, [5, 3, 200, 69, 0, 131, 255]);
        }
        let mut found = Vec::new();
        reader.floats(&[319, 130, 256], &mut found);
        assert_eq!(found, [319.0, 130.0, 256.0]);
    }
}
