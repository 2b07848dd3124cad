//! The console, a web page at `/console/`. It speaks Bolt over WebSocket like any other client, so HTTP only
//! serves its files and advertises the Bolt address.
//!
//! Python supplies the asset directory at startup. The assets are built by `npm` and may be missing.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{
    ACCEPT, ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST,
    HeaderName, HeaderValue, LOCATION, REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS,
};
use hyper::{Request, Response, StatusCode};
use parking_lot::Mutex;
use samyama_base::address::host_of;
use samyama_config::TlsUse;
use serde_json::json;

use super::{Handlers, discovery, header, json, text};

const SETTINGS: &str = "settings.json";
const INDEX: &str = "index.html";
/// Files in this directory have content-hashed names, so browsers may cache them.
const HASHED: &str = "assets/";

/// Media types by file extension.
const TYPES: [(&str, &str); 12] = [
    ("html", "text/html; charset=utf-8"),
    ("js", "text/javascript; charset=utf-8"),
    ("mjs", "text/javascript; charset=utf-8"),
    ("css", "text/css; charset=utf-8"),
    ("json", "application/json"),
    ("webmanifest", "application/manifest+json"),
    ("svg", "image/svg+xml"),
    ("png", "image/png"),
    ("ico", "image/x-icon"),
    ("woff2", "font/woff2"),
    ("wasm", "application/wasm"),
    ("txt", "text/plain; charset=utf-8"),
];

/// The page shown if the console was not built.
const MISSING: &str = "<!doctype html>
<html lang=\"en\">
<meta charset=\"utf-8\">
<title>Samyama</title>
<h1>Samyama is running</h1>
<p>Its console is not part of this build. In a clone of the repository, <code>make console</code> builds it. It needs
PyPI and an npm registry.</p>
<p>Everything else works. Try <code>samyama shell</code>, or connect with any Neo4j driver.</p>
<ul>
<li><a href=\"../status\">Node status</a></li>
<li><a href=\"../metrics\">Metrics</a></li>
</ul>
</html>
";

/// Handles `GET /`: redirects browsers to the console and serves the discovery document to other clients.
pub fn serve_root(handlers: &Handlers, request: &Request<Incoming>) -> Response<Full<Bytes>> {
    let accepted = header(request.headers(), ACCEPT);
    let mut response = if accepted.contains("text/html") {
        redirect()
    } else {
        discovery::document(handlers, header(request.headers(), HOST))
    };
    response.headers_mut().insert(VARY, HeaderValue::from_static("accept"));
    response
}

/// Redirects to the console with a relative URL, which also works behind a proxy that adds a path prefix.
pub fn redirect() -> Response<Full<Bytes>> {
    let mut response = text(StatusCode::FOUND, "The console is at /console/\n".into());
    response.headers_mut().insert(LOCATION, HeaderValue::from_static("console/"));
    response
}

/// Handles requests under `/console/`.
pub async fn respond(handlers: &Handlers, request: &Request<Incoming>, name: &str) -> Response<Full<Bytes>> {
    if name == SETTINGS {
        return json(settings(handlers, header(request.headers(), HOST)));
    }
    let name = if name.is_empty() { INDEX } else { name };
    let mut response = match &handlers.console {
        Some(directory) if is_file_name(name) => {
            file(directory, name, header(request.headers(), ACCEPT_ENCODING)).await
        }
        _ => None,
    }
    .unwrap_or_else(|| match name {
        INDEX => content(INDEX, MISSING.into()),
        _ => text(StatusCode::NOT_FOUND, "the console has no such file\n".into()),
    });
    let headers = response.headers_mut();
    // Prevents injected content from loading scripts or exfiltrating data.
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data: blob:; \
         font-src 'self' data:; worker-src 'self' blob:; manifest-src 'self'; connect-src 'self' {}; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        bolt_sources(handlers, header(request.headers(), HOST))
    );
    if let Ok(policy) = HeaderValue::from_str(&policy) {
        headers.insert(CONTENT_SECURITY_POLICY, policy);
    }
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    for policy in ["cross-origin-opener-policy", "cross-origin-resource-policy"] {
        headers.insert(HeaderName::from_static(policy), HeaderValue::from_static("same-origin"));
    }
    response
}

