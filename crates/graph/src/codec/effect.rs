//! Encodes an effect as a tag byte followed by its fields in order.

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use super::value::{decode_value, encode_value};
use crate::schema::Similarity;
use crate::{
    ConstraintDefinition, ConstraintKind, Effect, EntityKind, IndexDefinition, IndexId, IndexKind, KeyId,
    LabelId, NodeId, RelationshipId, TokenKind, TypeId, Value,
};

/// Appends one effect to `out`.
pub fn encode_effect(effect: &Effect, out: &mut Vec<u8>) {
    match effect {
        Effect::CreateToken { kind, id, name } => {
            out.extend([1, token_kind_tag(*kind)]);
            out.put_uint(u64::from(*id));
            out.put_text(name);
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
        Effect::CreateIndex(definition) => {
            out.push(10);
            put_index(out, definition);
        }
        Effect::DropIndex { name } => {
            out.push(11);
            out.put_text(name);
        }
        Effect::CreateConstraint { constraint, index } => {
            out.push(12);
            put_constraint(out, constraint, index.as_ref());
        }
        Effect::DropConstraint { name } => {
            out.push(13);
            out.put_text(name);
        }
    }
}

/// Decodes one effect and moves `bytes` past it. Never panics, and never allocates memory for a length that
/// it has not checked.
///
/// # Errors
/// If the bytes are cut short, contain an unknown tag, or contain a value that is nested too deeply.
pub fn decode_effect(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    Ok(match bytes.take_u8()? {
        1 => Effect::CreateToken {
            kind: take_token_kind(bytes)?,
            id: bytes.take_small()?,
            name: bytes.take_text()?.into(),
        },
        2 => {
            let id = take_node(bytes)?;
            let mut labels = Vec::new();
            for _ in 0..bytes.take_count()? {
                labels.push(LabelId(bytes.take_small()?));
            }
            Effect::CreateNode { id, labels, properties: take_properties(bytes)? }
        }
        3 => Effect::DeleteNode { id: take_node(bytes)? },
        4 => Effect::CreateRelationship {
            id: take_relationship(bytes)?,
            start: take_node(bytes)?,
            end: take_node(bytes)?,
            type_id: TypeId(bytes.take_small()?),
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
        8 => Effect::AddLabel { id: take_node(bytes)?, label: LabelId(bytes.take_small()?) },
        9 => Effect::RemoveLabel { id: take_node(bytes)?, label: LabelId(bytes.take_small()?) },
        10 => Effect::CreateIndex(take_index(bytes)?),
        11 => Effect::DropIndex { name: bytes.take_text()?.into() },
        12 => {
            let (constraint, index) = take_constraint(bytes)?;
            Effect::CreateConstraint { constraint, index }
        }
        13 => Effect::DropConstraint { name: bytes.take_text()?.into() },
        tag => return malformed(format!("unknown effect tag {tag}")),
    })
}

fn put_ids(out: &mut Vec<u8>, tag: u8, ids: &[u64]) {
    out.push(tag);
    ids.iter().for_each(|id| out.put_uint(*id));
}

pub(super) fn put_properties(out: &mut Vec<u8>, properties: &[(KeyId, Value)]) {
    out.put_uint(properties.len() as u64);
    for (key, value) in properties {
        out.put_uint(u64::from(key.0));
        encode_value(value, out);
    }
}

fn take_properties(bytes: &mut &[u8]) -> Result<Vec<(KeyId, Value)>, FormatError> {
    let mut properties = Vec::new();
    append_properties(bytes, &mut properties)?;
    Ok(properties)
}

/// Does the same as `take_properties`, but appends to a list. Returns the number of properties.
#[inline]
pub(super) fn append_properties(
    bytes: &mut &[u8],
    out: &mut Vec<(KeyId, Value)>,
) -> Result<usize, FormatError> {
    let count = bytes.take_count()?;
    for _ in 0..count {
        out.push((take_key(bytes)?, decode_value(bytes)?));
    }
    Ok(count)
}

pub(super) fn token_kind_tag(kind: TokenKind) -> u8 {
    match kind {
        TokenKind::Label => 0,
        TokenKind::RelationshipType => 1,
        TokenKind::PropertyKey => 2,
    }
}

pub(super) fn take_token_kind(bytes: &mut &[u8]) -> Result<TokenKind, FormatError> {
    match bytes.take_u8()? {
        0 => Ok(TokenKind::Label),
        1 => Ok(TokenKind::RelationshipType),
        2 => Ok(TokenKind::PropertyKey),
        tag => malformed(format!("unknown token kind {tag}")),
    }
}

fn take_node(bytes: &mut &[u8]) -> Result<NodeId, FormatError> {
    bytes.take_uint().map(NodeId)
}

fn take_relationship(bytes: &mut &[u8]) -> Result<RelationshipId, FormatError> {
    bytes.take_uint().map(RelationshipId)
}

fn take_key(bytes: &mut &[u8]) -> Result<KeyId, FormatError> {
    bytes.take_small().map(KeyId)
}

fn put_entity(out: &mut Vec<u8>, entity: EntityKind, keys: &[KeyId]) {
    put_one_entity(out, entity);
    out.put_uint(keys.len() as u64);
    keys.iter().for_each(|key| out.put_uint(u64::from(key.0)));
}

fn take_entity(bytes: &mut &[u8]) -> Result<(EntityKind, Vec<KeyId>), FormatError> {
    let entity = take_one_entity(bytes)?;
    let count = bytes.take_count()?;
    let keys: Result<Vec<_>, _> = (0..count).map(|_| take_key(bytes)).collect();
    Ok((entity, keys?))
}

fn put_one_entity(out: &mut Vec<u8>, entity: EntityKind) {
    match entity {
        EntityKind::Node(label) => put_ids(out, 0, &[u64::from(label.0)]),
        EntityKind::Relationship(type_id) => put_ids(out, 1, &[u64::from(type_id.0)]),
    }
}

fn take_one_entity(bytes: &mut &[u8]) -> Result<EntityKind, FormatError> {
    Ok(match bytes.take_u8()? {
        0 => EntityKind::Node(LabelId(bytes.take_small()?)),
        1 => EntityKind::Relationship(TypeId(bytes.take_small()?)),
        tag => return malformed(format!("unknown kind of entity {tag}")),
    })
}

fn put_index_kind(out: &mut Vec<u8>, kind: &IndexKind) {
    match kind {
        IndexKind::Range => out.push(0),
        IndexKind::Text => out.push(1),
        IndexKind::Point => out.push(2),
        IndexKind::Fulltext { others, analyzer } => {
            out.push(3);
            out.put_uint(others.len() as u64);
            others.iter().for_each(|entity| put_one_entity(out, *entity));
            out.put_text(analyzer);
        }
        IndexKind::Vector { dimensions, similarity } => {
            out.push(4);
            out.put_uint(u64::from(dimensions.unwrap_or(0)));
            out.push(match similarity {
                Similarity::Cosine => 0,
                Similarity::Euclidean => 1,
            });
        }
    }
}

fn take_index_kind(bytes: &mut &[u8]) -> Result<IndexKind, FormatError> {
    Ok(match bytes.take_u8()? {
        0 => IndexKind::Range,
        1 => IndexKind::Text,
        2 => IndexKind::Point,
        3 => {
            let count = bytes.take_count()?;
            let others: Result<Vec<_>, _> = (0..count).map(|_| take_one_entity(bytes)).collect();
            IndexKind::Fulltext { others: others?, analyzer: bytes.take_text()?.into() }
        }
        4 => {
            let dimensions: u32 = bytes.take_small()?;
            let similarity = match bytes.take_u8()? {
                0 => Similarity::Cosine,
                1 => Similarity::Euclidean,
                tag => return malformed(format!("unknown similarity {tag}")),
            };
            IndexKind::Vector { dimensions: (dimensions > 0).then_some(dimensions), similarity }
        }
        tag => return malformed(format!("unknown kind of index {tag}")),
    })
}

pub(super) fn put_index(out: &mut Vec<u8>, index: &IndexDefinition) {
    put_index_kind(out, &index.kind);
    out.put_uint(u64::from(index.id.0));
    out.put_text(&index.name);
    put_entity(out, index.entity, &index.keys);
    match &index.owner {
        None => out.push(0),
        Some(owner) => {
            out.push(1);
            out.put_text(owner);
        }
    }
}

pub(super) fn take_index(bytes: &mut &[u8]) -> Result<IndexDefinition, FormatError> {
    let kind = take_index_kind(bytes)?;
    let id = IndexId(bytes.take_small()?);
    let name = bytes.take_text()?.into();
    let (entity, keys) = take_entity(bytes)?;
    let owner = match bytes.take_u8()? {
        0 => None,
        1 => Some(bytes.take_text()?.into()),
        tag => return malformed(format!("unknown owner tag {tag}")),
    };
    Ok(IndexDefinition { id, name, kind, entity, keys, owner })
}

/// Appends a constraint, followed by its index if constraints of this kind have one.
pub(super) fn put_constraint(
    out: &mut Vec<u8>,
    constraint: &ConstraintDefinition,
    index: Option<&IndexDefinition>,
) {
    match &constraint.kind {
        ConstraintKind::Unique => out.push(0),
        ConstraintKind::Exists => out.push(1),
        ConstraintKind::Key => out.push(2),
        ConstraintKind::Type(text) => {
            out.push(3);
            out.put_text(text);
        }
    }
    out.put_text(&constraint.name);
    put_entity(out, constraint.entity, &constraint.keys);
    if let (Some(id), Some(index)) = (constraint.index, index) {
        out.put_uint(u64::from(id.0));
        put_index(out, index);
    }
}

pub(super) fn take_constraint(
    bytes: &mut &[u8],
) -> Result<(ConstraintDefinition, Option<IndexDefinition>), FormatError> {
    let kind = match bytes.take_u8()? {
        0 => ConstraintKind::Unique,
        1 => ConstraintKind::Exists,
        2 => ConstraintKind::Key,
        3 => ConstraintKind::Type(bytes.take_text()?.into()),
        tag => return malformed(format!("unknown kind of constraint {tag}")),
    };
    let name = bytes.take_text()?.into();
    let (entity, keys) = take_entity(bytes)?;
    let (index, definition) = if kind.has_index() {
        (Some(IndexId(bytes.take_small()?)), Some(take_index(bytes)?))
    } else {
        (None, None)
    };
    Ok((ConstraintDefinition { name, kind, entity, keys, index }, definition))
}
