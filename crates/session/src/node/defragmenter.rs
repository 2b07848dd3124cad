//! Decides when the graphs of a node are defragmented, and paces that work (decision 0918).

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use samyama_base::panics;
use samyama_graph::{Census, Defragmentation, Occupancy};
use samyama_replica::defragment::rearrange;

use super::NodeContext;
use crate::database::Database;

const INTERVAL: Duration = Duration::from_millis(200);
/// How often a pass checks whether the old versions that it waits for are gone.
const BLOCKED_INTERVAL: Duration = Duration::from_millis(50);
/// Writes wait for one step, which takes about a millisecond.
const STEP_BYTES: usize = 512 << 10;
/// A longer step was suspended. Its pause must not delay a shutdown.
const STEP_DURATION_MAX: Duration = Duration::from_millis(50);
/// Growth and holes below this fraction of the graphs' size are ignored.
const SIZE_DIVISOR: u64 = 10;
/// This fraction of that suffices for a deletion to cause a census, and for a pass to count as progress.
const CHANGE_DIVISOR: u64 = 8;
/// Unless memory is short, a step is followed by a pause of this many times its duration.
const PAUSE_PER_STEP: u32 = 3;
/// While the graphs only grow, a census waits this many times as long as the last one and its passes took.
const PAUSE_PER_ROUND: u32 = 10;
const ROUND_PAUSE_MIN: Duration = Duration::from_millis(500);

/// The measurements that indicate new holes. All are cheap to take.
#[derive(Clone, Copy, Default)]
struct NodeSample {
    /// The lowest usage since the last census.
    stored_bytes: u64,
    /// The largest estimated size of the graphs since then.
    graph_bytes: u64,
    allocated_bytes: u64,
    rejections: u64,
}

struct Pass {
    database: Weak<Database>,
    work: Defragmentation,
    duplicated_bytes: u64,
    /// Another pass follows if the holes are then smaller than this.
    repeat_below_bytes: u64,
}

struct Defragmenter {
    node_context: Arc<NodeContext>,
    /// `limits.defragmentation_bytes_min`
    bytes_min: u64,
    /// Gone once the node stops.
    running: Weak<()>,
    baseline: NodeSample,
    is_memory_short: bool,
    passes: Vec<Pass>,
    /// The largest [`Pass::repeat_below_bytes`] of the passes that have ended since the last census.
    repeat_below_bytes: Option<u64>,
    busy_time: Duration,
    last_step_at: Instant,
}

/// Defragments the graphs until the node stops. A `bytes_min` of 0 disables that.
pub async fn defragment_graphs(node_context: Arc<NodeContext>, bytes_min: u64) {
    if bytes_min == 0 {
        return;
    }
    let running = Arc::new(());
    let mut defragmenter = Defragmenter {
        node_context,
        bytes_min,
        running: Arc::downgrade(&running),
        baseline: NodeSample::default(),
        is_memory_short: false,
        passes: Vec::new(),
        repeat_below_bytes: None,
        busy_time: Duration::ZERO,
        last_step_at: Instant::now(),
    };
    loop {
        tokio::time::sleep(INTERVAL).await;
        let now = defragmenter.observe();
        if defragmenter.is_due(now) {
            // A thread of the pool owns sparse pages, and would allocate from them again.
            let run = || panics::spawn_thread("samyama-defrag", move || defragmenter.run()).ok()?.join().ok();
            match tokio::task::spawn_blocking(run).await {
                Ok(Some(idle)) => defragmenter = idle,
                _ => {
                    return tracing::error!(
                        "defragmentation has failed, and is disabled until the node restarts"
                    );
                }
            }
        }
    }
}

impl Defragmenter {
    fn sample(&self) -> NodeSample {
        let (memory, databases) = (self.node_context.memory.last_stats(), self.node_context.user_databases());
        NodeSample {
            stored_bytes: memory.used_bytes - memory.reserved_bytes,
            graph_bytes: self.node_context.graph_bytes(),
            allocated_bytes: databases.iter().map(|open| open.replica.allocated_bytes()).sum(),
            rejections: memory.rejected + memory.growth_rejected,
        }
    }

    fn threshold_bytes(&self) -> u64 {
        // The estimate counts each use of a shared string.
        self.bytes_min.max(self.baseline.graph_bytes.min(self.baseline.stored_bytes) / SIZE_DIVISOR)
    }

    /// Takes a sample, and updates the extremes since the last census.
    fn observe(&mut self) -> NodeSample {
        let (now, memory, before) = (self.sample(), &self.node_context.memory, &mut self.baseline);
        before.stored_bytes = before.stored_bytes.min(now.stored_bytes);
        before.graph_bytes = before.graph_bytes.max(now.graph_bytes);
        self.is_memory_short = now.rejections != before.rejections || memory.is_above_limit();
        now
    }

