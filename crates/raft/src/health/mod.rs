//! What nodes learn about each other besides Raft: clocks, stalls and rolled-back disks
//! (`docs/architecture/verification.md`). `member/health_checks.rs` sends the requests.

mod clocks;
mod generations;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_base::clock::SKEW_MAX;

use self::generations::Generations;
use crate::MemberId;
use crate::disk::Disk;
use crate::messages::reports::HealthReport;
use crate::runtime::Runtime;

/// A reading of a peer's clock counts for this long.
const READING_TTL: Duration = Duration::from_secs(2);

/// The health of this node and its peers. All members on the node share it.
#[derive(Default)]
pub struct NodeHealth {
    /// The data directory. None for an in-memory node.
    pub(crate) disk: Option<Arc<dyn Disk>>,
    is_stalled: AtomicBool,
    /// The evidence that this node's disk was rolled back.
    pub(crate) rollback: OnceLock<String>,
    table: Mutex<HealthTable>,
}

#[derive(Default)]
struct HealthTable {
    generations: Generations,
    peers: BTreeMap<MemberId, PeerHealth>,
    /// The members that have not compared generations with this process yet.
    unchecked: BTreeSet<MemberId>,
    cluster_epoch_us: Option<i64>,
    clock_offset_us: i64,
}

#[derive(Clone, Copy, Default)]
struct PeerHealth {
    is_down: bool,
    is_stalled: bool,
    is_rolled_back: bool,
    /// The epoch of its system clock, and when that was read.
    reading: Option<(i64, Duration)>,
}

fn signed_us(time: Duration) -> i64 {
    time.as_micros() as i64
}

impl NodeHealth {
    pub(crate) fn load(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let table = HealthTable { generations: generations::load(&*disk)?, ..HealthTable::default() };
        Ok(Self { disk: Some(disk), table: Mutex::new(table), ..Self::default() })
    }

