//! Injects a sequence of faults, drawn from those enabled for this seed. Most are healed after a while.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use samyama_raft::MemberId;
use samyama_raft::replicas::Replicas;

use crate::cluster::{Cluster, CrashKind, Running, ready_leadership};
use crate::platform::disk::Call;
use crate::platform::time::{self, sleep};
use crate::setup::{Fault, LinkQuality};

/// Injects faults until the task is dropped.
pub async fn inject_faults(cluster: Arc<Cluster>) {
    // The first fault occurs in the first half of the phase, because a run without faults tests nothing.
    let mut delay_max = cluster.setup.fault_duration / 2;
    loop {
        sleep(cluster.world.delay(cluster.setup.fault_interval).min(delay_max)).await;
        delay_max = Duration::MAX;
        let Some(fault) = cluster.world.pick(&cluster.setup.faults).copied() else { return };
        inject(&cluster, fault).await;
    }
}

/// Injects one fault. Another task heals it later.
pub async fn inject(cluster: &Arc<Cluster>, fault: Fault) {
    let world = &cluster.world;
    let ids = cluster.ids();
    // In half of the cases the fault hits the leader.
    let leader = cluster.leader().filter(|_| world.chance(0.5));
    let Some(victim) = leader.or_else(|| world.pick(&ids).copied()) else { return };
    world.trace(|| format!("{} at node {victim}", fault.name()));
    world.count(fault.name());
    match fault {
        Fault::Kill => crash_and_restart(cluster, &[victim], CrashKind::Killed),
        Fault::PowerLoss => crash_and_restart(cluster, &[victim], CrashKind::PowerLost),
        Fault::ClusterPowerLoss => crash_and_restart(cluster, &ids, CrashKind::PowerLost),
        Fault::Stop => stop(cluster, victim).await,
        Fault::Pause => {
            if let Some(process) = cluster.process(victim) {
                process.pause();
                heal_later(cluster, Duration::from_millis(500), move |_| process.resume());
            }
        }
        Fault::DegradedLinks => degrade_links(cluster),
        Fault::Transfer => transfer(cluster, victim),
        Fault::Snapshot => {
            let trigger = |running: Running| async move {
                drop(running.member.trigger_snapshot().await);
            };
            spawn_on_node(cluster, victim, trigger);
        }
        Fault::FalseLeaderExit => fake_leader_exit(cluster),
        Fault::Isolate | Fault::Partition | Fault::OneWay | Fault::OneWayIsolation | Fault::Bridge => {
            block_links(cluster, links_to_block(cluster, fault, victim));
        }
        Fault::CrashDuringIo | Fault::SlowDisk | Fault::DiskError | Fault::DiskFull => {
            inject_disk_fault(cluster, fault, victim);
        }
    }
}

/// Returns the directed links that a fault blocks.
fn links_to_block(cluster: &Arc<Cluster>, fault: Fault, victim: MemberId) -> Vec<(MemberId, MemberId)> {
    let (world, ids) = (&cluster.world, cluster.ids());
    let others = others(&ids, victim);
    match fault {
        Fault::Isolate => links_between(&[victim], &others),
        Fault::OneWay => world.pick(&others).map(|to| (victim, *to)).into_iter().collect(),
        Fault::OneWayIsolation => {
            let is_inbound = world.chance(0.5);
            others.into_iter().map(|id| if is_inbound { (id, victim) } else { (victim, id) }).collect()
        }
        // For `Bridge`, the victim is the node between the groups. For `Partition`, it belongs to one of them.
        _ => {
            let split = if fault == Fault::Bridge { others } else { ids };
            let (left, right): (Vec<_>, Vec<_>) = split.into_iter().partition(|_| world.chance(0.5));
            links_between(&left, &right)
        }
    }
}

fn inject_disk_fault(cluster: &Arc<Cluster>, fault: Fault, victim: MemberId) {
    let world = &cluster.world;
    let Some(drive) = cluster.drive(victim) else { return };
    match fault {
        Fault::SlowDisk => return drive.hang(world.delay(Duration::from_millis(700))),
        Fault::CrashDuringIo => {
            let kind = if world.chance(0.7) { CrashKind::PowerLost } else { CrashKind::Killed };
            cluster.crash_at(victim, world.random_range(1, 40), kind);
        }
        Fault::DiskError => {
            let calls = [Call::Read, Call::Write, Call::Sync, Call::Metadata];
            if let Some(call) = world.pick(&calls) {
                drive.fail_at(*call, world.random_range(1, 20));
            }
        }
        _ => {
            drive.set_full(true);
            heal_later(cluster, Duration::from_secs(2), move |_| drive.set_full(false));
        }
    }
    restart_after_crash(cluster, victim);
}

