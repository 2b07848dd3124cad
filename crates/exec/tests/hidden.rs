//! Compares a restricted user's query results with unrestricted results on a graph without the hidden data.
//! Also checks write privileges and error messages.
//!
//! `crates/graph/tests/hidden.rs` does the same for the graph API. This test catches operators and procedures
//! that bypass it.

use std::collections::BTreeSet;
use std::sync::Arc;

use samyama_exec::expression::functions::to_text;
use samyama_exec::procedure::{Procedure, ProcedureSource};
use samyama_exec::{
    Access, Caller, CancelFlag, Concurrency, ExecError, Execution, IdAllocator, Parameters, Plan, Resources,
};
use samyama_graph::*;

use crate::common;

const PERSON: LabelId = LabelId(0);
const SECRET: LabelId = LabelId(1);
const KNOWS: TypeId = TypeId(0);
const OWNS: TypeId = TypeId(1);
const NAME: KeyId = KeyId(0);
const SALARY: KeyId = KeyId(1);
const ABOUT: KeyId = KeyId(2);
const VECTOR: KeyId = KeyId(3);

fn apply(draft: &mut Draft, effects: impl IntoIterator<Item = Effect>) {
    effects.into_iter().for_each(|effect| draft.apply(&effect).expect("valid effect"));
}

fn index(id: u32, name: &str, key: KeyId, kind: IndexKind) -> Effect {
    let entity = EntityKind::Node(PERSON);
    let (id, name, keys) = (IndexId(id), name.into(), vec![key]);
    Effect::CreateIndex(IndexDefinition { id, name, kind, entity, keys, owner: None })
}

/// Returns `(Ann)-[:KNOWS]->(Bob)-[:KNOWS]->(Eve)-[:KNOWS]->(Dan)`, where Eve is secret, and `(Ann)-[:OWNS]->(Bob)`.
/// Everybody has a salary.
fn graph() -> Draft {
    let mut draft = Draft::default();
    let names = [
        (TokenKind::Label, ["Person", "Secret"].as_slice()),
        (TokenKind::RelationshipType, &["KNOWS", "OWNS"]),
        (TokenKind::PropertyKey, &["name", "salary", "about", "vector"]),
    ];
    for (kind, names) in names {
        let names = (0..).zip(names);
        apply(&mut draft, names.map(|(id, name)| Effect::CreateToken { kind, id, name: (*name).into() }));
    }
    let vector = IndexKind::Vector { dimensions: Some(2), options: vector::Similarity::Cosine.into() };
    let fulltext = IndexKind::Fulltext { others: Vec::new(), analyzer: "standard".into() };
    apply(
        &mut draft,
        [
            index(0, "names", NAME, IndexKind::Range),
            index(1, "salaries", SALARY, IndexKind::Range),
            index(2, "words", ABOUT, fulltext),
            index(3, "vectors", VECTOR, vector),
        ],
    );
    for (id, name) in (0..).zip(["Ann", "Bob", "Eve", "Dan"]) {
        let labels = if name == "Eve" { vec![PERSON, SECRET] } else { vec![PERSON] };
        let properties = vec![
            (NAME, Value::from(name)),
            (SALARY, Value::Integer(id * 100 + 100)),
            (ABOUT, Value::from(if name == "Eve" { "a secret friend" } else { "a friend" })),
            (VECTOR, Value::from(vec![Value::Float(1.0), Value::Float(id as f64)])),
        ];
        apply(&mut draft, [Effect::CreateNode { id: NodeId(id as u64), labels, properties }]);
    }
    for (id, (start, end, type_id)) in (0..).zip([(0, 1, KNOWS), (1, 2, KNOWS), (2, 3, KNOWS), (0, 1, OWNS)])
    {
        let (id, start, end) = (RelationshipId(id), NodeId(start), NodeId(end));
        let properties = vec![(NAME, Value::from("r"))];
        apply(&mut draft, [Effect::CreateRelationship { id, start, end, type_id, properties }]);
    }
    draft
}

/// Returns the rights of a user who sees and changes everything except secret nodes, salaries and OWNS.
fn rights() -> Arc<Rights> {
    let row = |is_denied, action, resource, segment| Privilege { is_denied, action, segment, resource };
    let privileges = vec![
        row(false, Action::GraphActions, Resource::All, Segment::Nodes(None)),
        row(false, Action::GraphActions, Resource::All, Segment::Relationships(None)),
        row(true, Action::Traverse, Resource::All, Segment::Nodes(Some("Secret".into()))),
        row(true, Action::Read, Resource::Property("salary".into()), Segment::Nodes(Some("Person".into()))),
        row(true, Action::Match, Resource::All, Segment::Relationships(Some("OWNS".into()))),
        row(true, Action::SetProperty, Resource::Property("about".into()), Segment::Nodes(None)),
    ];
    Arc::new(Rights::new("alice", "neo4j", vec!["PUBLIC".into(), "clerk".into()], privileges))
}

/// Returns the graph with the hidden data removed.
fn without_hidden_data(full: &Draft) -> View {
    let mut pruned = full.clone();
    apply(&mut pruned, [1, 2, 3].map(|id| Effect::DeleteRelationship { id: RelationshipId(id) }));
    apply(&mut pruned, [Effect::DeleteNode { id: NodeId(2) }]);
    let employees = [0, 1, 3].map(NodeId);
    apply(&mut pruned, employees.map(|id| Effect::SetNodeProperty { id, key: SALARY, value: Value::Null }));
    pruned.freeze()
}

