//! Builds routing tables for drivers.

use samyama_api::{Failure, RoutingTable};
use samyama_graph::{Map, Value};
use samyama_raft::replicas::ReplicaStatus;
use samyama_raft::{MemberStatus, RaftStatus};

use super::databases::{find, remote_record};
use crate::limits::ROUTING_TTL_SECONDS;
use crate::node::NodeContext;
use crate::node::advertised_address::is_routable;

/// Returns the routing table of a database: all voters for reads and for writes, and all members as routers.
/// The secondaries of a TOPOLOGY serve reads too. Only local state is used. `context` is the client's routing
/// context.
///
/// `docs/architecture/transactions.md` explains why writes do not go to the leader alone.
pub fn table(node_context: &NodeContext, context: &Map, name: &str) -> Result<RoutingTable, Failure> {
    let cluster = node_context.system().raft.status();
    let reports = node_context.reports();
    let (group, mut status) = match remote_record(node_context, name) {
        Some(record) => (record.group, node_context.locate(&record)),
        None => match find(node_context, name)? {
            database if database.is_composite() => {
                (database.group, common_hosts(node_context, &database.name, &cluster))
            }
            database => (database.group, database.raft.status()),
        },
    };
    let is_usable = |member: &MemberStatus| {
        !matches!(reports.state(member.id, group), Some(ReplicaStatus::Quarantined(_)))
    };
    // If no replica is usable, list them anyway so that the client gets the reason.
    if status.members.iter().any(is_usable) {
        status.members.retain(is_usable);
    }
    // The client may reach the only primary even if this node does not, and a stall may be that of another database.
    let is_in_service = |member: &MemberStatus| !is_out_of_service(node_context, &cluster, member);
    let has_writer = status.members.iter().any(|member| member.voter && is_in_service(member));
    status.members.retain(|member| is_in_service(member) || member.voter && !has_writer);
    let client = client_address(context);
    let mut members = member_addresses(node_context, &status, client);
    let addresses =
        |members: &[(&MemberStatus, &str)]| members.iter().map(|(_, at)| (*at).to_owned()).collect();
    let has_secondaries = node_context
        .catalog()
        .standard_databases()
        .any(|record| record.group == group && record.has_topology);
    let mut read = members.clone();
    read.retain(|(member, _)| member.voter || has_secondaries);
    let read = addresses(&read);
    members.retain(|(member, _)| member.voter);
    // The leader comes first. The CLI uses the first address, so its writes need not be forwarded. Drivers
    // choose among all addresses.
    members.sort_by_key(|(member, _)| Some(member.id) != status.leader);
    let mut routers = member_addresses(node_context, &cluster, client);
    routers.retain(|(member, _)| member.id == cluster.id || !node_context.is_unfit(member.id));
    Ok(RoutingTable {
        ttl_seconds: ROUTING_TTL_SECONDS,
        // Drivers cache the table under the requested name, even if it is an alias.
        database: name.into(),
        // Every member can route for every database.
        route: addresses(&routers),
        read,
        write: addresses(&members),
    })
}

/// A peer cannot report that it is cut off from this node, so its silence counts, unless this node is the isolated one.
fn is_out_of_service(node_context: &NodeContext, cluster: &RaftStatus, member: &MemberStatus) -> bool {
    let Some(health) = node_context.health() else { return false };
    if member.id == cluster.id {
        cluster.members.iter().any(|peer| health.defers_to(peer.id))
    } else {
        node_context.is_unfit(member.id)
            || health.is_unreachable(member.id) && node_context.security.lease.is_catalog_current()
    }
}