    /// Returns whether enough has changed for a new census.
    fn is_due(&self, now: NodeSample) -> bool {
        let before = self.baseline;
        let has_changed =
            (now.allocated_bytes, now.graph_bytes) != (before.allocated_bytes, before.graph_bytes);
        let (grown_bytes, shrunk_bytes) =
            (now.stored_bytes - before.stored_bytes, before.graph_bytes - now.graph_bytes);
        let has_shrunk = shrunk_bytes > self.threshold_bytes() / CHANGE_DIVISOR;
        let pause = if has_shrunk || self.is_memory_short && has_changed {
            self.busy_time
        } else if grown_bytes >= self.threshold_bytes() {
            PAUSE_PER_ROUND * self.busy_time
        } else {
            return false;
        };
        self.node_context.memory.is_started()
            && now.graph_bytes > 0
            && self.last_step_at.elapsed() >= pause.max(ROUND_PAUSE_MIN)
    }

    /// Works until no pass is left. A database that is blocked does not delay the others.
    fn run(mut self) -> Self {
        self.begin_round();
        while self.running.strong_count() > 0 {
            if self.step() {
                continue;
            }
            if let Some(repeat_below_bytes) = self.repeat_below_bytes.take() {
                let occupancy = self.census();
                tracing::debug!(hole_bytes = occupancy.hole_bytes(), "defragmented the graphs");
                if occupancy.hole_bytes() < repeat_below_bytes {
                    self.begin_passes(occupancy);
                }
            } else if self.passes.is_empty() {
                break;
            } else if let now = self.observe()
                && self.is_due(now)
            {
                self.begin_round();
            } else {
                std::thread::sleep(BLOCKED_INTERVAL);
            }
        }
        self
    }

    fn begin_round(&mut self) {
        (self.baseline, self.busy_time) = (self.sample(), Duration::ZERO);
        let occupancy = self.census();
        self.begin_passes(occupancy);
    }

    fn census(&mut self) -> Occupancy {
        let mut occupancy = Occupancy::default();
        for database in self.node_context.user_databases().into_iter().map(|open| Arc::downgrade(&open)) {
            let mut census = Some(Census::default());
            while let Some(rest) = census.filter(|_| self.running.strong_count() > 0) {
                let began = Instant::now();
                census = database
                    .upgrade()
                    .and_then(|open| rest.step(&open.replica.published().view, &mut occupancy, STEP_BYTES));
                self.pause_after_step(began.elapsed());
            }
        }
        occupancy
    }

    fn begin_passes(&mut self, mut occupancy: Occupancy) {
        let (hole_bytes, threshold_bytes) = (occupancy.hole_bytes(), self.threshold_bytes());
        if hole_bytes < threshold_bytes {
            return;
        }
        tracing::debug!(hole_bytes, "defragmenting the graphs");
        occupancy.choose_drained_slices(self.node_context.memory.thresholds.forwarding);
        let (occupancy, repeat_below_bytes) =
            (Arc::new(occupancy), hole_bytes - threshold_bytes / CHANGE_DIVISOR);
        for database in self.node_context.user_databases().iter().map(Arc::downgrade) {
            match self.passes.iter_mut().find(|pass| pass.database.ptr_eq(&database)) {
                // It misses the new holes.
                Some(running) => running.repeat_below_bytes = u64::MAX,
                None => {
                    let work = Defragmentation::new(Arc::clone(&occupancy));
                    self.passes.push(Pass { database, work, duplicated_bytes: 0, repeat_below_bytes });
                }
            }
        }
    }

    /// Advances the first pass that can. Returns false if all are blocked.
    fn step(&mut self) -> bool {
        let duplicated_bytes: u64 = self.passes.iter().map(|pass| pass.duplicated_bytes).sum();
        let may_duplicate = duplicated_bytes < self.node_context.memory.thresholds.duplicates;
        for at in 0..self.passes.len() {
            match self.passes[at].step(may_duplicate) {
                PassState::Blocked => continue,
                PassState::Advanced(duration) => self.pause_after_step(duration),
                PassState::Complete => {
                    self.node_context.defragmentation_passes.fetch_add(1, Ordering::Relaxed);
                    self.repeat_below_bytes =
                        self.repeat_below_bytes.max(Some(self.passes.remove(at).repeat_below_bytes));
                }
            }
            return true;
        }
        false
    }

    fn pause_after_step(&mut self, duration: Duration) {
        let duration = duration.min(STEP_DURATION_MAX);
        std::thread::sleep(if self.is_memory_short {
            duration / PAUSE_PER_STEP
        } else {
            duration * PAUSE_PER_STEP
        });
        (self.busy_time, self.last_step_at) = (self.busy_time + duration, Instant::now());
    }
}

enum PassState {
    Advanced(Duration),
    Blocked,
    Complete,
}

impl Pass {
    fn step(&mut self, may_duplicate: bool) -> PassState {
        let Some(database) = self.database.upgrade().filter(|open| !open.replica.published().is_closed)
        else {
            return PassState::Complete;
        };
        let mut state = PassState::Blocked;
        rearrange(&database.raft, &database.writer, |graph| {
            self.duplicated_bytes = graph.duplicated_bytes();
            if graph.is_being_indexed() || !may_duplicate && self.duplicated_bytes > 0 {
                return None;
            }
            let began = Instant::now();
            let next = self.work.step(graph, STEP_BYTES);
            // While an older version is in use, a transaction may still undo the last steps.
            state = match next {
                Some(_) => PassState::Advanced(began.elapsed()),
                None if self.duplicated_bytes == 0 => PassState::Complete,
                None => PassState::Blocked,
            };
            next
        });
        state
    }
}
