//! An online build must produce the same index as a full scan, whichever versions it followed.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use proptest::collection::vec;
use proptest::prelude::*;
use samyama_graph::*;

const NODES: u64 = 2_100;
const KEY: KeyId = KeyId(0);
const INDEX: IndexId = IndexId(0);

fn value(number: u64) -> Value {
    match number % 4 {
        0 => Value::Integer(number as i64),
        1 => format!("word {number}").into(),
        2 => vec![Value::Float(number as f64); 32].into(),
        _ => vec![Value::Float(number as f64); 2].into(),
    }
}

fn create(id: u64, number: u64) -> Effect {
    Effect::CreateNode { id: NodeId(id), labels: vec![LabelId(0)], properties: vec![(KEY, value(number))] }
}

/// Returns a follower's graph that has just applied a new index. None means a uniqueness constraint.
fn populating(kind: Option<IndexKind>) -> Draft {
    let mut draft = Draft::new(&View::default().with_deferred_builds(false));
    for (kind, id) in [(TokenKind::Label, 0), (TokenKind::Label, 1), (TokenKind::PropertyKey, 0)] {
        draft.apply(&Effect::CreateToken { kind, id, name: id.to_string().into() }).unwrap();
    }
    (0..NODES).for_each(|id| draft.apply(&create(id, id)).unwrap());
    let (entity, owner) = (EntityKind::Node(LabelId(0)), kind.is_none().then(|| "i".into()));
    let index = IndexDefinition {
        id: INDEX,
        name: "i".into(),
        kind: kind.unwrap_or(IndexKind::Range),
        entity,
        keys: vec![KEY],
        owner,
    };
    let effect = match index.owner.clone() {
        None => Effect::CreateIndex(index),
        Some(name) => Effect::CreateConstraint {
            constraint: ConstraintDefinition {
                name,
                kind: ConstraintKind::Unique,
                entity,
                keys: vec![KEY],
                index: Some(INDEX),
            },
            index: Some(index),
        },
    };
    draft.apply(&effect).unwrap();
    draft
}

fn kinds() -> impl Strategy<Value = IndexKind> {
    prop::sample::select(vec![
        IndexKind::Range,
        IndexKind::Text,
        IndexKind::Fulltext { others: vec![EntityKind::Node(LabelId(1))], analyzer: "standard".into() },
        IndexKind::Vector { dimensions: None, options: Similarity::Euclidean.into() },
    ])
}

