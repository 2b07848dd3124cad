//! The file descriptor budget. Clients must not exhaust the descriptors that the log needs.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use samyama_config::Config;

/// Descriptors reserved for the log, snapshots, other members, HTTP and LOAD CSV.
const RESERVED: u64 = 256;

/// Raises the open file limit as far as allowed and returns the effective limit.
pub fn raise_limit() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let unlimited = |limit: Option<u64>| limit.unwrap_or(u64::MAX);
    if unlimited(current) < unlimited(maximum) {
        match setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
            Ok(()) => return unlimited(maximum),
            Err(error) => tracing::warn!(%error, "could not raise the open file limit"),
        }
    }
    unlimited(current)
}

/// Returns the Bolt connection limit that leaves the reserve intact. A cluster member may need a second
/// socket per client for forwarding.
pub fn connections_max(config: &Config, files_max: u64) -> usize {
    let sockets = if config.is_standalone() { 1 } else { 2 };
    // With a very low limit, there are few connections, but the node still works.
    let supported = (files_max.saturating_sub(RESERVED).max(files_max / 4) / sockets).max(1);
    let configured = config.limits.connections_max;
    if supported >= configured as u64 {
        return configured;
    }
    tracing::warn!(
        "at most {supported} Bolt connections are accepted, not {configured} (limits.connections_max): this \
         process may open only {files_max} files and sockets. Raise its hard limit (`ulimit -Hn`, or \
         LimitNOFILE in systemd)"
    );
    supported as usize
}
