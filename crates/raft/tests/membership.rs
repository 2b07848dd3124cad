//! Tests of membership changes in a running cluster: it grows, shrinks and replaces members, even if the
//! leader that executes the change fails.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use samyama_raft::{Change, ChangeError, MemberId, MembershipState, NodeAddress, Role, parse_cluster_id};

use crate::support::*;

/// Starts a node with a new id and an empty directory. The node waits to be added.
fn join(cluster: &mut Cluster, id: MemberId) -> NodeAddress {
    let at = NodeAddress { peer: address(), bolt: format!("bolt-{id}"), http: format!("http-{id}") };
    let status = cluster.members[&cluster.leader()].node.status();
    let mut config = cluster.configs.values().next().unwrap().clone();
    config.node_id = id;
    config.listen = at.peer.clone();
    config.members = BTreeMap::from([(id, at.clone())]);
    config.joins = Some(parse_cluster_id(&status.cluster_id).unwrap());
    config.directory = Some(cluster.path(id));
    cluster.configs.insert(id, config);
    cluster.start(id);
    at
}

/// Removes a crashed node's directory. This is repeated, because the node's last thread may still be writing.
fn wipe(cluster: &Cluster, id: MemberId) {
    wait("the directory to be removed", || std::fs::remove_dir_all(cluster.path(id)).ok());
}

/// Asks one node to execute a step.
fn request_change(cluster: &Cluster, node_id: MemberId, change: Change) -> Result<(), ChangeError> {
    let member = &cluster.members[&node_id];
    member.block_on(member.node.change_members(change))
}

