//! Compares a restricted view with a graph from which the hidden data was removed. Every public read method
//! must return the same result on both, for random graphs and privileges.
//!
//! Visibility is reimplemented here independently, following Neo4j's manual.

use std::fmt::Write;
use std::sync::Arc;

use samyama_graph::*;

/// The number of random graph and privilege combinations.
const CASES: u64 = 2_000;
const NAMES: [&str; 3] = ["A", "B", "C"];

struct Random(u64);

impl Random {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % end
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn pick<'a, T>(&mut self, from: &'a [T]) -> &'a T {
        &from[self.below(from.len() as u64) as usize]
    }

    fn value(&mut self) -> Value {
        match self.below(4) {
            0 => Value::Integer(self.below(4) as i64),
            1 => Value::Float(self.below(3) as f64),
            2 => Value::from(*self.pick(&["red fox", "red", "the quick fox", ""])),
            _ => Value::from(vec![Value::from("quick red"), Value::from("hen")]),
        }
    }

    fn properties(&mut self) -> Vec<(KeyId, Value)> {
        (0..3).flat_map(|key| if self.one_in(3) { None } else { Some((KeyId(key), self.value())) }).collect()
    }
}

fn index(id: u32, name: &str, entity: EntityKind, keys: &[u32], kind: IndexKind) -> IndexDefinition {
    let keys = keys.iter().map(|key| KeyId(*key)).collect();
    IndexDefinition { id: IndexId(id), name: name.into(), kind, entity, keys, owner: None }
}

/// Returns an empty graph with three names of each kind and indexes of each kind.
fn with_schema() -> Draft {
    let mut draft = Draft::default();
    let mut apply = |effect: Effect| draft.apply(&effect).expect("valid effect");
    for kind in [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey] {
        for (id, name) in (0..).zip(NAMES) {
            apply(Effect::CreateToken { kind, id, name: name.into() });
        }
    }
    let (a, b, c) =
        (EntityKind::Node(LabelId(0)), EntityKind::Node(LabelId(1)), EntityKind::Node(LabelId(2)));
    let [r, s] = [0, 1].map(|id| EntityKind::Relationship(TypeId(id)));
    let fulltext = |others| IndexKind::Fulltext { others, analyzer: "standard".into() };
    apply(Effect::CreateIndex(index(0, "single", a, &[0], IndexKind::Text)));
    apply(Effect::CreateIndex(index(1, "pair", a, &[1, 0], IndexKind::Range)));
    apply(Effect::CreateIndex(index(2, "relationships", r, &[0], IndexKind::Range)));
    apply(Effect::CreateIndex(index(3, "words", b, &[0, 1], fulltext(vec![c]))));
    apply(Effect::CreateIndex(index(4, "notes", r, &[2], fulltext(vec![s]))));
    draft
}

fn random_graph(random: &mut Random, start: &Draft) -> Draft {
    let mut draft = start.clone();
    let nodes = 1 + random.below(9);
    for id in 0..nodes {
        let labels = (0..3).filter(|_| random.one_in(3)).map(LabelId).collect();
        let properties = random.properties();
        draft.apply(&Effect::CreateNode { id: NodeId(id), labels, properties }).expect("create the node");
    }
    for id in 0..random.below(16) {
        let mut node = || NodeId(random.below(nodes));
        let (start, end) = (node(), node());
        let type_id = TypeId(random.below(3) as u16);
        let (id, properties) = (RelationshipId(id), random.properties());
        draft
            .apply(&Effect::CreateRelationship { id, start, end, type_id, properties })
            .expect("create the relationship");
    }
    draft
}

/// Returns a few privileges, usually starting with a blanket grant so that something stays visible.
fn random_privileges(random: &mut Random) -> Vec<Privilege> {
    use Action::{GraphActions, Match, Merge, Read, Traverse, Write};
    let mut rows = Vec::new();
    if !random.one_in(4) {
        for kind in ["NODE", "RELATIONSHIP"] {
            rows.push(Privilege {
                is_denied: false,
                action: Match,
                segment: segment(kind, "*"),
                resource: Resource::All,
            });
        }
    }
    for _ in 0..1 + random.below(5) {
        let action = *random.pick(&[Traverse, Read, Match, Match, GraphActions, Merge, Write]);
        let key = if matches!(action, Read | Match | Merge) {
            random.pick(&["*", "A", "B", "C", "new"])
        } else {
            "*"
        };
        let resource = if key == "*" { Resource::All } else { Resource::Property(key.into()) };
        let kind = *random.pick(&["NODE", "NODE", "RELATIONSHIP"]);
        let name = *random.pick(&["*", "A", "B", "C", "New"]);
        let is_denied = action != Merge && !random.one_in(3);
        rows.push(Privilege { is_denied, action, segment: segment(kind, name), resource });
    }
    rows
}

