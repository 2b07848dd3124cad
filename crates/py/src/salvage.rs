//! The encoders for `samyama._ops.salvage`. The argument types mirror `samyama._ops.inspect`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader};
use std::path::PathBuf;

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use samyama_graph::{Effect, Graph, Map, NodeId, Value};
use samyama_raft::log::{EntryKind, LogEntry, LogId};
use samyama_raft::salvage::{self, SalvagedLog, SalvagedNode};
use samyama_raft::{ClusterId, GroupId, Leadership, MemberId, NodeAddress};
use samyama_replica::salvage::encode_transaction;
use samyama_replica::state::ReplicaState;
use samyama_replica::state_machine::Machine;

use crate::convert::map_to_rust;
use crate::panics::detached;

#[derive(FromPyObject)]
pub struct PyLeader {
    term: u64,
    node: MemberId,
}

#[derive(FromPyObject)]
pub struct PyLogId {
    leader: PyLeader,
    index: u64,
}

#[derive(FromPyObject)]
pub struct PyEntry {
    id: PyLogId,
    kind: usize,
    payload: Vec<u8>,
}

impl From<PyLeader> for Leadership {
    fn from(PyLeader { term, node }: PyLeader) -> Self {
        Self { term, node }
    }
}

impl From<PyLogId> for LogId {
    fn from(PyLogId { leader, index }: PyLogId) -> Self {
        Self { leader: leader.into(), index }
    }
}

fn log_entries(entries: Vec<PyEntry>) -> PyResult<Vec<LogEntry>> {
    let convert = |PyEntry { id, kind, payload }| {
        let kind = [EntryKind::Blank, EntryKind::Normal, EntryKind::Membership].get(kind);
        let kind = *kind.ok_or_else(|| PyValueError::new_err("unknown entry kind"))?;
        Ok(LogEntry { id: id.into(), kind, payload: payload.into() })
    };
    entries.into_iter().map(convert).collect()
}

/// Writes a data directory except for its snapshots. `logs` has the vote, the last purged entry and the entries of each group.
#[pyfunction]
pub fn write_data_directory(
    py: Python<'_>,
    directory: PathBuf,
    cluster: ClusterId,
    node: MemberId,
    incarnation: u64,
    last_group: u32,
    logs: BTreeMap<u32, (PyLeader, Option<PyLogId>, Vec<PyEntry>)>,
) -> PyResult<()> {
    let mut salvaged = SalvagedNode { cluster, node, incarnation, last_group, logs: BTreeMap::new() };
    for (group, (vote, purged, entries)) in logs {
        let log = SalvagedLog {
            vote: vote.into(),
            purged: purged.map(LogId::from),
            entries: log_entries(entries)?,
        };
        salvaged.logs.insert(GroupId(group), log);
    }
    Ok(detached(py, || salvaged.write(&directory))??)
}

#[pyfunction]
pub fn copy_snapshot(py: Python<'_>, source: PathBuf, target: PathBuf, cluster: ClusterId) -> PyResult<()> {
    Ok(detached(py, || salvage::copy_snapshot(&source, &target, cluster))??)
}

#[pyfunction]
pub fn encode_sole_voter(node: MemberId, peer: String, bolt: String, http: String) -> PyResult<Vec<u8>> {
    Ok(salvage::sole_voter(node, NodeAddress { peer, bolt, http })?.into())
}

/// Returns the payload of the next entry of `system`, which adds databases and sets the last group id.
#[pyfunction]
pub fn encode_catalog_repair(
    py: Python<'_>,
    snapshot: Option<PathBuf>,
    entries: Vec<PyEntry>,
    id: PyLogId,
    databases: Vec<Bound<'_, PyDict>>,
    last_group: u32,
) -> PyResult<Vec<u8>> {
    let entries = log_entries(entries)?;
    let databases = databases.iter().map(map_to_rust).collect::<PyResult<Vec<_>>>()?;
    let encode = || {
        let mut snapshot = snapshot.map(File::open).transpose()?.map(BufReader::new);
        let mut machine = Machine::new(ReplicaState::new(), false);
        samyama_raft::replicas::replay_entries(
            snapshot.as_mut().map(|file| file as _),
            &entries,
            &mut machine,
        )?;
        let effects = repair_effects(machine.view(), &databases, last_group)
            .ok_or_else(|| io::Error::other("the system database is not initialized"))?;
        encode_transaction(machine.view(), id.into(), &effects)
    };
    Ok(detached(py, encode)??.into())
}

/// The first transaction of `system` creates all the tokens that this needs.
fn repair_effects(system: &Graph, databases: &[Map], last_group: u32) -> Option<Vec<Effect>> {
    let mut cluster = Vec::new();
    system.nodes_with_label_from(system.label("Cluster")?, NodeId(0), 1, &mut cluster);
    let (key, value) = (system.property_key("lastGroup")?, Value::Integer(last_group.into()));
    let mut effects = vec![Effect::SetNodeProperty { id: *cluster.first()?, key, value }];
    for (id, database) in (system.next_node_id().0..).zip(databases) {
        let mut properties = Vec::new();
        for (name, value) in database.iter().filter(|(_, value)| !value.is_null()) {
            properties.push((system.property_key(name)?, value.clone()));
        }
        properties.sort_by_key(|(key, _)| *key);
        effects.push(Effect::CreateNode {
            id: NodeId(id),
            labels: vec![system.label("Database")?],
            properties,
        });
    }
    Some(effects)
}
