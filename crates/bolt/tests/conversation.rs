//! Client-server tests over a real socket, with a scripted backend (see `script`).

use std::sync::Arc;
use std::time::Duration;

use samyama_api::{Auth, TransactionOptions};
use samyama_bolt::client::{Client, ClientError, ClientOptions, Response};
use samyama_bolt::{ProtocolLimits, ServerConfig, Version, serve_connection, serve_stream};
use samyama_graph::{Map, Value};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::script::Script;

async fn server() -> std::net::SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("bind a port");
    let address = listener.local_addr().expect("get the local address");
    let limits = ProtocolLimits { message_bytes_max: 1 << 20, ..ProtocolLimits::default() };
    let config = Arc::new(ServerConfig::new("http://127.0.0.1:7474/".into(), limits));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve_connection(stream, Arc::new(Script), Arc::clone(&config), None));
        }
    });
    address
}

async fn client(version: Version) -> Client {
    let stream = TcpStream::connect(server().await).await.expect("connect");
    let options = ClientOptions {
        versions: vec![version],
        user_agent: Arc::from("test"),
        utc_patch: true,
        auth: Auth::none(),
    };
    Client::connect(stream, &options).await.expect("log in")
}

const NEWEST: Version = Version::new(5, 8);

/// Returns the next response in short form: S for SUCCESS (S+ if there are more records), R for RECORD, I for
/// IGNORED, and F with the last part of the code for FAILURE.
async fn next_response(client: &mut Client<impl AsyncRead + AsyncWrite + Unpin>) -> String {
    let response =
        tokio::time::timeout(Duration::from_secs(10), client.response()).await.expect("receive a response");
    match response {
        Ok(Response::Success(map)) => {
            format!("S{}", if map.contains_key("has_more") { "+" } else { "" })
        }
        Ok(Response::Record(_)) => "R".into(),
        Ok(Response::Ignored) => "I".into(),
        Ok(Response::Failure(failure)) => {
            format!("F {}", failure.code.rsplit('.').next().unwrap_or_default())
        }
        Err(_) => "closed".into(),
    }
}

async fn responses(client: &mut Client<impl AsyncRead + AsyncWrite + Unpin>, count: usize) -> String {
    let mut all = Vec::new();
    for _ in 0..count {
        all.push(next_response(client).await);
    }
    all.join(" ")
}

fn run(client: &mut Client<impl AsyncRead + AsyncWrite + Unpin>, query: &str) {
    client.send_run(query, &Map::new(), Some(&TransactionOptions::default())).expect("encode the request");
}

