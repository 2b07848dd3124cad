//! The `event` and `metadata` maps of Neo4j's change feed.

use std::sync::Arc;

use samyama_exec::expression::functions::element_id;
use samyama_graph::{EntityKind, Graph, KeyId, LabelId, Map, Value};
use samyama_replica::history::changes::{Change, ChangedEntity, Keys, NodeIdentity, State};
use samyama_replica::history::record::{Origin, Record};

use super::time_value;
use crate::database::Database;

/// Resolves ids to names, using the graph as of the change or later.
pub struct Names<'a> {
    pub graph: &'a Graph,
    pub uuid: &'a str,
}

impl Names<'_> {
    pub fn event(&self, Change { entity, before, after }: &Change) -> Map {
        let is_node = matches!(entity, ChangedEntity::Node(_));
        let mut event = match entity {
            ChangedEntity::Node(node) => self.node(node),
            ChangedEntity::Relationship { id, type_id, keys, start, end } => Map::from([
                ("elementId", element_id(&Value::Relationship(*id), self.uuid).unwrap_or_default()),
                ("type", Value::String(Arc::clone(self.graph.relationship_type_name(*type_id)))),
                ("keys", self.key_values(keys.iter())),
                ("start", self.node(start).into()),
                ("end", self.node(end).into()),
            ]),
        };
        let operation = match (before, after) {
            (None, _) => "c",
            (_, Some(_)) => "u",
            (_, None) => "d",
        };
        let state =
            |state: &Option<State>| state.as_ref().map_or(Value::Null, |state| self.state(state, is_node));
        event.insert("eventType".into(), if is_node { "n" } else { "r" }.into());
        event.insert("operation".into(), operation.into());
        event.insert("state".into(), Map::from([("before", state(before)), ("after", state(after))]).into());
        event
    }

    fn node(&self, NodeIdentity { id, labels, keys }: &NodeIdentity) -> Map {
        let by_label = labels.iter().filter_map(|label| {
            let mut matching = keys.iter().filter(|(kind, _)| *kind == EntityKind::Node(*label)).peekable();
            matching.peek()?;
            Some((Arc::clone(self.graph.label_name(*label)), self.key_values(matching)))
        });
        Map::from([
            ("elementId", element_id(&Value::Node(*id), self.uuid).unwrap_or_default()),
            ("labels", self.labels(labels)),
            ("keys", Map::from_pairs(by_label).into()),
        ])
    }

    fn key_values<'k>(&self, keys: impl Iterator<Item = &'k <Keys as IntoIterator>::Item>) -> Value {
        keys.map(|(_, values)| self.properties(values)).collect::<Vec<_>>().into()
    }

    fn state(&self, state: &State, is_node: bool) -> Value {
        let mut map = Map::from([("properties", self.properties(&state.properties))]);
        if is_node {
            map.insert("labels".into(), self.labels(&state.labels));
        }
        map.into()
    }

    fn labels(&self, labels: &[LabelId]) -> Value {
        labels
            .iter()
            .map(|label| Value::String(Arc::clone(self.graph.label_name(*label))))
            .collect::<Vec<_>>()
            .into()
    }

    fn properties(&self, properties: &[(KeyId, Value)]) -> Value {
        let named = properties
            .iter()
            .map(|(key, value)| (Arc::clone(self.graph.property_key_name(*key)), value.clone()));
        Map::from_pairs(named).into()
    }
}

/// `server` is the Bolt address of the node that ran the transaction, if it is still a member.
pub fn metadata(record: &Record<'_>, origin: &Origin, database: &Database, server: Value) -> Map {
    let ([executing, authenticated, metadata], connection) = (origin.users_and_metadata(), origin.connection);
    Map::from([
        ("authenticatedUser", authenticated),
        ("captureMode", record.mode.name().into()),
        ("connectionClient", connection.client.map_or(Value::Null, |client| client.to_string().into())),
        ("connectionServer", server),
        ("connectionType", if connection.is_bolt { "bolt" } else { "embedded" }.into()),
        ("databaseName", Value::from(&database.name)),
        ("executingUser", executing),
        ("serverId", connection.node.to_string().into()),
        ("txCommitTime", time_value(record.position.commit_us)),
        ("txMetadata", metadata),
        ("txStartTime", time_value(connection.start_us)),
    ])
}
