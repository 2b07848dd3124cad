//! Defragmentation moves every structure of a graph, and changes neither its content nor what it shares.

use std::sync::Arc;

use samyama_graph::*;

const NODES: u64 = 3_000;
const LABEL: LabelId = LabelId(0);
const STEP_BYTES: usize = 2_000;

fn properties(id: u64, salt: u64) -> Vec<(KeyId, Value)> {
    let text = |number: u64| Value::from(format!("word{} graph{salt} {number:0130}", number % 50));
    let values = [
        text(id),
        Value::Integer(id as i64),
        vec![text(id), text(id + 1)].into(),
        vec![Value::Float(id as f64); 32].into(),
        Value::Bytes(id.to_le_bytes()[..].into()),
        if id.is_multiple_of(2) { Value::Float(0.5) } else { text(id) },
    ];
    (0..).map(KeyId).zip(values).collect()
}

fn schema() -> Vec<Effect> {
    let kinds = [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey];
    let tokens = kinds
        .into_iter()
        .flat_map(|kind| (0..6).map(move |id| Effect::CreateToken { kind, id, name: id.to_string().into() }));
    let indexes = [
        (IndexKind::Range, vec![0]),
        (IndexKind::Range, vec![1]),
        (IndexKind::Range, vec![2]),
        (IndexKind::Range, vec![0, 1]),
        (IndexKind::Text, vec![5]),
        (IndexKind::Fulltext { others: Vec::new(), analyzer: "standard".into() }, vec![0]),
    ];
    let indexes = (0..).zip(indexes).map(|(id, (kind, keys))| {
        Effect::CreateIndex(IndexDefinition {
            id: IndexId(id),
            name: id.to_string().into(),
            kind,
            entity: EntityKind::Node(LABEL),
            keys: keys.into_iter().map(KeyId).collect(),
            owner: None,
        })
    });
    tokens.chain(indexes).collect()
}

/// Returns a graph that uses about a third of each page, because others grew at the same time.
fn fragmented_graph() -> View {
    let mut drafts = [(); 3].map(|()| Draft::default());
    for draft in &mut drafts {
        schema().iter().for_each(|effect| draft.apply(effect).unwrap());
    }
    for id in 0..NODES {
        for (salt, draft) in (0..).zip(&mut drafts) {
            let labels = (0..=id % 5).map(|label| LabelId(label as u16)).collect();
            draft
                .apply(&Effect::CreateNode { id: NodeId(id), labels, properties: properties(id, salt) })
                .unwrap();
            // One node has a tree of relationships, and some have a slice of their own.
            for (offset, end) in (0..).zip([0, id % 40, id / 2]) {
                let (start, end, type_id) = (NodeId(id), NodeId(end), TypeId(offset as u16));
                let (id, properties) = (RelationshipId(3 * id + offset), vec![(KeyId(1), Value::Float(0.5))]);
                draft.apply(&Effect::CreateRelationship { id, start, end, type_id, properties }).unwrap();
            }
        }
    }
    let [draft, ..] = drafts;
    draft.freeze()
}

fn defragmentation_of(graph: &Graph, shared_bytes_max: u64) -> Defragmentation {
    let (mut occupancy, mut census) = (Occupancy::default(), Some(Census::default()));
    while let Some(rest) = census {
        census = rest.step(graph, &mut occupancy, STEP_BYTES);
    }
    occupancy.choose_drained_slices(shared_bytes_max);
    Defragmentation::new(Arc::new(occupancy))
}

fn complete(mut view: View, pass: &mut Defragmentation) -> View {
    while let Some(next) = pass.step(&view, STEP_BYTES) {
        assert!(view.is_rearranged_in(&next));
        assert!(next.duplicated_bytes() - view.duplicated_bytes() < 50_000, "a step is short");
        view = next;
    }
    view
}

fn total_bytes(graph: &Graph) -> u64 {
    let MemoryUsage { nodes, relationships, properties, indexes, .. } = graph.memory_usage(&[]);
    nodes + relationships + properties + indexes.iter().map(|(_, bytes)| bytes).sum::<u64>()
}

fn snapshot(graph: &View) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_snapshot(graph, &mut bytes).unwrap();
    bytes
}

#[test]
fn a_pass_moves_the_graph_and_reports_what_an_old_view_keeps() {
    let old = fragmented_graph();
    let bytes = total_bytes(&old);
    let new = complete(old.clone(), &mut defragmentation_of(&old, u64::MAX));
    assert_eq!((new.verify(), new.differences(&old).next()), (Ok(()), None));
    assert!(snapshot(&new) == snapshot(&old));
    assert!(new.memory_usage(std::slice::from_ref(&old)).old_views > bytes / 10 * 9);
    assert!(new.duplicated_bytes() > bytes / 10 * 8);
    drop(old);
    assert_eq!(new.duplicated_bytes(), 0);
}

#[test]
fn entities_and_indexes_share_their_values_afterwards() {
    for shared_bytes_max in [0, 100_000, u64::MAX] {
        let old = fragmented_graph();
        let (bytes, mut pass) = (total_bytes(&old), defragmentation_of(&old, shared_bytes_max));
        let new = complete(old, &mut pass);
        drop(pass);
        // Inner nodes of an index get their own copies of some keys.
        assert!(total_bytes(&new) <= bytes + bytes / 50, "{} of {bytes}", total_bytes(&new));
    }
}

#[test]
fn a_pass_continues_across_writes_and_repeats_steps_that_were_discarded() {
    let mut view = fragmented_graph();
    let (mut expected, mut pass) = (Draft::new(&view), defragmentation_of(&view, u64::MAX));
    for step in 0.. {
        let Some(next) = pass.step(&view, STEP_BYTES) else { break };
        let mut draft = Draft::new(if step % 3 == 0 { &view } else { &next });
        let (key, value) = properties(NODES + step, 0).swap_remove(step as usize % 6);
        let effect = Effect::SetNodeProperty { id: NodeId(step * 7 % NODES), key, value };
        [&mut draft, &mut expected].into_iter().for_each(|draft| draft.apply(&effect).unwrap());
        assert!(!view.is_rearranged_in(&draft));
        view = draft.freeze();
    }
    assert_eq!(view.verify(), Ok(()));
    assert!(snapshot(&view) == snapshot(&expected.freeze()));
}

#[test]
fn a_pass_moves_lists_of_floats_that_an_old_view_shares() {
    let addresses = |graph: &Graph| -> Vec<_> {
        let mut reader = graph.node_property_reader(KeyId(3));
        let address = |id| match reader.get(id) {
            ValueRef::FloatList(FloatList::Single(numbers)) => numbers.as_ptr(),
            _ => panic!("the list is packed"),
        };
        (0..NODES).map(address).collect()
    };
    let old = fragmented_graph();
    let mut draft = Draft::new(&old);
    for id in (0..NODES).step_by(16) {
        let (key, value) = properties(id + 1, 0).swap_remove(3);
        draft.apply(&Effect::SetNodeProperty { id: NodeId(id), key, value }).unwrap();
    }
    let view = draft.freeze();
    let new = complete(view.clone(), &mut defragmentation_of(&view, u64::MAX));
    let moved = addresses(&view).into_iter().zip(addresses(&new)).filter(|(old, new)| old != new).count();
    assert!(moved as u64 > NODES / 2, "{moved}");
}
