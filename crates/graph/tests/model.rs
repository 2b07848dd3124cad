//! Applies random effects, valid and invalid, to a draft and to a simple model. Afterwards the draft must
//! have the content of the model, older views must be unchanged, the self-check must pass, and the encoded
//! effects and the snapshot must decode to the same graph.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use proptest::prelude::*;
use samyama_graph::*;

#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    nodes: BTreeMap<u64, (BTreeSet<u16>, BTreeMap<u32, Value>)>,
    relationships: BTreeMap<u64, (u64, u64, u16, BTreeMap<u32, Value>)>,
}

fn read_back(graph: &Graph) -> Model {
    let mut model = Model::default();
    let mut ids = Vec::new();
    graph.nodes_from(NodeId(0), usize::MAX, &mut ids);
    for id in ids {
        let labels = graph.labels(id).map(|l| l.0).collect();
        let properties = graph.node_properties(id).map(|(k, v)| (k.0, v)).collect();
        model.nodes.insert(id.0, (labels, properties));
    }
    let mut ids = Vec::new();
    graph.relationships_from(None, RelationshipId(0), usize::MAX, &mut ids);
    for id in ids {
        let ends = graph.relationship(id).expect("a scanned relationship exists");
        let properties = graph.relationship_properties(id).map(|(k, v)| (k.0, v)).collect();
        model.relationships.insert(id.0, (ends.start.0, ends.end.0, ends.type_id.0, properties));
    }
    model
}

#[derive(Clone, Debug)]
enum Step {
    CreateNode { gap: u8, labels: u8, value: Option<Value> },
    DeleteNode(u8),
    CreateRelationship { start: u8, end: u8, type_id: u8, value: Option<Value> },
    DeleteRelationship(u8),
    SetNode { id: u8, key: u8, value: Value },
    SetRelationship { id: u8, key: u8, value: Value },
    Label { id: u8, label: u8, add: bool },
}

fn value() -> impl Strategy<Value = Value> {
    prop_oneof![
        (0..6_i64).prop_map(Value::Integer),
        (0..6_i64).prop_map(|x| Value::Float(x as f64)),
        Just(Value::Float(f64::NAN)),
        "[ab]{0,2}".prop_map(Value::from),
        any::<bool>().prop_map(Value::from),
        prop::collection::vec((0..3_i64).prop_map(Value::Integer), 0..3).prop_map(Value::from),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..3_u8, 0..8_u8, prop::option::of(value()))
            .prop_map(|(gap, labels, value)| Step::CreateNode { gap, labels, value }),
        1 => any::<u8>().prop_map(Step::DeleteNode),
        4 => (any::<u8>(), any::<u8>(), 0..3_u8, prop::option::of(value()))
            .prop_map(|(start, end, type_id, value)| Step::CreateRelationship { start, end, type_id, value }),
        2 => any::<u8>().prop_map(Step::DeleteRelationship),
        3 => (any::<u8>(), 0..3_u8, prop_oneof![value(), Just(Value::Null)])
            .prop_map(|(id, key, value)| Step::SetNode { id, key, value }),
        1 => (any::<u8>(), 0..3_u8, prop_oneof![value(), Just(Value::Null)])
            .prop_map(|(id, key, value)| Step::SetRelationship { id, key, value }),
        2 => (any::<u8>(), 0..3_u8, any::<bool>()).prop_map(|(id, label, add)| Step::Label { id, label, add }),
    ]
}

