//! The shared secrets that authenticate cluster nodes (`cluster.secret_file`).
//!
//! The file contains one secret on each line. A node authenticates with the first one, and accepts a proof
//! that was made with any of them. So a secret can be rotated while the cluster runs: the new secret is added
//! as the last line on all nodes, then moved to the first line on all nodes, and then the old one is removed.
//! The file is reloaded every two seconds.
//!
//! Open connections are not closed when a secret is removed.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use ring::hmac;
use samyama_base::log_throttle::LogThrottle;

use super::proof::empty_key;
use crate::{MemberId, NodeConfig};

/// How often the file is reloaded.
const RELOAD_INTERVAL: Duration = Duration::from_secs(2);
/// A secret consists of at least 32 random bytes. As text in base64 these are at least 43 characters.
const SECRET_BYTES_MIN: usize = 32;
const SECRET_CHARACTERS_MIN: usize = 43;
const FILE_BYTES_MAX: u64 = 64 << 10;

/// The currently loaded secrets. Empty if the node has no secret file.
#[derive(Default)]
pub(crate) struct SecretKeys {
    keys: Vec<hmac::Key>,
    /// The file from which the keys were read, to notice a change.
    content: Vec<u8>,
}

impl SecretKeys {
    /// Returns the key with which this node authenticates. None if it has no secret.
    pub(crate) fn primary(&self) -> Option<&hmac::Key> {
        self.keys.first()
    }

    /// Returns the keys that are accepted for a connection: the secrets, or the empty key.
    pub(crate) fn accepted(&self, requires_proof: bool) -> Vec<hmac::Key> {
        if requires_proof { self.keys.clone() } else { vec![empty_key()] }
    }
}

/// The secrets of this node, and whether it accepts unauthenticated peers.
pub(crate) struct Secrets {
    file: Option<PathBuf>,
    /// See [`NodeConfig::allow_unauthenticated_peers`].
    allow_unauthenticated: bool,
    keys: Mutex<Arc<SecretKeys>>,
    /// Throttles warnings about unauthenticated peers.
    unauthenticated: LogThrottle,
    /// Throttles warnings about an unreadable file.
    failures: LogThrottle,
}

impl Secrets {
    /// Reads the secret file, if there is one.
    ///
    /// # Errors
    /// When the file cannot be read, other users may read it, or it contains no valid secret.
    pub(crate) fn load(config: &NodeConfig) -> io::Result<Secrets> {
        let keys = match &config.secret_file {
            Some(file) => read(file)?,
            None => SecretKeys::default(),
        };
        Ok(Secrets {
            file: config.secret_file.clone(),
            allow_unauthenticated: config.allow_unauthenticated_peers,
            keys: Mutex::new(Arc::new(keys)),
            unauthenticated: LogThrottle::default(),
            failures: LogThrottle::default(),
        })
    }

    #[cfg(test)]
    pub(crate) fn new(secrets: &[&str], allow_unauthenticated: bool) -> Arc<Secrets> {
        let keys = secrets.iter().map(|secret| hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()));
        let keys = SecretKeys { keys: keys.collect(), content: Vec::new() };
        Arc::new(Secrets {
            file: (!secrets.is_empty()).then(PathBuf::new),
            allow_unauthenticated,
            keys: Mutex::new(Arc::new(keys)),
            unauthenticated: LogThrottle::default(),
            failures: LogThrottle::default(),
        })
    }

    pub(crate) fn current(&self) -> Arc<SecretKeys> {
        Arc::clone(&self.keys.lock())
    }

    /// Returns whether this node accepts unauthenticated peers.
    pub(crate) fn accepts_unauthenticated(&self) -> bool {
        self.file.is_none() || self.allow_unauthenticated
    }

    /// Logs periodically that a node was accepted without a proof, although this node has a secret.
    pub(crate) fn record_unauthenticated(&self, peer: MemberId) {
        if self.file.is_some()
            && let Some(suppressed) = self.unauthenticated.due()
        {
            tracing::warn!(
                peer,
                suppressed,
                "a node was accepted without proof, because cluster.allow_unauthenticated_peers is true: set it to false as soon as \
                 all members have the secret"
            );
        }
    }

    /// Reloads the file periodically. On failure, keeps the current secrets.
    pub(crate) async fn watch(self: Arc<Self>) {
        let Some(file) = self.file.clone() else { return };
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;
            let path = file.clone();
            match tokio::task::spawn_blocking(move || read(&path)).await {
                Ok(Ok(keys)) => self.replace(keys),
                Ok(Err(error)) => {
                    if let Some(suppressed) = self.failures.due() {
                        tracing::warn!(
                            suppressed,
                            "could not reload the secrets; keeping the current ones: {error}"
                        );
                    }
                }
                Err(_) => return,
            }
        }
    }

    fn replace(&self, keys: SecretKeys) {
        let mut current = self.keys.lock();
        if current.content != keys.content {
            tracing::info!(secrets = keys.keys.len(), "cluster.secret_file has changed and was reloaded");
            *current = Arc::new(keys);
        }
    }
}

