//! Tests of whole clusters: elections, writes, the loss of a leader, nodes that return and catch up from the
//! log or from a snapshot, the leadership transfer, and the rejection of nodes that do not belong to the
//! cluster.

use std::time::{Duration, Instant};

use samyama_raft::{Applied, ProposeError, ReadError, Role};

use crate::support::*;

#[test]
fn a_standalone_node_leads_immediately_and_persists_writes() {
    let mut cluster = Cluster::new(1, |_| {});
    for n in 0..100 {
        assert_eq!(cluster.members[&1].payloads().len(), n);
        cluster.write(&format!("w{n}"));
    }
    let (_, applied) = cluster.members[&1].propose("fence me").unwrap();
    assert_eq!(applied, Applied::Fenced, "the proposer receives the result of apply");
    for _ in 0..3 {
        cluster.crash(1);
        let started = Instant::now();
        cluster.start(1);
        cluster.leader();
        assert!(started.elapsed() < Duration::from_secs(5), "a standalone node needs no quorum round");
        assert_eq!(cluster.wait_converged().len(), 101);
    }
}

#[test]
fn leader_crashes_lose_no_acknowledged_writes() {
    let mut cluster = Cluster::new(3, |_| {});
    let mut acknowledged = Vec::new();
    for round in 0..4 {
        for n in 0..50 {
            let payload = format!("r{round}-{n}");
            cluster.write(&payload);
            acknowledged.push(payload);
        }
        let leader = cluster.leader();
        cluster.crash(leader);
        let payload = format!("after-{round}");
        cluster.write(&payload);
        acknowledged.push(payload);
        cluster.start(leader);
    }
    let found = cluster.wait_converged();
    for payload in &acknowledged {
        assert!(found.contains(payload), "{payload} was acknowledged but lost");
    }
}

#[test]
fn a_crashed_leader_is_replaced_before_the_election_timeout() {
    // With the election timeout alone, an election would begin after five seconds at the earliest.
    let mut cluster = Cluster::new(3, |config| {
        config.election_timeout_ms_min = 5_000;
        config.election_timeout_ms_max = 6_000;
    });
    cluster.write("before");
    // A node that has just started may still start an election.
    cluster.wait_converged();
    let follower = (1..=3).find(|id| *id != cluster.leader()).unwrap();
    let leader = cluster.leader();
    // A follower's term may be outdated briefly, so ask the leader.
    let term = cluster.members[&leader].node.status().term;
    cluster.crash(follower);
    cluster.write("without a follower");
    assert_eq!(cluster.members[&leader].node.status().term, term, "the loss of a follower changes nothing");
    cluster.start(follower);
    cluster.wait_converged();
    cluster.crash(leader);
    let crashed = Instant::now();
    cluster.write("after");
    let elapsed = crashed.elapsed();
    assert!(elapsed < Duration::from_secs(4), "it was replaced after {elapsed:?}: the timeout had passed");
    assert_eq!(
        cluster.members[&cluster.leader()].node.status().term,
        term + 1,
        "one election, no split votes"
    );
    cluster.start(leader);
    // `write` proposes again after an unknown outcome, which the elections at the start can cause.
    let mut payloads = cluster.wait_converged();
    payloads.dedup_by(|later, earlier| later == "before" && earlier == "before");
    assert_eq!(payloads, ["before", "without a follower", "after"]);
}

#[test]
fn a_lagging_follower_catches_up_from_a_snapshot() {
    let mut cluster = Cluster::new(3, |config| config.snapshot_log_entries = 50);
    cluster.write("first");
    let leader = cluster.leader();
    let offline = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(offline);
    for n in 0..400 {
        cluster.write(&format!("w{n}"));
    }
    wait("the log to be purged", || {
        (cluster.members[&cluster.leader()].node.status().purged_index > 100).then_some(())
    });
    cluster.start(offline);
    let found = cluster.wait_converged();
    assert_eq!(found.len(), 401);
    cluster.wait_for_snapshot(offline);
    cluster.crash(offline);
    cluster.start(offline);
    assert_eq!(cluster.wait_converged().len(), 401, "and restarts from the snapshot it was given");
}

