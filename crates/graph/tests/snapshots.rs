//! Loads snapshots that are large enough for several sections and threads, or that break a rule.

use samyama_base::allocator::balance_bytes;
use samyama_graph::*;

/// Returns a snapshot of several sections, which is loaded on several threads. The first relationship ends at `first_end`.
fn large_snapshot(first_end: u64) -> (Vec<u8>, u128) {
    const NODES: u64 = 12_000;
    let mut builder = SnapshotBuilder::default();
    let properties = |id: u64| [(KeyId(0), Value::from(format!("{id:0200}")))];
    for id in 0..NODES {
        builder.add_node(&[LabelId(0)][..id as usize % 2], &properties(id)[..(id % 3).min(1) as usize]);
    }
    for id in 0..3 * NODES {
        let (start, end) = (NodeId(id * 7 % NODES), NodeId((first_end + id) % (NODES + first_end)));
        builder.add_relationship(start, end, TypeId(0), &properties(id)[..id as usize % 2]);
    }
    let sections = builder.take_sections();
    let (start, fingerprint) = builder.start(&["L", "T", "k"].map(|name| vec![name.to_owned()]));
    ([start, sections, SnapshotBuilder::end()].concat(), fingerprint)
}

#[test]
fn a_large_snapshot_is_fully_loaded_or_rejected_by_any_thread() {
    let (bytes, fingerprint) = large_snapshot(0);
    let view = read_snapshot(&mut &bytes[..]).expect("the snapshot is intact");
    assert_eq!((view.fingerprint(), view.verify()), (fingerprint, Ok(())));
    let error_of =
        |bytes: &[u8]| read_snapshot(&mut &bytes[..]).err().expect("the snapshot is corrupt").to_string();
    for at in [bytes.len() / 100, bytes.len() / 2, bytes.len() - 20] {
        let mut flipped = bytes.clone();
        flipped[at] ^= 1;
        assert!(error_of(&flipped).ends_with("has the wrong checksum"));
        assert!(error_of(&bytes[..at]).ends_with("is truncated"));
    }
    // Within the magic number, and at the boundary of the first and the last section.
    for at in [0, 5, 10, bytes.len() - 9] {
        assert!(error_of(&bytes[..at]).ends_with("is truncated"));
    }
    assert!(error_of(&large_snapshot(1 << 20).0).ends_with("no node at position 1048576"));
}

/// Sections end in the middle of pages, and the gaps between ids range from none to more than a bucket of nodes.
#[test]
fn a_large_graph_with_gaps_is_loaded_as_it_was() {
    const NODES: u64 = 15_000;
    let node = |number: u64| NodeId(number + number / 700 * 3 + number / 6_000 * (1 << 40));
    let properties = |number: u64| vec![(KeyId(0), Value::from(format!("{number:0200}")))];
    let mut draft = Draft::default();
    let kinds = [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey];
    let tokens = kinds
        .into_iter()
        .flat_map(|kind| (0..3).map(move |id| Effect::CreateToken { kind, id, name: id.to_string().into() }));
    let nodes = (0..NODES).map(|number| Effect::CreateNode {
        id: node(number),
        labels: (0..number / 50 % 4).map(|label| LabelId(label as u16)).collect(),
        properties: properties(number),
    });
    let relationships = (0..4 * NODES).map(|number| Effect::CreateRelationship {
        id: RelationshipId(number + number / 90),
        // The degrees range from 0 to several thousand.
        start: node(NODES / (2 + number * 7_919 % NODES)),
        end: node(number * 104_729 % NODES),
        type_id: TypeId((number / 5 % 3) as u16),
        properties: if number % 3 == 0 { properties(number) } else { Vec::new() },
    });
    tokens.chain(nodes).chain(relationships).for_each(|effect| draft.apply(&effect).expect("it is valid"));
    let (view, mut bytes, mut again) = (draft.freeze(), Vec::new(), Vec::new());
    write_snapshot(&view, &mut bytes).expect("a vector takes everything");
    check_snapshot(&mut &bytes[..]).expect("the snapshot is intact");
    let loaded = read_snapshot(&mut &bytes[..]).expect("the snapshot is intact");
    assert_eq!((loaded.size_bytes(), loaded.verify()), (view.size_bytes(), Ok(())));
    write_snapshot(&loaded, &mut again).expect("a vector takes everything");
    assert!(again == bytes);
}