/// Runs work on a node concurrently with other faults.
fn spawn_on_node<F: Future<Output = ()> + Send + 'static>(
    cluster: &Arc<Cluster>,
    node: MemberId,
    work: impl FnOnce(Running) -> F + Send + 'static,
) {
    let (cluster, world) = (Arc::clone(cluster), Arc::clone(&cluster.world));
    drop(world.spawn(async move {
        let _ = cluster.client_call(node, 0.0, work).await;
    }));
}

fn others(ids: &[MemberId], except: MemberId) -> Vec<MemberId> {
    ids.iter().copied().filter(|id| *id != except).collect()
}

/// Returns both directions of every link between two groups.
fn links_between(left: &[MemberId], right: &[MemberId]) -> Vec<(MemberId, MemberId)> {
    left.iter().flat_map(|a| right.iter().flat_map(|b| [(*a, *b), (*b, *a)])).collect()
}

/// Heals a fault after a random delay with this mean.
fn heal_later(
    cluster: &Arc<Cluster>,
    mean_delay: Duration,
    undo: impl FnOnce(&Arc<Cluster>) + Send + 'static,
) {
    let (cluster, after) = (Arc::clone(cluster), cluster.world.delay(mean_delay));
    let world = Arc::clone(&cluster.world);
    drop(world.spawn(async move {
        sleep(after).await;
        undo(&cluster);
    }));
}

fn block_links(cluster: &Arc<Cluster>, blocked: Vec<(MemberId, MemberId)>) {
    blocked.iter().for_each(|(from, to)| cluster.network.block(*from, *to));
    heal_later(cluster, Duration::from_millis(1_200), move |cluster| {
        blocked.iter().for_each(|(from, to)| cluster.network.unblock(*from, *to));
    });
}

fn crash_and_restart(cluster: &Arc<Cluster>, victims: &[MemberId], kind: CrashKind) {
    for victim in victims {
        cluster.crash(*victim, kind);
        let victim = *victim;
        heal_later(cluster, Duration::from_millis(800), move |cluster| cluster.start(victim));
    }
}

/// Waits until a node has crashed because of its disk, and starts it again. Times out if it does not crash.
fn restart_after_crash(cluster: &Arc<Cluster>, victim: MemberId) {
    let (cluster, timeout) = (Arc::clone(cluster), cluster.world.delay(Duration::from_secs(1)));
    let world = Arc::clone(&cluster.world);
    drop(world.spawn(async move {
        for _ in 0..20 {
            sleep(timeout + Duration::from_millis(50)).await;
            if cluster.process(victim).is_none() {
                cluster.start(victim);
                return;
            }
        }
    }));
}

/// Isolates the leader. The others believe that its process has exited, as when a firewall refuses their
/// connections.
fn fake_leader_exit(cluster: &Arc<Cluster>) {
    let Some(leader) = cluster.leader() else { return };
    let others = others(&cluster.ids(), leader);
    block_links(cluster, links_between(&[leader], &others));
    for other in others {
        spawn_on_node(cluster, other, move |running| async move {
            let mut members = running.replicas.iter().flat_map(Replicas::members).collect::<Vec<_>>();
            members.push(running.member);
            join_all(members.iter().map(|member| member.on_peer_exit(leader))).await;
        });
    }
}

async fn stop(cluster: &Arc<Cluster>, victim: MemberId) {
    let transfers = cluster.world.chance(0.5);
    let shutdown = move |running: Running| async move {
        if transfers && ready_leadership(&running).is_some() {
            drop(running.member.transfer_leadership(None, Duration::from_secs(1)).await);
        }
        running.process.request_stop();
        running.member.shutdown().await;
        for other in &running.background {
            other.shutdown().await;
        }
        if let Some(replicas) = &running.replicas {
            replicas.shutdown().await;
        }
    };
    let request = cluster.client_call(victim, 0.0, shutdown);
    let _ = time::timeout(Duration::from_secs(3), request).await;
    crash_and_restart(cluster, &[victim], CrashKind::Killed);
}

fn transfer(cluster: &Arc<Cluster>, victim: MemberId) {
    let to = cluster.world.chance(0.5).then_some(victim);
    let Some(leader) = cluster.leader().filter(|leader| Some(*leader) != to) else { return };
    let transfer = move |running: Running| async move {
        drop(running.member.transfer_leadership(to, Duration::from_secs(1)).await);
    };
    spawn_on_node(cluster, leader, transfer);
}

fn degrade_links(cluster: &Arc<Cluster>) {
    let (world, ids) = (&cluster.world, cluster.ids());
    for from in &ids {
        for to in &ids {
            if world.chance(0.5) {
                let delay = Duration::from_millis(world.random_range(1, 60));
                let loss = world.random_range(0, 300) as f64 / 1000.0;
                let duplication = world.random_range(0, 300) as f64 / 1000.0;
                cluster.network.set_link_quality(*from, *to, LinkQuality { delay, loss, duplication });
            }
        }
    }
    heal_later(cluster, Duration::from_millis(1_500), |cluster| cluster.network.reset_link_quality());
}