/// Returns the members that host every graph of a composite database. Returns all members if none does.
fn common_hosts(node_context: &NodeContext, composite: &str, cluster: &RaftStatus) -> RaftStatus {
    let catalog = node_context.catalog();
    let graphs =
        catalog.constituents(composite).filter_map(|(_, alias)| catalog.databases.get(&alias.database));
    let placements: Vec<_> = graphs.map(|record| node_context.locate(record)).collect();
    let hosts_all = |member: &MemberStatus| {
        placements.iter().all(|placement| placement.members.iter().any(|candidate| candidate.id == member.id))
    };
    let members: Vec<_> = cluster.members.iter().filter(|member| hosts_all(member)).cloned().collect();
    if members.is_empty() { cluster.clone() } else { RaftStatus { members, ..cluster.clone() } }
}

/// Returns the members with their client-facing addresses. Peer addresses come from the membership; this
/// node's comes from its configuration or the routing context.
fn member_addresses<'a>(
    node_context: &'a NodeContext,
    status: &'a RaftStatus,
    client: Option<&'a str>,
) -> Vec<(&'a MemberStatus, &'a str)> {
    let is_standalone = status.members.len() == 1;
    let address = |member: &'a MemberStatus| {
        let recorded = member.address.bolt.as_str();
        if member.id == status.id {
            // A stopping node omits itself unless it is the only member.
            let is_leaving = node_context.is_stopping() && !is_standalone;
            let config = &node_context.settings.advertised_address;
            return (!is_leaving).then(|| (member, config.for_client(recorded, is_standalone, client)));
        }
        is_routable(recorded).then_some((member, recorded))
    };
    status.members.iter().filter_map(address).collect()
}

/// Returns the address that the client connected to, from the routing context.
fn client_address(context: &Map) -> Option<&str> {
    match context.get("address") {
        Some(Value::String(address)) if is_routable(address) => Some(address),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::advertised_address::AdvertisedAddress;

    const WILDCARD: &str = "0.0.0.0:7687";
    const PRIVATE: &str = "10.0.0.1:7687";
    const CLIENT_ADDRESS: Option<&str> = Some("db.example.org:17687");

    fn address_config(advertised: &str, is_listed: bool) -> AdvertisedAddress {
        AdvertisedAddress { advertised: advertised.into(), is_listed }
    }

    #[test]
    fn a_standalone_node_advertises_the_address_from_its_client() {
        let unset = address_config("", false);
        assert_eq!(unset.for_client(WILDCARD, true, CLIENT_ADDRESS), "db.example.org:17687");
        assert_eq!(unset.for_client("127.0.0.1:7687", true, CLIENT_ADDRESS), "db.example.org:17687");
        assert_eq!(unset.for_client(WILDCARD, true, None), WILDCARD);
    }

    #[test]
    fn a_configured_address_takes_precedence() {
        let advertised = address_config("db.internal:7687", false);
        for is_standalone in [true, false] {
            assert_eq!(advertised.for_client(WILDCARD, is_standalone, CLIENT_ADDRESS), "db.internal:7687");
            assert_eq!(address_config("", true).for_client(PRIVATE, is_standalone, CLIENT_ADDRESS), PRIVATE);
        }
    }

    #[test]
    fn a_member_advertises_its_membership_address_if_routable() {
        let unset = address_config("", false);
        assert_eq!(unset.for_client(PRIVATE, false, CLIENT_ADDRESS), PRIVATE);
        assert_eq!(unset.for_client(WILDCARD, false, CLIENT_ADDRESS), "db.example.org:17687");
        assert_eq!(unset.for_client("[::]:7687", false, CLIENT_ADDRESS), "db.example.org:17687");
    }

    #[test]
    fn an_unusable_client_address_is_ignored() {
        let context = |address: Value| Map::from_pairs([("address".into(), address)]);
        assert_eq!(client_address(&context(Value::from("localhost:7687"))), Some("localhost:7687"));
        for invalid in [Value::from(""), Value::from(":7687"), Value::from(WILDCARD), Value::from(7)] {
            assert_eq!(client_address(&context(invalid)), None);
        }
        assert_eq!(client_address(&Map::default()), None);
    }
}