fn effects() -> impl Strategy<Value = Effect> {
    (0..6, prop_oneof![0..20_u64, 0..NODES, 70_000..70_010_u64], 0..20_u64).prop_map(|(kind, id, number)| {
        let (id, label) = (NodeId(id), LabelId(number as u16 % 2));
        match kind {
            0 => create(id.0, number),
            1 => Effect::DeleteNode { id },
            2 => Effect::AddLabel { id, label },
            3 => Effect::RemoveLabel { id, label },
            4 => Effect::SetNodeProperty { id, key: KEY, value: Value::Null },
            _ => Effect::SetNodeProperty { id, key: KEY, value: value(number) },
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn a_build_follows_any_branch(kind in kinds(), branches in vec((0..9_usize, vec(effects(), 0..80), 0..9_usize), 1..6)) {
        let mut versions = vec![populating(Some(kind))];
        for (parent, effects, followed) in branches {
            let mut draft = versions[parent % versions.len()].clone();
            effects.iter().for_each(|effect| drop(draft.apply(effect)));
            let round = draft.population(INDEX).unwrap().run_round(&versions[followed % versions.len()], &|| true);
            prop_assert_eq!(round.unwrap(), BuildRound::Done);
            let installed = draft.with_index(INDEX);
            prop_assert!(!installed.is_populating(INDEX) && installed.fingerprint() == draft.fingerprint());
            installed.verify().map_err(TestCaseError::fail)?;
            versions.push(draft);
        }
    }
}

/// Applies changes to every other node, ignoring failures. The last key means creating and dropping a
/// constraint.
fn change(draft: &mut Draft, parity: u64, steps: &[(u64, u64)]) -> Vec<Effect> {
    let effects_of = |&(node, key): &(u64, u64)| {
        let (id, entity, name) =
            (NodeId(2 * node + parity), EntityKind::Node(LabelId(1)), "temporary".into());
        let constraint =
            ConstraintDefinition { name, kind: ConstraintKind::Exists, entity, keys: vec![KEY], index: None };
        match key {
            0 => vec![Effect::DeleteNode { id }],
            1 => vec![
                Effect::AddLabel { id, label: LabelId(1) },
                Effect::SetNodeProperty { id, key: KEY, value: Value::Null },
            ],
            2..6 => vec![Effect::SetNodeProperty { id, key: KEY, value: value(NODES + key) }],
            _ => vec![
                Effect::CreateConstraint { constraint, index: None },
                Effect::DropConstraint { name: "temporary".into() },
            ],
        }
    };
    steps.iter().flat_map(effects_of).filter(|effect| draft.apply_uncommitted(effect).is_ok()).collect()
}

#[test]
fn a_rebased_draft_equals_the_log_order() {
    let (mut start, rebased) = (populating(None), std::cell::Cell::new(0));
    start.apply_uncommitted(&create(NODES, NODES)).unwrap();
    let steps = || vec((0..2_u64, 0..7_u64), 0..4);
    proptest!(ProptestConfig::with_cases(3_000), |(ours in steps(), others in steps(), rewrites in 0..3)| {
        // The head need not descend from the base: it may have been built from other effects.
        let (mut base, mut head) = (start.clone(), start.clone());
        (0..rewrites).for_each(|_| base.apply(&Effect::SetNodeProperty { id: NodeId(9), key: KEY, value: value(9) }).unwrap());
        let mut draft = base.clone();
        let (ours, between) = (change(&mut draft, 0, &ours), change(&mut head, 1, &others));
        if let Some(merged) = draft.rebased(&base, &head, between.iter()) {
            rebased.set(rebased.get() + 1);
            ours.iter().try_for_each(|effect| head.apply(effect))?;
            prop_assert_eq!(merged.fingerprint(), head.fingerprint());
        }
    });
    assert!(rebased.get() > 500);
}

#[test]
fn a_rewrite_of_unique_keys_is_rebased_unless_one_of_its_keys_was_taken() {
    let mut base = populating(None);
    base.apply_uncommitted(&create(NODES, NODES)).unwrap();
    let mut draft = base.clone();
    change(&mut draft, 0, &[(0, 2), (0, 3), (1, 4)]);
    let is_rebased = [2, 3, 5].map(|key| {
        let mut head = base.clone();
        let between = change(&mut head, 1, &[(0, key)]);
        draft.clone().rebased(&base, &head, between.iter()).is_some()
    });
    assert_eq!(is_rebased, [false, false, true]);
}

#[test]
fn an_interrupted_round_leaves_no_content() {
    let (draft, calls) = (populating(Some(IndexKind::Text)), std::cell::Cell::new(0));
    let build = draft.population(INDEX).unwrap();
    let round = build.run_round(&draft, &|| calls.replace(calls.get() + 1) != 20);
    assert_eq!((round.unwrap(), build.is_caught_up(&draft)), (BuildRound::Interrupted, false));
    assert!(build.progress() > 0.0);
}

#[test]
fn a_new_leader_enforces_a_constraint_whose_index_is_populating() {
    let mut follower = populating(None);
    follower
        .apply(&Effect::CreateNode { id: NodeId(NODES), labels: vec![], properties: vec![(KEY, value(7))] })
        .unwrap();
    for duplicate in [
        create(NODES + 1, 7),
        Effect::AddLabel { id: NodeId(NODES), label: LabelId(0) },
        Effect::SetNodeProperty { id: NodeId(1), key: KEY, value: value(7) },
    ] {
        assert!(follower.is_populating(INDEX));
        let rejected = follower.clone().apply_uncommitted(&duplicate);
        assert!(matches!(rejected, Err(ApplyError::UniquenessViolated { existing: 7, .. })), "{rejected:?}");
    }
}

#[test]
fn a_rescan_reserves_the_current_size_of_the_index() {
    let (mut draft, held) = (populating(Some(IndexKind::Range)), Arc::new(AtomicUsize::new(0)));
    let build = Arc::clone(draft.population(INDEX).unwrap());
    let reserved = Arc::clone(&held);
    let resize = move |bytes| {
        reserved.store(bytes, Ordering::Relaxed);
    };
    build.reserve::<()>(1 << 30, |_| Ok(Box::new(resize))).unwrap();
    build.run_round(&draft, &|| true).unwrap();
    for scan in 1..3 {
        (scan * NODES..(scan + 1) * NODES).for_each(|id| draft.apply(&create(id, id)).unwrap());
        let observed = std::cell::Cell::new(0);
        build
            .run_round(&draft, &|| {
                observed.set(held.load(Ordering::Relaxed));
                true
            })
            .unwrap();
        let needed = draft.index_growth_bytes(&Effect::CreateIndex(build.index().unwrap().clone()));
        assert_eq!((observed.get(), held.load(Ordering::Relaxed)), (needed, 0));
    }
}

#[test]
fn a_string_weighs_more_in_an_index_that_splits_it() {
    let weight = |kind, bytes| {
        let effect = Effect::SetNodeProperty { id: NodeId(0), key: KEY, value: "a".repeat(bytes).into() };
        populating(Some(kind)).weight_of(&effect, 0)
    };
    let fulltext = IndexKind::Fulltext { others: Vec::new(), analyzer: "standard".into() };
    assert_eq!([IndexKind::Range, IndexKind::Text, fulltext].map(|kind| weight(kind, 800)), [1, 51, 51]);
    assert_eq!(weight(IndexKind::Text, 2_000), 1, "a long string has no trigrams");
}

#[test]
fn setting_one_field_of_a_fulltext_index_does_not_analyze_the_others() {
    let (title, body) = (KEY, KeyId(1));
    let updates_for_title = |body_words: usize| {
        let mut draft = Draft::new(&View::default());
        for (kind, id) in [(TokenKind::Label, 0), (TokenKind::PropertyKey, 0), (TokenKind::PropertyKey, 1)] {
            draft.apply(&Effect::CreateToken { kind, id, name: id.to_string().into() }).unwrap();
        }
        let kind = IndexKind::Fulltext { others: Vec::new(), analyzer: "standard".into() };
        let (entity, keys) = (EntityKind::Node(LabelId(0)), vec![body, title]);
        let index = IndexDefinition { id: INDEX, name: "i".into(), kind, entity, keys, owner: None };
        draft.apply(&Effect::CreateIndex(index)).unwrap();
        let properties = vec![(title, "old".into()), (body, "word ".repeat(body_words).into())];
        draft.apply(&Effect::CreateNode { id: NodeId(0), labels: vec![LabelId(0)], properties }).unwrap();
        let before = draft.updates();
        draft.apply(&Effect::SetNodeProperty { id: NodeId(0), key: title, value: "new".into() }).unwrap();
        draft.updates() - before
    };
    assert_eq!(updates_for_title(1_000), updates_for_title(1));
}

#[test]
fn a_draft_is_rebased_over_tokens_and_does_not_undo_them() {
    let mut base = populating(Some(IndexKind::Range));
    base.enable_undo_log(usize::MAX, samyama_graph::encode_effect);
    let first = base.token_counts().2;
    let tokens = [0, 1, 2, 3].map(|n| Effect::CreateToken {
        kind: TokenKind::PropertyKey,
        id: first + n,
        name: format!("new{n}").into(),
    });
    let nodes = [0, 1, 2].map(|n| create(NODES + n, NODES + n));
    let (mut draft, mut head) = (base.clone(), base.clone());
    for effect in [&nodes[0], &tokens[0], &nodes[1], &tokens[1], &nodes[2]] {
        draft.apply(effect).unwrap();
    }
    // The draft creates two tokens and adopts one. The last is created later.
    tokens[..3].iter().for_each(|token| head.apply(token).unwrap());
    base.adopt_tokens(&head);
    draft.adopt_tokens(&head);
    head.apply(&tokens[3]).unwrap();
    head.finish_transaction(head.transaction_number() + 1);

    let merged = draft.rebased(&base, &head, tokens.iter()).unwrap();
    nodes.iter().for_each(|node| head.apply(node).unwrap());
    assert_eq!((merged.fingerprint(), merged.schema_epoch()), (head.fingerprint(), head.schema_epoch()));
    assert_eq!(merged.undo_log(), head.undo_log());
}
