//! Resolves the names of labels, relationship types and property keys of a plan to their ids in the graph.
//!
//! Expressions and operators hold references to the tables in [`TokenCache`]. The ids are looked up at first use,
//! and again whenever the schema epoch of the graph has changed. This is necessary because a draft can get
//! new names while the statement runs, so that a name without an id may have one for the next row.

use std::collections::BTreeMap;
use std::sync::Arc;

use samyama_graph::{Graph, KeyId, LabelId, TypeId};

/// A reference to a property key in [`TokenCache`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRef(u32);
/// A reference to a label in [`TokenCache`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LabelRef(u32);
/// A reference to a relationship type in [`TokenCache`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TypeRef(u32);

/// The names of a plan with their ids. The id is None if the graph does not have the name.
#[derive(Clone, Debug, Default)]
pub struct TokenCache {
    /// The schema epoch for which the ids are valid. None before the first lookup
    /// and after a name was added.
    epoch: Option<u64>,
    keys: PlanNames<KeyId>,
    labels: PlanNames<LabelId>,
    types: PlanNames<TypeId>,
}

/// This many names are searched linearly, which is faster for an ordinary plan.
const LINEAR_SEARCH_MAX: usize = 32;

#[derive(Clone, Debug)]
struct PlanNames<T> {
    ids: Vec<(Arc<str>, Option<T>)>,
    /// The positions of the names after the first `LINEAR_SEARCH_MAX`.
    positions: BTreeMap<Arc<str>, usize>,
}

impl<T> Default for PlanNames<T> {
    fn default() -> Self {
        Self { ids: Vec::new(), positions: BTreeMap::new() }
    }
}

/// Returns the position of a name in a table, and adds the name if it is new.
fn intern<T>(PlanNames { ids, positions }: &mut PlanNames<T>, name: &Arc<str>) -> u32 {
    let at = match ids.iter().take(LINEAR_SEARCH_MAX).position(|(existing, _)| existing == name) {
        Some(at) => at,
        None if ids.len() < LINEAR_SEARCH_MAX => ids.len(),
        None => *positions.entry(name.clone()).or_insert(ids.len()),
    };
    if at == ids.len() {
        ids.push((name.clone(), None));
    }
    at as u32
}

impl TokenCache {
    pub fn add_key(&mut self, name: &Arc<str>) -> KeyRef {
        self.epoch = None;
        KeyRef(intern(&mut self.keys, name))
    }

    pub fn add_label(&mut self, name: &Arc<str>) -> LabelRef {
        self.epoch = None;
        LabelRef(intern(&mut self.labels, name))
    }

    pub fn add_type(&mut self, name: &Arc<str>) -> TypeRef {
        self.epoch = None;
        TypeRef(intern(&mut self.types, name))
    }

    #[inline]
    pub fn key(&mut self, key: KeyRef, graph: &Graph) -> Option<KeyId> {
        self.refresh(graph);
        self.keys.ids[key.0 as usize].1
    }

    pub fn label(&mut self, label: LabelRef, graph: &Graph) -> Option<LabelId> {
        self.refresh(graph);
        self.labels.ids[label.0 as usize].1
    }

    #[inline]
    pub fn relationship_type(&mut self, type_ref: TypeRef, graph: &Graph) -> Option<TypeId> {
        self.refresh(graph);
        self.types.ids[type_ref.0 as usize].1
    }

    pub fn key_name(&self, key: KeyRef) -> &Arc<str> {
        &self.keys.ids[key.0 as usize].0
    }

    pub fn label_name(&self, label: LabelRef) -> &Arc<str> {
        &self.labels.ids[label.0 as usize].0
    }

    pub fn type_name(&self, type_ref: TypeRef) -> &Arc<str> {
        &self.types.ids[type_ref.0 as usize].0
    }

    #[inline]
    fn refresh(&mut self, graph: &Graph) {
        if self.epoch != Some(graph.schema_epoch()) {
            self.look_up(graph);
        }
    }

    fn look_up(&mut self, graph: &Graph) {
        self.keys.ids.iter_mut().for_each(|(name, id)| *id = graph.property_key(name));
        self.labels.ids.iter_mut().for_each(|(name, id)| *id = graph.label(name));
        self.types.ids.iter_mut().for_each(|(name, id)| *id = graph.relationship_type(name));
        self.epoch = Some(graph.schema_epoch());
    }
}
