//! Runs openraft's storage test suite against the file (4 KiB segments), in-memory and RocksDB backends.
#![allow(clippy::unwrap_used)]

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use samyama_base::watch;
use tempfile::TempDir;

use super::apply::Machine;
use super::snapshots::SnapshotStore;
use super::store::LogStore;
use super::types::Cfg;
use crate::disk::RealDisk;
use crate::entry_trace::EntryTraces;
use crate::identity::{Identity, KnownPeers};
use crate::lease::Leases;
use crate::log::{Log, LogOptions};
use crate::membership::ClusterMembership;
use crate::runtime::{Runtime, Tokio};
use crate::{Applied, CommittedEntry, LogIndex, SnapshotSource, StagedState, StateMachine};

/// A state machine that keeps only the last index. That is enough, because the suite checks log ids and
/// memberships, never content.
struct LastIndex(u64);

impl SnapshotSource for LastIndex {
    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&self.0.to_le_bytes())
    }
}

fn decode(input: &mut dyn Read) -> io::Result<StagedState> {
    let mut bytes = [0; 8];
    input.read_exact(&mut bytes)?;
    Ok(Box::new(u64::from_le_bytes(bytes)))
}

impl StateMachine for LastIndex {
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied> {
        self.0 = entries.last().map_or(self.0, |entry| entry.index);
        entries.iter().map(|_| Applied::Done).collect()
    }
    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        Box::new(LastIndex(self.0))
    }
    fn check_snapshot(&self) -> fn(&mut dyn Read) -> io::Result<StagedState> {
        decode
    }
    fn install(&mut self, staged: StagedState, _: Option<LogIndex>) {
        self.0 = *staged.downcast::<u64>().unwrap();
    }
}

#[derive(Clone, Copy)]
enum Kind {
    Memory,
    Files,
    #[cfg(feature = "rocksdb")]
    RocksDb,
}

struct SuiteBuilder(Kind);

type Built = (TempDir, LogStore<Tokio>, Machine<Tokio>);

impl StoreBuilder<Cfg<Tokio>, LogStore<Tokio>, Machine<Tokio>, TempDir> for SuiteBuilder {
    async fn build(&self) -> Result<Built, StorageError<Cfg<Tokio>>> {
        let directory = tempfile::tempdir().unwrap();
        let log = match self.0 {
            Kind::Memory => Log::in_memory(),
            Kind::Files => {
                let disk = Arc::new(RealDisk::new(&directory.path().join("log")).unwrap());
                let options =
                    LogOptions { segment_bytes: 4096, is_elastic: false, sync: true, memory_bytes_max: 100 };
                let (log, writer, repair) = Log::open(disk, [7; 24], options).unwrap();
                assert!(repair.is_none(), "a new log needs no repair");
                writer.spawn();
                log
            }
            #[cfg(feature = "rocksdb")]
            Kind::RocksDb => {
                let path = directory.path().join("log");
                let (found, backend) = crate::log::rocks::RocksLog::open(&path, &[7; 24], true).unwrap();
                let (node, writer) = crate::log::NodeLog::with_backend(found, Box::new(backend), 100);
                writer.spawn();
                node.group(crate::GroupId::SYSTEM).unwrap()
            }
        };
        let disk = Arc::new(RealDisk::new(&directory.path().join("snapshots")).unwrap());
        let applied = Arc::new(watch::Sender::new(0));
        let identity = Identity { cluster: [7; 16], node: 1, incarnation: 1, initial_member: true };
        let cluster_membership =
            Arc::new(ClusterMembership::new(identity, Arc::new(KnownPeers::load(None).unwrap())));
        let snapshots = Some(SnapshotStore::open(disk, ([7; 16], crate::GroupId::SYSTEM)).unwrap());
        let (inner, startup) = (Box::new(LastIndex(0)), Arc::default());
        let traces = Arc::new(EntryTraces::new(Tokio::now));
        let machine = Machine::open(
            inner,
            snapshots,
            applied,
            Arc::clone(&cluster_membership),
            startup,
            Arc::clone(&traces),
        )
        .unwrap();
        let leases = Leases::new::<Tokio>(1, Duration::ZERO, &log, Arc::default());
        let (unreadable_before, corruption, runtime) = Default::default();
        let store = LogStore {
            log,
            traces,
            cluster_membership,
            leases,
            is_intact: |_| true,
            unreadable_before,
            corruption,
            runtime,
        };
        Ok((directory, store, machine))
    }
}

fn run(kind: Kind) {
    type Cases = Suite<Cfg<Tokio>, LogStore<Tokio>, Machine<Tokio>, SuiteBuilder, TempDir>;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(Cases::test_all(SuiteBuilder(kind))).unwrap();
}

#[test]
fn file_backend_passes_the_suite() {
    run(Kind::Files);
}

#[test]
fn memory_backend_passes_the_suite() {
    run(Kind::Memory);
}

#[cfg(feature = "rocksdb")]
#[test]
fn rocksdb_backend_passes_the_suite() {
    run(Kind::RocksDb);
}