fn segment(kind: &str, name: &str) -> Segment {
    let name = (name != "*").then(|| name.into());
    if kind == "NODE" { Segment::Nodes(name) } else { Segment::Relationships(name) }
}

/// The reference implementation of visibility.
struct VisibilityModel<'a> {
    rows: &'a [Privilege],
}

impl VisibilityModel<'_> {
    fn allows(&self, kind: &str, names: &[&str], applies_to: impl Fn(&Privilege) -> bool) -> bool {
        let applies = |row: &&Privilege| {
            let is_segment = row.segment == segment(kind, "*")
                || names.iter().any(|name| row.segment == segment(kind, name));
            is_segment && applies_to(row)
        };
        let found: Vec<_> = self.rows.iter().filter(applies).collect();
        !found.is_empty() && found.iter().all(|row| !row.is_denied)
    }

    fn can_traverse(&self, kind: &str, names: &[&str]) -> bool {
        self.allows(kind, names, |row| match row.action {
            Action::Traverse | Action::GraphActions | Action::Merge => true,
            Action::Match => !row.is_denied || row.resource == Resource::All,
            _ => false,
        })
    }

    fn can_read(&self, kind: &str, names: &[&str], key: &str) -> bool {
        self.allows(kind, names, |row| match row.action {
            Action::GraphActions => true,
            Action::Read | Action::Match | Action::Merge => {
                row.resource == Resource::All || row.resource == Resource::Property(key.into())
            }
            _ => false,
        })
    }

    /// Removes the hidden data by applying effects.
    fn remove_hidden(&self, full: &Draft) -> Draft {
        let mut pruned = full.clone();
        let labels = |id| -> Vec<&str> { full.labels(id).map(|l| full.label_name(l).as_ref()).collect() };
        let is_visible = |id: NodeId| self.can_traverse("NODE", &labels(id));
        let mut effects = Vec::new();
        for id in (0..full.next_relationship_id().0).map(RelationshipId) {
            let ends = full.relationship(id).expect("it was created");
            let type_name: &[&str] = &[full.relationship_type_name(ends.type_id)];
            if !(self.can_traverse("RELATIONSHIP", type_name)
                && is_visible(ends.start)
                && is_visible(ends.end))
            {
                effects.push(Effect::DeleteRelationship { id });
                continue;
            }
            for (key, _) in full.relationship_properties(id) {
                if !self.can_read("RELATIONSHIP", type_name, full.property_key_name(key)) {
                    effects.push(Effect::SetRelationshipProperty { id, key, value: Value::Null });
                }
            }
        }
        for id in (0..full.next_node_id().0).map(NodeId) {
            if !is_visible(id) {
                effects.push(Effect::DeleteNode { id });
                continue;
            }
            for (key, _) in full.node_properties(id) {
                if !self.can_read("NODE", &labels(id), full.property_key_name(key)) {
                    effects.push(Effect::SetNodeProperty { id, key, value: Value::Null });
                }
            }
        }
        effects.iter().for_each(|effect| pruned.apply(effect).expect("the entity exists"));
        pruned
    }
}

