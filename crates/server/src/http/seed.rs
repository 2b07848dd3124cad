//! `POST /seed` receives the initial graph of a new database and builds it while streaming.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper::{Response, StatusCode};
use samyama_base::panics;
use samyama_session::node::databases::seeds;
use tokio::sync::mpsc;

use super::access::RequestOrigin;
use super::{Handlers, error_response, json};

/// A client that sends nothing for this long is disconnected.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
const CHUNKS_QUEUED_MAX: usize = 16;

pub async fn respond(
    handlers: &Handlers,
    origin: &RequestOrigin,
    mut body: Incoming,
) -> Response<Full<Bytes>> {
    if body.is_end_stream() {
        // The client is only checking its permission to upload a seed.
        return json("{}".into());
    }
    let (sender, chunks) = mpsc::channel(CHUNKS_QUEUED_MAX);
    let memory = Arc::clone(&handlers.node_context.memory);
    // Unwind-safe because the graph is not shared yet.
    let reading = tokio::task::spawn_blocking(move || {
        panics::contained(|| seeds::read(BodyReader { chunks, chunk: Bytes::new() }, &memory))
    });
    // If the body ends early, the reader reports a truncated graph.
    while let Ok(Some(Ok(frame))) = tokio::time::timeout(STALL_TIMEOUT, body.frame()).await {
        // Drain the body even if the reader failed, because the client reads the response only after sending
        // everything.
        drop(sender.send(frame.into_data().unwrap_or_default()).await);
    }
    drop(sender);
    if let Err(rejection) = origin.check(handlers).await {
        return rejection;
    }
    match reading.await {
        Ok(Ok(Ok(seed))) => {
            json(serde_json::json!({ "seed": handlers.node_context.seeds.insert(seed) }).to_string())
        }
        Ok(Ok(Err(error))) => {
            error_response(StatusCode::BAD_REQUEST, &format!("the seed was rejected: {error}"), None)
        }
        _ => error_response(StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the server log", None),
    }
}

/// A blocking reader for the request body.
struct BodyReader {
    chunks: mpsc::Receiver<Bytes>,
    chunk: Bytes,
}

impl Read for BodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            let Some(chunk) = self.chunks.blocking_recv() else { return Ok(0) };
            self.chunk = chunk;
        }
        (&mut self.chunk).reader().read(buffer)
    }
}