/// Asks the leader to execute a step, as an operator does, and repeats this until the step is done or
/// rejected.
fn change(cluster: &Cluster, change: &Change) -> Result<(), String> {
    let mut last = String::new();
    let deadline = Instant::now() + Duration::from_secs(20);
    while Instant::now() < deadline {
        match request_change(cluster, cluster.leader(), change.clone()) {
            Ok(()) => return Ok(()),
            Err(ChangeError::Rejected(reason)) => return Err(reason),
            Err(other) => last = other.to_string(),
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    panic!("{change}: 20 s later: {last}");
}

/// Adds a node and makes it a voter.
fn add_voter(cluster: &mut Cluster, id: MemberId) {
    let address = join(cluster, id);
    change(cluster, &Change::Add { id, address }).unwrap();
    change(cluster, &Change::Promote { id, instead_of: None }).unwrap();
}

/// Returns the voters and the learners as one node sees them.
fn members(cluster: &Cluster, node_id: MemberId) -> (Vec<MemberId>, Vec<MemberId>) {
    let members = cluster.members[&node_id].node.status().members;
    let (voters, learners): (Vec<_>, Vec<_>) = members.iter().partition(|member| member.voter);
    let ids = |members: Vec<&samyama_raft::MemberStatus>| members.iter().map(|member| member.id).collect();
    (ids(voters), ids(learners))
}

fn wait_members(cluster: &Cluster, node_id: MemberId, voters: &[MemberId]) {
    wait("the expected membership", || {
        (members(cluster, node_id) == (voters.to_vec(), vec![])).then_some(())
    });
}

#[test]
fn one_node_grows_to_three_and_five_and_shrinks_back() {
    let mut cluster = Cluster::new(1, |config| config.snapshot_log_entries = 30);
    let mut acknowledged = Vec::new();
    let mut write = |cluster: &Cluster, count: usize| {
        for _ in 0..count {
            acknowledged.push(format!("w{}", acknowledged.len()));
            cluster.write(acknowledged.last().unwrap());
        }
    };
    write(&cluster, 100);
    for id in 2..=5 {
        add_voter(&mut cluster, id);
        write(&cluster, 20);
    }
    for id in 1..=5 {
        wait_members(&cluster, id, &[1, 2, 3, 4, 5]);
    }
    assert_eq!(
        cluster.members[&5].node.status().members[4].address.bolt,
        "bolt-5",
        "addresses come with the log"
    );
    // The whole cluster restarts from disk, although node 1 is still configured as the only member of a new
    // cluster.
    for id in 1..=5 {
        cluster.crash(id);
    }
    for id in 1..=5 {
        cluster.start(id);
    }
    write(&cluster, 20);
    for id in [1, 2, 4, 5] {
        change(&cluster, &Change::Remove { id }).unwrap();
        write(&cluster, 20);
        wait("the removed node to know it", || {
            matches!(cluster.members[&id].node.status().membership_state, MembershipState::Removed(_))
                .then_some(())
        });
        cluster.crash(id);
    }
    wait_members(&cluster, 3, &[3]);
    let reason = change(&cluster, &Change::Remove { id: 3 }).unwrap_err();
    assert!(reason.contains("the only voter"), "{reason}");
    cluster.crash(3);
    let started = Instant::now();
    cluster.start(3);
    write(&cluster, 1);
    assert!(started.elapsed() < Duration::from_secs(10), "a sole voter needs no quorum round");
    assert_eq!(cluster.wait_converged(), acknowledged);
}

#[test]
fn a_wiped_node_is_replaced_under_a_new_id_from_a_snapshot() {
    let mut cluster = Cluster::new(3, |config| {
        config.snapshot_log_entries = 50;
        // The leader must stay the same, even on a busy machine.
        (config.election_timeout_ms_min, config.election_timeout_ms_max) = (1_000, 2_000);
    });
    for n in 0..300 {
        cluster.write(&format!("w{n}"));
    }
    let leader = cluster.leader();
    let lost = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(lost);
    wipe(&cluster, lost);
    wait("the log to be purged", || {
        (cluster.members[&cluster.leader()].node.status().purged_index > 100).then_some(())
    });
    // Under its old id the node is rejected. Members that were added later reject it too, because they know
    // the incarnation from the log.
    let address = join(&mut cluster, 4);
    change(&cluster, &Change::Add { id: 4, address: address.clone() }).unwrap();
    change(&cluster, &Change::Add { id: 4, address }).expect("repeating a completed step succeeds");
    change(&cluster, &Change::Promote { id: 4, instead_of: Some(lost) }).unwrap();
    change(&cluster, &Change::Promote { id: 4, instead_of: Some(lost) }).expect("promotion is idempotent");
    cluster.wait_for_snapshot(4);
    let remaining: Vec<_> = (1..=4).filter(|id| *id != lost).collect();
    for id in &remaining {
        wait_members(&cluster, *id, &remaining);
    }
    cluster.start(lost);
    wait("the lost node to learn of its removal", || {
        matches!(cluster.members[&lost].node.status().membership_state, MembershipState::Removed(_))
            .then_some(())
    });
    let term = cluster.members[&leader].node.status().term;
    cluster.crash(lost);
    // The new node is part of the majority, so one of the old ones may stop.
    let other = remaining.iter().copied().find(|id| *id != leader && *id != 4).unwrap();
    cluster.crash(other);
    cluster.write("with the new one");
    cluster.start(other);
    assert_eq!(cluster.wait_converged().len(), 301);
    assert_eq!(cluster.members[&leader].node.status().term, term, "the cluster was not disrupted");
    let reason = change(&cluster, &Change::Add { id: lost, address: NodeAddress::default() }).unwrap_err();
    assert!(reason.contains("node ids cannot be reused") && reason.contains("5 or higher"), "{reason}");
}

#[test]
fn a_wiped_initial_member_is_rejected_by_a_newer_member() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    let leader = cluster.leader();
    add_voter(&mut cluster, 4);
    let wiped = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(wiped);
    // Node 4 has never seen the old disk of the wiped node, and the nodes that have seen it are down.
    let others: Vec<_> = (1..=3).filter(|id| *id != wiped).collect();
    cluster.wait_converged();
    for id in &others {
        cluster.crash(*id);
    }
    wipe(&cluster, wiped);
    cluster.start(wiped);
    // Both nodes start an election now and connect to each other. Neither may get the vote of the other.
    let started = Instant::now();
    while started.elapsed() < Duration::from_millis(1_500) {
        for id in [wiped, 4] {
            assert_ne!(cluster.members[&id].node.status().role, Role::Leader, "node {id} leads");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    cluster.crash(wiped);
    for id in others {
        cluster.start(id);
    }
    cluster.write("y");
    assert_eq!(cluster.wait_converged(), ["x", "y"]);
}

#[test]
fn a_leader_transfers_leadership_before_its_removal() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    // A node that has just started may still start an election.
    cluster.wait_converged();
    let leader = cluster.leader();
    let outcome = request_change(&cluster, leader, Change::Remove { id: leader });
    let Err(ChangeError::NotLeader { leader: Some(next) }) = outcome else { panic!("{outcome:?}") };
    assert_ne!(next, leader);
    wait("the next leader", || cluster.members[&next].node.writer_ready().borrow().map(|_| ()));
    change(&cluster, &Change::Remove { id: leader }).unwrap();
    let remaining: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    wait_members(&cluster, next, &remaining);
    wait("the old leader to learn of its removal", || {
        matches!(cluster.members[&leader].node.status().membership_state, MembershipState::Removed(_))
            .then_some(())
    });
    cluster.write("y");
    let term = cluster.members[&next].node.status().term;
    std::thread::sleep(Duration::from_millis(1_000));
    assert_eq!(
        cluster.members[&next].node.status().term,
        term,
        "the removed node does not disrupt the cluster"
    );
    cluster.crash(leader);
    assert_eq!(cluster.wait_converged(), ["x", "y"]);
}

#[test]
fn membership_changes_survive_leader_crashes() {
    let mut cluster = Cluster::new(3, |config| config.snapshot_log_entries = 40);
    for n in 0..60 {
        cluster.write(&format!("w{n}"));
    }
    let mut voters = vec![1, 2, 3];
    for round in 0..6_u64 {
        let (id, old) = (4 + round, voters[0]);
        let at = join(&mut cluster, id);
        change(&cluster, &Change::Add { id, address: at }).unwrap();
        wait("the learner to catch up", || {
            let status = cluster.members[&cluster.leader()].node.status();
            status.members.iter().find(|member| member.id == id)?.matched.filter(|at| *at > 60)
        });
        // The leader crashes at a different point in each round. In some rounds it is the node that is to be
        // replaced.
        let leader = cluster.leader();
        let promote = Change::Promote { id, instead_of: Some(old) };
        let request = cluster.members[&leader].node.change_members(promote.clone());
        std::thread::sleep(Duration::from_millis(2 * round));
        cluster.crash(leader);
        drop(request);
        change(&cluster, &promote).unwrap();
        voters.remove(0);
        voters.push(id);
        cluster.start(leader);
        wait("the crashed leader to learn its membership state", || {
            let membership_state = cluster.members[&leader].node.status().membership_state;
            (matches!(membership_state, MembershipState::Removed(_)) == !voters.contains(&leader))
                .then_some(())
        });
        if cluster.members.contains_key(&old) {
            cluster.crash(old);
        }
        cluster.write(&format!("r{round}"));
        for id in &voters {
            wait_members(&cluster, *id, &voters);
        }
    }
    assert_eq!(cluster.wait_converged().len(), 66);
}

/// Begins to replace a member by node 4, a learner, so that a joint membership is in the logs of the leader
/// and of node 4, and is committed nowhere. Only these two nodes run afterwards. Returns the leader, and the
/// member that is to be replaced.
fn begin_joint(cluster: &mut Cluster) -> (MemberId, MemberId) {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        let leader = cluster.leader();
        let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
        let old = others[0];
        // The majority of the old voters is missing, and the majority of the new ones is up. So the change is
        // neither rejected nor completed.
        for id in &others {
            cluster.crash(*id);
        }
        let request =
            cluster.members[&leader].node.change_members(Change::Promote { id: 4, instead_of: Some(old) });
        let mut request = std::pin::pin!(request);
        let outcome = loop {
            // If the step was rejected, there is a response. Otherwise the step waits for a majority, which
            // cannot respond.
            let response = cluster.members[&leader]
                .block_on(async { tokio::time::timeout(Duration::from_millis(1), &mut request).await });
            if let Ok(response) = response {
                break Some(response);
            }
            let is_appended = [leader, 4].iter().all(|id| {
                let status = cluster.members[id].node.status();
                members(cluster, *id).0 == [1, 2, 3, 4] && status.flushed_index == status.last_log_index
            });
            if is_appended {
                break None;
            }
            assert!(Instant::now() < deadline, "waited 20 s for the first entry to be flushed by both");
        };
        match outcome {
            None => return (leader, old),
            // The leader's lease ended before the leader was asked.
            Some(Err(ChangeError::Retryable(_) | ChangeError::NotLeader { .. })) => {}
            Some(other) => panic!("{other:?}"),
        }
        assert!(Instant::now() < deadline, "waited 20 s for a leader that begins it");
        for id in others {
            cluster.start(id);
        }
    }
}

#[test]
fn an_abandoned_joint_membership_is_completed() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    let at = join(&mut cluster, 4);
    change(&cluster, &Change::Add { id: 4, address: at }).unwrap();
    let (proposer, old) = begin_joint(&mut cluster);
    cluster.crash(proposer);
    // The third of the initial members does not know the joint membership, and the nodes that know it do not
    // vote for this one. So the next leader has the first entry of the change in its log, and must append the
    // second on its own.
    let third = (1..=3).find(|id| ![old, proposer].contains(id)).unwrap();
    cluster.start(third);
    cluster.start(proposer);
    let remaining: Vec<_> = (1..=4).filter(|id| *id != old).collect();
    wait("the replaced member to be a learner", || {
        (members(&cluster, 4) == (remaining.clone(), vec![old])).then_some(())
    });
    change(&cluster, &Change::Promote { id: 4, instead_of: Some(old) }).unwrap();
    for id in &remaining {
        wait_members(&cluster, *id, &remaining);
    }
    cluster.write("y");
    cluster.start(old);
    wait("the replaced member to learn of its removal", || {
        matches!(cluster.members[&old].node.status().membership_state, MembershipState::Removed(_))
            .then_some(())
    });
    cluster.crash(old);
    assert_eq!(cluster.wait_converged(), ["x", "y"]);
}

