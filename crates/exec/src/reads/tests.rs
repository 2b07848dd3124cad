use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use samyama_graph::{
    Direction, Draft, Effect, EntityKind, IndexDefinition, IndexId, IndexKind, KeyId, LabelId, NodeId,
    RelationshipId, TokenKind, TypeId, Value,
};

use super::{AdjList, ChangeSet, Entity, IdBitmap, Lookup, Read, ReadSet};

fn bitmap(ids: &[u64], words_max: usize) -> IdBitmap {
    let mut bitmap = IdBitmap::default();
    ids.iter().for_each(|id| bitmap.insert(*id, words_max));
    bitmap
}

fn ids() -> impl Strategy<Value = Vec<u64>> {
    vec(prop_oneof![0..300_u64, 0..100_000_u64, any::<u64>()], 0..60)
}

proptest! {
    #[test]
    fn a_bitmap_is_exact_within_its_limit(left in ids(), right in ids()) {
        let (set, model) = (bitmap(&left, 60), BTreeSet::from_iter(&left));
        prop_assert!(right.iter().all(|id| set.contains(*id) == model.contains(id)));
        let common = right.iter().copied().filter(|id| model.contains(id)).min();
        prop_assert_eq!(set.first_common(&bitmap(&right, 60)), common);
    }

    #[test]
    fn a_coarse_bitmap_loses_no_id(left in ids(), right in ids(), limits in (1..40_usize, 1..40_usize)) {
        let (mut set, incoming) = (bitmap(&left, limits.0), bitmap(&right, limits.1));
        prop_assert!(set.first_common(&incoming).is_some() || !left.iter().any(|id| right.contains(id)));
        let sorted = Vec::from_iter(BTreeSet::from_iter(right.iter().copied()));
        prop_assert_eq!(set.contains_any(&sorted), right.iter().any(|id| set.contains(*id)));
        set.extend(&incoming, limits.0);
        prop_assert!(left.iter().chain(&right).all(|id| set.contains(*id)));
    }
}

#[test]
fn a_full_bitmap_stays_small_and_excludes_distant_ids() {
    let set = bitmap(&Vec::from_iter(0..1_000_000), 100);
    assert!(set.memory_bytes() < 5_000 && !set.contains(1_001_000));
}

#[test]
fn a_large_commit_affects_only_the_readers_of_its_keys_and_end_nodes() {
    let (label, key) = (LabelId(0), KeyId(0));
    let (name, entity) = ("x".into(), EntityKind::Node(label));
    let index = IndexDefinition {
        id: IndexId(0),
        name,
        kind: IndexKind::Range,
        entity,
        keys: vec![key],
        owner: None,
    };
    let tokens = [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey]
        .map(|kind| Effect::CreateToken { kind, id: 0, name: "x".into() });
    let nodes = (0..1_000).map(|id| Effect::CreateNode {
        id: NodeId(id),
        labels: vec![label],
        properties: vec![(key, Value::Integer(id.cast_signed()))],
    });
    let mut before = Draft::default();
    for effect in tokens.into_iter().chain([Effect::CreateIndex(index)]).chain(nodes) {
        before.apply(&effect).expect("valid effect");
    }
    let rewrite_and_link = |id: u64| {
        let (start, end, type_id) = (NodeId(id), NodeId(id + 1), TypeId(0));
        [
            Effect::SetNodeProperty { id: start, key, value: Value::Integer(-id.cast_signed()) },
            Effect::CreateRelationship {
                id: RelationshipId(id),
                start,
                end,
                type_id,
                properties: Vec::new(),
            },
        ]
    };
    let (effects, mut after) = (Vec::from_iter((1..500).flat_map(rewrite_and_link)), before.clone());
    effects.iter().for_each(|effect| after.apply(effect).expect("valid effect"));
    let changes = ChangeSet::new(&effects, &before, &after, usize::MAX);
    let affects = |read| changes.may_affect(&ReadSet::from_iter([read]));
    let lookup = |value| {
        let mut lookup = Lookup::for_key("x".into());
        lookup.range.equal.push(Value::Integer(value));
        Read::NodesMatching(Some("x".into()), lookup)
    };
    let list = |node| AdjList { node: NodeId(node), direction: Direction::Outgoing, types: None };
    assert_eq!([7, -7, 700].map(|value| affects(lookup(value))), [true, true, false]);
    assert_eq!([7, 500].map(|node| affects(Read::Adjacency(list(node)))), [true, false]);
    assert_eq!([8, 9].map(|end| affects(Read::AdjacencyTowards(list(7), NodeId(end)))), [true, false]);

    let backfill = Vec::from_iter(effects.into_iter().step_by(2));
    let changes = ChangeSet::new(&backfill, &before, &after, usize::MAX);
    let property = |key: &str| Read::Property(Entity::Node(NodeId(7)), key.into());
    let reads = [property("x"), property("y"), Read::Node(NodeId(7))];
    assert_eq!(reads.map(|read| changes.may_affect(&ReadSet::from_iter([read]))), [true, false, false]);
}
