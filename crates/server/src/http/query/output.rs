//! Sends a response. A short one is sent whole, with a status that reflects the outcome. A long one is
//! streamed in chunks and reports any later failure at the end.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream;
use http_body_util::{BodyExt, Either, Full, StreamBody};
use hyper::body::Frame;
use hyper::header::{CONTENT_TYPE, HeaderValue, LOCATION, WWW_AUTHENTICATE};
use hyper::{Response, StatusCode};
use samyama_api::{Failure, RecordSink, codes, gql};
use samyama_bolt::client::RecordReader;
use samyama_bolt::limits::{FLUSH_BYTES, WRITE_STALL_TIMEOUT};
use samyama_graph::Value;
use samyama_graph::entity_records::Entities;
use samyama_memory::Reservation;
use samyama_session::forward::zones::BundledZones;
use samyama_session::run::copy_row;
use tokio::sync::{mpsc, oneshot};

use super::document::{HttpOutcome, ResponseDocument};
use super::media::Format;
use crate::http::HttpResponse;
use crate::http::access::BASIC_CHALLENGE;
use crate::http::routes::TransactionStep;

/// The response status and headers, plus the body if it is complete.
type Head = Response<Option<Bytes>>;

pub struct ResponseStream {
    pub document: ResponseDocument,
    /// None once the first chunk has been sent.
    head: Option<oneshot::Sender<Head>>,
    /// The chunks, and then None.
    chunks: mpsc::Sender<Option<Bytes>>,
    _request_memory: Reservation,
    reader: RecordReader,
    /// Whether output was lost, in which case the response must not be completed.
    is_broken: bool,
}

fn head(document: &ResponseDocument, status: StatusCode, body: Option<Bytes>) -> Head {
    let mut head = Response::new(body);
    *head.status_mut() = status;
    head.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(document.format.media_type));
    if status == StatusCode::UNAUTHORIZED {
        head.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(BASIC_CHALLENGE));
    }
    if let (StatusCode::CREATED, Some(Ok(url))) = (status, document.url.as_deref().map(HeaderValue::from_str))
    {
        head.headers_mut().insert(LOCATION, url);
    }
    head
}

/// Returns an error-only response.
pub fn failure_response(format: Format, status: StatusCode, failure: &Failure) -> HttpResponse {
    let mut document = ResponseDocument::new(format.for_error(), TransactionStep::AutoCommit, None);
    document.finish(&HttpOutcome::Failed(failure.clone()));
    head(&document, status, None).map(|_| Either::Left(Full::from(document.buffer)))
}

fn aborted() -> Failure {
    let reason = "The request was aborted: its user was dropped or suspended, or no memory was left for its \
         response. It may or may not have been committed.";
    Failure::new(codes::COMMIT_FAILED, gql::OUTCOME_UNKNOWN, reason)
}

impl ResponseStream {
    /// Returns the stream for the request task, and the corresponding response.
    pub fn new(
        document: ResponseDocument,
        memory: Reservation,
    ) -> (Self, impl Future<Output = HttpResponse>) {
        let ((head, sent_head), (chunks, sent_chunks)) = (oneshot::channel::<Head>(), mpsc::channel(1));
        let format = document.format;
        let response = async move {
            let Ok(head) = sent_head.await else {
                return failure_response(format, StatusCode::INTERNAL_SERVER_ERROR, &aborted());
            };
            head.map(|body| match body {
                Some(body) => Either::Left(Full::new(body)),
                None => {
                    Either::Right(StreamBody::new(stream::try_unfold(sent_chunks, next_frame)).boxed_unsync())
                }
            })
        };
        let reader = RecordReader::new(Arc::new(BundledZones));
        (
            Self { document, head: Some(head), chunks, _request_memory: memory, reader, is_broken: false },
            response,
        )
    }

    /// Returns a future that resolves when the client disconnects.
    pub fn closed(&self) -> impl Future<Output = ()> + use<> {
        let chunks = self.chunks.clone();
        async move { chunks.closed().await }
    }

    pub fn is_broken(&self) -> bool {
        self.is_broken || self.chunks.is_closed()
    }

    async fn send(&mut self, chunk: Option<Bytes>) {
        self.is_broken |= self.chunks.send_timeout(chunk, WRITE_STALL_TIMEOUT).await.is_err();
    }

    /// Sends the buffer in small chunks, so that its memory counts until the client has read nearly all of it.
    async fn flush(&mut self, status: StatusCode) {
        self.is_broken |= self.document.memory.is_exhausted();
        let buffer = std::mem::take(&mut self.document.buffer);
        for chunk in buffer.chunks(2 * FLUSH_BYTES) {
            if self.is_broken {
                return;
            }
            if let Some(sender) = self.head.take() {
                // If the client disconnected, sending the chunk fails, too.
                drop(sender.send(head(&self.document, status, None)));
            }
            self.send(Some(Bytes::copy_from_slice(chunk))).await;
        }
        self.document.memory.release();
    }

    pub async fn finish(mut self, outcome: HttpOutcome) {
        if self.is_broken {
            return;
        }
        let status = match &outcome {
            HttpOutcome::Failed(failure) if self.head.is_some() => self.document.fail_before_output(failure),
            _ => self.document.status(),
        };
        self.document.finish(&outcome);
        // A non-streamed body is not charged to any user, so it must be small.
        let is_complete = !self.is_full();
        if let Some(sender) = self.head.take_if(|_| is_complete) {
            let body = Bytes::copy_from_slice(&self.document.buffer);
            return drop(sender.send(head(&self.document, status, Some(body))));
        }
        self.flush(status).await;
        if !self.is_broken {
            self.send(None).await;
        }
    }
}

type Chunks = mpsc::Receiver<Option<Bytes>>;

/// Returns the next body frame. If the stream ends early, the connection is aborted so that the client
/// detects the truncation.
async fn next_frame(mut chunks: Chunks) -> io::Result<Option<(Frame<Bytes>, Chunks)>> {
    let chunk = chunks.recv().await.ok_or(io::ErrorKind::ConnectionAborted)?;
    Ok(chunk.map(|chunk| (Frame::data(chunk), chunks)))
}

impl RecordSink for ResponseStream {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        self.document.record(|memory| copy_row(values, entities, memory).ok());
    }

    fn raw(&mut self, record: &[u8]) {
        self.document.record(|memory| {
            let row = self.reader.read(record, memory).ok();
            self.is_broken |= row.is_none() && !memory.is_exhausted();
            row
        });
    }

    fn is_full(&self) -> bool {
        self.document.buffer.len() >= FLUSH_BYTES || self.document.memory.is_exhausted()
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.document.failure().is_some() {
            return Err(io::ErrorKind::InvalidData.into());
        }
        if self.is_full() {
            self.flush(self.document.status()).await;
        }
        if self.is_broken { Err(io::ErrorKind::BrokenPipe.into()) } else { Ok(()) }
    }
}
