//! Writer tests with a real graph and state machine on a scripted log.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use samyama_base::panics::PanicId;
use samyama_base::watch;
use samyama_exec::{
    CancelFlag, CompletedWaits, Entity, ErrorKind, ExecError, Lookup, Parameters, Read, ReadSet,
};
use samyama_graph::{Draft, Effect, Graph, KeyId, LabelId, NodeId, TokenKind, Value};
use samyama_raft::{Applied, CommittedEntry, Leadership, LogIndex, ProposeError, StateMachine};
use tokio::sync::oneshot;

use super::in_flight::Outcome;
use super::*;
use crate::engine::{Failed, Program, Script, Statement, WriteResult};
use crate::keys::TransactionKeys;
use crate::state::ReplicaState;
use crate::state_machine::Machine;

mod keys;
mod large;
mod loans;
mod merges;
mod outcomes;
mod overdue;
mod panics;
mod statements;

/// The scripted outcome of the next proposal.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ProposalScript {
    Accept,
    /// Appended, and committed when the test releases it.
    Hold,
    /// Rejected for lack of a quorum.
    Reject,
    /// Rejected, but not reported until the test releases it.
    RejectLate,
    RejectNotLeader,
    /// Rejected because the disk is full.
    RejectNoSpace,
    /// Discarded because applying it panicked.
    RejectPanicked,
    /// The caller panics, and the log does not have the entry.
    Panic,
    /// The caller panics, and the entry is committed.
    AcceptAndPanic,
    /// It is appended, and leadership is lost before the outcome is known.
    Lose,
    /// It is appended, and the node fails before the outcome is known.
    Fail,
    /// Committed under a different leader from the one that computed it.
    Fence,
}

struct LogState {
    machine: Machine,
    index: LogIndex,
    leader: Leadership,
    behaviors: VecDeque<ProposalScript>,
    default: ProposalScript,
    held: VecDeque<(Bytes, oneshot::Sender<Outcome>)>,
    rejected_late: Vec<oneshot::Sender<Outcome>>,
    lost: Vec<Bytes>,
    /// Everything that was committed, to be applied by a follower.
    committed: Vec<CommittedEntry>,
}

struct FakeLog {
    state: Mutex<LogState>,
    ready: watch::Sender<Option<(Leadership, LogIndex)>>,
}

impl LogState {
    fn commit(&mut self, payload: Bytes) -> (LogIndex, Applied) {
        self.index += 1;
        let entry = CommittedEntry { index: self.index, leader: self.leader, payload };
        self.committed.push(entry.clone());
        let applied = self.machine.apply(vec![entry]);
        (self.index, applied[0].clone())
    }
}

impl ProposalLog for FakeLog {
    fn propose(&self, payload: Bytes) -> Pin<Box<dyn Future<Output = Outcome> + Send>> {
        let mut state = self.state.lock();
        let behavior = state.behaviors.pop_front().unwrap_or(state.default);
        let (sender, receiver) = oneshot::channel();
        match behavior {
            ProposalScript::Accept => {
                let outcome = state.commit(payload);
                return Box::pin(async move { Ok(outcome) });
            }
            ProposalScript::Reject => return Box::pin(async { Err(ProposeError::NoQuorum) }),
            ProposalScript::RejectLate => state.rejected_late.push(sender),
            ProposalScript::RejectNotLeader => {
                return Box::pin(async { Err(ProposeError::NotLeader { leader: Some(2) }) });
            }
            ProposalScript::RejectNoSpace => {
                return Box::pin(async { Err(ProposeError::NoSpace("injected".into())) });
            }
            ProposalScript::RejectPanicked => {
                return Box::pin(async { Err(ProposeError::Panicked(PanicId::default())) });
            }
            ProposalScript::Panic => panic!("injected panic before the append"),
            ProposalScript::AcceptAndPanic => {
                state.commit(payload);
                panic!("injected panic after the append")
            }
            ProposalScript::Lose => {
                state.lost.push(payload);
                return Box::pin(async { Err(ProposeError::Unknown) });
            }
            ProposalScript::Fail => {
                state.lost.push(payload);
                return Box::pin(async { Err(ProposeError::Fatal("injected".into())) });
            }
            ProposalScript::Fence => {
                state.leader.node += 1;
                self.ready.send_replace(None);
                let outcome = state.commit(payload);
                return Box::pin(async move { Ok(outcome) });
            }
            ProposalScript::Hold => state.held.push_back((payload, sender)),
        }
        Box::pin(async move { receiver.await.unwrap_or(Err(ProposeError::Unknown)) })
    }

    fn ready(&self) -> ReadyReceiver {
        self.ready.subscribe()
    }

    fn may_lead(&self) -> bool {
        true
    }

    fn disk_full_reason(&self) -> Option<Arc<str>> {
        None
    }
}