#[test]
fn log_size_triggers_snapshots_and_purges() {
    let mut cluster = Cluster::new(1, |config| config.snapshot_log_bytes = 20_000);
    let (mut snapshots, mut written) = (std::collections::BTreeSet::new(), 0);
    // A snapshot interval is twenty entries. Up to three intervals are in the log: one is kept, one fills,
    // and one is being replaced. Without purges the log would have 400 entries.
    wait("several snapshots, and a short log after the last", || {
        cluster.write(&format!("{written:01000}"));
        written += 1;
        let status = cluster.members[&1].node.status();
        snapshots.insert(status.snapshot_index);
        (written >= 400 && snapshots.len() > 5 && status.log_bytes < 120_000).then_some(())
    });
    cluster.crash(1);
    cluster.start(1);
    // Entries after the last commit mark are applied only when the node leads again.
    cluster.leader();
    assert_eq!(cluster.wait_converged().len(), written);
}

#[test]
fn the_snapshot_interval_grows_with_the_snapshot_size() {
    let mut cluster = Cluster::new(1, |config| {
        config.snapshot_log_bytes = 2_000;
        config.snapshot_log_percent = 100;
    });
    let mut snapshots = std::collections::BTreeSet::new();
    for n in 0..400 {
        cluster.write(&format!("{n:01000}"));
        snapshots.insert(cluster.members[&1].node.status().snapshot_index);
    }
    // Each snapshot is at least twice as large as the one before, so eight steps lead from two entries to
    // four hundred. Without the rule there would be hundreds of snapshots.
    assert!(snapshots.len() < 12, "snapshots at {snapshots:?}");
    // A snapshot that becomes due while another one is built is skipped. On a busy machine, more writes are
    // needed.
    let member = &cluster.members[&1];
    wait("a snapshot that replaces the small ones", || {
        cluster.write(&"x".repeat(1_000));
        (member.node.status().snapshot_bytes > 200_000).then_some(())
    });
    let last = *member.node.applied().borrow();
    let before = wait("a snapshot of the whole log", || {
        let status = member.node.status();
        if status.snapshot_index == last {
            return Some(status);
        }
        member.block_on(member.node.trigger_snapshot()).unwrap();
        None
    });
    cluster.crash(1);
    cluster.start(1);
    cluster.write("one more");
    let after = cluster.members[&1].node.status();
    assert_eq!(after.snapshot_bytes, before.snapshot_bytes, "its size is known after a restart");
}

#[test]
fn a_snapshot_that_becomes_due_during_another_is_built_after_it() {
    const INTERVAL: u64 = 100;
    let cluster = Cluster::new(1, |config| config.snapshot_log_entries = INTERVAL);
    let gate = SNAPSHOT_GATE.lock().unwrap();
    cluster.write(GATED);
    for n in 0..4 * INTERVAL + 50 {
        cluster.write(&format!("w{n}"));
    }
    drop(gate);
    wait("a snapshot less than an interval before the end of the log", || {
        let status = cluster.members[&1].node.status();
        (status.snapshot_index + INTERVAL > status.applied_index).then_some(())
    });
}

#[test]
fn a_snapshot_that_is_slow_to_decode_is_installed() {
    let mut cluster = Cluster::new(3, |config| config.snapshot_log_entries = 50);
    cluster.write("slow to decode");
    let leader = cluster.leader();
    let offline = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(offline);
    for n in 0..200 {
        cluster.write(&format!("w{n}"));
    }
    wait("the log to be purged", || {
        (cluster.members[&cluster.leader()].node.status().purged_index > 100).then_some(())
    });
    cluster.start(offline);
    assert_eq!(cluster.wait_converged().len(), 201);
    cluster.wait_for_snapshot(offline);
}