fn initial_draft() -> Draft {
    let mut draft = Draft::default();
    for kind in [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey] {
        for (id, name) in (0..).zip(["A", "B", "C"]) {
            draft.apply(&Effect::CreateToken { kind, id, name: Arc::from(name) }).expect("create the token");
        }
    }
    let index = |id: u32, name: &str, entity, keys: &[u32], owner: Option<&str>| IndexDefinition {
        id: IndexId(id),
        name: Arc::from(name),
        kind: IndexKind::Range,
        entity,
        keys: keys.iter().map(|k| KeyId(*k)).collect(),
        owner: owner.map(Arc::from),
    };
    let node = EntityKind::Node(LabelId(0));
    draft.apply(&Effect::CreateIndex(index(0, "single", node, &[0], None))).expect("create the index");
    draft.apply(&Effect::CreateIndex(index(1, "pair", node, &[1, 0], None))).expect("create the index");
    let on_type = EntityKind::Relationship(TypeId(1));
    draft.apply(&Effect::CreateIndex(index(2, "rel", on_type, &[0], None))).expect("create the index");
    let fulltext = |others| IndexKind::Fulltext { others, analyzer: Arc::from("standard") };
    let other_label = fulltext(vec![EntityKind::Node(LabelId(2))]);
    let words = IndexDefinition { kind: other_label, ..index(4, "words", node, &[0, 1], None) };
    let other_type = fulltext(vec![EntityKind::Relationship(TypeId(2))]);
    let notes = IndexDefinition { kind: other_type, ..index(5, "notes", on_type, &[2], None) };
    let unique = EntityKind::Node(LabelId(1));
    let constraint = ConstraintDefinition {
        name: Arc::from("one"),
        kind: ConstraintKind::Unique,
        entity: unique,
        keys: vec![KeyId(2)],
        index: Some(IndexId(3)),
    };
    let index = index(3, "one_index", unique, &[2], Some("one"));
    draft.apply(&Effect::CreateConstraint { constraint, index: Some(index) }).expect("create the constraint");
    draft.apply(&Effect::CreateIndex(words)).expect("create the full-text index");
    draft.apply(&Effect::CreateIndex(notes)).expect("create the full-text index");
    draft
}

fn effect_of(step: &Step, first_id: u64, graph: &Graph) -> Effect {
    let pick = |id: u8, next: u64| first_id + u64::from(id) % (next - first_id + 1);
    let node = |id: u8| NodeId(pick(id, graph.next_node_id().0));
    let relationship = |id: u8| RelationshipId(pick(id, graph.next_relationship_id().0));
    let properties = |value: &Option<Value>| value.iter().map(|v| (KeyId(2), v.clone())).collect::<Vec<_>>();
    match step {
        Step::CreateNode { gap, labels, value } => Effect::CreateNode {
            id: NodeId(graph.next_node_id().0 + u64::from(*gap)),
            labels: (0..3).filter(|l| labels >> l & 1 == 1).map(LabelId).collect(),
            properties: properties(value),
        },
        Step::DeleteNode(id) => Effect::DeleteNode { id: node(*id) },
        Step::CreateRelationship { start, end, type_id, value } => Effect::CreateRelationship {
            id: graph.next_relationship_id(),
            start: node(*start),
            end: node(*end),
            type_id: TypeId(u16::from(*type_id)),
            properties: properties(value),
        },
        Step::DeleteRelationship(id) => Effect::DeleteRelationship { id: relationship(*id) },
        Step::SetNode { id, key, value } => {
            Effect::SetNodeProperty { id: node(*id), key: KeyId(u32::from(*key)), value: value.clone() }
        }
        Step::SetRelationship { id, key, value } => Effect::SetRelationshipProperty {
            id: relationship(*id),
            key: KeyId(u32::from(*key)),
            value: value.clone(),
        },
        Step::Label { id, label, add: true } => {
            Effect::AddLabel { id: node(*id), label: LabelId(u16::from(*label)) }
        }
        Step::Label { id, label, add: false } => {
            Effect::RemoveLabel { id: node(*id), label: LabelId(u16::from(*label)) }
        }
    }
}

fn apply_to_model(model: &mut Model, effect: &Effect) {
    let set = |properties: &mut BTreeMap<u32, Value>, key: &KeyId, value: &Value| {
        if value.is_null() {
            properties.remove(&key.0)
        } else {
            properties.insert(key.0, value.clone())
        };
    };
    let as_map = |list: &[(KeyId, Value)]| list.iter().map(|(k, v)| (k.0, v.clone())).collect();
    match effect {
        Effect::CreateNode { id, labels, properties } => {
            model.nodes.insert(id.0, (labels.iter().map(|l| l.0).collect(), as_map(properties)));
        }
        Effect::DeleteNode { id } => {
            model.nodes.remove(&id.0);
        }
        Effect::CreateRelationship { id, start, end, type_id, properties } => {
            model.relationships.insert(id.0, (start.0, end.0, type_id.0, as_map(properties)));
        }
        Effect::DeleteRelationship { id } => {
            model.relationships.remove(&id.0);
        }
        Effect::SetNodeProperty { id, key, value } => {
            set(&mut model.nodes.get_mut(&id.0).expect("accepted").1, key, value);
        }
        Effect::SetRelationshipProperty { id, key, value } => {
            set(&mut model.relationships.get_mut(&id.0).expect("accepted").3, key, value);
        }
        Effect::AddLabel { id, label } => {
            model.nodes.get_mut(&id.0).expect("accepted").0.insert(label.0);
        }
        Effect::RemoveLabel { id, label } => {
            model.nodes.get_mut(&id.0).expect("accepted").0.remove(&label.0);
        }
        other => panic!("no such step: {other:?}"),
    }
}