/// A test fixture with a writer and its log.
struct Fixture {
    log: Arc<FakeLog>,
    replica: Arc<ReplicaState>,
    writer: WriterHandle,
}

/// Longer than any wait, except in tests of this timeout.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
const LABEL: LabelId = LabelId(0);
const KEY: KeyId = KeyId(0);

impl Fixture {
    /// Creates a leader in term 1. Its graph has a label, a key, and `nodes` nodes whose key is 0.
    async fn new(nodes: u64) -> Self {
        Self::with_uncommitted_max(nodes, 1 << 26).await
    }

    async fn with_uncommitted_max(nodes: u64, uncommitted_bytes_max: usize) -> Self {
        let replica = ReplicaState::new();
        let machine = Machine::new(Arc::clone(&replica), true);
        let state = LogState {
            machine,
            index: 0,
            leader: Leadership { term: 0, node: 1 },
            behaviors: VecDeque::new(),
            default: ProposalScript::Accept,
            held: VecDeque::new(),
            rejected_late: Vec::new(),
            lost: Vec::new(),
            committed: Vec::new(),
        };
        let log = Arc::new(FakeLog { state: Mutex::new(state), ready: watch::Sender::new(None) });
        let writer_log = Arc::clone(&log) as Arc<dyn ProposalLog>;
        let writer =
            WriterHandle::start(writer_log, Arc::clone(&replica), writer_limits(uncommitted_bytes_max));
        let fixture = Self { log, replica, writer };
        fixture.elect(1, None);
        let set_up = fixture.write(move |draft: &mut Draft| {
            let mut effects = vec![
                Effect::CreateToken { kind: TokenKind::Label, id: 0, name: Arc::from("L") },
                Effect::CreateToken { kind: TokenKind::PropertyKey, id: 0, name: Arc::from("k") },
            ];
            for id in 0..nodes {
                effects.push(create(NodeId(id), 0));
            }
            apply_effects(draft, ReadSet::default(), effects)
        });
        assert!(matches!(set_up.await, Reply::Response(_)), "the graph is set up");
        fixture
    }

    /// Starts a new term and commits its first entry. If `lost` is true, the old leader's appended entries
    /// commit first.
    fn elect(&self, term: u64, lost: Option<bool>) {
        self.log.ready.send_replace(None);
        let mut state = self.log.state.lock();
        let mut appended = std::mem::take(&mut state.lost);
        for (payload, reply) in std::mem::take(&mut state.held) {
            appended.push(payload);
            drop(reply.send(Err(ProposeError::Unknown)));
        }
        if lost == Some(true) {
            for payload in appended {
                state.commit(payload);
            }
        }
        state.leader = Leadership { term, node: 1 };
        let (index, _) = state.commit(Bytes::new());
        let leader = state.leader;
        drop(state);
        self.log.ready.send_replace(Some((leader, index)));
    }

    fn set_default(&self, behavior: ProposalScript) {
        self.log.state.lock().default = behavior;
    }

    fn next(&self, behaviors: &[ProposalScript]) {
        self.log.state.lock().behaviors.extend(behaviors);
    }

    /// Delivers delayed rejections and commits held entries, in order.
    fn release(&self) {
        let mut state = self.log.state.lock();
        for reply in std::mem::take(&mut state.rejected_late) {
            drop(reply.send(Err(ProposeError::NoQuorum)));
        }
        while let Some((payload, reply)) = state.held.pop_front() {
            let outcome = state.commit(payload);
            drop(reply.send(Ok(outcome)));
        }
    }

