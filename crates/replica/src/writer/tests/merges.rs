//! Ordering of large commits. The test acts as the pool to control what happens during a rebase.

use samyama_graph::{EntityKind, IndexDefinition, IndexKind};

use super::super::core::Core;
use super::super::epoch::{PendingActions, PoolRun};
use super::super::job::Job;
use super::*;
use crate::engine::RunOn;
use crate::entry::WriterEpoch;
use crate::host::Tokio;
use crate::limits::LIGHT_EFFECTS_MAX;

fn create_index(draft: &mut Draft, kind: IndexKind) -> Result<WriteResult, Failed> {
    let (id, entity) = (draft.next_index_id(), EntityKind::Node(LABEL));
    let name = id.0.to_string().into();
    let index = IndexDefinition { id, name, kind, entity, keys: vec![KEY], owner: None };
    apply_effects(draft, ReadSet::default(), vec![Effect::CreateIndex(index)])
}

async fn open_core() -> Core {
    let replica = Fixture::new(0).await.replica;
    let mut core = Core::new(Arc::clone(&replica), Arc::default());
    let epoch = WriterEpoch { leader: Leadership { term: 2, node: 1 }, opened_at: 0 };
    core.open(epoch, &replica.published(), writer_limits(usize::MAX));
    core
}

/// Creates a node, and claims that this has a weight.
fn write(id: NodeId, weight: usize) -> Arc<Statement> {
    statement(move |draft| {
        let result = apply_effects(draft, ReadSet::default(), vec![create(id, 0)])?;
        Ok(WriteResult { weight, ..result })
    })
}

fn nodes(core: &Core) -> Option<u64> {
    core.open.as_ref().map(|open| open.head.draft().node_count())
}

/// Starts a write on the current head. The returned closure runs it and submits it for commit.
fn start(
    core: &mut Core,
    statement: Arc<Statement>,
) -> impl FnOnce(&mut Core) -> oneshot::Receiver<Reply> + use<> {
    let ((mut job, reply), mut actions) = (Job::new(JobKind::Write { statement }), PendingActions::default());
    job.attempts.is_long = true;
    core.push(job);
    core.run_next(&mut actions);
    let PoolRun { job, statement, mut transaction, context } = actions.pool.remove(0);
    move |core: &mut Core| {
        let result = transaction.run(&Tokio, &statement, RunOn::Pool, &context);
        core.finish(job, transaction, result.map_err(|failed| failed.error));
        reply
    }
}

fn finish_rebase(core: &mut Core) {
    let mut job = core.preparing.remove(0);
    job.prepare(usize::MAX);
    core.resume(job);
    while core.run_next(&mut PendingActions::default()) {}
}

#[tokio::test]
async fn schema_changes_overtake_only_the_first_rebase_of_a_large_commit() {
    const NODES: u64 = 2 * LIGHT_EFFECTS_MAX as u64;
    let core = &mut open_core().await;
    let nodes_and_indexes = |core: &Core| {
        let head = core.open.as_ref().expect("open transaction").head.draft();
        (head.node_count(), head.indexes().count())
    };
    let migrate =
        |core: &mut Core| start(core, statement(|draft| create_index(draft, IndexKind::Range)))(core);
    let load = statement(|draft| {
        apply_effects(draft, ReadSet::default(), (0..NODES).map(|id| create(NodeId(id), 0)).collect())
    });

    let commit_load = start(core, load);
    let _replies = [migrate(core), commit_load(core), migrate(core)];
    assert_eq!(nodes_and_indexes(core), (0, 2));
    finish_rebase(core);

    drop(migrate(core));
    let _reply = migrate(core);
    core.tick(Instant::now());
    assert_eq!(core.open.as_ref().map(|open| open.merges.waiting.len()), Some(1), "one client disconnected");
    assert_eq!(nodes_and_indexes(core), (0, 2));
    while !core.preparing.is_empty() {
        finish_rebase(core);
    }
    assert_eq!(nodes_and_indexes(core), (NODES, 3));
}

#[tokio::test]
async fn the_writer_does_not_reapply_a_single_heavy_effect() {
    let core = &mut open_core().await;
    let commit_long = start(core, write(NodeId(0), 3 * LIGHT_EFFECTS_MAX));
    // This is too large for the writer to apply it to the other draft.
    let _replies = [start(core, write(NodeId(1), 2 * LIGHT_EFFECTS_MAX))(core), commit_long(core)];
    assert_eq!((nodes(core), core.preparing.len()), (Some(1), 1));
    finish_rebase(core);
    assert_eq!(nodes(core), Some(2));
}

#[tokio::test]
async fn the_writer_does_not_reapply_an_effect_that_a_new_index_has_made_heavy() {
    let core = &mut open_core().await;
    let long = statement(|draft| {
        let properties = vec![(KEY, "a ".repeat(24 * LIGHT_EFFECTS_MAX).into())];
        let effect = Effect::CreateNode { id: NodeId(0), labels: vec![LABEL], properties };
        apply_effects(draft, ReadSet::default(), vec![effect])
    });
    let index = statement(|draft| {
        create_index(draft, IndexKind::Fulltext { others: Vec::new(), analyzer: "standard".into() })
    });

    let commit_long = start(core, long);
    let _replies = [start(core, index)(core), commit_long(core)];
    let _overtaking = start(core, write(NodeId(1), 4 * LIGHT_EFFECTS_MAX))(core);
    finish_rebase(core);
    assert_eq!((nodes(core), core.preparing.len()), (Some(1), 1));
    finish_rebase(core);
    assert_eq!(nodes(core), Some(2));
}
