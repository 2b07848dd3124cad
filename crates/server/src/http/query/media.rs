//! The media types of requests and answers.

use hyper::header::{ACCEPT, CONTENT_TYPE};
use hyper::{HeaderMap, StatusCode};

use super::Rejection;
use super::values::Notation;
use crate::http::header;
use crate::http::routes::Api;

/// The form of a body.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Format {
    pub media_type: &'static str,
    pub notation: Notation,
    /// Whether the answer has one JSON object in each line, and not one in all.
    pub has_lines: bool,
}

const ARROW: &str = "application/vnd.apache.arrow.stream";
const JSON: &str = "application/json";

/// The media types of the Query API. Its versions of typed JSON differ only in the types that they know, and all are sent in each.
const QUERY_API: [&str; 10] = [
    JSON,
    ARROW,
    "application/jsonl",
    "application/vnd.neo4j.query",
    "application/vnd.neo4j.query.v1.0",
    "application/vnd.neo4j.query.v1.1",
    "application/vnd.neo4j.query.v1.2",
    "application/vnd.neo4j.query.v1.0+jsonl",
    "application/vnd.neo4j.query.v1.1+jsonl",
    "application/vnd.neo4j.query.v1.2+jsonl",
];

impl Format {
    pub fn plain(api: Api) -> Self {
        let notation = if api == Api::Query { Notation::Plain } else { Notation::Transactional };
        Self { media_type: JSON, notation, has_lines: false }
    }

    pub fn is_arrow(self) -> bool {
        self.media_type == ARROW
    }

    /// Returns the format of an answer that has nothing but a failure.
    pub fn of_failure(self) -> Self {
        if self.is_arrow() { Self::plain(Api::Query) } else { self }
    }

    /// Returns the format of a media type, which may have parameters such as `;charset=UTF-8`.
    fn named(api: Api, written: &str) -> Option<Self> {
        let name = written.split(';').next().unwrap_or_default().trim();
        let known = if api == Api::Query { &QUERY_API[..] } else { &[JSON] };
        let media_type = *known.iter().find(|known| known.eq_ignore_ascii_case(name))?;
        let notation =
            if media_type.contains("vnd.neo4j") { Notation::Typed } else { Self::plain(api).notation };
        Some(Self { media_type, notation, has_lines: media_type.ends_with("jsonl") })
    }

    /// Returns the first format that the client accepts.
    pub(super) fn accepted(api: Api, headers: &HeaderMap) -> Result<Self, Rejection> {
        let accepted = header(headers, ACCEPT);
        let takes_all = accepted.is_empty() || accepted.contains("*/*") || accepted.contains("application/*");
        let named = accepted.split(',').find_map(|written| Self::named(api, written));
        named.or(takes_all.then(|| Self::plain(api))).ok_or_else(|| {
            Rejection::invalid(
                StatusCode::NOT_ACCEPTABLE,
                format!("The Accept header lists no supported format; try {JSON}."),
            )
        })
    }

    /// Returns the format of a request's body. A form of a web page cannot send any of these.
    pub(super) fn of_body(api: Api, headers: &HeaderMap) -> Result<Self, Rejection> {
        Self::named(api, header(headers, CONTENT_TYPE))
            .filter(|format| !format.has_lines && !format.is_arrow())
            .ok_or_else(|| {
                Rejection::invalid(
                    StatusCode::UNSUPPORTED_MEDIA_TYPE,
                    format!("Send the header Content-Type: {JSON}."),
                )
            })
    }
}