/// Dumps the result of every read method, one line per call.
fn dump_reads(graph: &Graph) -> String {
    let mut out = String::new();
    macro_rules! dump {
        ($($call:tt)*) => { writeln!(out, "{} = {:?}", stringify!($($call)*), $($call)*).expect("memory") };
    }
    dump!(graph.token_counts());
    dump!((graph.next_node_id(), graph.next_relationship_id(), graph.next_index_id()));
    dump!((graph.node_count(), graph.relationship_count()));
    dump!(graph.seekable_indexes_on(EntityKind::Node(LabelId(0))).count());
    dump!((graph.schema_fingerprint(), graph.has_property_constraints()));
    dump!(graph.indexes().collect::<Vec<_>>());
    dump!(graph.constraints().count());
    dump!((graph.index_named("words"), graph.constraint_named("words")));
    let directions = [Direction::Outgoing, Direction::Incoming];
    let types: [Option<TypeId>; 4] = [None, Some(TypeId(0)), Some(TypeId(1)), Some(TypeId(2))];
    for (name, id) in NAMES.iter().zip(0..) {
        let (label, type_id, key) = (LabelId(id), TypeId(id), KeyId(u32::from(id)));
        dump!((graph.label(name), graph.relationship_type(name), graph.property_key(name)));
        dump!((graph.label_name(label), graph.relationship_type_name(type_id), graph.property_key_name(key)));
        dump!((id, graph.label_count(label), graph.type_count(type_id)));
        dump!(graph.indexes_on(EntityKind::Node(label)).map(|index| index.id).collect::<Vec<_>>());
        dump!(graph.constraints_on(EntityKind::Node(label)).count());
        for (side, type_filter) in
            directions.iter().flat_map(|side| types.map(|type_filter| (*side, type_filter)))
        {
            dump!((id, side, type_filter, graph.pattern_count(label, side, type_filter)));
        }
    }
    for id in (0..=graph.next_node_id().0).map(NodeId) {
        dump!((id, graph.node_exists(id), graph.labels(id).collect::<Vec<_>>()));
        dump!((0..3).map(|label| graph.has_label(id, LabelId(label))).collect::<Vec<_>>());
        dump!((0..3).map(|key| graph.node_property(id, KeyId(key))).collect::<Vec<_>>());
        dump!(graph.entity_property(EntityKind::Node(LabelId(0)), id.0, KeyId(0)));
        dump!(graph.node_properties(id).collect::<Vec<_>>());
        dump!(graph.node_keys(id).collect::<Vec<_>>());
        for (side, type_filter) in
            directions.iter().flat_map(|side| types.map(|type_filter| (*side, type_filter)))
        {
            dump!((
                graph.degree(id, side, type_filter),
                graph.adjacency(id, side, type_filter).flatten().collect::<Vec<_>>()
            ));
            let mut towards = Vec::new();
            for other in (0..graph.next_node_id().0).map(NodeId) {
                graph.adjacency_towards(id, side, type_filter, other, |entries| {
                    towards.extend_from_slice(entries)
                });
            }
            dump!(towards);
        }
    }
    for id in (0..=graph.next_relationship_id().0).map(RelationshipId) {
        dump!((id, graph.relationship(id)));
        dump!((0..3).map(|key| graph.relationship_property(id, KeyId(key))).collect::<Vec<_>>());
        dump!(graph.relationship_properties(id).collect::<Vec<_>>());
        dump!(graph.relationship_keys(id).collect::<Vec<_>>());
    }
    check_readers(graph);
    scans(graph, &mut out);
    lookups(graph, &mut out);
    out
}

/// Checks that batch readers agree with single-value reads, including for nonexistent ids.
fn check_readers(graph: &Graph) {
    for token in 0..4 {
        let (key, label) = (KeyId(u32::from(token)), LabelId(token));
        let (mut nodes, mut relationships) =
            (graph.node_property_reader(key), graph.relationship_property_reader(key));
        let mut labelled = graph.label_reader(label);
        for id in [u64::MAX].into_iter().chain(0..130).chain([u64::from(u32::MAX), 1, u64::MAX, 0]) {
            assert_eq!(nodes.get(id).to_value(), graph.node_property(NodeId(id), key));
            assert_eq!(
                relationships.get(id).to_value(),
                graph.relationship_property(RelationshipId(id), key)
            );
            assert_eq!(labelled.has(NodeId(id)), graph.has_label(NodeId(id), label));
            let mut integers = Vec::new();
            nodes.integers(&[id], &mut integers);
            assert_eq!(integers.len() == 1, matches!(nodes.get(id), ValueRef::Integer(_)));
        }
    }
}

/// Dumps scans in batches of two, with their resume positions.
fn scans(graph: &Graph, out: &mut String) {
    for label in [None, Some(0), Some(1), Some(2)] {
        let (mut found, mut next) = (Vec::new(), Some(NodeId(0)));
        while let Some(from) = next {
            next = match label {
                None => graph.nodes_from(from, 2, &mut found),
                Some(label) => graph.nodes_with_label_from(LabelId(label), from, 2, &mut found),
            };
            writeln!(out, "nodes with {label:?}: {found:?}, then {next:?}").expect("memory");
        }
    }
    for type_id in [None, Some(TypeId(0)), Some(TypeId(1)), Some(TypeId(2))] {
        let (mut found, mut next) = (Vec::new(), Some(RelationshipId(0)));
        while let Some(from) = next {
            next = graph.relationships_from(type_id, from, 2, &mut found);
            writeln!(out, "relationships of {type_id:?}: {found:?}, then {next:?}").expect("memory");
        }
    }
}

