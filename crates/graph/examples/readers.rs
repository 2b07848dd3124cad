//! Measures how long it takes to read a property, a label and the neighbors of a million nodes, in the order of
//! their ids and in random order: `cargo run --release -p samyama-graph --example readers`.

use std::hint::black_box;
use std::time::Instant;

use samyama_graph::*;

const NODES: u64 = 1_000_000;

fn random_node(number: u64) -> NodeId {
    let mixed = number.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    NodeId(((mixed ^ mixed >> 32).wrapping_mul(0xC2B2_AE3D_27D4_EB4F) >> 32) % NODES)
}

/// Creates nodes with three properties and three relationships each.
fn graph() -> Result<View, ApplyError> {
    let mut draft = Draft::default();
    for kind in [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey] {
        (0..3)
            .try_for_each(|id| draft.apply(&Effect::CreateToken { kind, id, name: id.to_string().into() }))?;
    }
    for id in 0..NODES {
        let properties = (0..3).map(|key| (KeyId(key), Value::Integer(id as i64))).collect();
        draft.apply(&Effect::CreateNode { id: NodeId(id), labels: vec![LabelId(0)], properties })?;
    }
    for id in 0..3 * NODES {
        let (id, start, end) = (RelationshipId(id), NodeId(id / 3), random_node(id));
        draft.apply(&Effect::CreateRelationship {
            id,
            start,
            end,
            type_id: TypeId(0),
            properties: vec![],
        })?;
    }
    Ok(draft.freeze())
}

/// Prints the median batch time, which is robust to background load.
fn measure_batches(name: &str, mut read: impl FnMut(&[u64]) -> u64) {
    let [ordered_ns, random_ns] = [NodeId, random_node].map(|node| {
        let ids: Vec<_> = (0..NODES).map(|number| node(number).0).collect();
        let batches = ids.chunks(2_000).map(|batch| {
            let start = Instant::now();
            black_box(read(batch));
            start.elapsed()
        });
        let mut times: Vec<_> = batches.collect();
        times.sort();
        times[times.len() / 2].as_nanos() as f64 / 2_000.0
    });
    println!("{name:14} {ordered_ns:5.1} ns in order, {random_ns:5.1} ns at random");
}

fn measure(name: &str, mut read: impl FnMut(NodeId) -> u64) {
    measure_batches(name, |ids| ids.iter().map(|id| read(NodeId(*id))).sum());
}

fn main() -> Result<(), ApplyError> {
    let graph = graph()?;
    let (mut property, mut label) = (graph.node_property_reader(KeyId(1)), graph.label_reader(LabelId(0)));
    measure(
        "property",
        |id| if let ValueRef::Integer(number) = property.get(id.0) { number as u64 } else { 0 },
    );
    measure_batches("integers", |ids| {
        let mut numbers = Vec::new();
        property.integers(ids, &mut numbers);
        numbers.iter().sum::<i64>() as u64
    });
    measure("label", |id| label.has(id).into());
    measure("degree", |id| graph.degree(id, Direction::Outgoing, Some(TypeId(0))));
    measure("neighbours", |id| {
        graph
            .adjacency(id, Direction::Outgoing, Some(TypeId(0)))
            .flatten()
            .map(|entry| entry.neighbor().0)
            .sum()
    });
    Ok(())
}
