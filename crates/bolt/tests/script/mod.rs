//! A test backend that interprets queries as simple commands.

use std::sync::Arc;

use samyama_api::{
    Auth, Backend, CommitReply, ConnectionInfo, Failure, PipelinedStatement, PullReply, RecordSink,
    RouteRequest, RoutingTable, RunReply, Session, TransactionOptions,
};
use samyama_graph::entity_records::{Entities, NodeRecord, RelationshipRecord};
use samyama_graph::{Map, NodeId, RelationshipId, Value};
use tokio::sync::watch;

pub struct Script;

/// Supported queries: `rows N` returns N numbers, `long` returns one string of 200,000 bytes, `announced`
/// returns how many statements were announced, `fail` fails, and `hang` waits until it is interrupted.
pub struct ScriptSession {
    query: Arc<str>,
    sent: i64,
    in_transaction: bool,
    announced: i64,
    raised: watch::Sender<bool>,
}

struct NoGraph;

impl Entities for NoGraph {
    fn node(&self, _: NodeId) -> NodeRecord {
        NodeRecord { labels: vec![Arc::from("L")], properties: Vec::new() }
    }
    fn relationship(&self, _: RelationshipId) -> Option<RelationshipRecord> {
        None
    }
    fn database_uuid(&self) -> &str {
        "u"
    }
}

impl Backend for Script {
    type Session = ScriptSession;

    fn connect(&self, _: ConnectionInfo) -> ScriptSession {
        ScriptSession {
            query: Arc::from(""),
            sent: 0,
            in_transaction: false,
            announced: 0,
            raised: watch::channel(false).0,
        }
    }
}

impl Session for ScriptSession {
    async fn authenticate(&mut self, _: Auth) -> Result<(), Failure> {
        Ok(())
    }

    async fn route(&mut self, _: RouteRequest) -> Result<RoutingTable, Failure> {
        Err(Failure::new("Neo.ClientError.Database.DatabaseNotFound", "22000", "there is none"))
    }

    async fn begin(&mut self, _: TransactionOptions) -> Result<Map, Failure> {
        self.in_transaction = true;
        Ok(Map::new())
    }

    async fn run(
        &mut self,
        query: Arc<str>,
        _: Arc<Map>,
        options: Option<TransactionOptions>,
    ) -> Result<RunReply, Failure> {
        assert_eq!(options.is_none(), self.in_transaction, "options come with auto-commit statements only");
        if query.as_ref() == "fail" {
            return Err(Failure::new("Neo.ClientError.Statement.SyntaxError", "42001", "scripted failure"));
        }
        (self.query, self.sent) = (query, 0);
        Ok(RunReply {
            fields: Arc::from([Arc::from("n")]),
            qid: self.in_transaction.then_some(0),
            extra: Map::new(),
        })
    }

    async fn pull<R: RecordSink>(
        &mut self,
        _: Option<i64>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        match self.query.as_ref() {
            "hang" => {
                self.raised
                    .subscribe()
                    .wait_for(|raised| *raised)
                    .await
                    .expect("the session owns the sender");
                return Err(Failure::terminated());
            }
            "announced" => records.record(&[Value::Integer(self.announced)], &NoGraph),
            "long" => records.record(&["x".repeat(200_000).into()], &NoGraph),
            query => {
                let all: i64 = query.trim_start_matches("rows ").parse().expect("parse the row count");
                let until = n.map_or(all, |n| all.min(self.sent + n as i64));
                for i in self.sent..until {
                    if !discard {
                        records.record(&[Value::Integer(i)], &NoGraph);
                    }
                }
                self.sent = until;
                if self.sent < all {
                    return Ok(PullReply::HasMore);
                }
            }
        }
        let status = Map::from_pairs([(Arc::from("gql_status"), "00000".into())]);
        let statuses: Value = vec![status.into()].into();
        let none: Value = Vec::<Value>::new().into();
        Ok(PullReply::Done(Map::from_pairs([
            (Arc::from("statuses"), statuses),
            (Arc::from("notifications"), none),
        ])))
    }

    fn announce(&mut self, pipeline: Vec<PipelinedStatement>) {
        self.announced += pipeline.len() as i64;
    }

    async fn commit(&mut self, _: Value) -> Result<CommitReply, Failure> {
        self.in_transaction = false;
        Ok(CommitReply { bookmark: Arc::from("b"), members_not_reached: Vec::new() })
    }

    async fn rollback(&mut self) -> Result<(), Failure> {
        self.in_transaction = false;
        Ok(())
    }

    async fn reset(&mut self) {
        self.in_transaction = false;
        self.raised.send_replace(false);
    }

    fn interrupter(&self) -> Arc<dyn Fn() + Send + Sync> {
        let raised = self.raised.clone();
        Arc::new(move || {
            raised.send_replace(true);
        })
    }

    fn logoff(&mut self) {}
}
