//! Compares searches with brute force, for HNSW graphs of varying staleness.

use std::cell::Cell;
use std::sync::Arc;

use super::*;
use crate::{
    Census, Defragmentation, Draft, Effect, EntityKind, Graph, IndexDefinition, IndexId, IndexKind, KeyId,
    LabelId, NodeId, Occupancy, TokenKind, read_snapshot,
};

const LEN: u64 = 6_000;
const INDEX: IndexId = IndexId(0);

/// Returns a point of a cube with its corner at `offset`.
fn point(seed: u64, offset: f32) -> Value {
    let mut state = seed;
    let number = |_| {
        for _ in 0..3 {
            state = (state ^ (state >> 29)).wrapping_mul(0xBF58_476D_1CE4_E5B9).wrapping_add(1);
        }
        Value::Float(f64::from((state >> 48) as f32 / 65_536.0 + offset))
    };
    Value::from((0..18).map(number).collect::<Vec<_>>())
}

fn apply(draft: &mut Draft, effects: impl IntoIterator<Item = Effect>) {
    effects.into_iter().for_each(|effect| draft.apply(&effect).expect("valid effect"));
    draft.finish_transaction(draft.transaction_number() + 1);
}

fn create(id: u64, vector: Value) -> Effect {
    Effect::CreateNode { id: NodeId(id), labels: vec![LabelId(0)], properties: vec![(KeyId(0), vector)] }
}

fn set(id: u64, value: Value) -> Effect {
    Effect::SetNodeProperty { id: NodeId(id), key: KeyId(0), value }
}

fn indexed(options: impl Into<VectorOptions>, vector: impl Fn(u64) -> Value) -> Draft {
    let mut draft = Draft::default();
    let token = |kind| Effect::CreateToken { kind, id: 0, name: "v".into() };
    apply(&mut draft, [TokenKind::Label, TokenKind::PropertyKey].map(token));
    apply(&mut draft, (0..LEN).map(|id| create(id, vector(id))));
    let (kind, entity) =
        (IndexKind::Vector { dimensions: None, options: options.into() }, EntityKind::Node(LabelId(0)));
    let index =
        IndexDefinition { id: INDEX, name: "v".into(), kind, entity, keys: vec![KeyId(0)], owner: None };
    apply(&mut draft, [Effect::CreateIndex(index)]);
    draft
}

fn build(graph: &Graph) {
    for mut builder in graph.request_vector_builds() {
        while builder.step() != BuildProgress::Finished {}
    }
}

/// Checks scores and recall, and returns the average number of entities visited.
fn check(graph: &Graph, offset: f32, accepts: fn(u64) -> bool) -> u64 {
    const QUERIES: u64 = 20;
    let similarity = graph.vectors.get(INDEX).expect("the index exists").options.similarity;
    let stored: Vec<_> = (0..graph.next_node_id().0)
        .filter(|id| accepts(*id) && graph.has_label(NodeId(*id), LabelId(0)))
        .filter_map(|id| Some((id, components(&graph.node_property(NodeId(id), KeyId(0)))?)))
        .filter(|(_, numbers)| numbers.len() == 18)
        .collect();
    let (visits, mut hits, mut default_hits) = (Cell::new(0), 0, 0);
    let filter = &|id| {
        visits.set(visits.get() + 1);
        accepts(id)
    };
    for value in (0..QUERIES).map(|seed| point(seed * 501, offset)) {
        let (numbers, query) = (components(&value).unwrap(), &Vector::from_value(&value).unwrap());
        let mut all: Vec<_> =
            stored.iter().map(|(id, v)| (*id, similarity.score(v, &numbers).unwrap())).collect();
        all.sort_by(|a, b| b.1.total_cmp(&a.1));
        let search =
            VectorSearch { query, count: 10, is_exact: false, candidates: Some(32), among: None, filter };
        let ranks = |search| -> Vec<usize> {
            let found = graph.nearest_vectors::<()>(INDEX, search, &|| Ok(())).unwrap();
            let rank =
                |(id, score): (u64, f64)| all.iter().position(|a| a.0 == id && (a.1 - score).abs() < 1e-14);
            found.into_iter().map(|hit| rank(hit).expect("the entity exists with this score")).collect()
        };
        assert_eq!(ranks(VectorSearch { is_exact: true, filter: &accepts, ..search }), Vec::from_iter(0..10));
        let by_default = ranks(VectorSearch { candidates: None, filter: &accepts, ..search });
        default_hits += by_default.iter().filter(|rank| **rank < 10).count() as u64;
        let found = ranks(search);
        assert!(found.len() == 10 && found.is_sorted_by(|a, b| a < b), "{found:?}");
        hits += found.iter().filter(|rank| **rank < 10).count() as u64;
    }
    assert!(hits * 100 >= QUERIES * 10 * 95, "only {hits} of the nearest were found");
    assert!(default_hits * 100 >= QUERIES * 10 * 99, "the default search found only {default_hits}");
    visits.get() / QUERIES
}

