//! Bolt tests against an in-memory node. Plans are handwritten because the front end is in Python.

#![allow(clippy::expect_used)] // A setup error should fail the test.

mod common;

use std::sync::Arc;

use common::SETTINGS;
use samyama_api::{Auth, TransactionOptions};
use samyama_bolt::Version;
use samyama_bolt::client::{Client, ClientOptions, Response};
use samyama_config::Config;
use samyama_graph::{Map, Value};
use samyama_server::Node;
use samyama_session::compile::frontend::{CompileError, CompileRequest, Frontend};
use serde_json::{Value as Json, json};

/// A front end that supports three queries.
struct HandwrittenPlans;

impl Frontend for HandwrittenPlans {
    fn compile(&self, _: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        let argument = || json!({"op": "Argument", "info": {}});
        let (kind, columns, slots, input): (&str, Json, Json, Json) = match request.text.as_ref() {
            "ONE" => {
                let literal = json!([{"op": "Literal", "value": 1}]);
                (
                    "r",
                    json!([{"name": ["x"]}]),
                    json!([0]),
                    json!({"op": "Projection", "info": {}, "input": argument(), "slots": [0], "expressions": literal}),
                )
            }
            "COUNT" => (
                "r",
                json!([{"name": ["c"]}]),
                json!([0]),
                json!({"op": "CountStore", "info": {}, "input": argument(), "slot": 0, "kind": "nodes", "types": []}),
            ),
            "CREATE" => {
                let node = json!([{"slot": 0, "labels": ["L"], "label_values": []}]);
                (
                    "w",
                    json!([]),
                    json!([]),
                    json!({"op": "Create", "info": {}, "input": argument(), "nodes": node, "relationships": []}),
                )
            }
            other => return Err(CompileError::internal(format!("`{other}` is not known"))),
        };
        let root = json!({"op": "ProduceResults", "info": {}, "input": input, "slots": slots});
        let plan = json!({"version": 1, "kind": kind, "mode": "run", "slots": 1, "columns": columns, "parameters": [], "root": root});
        Ok(rmp_serde::to_vec_named(&plan).expect("encode the plan"))
    }
}

fn start() -> Node {
    let config = Config::from_json(SETTINGS).expect("the settings are complete");
    Node::start(&config, Arc::new(HandwrittenPlans), common::procedures()).expect("start the node")
}

/// Runs a statement. Returns its records as bytes with the last summary, or the code of its failure.
async fn run_query(
    client: &mut Client,
    query: &str,
    options: Option<&TransactionOptions>,
) -> Result<(Vec<Vec<u8>>, Map), String> {
    client.send_run(query, &Map::new(), options).expect("encode the request");
    client.send_pull(None, None, false);
    client.flush().await.expect("send the request");
    let (mut records, mut summaries, mut failed) = (Vec::new(), Vec::new(), None);
    while summaries.len() + usize::from(failed.is_some()) < 2 {
        match client.response().await.expect("read the response") {
            Response::Record(record) => records.push(record.to_vec()),
            Response::Success(summary) => summaries.push(summary),
            Response::Failure(failure) => {
                failed = Some(failure.code);
                if summaries.is_empty() {
                    client.response().await.expect("PULL response");
                }
                break;
            }
            Response::Ignored => break,
        }
    }
    if let Some(code) = failed {
        client.send_reset();
        client.flush().await.expect("send the request");
        client.response().await.expect("RESET response");
        return Err(code);
    }
    Ok((records, summaries.pop().expect("two items")))
}

fn on_runtime<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime starts")
        .block_on(work)
}

async fn connect(node: &Node) -> Client {
    let address = node.addresses().bolt.expect("listen address");
    let stream = tokio::net::TcpStream::connect(address).await.expect("connect");
    let options = ClientOptions {
        versions: vec![Version::new(5, 8)],
        user_agent: Arc::from("test"),
        utc_patch: true,
        auth: Auth::none(),
    };
    Client::connect(stream, &options).await.expect("log in")
}

fn count(records: &[Vec<u8>]) -> u8 {
    *records.first().and_then(|record| record.last()).expect("one record with a small number")
}

