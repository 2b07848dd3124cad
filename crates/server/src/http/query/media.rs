//! Request and response media types.

use hyper::header::{ACCEPT, CONTENT_TYPE};
use hyper::{HeaderMap, StatusCode};

use super::Rejection;
use super::values::Notation;
use crate::http::header;
use crate::http::routes::Api;

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Format {
    pub media_type: &'static str,
    pub notation: Notation,
    /// Whether the response is JSON Lines rather than a single object.
    pub is_jsonl: bool,
}

const ARROW: &str = "application/vnd.apache.arrow.stream";
const JSON: &str = "application/json";

/// The Query API media types. Typed JSON versions differ only in their supported types, and all types are
/// sent regardless of version.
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
        Self { media_type: JSON, notation, is_jsonl: false }
    }

    pub fn is_arrow(self) -> bool {
        self.media_type == ARROW
    }

    /// Returns the format for an error-only response.
    pub fn for_error(self) -> Self {
        if self.is_arrow() { Self::plain(Api::Query) } else { self }
    }

    /// Returns the format of a media type, which may have parameters such as `;charset=UTF-8`.
    fn parse(api: Api, text: &str) -> Option<Self> {
        let name = text.split(';').next().unwrap_or_default().trim();
        let supported = if api == Api::Query { &QUERY_API[..] } else { &[JSON] };
        let media_type = *supported.iter().find(|supported| supported.eq_ignore_ascii_case(name))?;
        let notation =
            if media_type.contains("vnd.neo4j") { Notation::Typed } else { Self::plain(api).notation };
        Some(Self { media_type, notation, is_jsonl: media_type.ends_with("jsonl") })
    }

    /// Returns the first format that the client accepts.
    pub(super) fn negotiate(api: Api, headers: &HeaderMap) -> Result<Self, Rejection> {
        let accepted = header(headers, ACCEPT);
        let accepts_any =
            accepted.is_empty() || accepted.contains("*/*") || accepted.contains("application/*");
        let named = accepted.split(',').find_map(|text| Self::parse(api, text));
        named.or(accepts_any.then(|| Self::plain(api))).ok_or_else(|| {
            Rejection::invalid(
                StatusCode::NOT_ACCEPTABLE,
                format!("The Accept header lists no supported format; try {JSON}."),
            )
        })
    }

    /// Returns the request body's format. An HTML form cannot send any of these.
    pub(super) fn from_content_type(api: Api, headers: &HeaderMap) -> Result<Self, Rejection> {
        Self::parse(api, header(headers, CONTENT_TYPE))
            .filter(|format| !format.is_jsonl && !format.is_arrow())
            .ok_or_else(|| {
                Rejection::invalid(
                    StatusCode::UNSUPPORTED_MEDIA_TYPE,
                    format!("Send the header Content-Type: {JSON}."),
                )
            })
    }
}
