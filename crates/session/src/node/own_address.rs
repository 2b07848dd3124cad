//! Decides which address of this node a client is given.

use std::net::IpAddr;

use samyama_config::Config;

/// What the configuration says about the address at which clients reach this node.
#[derive(Clone, Debug)]
pub struct OwnAddress {
    /// `advertise.bolt`, which may be empty.
    pub(crate) advertised: String,
    /// Whether `cluster.members` names an address for clients.
    pub(crate) listed: bool,
}

impl OwnAddress {
    pub fn new(config: &Config) -> Self {
        Self { advertised: config.advertise.bolt.clone(), listed: !config.cluster.members.is_empty() }
    }

    /// Returns the address of this node for one client. `recorded` is the address in the membership, and
    /// `client` the one by which the client says that it came.
    ///
    /// An address that the operator has set is used as it is. Without one, `recorded` is only the address on
    /// which the node listens. For a node that is alone, the client's address is better: it also works behind
    /// a tunnel or a mapped port. In a cluster, the address may lead to any member, for example if it belongs
    /// to a load balancer. It is therefore used only if nobody can connect to `recorded`.
    pub(crate) fn for_client<'a>(
        &'a self,
        recorded: &'a str,
        is_alone: bool,
        client: Option<&'a str>,
    ) -> &'a str {
        if !self.advertised.is_empty() {
            return &self.advertised;
        }
        if can_be_dialled(recorded) && (self.listed || !is_alone) {
            return recorded;
        }
        client.unwrap_or(recorded)
    }
}

/// Returns false for an empty text, and for addresses such as `0.0.0.0:7687`. A node can listen there, but no
/// client can connect to it from another machine.
pub(crate) fn can_be_dialled(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    !host.is_empty() && !ip.is_ok_and(|ip| ip.is_unspecified())
}
