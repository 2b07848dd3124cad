//! What nodes learn about each other besides Raft: clocks, stalls, memory and rolled-back disks
//! (`docs/architecture/verification.md`). `member/health_checks.rs` sends the requests.

mod clocks;
mod corrections;
mod generations;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_base::activity::Activity;
use samyama_base::clock::SKEW_MAX;

use self::clocks::ClockState;
pub use self::corrections::ClockCorrection;
use self::corrections::Corrections;
use self::generations::Generations;
use crate::MemberId;
use crate::disk::Disk;
use crate::messages::reports::HealthReport;
use crate::network::CallError;
use crate::runtime::Runtime;

/// A reading of a peer's clock counts for this long.
const READING_TTL: Duration = Duration::from_secs(2);

/// A node that has stalled may do so again, so leadership does not return to it for this long.
const PROBATION: Duration = Duration::from_secs(30);

/// A peer is unreachable after this many failed checks, which take two seconds.
const UNREACHABLE_FAILURES: u32 = 8;

/// The health of this node and its peers. All members on the node share it.
#[derive(Default)]
pub struct NodeHealth {
    /// The data directory. None for an in-memory node.
    pub(crate) disk: Option<Arc<dyn Disk>>,
    is_stalled: AtomicBool,
    is_cut_off: AtomicBool,
    is_stopping: AtomicBool,
    is_out_of_memory: AtomicBool,
    /// The evidence that this node's disk was rolled back.
    pub(crate) rollback: OnceLock<String>,
    /// Its steps are the writes of `GENERATIONS`, which show whether the file system responds.
    pub storing: Activity,
    table: Mutex<HealthTable>,
}

#[derive(Default)]
struct HealthTable {
    generations: Generations,
    peers: BTreeMap<MemberId, PeerHealth>,
    /// The members that have not compared generations with this process yet.
    unchecked: BTreeSet<MemberId>,
    clocks: ClockState,
    clock_offset_us: i64,
}

#[derive(Clone, Copy, Default)]
struct PeerHealth {
    has_reported: bool,
    is_down: bool,
    /// The number of consecutive checks without a response.
    failures: u32,
    is_cut_off: bool,
    is_stalled: bool,
    is_stopping: bool,
    is_out_of_memory: bool,
    is_rolled_back: bool,
    probation_until: Duration,
    reading: Option<Reading>,
}

/// The epochs of a peer's clocks, and when they were read.
#[derive(Clone, Copy)]
struct Reading {
    system_us: i64,
    uptime_us: i64,
    at: Duration,
}

impl HealthTable {
    fn record_reading(&mut self, from: MemberId, reading: Reading) {
        // A peer's uptime only gains on ours if this machine was frozen, as in a live migration. Then all epochs
        // move, although no clock has stepped.
        if let Some(previous) = self.peers.entry(from).or_default().reading
            && reading.uptime_us.saturating_sub(previous.uptime_us) > signed_us(SKEW_MAX)
        {
            self.peers.values_mut().for_each(|peer| peer.reading = None);
            self.clocks.agreed_us = None;
            self.clocks.restart();
        }
        self.peers.entry(from).or_default().reading = Some(reading);
    }
}

fn signed_us(time: Duration) -> i64 {
    time.as_micros() as i64
}

impl NodeHealth {
    pub(crate) fn load(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let mut table = HealthTable { generations: generations::load(&*disk)?, ..HealthTable::default() };
        table.clocks.corrections = Corrections::load(&*disk)?;
        Ok(Self { disk: Some(disk), table: Mutex::new(table), ..Self::default() })
    }

    /// While a node is stalled, it transfers all its leaderships and receives none.
    pub fn set_stalled(&self, is_stalled: bool) {
        self.is_stalled.store(is_stalled, Ordering::Relaxed);
    }

    /// A node that is cut off from the system group also transfers its leaderships.
    pub fn set_cut_off(&self, is_cut_off: bool) {
        self.is_cut_off.store(is_cut_off, Ordering::Relaxed);
    }

