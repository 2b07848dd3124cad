//! Deep-copies written values.
//!
//! A statement can store one list in a million nodes without copying it, but a follower or a restarted node
//! decodes a million lists. Only the leader rejects writes, based on its measured memory, so its usage must
//! match theirs.

use std::sync::Arc;

use samyama_graph::{Effect, FloatList, Graph, IndexKind, KeyId, Value, Zone};

/// Copies what the values of an effect share with other values.
pub(super) fn unshare_values(effect: &mut Effect, graph: &Graph) {
    let unshare_stored = |key: KeyId, value: &mut Value| {
        if !is_copied_by(graph, key, value) {
            unshare(value);
        }
    };
    match effect {
        Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
            properties.iter_mut().for_each(|(key, value)| unshare_stored(*key, value));
        }
        Effect::SetNodeProperty { key, value, .. } | Effect::SetRelationshipProperty { key, value, .. } => {
            unshare_stored(*key, value);
        }
        _ => {}
    }
}

/// The graph stores a packed copy of an embedding, but a range index would keep the list itself.
fn is_copied_by(graph: &Graph, key: KeyId, value: &Value) -> bool {
    matches!(value, Value::List(items) if FloatList::can_pack(items))
        && !graph.indexes().any(|index| index.kind == IndexKind::Range && index.keys.contains(&key))
}

fn unshare(value: &mut Value) {
    match value {
        Value::String(text) => _ = Arc::make_mut(text),
        Value::Bytes(bytes) => _ = Arc::make_mut(bytes),
        Value::Duration(duration) => _ = Arc::make_mut(duration),
        Value::Point(point) => _ = Arc::make_mut(point),
        Value::Vector(vector) => _ = Arc::make_mut(vector),
        Value::List(items) => Arc::make_mut(items).iter_mut().for_each(unshare),
        Value::DateTime(time) => {
            if let Zone::Named { name, .. } = &mut Arc::make_mut(time).zone {
                Arc::make_mut(name);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use samyama_graph::{Draft, EntityKind, IndexDefinition, IndexId, LabelId, NodeId, TokenKind};

    use super::*;

    #[test]
    fn an_embedding_is_copied_only_for_a_range_index() {
        let mut draft = Draft::default();
        let token = |kind, id, name: &str| Effect::CreateToken { kind, id, name: name.into() };
        let index = IndexDefinition {
            id: IndexId(0),
            name: "index".into(),
            kind: IndexKind::Range,
            entity: EntityKind::Node(LabelId(0)),
            keys: vec![KeyId(0)],
            owner: None,
        };
        let schema = [
            token(TokenKind::Label, 0, "A"),
            token(TokenKind::PropertyKey, 0, "indexed"),
            token(TokenKind::PropertyKey, 1, "plain"),
            Effect::CreateIndex(index),
        ];
        schema.iter().for_each(|effect| draft.apply(effect).expect("valid effects"));
        for (key, references) in [(KeyId(0), 1), (KeyId(1), 2)] {
            let list = Arc::new(vec![Value::Float(0.5); 64]);
            let mut effect =
                Effect::SetNodeProperty { id: NodeId(0), key, value: Value::List(Arc::clone(&list)) };
            unshare_values(&mut effect, &draft);
            assert_eq!(Arc::strong_count(&list), references);
        }
    }
}
