//! Detects a node that sends heartbeats but cannot serve, apply or write its log. Such a node transfers its
//! leaderships, leaves the routing tables, and fails its liveness probe.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use samyama_base::ticks::Ticker;
use samyama_raft::RaftProcess;
use samyama_session::node::NodeContext;
use samyama_session::node::lifecycle::Stall;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// Time is counted in rounds, so a pause of the whole process is not a stall.
const ROUNDS_PER_TIMEOUT: u32 = 8;
/// The limit for steps that grow with a transaction or a query. A new leader would take just as long.
const LONG_STEP_ROUNDS: u32 = 15 * ROUNDS_PER_TIMEOUT;

/// An empty task, which shows whether a runtime runs tasks.
struct RuntimeProbe {
    runtime: Handle,
    task: JoinHandle<()>,
}

impl RuntimeProbe {
    fn new(runtime: Handle) -> Self {
        Self { task: runtime.spawn(async {}), runtime }
    }

    fn pending(&mut self) -> Option<u64> {
        if !self.task.is_finished() {
            return Some(0);
        }
        self.task = self.runtime.spawn(async {});
        None
    }
}

struct Watchdog {
    probes: Vec<(Stall, RuntimeProbe)>,
    /// The step that each busy part was in at the last round, and the rounds that it has left.
    steps: BTreeMap<Stall, (u64, u32)>,
}

/// Runs until the result is dropped.
pub fn start(
    node_context: Arc<NodeContext>,
    serving: Handle,
    raft: Option<&RaftProcess>,
    timeout: Duration,
) -> io::Result<Ticker> {
    let mut probes = vec![(Stall::Serving, RuntimeProbe::new(serving))];
    probes.extend(raft.map(|raft| (Stall::Consensus, RuntimeProbe::new(raft.runtime().clone()))));
    let mut watchdog = Watchdog { probes, steps: BTreeMap::new() };
    let mut rounds_without_lease = 0_u32;
    Ticker::every("samyama-stall", timeout / ROUNDS_PER_TIMEOUT, move || {
        let stall = watchdog.round(&node_context).map(Arc::new);
        let has_lease = node_context.security.lease.is_catalog_current();
        rounds_without_lease = if has_lease { 0 } else { rounds_without_lease.saturating_add(1) };
        if let Some(health) = node_context.health() {
            health.set_stalled(stall.is_some());
            health.set_cut_off(rounds_without_lease >= ROUNDS_PER_TIMEOUT);
        }
        match (node_context.lifecycle.stall.swap(stall.clone()) == stall, stall) {
            (true, _) => {}
            (false, Some(stall)) => tracing::error!("this node is stalled, and gives up leadership: {stall}"),
            (false, None) => tracing::warn!("this node is no longer stalled"),
        }
    })
}

impl Watchdog {
    fn round(&mut self, node_context: &NodeContext) -> Option<Stall> {
        let before = std::mem::take(&mut self.steps);
        let mut observe = |part: Stall, step: Option<u64>, rounds: u32| {
            let Some(step) = step else { return };
            let same = before.get(&part).filter(|(earlier, _)| *earlier == step);
            self.steps
                .insert(part, (step, same.map_or(rounds, |(_, left)| rounds.min(*left)).saturating_sub(1)));
        };
        for (part, probe) in &mut self.probes {
            observe(part.clone(), probe.pending(), ROUNDS_PER_TIMEOUT);
        }
        observe(
            Stall::FileSystem,
            node_context.health().and_then(|health| health.storing.current()),
            LONG_STEP_ROUNDS,
        );
        observe(Stall::Planner, node_context.planner.progress(), LONG_STEP_ROUNDS);
        if let Some(log) = node_context.system().raft.member().map(|member| member.log()) {
            // The followers commit without it, and an election on slow shared storage would only do harm.
            observe(Stall::Disk, log.write_progress(), LONG_STEP_ROUNDS);
        }
        for database in node_context.databases() {
            let name = || Arc::clone(&database.name);
            observe(Stall::Writer(name()), database.writer.metrics.activity.current(), LONG_STEP_ROUNDS);
            if let step @ Some(_) = database.replica.history.throttling.current() {
                // No write completes meanwhile, but one flush can have hundreds of megabytes.
                observe(Stall::History(name()), step, 2 * ROUNDS_PER_TIMEOUT);
                continue;
            }
            // The leader only publishes the view that its writer has built.
            let rounds =
                if database.has_applied_all_as_leader() { ROUNDS_PER_TIMEOUT } else { LONG_STEP_ROUNDS };
            let batch = database.raft.member().and_then(|member| member.applying().current());
            observe(Stall::Apply(name()), batch, rounds);
        }
        self.steps.iter().find(|(_, (_, left))| *left == 0).map(|(part, _)| part.clone())
    }
}