fn read(path: &Path) -> io::Result<SecretKeys> {
    let reject = |reason: String| {
        let text = format!("cluster.secret_file = {}: {reason}", path.display());
        io::Error::new(io::ErrorKind::InvalidInput, text)
    };
    let file = File::open(path).map_err(|error| reject(error.to_string()))?;
    let metadata = file.metadata().map_err(|error| reject(error.to_string()))?;
    let uid = rustix::process::geteuid().as_raw();
    if is_open_to_others(metadata.mode(), metadata.uid(), uid) {
        return Err(reject("other users can read or change this file: run `chmod 600` on it".into()));
    }
    let mut content = Vec::new();
    file.take(FILE_BYTES_MAX).read_to_end(&mut content).map_err(|error| reject(error.to_string()))?;
    let keys = parse(&content).map_err(reject)?;
    Ok(SecretKeys { keys: keys.iter().map(|key| hmac::Key::new(hmac::HMAC_SHA256, key)).collect(), content })
}

/// Returns whether users other than the owner may read or change the file. A file that belongs to root may be
/// readable by its group, because Kubernetes gives secrets to processes of other users in this way.
fn is_open_to_others(mode: u32, owner: u32, uid: u32) -> bool {
    let forbidden = if owner == 0 && uid != 0 { 0o037 } else { 0o077 };
    mode & forbidden != 0
}

/// Returns the secrets in the file. A binary file is a single secret.
fn parse(content: &[u8]) -> Result<Vec<Vec<u8>>, String> {
    const ADVICE: &str = "generate one with `head -c 32 /dev/urandom | base64`";
    let is_text = content.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    if !is_text {
        if content.len() < SECRET_BYTES_MIN {
            return Err(format!("a secret must have at least {SECRET_BYTES_MIN} random bytes: {ADVICE}"));
        }
        return Ok(vec![content.to_vec()]);
    }
    let lines = content.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let secrets: Vec<_> = lines.filter(|line| !line.is_empty()).map(<[u8]>::to_vec).collect();
    if secrets.is_empty() {
        return Err(format!("the file contains no secret: {ADVICE}"));
    }
    match secrets.iter().position(|secret| secret.len() < SECRET_CHARACTERS_MIN) {
        Some(short) => Err(format!(
            "secret {} is too short (minimum {SECRET_CHARACTERS_MIN} characters): {ADVICE}",
            short + 1
        )),
        None => Ok(secrets),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn text_and_binary_secret_files_are_parsed() {
        let (a, b) = ("a".repeat(44), "b".repeat(44));
        let both = vec![a.clone().into_bytes(), b.clone().into_bytes()];
        assert_eq!(parse(format!("{a}\n\n  {b}\r\n").as_bytes()).unwrap(), both);
        assert_eq!(parse(&[0xFF; 32]).unwrap(), vec![vec![0xFF; 32]]);
        for (content, reason) in [
            (b"".to_vec(), "no secret"),
            (b"\n \n".to_vec(), "no secret"),
            (format!("{a}\nsesame").into_bytes(), "secret 2 is too short"),
            (vec![0xFF; 31], "at least 32 random bytes"),
        ] {
            let failure = parse(&content).unwrap_err();
            assert!(failure.contains(reason), "{failure}");
        }
    }

    #[test]
    fn group_read_access_is_allowed_only_for_root_owned_files() {
        for (mode, owner, uid, is_open) in [
            (0o100_600, 1000, 1000, false),
            (0o100_400, 0, 0, false),
            (0o100_640, 1000, 1000, true),
            (0o100_604, 1000, 1000, true),
            (0o100_440, 0, 1000, false),
            (0o100_460, 0, 1000, true),
            (0o100_444, 0, 1000, true),
            (0o100_440, 0, 0, true),
        ] {
            assert_eq!(is_open_to_others(mode, owner, uid), is_open, "{mode:o} of {owner} read by {uid}");
        }
    }
}
