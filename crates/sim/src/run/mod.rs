//! Executes one run, which has three phases:
//!
//! 1. Safety: clients work while faults occur, and no invariant may be violated.
//! 2. Liveness: a majority of the nodes is healed, and the others stay as they are. Within a time limit, the
//!    majority must have a leader, accept a write and converge. Then all nodes are healed, and all must
//!    converge.
//! 3. Verification: the graph is checked against the client histories.

pub mod moves;

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use samyama_raft::MemberId;

use crate::clients::{ACCOUNTS, BALANCE, Workload};
use crate::cluster::{Cluster, wait_until};
use crate::executor::{Executor, elapsed};
use crate::faults::inject_faults;
use crate::history::History;
use crate::panics;
use crate::plans::Plans;
use crate::platform::time::{self, sleep};
use crate::report::Report;
use crate::setup::{Defect, Setup};
use crate::world::World;

/// The time limit for each recovery step after healing.
///
/// A snapshot of several MiB in chunks of 4 KiB takes twenty seconds over slow links (seed 108). If a node
/// could not be reached before, up to fifteen seconds pass until it is retried.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);
/// The interval at which the state of the running nodes is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// After this many of these checks, the disks are checked too.
const SAMPLE_DISKS_EVERY: u32 = 25;
/// The interval of virtual time at which the executor's trace is collected.
const SLICE: Duration = Duration::from_millis(250);
/// A run that takes more virtual time than this is reported as hanging.
const RUN_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    pub defect: Option<Defect>,
    pub is_traced: bool,
}

/// Runs a seed, which also decides the setup. In every third seed, databases move.
pub fn run_seed(seed: u64, options: Options) -> Report {
    if seed.is_multiple_of(3) && options.defect.is_none() {
        return run_scenario(seed, options.is_traced, |world| {
            let setup = Setup::random_with_moves(&world);
            world.trace(|| format!("{setup:?}"));
            moves::random_scenario(world, setup)
        });
    }
    run_scenario(seed, options.is_traced, |world| {
        let setup = Setup::random(&world, options.defect);
        world.trace(|| format!("{setup:?}"));
        random_scenario(world, setup)
    })
}

/// Runs a seed with a given setup. Clients work, and the faults of the setup occur.
pub fn run_setup(seed: u64, setup: Setup) -> Report {
    run_scenario(seed, false, |world| random_scenario(world, setup))
}

/// Runs a scenario under a seed. A scenario is a future that runs in a [`World`].
pub fn run_scenario<F>(seed: u64, is_traced: bool, scenario: impl FnOnce(Arc<World>) -> F) -> Report
where
    F: Future<Output = ()> + Send + 'static,
{
    let _capture = panics::PanicCapture::begin();
    let world = World::new(seed, is_traced);
    let executor = Executor::new(seed, is_traced);
    let (mut trace, mut finished) = (Vec::new(), world.spawn(scenario(Arc::clone(&world))));
    let outcome = std::panic::catch_unwind(AssertUnwindSafe(|| {
        while finished.try_recv().is_err() && !world.has_violations() {
            executor.run_for(SLICE);
            collect_trace(&mut trace, &world, &executor);
            if elapsed() > RUN_TIMEOUT {
                world.report_violation(format!("the run did not finish within {RUN_TIMEOUT:?}"));
            }
        }
    }));
    if let Err(payload) = outcome {
        world.report_violation(panics::describe(&*payload));
    } else if let Some(message) = panics::unreported() {
        world.report_violation(format!("a node panicked and continued: {message}"));
    }
    collect_trace(&mut trace, &world, &executor);
    let report =
        Report { seed, elapsed: elapsed(), counts: world.counts(), violations: world.violations(), trace };
    // Panics during teardown are ignored.
    drop(std::panic::catch_unwind(AssertUnwindSafe(|| world.tear_down())));
    drop(std::panic::catch_unwind(AssertUnwindSafe(|| drop(executor))));
    report
}

/// Adds the new lines of the world and of the executor to the trace.
fn collect_trace(trace: &mut Vec<u8>, world: &World, executor: &Executor) {
    for line in world.take_trace() {
        trace.extend_from_slice(line.as_bytes());
        trace.push(b'\n');
    }
    for line in executor.take_trace() {
        trace.extend_from_slice(b"rt ");
        trace.extend_from_slice(line.as_bytes());
        trace.push(b'\n');
    }
}

/// The default scenario.
async fn random_scenario(world: Arc<World>, setup: Setup) {
    let Some(workload) = begin(&world, setup).await else { return };
    let cluster = Arc::clone(&workload.cluster);
    let clients: Vec<_> = (0..cluster.setup.clients)
        .map(|client| world.spawn(Arc::clone(&workload).run_client(client)))
        .collect();
    let faults = inject_faults(Arc::clone(&cluster));
    let _ = time::timeout(cluster.setup.fault_duration, faults).await;
    // The clients continue while the majority is healed.
    if !heal_majority(&cluster, &workload).await {
        return;
    }
    workload.stop();
    for client in clients {
        drop(client.await);
    }
    heal_and_verify(&workload).await;
}

/// Begins a scenario: starts and watches a cluster, and creates accounts and a constraint. Returns None if
/// the plans cannot be read.
pub async fn begin(world: &Arc<World>, setup: Setup) -> Option<Arc<Workload>> {
    let plans = match Plans::load() {
        Ok(plans) => plans,
        Err(error) => {
            world.report_violation(format!("a plan cannot be read: {error}"));
            return None;
        }
    };
    let cluster = Cluster::new(Arc::clone(world), setup);
    let workload = Workload::new(Arc::clone(&cluster), plans, History::new(Arc::clone(world)));
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    drop(world.spawn(monitor(Arc::clone(&cluster))));
    workload.initialize().await;
    Some(workload)
}