    /// While a node is stalled, it transfers all its leaderships and receives none.
    pub fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.store(is_stalled, Ordering::Relaxed);
    }

    pub(crate) fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Relaxed)
    }

    fn peer(&self, node: MemberId) -> PeerHealth {
        self.table.lock().peers.get(&node).copied().unwrap_or_default()
    }

    /// Returns whether the last health check of a peer got no response.
    pub fn is_down(&self, node: MemberId) -> bool {
        self.peer(node).is_down
    }

    /// Returns whether a peer has reported that it cannot serve.
    pub fn is_unfit(&self, node: MemberId) -> bool {
        self.peer(node).is_stalled || self.is_rolled_back(node)
    }

    pub fn is_rolled_back(&self, node: MemberId) -> bool {
        self.peer(node).is_rolled_back
    }

    /// Returns how far the system clock is ahead of the cluster's time, or 0 if they agree.
    pub fn clock_offset_ms(&self) -> i64 {
        self.table.lock().clock_offset_us / 1_000
    }

    pub(crate) fn require_checks(&self, members: BTreeSet<MemberId>) {
        self.table.lock().unchecked = members;
    }

    /// Returns whether votes may be exchanged with a peer. Until its first report, it may know of a rollback.
    pub(crate) fn may_vote_with(&self, node: MemberId) -> bool {
        !self.table.lock().unchecked.contains(&node) && self.rollback.get().is_none()
    }

    pub(crate) fn report<T: Runtime>(&self, me: MemberId, to: MemberId) -> HealthReport {
        let table = self.table.lock();
        let generation = |node| table.generations.get(&node).copied().unwrap_or(0);
        HealthReport {
            generation: generation(me),
            receiver_generation: generation(to),
            system_time_us: signed_us(T::system_time()),
            cluster_time_us: table
                .cluster_epoch_us
                .map(|epoch_us| epoch_us.saturating_add(signed_us(T::lease_clock()))),
            is_stalled: self.is_stalled(),
            is_rolled_back: self.rollback.get().is_some(),
        }
    }

    /// Records a member's report. For a response, `requested_at` is the lease clock at its request.
    pub(crate) fn record<T: Runtime>(
        &self,
        me: MemberId,
        from: MemberId,
        report: &HealthReport,
        requested_at: Option<Duration>,
    ) {
        let (mut table, now) = (self.table.lock(), T::lease_clock());
        let (own, seen) = (table.generations.get(&me).copied().unwrap_or(0), report.receiver_generation);
        if own < seen {
            self.rollback
                .get_or_init(|| format!("node {from} has seen its generation {seen}, but it has {own}"));
        }
        table.unchecked.remove(&from);
        let highest = table.generations.entry(from).or_default();
        *highest = report.generation.max(*highest);
        // A restarted node may reach only one peer, whose clock alone cannot outvote its own.
        if let (None, Some(time_us)) = (table.cluster_epoch_us, report.cluster_time_us) {
            table.cluster_epoch_us = Some(time_us.saturating_sub(signed_us(now)));
            T::set_cluster_epoch(table.cluster_epoch_us);
        }
        let peer = table.peers.entry(from).or_default();
        if report.is_rolled_back && !peer.is_rolled_back {
            tracing::error!(
                "the disk of node {from} was rolled back: replace the node (samyama cluster replace)"
            );
        }
        (peer.is_down, peer.is_stalled, peer.is_rolled_back) =
            (false, report.is_stalled, report.is_rolled_back);
        if let Some(requested_at) = requested_at.filter(|at| now.saturating_sub(*at) <= SKEW_MAX) {
            peer.reading =
                Some((report.system_time_us.saturating_sub(signed_us((requested_at + now) / 2)), now));
        }
    }

    pub(crate) fn record_down(&self, node: MemberId) {
        self.table.lock().peers.entry(node).or_default().is_down = true;
    }

    /// Adopts the majority's time. Without a majority, the last agreed time runs on with the monotonic clock.
    pub(crate) fn compare_clocks<T: Runtime>(&self, others: &BTreeSet<MemberId>) {
        let (mut table, now) = (self.table.lock(), T::lease_clock());
        let local_us = signed_us(T::system_time()) - signed_us(now);
        let readings = others.iter().filter_map(|node| table.peers.get(node)?.reading);
        let fresh =
            readings.filter(|(_, at)| now.saturating_sub(*at) <= READING_TTL).map(|(epoch_us, _)| epoch_us);
        let epochs_us: Vec<_> = [local_us].into_iter().chain(fresh).collect();
        let agreed_us = clocks::majority_epoch(&epochs_us, others.len() + 1)
            .or(table.cluster_epoch_us)
            .filter(|_| !others.is_empty());
        if std::mem::replace(&mut table.cluster_epoch_us, agreed_us) != agreed_us {
            T::set_cluster_epoch(agreed_us);
        }
        let offset_us = agreed_us
            .filter(|agreed_us| !clocks::agree(local_us, *agreed_us))
            .map_or(0, |agreed_us| local_us.saturating_sub(agreed_us));
        match (std::mem::replace(&mut table.clock_offset_us, offset_us) != 0, offset_us != 0) {
            (false, true) => tracing::warn!(
                offset_ms = offset_us / 1_000,
                "the system clock is wrong; using the cluster's time"
            ),
            (true, false) => tracing::info!("the system clock agrees with the cluster again"),
            _ => {}
        }
    }

    pub(crate) fn generations(&self) -> Generations {
        self.table.lock().generations.clone()
    }

    /// Stores the generations, with this node's own increased by `increment`, and returns them. Blocks.
    pub(crate) fn store_generations(&self, me: MemberId, increment: u64) -> io::Result<Generations> {
        let mut all = self.generations();
        *all.entry(me).or_default() += increment;
        self.disk.iter().try_for_each(|disk| generations::store(&**disk, &all))?;
        self.table.lock().generations.insert(me, all[&me]);
        Ok(all)
    }
}