#[test]
fn a_snapshot_that_breaks_a_rule_of_the_graph_is_rejected() {
    let error_of = |add: &dyn Fn(&mut SnapshotBuilder)| {
        let mut builder = SnapshotBuilder::default();
        builder.add_node(&[], &[]);
        add(&mut builder);
        let sections = builder.take_sections();
        let start = builder.start(&[(); 3].map(|()| vec!["a".to_owned(), "b".to_owned()])).0;
        let bytes = [start, sections, SnapshotBuilder::end()].concat();
        read_snapshot(&mut &bytes[..]).err().expect("it is invalid").to_string()
    };
    for labels in [[1, 0], [1, 1], [0, 2]] {
        assert!(
            error_of(&|builder| builder.add_node(&labels.map(LabelId), &[])).contains("labels of node 1")
        );
    }
    let with_keys = |keys: [u32; 2]| keys.map(|key| (KeyId(key), Value::Integer(1)));
    for (properties, reason) in [
        (with_keys([0, 0]), "duplicate"),
        (with_keys([1, 0]), "out of order"),
        (with_keys([0, 2]), "key 2 is unknown"),
        ([(KeyId(0), Value::Integer(1)), (KeyId(1), Value::Null)], "is null"),
    ] {
        assert!(error_of(&|builder| builder.add_node(&[], &properties)).contains(reason));
        let relate = |builder: &mut SnapshotBuilder| {
            builder.add_relationship(NodeId(0), NodeId(0), TypeId(0), &properties);
        };
        assert!(error_of(&relate).contains(reason));
    }
    let unknown_type =
        |builder: &mut SnapshotBuilder| builder.add_relationship(NodeId(0), NodeId(0), TypeId(2), &[]);
    assert!(error_of(&unknown_type).contains("type 2 is unknown"));
}

#[test]
fn a_section_that_would_decode_to_more_than_the_largest_entity_is_rejected() {
    let load = |value: Value| {
        let mut builder = SnapshotBuilder::default();
        builder.add_node(&[], &[(KeyId(0), value)]);
        let sections = builder.take_sections();
        let (start, _) = builder.start(&["L", "T", "k"].map(|name| vec![name.to_owned()]));
        read_snapshot(&mut &[start, sections, SnapshotBuilder::end()].concat()[..])
            .map(drop)
            .map_err(|error| error.to_string())
    };
    let booleans = |count| Value::from(vec![Value::Boolean(true); count]);
    assert_eq!(load(booleans((4 << 20) - 1)), Ok(()));
    assert!(load(booleans(6 << 20)).is_err_and(|error| error.ends_with("too many values")));
    assert!(load(vec![booleans(1)].into()).is_err_and(|error| error.ends_with("cannot be a property")));
}

#[test]
fn a_load_stops_when_it_is_not_admitted_and_never_overestimates() {
    let bytes = large_snapshot(0).0;
    let remaining = std::cell::RefCell::new(Vec::new());
    let record = |bytes| {
        remaining.borrow_mut().push(bytes);
        Ok(u64::MAX)
    };
    let view = read_snapshot_within(&mut &bytes[..], &record).expect("everything is admitted");
    let (remaining, actual) = (remaining.into_inner(), view.memory_usage(&[]).relationships);
    assert!(
        remaining.is_sorted_by(|a, b| a >= b) && (actual / 2..actual).contains(&remaining[0]),
        "{remaining:?}"
    );
    let rejected = read_snapshot_within(&mut &bytes[..], &|_| Err(std::io::ErrorKind::OutOfMemory.into()));
    assert_eq!(rejected.err().map(|error| error.kind()), Some(std::io::ErrorKind::OutOfMemory));
}

