//! Benchmarks entity memory, effect throughput and three-hop path counting, with a plain array as the
//! baseline.
//!
//! Run it with the number of nodes and the number of relationships per node:
//! `cargo run --release --example load -- 1000000 10`.

use std::sync::Arc;
use std::time::Instant;

use samyama_graph::*;

fn resident_bytes() -> u64 {
    let pages = std::fs::read_to_string("/proc/self/statm").unwrap_or_default();
    pages.split(' ').nth(1).and_then(|p| p.parse::<u64>().ok()).unwrap_or(0) * 4096
}

fn main() {
    let mut arguments = std::env::args().skip(1).map(|a| a.parse::<u64>());
    let nodes = arguments.next().and_then(Result::ok).unwrap_or(1_000_000);
    let degree = arguments.next().and_then(Result::ok).unwrap_or(10);
    let mut draft = Draft::default();
    for kind in [TokenKind::Label, TokenKind::RelationshipType] {
        apply(&mut draft, &Effect::CreateToken { kind, id: 0, name: Arc::from("T") });
    }
    let (start, empty) = (Instant::now(), resident_bytes());
    for id in 0..nodes {
        apply(
            &mut draft,
            &Effect::CreateNode { id: NodeId(id), labels: vec![LabelId(0)], properties: vec![] },
        );
    }
    let after_nodes = resident_bytes();
    println!(
        "{nodes} nodes: {:.0} ns and {:.1} bytes each",
        start.elapsed().as_nanos() as f64 / nodes as f64,
        (after_nodes - empty) as f64 / nodes as f64
    );
    let (start, count) = (Instant::now(), nodes * degree);
    for (id, (a, b)) in (0..count).zip(random_ends(nodes)) {
        let effect = Effect::CreateRelationship {
            id: RelationshipId(id),
            start: NodeId(a),
            end: NodeId(b),
            type_id: TypeId(0),
            properties: vec![],
        };
        apply(&mut draft, &effect);
    }
    println!(
        "{count} relationships: {:.0} ns and {:.1} bytes each",
        start.elapsed().as_nanos() as f64 / count as f64,
        (resident_bytes() - after_nodes) as f64 / count as f64
    );
    let view = draft.freeze();
    let (start, mut paths, rounds) = (Instant::now(), 0_u64, 10_000);
    for round in 0..rounds {
        let from = NodeId(round * 7919 % nodes);
        for first in view.adjacency(from, Direction::Outgoing, None).flatten() {
            for second in view.adjacency(first.neighbor(), Direction::Outgoing, None).flatten() {
                paths += view.degree(second.neighbor(), Direction::Outgoing, None);
            }
        }
    }
    println!(
        "3-hop count: {:.2} us for {} paths on average",
        start.elapsed().as_micros() as f64 / rounds as f64,
        paths / rounds
    );
    assert_eq!(count_in_array(nodes, count, rounds), paths, "the store and the array have the same graph");
}

/// Deterministic pseudorandom endpoints.
fn random_ends(nodes: u64) -> impl Iterator<Item = (u64, u64)> {
    let mut seed = 1_u64;
    std::iter::repeat_with(move || {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        ((seed >> 33) % nodes, (seed >> 13) % nodes)
    })
}

/// Counts the same paths in one array of all neighbors, sorted by node. Prints the time, and returns the count.
fn count_in_array(nodes: u64, relationships: u64, rounds: u64) -> u64 {
    let mut ends: Vec<_> = random_ends(nodes).take(relationships as usize).collect();
    ends.sort_unstable();
    let offsets: Vec<_> = (0..=nodes).map(|node| ends.partition_point(|&(start, _)| start < node)).collect();
    let neighbors: Vec<_> = ends.iter().map(|&(_, end)| end as usize).collect();
    let neighbors_of = |node: usize| &neighbors[offsets[node]..offsets[node + 1]];
    let (start, mut paths) = (Instant::now(), 0);
    for round in 0..rounds {
        for &first in neighbors_of((round * 7919 % nodes) as usize) {
            paths += neighbors_of(first).iter().map(|&second| neighbors_of(second).len() as u64).sum::<u64>();
        }
    }
    let paths = std::hint::black_box(paths);
    println!("plain array: {:.3} us", start.elapsed().as_micros() as f64 / rounds as f64);
    paths
}

fn apply(draft: &mut Draft, effect: &Effect) {
    if let Err(error) = draft.apply(effect) {
        panic!("{error}");
    }
}