#[test]
fn equal_vectors_score_one_and_opposite_ones_zero() {
    assert_eq!(Similarity::Cosine.score(&[1.0, 0.0], &[2.0, 0.0]), Some(1.0));
    assert_eq!(Similarity::Cosine.score(&[1.0, 0.0], &[-1.0, 0.0]), Some(0.0));
    assert_eq!(Similarity::Cosine.score(&[1.0, 0.0], &[0.0, 3.0]), Some(0.5));
    assert_eq!(Similarity::Cosine.score(&[0.0, 0.0], &[0.0, 3.0]), None);
    assert_eq!(Similarity::Euclidean.score(&[1.0, 1.0], &[1.0, 1.0]), Some(1.0));
    assert_eq!(Similarity::Euclidean.score(&[0.0], &[3.0]), Some(0.1));
}

#[test]
fn searches_are_correct_before_during_and_after_the_build() {
    let mut bytes = Vec::new();
    crate::write_snapshot(&indexed(Similarity::Cosine, |id| point(id, -0.5)).freeze(), &mut bytes).unwrap();
    let view = read_snapshot(&mut &bytes[..]).unwrap();
    let mut builder = view.request_vector_builds().pop().expect("the index is large enough");
    assert_eq!((view.index_progress(INDEX), check(&view, -0.5, |_| true)), (0.0, LEN));
    while builder.step() == BuildProgress::Behind {
        assert!((0.1..1.0).contains(&view.index_progress(INDEX)));
        check(&view, -0.5, |_| true);
    }
    assert_eq!((view.index_progress(INDEX), builder.step()), (1.0, BuildProgress::Finished));
    assert!(view.request_vector_builds().is_empty());
    assert!(check(&view, -0.5, |_| true) < LEN / 10);
    assert!(check(&view, -0.5, |id| id % 2 == 0) < LEN / 5);
    let visits = check(&view, -0.5, |id| id % 500 == 0);
    assert!(
        (LEN..LEN + 300).contains(&visits),
        "a selective filter falls back to a scan immediately: {visits}"
    );
}

#[test]
fn results_match_the_version_despite_a_stale_cache() {
    let mut draft = indexed(Similarity::Euclidean, |id| point(id, 0.0));
    let old = draft.view();
    let change = |id: u64| match id / 3 % 6 {
        0 => Effect::DeleteNode { id: NodeId(id) },
        1 => Effect::RemoveLabel { id: NodeId(id), label: LabelId(0) },
        2 => set(id, Value::from(vec![Value::Float(1.0)])),
        3 => set(id, Value::Null),
        4 => set(id, point(id + LEN, 0.0)),
        _ => create(id + LEN, point(id + LEN, 0.0)),
    };
    apply(&mut draft, (0..LEN / 2).step_by(3).map(change));
    assert_eq!((old.verify(), draft.verify()), (Ok(()), Ok(())));
    for built in [&*old, &*draft] {
        build(built);
        assert!(check(&old, 0.0, |_| true) < LEN / 4);
        assert!(check(&draft, 0.0, |_| true) < LEN / 4);
    }
}

#[test]
fn vectors_with_equal_quantized_forms_are_found() {
    let draft = indexed(Similarity::Euclidean, |id| point(if id % 2 == 0 { id % 20 * 501 } else { id }, 1e3));
    build(&draft);
    assert!(check(&draft, 1e3, |_| true) < LEN / 10);
}

#[test]
fn replaced_and_deleted_vectors_are_freed() {
    let mut draft = indexed(Similarity::Cosine, |id| point(id, -0.5));
    let built = |graph: &Graph| graph.vectors.get(INDEX).unwrap().spaces[&18].cache.built().unwrap();
    build(&draft);
    apply(&mut draft, (0..4_000).map(|id| set(id, point(id + LEN, -0.5))));
    build(&draft);
    assert!(!built(&draft).hnsw.needs_rebuild());
    assert!(check(&draft, -0.5, |_| true) < LEN / 10);
    apply(&mut draft, (100..LEN).map(|id| Effect::DeleteNode { id: NodeId(id) }));
    build(&draft);
    assert!(built(&draft).vectors.is_empty());
    assert_eq!(check(&draft, -0.5, |_| true), 100);
}