fn violates_uniqueness(model: &Model) -> bool {
    let values =
        model.nodes.values().filter(|(labels, _)| labels.contains(&1)).filter_map(|(_, p)| p.get(&2));
    let mut seen = BTreeSet::new();
    values.map(|v| Equivalent(v.clone())).any(|v| !seen.insert(v))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn a_draft_matches_the_model(
        steps in prop::collection::vec(step(), 0..120),
        first_id in prop::sample::select(vec![0, (1 << 32) - 5, (1 << 40) - 5, limits::IDS_MAX - 20]),
    ) {
        let mut draft = initial_draft();
        draft.reserve_ids(NodeId(first_id), RelationshipId(first_id));
        draft.enable_undo_log(usize::MAX, samyama_graph::encode_effect);
        let empty = draft.clone();
        let (mut model, mut log) = (Model::default(), Vec::new());
        let mut older = Vec::new();
        for (number, step) in steps.iter().enumerate() {
            if number % 20 == 0 {
                older.push((draft.view(), model.clone(), draft.fingerprint()));
            }
            let effect = effect_of(step, first_id, &draft);
            let before = (draft.fingerprint(), draft.next_node_id());
            match draft.apply(&effect) {
                Ok(()) => {
                    apply_to_model(&mut model, &effect);
                    log.push(effect);
                }
                Err(_) => prop_assert_eq!((draft.fingerprint(), draft.next_node_id()), before),
            }
            prop_assert!(!violates_uniqueness(&model));
        }
        draft.verify().map_err(TestCaseError::fail)?;
        prop_assert_eq!(read_back(&draft), model);
        for (view, model, fingerprint) in older {
            view.verify().map_err(TestCaseError::fail)?;
            prop_assert_eq!(read_back(&view), model);
            prop_assert_eq!(view.fingerprint(), fingerprint);
            differences_match_the_model(&view, &draft)?;
        }
        let view = draft.view();
        the_undo_log_restores_the_graph(draft, &empty)?;
        replayed_effects_give_the_same_graph(empty, &log, &view)?;
        snapshots_give_the_same_graph(&view)?;
    }

    #[test]
    fn decoders_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = decode_effect(&mut &bytes[..]);
        let _ = read_snapshot(&mut &bytes[..]);
    }
}

fn differences_match_the_model(old: &Graph, new: &Graph) -> Result<(), TestCaseError> {
    let mut expected = BTreeSet::new();
    for (left, right) in [(read_back(old), read_back(new)), (read_back(new), read_back(old))] {
        let changed_keys = |ours: &BTreeMap<u32, Value>, others: &BTreeMap<u32, Value>| -> Vec<KeyId> {
            let is_same = |key| others.get(key).is_some_and(|value| compare::identical(value, &ours[key]));
            ours.keys().filter(|key| !is_same(*key)).map(|key| KeyId(*key)).collect()
        };
        for (id, (labels, properties)) in left.nodes.iter().map(|(id, node)| (NodeId(*id), node)) {
            let Some((other_labels, others)) = right.nodes.get(&id.0) else {
                expected.insert(Difference::Node(id));
                continue;
            };
            expected
                .extend(labels.difference(other_labels).map(|label| Difference::Label(id, LabelId(*label))));
            expected.extend(
                changed_keys(properties, others).into_iter().map(|key| Difference::NodeProperty(id, key)),
            );
        }
        for (id, (.., properties)) in left.relationships.iter().map(|(id, ours)| (RelationshipId(*id), ours))
        {
            let Some((.., others)) = right.relationships.get(&id.0) else {
                expected.insert(Difference::Relationship(id));
                continue;
            };
            let keys = changed_keys(properties, others).into_iter();
            expected.extend(keys.map(|key| Difference::RelationshipProperty(id, key)));
        }
    }
    prop_assert_eq!(BTreeSet::from_iter(old.differences(new)), expected);
    Ok(())
}

