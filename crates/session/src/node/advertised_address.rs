//! Chooses the address that this node advertises to a client.

use std::net::IpAddr;

use samyama_config::Config;

/// The configuration of this node's client-facing address.
#[derive(Clone, Debug)]
pub struct AdvertisedAddress {
    /// `advertise.bolt`, which may be empty.
    pub(crate) advertised: String,
    /// Whether `cluster.members` names an address for clients.
    pub(crate) is_listed: bool,
}

impl AdvertisedAddress {
    pub fn new(config: &Config) -> Self {
        Self { advertised: config.advertise.bolt.clone(), is_listed: !config.cluster.members.is_empty() }
    }

    /// Returns the address of this node for one client. `recorded` is the address in the membership, and
    /// `client` the one that the client reports connecting to.
    ///
    /// An explicitly configured address always wins. Otherwise `recorded` is just the listen address. A
    /// standalone node prefers the client's address, which also works through tunnels and port mappings. In a
    /// cluster that address may be a load balancer, so it is only used if `recorded` is not routable.
    pub(crate) fn for_client<'a>(
        &'a self,
        recorded: &'a str,
        is_standalone: bool,
        client: Option<&'a str>,
    ) -> &'a str {
        if !self.advertised.is_empty() {
            return &self.advertised;
        }
        if is_routable(recorded) && (self.is_listed || !is_standalone) {
            return recorded;
        }
        client.unwrap_or(recorded)
    }
}

/// Returns false for an empty string and for wildcard addresses such as `0.0.0.0:7687`, which remote clients
/// cannot connect to.
pub(crate) fn is_routable(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    !host.is_empty() && !ip.is_ok_and(|ip| ip.is_unspecified())
}