    /// A node that is stopping receives no leadership.
    pub(crate) fn set_stopping(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// While a node is out of memory, its peers reject the growth of the databases that it replicates.
    pub fn set_out_of_memory(&self, is_out_of_memory: bool) {
        self.is_out_of_memory.store(is_out_of_memory, Ordering::Relaxed);
    }

    /// Returns the running peers that have reported that they are out of memory.
    pub fn peers_out_of_memory(&self) -> Vec<MemberId> {
        let table = self.table.lock();
        table
            .peers
            .iter()
            .filter(|(_, peer)| peer.is_out_of_memory && !peer.is_down)
            .map(|(id, _)| *id)
            .collect()
    }

    pub fn is_cut_off(&self) -> bool {
        self.is_cut_off.load(Ordering::Relaxed)
    }

    pub(crate) fn must_resign(&self) -> bool {
        self.is_stalled.load(Ordering::Relaxed) || self.is_cut_off()
    }

    /// Returns why this node must stop, and not start again on its directory.
    pub(crate) fn refusal(&self) -> Option<String> {
        let evidence = self.rollback.get()?;
        Some(format!(
            "the disk of this node was rolled back: {evidence}. It has lost votes or acknowledged entries, \
             and cannot rejoin under its id: replace it with a new node (samyama cluster replace)"
        ))
    }

    pub(crate) fn has_reported(&self, node: MemberId) -> bool {
        self.peer(node).has_reported
    }

    fn peer(&self, node: MemberId) -> PeerHealth {
        self.table.lock().peers.get(&node).copied().unwrap_or_default()
    }

    /// Returns whether the last health check of a peer got no response.
    pub fn is_down(&self, node: MemberId) -> bool {
        self.peer(node).is_down
    }

    /// Returns whether a peer has announced that it is stopping, and has not started again.
    pub fn is_stopping(&self, node: MemberId) -> bool {
        self.peer(node).is_stopping
    }

    pub fn is_unreachable(&self, node: MemberId) -> bool {
        self.peer(node).failures >= UNREACHABLE_FAILURES
    }

    /// Returns whether this node cannot serve, while a peer can.
    pub fn defers_to(&self, node: MemberId) -> bool {
        self.must_resign() && self.has_reported(node) && !self.is_down(node) && self.may_lead(node)
    }

    /// Returns whether a peer has reported that it cannot serve.
    pub fn is_unfit(&self, node: MemberId) -> bool {
        let peer = self.peer(node);
        peer.is_stalled || peer.is_rolled_back || peer.is_cut_off && !self.is_cut_off()
    }

    /// While `system` has no leader, all nodes are cut off, and a transfer would only abort transactions.
    pub(crate) fn may_lead(&self, node: MemberId) -> bool {
        !self.is_unfit(node) && !self.peer(node).is_cut_off && !self.is_stopping(node)
    }

    pub(crate) fn is_on_probation<T: Runtime>(&self, node: MemberId) -> bool {
        T::lease_clock() < self.peer(node).probation_until || !self.may_lead(node)
    }

    pub fn is_rolled_back(&self, node: MemberId) -> bool {
        self.peer(node).is_rolled_back
    }

    /// Returns how far the system clock is ahead of the cluster's time, or 0 if they agree.
    pub fn clock_offset_ms(&self) -> i64 {
        self.table.lock().clock_offset_us / 1_000
    }

    pub fn clock_corrections(&self) -> Vec<ClockCorrection> {
        self.table.lock().clocks.corrections.all.clone()
    }

    pub(crate) async fn corrections_changed(&self) {
        let changed = Arc::clone(&self.table.lock().clocks.corrections.changed);
        changed.notified().await;
    }

    /// Blocks.
    pub(crate) fn store_corrections(&self) -> io::Result<()> {
        self.disk.iter().try_for_each(|disk| corrections::store(&**disk, &self.clock_corrections()))
    }

    pub(crate) fn require_checks(&self, members: BTreeSet<MemberId>) {
        self.table.lock().unchecked = members;
    }

    /// Returns whether votes may be exchanged with a peer. Until its first report, it may know of a rollback.
    pub(crate) fn may_vote_with(&self, node: MemberId) -> bool {
        !self.table.lock().unchecked.contains(&node) && self.refusal().is_none()
    }

    pub(crate) fn report<T: Runtime>(&self, to: MemberId) -> HealthReport {
        let table = self.table.lock();
        let generations = table.generations.get(&to).copied().unwrap_or_default();
        HealthReport {
            generation: generations.own,
            receiver_generation: generations.seen,
            uptime_us: signed_us(T::lease_clock()),
            system_time_us: signed_us(T::system_time()),
            cluster_time_us: table
                .clocks
                .agreed_us
                .map(|epoch_us| epoch_us.saturating_add(signed_us(T::lease_clock()))),
            is_stalled: self.is_stalled.load(Ordering::Relaxed),
            is_cut_off: self.is_cut_off(),
            is_stopping: self.is_stopping.load(Ordering::Relaxed),
            is_out_of_memory: self.is_out_of_memory.load(Ordering::Relaxed),
            is_rolled_back: self.rollback.get().is_some(),
        }
    }

    /// Records a member's report. For a response, `requested_at` is the lease clock at its request.
    pub(crate) fn record<T: Runtime>(
        &self,
        from: MemberId,
        report: &HealthReport,
        requested_at: Option<Duration>,
    ) {
        let (mut table, now) = (self.table.lock(), T::lease_clock());
        let (own, seen) = (table.generations.entry(from).or_default().own, report.receiver_generation);
        if own < seen {
            self.rollback
                .get_or_init(|| format!("node {from} has seen its generation {seen}, but it has {own}"));
        }
        table.unchecked.remove(&from);
        let highest = &mut table.generations.entry(from).or_default().seen;
        *highest = report.generation.max(*highest);
        if let Some(requested_at) = requested_at.filter(|at| now.saturating_sub(*at) <= SKEW_MAX) {
            let [system_us, uptime_us] = [report.system_time_us, report.uptime_us]
                .map(|us| us.saturating_sub(signed_us((requested_at + now) / 2)));
            table.record_reading(from, Reading { system_us, uptime_us, at: now });
            // A restarted node may reach only one peer, whose clock alone cannot outvote its own.
            let reported_us = report.cluster_time_us.map(|time_us| time_us.saturating_sub(signed_us(now)));
            table.clocks.agreed_us = table.clocks.agreed_us.or(reported_us);
        }
        let peer = table.peers.entry(from).or_default();
        if report.is_rolled_back && !peer.is_rolled_back {
            tracing::error!(
                "the disk of node {from} was rolled back: replace the node (samyama cluster replace)"
            );
        }
        (peer.is_down, peer.is_stalled, peer.is_rolled_back) =
            (false, report.is_stalled, report.is_rolled_back);
        (peer.has_reported, peer.failures, peer.is_cut_off) = (true, 0, report.is_cut_off);
        (peer.is_out_of_memory, peer.is_stopping) = (report.is_out_of_memory, report.is_stopping);
        if report.is_stalled {
            peer.probation_until = now + PROBATION;
        }
    }

    pub(crate) fn record_failure(&self, node: MemberId, error: &CallError) {
        let mut table = self.table.lock();
        let peer = table.peers.entry(node).or_default();
        // The first broken connection may be one to the peer's previous process.
        peer.is_down = peer.failures > 0 || !matches!(error, CallError::Broken(_));
        peer.failures = peer.failures.saturating_add(1);
    }

    pub(crate) fn compare_clocks<T: Runtime>(&self, others: &BTreeSet<MemberId>) {
        let (mut table, now) = (self.table.lock(), T::lease_clock());
        let local_us = signed_us(T::system_time()) - signed_us(now);
        let readings = others.iter().filter_map(|node| table.peers.get(node)?.reading);
        let fresh = readings
            .filter(|reading| now.saturating_sub(reading.at) <= READING_TTL)
            .map(|reading| reading.system_us);
        let epochs_us: Vec<_> = [local_us].into_iter().chain(fresh).collect();
        let epochs = table.clocks.compare(&epochs_us, others.len() + 1, now);
        T::set_epochs(epochs);
        let offset_us = [epochs.trusted_us, epochs.rival_us]
            .into_iter()
            .flatten()
            .find(|epoch_us| !clocks::agree(local_us, *epoch_us))
            .map_or(0, |epoch_us| local_us.saturating_sub(epoch_us));
        match (std::mem::replace(&mut table.clock_offset_us, offset_us) != 0, offset_us != 0) {
            (false, true) => tracing::warn!(
                offset_ms = offset_us / 1_000,
                "the system clock has jumped, or disagrees with other members"
            ),
            (true, false) => tracing::info!("the system clock is trusted again"),
            _ => {}
        }
    }

    pub(crate) fn generations(&self) -> Generations {
        self.table.lock().generations.clone()
    }

    /// Stores the generations, with those for the peers `advanced` incremented, and returns them. Blocks.
    pub(crate) fn store_generations(&self, advanced: &BTreeSet<MemberId>) -> io::Result<Generations> {
        let advance =
            |all: &mut Generations| advanced.iter().for_each(|node| all.entry(*node).or_default().own += 1);
        let mut all = self.generations();
        advance(&mut all);
        self.storing.step(|| self.disk.iter().try_for_each(|disk| generations::store(&**disk, &all)))?;
        advance(&mut self.table.lock().generations);
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frozen_machine_is_no_clock_step() {
        for (is_frozen, corrections) in [(true, 0), (false, 1)] {
            let mut table = HealthTable::default();
            for system_us in [0, 3_000_000] {
                let (uptime_us, at) = (if is_frozen { system_us } else { 0 }, Duration::ZERO);
                table.record_reading(2, Reading { system_us, uptime_us, at });
                table.clocks.compare(&[system_us; 2], 3, at);
            }
            assert_eq!(table.clocks.corrections.all.len(), corrections);
        }
    }
}