#[test]
fn an_index_above_the_threshold_has_one_builder_until_dropped() {
    let last = APPROXIMATE_MIN as u64 - 1;
    let mut draft = indexed(Similarity::Cosine, |id| if id < last { point(id, 0.0) } else { "text".into() });
    assert!(draft.request_vector_builds().is_empty());
    let mut add = |id| {
        apply(&mut draft, [set(id, point(id, 0.0))]);
        draft.request_vector_builds().pop()
    };
    let first = add(last).expect("the threshold is reached");
    assert!(add(last + 1).is_none());
    drop(first);
    let mut second = add(last + 2).expect("the first builder is gone");
    apply(&mut draft, [Effect::DropIndex { name: "v".into() }]);
    assert_eq!(second.step(), BuildProgress::Finished);
}

#[test]
fn a_stale_saved_graph_is_usable_immediately() {
    let mut draft = indexed(Similarity::Cosine, |id| point(id, -0.5));
    let mut builder = draft.request_vector_builds().pop().unwrap();
    while builder.step() == BuildProgress::Behind {}
    let saved = builder.save().unwrap();
    assert!(builder.save().is_none());
    apply(
        &mut draft,
        (0..LEN)
            .step_by(50)
            .map(|id| set(id, if id % 100 == 0 { Value::Null } else { point(id + LEN, -0.5) })),
    );
    let mut bytes = Vec::new();
    crate::write_snapshot(&draft.freeze(), &mut bytes).unwrap();
    assert!(bytes.len() < LEN as usize * 18 * 5, "a number takes four bytes");
    let view = read_snapshot(&mut &bytes[..]).unwrap();
    let mut builder = view.request_vector_builds().pop().unwrap();
    assert!(builder.load(&saved[..saved.len() - 1]).is_err());
    builder.load(&saved).unwrap();
    assert!(check(&view, -0.5, |_| true) < LEN / 10);
    assert_eq!(builder.step(), BuildProgress::CaughtUp);
    assert!(check(&view, -0.5, |_| true) < LEN / 10);
    let changed = indexed(Similarity::Cosine, |id| point(if id % 10 == 0 { id + LEN } else { id }, -0.5));
    let mut builder = changed.request_vector_builds().pop().unwrap();
    builder.load(&saved).unwrap();
    assert_eq!(builder.step(), BuildProgress::Behind, "many misplaced points start a rebuild");
    let other = indexed(Similarity::Cosine, |id| point(id + 1, -0.5));
    assert!(other.request_vector_builds()[0].load(&saved).is_err());
}

#[test]
fn tuning_survives_a_snapshot_and_shapes_the_graph() {
    let saved_bytes = |tuning| {
        let (options, mut bytes) = (VectorOptions { similarity: Similarity::Cosine, tuning }, Vec::new());
        crate::write_snapshot(&indexed(options, |id| point(id, -0.5)).freeze(), &mut bytes).unwrap();
        let view = read_snapshot(&mut &bytes[..]).unwrap();
        assert_eq!(view.vectors.get(INDEX).unwrap().options, options);
        let mut builder = view.request_vector_builds().pop().unwrap();
        while builder.step() == BuildProgress::Behind {}
        builder.save().unwrap().len()
    };
    let exact = Tuning { is_quantized: false, ..Tuning::default() };
    let default_bytes = saved_bytes(exact);
    assert!(saved_bytes(Tuning { m: 1, ..exact }) < default_bytes);
    assert!(saved_bytes(Tuning { ef_construction: 1, ..exact }) < default_bytes);
}

/// Returns a list that is long enough to be packed, so that an index shares it with the property.
fn packed_point(seed: u64) -> Value {
    let numbers = components(&point(seed, -0.5)).unwrap().repeat(2);
    numbers.into_iter().map(Value::Float).collect::<Vec<_>>().into()
}

/// Returns the memory of the properties and the indexes.
fn used_bytes(graph: &Graph) -> u64 {
    let usage = graph.memory_usage(&[]);
    usage.properties + usage.indexes.iter().map(|(_, bytes)| bytes).sum::<u64>()
}

