//! `POST /seed` receives the graph with which a new database begins. The graph is built while it arrives.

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
use super::{Handlers, json, refused};

/// A client that sends nothing for this long is given up.
const SILENCE_MAX: Duration = Duration::from_secs(60);
const PIECES_QUEUED_MAX: usize = 16;

pub async fn answer(
    handlers: &Handlers,
    origin: &RequestOrigin,
    mut body: Incoming,
) -> Response<Full<Bytes>> {
    if body.is_end_stream() {
        // The client only wants to know whether it may send a seed.
        return json("{}".into());
    }
    let (sender, pieces) = mpsc::channel(PIECES_QUEUED_MAX);
    let memory = Arc::clone(&handlers.node_context.memory);
    // A panic can be contained here, because nothing else knows the graph yet.
    let reading = tokio::task::spawn_blocking(move || {
        panics::contained(|| seeds::read(BodyReader { pieces, piece: Bytes::new() }, &memory))
    });
    // If the body breaks off, the reader finds the graph cut short.
    while let Ok(Some(Ok(frame))) = tokio::time::timeout(SILENCE_MAX, body.frame()).await {
        // After the reader has failed, the rest is still received, because the client reads no answer before.
        drop(sender.send(frame.into_data().unwrap_or_default()).await);
    }
    drop(sender);
    if let Err(refusal) = origin.check(handlers).await {
        return refusal;
    }
    match reading.await {
        Ok(Ok(Ok(seed))) => {
            json(serde_json::json!({ "seed": handlers.node_context.seeds.keep(seed) }).to_string())
        }
        Ok(Ok(Err(error))) => {
            refused(StatusCode::BAD_REQUEST, &format!("the seed was rejected: {error}"), None)
        }
        _ => refused(StatusCode::INTERNAL_SERVER_ERROR, "internal error; see the server log", None),
    }
}

/// The body of the request, for a thread that may block.
struct BodyReader {
    pieces: mpsc::Receiver<Bytes>,
    piece: Bytes,
}

impl Read for BodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty() {
            let Some(piece) = self.pieces.blocking_recv() else { return Ok(0) };
            self.piece = piece;
        }
        (&mut self.piece).reader().read(buffer)
    }
}