#[test]
fn a_hub_is_loaded_with_frequent_memory_checks() {
    const NODES: u64 = 10_000;
    let mut builder = SnapshotBuilder::default();
    (0..NODES).for_each(|_| builder.add_node(&[], &[]));
    for id in 0..300_000 {
        builder.add_relationship(NodeId(id * 7 % NODES), NodeId(5_000 + id % 2), TypeId(0), &[]);
    }
    let (bytes, checks) = (finish(builder, 1), std::cell::Cell::new(0));
    let admit = |_| {
        checks.set(checks.get() + 1);
        Ok(u64::MAX)
    };
    let view = read_snapshot_within(&mut &bytes[..], &admit).expect("the snapshot is intact");
    // `verify` is quadratic in the degree.
    for hub in 0..2 {
        let entries = view.adjacency(NodeId(5_000 + hub), Direction::Incoming, None).flatten();
        let mut found: Vec<_> = entries.map(|entry| (entry.relationship().0, entry.neighbor().0)).collect();
        found.sort_unstable();
        assert!(found.into_iter().eq((hub..300_000).step_by(2).map(|id| (id, id * 7 % NODES))));
    }
    assert!(checks.get() > 70, "{} checks", checks.get());
}

fn finish(mut builder: SnapshotBuilder, names: usize) -> Vec<u8> {
    let sections = builder.take_sections();
    let (start, _) = builder.start(&[(); 3].map(|()| (0..names).map(|name| name.to_string()).collect()));
    [start, sections, SnapshotBuilder::end()].concat()
}

#[test]
fn an_estimate_is_close_to_the_memory_of_the_graph() {
    const NODES: u64 = 50_000;
    type Properties = fn(u64) -> Vec<(KeyId, Value)>;
    let shapes: [(&str, Properties, u64); 5] = [
        ("numbers", |id| (0..3).map(|key| (KeyId(key), Value::Integer(id as i64))).collect(), 0),
        ("rare keys", |id| vec![(KeyId((id % 100) as _), Value::Integer(1))], 0),
        ("unique strings", |id| vec![(KeyId(0), Value::from(format!("{id:0100}")))], 0),
        ("repeated strings", |id| vec![(KeyId(0), Value::from(format!("{:0500}", id % 100)))], 0),
        ("relationships", |_| Vec::new(), 5 * NODES),
    ];
    for (shape, properties, relationships) in shapes {
        let mut builder = SnapshotBuilder::default();
        (0..NODES).for_each(|id| builder.add_node(&[LabelId(0)], &properties(id)));
        for id in 0..relationships {
            builder.add_relationship(NodeId(id % NODES), NodeId(id * 7 % NODES), TypeId(0), &[]);
        }
        let bytes = finish(builder, 100);
        let usage = read_snapshot(&mut &bytes[..]).expect("the snapshot is intact").memory_usage(&[]);
        let actual = usage.nodes + usage.relationships + usage.properties;
        let estimate = estimate_memory(&mut &bytes[..]).expect("the same");
        assert!((actual..5 * actual / 2).contains(&estimate), "{shape}: {estimate} for {actual}");
    }
}

#[test]
fn a_small_file_allocates_little_between_two_checks() {
    let mut pairs = SnapshotBuilder::default();
    pairs.add_node(&(0..1_500).map(LabelId).collect::<Vec<_>>(), &[]);
    (0..1_500).for_each(|id| pairs.add_relationship(NodeId(0), NodeId(0), TypeId(id), &[]));
    let mut sparse = Draft::default();
    for id in 0..20_000 {
        let node = Effect::CreateNode { id: NodeId(id << 24), labels: Vec::new(), properties: Vec::new() };
        sparse.apply(&node).expect("the id is new");
    }
    let mut sparse_bytes = Vec::new();
    write_snapshot(&sparse.freeze(), &mut sparse_bytes).expect("a vector accepts everything");
    for bytes in [finish(pairs, 1_500), sparse_bytes] {
        let balances = std::cell::RefCell::new(vec![balance_bytes()]);
        let record = |_| {
            balances.borrow_mut().push(balance_bytes());
            Ok(u64::MAX)
        };
        read_snapshot_within(&mut &bytes[..], &record).expect("everything is admitted");
        let steps: Vec<_> = balances.into_inner().windows(2).map(|pair| pair[1] - pair[0]).collect();
        assert!(
            steps.iter().sum::<isize>() > 8 << 20 && steps.iter().all(|step| *step < 6 << 20),
            "{steps:?}"
        );
    }
}
