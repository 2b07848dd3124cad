//! Many Raft groups on the same nodes, and membership changes. Clients work on the tested database
//! throughout, half of their reads rely on a lease, and their history is verified at the end.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join, join_all};
use samyama_raft::{Change, GroupId, Member, MemberId};
use samyama_sim::cluster::{Cluster, CrashKind, Running, wait_until};
use samyama_sim::faults::inject;
use samyama_sim::platform::runtime::Simulated;
use samyama_sim::platform::time::{self, now, sleep};
use samyama_sim::run::{begin, heal_and_verify, run_scenario};
use samyama_sim::setup::{Fault, Setup};

const CHECKED: GroupId = GroupId(5);
const TIMEOUT: Duration = Duration::from_secs(20);

fn setup(nodes: u64, extra_groups: u32) -> Setup {
    Setup {
        group: CHECKED,
        extra_groups,
        // As over TCP, the requests of different groups do not wait for each other.
        is_ordered: false,
        clients: 4,
        lease_probability: 0.5,
        clock_rates: vec![1.0, 1.1, 1.0, 1.1, 1.05],
        ..Setup::fixed(nodes)
    }
}

/// Runs a scenario under several seeds. Afterwards every group must accept a write, and all nodes must apply
/// it.
fn check_scenario<F: Future<Output = ()> + Send + 'static>(
    seeds: u64,
    setup: &Setup,
    scenario: fn(Arc<Cluster>) -> F,
) {
    for seed in 1..=seeds {
        let setup = setup.clone();
        let report = run_scenario(seed, false, move |world| async move {
            let workload = begin(&world, setup).await.unwrap();
            let cluster = &workload.cluster;
            let run_client = |client| world.spawn(Arc::clone(&workload).run_client(client));
            let clients: Vec<_> = (0..cluster.setup.clients).map(run_client).collect();
            scenario(Arc::clone(cluster)).await;
            workload.stop();
            join_all(clients).await;
            heal_and_verify(&workload).await;
            join_all(others(cluster).into_iter().map(|group| write_and_replicate(cluster, group))).await;
        });
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
    }
}

/// Returns all groups except the checked one.
fn others(cluster: &Cluster) -> Vec<GroupId> {
    cluster.all_running()[0].1.background.iter().map(Member::group).collect()
}

fn member(running: &Running, group: GroupId) -> Member<Simulated> {
    running.background.iter().find(|member| member.group() == group).unwrap_or(&running.member).clone()
}

/// Waits until a node leads the group and can write.
async fn leader(cluster: &Cluster, group: GroupId) -> MemberId {
    let leads = |(id, running): &(MemberId, Running)| {
        let member = member(running, group);
        member.current_leader() == Some(*id) && member.writer_ready().borrow().is_some()
    };
    let find = || cluster.all_running().into_iter().find(leads).map(|(id, _)| id);
    assert!(wait_until(TIMEOUT, || find().is_some()).await, "group {group} has no leader");
    find().unwrap()
}