fn the_undo_log_restores_the_graph(mut draft: Draft, before: &Draft) -> Result<(), TestCaseError> {
    let name = Arc::from("D");
    for effect in [
        Effect::CreateToken { kind: TokenKind::Label, id: 3, name },
        Effect::DropIndex { name: "pair".into() },
        Effect::DropIndex { name: "words".into() },
        Effect::DropConstraint { name: "one".into() },
    ] {
        draft.apply(&effect).expect("valid effect");
    }
    let (mut rest, mut inverses) = (draft.undo_log().expect("the undo log is enabled"), Vec::new());
    while !rest.is_empty() {
        inverses.push(decode_effect(&mut rest).expect("decode succeeds"));
    }
    inverses.iter().rev().try_for_each(|inverse| draft.undo(inverse)).expect("valid effect");
    draft.verify().map_err(TestCaseError::fail)?;
    let stats = |graph: &Graph| {
        (graph.fingerprint(), graph.size_bytes(), graph.schema_epoch(), graph.next_index_id())
    };
    prop_assert_eq!(stats(&draft), stats(before));
    prop_assert_eq!(draft.indexes().collect::<Vec<_>>(), before.indexes().collect::<Vec<_>>());
    Ok(())
}

fn replayed_effects_give_the_same_graph(
    mut replayed: Draft,
    log: &[Effect],
    view: &View,
) -> Result<(), TestCaseError> {
    let mut bytes = Vec::new();
    log.iter().for_each(|effect| encode_effect(effect, &mut bytes));
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        let effect = decode_effect(&mut rest).map_err(|e| TestCaseError::fail(e.to_string()))?;
        replayed.apply(&effect).map_err(|e| TestCaseError::fail(e.to_string()))?;
    }
    prop_assert_eq!(replayed.fingerprint(), view.fingerprint());
    prop_assert_eq!(replayed.next_node_id(), view.next_node_id());
    Ok(())
}

fn snapshots_give_the_same_graph(view: &View) -> Result<(), TestCaseError> {
    let mut bytes = Vec::new();
    write_snapshot(view, &mut bytes).map_err(|e| TestCaseError::fail(e.to_string()))?;
    let loaded = read_snapshot(&mut &bytes[..]).map_err(|e| TestCaseError::fail(e.to_string()))?;
    loaded.verify().map_err(TestCaseError::fail)?;
    prop_assert_eq!((loaded.fingerprint(), loaded.size_bytes()), (view.fingerprint(), view.size_bytes()));
    prop_assert_eq!(loaded.next_node_id(), view.next_node_id());
    prop_assert_eq!(loaded.next_relationship_id(), view.next_relationship_id());
    prop_assert_eq!(loaded.indexes().collect::<Vec<_>>(), view.indexes().collect::<Vec<_>>());
    for at in (0..bytes.len()).step_by(1 + bytes.len() / 40) {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1 << (at % 8);
        prop_assert!(read_snapshot(&mut &flipped[..]).is_err(), "undetected bit flip at {}", at);
        prop_assert!(read_snapshot(&mut &bytes[..at]).is_err(), "undetected truncation at {}", at);
    }
    Ok(())
}

#[test]
fn an_index_cannot_mix_nodes_and_relationships() {
    let mut draft = initial_draft();
    let others = vec![EntityKind::Relationship(TypeId(0))];
    let mixed = IndexDefinition {
        id: draft.next_index_id(),
        name: Arc::from("mixed"),
        kind: IndexKind::Fulltext { others, analyzer: Arc::from("standard") },
        entity: EntityKind::Node(LabelId(0)),
        keys: vec![KeyId(0)],
        owner: None,
    };
    let before = draft.fingerprint();
    assert!(draft.apply(&Effect::CreateIndex(mixed)).is_err());
    assert_eq!(draft.fingerprint(), before);
}

