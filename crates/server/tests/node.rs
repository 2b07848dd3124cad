//! Lifecycle tests of an in-memory node: startup, status and shutdown.

#![allow(clippy::expect_used)] // A setup error should fail the test.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use common::SETTINGS;
use samyama_config::Config;
use samyama_server::Node;
use samyama_session::compile::frontend::{CompileError, CompileRequest, Frontend};

mod common;

/// Compiles nothing, because these tests run no queries.
struct NoFrontend;

impl Frontend for NoFrontend {
    fn compile(&self, _: u64, _request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        Err(CompileError::internal("there is no front end in this test"))
    }
}

fn start() -> Node {
    let config = Config::from_json(SETTINGS).expect("the settings are complete");
    Node::start(&config, Arc::new(NoFrontend), common::procedures()).expect("start the node")
}

fn get(address: SocketAddr, path: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(address).expect("listen address");
    stream.set_read_timeout(Some(Duration::from_secs(10))).expect("a timeout is set");
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        .expect("the request is sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("read the response");
    let code = response.split(' ').nth(1).and_then(|code| code.parse().ok()).expect("status line");
    let body = response.split_once("\r\n\r\n").map(|(_, body)| body.to_owned()).unwrap_or_default();
    (code, body)
}

#[test]
fn a_node_reports_its_status() {
    let node = start();
    let http = node.addresses().http.expect("listen address");
    assert_eq!(get(http, "/health/live").0, 200);
    assert_eq!(get(http, "/health/ready").0, 200);
    assert_eq!(get(http, "/nowhere").0, 404);
    let (code, body) = get(http, "/status");
    let status: serde_json::Value = serde_json::from_str(&body).expect("valid JSON");
    assert_eq!(code, 200);
    assert_eq!(status["role"], "leader");
    assert_eq!(status["databases"][0]["applied_index"], 1, "the leader's first entry");
    assert_eq!(status["members"][0]["id"], 1);
    let (_, metrics) = get(http, "/metrics");
    for line in metrics.lines().filter(|line| !line.starts_with('#')) {
        let (name, value) = line.rsplit_once(' ').expect("a name and a value");
        assert!(name.starts_with("samyama_") && value.parse::<f64>().is_ok(), "{line}");
    }
    assert!(metrics.contains("\nsamyama_raft_applied_index{database=\"neo4j\"} 1\n"), "{metrics}");
}

#[test]
fn stopping_is_idempotent_and_final() {
    let node = start();
    let http = node.addresses().http.expect("listen address");
    assert!(node.wait(Duration::from_millis(1)).is_none(), "the node is running");
    node.stop(true);
    assert_eq!(node.wait(Duration::from_secs(10)), Some(Ok(())));
    node.stop(false);
    assert!(TcpStream::connect(http).is_err(), "the listener is closed");
    assert!(node.block_on(async {}, Duration::from_secs(1), || {}).is_none(), "the runtime has stopped");
}

#[test]
fn a_configuration_error_names_the_key() {
    for (from, to, expected) in [
        ("\"timeout_ms\": 5000", "\"timeout_ms\": \"soon\"", "invalid type"),
        ("\"fsync\": true, ", "", "fsync"),
        ("\"dial\": {}", "\"dial\": {}, \"dail\": 1", "dail"),
        ("\"linearizable\"", "\"eventual\"", "eventual"),
    ] {
        let error = Config::from_json(&SETTINGS.replace(from, to)).expect_err("invalid configuration");
        assert!(error.to_string().contains(expected), "{error}");
    }
    let occupied = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = occupied.local_addr().expect("local address").to_string();
    let config = Config::from_json(
        &SETTINGS.replace("\"bolt\": \"127.0.0.1:0\"", &format!("\"bolt\": \"{address}\"")),
    );
    let error = Node::start(&config.expect("complete"), Arc::new(NoFrontend), common::procedures())
        .err()
        .expect("the port is taken");
    assert!(error.to_string().contains("listen.bolt"), "{error}");
}