#[test]
fn statements_bookmarks_and_levels() {
    let node = start();
    on_runtime(async {
        let mut client = connect(&node).await;
        let plain = TransactionOptions::default();
        let (records, summary) = run_query(&mut client, "ONE", Some(&plain)).await.expect("run the query");
        assert_eq!(records, [[0x91, 0x01]]);
        assert!(summary.contains_key("bookmark") && summary.contains_key("statuses"), "{summary:?}");
        let (_, summary) = run_query(&mut client, "CREATE", Some(&plain)).await.expect("run the query");
        let bookmark = match summary.get("bookmark") {
            Some(Value::String(bookmark)) => Arc::clone(bookmark),
            other => panic!("{other:?}"),
        };
        assert_eq!(bookmark.as_ref(), "samyama:neo4j/1:2");
        let after = TransactionOptions { bookmarks: vec![bookmark], ..TransactionOptions::default() };
        let (records, _) = run_query(&mut client, "COUNT", Some(&after)).await.expect("run the query");
        assert_eq!(count(&records), 1);
        for (key, value, runs) in
            [("samyama.read", "stale", true), ("samyama.raed", "stale", false), ("mine", "x", true)]
        {
            let metadata = Arc::new(Map::from_pairs([(Arc::from(key), value.into())]));
            let options = TransactionOptions { metadata, ..TransactionOptions::default() };
            assert_eq!(run_query(&mut client, "COUNT", Some(&options)).await.is_ok(), runs, "{key}");
        }
        let reading = TransactionOptions { read_only: true, ..TransactionOptions::default() };
        let rejected =
            run_query(&mut client, "CREATE", Some(&reading)).await.expect_err("a write in READ mode");
        assert_eq!(rejected, "Neo.ClientError.Statement.AccessMode");
        let other_database =
            TransactionOptions { database: Some(Arc::from("other")), ..TransactionOptions::default() };
        let rejected =
            run_query(&mut client, "ONE", Some(&other_database)).await.expect_err("there is one database");
        assert_eq!(rejected, "Neo.ClientError.Database.DatabaseNotFound");
    });
}

#[test]
fn a_transaction_is_visible_after_commit_and_rolls_back_on_disconnect() {
    let node = start();
    on_runtime(async {
        let (mut first, mut second) = (connect(&node).await, connect(&node).await);
        let plain = TransactionOptions::default();
        first.send_begin(&plain).expect("encode the request");
        first.flush().await.expect("send the request");
        first.response().await.expect("BEGIN response");
        run_query(&mut first, "CREATE", None).await.expect("run the query");
        let (records, _) = run_query(&mut first, "COUNT", None).await.expect("run the query");
        assert_eq!(count(&records), 1, "a transaction sees its own writes");
        let (records, _) = run_query(&mut second, "COUNT", Some(&plain)).await.expect("run the query");
        assert_eq!(count(&records), 0, "uncommitted writes are invisible to others");
        first.send_commit();
        first.flush().await.expect("send the request");
        assert!(matches!(first.response().await, Ok(Response::Success(_))));
        first.send_begin(&plain).expect("encode the request");
        first.flush().await.expect("send the request");
        first.response().await.expect("BEGIN response");
        run_query(&mut first, "CREATE", None).await.expect("run the query");
        drop(first);
        let (records, _) = run_query(&mut second, "COUNT", Some(&plain)).await.expect("run the query");
        assert_eq!(count(&records), 1, "the first committed and the second rolled back");
    });
}

/// A server keeps responding briefly after a fatal error. Drivers and forwarding members must then switch to
/// another node.
#[test]
fn a_failed_node_returns_retryable_errors() {
    let node = start();
    on_runtime(async {
        let mut client = connect(&node).await;
        node.node_context().lifecycle.end(Err(samyama_base::panics::Fatal::Disk("the disk is gone".into())));
        let rejected = run_query(&mut client, "CREATE", Some(&TransactionOptions::default())).await;
        assert_eq!(rejected.err().as_deref(), Some("Neo.TransientError.General.DatabaseUnavailable"));
    });
}