#[test]
fn index_lookups_match_a_scan() {
    let mut draft = initial_draft();
    let values = [
        Value::Integer(1),
        Value::Float(1.0),
        Value::Float(1.5),
        Value::Integer(2),
        Value::from("a"),
        Value::from("ab"),
        Value::from("b"),
        Value::from(true),
        Value::Float(f64::NAN),
    ];
    for (id, value) in (0..).zip(values) {
        let properties = vec![(KeyId(0), value)];
        draft
            .apply(&Effect::CreateNode { id: NodeId(id), labels: vec![LabelId(0)], properties })
            .expect("valid");
    }
    let seek = |equal: &[Value], lower: Bound, upper: Bound, prefix: Option<&str>| {
        let mut out = Vec::new();
        let range = IndexRange {
            equal: equal.to_vec(),
            lower,
            upper,
            prefix: prefix.map(Arc::from),
            fragment: None,
            area: None,
        };
        draft.index_seek(IndexId(0), &range, &mut out);
        out
    };
    let all = || Bound::Unbounded;
    assert_eq!(seek(&[Value::Integer(1)], all(), all(), None), [0, 1]);
    assert_eq!(seek(&[Value::Float(f64::NAN)], all(), all(), None), [] as [u64; 0]);
    assert_eq!(seek(&[Value::Null], all(), all(), None), [] as [u64; 0]);
    assert_eq!(seek(&[], Bound::Excluded(Value::Integer(1)), all(), None), [2, 3]);
    assert_eq!(seek(&[], all(), Bound::Included(Value::Float(1.5)), None), [0, 1, 2]);
    assert_eq!(seek(&[], Bound::Included(Value::from("ab")), all(), None), [5, 6]);
    assert_eq!(seek(&[], all(), all(), Some("a")), [4, 5]);
    assert_eq!(seek(&[], all(), all(), None).len(), 9);
}

/// Generated schemas have thousands of indexes and constraints. All versions of the graph share them, and a
/// write reads only those that cover its labels.
#[test]
fn scales_to_thousands_of_indexes_and_constraints() {
    const COUNT: u32 = 4_200;
    let mut draft = initial_draft();
    let mut views = vec![draft.view()];
    for number in 0..COUNT {
        let name: Arc<str> = format!("L{number}").into();
        let label = 3 + number;
        draft
            .apply(&Effect::CreateToken { kind: TokenKind::Label, id: label, name: Arc::clone(&name) })
            .expect("create the label");
        let entity = EntityKind::Node(LabelId(label as u16));
        let index = IndexDefinition {
            id: draft.next_index_id(),
            name: Arc::clone(&name),
            kind: IndexKind::Range,
            entity,
            keys: vec![KeyId(0)],
            owner: (number % 2 == 0).then(|| Arc::clone(&name)),
        };
        let effect = if number % 2 == 0 {
            let (keys, index_id) = (vec![KeyId(0)], Some(index.id));
            let constraint =
                ConstraintDefinition { name, kind: ConstraintKind::Key, entity, keys, index: index_id };
            Effect::CreateConstraint { constraint, index: Some(index) }
        } else {
            Effect::CreateIndex(index)
        };
        draft.apply(&effect).expect("there is no bound");
        // A change after a view was taken copies little, however many indexes there are. If it copied them
        // all, this loop would be slow.
        views.push(draft.view());
        if views.len() > 3 {
            views.remove(0);
        }
    }
    let label = LabelId(3 + 7);
    let properties = vec![(KeyId(0), Value::Integer(1))];
    draft.apply(&Effect::CreateNode { id: NodeId(0), labels: vec![label], properties }).expect("valid");
    let covering: Vec<_> =
        draft.indexes_on(EntityKind::Node(label)).map(|index| index.name.as_ref()).collect();
    assert_eq!(covering, ["L7"]);
    assert_eq!(draft.index_named("L7").map(|index| draft.index_statistics(index.id)), Some((1, 1)));
    for number in (0..COUNT).step_by(2) {
        draft
            .apply(&Effect::DropConstraint { name: format!("L{number}").into() })
            .expect("the entity exists");
    }
    assert_eq!(draft.indexes().filter(|index| index.name.starts_with('L')).count() as u32, COUNT / 2);
    assert_eq!(draft.constraints().count(), 1, "only the preexisting one");
    draft.verify().expect("indexes match a scan");
}

#[test]
fn the_maximum_index_id_is_rejected() {
    let mut draft = initial_draft();
    let first = draft.indexes().next().expect("an index").clone();
    let last = IndexDefinition { id: IndexId(u32::MAX), name: Arc::from("last"), ..first };
    assert!(matches!(draft.apply(&Effect::CreateIndex(last)), Err(ApplyError::Inconsistent(_))));
    assert_eq!(draft.indexes().count(), 6);
}
