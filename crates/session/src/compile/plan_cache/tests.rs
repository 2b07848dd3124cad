//! The plan cache with a front end that counts its calls.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use samyama_graph::{Draft, Effect, IndexDefinition, IndexId, IndexKind, Map, TokenKind, Value, View};
use serde_json::json;

use super::*;
use crate::compile::frontend::Frontend;

/// Slowly compiles every query to `RETURN <the first literal>`. Queries containing `bad` fail.
#[derive(Default)]
struct CountingFrontend {
    calls: AtomicUsize,
}

impl Frontend for CountingFrontend {
    fn compile(&self, _: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        self.calls.fetch_add(1, Ordering::SeqCst);
        std::thread::sleep(Duration::from_millis(20));
        if request.text.contains("bad") {
            return Err(CompileError::internal("invalid query"));
        }
        let column = if request.literals.is_empty() { json!(["x"]) } else { json!([0]) };
        let value = if request.literals.is_empty() {
            json!({"op": "Literal", "value": 1})
        } else {
            json!({"op": "AutoParameter", "index": 0})
        };
        let projection = json!({"op": "Projection", "info": {}, "input": {"op": "Argument", "info": {}}, "slots": [0], "expressions": [value]});
        let plan = json!({
            "version": 1, "kind": "r", "mode": "run", "slots": 1, "columns": [{"name": column}], "parameters": [],
            "root": {"op": "ProduceResults", "info": {}, "input": projection, "slots": [0]},
            "cacheable": !request.text.contains("rand"),
            "notifications": warnings(&request.text),
        });
        Ok(rmp_serde::to_vec_named(&plan).expect("encode the plan"))
    }
}

/// Returns a warning at the word `Label`, which holds as long as the graph has no such label.
fn warnings(text: &str) -> serde_json::Value {
    let Some(byte) = text.find("Label") else { return json!([]) };
    let before = &text[..byte];
    json!([{
        "code": "c", "title": "t", "description": "d", "severity": "WARNING", "category": "UNRECOGNIZED",
        "gql_status": "01N50", "offset": before.chars().count(), "line": 1 + before.matches('\n').count(),
        "column": 1 + before.chars().rev().take_while(|c| *c != '\n').count(),
        "unknown": {"kind": "label", "name": "Label"},
    }])
}

struct Fixture {
    frontend: Arc<CountingFrontend>,
    cache: PlanCache,
}

impl Fixture {
    fn new(bytes_max: usize) -> Self {
        let frontend = Arc::new(CountingFrontend::default());
        let planner = Planner::start(Arc::clone(&frontend) as Arc<dyn Frontend>).expect("start the planner");
        Self { frontend, cache: PlanCache::new(planner, bytes_max, "") }
    }

    fn calls(&self) -> usize {
        self.frontend.calls.load(Ordering::SeqCst)
    }

    async fn get(&self, text: &str, parameters: &Map, graph: &View) -> Result<Arc<Prepared>, CompileError> {
        self.cache.prepare(&Arc::from(text), parameters, graph, None).await
    }
}