/// Returns each query with its plan.
fn queries() -> Vec<(&'static str, Plan)> {
    let plans = include_str!("fixtures/hidden.plans").lines().map(|line| {
        let byte = |at| u8::from_str_radix(&line[at..at + 2], 16).expect("hexadecimal digits");
        let bytes: Vec<u8> = (0..line.len()).step_by(2).map(byte).collect();
        Plan::decode(&bytes).expect("the fixture plan is up to date")
    });
    include_str!("fixtures/hidden.cypher").lines().zip(plans).collect()
}

struct Library;

impl ProcedureSource for Library {
    fn find(self: Arc<Self>, name: &str) -> Option<Arc<dyn Procedure>> {
        let mut all =
            samyama_procedures::LIBRARY.iter().copied().flatten().map(|native| native.to_procedure());
        Some(Arc::new(all.find(|procedure| procedure.declaration.name.eq_ignore_ascii_case(name))?))
    }
}

fn run(plan: &Plan, access: Access<'_>) -> Result<Vec<String>, ExecError> {
    let parameters = Parameters::default();
    let (limits, cancel) = (common::limits(), CancelFlag::default());
    let resources = Resources { procedures: Some(Arc::new(Library)), ..Resources::default() };
    let caller = Caller { resources: &resources, ..common::caller() };
    let ids = &mut IdAllocator::after(access.graph()).lease();
    let concurrency = Concurrency { isolation: Default::default(), read_set_entries_max: usize::MAX, ids };
    let concurrency = matches!(access, Access::Write(_)).then_some(concurrency);
    let mut execution = Execution::open(
        plan,
        (access, concurrency),
        &parameters,
        common::clock_and_seed(),
        limits,
        cancel,
        caller,
    )?;
    let mut rows = Vec::new();
    while let Some(batch) = execution.next()? {
        let width = batch.width.max(1);
        rows.extend(
            batch.values.chunks(width).map(|row| row.iter().map(to_text).collect::<Vec<_>>().join(" | ")),
        );
    }
    Ok(rows)
}

#[test]
fn restricted_results_match_a_graph_without_hidden_data() {
    let mut draft = graph();
    let rights = rights();
    let (full, pruned) = (draft.view(), without_hidden_data(&draft));
    let seen = full.restricted_to(&rights);
    let mut same = BTreeSet::new();
    for (text, plan) in queries() {
        if text.contains("CREATE") || text.contains(" SET ") || text.contains("DELETE") {
            continue;
        }
        let run_on = |view: &View| run(&plan, Access::Read(view)).expect(text);
        assert_eq!(run_on(&seen), run_on(&pruned), "{text}");
        draft.set_actor(Some(&rights));
        assert_eq!(run(&plan, Access::Write(&mut draft)).expect(text), run_on(&pruned), "{text}, in a write");
        draft.set_actor(None);
        if run_on(&seen) == run_on(&full) {
            same.insert(text);
        }
    }
    assert_eq!(
        same,
        BTreeSet::new(),
        "these queries prove nothing, because they do not depend on hidden data"
    );
}

#[test]
fn writes_obey_privileges_and_errors_leak_nothing() {
    let results: Vec<_> = queries()
        .into_iter()
        .filter(|(text, _)| text.contains("CREATE") || text.contains(" SET ") || text.contains("DELETE"))
        .map(|(text, plan)| {
            let mut draft = graph();
            let rights = rights();
            draft.set_actor(Some(&rights));
            let response = match run(&plan, Access::Write(&mut draft)) {
                Ok(rows) if rows.is_empty() => "no rows".into(),
                Ok(rows) => rows.join("; "),
                Err(error) => format!("{}: {error}", error.code.rsplit('.').next().unwrap_or_default()),
            };
            format!("{text}\n    {response}")
        })
        .collect();
    let expected = include_str!("fixtures/hidden_changes.txt").trim_end();
    assert_eq!(results.join("\n"), expected, "if this is intended, update hidden_changes.txt");
}

/// A uniqueness constraint holds for hidden nodes, too. Its error does not show them.
#[test]
fn a_constraint_violation_does_not_reveal_the_hidden_node() {
    let mut draft = graph();
    let entity = EntityKind::Node(PERSON);
    let index = IndexDefinition {
        id: IndexId(4),
        name: "unique".into(),
        kind: IndexKind::Range,
        entity,
        keys: vec![NAME],
        owner: Some("unique".into()),
    };
    let (kind, index_id) = (ConstraintKind::Unique, Some(IndexId(4)));
    let constraint =
        ConstraintDefinition { name: "unique".into(), kind, entity, keys: vec![NAME], index: index_id };
    apply(&mut draft, [Effect::CreateConstraint { constraint, index: Some(index) }]);
    let rights = rights();
    let (_, plan) = queries()
        .into_iter()
        .find(|(text, _)| text.contains("'Eve'}) RETURN"))
        .expect("the query is in the fixture");
    assert_eq!(run(&plan, Access::Write(&mut draft)).expect("a read"), ["2"]);
    draft.set_actor(Some(&rights));
    assert_eq!(run(&plan, Access::Write(&mut draft)).expect("a read"), [] as [&str; 0]);
    let (_, create) = queries()
        .into_iter()
        .find(|(text, _)| text.starts_with("CREATE (n:Person {name: 'Eve'})"))
        .expect("the query is in the fixture");
    let error = run(&create, Access::Write(&mut draft)).expect_err("the name is in use");
    assert_eq!(error.message, "Constraint `unique` requires unique values, and these are already in use");
}
