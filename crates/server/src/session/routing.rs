//! Makes the routing table that drivers ask for.

use std::net::IpAddr;
use std::sync::Arc;

use samyama_bolt::{Failure, RoutingTable};
use samyama_graph::{DatabaseRecord, Map, Value};
use samyama_raft::replicas::ReplicaState;
use samyama_raft::{GroupId, MemberStatus, RaftStatus};

use super::databases::find;
use crate::config::Config;
use crate::databases::Named;
use crate::limits::ROUTING_TTL_SECONDS;
use crate::process::Process;

/// What the configuration says about the address at which clients reach this node.
#[derive(Clone, Debug)]
pub struct OwnAddress {
    /// `advertise.bolt`, which may be empty.
    advertised: String,
    /// Whether `cluster.members` names an address for clients.
    listed: bool,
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
    fn for_client<'a>(&'a self, recorded: &'a str, is_alone: bool, client: Option<&'a str>) -> &'a str {
        if !self.advertised.is_empty() {
            return &self.advertised;
        }
        if can_be_dialled(recorded) && (self.listed || !is_alone) {
            return recorded;
        }
        client.unwrap_or(recorded)
    }
}

/// Returns the routing table of a database: all voters for reads and for writes, and all members as routers. Members
/// of other databases than the first that do not vote are its secondaries, and serve reads too.
/// This node answers from what it knows, without asking other members. `context` is the client's routing
/// context.
///
/// `docs/decisions/0508-every-voter-takes-writes.md` says why writes do not go to the leader alone.
pub fn table(process: &Process, context: &Map, name: Option<&str>) -> Result<RoutingTable, Failure> {
    let cluster = process.home().raft.status();
    let reports = process.reports();
    let (own_name, group, mut status) = match name.zip(served_elsewhere(process, name)) {
        Some((name, record)) => (Arc::from(name), GroupId(record.group), process.located(&record)),
        None if name.is_none_or(|name| name.eq_ignore_ascii_case(&process.home().name)) => {
            (Arc::clone(&process.home().name), GroupId::FIRST, cluster.clone())
        }
        None => {
            let database = find(process, name)?;
            let status = if database.is_composite() {
                keepers_of_all(process, &database.name, &cluster)
            } else {
                database.raft.status()
            };
            (Arc::clone(&database.name), database.group, status)
        }
    };
    let is_usable = |member: &MemberStatus| {
        !matches!(reports.state(member.id, group), Some(ReplicaState::Quarantined(_)))
    };
    // If no copy can be used, the client should hear why from one of them.
    if status.members.iter().any(is_usable) {
        status.members.retain(is_usable);
    }
    let client = client_address(context);
    let mut members = reachable(process, &status, client);
    let addresses =
        |members: &[(&MemberStatus, &str)]| members.iter().map(|(_, at)| (*at).to_owned()).collect();
    let has_secondaries = group != GroupId::FIRST;
    let mut read = members.clone();
    read.retain(|(member, _)| member.voter || has_secondaries);
    let read = addresses(&read);
    members.retain(|(member, _)| member.voter);
    // The leader comes first. Our own commands use the first address, so their writes need not be relayed.
    // Drivers choose among all addresses.
    members.sort_by_key(|(member, _)| Some(member.id) != status.leader);
    Ok(RoutingTable {
        ttl_seconds: ROUTING_TTL_SECONDS,
        // Drivers look for the table under the name that they have asked for, also if that is an alias.
        database: name.map_or(own_name, Arc::from),
        // Every member of the cluster can answer for every database.
        route: addresses(&reachable(process, &cluster, client)),
        read,
        write: addresses(&members),
    })
}

/// Returns the record of a running database whose clients have to be sent to other nodes.
pub(super) fn served_elsewhere(process: &Process, name: Option<&str>) -> Option<Arc<DatabaseRecord>> {
    match process.database(name?) {
        Named::Elsewhere(record) | Named::Quarantined(record, _) => Some(record),
        // A new copy of a large database takes minutes.
        Named::Opening(record) => process.reports().leader(GroupId(record.group)).is_some().then_some(record),
        Named::Open(_) | Named::Stopped | Named::Missing => None,
    }
}