/// Returns the console's Bolt connection settings.
fn settings(handlers: &Handlers, host: &str) -> String {
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "node": handlers.node_context.settings.node,
        "bolt": bolt_address(handlers, host),
        "login": handlers.node_context.security.requires_login(),
        "tls": match handlers.encryption.for_clients() {
            TlsUse::Required => "required",
            TlsUse::Optional => "optional",
            TlsUse::Off => "off",
        },
    })
    .to_string()
}

/// Returns the Bolt address on the host that served the page. The browser can reach that host, but possibly
/// not the node's cluster address.
pub fn bolt_address(handlers: &Handlers, host: &str) -> String {
    let address = handlers.node_context.cluster_status().address.bolt;
    match (host_of(host), address.rsplit_once(':')) {
        (host, Some((_, port))) if !host.is_empty() => format!("{host}:{port}"),
        _ => address,
    }
}

/// Returns the addresses of all members as Content-Security-Policy sources.
fn bolt_sources(handlers: &Handlers, host: &str) -> String {
    let members = handlers.node_context.cluster_status().members;
    let mut addresses: Vec<String> = members.into_iter().map(|member| member.address.bolt).collect();
    addresses.push(bolt_address(handlers, host));
    // CSP cannot express IPv6 addresses.
    if addresses.iter().any(|address| address.contains('[')) {
        return "ws: wss:".into();
    }
    addresses.sort();
    addresses.dedup();
    addresses.iter().map(|address| format!("ws://{address} wss://{address}")).collect::<Vec<_>>().join(" ")
}

/// Returns whether the name is safe from path traversal: no segment is empty, starts with a dot or contains
/// escapes.
fn is_file_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    name.split('/').all(|part| !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_plain))
}

/// Returns a file in the smallest encoding that the browser accepts. Returns None if there is no such file.
async fn file(directory: &Path, name: &str, accepted: &str) -> Option<Response<Full<Bytes>>> {
    for (encoding, extension) in [("br", ".br"), ("gzip", ".gz")] {
        let is_accepted = accepted.split(',').any(|token| token.trim() == encoding);
        if is_accepted && let Ok(bytes) = read_shared(directory.join(format!("{name}{extension}"))).await {
            let mut response = content(name, bytes);
            response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static(encoding));
            return Some(response);
        }
    }
    let bytes = read_shared(directory.join(name)).await.ok()?;
    Some(content(name, bytes))
}

/// Reads a file. All responses that are being sent share one copy.
async fn read_shared(path: PathBuf) -> std::io::Result<Bytes> {
    static SENDING: Mutex<BTreeMap<PathBuf, Bytes>> = Mutex::new(BTreeMap::new());
    let reading = tokio::task::spawn_blocking(move || {
        let mut sending = SENDING.lock();
        sending.retain(|_, bytes| !bytes.is_unique());
        let bytes = sending.get(&path).cloned().map_or_else(|| std::fs::read(&path).map(Bytes::from), Ok)?;
        sending.insert(path, bytes.clone());
        Ok(bytes)
    });
    reading.await?
}

fn content(name: &str, bytes: Bytes) -> Response<Full<Bytes>> {
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    let kind = TYPES
        .iter()
        .find(|(suffix, _)| *suffix == extension)
        .map_or("application/octet-stream", |found| found.1);
    let caching = if name.starts_with(HASHED) { "public, max-age=31536000, immutable" } else { "no-cache" };
    let mut response = Response::new(Full::new(bytes));
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static(caching));
    headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_traversal_is_rejected() {
        for inside in ["index.html", "assets/index-Bx_3-a.js", "a/b/c.png"] {
            assert!(is_file_name(inside), "{inside}");
        }
        for outside in [
            "",
            "..",
            "../a",
            "a/../../b",
            "/etc/passwd",
            "a//b",
            ".git/config",
            "%2e%2e/a",
            "a\\..\\b",
            "a\0",
        ] {
            assert!(!is_file_name(outside), "{outside}");
        }
    }
}
