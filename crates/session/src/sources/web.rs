//! LOAD CSV web access, restricted to the URL prefixes in `load.csv_web_allowed`. An empty list disables it.
//!
//! The request is a plain GET, without a proxy from the environment, credentials, cookies or compression. A
//! redirect is followed if the list allows its target. Size and time are limited, and only the bytes that are
//! being read are in memory.

use std::io::{self, Read};
use std::time::{Duration, Instant};

use samyama_config::{ConfigError, Load};
use samyama_exec::ExecError;
use ureq::http::{Response, StatusCode, Uri, header};
use ureq::tls::{RootCerts, TlsConfig};
use ureq::{Agent, Body, BodyReader};

use super::{percent_decode, rejected, unreadable};
use crate::limits::CSV_REDIRECTS_MAX;

pub struct Web {
    allowed: Vec<Address>,
    bytes_max: u64,
    timeout: Duration,
    agent: Agent,
}

/// A normalized URL, with an explicit port, a lowercase host and decoded escapes.
#[derive(Debug)]
struct Address {
    scheme: String,
    host: String,
    port: u16,
    path: String,
}

impl Address {
    /// Parses a URL, or returns why it is unsupported.
    fn parse(text: &str) -> Result<Self, &'static str> {
        let uri: Uri = text.parse().map_err(|_| "it is not a valid URL")?;
        let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
            return Err("it is not an absolute URL");
        };
        if authority.as_str().contains('@') {
            return Err("credentials in a URL are not supported");
        }
        let scheme = scheme.to_ascii_lowercase();
        let port = match (authority.port_u16(), scheme.as_str()) {
            (Some(port), "http" | "https") => port,
            (None, "http") => 80,
            (None, "https") => 443,
            _ => return Err("its scheme is not http or https"),
        };
        // Servers interpret invalid escapes, `.` and `..` inconsistently, so such paths are rejected.
        let path = percent_decode(uri.path()).ok_or("its percent-encoding is not valid UTF-8")?;
        if path.split(['/', '\\']).any(|part| matches!(part, "." | "..")) {
            return Err("its path contains . or .. segments");
        }
        let host = authority.host().trim_end_matches('.').to_ascii_lowercase();
        Ok(Self { scheme, host, port, path })
    }

    /// Returns true if `other` is on the same server, and its path is the same or below.
    fn covers(&self, other: &Address) -> bool {
        let is_same_server =
            (&self.scheme, &self.host, self.port) == (&other.scheme, &other.host, other.port);
        let suffix = other.path.strip_prefix(self.path.as_str());
        is_same_server
            && suffix.is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || self.path.ends_with('/'))
    }
}

pub fn is_web(url: &str) -> bool {
    let scheme = url.split_once("://").map(|(scheme, _)| scheme);
    scheme.is_some_and(|scheme| ["http", "https"].iter().any(|web| scheme.eq_ignore_ascii_case(web)))
}

/// Returns the node's HTTP client. It uses the system trust store and does not follow redirects.
pub fn web_agent() -> Agent {
    let tls = TlsConfig::builder().root_certs(RootCerts::PlatformVerifier).build();
    let config = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .max_redirects_will_error(false)
        .proxy(None)
        .max_idle_connections(0)
        .user_agent(concat!("samyama/", env!("CARGO_PKG_VERSION")))
        .tls_config(tls)
        .build();
    config.into()
}

impl Web {
    /// # Errors
    /// The allowlist contains an invalid URL.
    pub fn new(load: &Load) -> Result<Self, ConfigError> {
        let address = |text: &String| {
            Address::parse(text)
                .map_err(|reason| ConfigError(format!("load.csv_web_allowed: `{text}`: {reason}")))
        };
        Ok(Self {
            allowed: load.csv_web_allowed.iter().map(address).collect::<Result<_, _>>()?,
            bytes_max: load.csv_web_bytes_max,
            timeout: Duration::from_millis(load.csv_web_timeout_ms),
            agent: web_agent(),
        })
    }

    /// Opens a URL. `until` is the statement's deadline.
    ///
    /// # Errors
    /// The URL is not allowed, or cannot be read.
    pub fn open(&self, url: &str, until: Option<Instant>) -> Result<Box<dyn Read + Send>, ExecError> {
        let end = Instant::now() + self.timeout;
        let end = until.map_or(end, |until| until.min(end));
        let mut target = url.to_owned();
        for _ in 0..=CSV_REDIRECTS_MAX {
            self.admit(url, &target)?;
            let remaining = end.saturating_duration_since(Instant::now()).max(Duration::from_millis(1));
            let request = self.agent.get(&target).config().timeout_global(Some(remaining)).build();
            let response = request.call().map_err(|error| unreadable(url, self.describe(error)))?;
            if !response.status().is_redirection() {
                return self.body(url, response);
            }
            let location = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok());
            target = location.and_then(|location| resolve_redirect(&target, location)).ok_or_else(|| {
                unreadable(url, format!("a redirect ({}) has no valid location", response.status()))
            })?;
        }
        Err(unreadable(url, format!("more than {CSV_REDIRECTS_MAX} redirects")))
    }

    /// Checks a URL against the allowlist. `target` is `url` or its redirect target.
    ///
    /// # Errors
    /// The URL is not allowed.
    pub fn admit(&self, url: &str, target: &str) -> Result<(), ExecError> {
        if self.allowed.is_empty() {
            return Err(rejected(format!(
                "LOAD CSV downloads are disabled: `{url}` is not in load.csv_web_allowed, which is empty"
            )));
        }
        let address =
            Address::parse(target).map_err(|reason| rejected(format!("Cannot read `{target}`: {reason}")))?;
        if self.allowed.iter().any(|allowed| allowed.covers(&address)) {
            return Ok(());
        }
        let via = if url == target { String::new() } else { format!(" (`{url}` was redirected there)") };
        Err(rejected(format!("`{target}` does not match a prefix in load.csv_web_allowed{via}")))
    }

    fn body(&self, url: &str, response: Response<Body>) -> Result<Box<dyn Read + Send>, ExecError> {
        let status = response.status();
        if status != StatusCode::OK {
            return Err(unreadable(url, format!("the server returned {status}")));
        }
        let encoding =
            response.headers().get(header::CONTENT_ENCODING).map(|encoding| encoding.to_str().unwrap_or("?"));
        if let Some(encoding) = encoding.filter(|encoding| !encoding.eq_ignore_ascii_case("identity")) {
            return Err(unreadable(url, format!("unsupported content encoding {encoding}")));
        }
        let body = response.into_body();
        if body.content_length().is_some_and(|bytes| bytes > self.bytes_max) {
            return Err(unreadable(url, self.too_large()));
        }
        let (too_large, timed_out) = (self.too_large(), self.timeout_message());
        Ok(Box::new(LimitedReader {
            reader: body.into_reader(),
            remaining: self.bytes_max,
            too_large,
            timed_out,
        }))
    }

    fn describe(&self, error: ureq::Error) -> String {
        match error {
            ureq::Error::Timeout(_) => self.timeout_message(),
            error => error.to_string(),
        }
    }

    fn too_large(&self) -> String {
        format!("it exceeds load.csv_web_bytes_max ({} bytes)", self.bytes_max)
    }

    fn timeout_message(&self) -> String {
        format!(
            "the download exceeded load.csv_web_timeout_ms ({}) or the transaction timeout",
            self.timeout.as_millis()
        )
    }
}

