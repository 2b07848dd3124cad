//! Keeps formats from the tools that cannot decode them (`docs/architecture/versions.md`).

use std::time::{Duration, Instant};

use hyper::HeaderMap;
use parking_lot::Mutex;
use samyama_raft::version::{ClusterVersion, NEWEST_VERSION};

use super::routes::PostRoute;

/// The newest cluster version that the caller supports.
const HEADER: &str = "x-samyama-version-max";
/// An archiver that has been silent for this long no longer delays a finalization.
const ARCHIVER_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub struct ToolVersions {
    /// When the archiver last reported, if it is older than this build.
    old_archiver_seen_at: Mutex<Option<Instant>>,
}

impl ToolVersions {
    /// # Errors
    /// The route returns snapshots, log entries or history, and the caller is too old for them.
    pub(super) fn admit(
        &self,
        route: Option<PostRoute>,
        headers: &HeaderMap,
        active: ClusterVersion,
    ) -> Result<(), String> {
        let (Some(PostRoute::Archive | PostRoute::Backup | PostRoute::History), Some(value)) =
            (route, headers.get(HEADER))
        else {
            return Ok(());
        };
        let supported = value.to_str().ok().and_then(|text| text.parse::<ClusterVersion>().ok());
        let supported = supported.ok_or("X-Samyama-Version-Max must be a cluster version")?;
        if route == Some(PostRoute::Archive) {
            *self.old_archiver_seen_at.lock() = (supported < NEWEST_VERSION).then(Instant::now);
        }
        if supported < active {
            return Err(format!(
                "the cluster has version {active}, but this program supports at most {supported}: upgrade it"
            ));
        }
        Ok(())
    }

    pub(super) fn has_old_archiver(&self) -> bool {
        self.old_archiver_seen_at.lock().is_some_and(|at| at.elapsed() < ARCHIVER_TIMEOUT)
    }
}
