//! The records of nodes and relationships, and their lists of properties.

use std::sync::Arc;

use smallvec::SmallVec;

use crate::{KeyId, LabelId, NodeId, RelationshipId, TypeId, Value};

/// Properties of one entity, without nulls. The graph itself stores them by column (`properties.rs`).
pub(crate) type Properties = [(KeyId, Value)];

/// The owned form of [`Properties`].
pub(crate) type PropertyList = SmallVec<[(KeyId, Value); 4]>;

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
        match ids {
            [] | [_] | [_, _] | [_, _, _] => {
                let mut few = [LabelId(0); 3];
                few[..ids.len()].copy_from_slice(ids);
                Labels::Few(ids.len() as u8, few)
            }
            _ => Labels::Many(Arc::new(ids.to_vec())),
        }
    }

    #[inline]
    pub(crate) fn contains(&self, label: LabelId) -> bool {
        self.as_slice().contains(&label)
    }

    pub(crate) fn with(&self, label: LabelId) -> Self {
        let mut ids = self.as_slice().to_vec();
        ids.insert(ids.partition_point(|l| *l < label), label);
        Self::from_sorted(&ids)
    }

    pub(crate) fn without(&self, label: LabelId) -> Self {
        let ids: Vec<_> = self.as_slice().iter().copied().filter(|l| *l != label).collect();
        Self::from_sorted(&ids)
    }
}

#[derive(Clone, Default, PartialEq)]
pub(crate) struct NodeRecord {
    pub(crate) labels: Labels,
}

#[derive(Clone, Copy)]
pub(crate) struct RelationshipRecord {
    pub(crate) start: u32,
    pub(crate) end: u32,
    pub(crate) type_id: u16,
}

impl RelationshipRecord {
    #[inline]
    pub(crate) fn ends(self) -> RelationshipEnds {
        RelationshipEnds {
            start: NodeId(u64::from(self.start)),
            end: NodeId(u64::from(self.end)),
            type_id: TypeId(self.type_id),
        }
    }
}

/// One relationship of a node, as the adjacency stores it. Entries are ordered by neighbour, then by
/// relationship.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Adjacent {
    pub(crate) neighbour: u32,
    pub(crate) relationship: u32,
}

impl Adjacent {
    #[inline]
    pub fn neighbour(self) -> NodeId {
        NodeId(u64::from(self.neighbour))
    }
    #[inline]
    pub fn relationship(self) -> RelationshipId {
        RelationshipId(u64::from(self.relationship))
    }
}

/// The nodes that a relationship connects, and its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelationshipEnds {
    pub start: NodeId,
    pub end: NodeId,
    pub type_id: TypeId,
}