#[test]
fn a_repeated_step_does_not_succeed_before_it_is_committed() {
    let mut cluster = Cluster::new(3, |config| {
        // The leader's lease must outlast the crashes.
        (config.election_timeout_ms_min, config.election_timeout_ms_max) = (2_000, 3_000);
    });
    let step = Change::Add { id: 4, address: join(&mut cluster, 4) };
    cluster.write("x");
    let leader = cluster.leader();
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    others.iter().for_each(|id| cluster.crash(*id));
    let first = request_change(&cluster, leader, step.clone());
    assert!(matches!(first, Err(ChangeError::Unknown(_))), "{first:?}");
    let second = request_change(&cluster, leader, step.clone());
    assert!(matches!(second, Err(ChangeError::Retryable(_) | ChangeError::NotLeader { .. })), "{second:?}");
    assert!(cluster.members[&leader].node.status().change.is_some());
    cluster.start(others[0]);
    change(&cluster, &step).unwrap();
}

#[test]
fn changes_that_would_lose_quorum_are_rejected() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    let leader = cluster.leader();
    let others: Vec<_> = (1..=3).filter(|id| *id != leader).collect();
    let reason = change(&cluster, &Change::Remove { id: 9 }).unwrap_err();
    assert!(reason.contains("there is no node 9; members are 1, 2 and 3"), "{reason}");
    let reason = change(&cluster, &Change::Promote { id: 9, instead_of: None }).unwrap_err();
    assert!(reason.contains("add it first"), "{reason}");
    let unreachable = NodeAddress { peer: address(), ..NodeAddress::default() };
    let reason = change(&cluster, &Change::Add { id: 4, address: unreachable }).unwrap_err();
    assert!(reason.contains("could not connect to node"), "{reason}");
    for (peer, advice) in [
        ("0.0.0.0:7688", "start it with advertise.peer"),
        ("[::]:7688", "start it with advertise.peer"),
        ("10.0.0.4:7688", "Restart that member with a listen.peer"),
        ("db4.example:7688", "Restart that member with a listen.peer"),
    ] {
        let peer_address = NodeAddress { peer: peer.into(), ..NodeAddress::default() };
        let reason = change(&cluster, &Change::Add { id: 4, address: peer_address }).unwrap_err();
        assert!(reason.contains(peer) && reason.contains(advice), "{reason}");
    }
    let reason = change(&cluster, &Change::Add { id: 2, address: NodeAddress::default() }).unwrap_err();
    assert!(reason.contains("is already a voting member"), "{reason}");
    cluster.crash(others[0]);
    // This works immediately, because the leader probes the nodes.
    let reason = change(&cluster, &Change::Remove { id: others[1] }).unwrap_err();
    assert!(
        reason.contains(&format!("node {} does not respond: bring it back first", others[0])),
        "{reason}"
    );
    assert_eq!(members(&cluster, leader), (vec![1, 2, 3], vec![]));
    // A node of another cluster cannot be added.
    let foreign = Cluster::new(1, |_| {});
    foreign.write("theirs");
    let at = NodeAddress { peer: foreign.configs[&1].listen.clone(), ..NodeAddress::default() };
    let reason = change(&cluster, &Change::Add { id: 4, address: at }).unwrap_err();
    assert!(reason.contains("another cluster"), "{reason}");
    assert_eq!(members(&cluster, leader), (vec![1, 2, 3], vec![]));
    change(&cluster, &Change::Remove { id: others[0] }).expect("the lost node can be removed");
    cluster.write("y");
}