/// Returns the members that keep every graph of a composite database. Returns all members if none does.
fn keepers_of_all(process: &Process, composite: &str, cluster: &RaftStatus) -> RaftStatus {
    let view = process.home().published().view.clone();
    let list = view.databases();
    let inside = format!("{composite}.");
    let graphs = list.aliases().filter(|(alias, _)| alias.starts_with(&inside));
    let places: Vec<_> = graphs.filter_map(|(_, target)| Some(process.located(list.get(target)?))).collect();
    let keeps_all = |member: &MemberStatus| {
        places.iter().all(|place| place.members.iter().any(|one| one.id == member.id))
    };
    let members: Vec<_> = cluster.members.iter().filter(|member| keeps_all(member)).cloned().collect();
    if members.is_empty() { cluster.clone() } else { RaftStatus { members, ..cluster.clone() } }
}

/// Returns the members with the addresses at which this client reaches them. Other members are named by their
/// addresses in the membership. This node is named as its configuration and the client say.
fn reachable<'a>(
    process: &'a Process,
    status: &'a RaftStatus,
    client: Option<&'a str>,
) -> Vec<(&'a MemberStatus, &'a str)> {
    let is_alone = status.members.len() == 1;
    let address = |member: &'a MemberStatus| {
        let recorded = member.address.bolt.as_str();
        if member.id == status.id {
            // A node that is being stopped does not list itself, unless it is the only member.
            let leaves = process.is_stopping() && !is_alone;
            let own = &process.settings.own_address;
            return (!leaves).then(|| (member, own.for_client(recorded, is_alone, client)));
        }
        can_be_dialled(recorded).then_some((member, recorded))
    };
    status.members.iter().filter_map(address).collect()
}

/// Returns the address by which the client says that it came. Drivers put it into the routing context.
fn client_address(context: &Map) -> Option<&str> {
    match context.get("address") {
        Some(Value::String(address)) if can_be_dialled(address) => Some(address),
        _ => None,
    }
}

/// Returns false for an empty text, and for addresses such as `0.0.0.0:7687`. A node can listen there, but no
/// client can connect to it from another machine.
fn can_be_dialled(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let ip = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    !host.is_empty() && !ip.is_ok_and(|ip| ip.is_unspecified())
}

#[cfg(test)]
mod tests {
    use super::*;

    const EVERYWHERE: &str = "0.0.0.0:7687";
    const PRIVATE: &str = "10.0.0.1:7687";
    const CAME_BY: Option<&str> = Some("db.example.org:17687");

    fn own(advertised: &str, listed: bool) -> OwnAddress {
        OwnAddress { advertised: advertised.into(), listed }
    }

    #[test]
    fn a_lone_node_is_where_its_client_found_it() {
        let unset = own("", false);
        assert_eq!(unset.for_client(EVERYWHERE, true, CAME_BY), "db.example.org:17687");
        assert_eq!(unset.for_client("127.0.0.1:7687", true, CAME_BY), "db.example.org:17687");
        assert_eq!(unset.for_client(EVERYWHERE, true, None), EVERYWHERE);
    }

    #[test]
    fn an_address_that_the_operator_has_set_is_used() {
        let advertised = own("db.internal:7687", false);
        for is_alone in [true, false] {
            assert_eq!(advertised.for_client(EVERYWHERE, is_alone, CAME_BY), "db.internal:7687");
            assert_eq!(own("", true).for_client(PRIVATE, is_alone, CAME_BY), PRIVATE);
        }
    }

    #[test]
    fn a_member_is_where_the_membership_says_if_that_can_be_dialled() {
        let unset = own("", false);
        assert_eq!(unset.for_client(PRIVATE, false, CAME_BY), PRIVATE);
        assert_eq!(unset.for_client(EVERYWHERE, false, CAME_BY), "db.example.org:17687");
        assert_eq!(unset.for_client("[::]:7687", false, CAME_BY), "db.example.org:17687");
    }

    #[test]
    fn a_client_that_names_no_usable_address_is_not_believed() {
        let context = |address: Value| Map::from_pairs([("address".into(), address)]);
        assert_eq!(client_address(&context(Value::from("localhost:7687"))), Some("localhost:7687"));
        for useless in [Value::from(""), Value::from(":7687"), Value::from(EVERYWHERE), Value::from(7)] {
            assert_eq!(client_address(&context(useless)), None);
        }
        assert_eq!(client_address(&Map::default()), None);
    }
}
