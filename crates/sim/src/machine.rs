//! Wraps the real state machine, and reports applied entries and the resulting state to the oracle.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use samyama_raft::disk::Disk;
use samyama_raft::{
    Applied, CommittedEntry, HistoryFiles, LogIndex, SnapshotSource, StagedState, StateMachine,
};
use samyama_replica::state::ReplicaState;
use samyama_replica::state_machine::Machine;

use crate::invariants::{Event, OracleEntry};
use crate::oracle::Oracle;
use crate::platform::process::SimProcess;

/// The states of the nodes are compared at log indexes that are multiples of this.
const COMPARE_INTERVAL: LogIndex = 16;

pub struct ObservedMachine {
    inner: Machine,
    replica: Arc<ReplicaState>,
    process: Arc<SimProcess>,
    oracle: Arc<Oracle>,
    /// If set, one in this many entries is lost before it is applied. This is an injected bug that the checks
    /// must find.
    loss_one_in: Option<u64>,
    /// Nothing is published while this is true.
    is_recovering: bool,
}

impl ObservedMachine {
    pub fn new(
        inner: Machine,
        replica: Arc<ReplicaState>,
        process: Arc<SimProcess>,
        oracle: Arc<Oracle>,
        loss_one_in: Option<u64>,
    ) -> Self {
        oracle.observe(&Event::Installed { node: process.node, last: None });
        ObservedMachine { inner, replica, process, oracle, loss_one_in, is_recovering: false }
    }

    fn report_state(&self, is_installed: bool) {
        if self.is_recovering {
            return;
        }
        let published = self.replica.published();
        let (fingerprint, number) = (published.view.fingerprint(), published.view.transaction_number());
        let (node, index) = (self.process.node, published.index);
        let mut table = Vec::new();
        if let Err(error) = self.replica.keys.lock().write(&mut table) {
            self.process
                .world
                .report_violation(format!("the keys of node {node} cannot be written: {error}"));
        }
        let keys = crc32c::crc32c(&table);
        self.process.world.trace(|| {
            format!("apply {node}: {number} transactions at {index}, {fingerprint:032x} {keys:08x}")
        });
        self.oracle.observe(&Event::State { node, index, fingerprint, number, keys });
        let (view, history) = (&published.view, &*self.replica.history);
        self.oracle.observe(&Event::History { node, view, history, is_installed });
    }

    fn drop_random_entries(&self, batch: &mut [CommittedEntry]) {
        let Some(one_in) = self.loss_one_in else { return };
        for entry in batch.iter_mut().filter(|entry| !entry.payload.is_empty()) {
            if self.process.world.random_range(1, one_in) == 1 {
                entry.payload = Bytes::new();
                self.process.world.count("entries lost before apply");
            }
        }
    }

    fn apply_batch(&mut self, mut batch: Vec<CommittedEntry>) -> Vec<Applied> {
        let seen: Vec<OracleEntry> = batch.iter().map(oracle_entry).collect();
        self.drop_random_entries(&mut batch);
        let outcomes = self.inner.apply(batch);
        for (entry, outcome) in seen.into_iter().zip(&outcomes) {
            self.process.world.trace(|| {
                let OracleEntry { index, leader, crc } = entry;
                format!(
                    "apply {}: {index} of {}/{} {crc:08x} {outcome:?}",
                    self.process.node, leader.term, leader.node
                )
            });
            self.oracle.observe(&Event::Applied { node: self.process.node, entry, outcome: outcome.clone() });
        }
        self.report_state(false);
        outcomes
    }
}

fn oracle_entry(entry: &CommittedEntry) -> OracleEntry {
    OracleEntry { index: entry.index, leader: entry.leader, crc: crc32c::crc32c(&entry.payload) }
}

impl StateMachine for ObservedMachine {
    fn apply(&mut self, mut entries: Vec<CommittedEntry>) -> Vec<Applied> {
        let mut outcomes = Vec::with_capacity(entries.len());
        while !entries.is_empty() {
            let split = entries.iter().position(|entry| entry.index % COMPARE_INTERVAL == 0);
            let rest = split.map_or_else(Vec::new, |at| entries.split_off(at + 1));
            outcomes.extend(self.apply_batch(entries));
            entries = rest;
        }
        self.process.world.count_many("entries applied", outcomes.len() as u64);
        outcomes
    }

    fn begin_recovery(&mut self) {
        self.inner.begin_recovery();
        self.is_recovering = true;
    }

    fn finish_recovery(&mut self) -> std::io::Result<()> {
        self.inner.finish_recovery()?;
        self.is_recovering = false;
        self.report_state(true);
        Ok(())
    }

    /// Some small batches go to another thread too, because the simulation has few large ones.
    fn is_quick(&self, entries: &[CommittedEntry]) -> bool {
        self.inner.is_quick(entries) && entries.iter().all(|entry| entry.index % COMPARE_INTERVAL != 5)
    }

    fn open_history(&mut self, disk: Arc<dyn Disk>) -> io::Result<Option<Arc<dyn HistoryFiles>>> {
        self.inner.open_history(disk)
    }

    fn check_snapshot(&self) -> samyama_raft::Decode {
        self.inner.check_snapshot()
    }

    fn is_missing_from(&self, checked: &samyama_raft::StagedState) -> bool {
        self.inner.is_missing_from(checked)
    }

    fn release(&mut self) {
        self.inner.release();
    }

    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        self.process.world.count("snapshots started");
        self.inner.snapshot_source()
    }

    fn take_replay_cost(&mut self) -> u64 {
        self.inner.take_replay_cost()
    }

    fn decode_snapshot(&self) -> samyama_raft::LoadSnapshot {
        self.inner.decode_snapshot()
    }

    fn install(&mut self, staged: StagedState, last: Option<LogIndex>) {
        self.inner.install(staged, last);
        self.process.world.count("snapshots installed");
        self.process.world.trace(|| format!("apply {}: a snapshot up to {last:?}", self.process.node));
        self.oracle.observe(&Event::Installed { node: self.process.node, last });
        self.report_state(true);
    }
}
