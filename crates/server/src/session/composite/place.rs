//! Where a part of a composite transaction is open: in a session on this node, or on another member if this node does
//! not keep the database.

use std::sync::Arc;

use samyama_bolt::{ConnectionInfo, Failure, PullReply, Records, Session, TransactionOptions};
use samyama_graph::{DatabaseRecord, Map, Value};
use samyama_raft::{MemberId, watch};

use crate::failures::{self, NOT_A_LEADER};
use crate::forward::{Relay, RelayError, Relays, Seen};
use crate::principal::Principal;
use crate::process::Process;
use crate::session::ContainedSession;

pub(super) enum Place {
    Here(Box<ContainedSession>),
    There(Box<Remote>),
}

impl Place {
    pub async fn begin<R: Records>(
        &mut self,
        options: TransactionOptions,
        records: &mut R,
    ) -> Result<(), Failure> {
        match self {
            Place::Here(session) => session.begin(options).await.map(drop),
            Place::There(remote) => remote.begin(&options, records).await,
        }
    }

    /// Sends a statement. Returns the number of its result.
    pub async fn run(&mut self, text: Arc<str>, parameters: Arc<Map>) -> Result<Option<i64>, Failure> {
        match self {
            Place::Here(session) => session.run(text, parameters, None).await.map(|reply| reply.qid),
            Place::There(remote) => remote.run(&text, &parameters).map(Some),
        }
    }

    /// Takes at most `n` rows of a result, or all if that is None.
    pub async fn pull<R: Records>(
        &mut self,
        result: Option<i64>,
        n: Option<u64>,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        match self {
            Place::Here(session) => session.pull(result, n, false, records).await,
            Place::There(remote) => remote.pull(result.unwrap_or(0), n, records).await,
        }
    }

    /// Drops a result. Another member keeps it until the transaction ends.
    pub fn abandon(&mut self, result: Option<i64>) {
        if let Place::Here(session) = self {
            session.abandon(result);
        }
    }

    /// Commits, and returns the bookmark.
    pub async fn commit(&mut self) -> Result<Arc<str>, Failure> {
        match self {
            Place::Here(session) => session.commit(Value::Null).await.map(|reply| reply.bookmark),
            Place::There(remote) => remote.commit().await,
        }
    }

    /// Ends everything that is open. A connection to another member is closed, which does the same there.
    pub async fn end(&mut self) {
        if let Place::Here(session) = self {
            session.reset().await;
        }
    }
}

/// A transaction on another member.
pub(super) struct Remote {
    pub process: Arc<Process>,
    pub relays: Arc<Relays>,
    pub info: Arc<ConnectionInfo>,
    pub principal: Principal,
    pub record: Arc<DatabaseRecord>,
    pub mark: Arc<str>,
    pub open: Option<OpenRelay>,
}

pub(super) struct OpenRelay {
    relay: Relay,
    /// A relay breaks off when another node leads. A part stays where it is open, so the place in this channel does
    /// not change.
    _place: watch::Sender<Option<MemberId>>,
    /// The number of statements so far.
    ran: usize,
}

impl Remote {
    /// Opens the transaction on the first member that takes it. One that may write has to be on the leader.
    async fn begin<R: Records>(
        &mut self,
        options: &TransactionOptions,
        records: &mut R,
    ) -> Result<(), Failure> {
        let status = self.process.located(&self.record);
        let mut members: Vec<_> = status.members.iter().map(|member| member.id).collect();
        members.sort_by_key(|id| Some(*id) != status.leader);
        let mut failure = failures::no_leader();
        for node in members {
            match self.begin_at(node, options, records).await {
                Ok(open) => {
                    self.open = Some(open);
                    return Ok(());
                }
                Err(RelayError::Answered(told))
                    if told.code != NOT_A_LEADER && !failures::is_not_done(&told) =>
                {
                    return Err(told);
                }
                Err(error) => failure = error.into_failure(node),
            }
        }
        Err(failure)
    }

    async fn begin_at<R: Records>(
        &self,
        node: MemberId,
        options: &TransactionOptions,
        records: &mut R,
    ) -> Result<OpenRelay, RelayError> {
        let place = watch::Sender::new(Some(node));
        let mark = Arc::clone(&self.mark);
        let mut relay = self.relays.open(node, &self.principal, &self.info, mark, place.subscribe()).await?;
        relay.begin(options)?;
        // The member looks for the database, and whether it leads, with the first statement.
        relay.run("RETURN 1", &Map::new(), None)?;
        relay.pull(0, None, true, records, &mut Seen::default(), Seen::default()).await?;
        Ok(OpenRelay { relay, _place: place, ran: 1 })
    }

    fn run(&mut self, text: &str, parameters: &Map) -> Result<i64, Failure> {
        let open = self.open.as_mut().ok_or_else(failures::leader_lost)?;
        let node = open.relay.node();
        open.relay.run(text, parameters, None).map_err(|error| error.into_failure(node))?;
        open.ran += 1;
        Ok(open.ran as i64 - 1)
    }

    async fn pull<R: Records>(
        &mut self,
        result: i64,
        n: Option<u64>,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let open = self.open.as_mut().ok_or_else(failures::leader_lost)?;
        let (node, statement) = (open.relay.node(), result as usize);
        let pulled =
            open.relay.pull(statement, n, false, records, &mut Seen::default(), Seen::default()).await;
        pulled.map_err(|error| error.into_failure(node))
    }

    async fn commit(&mut self) -> Result<Arc<str>, Failure> {
        let mut open = self.open.take().ok_or_else(failures::leader_lost)?;
        match open.relay.commit_unkeyed().await {
            Ok(bookmark) => {
                self.relays.give_back(open.relay);
                Ok(bookmark)
            }
            Err(RelayError::Answered(failure)) => Err(failure),
            Err(_) => Err(failures::unknown()),
        }
    }
}
