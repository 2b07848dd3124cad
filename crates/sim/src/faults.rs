//! Injects a sequence of faults, drawn from those enabled for this seed. Most are healed after a while.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft_rt::AsyncRuntime;
use openraft_rt_sim::SimRuntime;
use samyama_raft::MemberId;
use samyama_raft::replicas::Replicas;

use crate::cluster::{Cluster, End, Running, leadership_of};
use crate::platform::disk::Call;
use crate::platform::runtime::sleep;
use crate::setup::{Fault, LinkQuality};

/// Injects faults until the task is dropped.
pub async fn inject_faults(cluster: Arc<Cluster>) {
    // The first fault comes before half of the time is over, because a run in which nothing breaks proves
    // nothing.
    let mut within = cluster.setup.safety / 2;
    loop {
        sleep(cluster.world.delay(cluster.setup.between_faults).min(within)).await;
        within = Duration::MAX;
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
    world.note(|| format!("{} at node {victim}", fault.name()));
    world.count(fault.name());
    match fault {
        Fault::Kill => end(cluster, &[victim], End::Killed),
        Fault::PowerLoss => end(cluster, &[victim], End::PowerLost),
        Fault::PowerLossEverywhere => end(cluster, &ids, End::PowerLost),
        Fault::Stop => stop(cluster, victim).await,
        Fault::Pause => {
            if let Some(process) = cluster.process(victim) {
                process.pause();
                later(cluster, Duration::from_millis(500), move |_| process.resume());
            }
        }
        Fault::BadLinks => worsen_links(cluster),
        Fault::Transfer => transfer(cluster, victim),
        Fault::Snapshot => {
            let asked = |running: Running| async move {
                drop(running.member.trigger_snapshot().await);
            };
            spawn_on_node(cluster, victim, asked);
        }
        Fault::PresumedDead => fake_leader_exit(cluster),
        Fault::Isolate | Fault::Halves | Fault::OneWay | Fault::DeafOrMute | Fault::Bridge => {
            cut(cluster, cuts_of(cluster, fault, victim));
        }
        Fault::CrashInsideCall | Fault::SlowDisk | Fault::DiskError | Fault::DiskFull => {
            break_disk(cluster, fault, victim);
        }
    }
}

/// Returns the directions of links that a fault cuts.
fn cuts_of(cluster: &Arc<Cluster>, fault: Fault, victim: MemberId) -> Vec<(MemberId, MemberId)> {
    let (world, ids) = (&cluster.world, cluster.ids());
    let others = others(&ids, victim);
    match fault {
        Fault::Isolate => pairs(&[victim], &others),
        Fault::OneWay => world.pick(&others).map(|to| (victim, *to)).into_iter().collect(),
        Fault::DeafOrMute => {
            let is_deaf = world.chance(0.5);
            others.into_iter().map(|id| if is_deaf { (id, victim) } else { (victim, id) }).collect()
        }
        // For `Bridge`, the victim is the node between the groups. For `Halves`, it belongs to one of them.
        _ => {
            let split = if fault == Fault::Bridge { others } else { ids };
            let (left, other): (Vec<_>, Vec<_>) = split.into_iter().partition(|_| world.chance(0.5));
            pairs(&left, &other)
        }
    }
}

fn break_disk(cluster: &Arc<Cluster>, fault: Fault, victim: MemberId) {
    let world = &cluster.world;
    let Some(drive) = cluster.drive(victim) else { return };
    match fault {
        Fault::SlowDisk => return drive.hang(world.delay(Duration::from_millis(700))),
        Fault::CrashInsideCall => {
            let how = if world.chance(0.7) { End::PowerLost } else { End::Killed };
            cluster.crash_at(victim, world.between(1, 40), how);
        }
        Fault::DiskError => {
            let calls = [Call::Read, Call::Write, Call::Sync, Call::Names];
            if let Some(call) = world.pick(&calls) {
                drive.fail_at(*call, world.between(1, 20));
            }
        }
        _ => {
            drive.set_full(true);
            later(cluster, Duration::from_secs(2), move |_| drive.set_full(false));
        }
    }
    start_when_down(cluster, victim);
}

/// Runs work on a node concurrently with other faults.
fn spawn_on_node<F: Future<Output = ()> + Send + 'static>(
    cluster: &Arc<Cluster>,
    node: MemberId,
    work: impl FnOnce(Running) -> F + Send + 'static,
) {
    let (cluster, world) = (Arc::clone(cluster), Arc::clone(&cluster.world));
    drop(world.spawn(async move {
        let _ = cluster.visit(node, 0.0, work).await;
    }));
}

