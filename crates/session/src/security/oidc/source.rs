//! Loads the identity provider's keys from a file or URL.
//!
//! Keys are refreshed periodically and when a token has an unknown key id. Unauthenticated clients can
//! trigger the latter, so refreshes are rate-limited and coalesced.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use jsonwebtoken::Header;
use samyama_config::Oidc;
use tokio::sync::Mutex;
use ureq::Agent;
use ureq::http::StatusCode;

use super::keys::KeySet;
use crate::sources::web_agent;

/// The maximum key set size. Large providers use tens of kilobytes.
const KEYS_BYTES_MAX: u64 = 1024 * 1024;
/// The time limit for one request.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

enum Origin {
    File(PathBuf),
    Web { url: String, agent: Agent },
}

impl Origin {
    /// The refresh interval, which bounds how long a revoked key is accepted.
    fn interval(&self) -> Duration {
        match self {
            Self::File(_) => Duration::from_secs(5),
            Self::Web { .. } => Duration::from_secs(10 * 60),
        }
    }

    /// The minimum time between refreshes.
    fn cooldown(&self) -> Duration {
        match self {
            Self::File(_) => Duration::from_secs(1),
            Self::Web { .. } => Duration::from_secs(5),
        }
    }

    fn read(&self) -> Result<KeySet, String> {
        match self {
            Self::File(path) => {
                let text = std::fs::read(path).map_err(|error| format!("it cannot be read: {error}"))?;
                KeySet::parse(&text)
            }
            Self::Web { url, agent } => KeySet::parse(&fetch(url, agent).map_err(|error| error.to_string())?),
        }
    }
}

fn fetch(url: &str, agent: &Agent) -> Result<Vec<u8>, ureq::Error> {
    let mut response = agent.get(url).config().timeout_global(Some(FETCH_TIMEOUT)).build().call()?;
    // Redirects are not followed: only the configured URL is fetched.
    if response.status() != StatusCode::OK {
        return Err(ureq::Error::StatusCode(response.status().as_u16()));
    }
    response.body_mut().with_config().limit(KEYS_BYTES_MAX).read_to_vec()
}

#[derive(Default)]
struct LastRefresh {
    ended: Option<Instant>,
    /// The error, or empty on success.
    error: String,
}

/// The keys that are valid now.
pub struct KeySource {
    /// The setting and its value, for the log.
    name: String,
    origin: Arc<Origin>,
    keys: ArcSwap<KeySet>,
    last: Mutex<LastRefresh>,
}

impl KeySource {
    /// Loads keys from a file immediately. A URL is fetched later so that the node can start while the
    /// provider is down.
    ///
    /// # Errors
    /// The file has no keys.
    pub fn open(config: &Oidc) -> Result<Self, String> {
        let (name, origin) = if config.keys_file.is_empty() {
            let url = config.keys_url.clone();
            (format!("oidc.keys_url = {url}"), Origin::Web { url, agent: web_agent() })
        } else {
            (format!("oidc.keys_file = {}", config.keys_file), Origin::File(config.keys_file.clone().into()))
        };
        let keys = match &origin {
            Origin::File(_) => origin.read().map_err(|reason| format!("{name}: {reason}"))?,
            Origin::Web { .. } => KeySet::default(),
        };
        Ok(Self { name, origin: Arc::new(origin), keys: ArcSwap::from_pointee(keys), last: Mutex::default() })
    }

    /// Returns the keys, refreshing them first if the token's key is unknown.
    pub async fn keys_for(&self, header: &Header) -> Arc<KeySet> {
        if self.keys.load().find(header).is_none() {
            self.refresh().await;
        }
        self.keys.load_full()
    }

    /// Refreshes the keys periodically.
    pub async fn watch(&self) {
        loop {
            self.refresh().await;
            tokio::time::sleep(self.origin.interval()).await;
        }
    }

    /// Refreshes the keys unless they were just refreshed. On failure, the old keys stay in use.
    async fn refresh(&self) {
        let mut last = self.last.lock().await;
        if last.ended.is_some_and(|ended| ended.elapsed() < self.origin.cooldown()) {
            return;
        }
        let origin = Arc::clone(&self.origin);
        let read = tokio::task::spawn_blocking(move || origin.read()).await;
        let error = match read.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(keys) => {
                self.keys.store(Arc::new(keys));
                String::new()
            }
            Err(error) => error,
        };
        if error != last.error {
            if error.is_empty() {
                tracing::info!("{}: token signing keys are available again", self.name);
            } else {
                tracing::warn!("{}: could not refresh token signing keys: {error}", self.name);
            }
        }
        *last = LastRefresh { ended: Some(Instant::now()), error };
    }
}