    async fn wait_until(&self, description: &str, condition: impl Fn(&LogState) -> bool) {
        let deadline = Instant::now() + Duration::from_secs(10);
        while !condition(&self.log.state.lock()) {
            assert!(Instant::now() < deadline, "waited 10 s for {description}");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    async fn write(
        &self,
        script: impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static,
    ) -> Reply {
        self.writer.run(JobKind::Write { statement: statement(script) }).await
    }

    async fn exec(
        &self,
        transaction: Option<Box<Transaction>>,
        script: impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static,
    ) -> Result<Box<Transaction>, Rejection> {
        match self.writer.run(JobKind::Run { statement: statement(script), transaction }).await {
            Reply::Duplicate(_) => panic!("it has no key"),
            Reply::Response(response) => {
                assert!(response.outcome.is_ok(), "the statement failed: {:?}", response.outcome.err());
                Ok(response.transaction.expect("a successful statement returns its transaction"))
            }
            Reply::Rejected(rejection) => Err(rejection),
        }
    }

    async fn commit(&self, transaction: Box<Transaction>) -> Result<(), Rejection> {
        match self.writer.run(JobKind::Commit { transaction, forward: None }).await {
            Reply::Response(_) => Ok(()),
            Reply::Duplicate(_) => panic!("it has no key"),
            Reply::Rejected(rejection) => Err(rejection),
        }
    }

    fn counter(&self, node: u64) -> i64 {
        integer(&self.replica.published().view, NodeId(node))
    }

    /// Checks that replaying the log yields the same graph and that the graph is consistent.
    fn check_replica(&self) {
        let follower = ReplicaState::new();
        let mut machine = Machine::new(Arc::clone(&follower), false);
        machine.apply(self.log.state.lock().committed.clone());
        let (local, remote) = (self.replica.published(), follower.published());
        assert_eq!(local.view.transaction_number(), remote.view.transaction_number());
        assert_eq!(
            local.view.fingerprint(),
            remote.view.fingerprint(),
            "leader and follower differ at the same index"
        );
        local.view.verify().expect("the leader's graph is consistent");
        assert_eq!(*self.replica.keys.lock(), *follower.keys.lock(), "leader and follower key tables differ");
    }
}

fn writer_limits(uncommitted_bytes_max: usize) -> WriterLimits {
    WriterLimits {
        uncommitted_bytes_max,
        entity_id_min: 0,
        retained_bytes_max: 64 << 20,
        commit_timeout: COMMIT_TIMEOUT,
        locks: LockSettings::default(),
    }
}

fn statement(
    script: impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static,
) -> Arc<Statement> {
    let script: Script = Box::new(move |draft, _| script(draft));
    timed_statement(script)
}

fn timed_statement(script: Script) -> Arc<Statement> {
    Arc::new(plain_statement(script))
}

fn plain_statement(script: Script) -> Statement {
    Statement {
        program: Program::Script(script),
        parameters: Parameters::default(),
        memory_bytes_max: usize::MAX,
        deadline: None,
        cancel: CancelFlag::default(),
        isolation: Default::default(),
        listing: Default::default(),
        transaction_ns: 0,
        statement_ns: None,
        resources: Arc::default(),
        security: samyama_exec::SecurityContext::default(),
        keys: TransactionKeys::default(),
        claims_key: false,
        digest: 0,
        waits: CompletedWaits::default(),
        origin: None,
    }
}

/// Applies effects to the draft, as a plan would.
fn apply_effects(draft: &mut Draft, reads: ReadSet, effects: Vec<Effect>) -> Result<WriteResult, Failed> {
    for effect in &effects {
        if let Err(error) = draft.apply(effect) {
            return Err(failed(ErrorKind::ConstraintViolation, &error.to_string()));
        }
    }
    Ok(WriteResult { weight: effects.len(), effects, reads, ..WriteResult::default() })
}

fn failed(kind: ErrorKind, message: &str) -> Failed {
    let error =
        ExecError { kind, code: "", gql_status: "", error_type: "", detail: "", message: message.to_owned() };
    Failed { error, dirty: true }
}

fn create(id: NodeId, value: i64) -> Effect {
    Effect::CreateNode { id, labels: vec![LABEL], properties: vec![(KEY, Value::Integer(value))] }
}

fn integer(graph: &Graph, node: NodeId) -> i64 {
    match graph.node_property(node, KEY) {
        Value::Integer(integer) => integer,
        other => panic!("node {} has {other:?}, not an integer", node.0),
    }
}

fn reads(read: impl IntoIterator<Item = Read>) -> ReadSet {
    read.into_iter().collect()
}

/// `MATCH (n) WHERE id(n) = $node SET n.k = n.k + 1`.
fn increment(node: u64) -> impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static {
    move |draft| {
        let id = NodeId(node);
        let value = Value::Integer(integer(draft, id) + 1);
        apply_effects(
            draft,
            reads([Read::ForUpdate(Entity::Node(id))]),
            vec![Effect::SetNodeProperty { id, key: KEY, value }],
        )
    }
}

/// `CREATE (:L {k: $value})`.
fn create_node(value: i64) -> impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static {
    move |draft| {
        let id = draft.next_node_id();
        apply_effects(draft, ReadSet::default(), vec![create(id, value)])
    }
}

/// `MERGE (:L {k: $value})`.
fn merge(value: i64) -> impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static {
    move |draft| {
        let mut lookup = Lookup::for_key("k".into());
        lookup.range.equal.push(Value::Integer(value));
        let read = Read::NodesMatching(Some("L".into()), lookup);
        let mut nodes = Vec::new();
        draft.nodes_with_label_from(LABEL, NodeId(0), usize::MAX, &mut nodes);
        let found = nodes.iter().any(|id| integer(draft, *id) == value);
        let effects = if found { Vec::new() } else { vec![create(draft.next_node_id(), value)] };
        apply_effects(draft, reads([read]), effects)
    }
}

fn expect_response(reply: Reply) -> Box<JobResponse> {
    match reply {
        Reply::Response(response) => response,
        Reply::Duplicate(_) => panic!("it has no key"),
        Reply::Rejected(rejection) => panic!("rejected: {rejection:?}"),
    }
}