fn others(ids: &[MemberId], except: MemberId) -> Vec<MemberId> {
    ids.iter().copied().filter(|id| *id != except).collect()
}

/// Returns both directions of every link between two groups.
fn pairs(left: &[MemberId], other: &[MemberId]) -> Vec<(MemberId, MemberId)> {
    left.iter().flat_map(|a| other.iter().flat_map(|b| [(*a, *b), (*b, *a)])).collect()
}

/// Undoes something after a random time with this mean.
fn later(cluster: &Arc<Cluster>, about: Duration, undo: impl FnOnce(&Arc<Cluster>) + Send + 'static) {
    let (cluster, after) = (Arc::clone(cluster), cluster.world.delay(about));
    let world = Arc::clone(&cluster.world);
    drop(world.spawn(async move {
        sleep(after).await;
        undo(&cluster);
    }));
}

fn cut(cluster: &Arc<Cluster>, cuts: Vec<(MemberId, MemberId)>) {
    cuts.iter().for_each(|(from, to)| cluster.network.block(*from, *to));
    later(cluster, Duration::from_millis(1_200), move |cluster| {
        cuts.iter().for_each(|(from, to)| cluster.network.unblock(*from, *to));
    });
}

fn end(cluster: &Arc<Cluster>, victims: &[MemberId], how: End) {
    for victim in victims {
        cluster.crash(*victim, how);
        let victim = *victim;
        later(cluster, Duration::from_millis(800), move |cluster| cluster.start(victim));
    }
}

/// Waits until a node has crashed because of its disk, and starts it again. Times out if it does not crash.
fn start_when_down(cluster: &Arc<Cluster>, victim: MemberId) {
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
    cut(cluster, pairs(&[leader], &others));
    for other in others {
        spawn_on_node(cluster, other, move |running| async move {
            let mut members = running.replicas.iter().flat_map(Replicas::members).collect::<Vec<_>>();
            members.push(running.member);
            join_all(members.iter().map(|member| member.peer_is_gone(leader))).await;
        });
    }
}

async fn stop(cluster: &Arc<Cluster>, victim: MemberId) {
    let hands_over = cluster.world.chance(0.5);
    let leaving = move |running: Running| async move {
        if hands_over && leadership_of(&running).is_some() {
            drop(running.member.transfer_leadership(None, Duration::from_secs(1)).await);
        }
        running.process.leave();
        running.member.shutdown().await;
        for other in &running.background {
            other.shutdown().await;
        }
        if let Some(replicas) = &running.replicas {
            replicas.shutdown().await;
        }
    };
    let visit = cluster.visit(victim, 0.0, leaving);
    let _ = SimRuntime::timeout(Duration::from_secs(3), visit).await;
    end(cluster, &[victim], End::Killed);
}

fn transfer(cluster: &Arc<Cluster>, victim: MemberId) {
    let to = cluster.world.chance(0.5).then_some(victim);
    let Some(leader) = cluster.leader().filter(|leader| Some(*leader) != to) else { return };
    let handing = move |running: Running| async move {
        drop(running.member.transfer_leadership(to, Duration::from_secs(1)).await);
    };
    spawn_on_node(cluster, leader, handing);
}

fn worsen_links(cluster: &Arc<Cluster>) {
    let (world, ids) = (&cluster.world, cluster.ids());
    for from in &ids {
        for to in &ids {
            if world.chance(0.5) {
                let delay = Duration::from_millis(world.between(1, 60));
                let loss = world.between(0, 300) as f64 / 1000.0;
                let duplication = world.between(0, 300) as f64 / 1000.0;
                cluster.network.set_link_quality(*from, *to, LinkQuality { delay, loss, duplication });
            }
        }
    }
    later(cluster, Duration::from_millis(1_500), |cluster| cluster.network.reset_link_quality());
}