#[tokio::test]
async fn queries_differing_in_literals_share_a_plan_but_not_column_names() {
    let (fixture, graph) = (Fixture::new(1 << 20), View::default());
    let first = fixture.get("RETURN 1", &Map::new(), &graph).await.expect("compiles");
    let two = fixture.get("  RETURN 22", &Map::new(), &graph).await.expect("compiles");
    let text = fixture.get("RETURN 'a'", &Map::new(), &graph).await.expect("compiles");
    fixture.get("RETURN 1", &Map::new(), &graph).await.expect("compiles");
    assert_eq!(fixture.calls(), 2, "a string has a different type");
    assert!(Arc::ptr_eq(&first.plan, &two.plan));
    let fields = [&first, &two, &text].map(|p| p.fields[0].to_string());
    assert_eq!(fields, ["1", "22", "'a'"], "a column is named as it was written");
    assert!(matches!(two.literals[0], Value::Integer(22)));
    assert_eq!(fixture.cache.metrics.hits_raw.sum(), 1);
    assert_eq!(fixture.cache.metrics.hits_stripped.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn concurrent_requests_compile_once() {
    let fixture = Arc::new(Fixture::new(1 << 20));
    let requests: Vec<_> = (0..50)
        .map(|_| {
            let fixture = Arc::clone(&fixture);
            tokio::spawn(async move { fixture.get("RETURN $x", &Map::new(), &View::default()).await.is_ok() })
        })
        .collect();
    for request in requests {
        assert!(request.await.expect("task completes"));
    }
    assert_eq!(fixture.calls(), 1);
    assert!(fixture.cache.in_flight.lock().is_empty(), "no entry leaks");
}

#[tokio::test]
async fn types_of_parameters_and_indexes_are_part_of_the_key() {
    let fixture = Fixture::new(1 << 20);
    let graph = View::default();
    let parameters = |value: Value| Map::from_pairs([(Arc::from("x"), value)]);
    for value in [Value::Integer(1), Value::Integer(2), Value::from("a")] {
        fixture.get("RETURN $x", &parameters(value), &graph).await.expect("compiles");
    }
    assert_eq!(fixture.calls(), 2);
    let mut draft = Draft::new(&graph);
    let names = [
        Effect::CreateToken { kind: TokenKind::Label, id: 0, name: Arc::from("L") },
        Effect::CreateToken { kind: TokenKind::PropertyKey, id: 0, name: Arc::from("k") },
    ];
    names.iter().for_each(|effect| draft.apply(effect).expect("create a token"));
    fixture.get("RETURN $x", &parameters(Value::Integer(1)), &draft.view()).await.expect("compiles");
    assert_eq!(fixture.calls(), 2, "new tokens do not invalidate plans");
    let index = IndexDefinition {
        id: IndexId(0),
        name: Arc::from("i"),
        kind: IndexKind::Range,
        entity: samyama_graph::EntityKind::Node(samyama_graph::LabelId(0)),
        keys: vec![samyama_graph::KeyId(0)],
        owner: None,
    };
    draft.apply(&Effect::CreateIndex(index)).expect("create an index");
    fixture.get("RETURN $x", &parameters(Value::Integer(1)), &draft.view()).await.expect("compiles");
    assert_eq!(fixture.calls(), 3, "an index may make a better plan");
}

#[tokio::test]
async fn redefining_procedures_invalidates_plans() {
    let (fixture, graph) = (Fixture::new(1 << 20), View::default());
    let compile = async || {
        fixture.get("RETURN $x", &Map::new(), &graph).await.expect("compiles");
        fixture.calls()
    };
    assert_eq!((compile().await, compile().await), (1, 1));
    fixture.cache.define_procedures(Arc::from(*b"procedures"));
    assert_eq!((compile().await, compile().await), (2, 2));
}

#[tokio::test]
async fn thread_local_plans_are_reused_until_invalidated() {
    let (fixture, graph) = (Fixture::new(1 << 20), View::default());
    let text = Arc::from("RETURN 1");
    let cached = |fixture: &Fixture| fixture.cache.cached(&text, &Map::new(), &graph);
    assert!(cached(&fixture).is_none(), "not cached yet");
    let original = fixture.get("RETURN 1", &Map::new(), &graph).await.expect("compiles");
    let (first, second) = (cached(&fixture).expect("cached"), cached(&fixture).expect("cached"));
    assert!(Arc::ptr_eq(&first, &second), "the second lookup hits the thread cache");
    assert_eq!((&first.fields, first.plan.describe()), (&original.fields, original.plan.describe()));
    assert!(
        !Arc::ptr_eq(&first.fields, &original.fields) && !Arc::ptr_eq(&first.plan, &original.plan),
        "reference counts are thread-local"
    );
    assert_eq!(fixture.cache.metrics.hits_raw.sum(), 2);
    let other = std::thread::scope(|scope| scope.spawn(|| cached(&fixture)).join().expect("task completes"));
    assert!(!Arc::ptr_eq(&first, &other.expect("cached")), "each thread has its own copy");

    let other_database = Fixture::new(1 << 20);
    assert!(cached(&other_database).is_none(), "caches are per database");
    assert!(Arc::ptr_eq(&first, &cached(&fixture).expect("cached")), "the thread keeps its copy");
    fixture.cache.define_procedures(Arc::from(*b"procedures"));
    assert!(cached(&fixture).is_none(), "the procedures changed");
}

#[tokio::test]
async fn a_full_thread_cache_falls_back_to_the_shared_cache() {
    let (fixture, graph) = (Fixture::new(1 << 24), View::default());
    let texts: Vec<Arc<str>> = (0..2 * THREAD_PLANS_MAX).map(|i| Arc::from(format!("RETURN {i}"))).collect();
    for text in &texts {
        fixture.cache.prepare(text, &Map::new(), &graph, None).await.expect("compiles");
    }
    for _ in 0..2 {
        for text in &texts {
            let found = fixture.cache.cached(text, &Map::new(), &graph).expect("cached plan");
            assert_eq!(format!("RETURN {}", found.fields[0]), **text);
        }
    }
    THREAD_PLANS.with_borrow(|local| assert_eq!(local.plans.len(), THREAD_PLANS_MAX));
    for _ in 0..THREAD_PLAN_LOOKUPS_MAX {
        fixture.cache.cached(&texts[0], &Map::new(), &graph).expect("cached");
    }
    THREAD_PLANS
        .with_borrow(|local| assert_eq!(local.plans.len(), 1, "the cache refills with current queries"));
}

#[tokio::test]
async fn errors_and_uncacheable_plans_are_recompiled() {
    let (fixture, graph) = (Fixture::new(1 << 20), View::default());
    for _ in 0..2 {
        assert!(fixture.get("bad", &Map::new(), &graph).await.is_err());
        assert!(fixture.get("RETURN rand()", &Map::new(), &graph).await.is_ok());
    }
    assert_eq!(fixture.calls(), 4);
}

#[tokio::test]
async fn memory_is_bounded() {
    let fixture = Fixture::new(20_000);
    for i in 0..60 {
        fixture.get(&format!("RETURN $x{i}"), &Map::new(), &View::default()).await.expect("compiles");
    }
    assert!(fixture.cache.bytes() <= 22_000, "{} bytes", fixture.cache.bytes());
    assert!(fixture.cache.evictions() > 0);
}

#[tokio::test]
async fn warning_positions_match_each_query() {
    let fixture = Fixture::new(1 << 20);
    let graph = View::default();
    let texts = [
        "MATCH (n {x: 1}) RETURN n:Label",
        "MATCH (n {x: 123456}) RETURN n:Label",
        "/* é */\n\n  MATCH (n {x: 7}) RETURN n:Label",
        "\tMATCH (n {x: 1}) RETURN n:Label // more",
    ];
    for text in texts {
        let prepared = fixture.get(text, &Map::default(), &graph).await.expect("it compiles");
        let [warning] = &*prepared.notifications else { panic!("one warning: {text}") };
        let at: String = text.chars().skip(warning.offset as usize).take(5).collect();
        assert_eq!(at, "Label", "{text}");
        let line = text.lines().nth(warning.line as usize - 1).expect("the line exists");
        assert_eq!(
            line.chars().skip(warning.column as usize - 1).take(5).collect::<String>(),
            "Label",
            "{text}"
        );
    }
    assert_eq!(fixture.calls(), 1, "they share a plan");
}

#[tokio::test]
async fn unknown_name_warnings_stop_once_the_name_exists() {
    let fixture = Fixture::new(1 << 20);
    let empty = View::default();
    let text = "MATCH (n) RETURN n:Label";
    let prepared = fixture.get(text, &Map::default(), &empty).await.expect("it compiles");
    assert_eq!(prepared.notifications.len(), 1);
    let mut draft = Draft::new(&empty);
    let token = Effect::CreateToken { kind: TokenKind::Label, id: 0, name: Arc::from("Label") };
    draft.apply(&token).expect("a label");
    let prepared = fixture.get(text, &Map::default(), &draft.view()).await.expect("it is cached");
    assert!(prepared.notifications.is_empty());
    assert_eq!(fixture.calls(), 1, "the plan is the same");
}