/// Ends a scenario: heals everything. Then the cluster must accept a write, all nodes must agree, and the
/// graph must contain everything that clients observed.
pub async fn heal_and_verify(workload: &Arc<Workload>) {
    workload.stop();
    if heal_all(&workload.cluster, workload).await {
        verify_final_state(&workload.cluster, workload, &workload.history);
    }
}

/// Checks the running nodes often, and the disks periodically.
async fn monitor(cluster: Arc<Cluster>) {
    let mut tick = 0;
    loop {
        sleep(POLL_INTERVAL).await;
        cluster.sample();
        tick += 1;
        if tick % SAMPLE_DISKS_EVERY == 0 {
            cluster.sample_disks();
        }
    }
}

/// Heals the nodes of one majority and the links between them. The others are isolated, in whatever state
/// they are. Returns whether the majority works.
async fn heal_majority(cluster: &Arc<Cluster>, workload: &Arc<Workload>) -> bool {
    let mut ids = cluster.ids();
    // Any majority must be enough.
    while ids.len() > cluster.majority() {
        ids.remove(cluster.world.random_range(0, ids.len() as u64 - 1) as usize);
    }
    cluster.world.trace(|| format!("healing {ids:?}"));
    heal_nodes(cluster, &ids).await;
    converge(cluster, workload, &ids, "a healed majority").await
}

async fn heal_all(cluster: &Arc<Cluster>, workload: &Arc<Workload>) -> bool {
    let ids = cluster.ids();
    cluster.world.trace(|| format!("healing {ids:?}"));
    heal_nodes(cluster, &ids).await;
    converge(cluster, workload, &ids, "the healed cluster").await
}

/// Heals the disks of these nodes and the links between them, and starts them if necessary.
pub(crate) async fn heal_nodes(cluster: &Arc<Cluster>, ids: &[MemberId]) {
    cluster.network.heal_links(ids, &cluster.ids());
    for id in ids {
        if let Some(drive) = cluster.drive(*id) {
            drive.heal();
        }
        if let Some(process) = cluster.process(*id) {
            process.resume();
        }
        cluster.start(*id);
    }
    sleep(Duration::from_millis(1)).await;
}

/// Waits until one of these nodes leads and accepts a write, and all of them have applied the whole log.
/// Returns false if that takes too long.
async fn converge(cluster: &Arc<Cluster>, workload: &Arc<Workload>, ids: &[MemberId], label: &str) -> bool {
    let world = &cluster.world;
    let serving = async {
        let starting = async {
            loop {
                ids.iter().for_each(|id| cluster.start(*id));
                sleep(Duration::from_millis(20)).await;
            }
        };
        let (starting, writing) = (std::pin::pin!(starting), std::pin::pin!(workload.write_to_any(ids)));
        let _ = select(starting, writing).await;
    };
    if time::timeout(CONVERGENCE_TIMEOUT, serving).await.is_err() {
        world.report_violation(format!("{label}, {ids:?}, accepts no write after {CONVERGENCE_TIMEOUT:?}"));
        return false;
    }
    let (handle, all) = (Arc::clone(cluster), ids.to_vec());
    let has_converged = || {
        let running: Vec<_> = all.iter().filter_map(|id| handle.running(*id)).collect();
        let applied: Vec<_> = running.iter().map(|r| *r.member.applied().borrow()).collect();
        let last = running.iter().filter(|r| r.member.writer_ready().borrow().is_some());
        let last = last.map(|r| r.member.status().last_log_index).max();
        let is_online = running.iter().all(|r| r.replica.published().view.populations().next().is_none());
        running.len() == all.len()
            && is_online
            && last.is_some_and(|last| applied.iter().all(|at| *at == last))
    };
    if !wait_until(CONVERGENCE_TIMEOUT, has_converged).await {
        let progress: Vec<_> = cluster
            .all_running()
            .into_iter()
            .map(|(id, r)| (id, *r.member.applied().borrow(), r.member.status().last_log_index))
            .collect();
        world.report_violation(format!(
            "{label}, {ids:?}, did not converge within {CONVERGENCE_TIMEOUT:?}: (node, applied, last) {progress:?}"
        ));
        return false;
    }
    true
}

/// Compares the nodes with each other, and the graph with what the clients observed.
fn verify_final_state(cluster: &Arc<Cluster>, workload: &Arc<Workload>, history: &Arc<History>) {
    let world = &cluster.world;
    cluster.sample();
    cluster.sample_disks();
    let mut fingerprints = Vec::new();
    for (id, running) in cluster.all_running() {
        let published = running.replica.published();
        fingerprints.push((id, published.index, published.view.fingerprint()));
        if let Err(message) = published.view.verify() {
            world.report_violation(format!("the graph of node {id} is inconsistent: {message}"));
        }
    }
    if fingerprints.windows(2).any(|pair| (pair[0].1, pair[0].2) != (pair[1].1, pair[1].2)) {
        world.report_violation(format!("nodes differ at the end: {fingerprints:?}"));
    }
    let Some((_, running)) = cluster.all_running().into_iter().next() else {
        return world.report_violation("no node is up at the end");
    };
    let checked = history.check(&workload.read_all(&running), ACCOUNTS * BALANCE);
    world.count_many("register operations checked", checked as u64);
    for (message, number) in history.summary() {
        world.count_many(message, number);
    }
}