/// A size-limited response body.
struct LimitedReader {
    reader: BodyReader<'static>,
    remaining: u64,
    too_large: String,
    timed_out: String,
}

impl Read for LimitedReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // The errors of the HTTP client come wrapped in an `io::Error`.
        let read = self.reader.read(buffer).map_err(|error| match ureq::Error::from(error) {
            ureq::Error::Timeout(_) => io::Error::new(io::ErrorKind::TimedOut, self.timed_out.clone()),
            ureq::Error::Io(error) => error,
            error => io::Error::other(error),
        })?;
        match self.remaining.checked_sub(read as u64) {
            Some(remaining) => self.remaining = remaining,
            None => return Err(io::Error::other(self.too_large.clone())),
        }
        Ok(read)
    }
}

/// Resolves a redirect. `location` may be an absolute or scheme-relative URL, an absolute or relative path,
/// or a query string.
fn resolve_redirect(from: &str, location: &str) -> Option<String> {
    let location = location.split('#').next().unwrap_or_default();
    if location.contains("://") && !location.starts_with(['/', '?']) {
        return Some(location.to_owned());
    }
    let uri: Uri = from.parse().ok()?;
    let (scheme, authority, path) = (uri.scheme_str()?, uri.authority()?, uri.path());
    let directory = &path[..=path.rfind('/')?];
    Some(match location {
        "" => return None,
        _ if location.starts_with("//") => format!("{scheme}:{location}"),
        _ if location.starts_with('/') => format!("{scheme}://{authority}{location}"),
        _ if location.starts_with('?') => format!("{scheme}://{authority}{path}{location}"),
        _ => format!("{scheme}://{authority}{directory}{location}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn covers(allowed: &str, url: &str) -> bool {
        let allowed = Address::parse(allowed).expect("an address");
        Address::parse(url).is_ok_and(|address| allowed.covers(&address))
    }

    #[test]
    fn a_url_covers_itself_and_its_subpaths() {
        for url in [
            "https://data.example/exports/",
            "https://data.example/exports/a.csv",
            "HTTPS://Data.Example:443/exports/deep/a.csv?day=1",
            "https://data.example./exports/%61.csv",
        ] {
            assert!(covers("https://data.example/exports/", url), "{url}");
        }
        for url in [
            "https://data.example/exports",
            "https://data.example/exports2/a.csv",
            "https://data.example/",
            "http://data.example/exports/a.csv",
            "https://data.example:8443/exports/a.csv",
            "https://data.example.org/exports/a.csv",
            "https://evil.example/exports/a.csv",
            "https://data.example@evil.example/exports/a.csv",
            "https://data.example/exports/../secret.csv",
            "https://data.example/exports/%2e%2e/secret.csv",
            "https://data.example/exports/..%2fsecret.csv",
            "https://data.example/exports/..\\secret.csv",
            "ftp://data.example/exports/a.csv",
            "/exports/a.csv",
        ] {
            assert!(!covers("https://data.example/exports/", url), "{url}");
        }
        assert!(covers("http://h", "http://h/any/thing"));
        assert!(
            covers("http://h/a.csv", "http://h/a.csv?x=1") && !covers("http://h/a.csv", "http://h/a.csvx")
        );
        assert!(covers("http://[::1]:80/", "http://[::1]/a") && !covers("http://[::1]/", "http://[::2]/a"));
    }

    #[test]
    fn redirect_targets_are_resolved() {
        let from = "http://h:8000/a/b.csv?x=1";
        for (location, expected) in [
            ("https://other/c.csv#top", Some("https://other/c.csv")),
            ("//other/c.csv", Some("http://other/c.csv")),
            ("/c.csv?to=http://x", Some("http://h:8000/c.csv?to=http://x")),
            ("c.csv", Some("http://h:8000/a/c.csv")),
            ("?x=2", Some("http://h:8000/a/b.csv?x=2")),
            ("../c.csv", Some("http://h:8000/a/../c.csv")),
            ("", None),
        ] {
            assert_eq!(resolve_redirect(from, location).as_deref(), expected, "{location}");
        }
    }
}
