//! Attributes the memory of a node to its databases and consumers.

use std::collections::BTreeMap;
use std::sync::Arc;

use samyama_graph::MemoryUsage;

use super::NodeContext;
use crate::database::Database;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct MemoryUser {
    /// None for the node itself.
    pub database: Option<Arc<str>>,
    pub consumer: &'static str,
    /// The name of the index, if the consumer is one.
    pub index: Option<Arc<str>>,
}

impl MemoryUser {
    fn node(consumer: &'static str) -> Self {
        Self { database: None, consumer, index: None }
    }
}

fn database_usage(database: &Database) -> impl Iterator<Item = (MemoryUser, u64)> {
    let MemoryUsage { nodes, relationships, properties, old_views, indexes } =
        database.memory_usage.get(&database.replica);
    let user = |consumer, index| MemoryUser { database: Some(Arc::clone(&database.name)), consumer, index };
    let unnamed = [
        ("nodes", nodes),
        ("relationships", relationships),
        ("properties", properties),
        ("old views", old_views),
        ("log", database.raft.member().map_or(0, |member| member.log_memory_bytes())),
        ("history", database.replica.history.usage().memory_bytes),
        ("plans", database.plans.bytes() as u64),
    ];
    let indexes = indexes.into_iter().map(move |(name, bytes)| (user("index", Some(name)), bytes));
    unnamed.into_iter().map(move |(consumer, bytes)| (user(consumer, None), bytes)).chain(indexes)
}

impl NodeContext {
    /// Returns the bytes of each consumer that has any. It may visit every graph, so it blocks.
    ///
    /// `slack` is the measured usage that no consumer accounts for. Most of it is free space in the allocator's pages.
    pub fn memory_report(&self) -> BTreeMap<MemoryUser, u64> {
        let (databases, mut report) = (self.databases(), BTreeMap::new());
        let stored: Vec<_> = databases.iter().flat_map(|database| database_usage(database)).collect();
        let held = self.memory.holdings().into_iter().map(|((database, consumer), bytes)| {
            (MemoryUser { database, consumer: consumer.name(), index: None }, bytes)
        });
        for (user, bytes) in stored.into_iter().chain(held).filter(|(_, bytes)| *bytes > 0) {
            *report.entry(user).or_default() += bytes;
        }
        report.insert(MemoryUser::node("program"), self.memory.program_bytes());
        let slack_bytes = self.memory.stats().used_bytes.saturating_sub(report.values().sum());
        report.insert(MemoryUser::node("slack"), slack_bytes);
        report
    }
}
