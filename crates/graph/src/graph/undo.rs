//! A draft's undo log, which holds the inverse of each effect.
//!
//! Applying them in reverse revisits the transaction's intermediate states, so no constraint can reject one.
//! No effect deletes a token, so `CreateToken` is logged as its own inverse.

use std::ops::Range;

use crate::store::id_set::IdSet;
use crate::{ApplyError, Effect, Graph, TokenKind, Value};

/// A larger buffer is not kept for the next transaction.
const SPARE_BYTES_MAX: usize = 4_096;

/// [`encode_effect`](crate::encode_effect), injected by the caller because the codec depends on this module.
pub(super) type EncodeEffect = fn(&Effect, &mut Vec<u8>);

#[derive(Clone)]
pub(super) struct UndoLog {
    /// The inverse effects in the format of the log, oldest first. None once they are longer than `bytes_max`.
    bytes: Option<Vec<u8>>,
    bytes_max: usize,
    encode: EncodeEffect,
    /// The offset of the newest entry.
    last_offset: usize,
    /// The positions of the `CreateToken` records.
    tokens: Vec<Range<usize>>,
}

impl UndoLog {
    pub(super) fn new(bytes_max: usize, encode: EncodeEffect) -> Self {
        Self { bytes: Some(Vec::new()), bytes_max, encode, last_offset: 0, tokens: Vec::new() }
    }

    pub(super) fn bytes(&self) -> Option<&[u8]> {
        self.bytes.as_deref()
    }

    pub(super) fn push(&mut self, inverse: &Effect) {
        let Some(bytes) = &mut self.bytes else { return };
        self.last_offset = bytes.len();
        (self.encode)(inverse, bytes);
        if matches!(inverse, Effect::CreateToken { .. }) {
            self.tokens.push(self.last_offset..bytes.len());
        }
        if bytes.len() > self.bytes_max {
            self.overflow();
        }
    }

    /// Returns true if a deleted entity's packed lists alone exceed the log, so that they need not be unpacked to find out.
    pub(super) fn would_overflow(&self, graph: &Graph, effect: &Effect) -> bool {
        let deleted = match *effect {
            Effect::DeleteNode { id } => Value::Node(id),
            Effect::DeleteRelationship { id } => Value::Relationship(id),
            _ => return false,
        };
        graph.unpacked_bytes(&deleted) / size_of::<Value>() * size_of::<f32>() > self.bytes_max
    }

    pub(super) fn overflow(&mut self) {
        self.bytes = None;
    }

    pub(super) fn replace_last(&mut self, inverse: &Effect) {
        self.bytes.iter_mut().for_each(|bytes| bytes.truncate(self.last_offset));
        self.push(inverse);
    }

    pub(super) fn remove_tokens(&mut self) {
        let tokens = std::mem::take(&mut self.tokens);
        let (Some(bytes), Some(first)) = (&mut self.bytes, tokens.first()) else { return };
        let mut length = first.start;
        for (position, token) in tokens.iter().enumerate() {
            let end = tokens.get(position + 1).map_or(bytes.len(), |next| next.start);
            bytes.copy_within(token.end..end, length);
            length += end - token.end;
        }
        bytes.truncate(length);
    }

    pub(super) fn clear(&mut self) {
        self.tokens.clear();
        let spare = self.bytes.take().filter(|bytes| bytes.capacity() <= SPARE_BYTES_MAX);
        self.bytes.insert(spare.unwrap_or_default()).clear();
    }
}

impl Graph {
    /// Returns the inverse of an effect about to be applied, or None if it is inconsistent with the graph.
    pub(super) fn inverse_of(&self, effect: &Effect) -> Option<Effect> {
        Some(match *effect {
            Effect::CreateToken { .. } => effect.clone(),
            Effect::CreateNode { id, .. } => Effect::DeleteNode { id },
            Effect::DeleteNode { id } => Effect::CreateNode {
                id,
                labels: self.node(id)?.labels.as_slice().to_vec(),
                properties: self.node_properties.iter(id.0).collect(),
            },
            Effect::CreateRelationship { id, .. } => Effect::DeleteRelationship { id },
            Effect::DeleteRelationship { id } => {
                let (ends, properties) =
                    (self.relationships.get(id.0)?, self.relationship_properties.iter(id.0).collect());
                Effect::CreateRelationship {
                    id,
                    start: ends.start,
                    end: ends.end,
                    type_id: ends.type_id,
                    properties,
                }
            }
            Effect::SetNodeProperty { id, key, .. } => {
                Effect::SetNodeProperty { id, key, value: self.node_properties.get(id.0, key).to_value() }
            }
            Effect::SetRelationshipProperty { id, key, .. } => {
                let value = self.relationship_properties.get(id.0, key).to_value();
                Effect::SetRelationshipProperty { id, key, value }
            }
            Effect::AddLabel { id, label } => Effect::RemoveLabel { id, label },
            Effect::RemoveLabel { id, label } => Effect::AddLabel { id, label },
            Effect::CreateIndex(ref index) => Effect::DropIndex { name: index.name.clone() },
            Effect::DropIndex { ref name } => Effect::CreateIndex(self.index_named(name)?.clone()),
            Effect::CreateConstraint { ref constraint, .. } => {
                Effect::DropConstraint { name: constraint.name.clone() }
            }
            Effect::DropConstraint { ref name } => {
                let constraint = self.constraint_named(name)?.clone();
                let index =
                    constraint.index.and_then(|id| self.index(id)).map(|index| index.definition.clone());
                Effect::CreateConstraint { constraint, index }
            }
        })
    }

    /// Applies an undo effect. This rolls back the schema epoch, but not the id counters.
    pub(super) fn undo(&mut self, inverse: &Effect) -> Result<(), ApplyError> {
        let (epoch, next_index) = (self.schema_epoch, self.next_index);
        // A dropped index is restored with its old id.
        self.next_index = 0;
        // A dropped index is left to the statements that search it. That of a constraint is restored inline.
        self.builds.registry = matches!(inverse, Effect::CreateIndex(_)).then(Default::default);
        let result = match inverse {
            Effect::CreateToken { kind, id, name } => self.remove_token(*kind, *id, name),
            _ => self.change(inverse),
        };
        self.next_index = next_index;
        self.schema_epoch = epoch.saturating_sub(self.schema_epoch - epoch);
        result
    }

    fn remove_token(&mut self, kind: TokenKind, id: u32, name: &str) -> Result<(), ApplyError> {
        let sets = match kind {
            TokenKind::Label => Some(&mut self.by_label),
            TokenKind::RelationshipType => Some(&mut self.by_type),
            TokenKind::PropertyKey => None,
        };
        let names = self.tokens.names(kind);
        let is_used = sets.as_ref().and_then(|sets| sets.back()).map_or(0, IdSet::len) > 0;
        if names.id(name) != Some(id) || id + 1 != names.len() || is_used {
            return Err(ApplyError::Inconsistent(format!(
                "{kind:?} `{name}` is in use, or is not the newest"
            )));
        }
        sets.and_then(|sets| sets.pop_back());
        self.tokens.pop(kind);
        self.track_token(kind, id, name, false);
        Ok(())
    }
}

/// Returns the effect that removes the property which `effect` sets, or None if it sets none.
pub(super) fn removal_of(effect: &Effect) -> Option<Effect> {
    match *effect {
        Effect::SetNodeProperty { id, key, .. } => {
            Some(Effect::SetNodeProperty { id, key, value: Value::Null })
        }
        Effect::SetRelationshipProperty { id, key, .. } => {
            Some(Effect::SetRelationshipProperty { id, key, value: Value::Null })
        }
        _ => None,
    }
}
