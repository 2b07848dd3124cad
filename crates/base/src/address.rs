//! Parses `host:port` addresses without resolving them.

use std::net::IpAddr;

/// Returns whether an address can only be reached from this machine.
pub fn is_loopback(address: &str) -> bool {
    let host = host_of(address);
    host.eq_ignore_ascii_case("localhost")
        || ip_address(host).is_some_and(|ip| ip.to_canonical().is_loopback())
}

pub fn ip_address(host: &str) -> Option<IpAddr> {
    host.trim_start_matches('[').trim_end_matches(']').parse().ok()
}

/// Returns an address without its port.
pub fn host_of(address: &str) -> &str {
    match address.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_addresses_are_recognized() {
        for local in ["localhost:3000", "127.0.0.1:1", "127.8.8.8", "[::1]:7474", "[::ffff:127.0.0.1]:1"] {
            assert!(is_loopback(local), "{local}");
        }
        for other in
            ["0.0.0.0:1", "[::]:1", "10.0.0.1:1", "db.example:1", "localhost.evil:1", "[::2]:1", ":7687", ""]
        {
            assert!(!is_loopback(other), "{other}");
        }
    }
}
