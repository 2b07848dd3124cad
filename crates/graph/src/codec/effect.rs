//! Encodes an effect as a tag byte followed by its fields in order.

use std::borrow::Borrow;

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use super::value::{decode_value, encode_value};
use crate::store::properties::PropertyStore;
use crate::{Effect, KeyId, LabelId, NodeId, RelationshipId, TypeId, Value};

pub fn encode_effect(effect: &Effect, out: &mut Vec<u8>) {
    match effect {
        Effect::CreateToken { kind, id, name } => {
            out.extend([1, *kind as u8]);
            out.put_uint(u64::from(*id));
            out.put_str(name);
        }
        Effect::CreateNode { id, labels, properties } => {
            out.push(2);
            out.put_uint(id.0);
            out.put_uint(labels.len() as u64);
            labels.iter().for_each(|label| out.put_uint(u64::from(label.0)));
            put_properties(out, properties);
        }
        Effect::DeleteNode { id } => put_ids(out, 3, &[id.0]),
        Effect::CreateRelationship { id, start, end, type_id, properties } => {
            put_ids(out, 4, &[id.0, start.0, end.0, u64::from(type_id.0)]);
            put_properties(out, properties);
        }
        Effect::DeleteRelationship { id } => put_ids(out, 5, &[id.0]),
        Effect::SetNodeProperty { id, key, value } => {
            put_ids(out, 6, &[id.0, u64::from(key.0)]);
            encode_value(value, out);
        }
        Effect::SetRelationshipProperty { id, key, value } => {
            put_ids(out, 7, &[id.0, u64::from(key.0)]);
            encode_value(value, out);
        }
        Effect::AddLabel { id, label } => put_ids(out, 8, &[id.0, u64::from(label.0)]),
        Effect::RemoveLabel { id, label } => put_ids(out, 9, &[id.0, u64::from(label.0)]),
        Effect::CreateIndex(definition) => out.put_borsh(&(10_u8, definition)),
        Effect::DropIndex { name } => out.put_borsh(&(11_u8, name)),
        Effect::CreateConstraint { constraint, index } => out.put_borsh(&(12_u8, constraint, index)),
        Effect::DropConstraint { name } => out.put_borsh(&(13_u8, name)),
    }
}

/// Decodes one effect and moves `bytes` past it. Never panics, and allocates at most 1 MiB for a length that
/// it has not checked.
///
/// # Errors
/// If the bytes are truncated, contain an unknown tag, or contain a value that is nested too deeply.
pub fn decode_effect(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    Ok(match bytes.take_u8()? {
        1 => Effect::CreateToken {
            kind: bytes.take_borsh()?,
            id: bytes.take_uint_as()?,
            name: bytes.take_str()?.into(),
        },
        2 => {
            let id = take_node(bytes)?;
            let mut labels = Vec::new();
            for _ in 0..bytes.take_count()? {
                labels.push(LabelId(bytes.take_uint_as()?));
            }
            Effect::CreateNode { id, labels, properties: take_properties(bytes)? }
        }
        3 => Effect::DeleteNode { id: take_node(bytes)? },
        4 => Effect::CreateRelationship {
            id: take_relationship(bytes)?,
            start: take_node(bytes)?,
            end: take_node(bytes)?,
            type_id: TypeId(bytes.take_uint_as()?),
            properties: take_properties(bytes)?,
        },
        5 => Effect::DeleteRelationship { id: take_relationship(bytes)? },
        6 => Effect::SetNodeProperty {
            id: take_node(bytes)?,
            key: take_key(bytes)?,
            value: decode_value(bytes)?,
        },
        7 => Effect::SetRelationshipProperty {
            id: take_relationship(bytes)?,
            key: take_key(bytes)?,
            value: decode_value(bytes)?,
        },
        8 => Effect::AddLabel { id: take_node(bytes)?, label: LabelId(bytes.take_uint_as()?) },
        9 => Effect::RemoveLabel { id: take_node(bytes)?, label: LabelId(bytes.take_uint_as()?) },
        10 => Effect::CreateIndex(bytes.take_borsh()?),
        11 => Effect::DropIndex { name: bytes.take_borsh()? },
        12 => Effect::CreateConstraint { constraint: bytes.take_borsh()?, index: bytes.take_borsh()? },
        13 => Effect::DropConstraint { name: bytes.take_borsh()? },
        tag => return malformed(format!("unknown effect tag {tag}")),
    })
}

fn put_ids(out: &mut Vec<u8>, tag: u8, ids: &[u64]) {
    out.push(tag);
    ids.iter().for_each(|id| out.put_uint(*id));
}

pub(super) fn put_properties(out: &mut Vec<u8>, properties: &[(KeyId, Value)]) {
    put_pairs(out, properties.len(), properties.iter().map(|(key, value)| (*key, value)));
}

/// Like [`put_properties`], but unpacks one value at a time.
pub(super) fn put_stored_properties(out: &mut Vec<u8>, store: &PropertyStore, id: u64) {
    put_pairs(out, store.borrowed(id).count(), store.iter(id));
}

fn put_pairs(out: &mut Vec<u8>, count: usize, pairs: impl Iterator<Item = (KeyId, impl Borrow<Value>)>) {
    out.put_uint(count as u64);
    for (key, value) in pairs {
        out.put_uint(u64::from(key.0));
        encode_value(value.borrow(), out);
    }
}

fn take_properties(bytes: &mut &[u8]) -> Result<Vec<(KeyId, Value)>, FormatError> {
    let mut properties = Vec::new();
    for _ in 0..bytes.take_count()? {
        properties.push((take_key(bytes)?, decode_value(bytes)?));
    }
    Ok(properties)
}

fn take_node(bytes: &mut &[u8]) -> Result<NodeId, FormatError> {
    bytes.take_uint().map(NodeId)
}

fn take_relationship(bytes: &mut &[u8]) -> Result<RelationshipId, FormatError> {
    bytes.take_uint().map(RelationshipId)
}

fn take_key(bytes: &mut &[u8]) -> Result<KeyId, FormatError> {
    bytes.take_uint_as().map(KeyId)
}