#[test]
fn leadership_is_transferred_and_reads_are_linearizable_on_all_nodes() {
    let cluster = Cluster::new(3, |_| {});
    let index = cluster.write("x");
    let leader = cluster.leader();
    for member in cluster.members.values() {
        // A follower may not know the leader yet.
        let read =
            wait("a read index", || member.block_on(member.node.read_index(Duration::from_secs(5))).ok());
        assert!(read >= index, "the read index precedes an acknowledged write");
        assert!(*member.node.applied().borrow() >= read);
    }
    let member = &cluster.members[&leader];
    let new = member.block_on(member.node.transfer_leadership(None, Duration::from_secs(5))).unwrap();
    assert_ne!(new, leader);
    wait("the new leader's writer", || cluster.members[&new].node.writer_ready().borrow().map(|_| ()));
    cluster.write("y");
    assert_eq!(cluster.wait_converged(), ["x", "y"]);
}

#[test]
fn leadership_is_not_transferred_to_an_unresponsive_node() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    cluster.wait_converged();
    let leader = cluster.leader();
    let crashed = (1..=3).find(|id| *id != leader).unwrap();
    cluster.crash(crashed);
    // On a busy machine there may be an election for another reason. Then the attempt is repeated under the
    // next leader.
    let leader = wait("an attempt that nothing else interferes with", || {
        let leader = cluster.leader();
        let member = &cluster.members[&leader];
        let before = member.node.status();
        // A leader of a later term has never heard from the crashed node.
        let last_contact_ms = before.members.iter().find(|member| member.id == crashed)?.last_contact_ms;
        if last_contact_ms.is_some_and(|silent_ms| silent_ms <= 200) {
            return None;
        }
        let outcome =
            member.block_on(member.node.transfer_leadership(Some(crashed), Duration::from_millis(700)));
        let after = member.node.status();
        // Another node could only lead after an election, because the leader would have stopped its
        // heartbeats.
        let is_same = (after.role, after.term) == (Role::Leader, before.term);
        (is_same && matches!(outcome, Err(ReadError::Timeout))).then_some(leader)
    });
    cluster.write("y");
    let other = (1..=3).find(|id| ![leader, crashed].contains(id)).unwrap();
    let member = &cluster.members[&leader];
    let next = member.block_on(member.node.transfer_leadership(None, Duration::from_secs(5))).unwrap();
    assert_eq!(next, other, "the responsive node is chosen");
}

#[test]
fn without_a_majority_nothing_is_acknowledged() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    let leader = cluster.leader();
    for id in (1..=3).filter(|id| *id != leader) {
        cluster.crash(id);
    }
    let member = &cluster.members[&leader];
    let outcome = member.propose("lost");
    assert!(matches!(outcome, Err(ProposeError::Unknown | ProposeError::NoQuorum)), "{outcome:?}");
    let read = member.block_on(member.node.read_index(Duration::from_millis(500)));
    assert!(matches!(read, Err(ReadError::NoQuorum | ReadError::Timeout | ReadError::NoLeader)), "{read:?}");
}

#[test]
fn nodes_with_the_wrong_identity_are_rejected() {
    let mut cluster = Cluster::new(3, |_| {});
    cluster.write("x");
    let leader = cluster.leader();
    let victim = (1..=3).find(|id| *id != leader).unwrap();
    // Two processes cannot use one directory.
    let second = start(&cluster.configs[&victim]).err().expect("the directory is in use");
    assert!(second.to_string().contains("locked by another process"), "{second}");
    // A node cannot use the directory of another node.
    cluster.crash(victim);
    let mut stolen = cluster.configs[&victim].clone();
    stolen.node_id = leader;
    let error = restart(&stolen).err().expect("the directory belongs to another node");
    assert!(error.to_string().contains("belongs to node"), "{error}");
    // A node with a wiped disk and its old id gets no entries, because its peers have recorded a different
    // incarnation.
    std::fs::remove_dir_all(cluster.path(victim)).unwrap();
    cluster.start(victim);
    cluster.write("y");
    let deadline = Instant::now() + Duration::from_millis(1500);
    while Instant::now() < deadline {
        assert!(cluster.members[&victim].payloads().is_empty(), "a wiped node was admitted under its old id");
        std::thread::sleep(Duration::from_millis(20));
    }
}