/// Retries an operation on the group's leader until it succeeds.
async fn retry_on_leader<R: Send + 'static, E: std::fmt::Debug + Send + 'static, F>(
    cluster: &Cluster,
    group: GroupId,
    work: impl FnOnce(Member<Simulated>) -> F + Clone + Send + 'static,
) -> R
where
    F: Future<Output = Result<R, E>> + Send + 'static,
{
    let started = now();
    loop {
        let (id, work) = (leader(cluster, group).await, work.clone());
        let request = cluster.client_call(id, 0.0, move |running| work(member(&running, group)));
        let error = match time::timeout(Duration::from_secs(3), request).await {
            Ok(Ok(Ok(done))) => return done,
            Ok(Ok(Err(error))) => Some(error),
            _ => None,
        };
        assert!(now() - started < TIMEOUT, "group {group}: {error:?}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// Writes to a group, and waits until all running nodes have applied that. Their checksums then cover every earlier write.
async fn write_and_replicate(cluster: &Cluster, group: GroupId) {
    let (index, _) = retry_on_leader(cluster, group, |member| member.propose(Bytes::new())).await;
    let has_applied =
        |(_, running): &(MemberId, Running)| *member(running, group).applied().borrow() >= index;
    assert!(
        wait_until(TIMEOUT, || cluster.all_running().iter().all(has_applied)).await,
        "group {group} did not catch up"
    );
}

async fn move_leader(cluster: &Cluster, group: GroupId, to: MemberId) {
    let transfer = move |member: Member<Simulated>| async move {
        match member.current_leader() == Some(to) {
            true => Ok(to),
            false => member.transfer_leadership(Some(to), Duration::from_secs(1)).await,
        }
    };
    while leader(cluster, group).await != to {
        retry_on_leader(cluster, group, transfer).await;
    }
}

/// Makes one node the leader of all groups, and returns the groups.
async fn move_all_leaders(cluster: &Cluster, node: MemberId) -> Vec<GroupId> {
    let groups = [others(cluster), vec![CHECKED]].concat();
    join_all(groups.iter().map(|group| move_leader(cluster, *group, node))).await;
    groups
}

async fn change(cluster: &Cluster, group: GroupId, step: Change) {
    retry_on_leader(cluster, group, move |member| member.change_members(step)).await;
}

#[test]
fn groups_lose_their_leaders_one_by_one_and_together() {
    check_scenario(3, &setup(3, 1), |cluster| async move {
        let groups = [others(&cluster), vec![CHECKED]].concat();
        for victims in [vec![1], vec![2], vec![3], vec![1, 2, 3]] {
            // Each node leads one of the three groups.
            join_all(groups.iter().zip(1..).map(|(group, id)| move_leader(&cluster, *group, id))).await;
            sleep(Duration::from_millis(200)).await;
            victims.iter().for_each(|id| cluster.crash(*id, CrashKind::PowerLost));
            sleep(Duration::from_millis(700)).await;
            victims.iter().for_each(|id| cluster.start(*id));
        }
    });
}

#[test]
fn a_node_that_leads_forty_groups_dies() {
    check_scenario(2, &setup(3, 38), |cluster| async move {
        let groups = move_all_leaders(&cluster, 1).await;
        assert_eq!(groups.len(), 40);
        sleep(Duration::from_millis(200)).await;
        cluster.crash(1, CrashKind::PowerLost);
        let died = now();
        join_all(groups.iter().map(|group| leader(&cluster, *group))).await;
        assert!(now() - died < Duration::from_secs(1), "the last leader came after {:?}", now() - died);
    });
}

/// The other group is idle by then, and the checked one is under load. Both must have their election timeout.
#[test]
fn a_silent_leader_is_replaced_after_150_to_300_ms() {
    for nodes in [3, 5] {
        check_scenario(4, &setup(nodes, 1), |cluster| async move {
            let groups = move_all_leaders(&cluster, 1).await;
            sleep(Duration::from_secs(2)).await;
            cluster.ids()[1..].iter().for_each(|other| cluster.network.block(1, *other));
            let started = now();
            let elapsed = join_all(groups.iter().map(async |group| {
                let term = |running: &Running| member(running, *group).status().term;
                let before = term(&cluster.running(1).unwrap());
                let has_campaigned =
                    || cluster.all_running().iter().any(|(_, running)| term(running) > before);
                assert!(wait_until(TIMEOUT, has_campaigned).await, "no election starts in group {group}");
                now() - started
            }));
            // The last heartbeat may be 60 ms old, and the clocks of some nodes run 10% fast.
            let expected = Duration::from_millis(75)..Duration::from_millis(320);
            let elapsed = elapsed.await;
            assert!(
                elapsed.iter().all(|time| expected.contains(time)),
                "the elections began after {elapsed:?}"
            );
            cluster.network.unblock_all();
        });
    }
}

#[test]
fn an_isolated_follower_does_not_depose_the_leader() {
    check_scenario(3, &setup(3, 1), |cluster| async move {
        let groups = move_all_leaders(&cluster, 1).await;
        sleep(Duration::from_secs(2)).await;
        let terms = || -> Vec<_> {
            groups.iter().map(|group| member(&cluster.running(3).unwrap(), *group).status().term).collect()
        };
        let before = terms();
        cluster.network.block(1, 2);
        sleep(Duration::from_secs(1)).await;
        assert_eq!(terms(), before);
        cluster.network.unblock_all();
    });
}

#[test]
fn the_members_of_one_group_change_while_another_is_under_load() {
    check_scenario(2, &setup(3, 1), |cluster| async move {
        let term = || cluster.running(1).unwrap().member.status().term;
        let (group, before) = (others(&cluster)[1], term());
        for id in cluster.ids() {
            for step in [Change::Demote { id }, Change::Promote { id, instead_of: None }] {
                change(&cluster, group, step).await;
                sleep(Duration::from_millis(100)).await;
            }
        }
        assert_eq!(term(), before, "the group under load had an election");
    });
}

/// The next leader once completed an interrupted demotion as a removal, and the node could not be promoted again.
#[test]
fn leases_and_members_survive_failover_during_reconfiguration() {
    check_scenario(4, &setup(5, 0), |cluster| async move {
        for id in 1..=3 {
            for step in [Change::Demote { id }, Change::Promote { id, instead_of: None }] {
                let disturb = async {
                    sleep(Duration::from_micros(cluster.world.random_range(1_000, 5_000))).await;
                    inject(&cluster, Fault::FalseLeaderExit).await;
                    sleep(Duration::from_millis(400)).await;
                    cluster.network.unblock_all();
                };
                join(change(&cluster, CHECKED, step), disturb).await;
                sleep(Duration::from_millis(200)).await;
            }
        }
    });
}

#[test]
fn a_write_takes_one_round_trip() {
    let mut distant = Setup { clients: 0, ..setup(2, 0) };
    distant.link_quality.delay = Duration::from_millis(3);
    check_scenario(1, &distant, |cluster| async move {
        let write = |member: Member<Simulated>| async move {
            let started = now();
            for _ in 0..200 {
                member.propose(Bytes::new()).await?;
                // A client needs some time for its next request.
                sleep(Duration::from_micros(100)).await;
            }
            Ok::<_, samyama_raft::ProposeError>((now() - started) / 200)
        };
        let mean = retry_on_leader(&cluster, CHECKED, write).await;
        assert!(mean < Duration::from_millis(9), "a write takes {mean:?}, and a round trip 6 ms");
    });
}

#[test]
fn writes_do_not_wait_for_the_leaders_disk() {
    check_scenario(2, &setup(3, 1), |cluster| async move {
        let group = others(&cluster)[1];
        write_and_replicate(&cluster, group).await;
        cluster.drive(leader(&cluster, group).await).unwrap().hang(Duration::from_secs(1));
        sleep(Duration::from_millis(50)).await;
        let started = now();
        retry_on_leader(&cluster, group, |member| member.propose(Bytes::new())).await;
        assert!(now() - started < Duration::from_millis(100), "a write took {:?}", now() - started);
    });
}
