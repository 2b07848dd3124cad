//! Tests the load generator against a scripted backend.

use std::sync::Arc;

use samyama_bolt::load::{LoadError, Plain, Spec, run};
use samyama_bolt::{ProtocolLimits, ServerConfig, serve_connection};
use tokio::net::{TcpListener, TcpSocket};

use crate::script::Script;

/// Starts a server on a background thread and returns its address.
fn server() -> String {
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        runtime.block_on(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("bind a port");
            sender
                .send(listener.local_addr().expect("get the local address").to_string())
                .expect("the receiver is alive");
            let config = Arc::new(ServerConfig::new("http://127.0.0.1:1/".into(), ProtocolLimits::default()));
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve_connection(stream, Arc::new(Script), Arc::clone(&config), None));
            }
        });
    });
    receiver.recv().expect("the server starts")
}

fn spec(json: &str) -> Spec {
    serde_json::from_str(json).expect("a valid workload")
}

#[test]
fn every_response_is_counted_once() {
    let address = server();
    for (connections, depth, threads) in [(1, 1, 1), (3, 1, 1), (4, 16, 2)] {
        let report = run(&spec(&format!(
            r#"{{"addresses": ["{address}"], "statement": "rows 2", "duration_ms": 300, "connections": {connections},
                 "depth": {depth}, "threads": {threads},
                 "parameters": {{"a": {{"sequence": {{"from": 0}}}}, "b": {{"random": {{"from": 5, "until": 6}}}}}}}}"#
        )), &Plain)
        .expect("run the workload");
        assert!(report.operations > 0, "no request completed: {report:?}");
        assert!(report.errors.is_empty(), "unexpected errors: {report:?}");
        assert_eq!(
            report.per_second.iter().sum::<u64>(),
            report.operations,
            "per-second counts sum to the total"
        );
        assert!(
            report.rows >= 2 * report.operations
                && report.rows <= 2 * (report.operations + (connections * depth) as u64),
            "every result has two rows: {report:?}"
        );
        let (median, maximum) = (report.latency.p50_us, report.latency.max_us);
        assert!(median <= maximum && maximum <= 1_000_000, "implausible latencies: {report:?}");
        let in_flight = report.per_s * report.latency.mean_us / 1e6;
        assert!(
            in_flight <= 1.1 * (connections * depth) as f64,
            "Little's law: {in_flight} in flight, limit {connections} x {depth}: {report:?}"
        );
    }
}

#[test]
fn request_limit_is_exact() {
    let started = std::time::Instant::now();
    let report = run(&spec(&format!(
        r#"{{"addresses": ["{}"], "statement": "rows 1", "duration_ms": 60000, "connections": 5, "depth": 3,
             "requests_max": 100}}"#,
        server()
    )), &Plain)
    .expect("run the workload");
    assert_eq!((report.operations, report.rows), (100, 100), "{report:?}");
    assert!(started.elapsed().as_secs() < 30, "the run ends as soon as all requests complete");
}

#[test]
fn failures_are_counted_by_code_and_the_connection_recovers() {
    let report = run(&spec(&format!(
        r#"{{"addresses": ["{}"], "statement": "fail", "duration_ms": 200, "connections": 2, "depth": 4}}"#,
        server()
    )), &Plain)
    .expect("run the workload");
    assert_eq!((report.operations, report.connections_lost), (0, 0), "nothing can succeed: {report:?}");
    let failed = report.errors.get("Neo.ClientError.Statement.SyntaxError").copied().unwrap_or(0);
    let ignored = report.errors.get("ignored after a failure").copied().unwrap_or(0);
    assert!(failed > 2, "connections must continue after a failure: {report:?}");
    assert!(ignored > 0 && ignored <= 3 * (failed + 2), "three requests are ignored per failure: {report:?}");
}

#[test]
fn invalid_workloads_get_descriptive_errors() {
    // The socket does not listen, and stays bound, so that no other test gets its port.
    let unused_socket = TcpSocket::new_v4().expect("a socket");
    unused_socket.bind(([127, 0, 0, 1], 0).into()).expect("bind a port");
    let address = unused_socket.local_addr().expect("get the local address");
    let unreachable = spec(&format!(r#"{{"addresses": ["{address}"], "statement": "x", "duration_ms": 1}}"#));
    assert!(matches!(run(&unreachable, &Plain), Err(LoadError::Connect { .. })), "nothing is listening");
    for (change, field) in [
        (r#""depth": 0"#, "depth"),
        (r#""connections": 1000000"#, "connections"),
        (r#""threads": 2"#, "threads"),
        (r#""parameters": {"id": {"random": {"from": 3, "until": 3}}}"#, "id"),
    ] {
        let text = format!(r#"{{"addresses": ["{address}"], "statement": "x", "duration_ms": 1, {change}}}"#);
        let error = run(&spec(&text), &Plain).expect_err("the spec is out of range");
        assert!(error.to_string().contains(field), "{error} does not name {field}");
    }
}