#[tokio::test]
async fn every_version_runs_a_statement() {
    for minor in [8, 7, 6, 4, 3, 2, 1, 0] {
        let mut client = client(Version::new(5, minor)).await;
        run(&mut client, "rows 2");
        client.send_pull(None, None, false);
        client.flush().await.expect("send");
        assert_eq!(responses(&mut client, 4).await, "S R R S", "Bolt 5.{minor}");
    }
    let mut old = client(Version::new(4, 4)).await;
    run(&mut old, "rows 0");
    old.send_pull(None, None, false);
    old.flush().await.expect("send");
    next_response(&mut old).await;
    match old.response().await.expect("read the response") {
        Response::Success(map) => {
            assert!(map.contains_key("notifications") && !map.contains_key("statuses"), "{map:?}");
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn pull_size_is_honored_and_discard_sends_nothing() {
    let mut client = client(NEWEST).await;
    run(&mut client, "rows 5");
    client.send_pull(None, Some(2), false);
    client.send_pull(None, Some(2), false);
    client.send_pull(None, None, true);
    client.flush().await.expect("send");
    assert_eq!(responses(&mut client, 8).await, "S R R S+ R R S+ S");
}

#[tokio::test]
async fn after_a_failure_the_rest_is_ignored_until_reset() {
    let mut client = client(NEWEST).await;
    run(&mut client, "fail");
    client.send_pull(None, None, false);
    run(&mut client, "rows 1");
    client.send_pull(None, None, false);
    client.send_reset();
    run(&mut client, "rows 1");
    client.send_pull(None, None, false);
    client.flush().await.expect("send");
    // If the RESET has arrived already, the requests before it need not be executed at all.
    let first = next_response(&mut client).await;
    assert!(first == "F SyntaxError" || first == "I", "{first}");
    assert_eq!(responses(&mut client, 7).await, "I I I S S R S");
}

#[tokio::test]
async fn reset_interrupts_the_running_request() {
    let mut client = client(NEWEST).await;
    run(&mut client, "hang");
    client.send_pull(None, None, false);
    client.flush().await.expect("send");
    assert_eq!(next_response(&mut client).await, "S");
    client.send_reset();
    client.flush().await.expect("send");
    assert_eq!(responses(&mut client, 2).await, "I S");
    run(&mut client, "rows 1");
    client.send_pull(None, None, false);
    client.flush().await.expect("send");
    assert_eq!(responses(&mut client, 3).await, "S R S", "the session is reset");
}

#[tokio::test]
async fn transactions_and_long_records() {
    let mut client = client(NEWEST).await;
    client.send_begin(&TransactionOptions::default()).expect("encode the request");
    client.send_run("long", &Map::new(), None).expect("encode the request");
    client.send_pull(None, None, false);
    client.send_commit();
    client.flush().await.expect("send");
    assert_eq!(responses(&mut client, 2).await, "S S");
    match client.response().await.expect("read the response") {
        Response::Record(record) => assert!(record.len() > 200_000, "{} bytes", record.len()),
        other => panic!("{other:?}"),
    }
    assert_eq!(responses(&mut client, 2).await, "S S");
    // COMMIT outside a transaction is rejected and closes the connection.
    client.send_commit();
    client.flush().await.expect("send");
    assert_eq!(responses(&mut client, 2).await, "F Invalid closed");
}

#[tokio::test]
async fn other_protocols_and_oversized_messages_are_rejected() {
    let address = server().await;
    let mut http = TcpStream::connect(address).await.expect("connect");
    http.write_all(b"GET / HTTP/1.1\r\n\r\n").await.expect("send");
    let mut page = String::new();
    http.read_to_string(&mut page).await.expect("read until EOF");
    assert!(page.contains("127.0.0.1:7474"), "{page}");

    let mut client = client(NEWEST).await;
    let huge = Map::from_pairs([(Arc::from("x"), Value::from("x".repeat(2 << 20)))]);
    client.send_run("rows 1", &huge, None).expect("encode the request");
    // The server may close while this is still being sent.
    drop(client.flush().await);
    let response = client.response().await;
    assert!(matches!(response, Ok(Response::Failure(_)) | Err(ClientError::Io(_))), "{response:?}");
}

#[tokio::test]
async fn pipelined_statements_are_announced() {
    let mut client = client(NEWEST).await;
    for query in ["rows 1", "rows 2", "rows 3"] {
        run(&mut client, query);
        client.send_pull(None, None, false);
    }
    // No PULL follows this statement yet, so it might never be run and is not announced.
    run(&mut client, "announced");
    client.flush().await.expect("send");
    assert_eq!(responses(&mut client, 13).await, "S R S S R R S S R R R S S");
    client.send_pull(None, None, false);
    client.flush().await.expect("send");
    match client.response().await.expect("read the response") {
        Response::Record(record) => {
            assert_eq!(record, [0x91, 2], "both queued statements are announced once");
        }
        other => panic!("{other:?}"),
    }
}

/// The server keeps reading while writes are blocked. It must then process the queued requests without
/// waiting for more input.
#[tokio::test]
async fn requests_received_during_a_write_stall_are_processed() {
    // The pipe holds only a part of the first result.
    let (stream, other_end) = tokio::io::duplex(256);
    let config = Arc::new(ServerConfig::new("http://127.0.0.1:7474/".into(), ProtocolLimits::default()));
    tokio::spawn(serve_stream(other_end, None, Arc::new(Script), config, None));
    let options = ClientOptions {
        versions: vec![NEWEST],
        user_agent: Arc::from("test"),
        utc_patch: true,
        auth: Auth::none(),
    };
    let mut client = Client::connect(stream, &options).await.expect("log in");
    for query in ["rows 1000", "rows 1"] {
        run(&mut client, query);
        client.send_pull(None, None, false);
        client.flush().await.expect("send");
        next_response(&mut client).await;
    }
    assert!(responses(&mut client, 1003).await.ends_with("R S S R S"));
}
