//! Origin checks for browser clients.
//!
//! Any web page can connect to whatever the browser can reach, including localhost and private networks.
//! Without authentication, any site that the user visits could read and modify the graph. The node therefore
//! checks the page's site (`Origin`) and the server name that it used (`Host`).

use std::sync::Arc;

use samyama_base::address::{host_of, ip_address, is_loopback};
use samyama_bolt::OriginPolicy;
use samyama_session::node::NodeContext;

/// The wildcard in `security.web_origins`.
const ALL: &str = "*";

/// The origin policy for Bolt over WebSocket.
pub struct OriginAllowlist {
    /// `security.web_origins`.
    allowed: Vec<String>,
    node_context: Arc<NodeContext>,
}

impl OriginAllowlist {
    pub fn new(allowed: Vec<String>, node_context: Arc<NodeContext>) -> Self {
        Self { allowed, node_context }
    }

    /// Returns true if the page was served by a member of this cluster, or by another program on the same host.
    fn is_trusted_origin(&self, origin: &str, host: &str) -> bool {
        let status = self.node_context.system().raft.status();
        let addresses = || status.members.iter().map(|member| &member.address).chain([&status.address]);
        // With DNS rebinding, an attacker's pages would otherwise appear to come from the same host.
        let is_rebound =
            !addresses().any(|address| is_own_host(host, &address.http) || is_own_host(host, &address.bolt));
        let Some((_, site)) = origin.split_once("://").filter(|_| !is_rebound) else { return false };
        let is_same = |other: &str| !other.is_empty() && host_of(site).eq_ignore_ascii_case(host_of(other));
        is_same(host)
            || (is_loopback(site) && is_loopback(host))
            || addresses().any(|address| is_same(&address.http) || is_same(&address.bolt))
    }
}

impl OriginPolicy for OriginAllowlist {
    fn rejection(&self, origin: &str, host: &str) -> Option<String> {
        let is_allowed = |allowed: &String| allowed == ALL || allowed.eq_ignore_ascii_case(origin);
        if self.allowed.iter().any(is_allowed) || self.is_trusted_origin(origin, host) {
            return None;
        }
        // A page can do nothing without a password, and browsers do not supply one automatically.
        if self.allowed.is_empty() && self.node_context.security.requires_login() {
            return None;
        }
        // The origin is untrusted and may be long.
        Some(format!("origin {origin:.200} is not allowed: add it to security.web_origins to allow it"))
    }
}

/// Returns true if a Host header names this node: by an IP address, as localhost, or by its advertised name.
pub fn is_own_host(host_header: &str, advertised: &str) -> bool {
    let host = host_of(host_header);
    ip_address(host).is_some()
        || host.eq_ignore_ascii_case("localhost")
        || (!host.is_empty() && host.eq_ignore_ascii_case(host_of(advertised)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ip_addresses_localhost_and_the_advertised_name_are_accepted() {
        for host in
            ["127.0.0.1:7474", "[::1]:7474", "localhost", "LOCALHOST:1", "db1.internal:7474", "10.0.0.1"]
        {
            assert!(is_own_host(host, "db1.internal:7474"), "{host}");
        }
        for other in
            ["", "evil.example", "evil.example:7474", "db1.internal.evil.example:7474", "localhost.evil:1"]
        {
            assert!(!is_own_host(other, "db1.internal:7474"), "{other}");
        }
        assert!(!is_own_host("", ""), "an empty name never matches");
    }
}