#[test]
fn a_joining_node_is_passive_until_it_is_added() {
    let mut cluster = Cluster::new(1, |_| {});
    cluster.write("x");
    join(&mut cluster, 2);
    let status = cluster.members[&2].node.status();
    assert_eq!((status.membership_state, status.role), (MembershipState::Waiting, Role::Learner));
    cluster.crash(2);
    // The node starts again without `joins`. Its directory indicates that it waits to be added.
    cluster.configs.get_mut(&2).unwrap().joins = None;
    cluster.start(2);
    std::thread::sleep(Duration::from_millis(700));
    let status = cluster.members[&2].node.status();
    assert_eq!(
        (status.membership_state, status.role, status.term),
        (MembershipState::Waiting, Role::Learner, 0)
    );
    let address = cluster.configs[&2].members[&2].clone();
    change(&cluster, &Change::Add { id: 2, address }).unwrap();
    change(&cluster, &Change::Promote { id: 2, instead_of: None }).unwrap();
    assert_eq!(cluster.wait_converged(), ["x"]);
    // A node that is configured to join another cluster cannot use the directory.
    cluster.crash(2);
    let mut config = cluster.configs[&2].clone();
    config.joins = Some([9; 16]);
    let error = restart(&config).err().expect("the directory belongs to another cluster");
    assert!(error.to_string().contains("is configured to join another"), "{error}");
}

#[test]
fn the_configuration_can_change_after_a_failed_first_start() {
    let directory = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let at = |peer: String| BTreeMap::from([(1, NodeAddress { peer, ..NodeAddress::default() })]);
    let wrong = config(1, &at(taken.local_addr().unwrap().to_string()), directory.path().join("n1"));
    let error = start(&wrong).err().expect("the port is taken");
    assert!(error.to_string().contains("listen.peer = "), "{error}");
    let right = config(1, &at(address()), directory.path().join("n1"));
    let member = restart(&right).unwrap();
    wait("the writer", || member.node.writer_ready().borrow().map(|_| ()));
    assert_eq!(member.process.membership_state(), MembershipState::Member);
}