/// Returns each indexed vector's address and its number of owners.
fn allocations(graph: &Graph) -> Vec<(*const f32, usize)> {
    let vectors = graph.vectors.all()[0].spaces.values().flat_map(|space| space.vectors.values());
    vectors.map(|vector| (vector.numbers().as_ptr(), Arc::strong_count(vector.allocation()))).collect()
}

#[test]
fn defragmentation_moves_a_vector_for_all_its_owners() {
    for vector in [|id| point(id, -0.5), packed_point] {
        let mut draft = indexed(Similarity::Cosine, vector);
        let first = draft.indexes().next().unwrap().clone();
        let (id, name, entity) = (IndexId(1), "w".into(), EntityKind::Node(LabelId(1)));
        let label = Effect::CreateToken { kind: TokenKind::Label, id: 1, name: "w".into() };
        apply(&mut draft, [label, Effect::CreateIndex(IndexDefinition { id, name, entity, ..first })]);
        apply(&mut draft, (LEN..3 * LEN).map(|id| create(id, vector(id))));
        apply(&mut draft, (0..3 * LEN).map(|id| Effect::AddLabel { id: NodeId(id), label: LabelId(1) }));
        apply(&mut draft, (0..3 * LEN).filter(|id| id % 4 != 0).map(|id| set(id, Value::Null)));
        let mut view = draft.freeze();
        build(&view);
        let (before, bytes) = (allocations(&view), used_bytes(&view));

        let mut occupancy = Occupancy::default();
        assert!(Census::default().step(&view, &mut occupancy, usize::MAX).is_none());
        let mut pass = Defragmentation::new(occupancy.into());
        while let Some(next) = pass.step(&view, 2_000) {
            view = next;
        }
        let builders = view.request_vector_builds();
        assert!(view.duplicated_bytes() > 0);
        for mut builder in builders {
            while builder.step() != BuildProgress::Finished {}
        }
        assert_eq!((view.duplicated_bytes(), view.verify()), (0, Ok(())));
        let moved = before.iter().zip(allocations(&view)).filter(|(old, new)| old.0 != new.0).count();
        assert!(moved > before.len() / 2, "{moved} of {}", before.len());
        assert!(used_bytes(&view) <= bytes + bytes / 50, "the owners share their copies");
        let (query, filter) = (&Vector::from_value(&vector(8)).unwrap(), &|_| true);
        let search = VectorSearch { query, count: 1, is_exact: false, candidates: None, among: None, filter };
        assert_eq!(view.nearest_vectors::<()>(INDEX, search, &|| Ok(())), Ok(vec![(8, 1.0)]));
    }
}

#[test]
fn writing_the_same_vectors_again_does_not_duplicate_them() {
    let vector = |id| packed_point(id % LEN);
    let delete = |id| Effect::DeleteNode { id: NodeId(id) };
    let mut draft = indexed(Similarity::Cosine, vector);
    let rewrites: [Vec<Vec<Effect>>; _] = [
        vec![(0..LEN).map(|id| set(id, vector(id))).collect()],
        vec![(0..LEN).flat_map(|id| [delete(id), create(LEN + id, vector(id))]).collect()],
        vec![
            (2 * LEN..3 * LEN).map(|id| create(id, vector(id))).collect(),
            (LEN..2 * LEN).map(delete).collect(),
        ],
    ];
    build(&draft);
    for transactions in rewrites {
        for effects in transactions {
            apply(&mut draft, effects);
            build(&draft);
        }
        // The property, the index and the HNSW graph. A search may have missed a few duplicates.
        let shared = allocations(&draft).iter().filter(|(_, owners)| *owners >= 3).count() as u64;
        assert!(shared > LEN / 100 * 99, "{shared}");
    }
}

#[test]
fn overwriting_a_vector_keeps_the_sign_of_a_zero() {
    let vector = |zero| {
        Value::from((0..36).map(|at| Value::Float(if at == 0 { zero } else { 1.0 })).collect::<Vec<_>>())
    };
    let mut draft = indexed(Similarity::Cosine, |_| vector(0.0));
    apply(&mut draft, [set(0, vector(-0.0))]);
    let stored = draft.node_property_reader(KeyId(0)).get(0).to_value();
    assert!(crate::compare::identical(&stored, &vector(-0.0)) && draft.verify().is_ok());
}