fn lookups(graph: &Graph, out: &mut String) {
    let range = |equal: &[i64], lower: Bound| IndexRange {
        equal: equal.iter().map(|value| Value::Integer(*value)).collect(),
        lower,
        upper: Bound::Unbounded,
        prefix: None,
        fragment: None,
        area: None,
    };
    let from_one = || Bound::Included(Value::Integer(1));
    let ranges = [
        range(&[], Bound::Unbounded),
        range(&[], from_one()),
        range(&[1], Bound::Unbounded),
        IndexRange { fragment: Some("red".into()), ..range(&[], Bound::Unbounded) },
        IndexRange { prefix: Some("red".into()), ..range(&[], Bound::Unbounded) },
    ];
    for index in (0..3).map(IndexId) {
        for range in &ranges {
            let mut found = vec![99];
            graph.index_seek(index, range, &mut found);
            writeln!(out, "{index:?} {range:?}: {found:?}").expect("memory");
        }
    }
    for (index, descending) in [(0, false), (0, true), (2, false), (2, true)] {
        let mut first = Vec::new();
        graph.first_in_index(IndexId(index), &ranges[1], descending, 2, &mut first);
        writeln!(out, "{index} descending {descending}: {first:?}").expect("memory");
    }
    for index in (0..5).map(IndexId) {
        writeln!(out, "{index:?}: {:?}", graph.index_statistics(index)).expect("memory");
        for field in graph.fulltext_fields(index) {
            writeln!(out, "{:?}", field.statistics()).expect("memory");
            let (mut terms, mut min) = (field.terms(), String::new());
            while let Some(term) = terms.seek(min.as_bytes()) {
                let (mut list, mut found) = (field.postings(term), Vec::new());
                list.map_into(&mut found, |posting| {
                    (posting.id(), posting.norm(), posting.positions().collect::<Vec<_>>())
                });
                let hits: Vec<_> = (0..100).filter(|id| list.seek(*id).is_some()).collect();
                writeln!(out, "{term} {}: {found:?} {hits:?}", list.count()).expect("memory");
                min = format!("{term}\0");
            }
        }
    }
}

fn assert_same(seen: &str, pruned: &str, seed: u64, rows: &[Privilege]) {
    if seen != pruned {
        let first = seen.lines().zip(pruned.lines()).find(|(a, b)| a != b);
        panic!("case {seed}: the restricted view differs from the pruned graph: {first:#?}\n{rows:#?}");
    }
}

#[test]
fn no_read_method_exposes_hidden_data() {
    let start = with_schema();
    let (mut restricted, mut emptied) = (0, 0);
    for seed in 1..=CASES {
        let mut random = Random(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15));
        let mut draft = random_graph(&mut random, &start);
        let rows = random_privileges(&mut random);
        let rights = Arc::new(Rights::new("alice", "neo4j", Vec::new(), rows.clone()));
        let pruned = dump_reads(&VisibilityModel { rows: &rows }.remove_hidden(&draft));
        let seen = draft.view().restricted_to(&rights);
        assert_same(&dump_reads(&seen), &pruned, seed, &rows);
        emptied += u64::from(seen.node_count() == 0);
        if seed % 20 == 0 {
            let full = dump_reads(&draft);
            restricted += u64::from(pruned != full);
            draft.set_actor(Some(&rights));
            assert_same(&dump_reads(&draft), &pruned, seed, &rows);
            assert_same(&dump_reads(&draft.view_for_rows()), &pruned, seed, &rows);
            assert_eq!(dump_reads(&draft.view()), full, "a published view hides nothing");
            assert_eq!(dump_reads(&Draft::new(&seen)), full, "a new draft hides nothing");
            seen.verify().expect("verification ignores the access filter");
            draft.set_actor(None);
            assert_eq!(dump_reads(&draft), full);
        }
    }
    // The cases would prove little if most of them hid nothing or everything.
    assert!(restricted > CASES / 40 && emptied < CASES / 2, "{restricted} restricted, {emptied} empty");
}

/// Each new read method must be compared above or listed here as exposing no content.
#[test]
fn every_public_read_method_is_compared() {
    const METADATA_METHODS: [&str; 15] = [
        "prefetch_adjacency",
        "prefetch_nodes_by_key",
        "transaction_number",
        "updates",
        "schema_epoch",
        "fingerprint",
        "verify",
        "is_restricted",
        "is_schema_only",
        "is_available",
        "is_key_visible",
        "node_violation",
        "relationship_violation",
        "can_read_all",
        "relationship",
    ];
    let sources = [
        include_str!("../src/graph/mod.rs"),
        include_str!("../src/graph/prefetch.rs"),
        include_str!("../src/graph/constraints.rs"),
        include_str!("../src/graph/verify.rs"),
        include_str!("../src/graph/access_filter.rs"),
        include_str!("../src/graph/indexing.rs"),
    ];
    let source = include_str!("hidden.rs");
    let names = sources.iter().flat_map(|text| text.split("\n    pub fn ").skip(1));
    let names: Vec<_> = names.filter_map(|rest| rest.split(['(', '<']).next()).collect();
    assert!(names.len() > 35, "the functions were not found: {names:?}");
    // `unrestricted` exists to remove the filter. Only the internal procedure that reads `system` calls it from outside.
    for name in names.into_iter().filter(|name| *name != "unrestricted") {
        let is_compared = source.contains(&format!("graph.{name}(")) || METADATA_METHODS.contains(&name);
        assert!(is_compared, "`{name}` is not tested against hidden data");
    }
}
