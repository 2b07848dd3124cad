//! The records of nodes and relationships, and their lists of properties.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::{KeyId, LabelId, NodeId, RelationshipId, TypeId, Value};

/// Properties of one entity, without nulls. The graph itself stores them by column (`properties.rs`).
pub(crate) type Properties = [(KeyId, Value)];

/// The owned form of [`Properties`].
pub(crate) type PropertyList = SmallVec<(KeyId, Value), 4>;

pub(crate) fn property(properties: &Properties, key: KeyId) -> Value {
    properties.iter().find(|(k, _)| *k == key).map_or(Value::Null, |(_, value)| value.clone())
}

/// The labels of a node, in ascending order. Up to three labels need no allocation.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Labels {
    Few(u8, [LabelId; 3]),
    Many(Arc<Vec<LabelId>>),
}

impl Default for Labels {
    fn default() -> Self {
        Labels::Few(0, [LabelId(0); 3])
    }
}

impl Labels {
    #[inline]
    pub(crate) fn as_slice(&self) -> &[LabelId] {
        match self {
            Labels::Few(len, ids) => &ids[..usize::from(*len)],
            Labels::Many(ids) => ids,
        }
    }

    pub(crate) fn from_sorted(ids: &[LabelId]) -> Self {
        if ids.len() > 3 {
            return Labels::Many(Arc::new(ids.to_vec()));
        }
        let mut few = [LabelId(0); 3];
        few[..ids.len()].copy_from_slice(ids);
        Labels::Few(ids.len() as u8, few)
    }

    #[inline]
    pub(crate) fn contains(&self, label: LabelId) -> bool {
        match self {
            Labels::Few(..) => self.as_slice().contains(&label),
            Labels::Many(ids) => ids.binary_search(&label).is_ok(),
        }
    }

    /// Adds a label that is absent, or removes one that is present. A long list changes in place unless it is shared.
    pub(crate) fn toggle(&mut self, label: LabelId) {
        let toggle = |ids: &mut Vec<LabelId>| match ids.binary_search(&label) {
            Ok(at) => _ = ids.remove(at),
            Err(at) => ids.insert(at, label),
        };
        match self {
            Labels::Many(ids) if ids.len() > 4 => toggle(Arc::make_mut(ids)),
            _ => {
                let mut ids = self.as_slice().to_vec();
                toggle(&mut ids);
                *self = Self::from_sorted(&ids);
            }
        }
    }
}

#[derive(Clone, Default, PartialEq)]
pub(crate) struct NodeRecord {
    pub(crate) labels: Labels,
}

/// Two ids of 52 bits in 13 bytes. Pairs are ordered by the first id, then by the second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C, packed)]
pub(crate) struct IdPair {
    high: u64,
    middle: u32,
    low: u8,
}

const _: () = assert!(crate::limits::IDS_MAX <= 1 << 52);

impl IdPair {
    #[inline]
    pub(crate) fn new(first: u64, second: u64) -> Self {
        IdPair { high: first << 12 | second >> 40, middle: (second >> 8) as u32, low: second as u8 }
    }

    #[inline]
    pub(crate) fn first(self) -> u64 {
        self.high >> 12
    }

    #[inline]
    pub(crate) fn second(self) -> u64 {
        (self.high & 0xfff) << 40 | u64::from(self.middle) << 8 | u64::from(self.low)
    }
}

/// One relationship of a node, as the adjacency stores it. Entries are ordered by neighbor, then by
/// relationship.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Adjacent(IdPair);

impl Adjacent {
    #[inline]
    pub(crate) fn new(neighbor: NodeId, relationship: RelationshipId) -> Self {
        Adjacent(IdPair::new(neighbor.0, relationship.0))
    }
    #[inline]
    pub fn neighbor(self) -> NodeId {
        NodeId(self.0.first())
    }
    #[inline]
    pub fn relationship(self) -> RelationshipId {
        RelationshipId(self.0.second())
    }
}

/// The nodes that a relationship connects, and its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelationshipEnds {
    pub start: NodeId,
    pub end: NodeId,
    pub type_id: TypeId,
}
