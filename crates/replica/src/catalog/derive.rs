//! Reads the graph of `system`. `python/samyama/_engine/admin/__init__.py` describes its nodes.

use std::sync::Arc;

use samyama_exec::IsolationLevel;
use samyama_graph::{Action, Direction, Graph, Map, NodeId, Privilege, Resource, Segment, Value};
use samyama_raft::replicas::DesiredGroup;
use samyama_raft::version::FIRST_VERSION;
use samyama_raft::{GroupId, NodeAddress};

use super::{Alias, DatabaseRecord, DatabaseScope, NO_GROUP, PUBLIC, SYSTEM, SystemCatalog, User};
use crate::history::changes::CaptureMode;

/// A node of that graph.
pub struct SystemNode {
    pub properties: Map,
    /// The names of the roles that it links to.
    pub roles: Vec<Arc<str>>,
}

/// Yields the nodes with a label.
pub fn nodes<'a>(graph: &'a Graph, label: &str) -> impl Iterator<Item = SystemNode> + use<'a> {
    let mut ids = Vec::new();
    if let Some(label) = graph.label(label) {
        graph.nodes_with_label_from(label, NodeId(0), graph.label_count(label) as usize, &mut ids);
    }
    let name_key = graph.property_key("name");
    ids.into_iter().map(move |id| {
        let properties =
            graph.node_properties(id).map(|(key, value)| (Arc::clone(graph.property_key_name(key)), value));
        let roles = graph.adjacency(id, Direction::Outgoing, None).flatten();
        let roles = roles.filter_map(|to| string(&graph.node_property(to.neighbor(), name_key?)));
        SystemNode { properties: Map::from_pairs(properties), roles: roles.collect() }
    })
}

fn string(value: &Value) -> Option<Arc<str>> {
    if let Value::String(text) = value { Some(Arc::clone(text)) } else { None }
}

fn number(value: &Value) -> Option<u64> {
    if let Value::Integer(number) = value { Some(*number as u64) } else { None }
}

impl SystemNode {
    fn get<T>(&self, key: &str, convert: fn(&Value) -> Option<T>) -> Option<T> {
        convert(self.properties.get(key)?)
    }

    fn text(&self, key: &str) -> Arc<str> {
        self.get(key, string).unwrap_or_default()
    }

    fn flag(&self, key: &str) -> bool {
        matches!(self.properties.get(key), Some(Value::Boolean(true)))
    }

    fn list<T>(&self, key: &str, convert: fn(&Value) -> Option<T>) -> Vec<T> {
        let Some(Value::List(items)) = self.properties.get(key) else { return Vec::new() };
        items.iter().filter_map(convert).collect()
    }

    fn into_user(self) -> User {
        User {
            id: self.get("id", string).unwrap_or_else(|| self.text("name")),
            session_epoch: self.get("sessionEpoch", number).unwrap_or(0),
            password: self.get("password", string),
            must_change_password: self.flag("passwordChangeRequired"),
            is_suspended: self.flag("suspended"),
            home_database: self.get("home", string),
            roles: self.roles,
        }
    }

    /// Returns None for an unknown action, which no statement can require.
    fn privilege(&self) -> Option<(DatabaseScope, Privilege)> {
        let non_wildcard = |key| Some(self.text(key)).filter(|name| &**name != "*");
        let kind = self.text("segment");
        let action = match Action::from_name(&self.text("action"))? {
            Action::Execute if &*kind == "FUNCTION" => Action::ExecuteFunction,
            action => action,
        };
        let segment = match (&*kind, non_wildcard("pattern")) {
            ("NODE", label) => Segment::Nodes(label),
            ("RELATIONSHIP", type_name) => Segment::Relationships(type_name),
            (_, None) => Segment::All,
            ("USER", Some(user)) => Segment::User(user),
            (_, Some(pattern)) => Segment::Glob(pattern),
        };
        let part = if &*self.text("resource") == "label" { Resource::Label } else { Resource::Property };
        let scope = match non_wildcard("graph") {
            Some(name) if &*name == "HOME" => DatabaseScope::Home,
            name => name.map_or(DatabaseScope::All, DatabaseScope::Named),
        };
        let resource = non_wildcard("part").map_or(Resource::All, part);
        Some((scope, Privilege { is_denied: self.flag("denied"), action, segment, resource }))
    }

    fn database(&self) -> Arc<DatabaseRecord> {
        let initial_member = |(at, id)| {
            let address = |key| self.list(key, string).get(at).map(Arc::to_string).unwrap_or_default();
            let [peer, bolt, http] = ["initialPeer", "initialBolt", "initialHttp"].map(address);
            (id, NodeAddress { peer, bolt, http })
        };
        Arc::new(DatabaseRecord {
            group: self.get("group", number).map_or(NO_GROUP, |group| GroupId(group as u32)),
            uuid: self.text("uuid"),
            seed: self.text("seed"),
            seed_node: self.get("seedNode", number),
            is_seeding: self.flag("seeding"),
            is_unreplicated: self.flag("unreplicated"),
            is_read_only: self.flag("readOnly"),
            capture_mode: CaptureMode::ALL
                .into_iter()
                .find(|mode| mode.name() == &*self.text("txLogEnrichment"))
                .unwrap_or_default(),
            default_isolation: IsolationLevel::from_name(&self.text("defaultIsolation")).unwrap_or_default(),
            created_ms: self.get("createdMillis", number).unwrap_or(0),
            has_topology: self.properties.contains_key("primariesCount"),
            desired: DesiredGroup {
                name: self.text("name"),
                initial_members: self
                    .list("initialMembers", number)
                    .into_iter()
                    .enumerate()
                    .map(initial_member)
                    .collect(),
                has_seed: false,
                is_stopped: self.flag("stopped"),
                primaries: self.list("primaries", number),
                secondaries: self.list("secondaries", number),
                leader: self.get("leader", number),
            },
        })
    }

    fn alias(&self) -> Alias {
        let properties = self
            .properties
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix("property.")?.into(), value.clone())));
        Alias { database: self.text("database"), properties: Arc::new(Map::from_pairs(properties)) }
    }
}

impl SystemCatalog {
    /// Derives the catalog. The time grows with the number of users, privileges and databases.
    pub fn of(graph: &Graph) -> Self {
        let mut catalog = Self {
            version: graph.fingerprint(),
            users: nodes(graph, "User").map(|node| (node.text("name"), node.into_user())).collect(),
            roles: nodes(graph, "Role").map(|node| (node.text("name"), Vec::new())).collect(),
            databases: nodes(graph, "Database").map(|node| (node.text("name"), node.database())).collect(),
            aliases: nodes(graph, "Alias").map(|node| (node.text("name"), node.alias())).collect(),
            archive: nodes(graph, "Archive").next().map(|node| node.text("id")),
            ..Self::default()
        };
        for node in nodes(graph, "Privilege") {
            for role in &node.roles {
                catalog.roles.entry(Arc::clone(role)).or_default().extend(node.privilege());
            }
        }
        for node in nodes(graph, "Cluster") {
            catalog.cluster_version =
                node.get("version", number).map_or(FIRST_VERSION, |number| number as u8);
            catalog.last_group = node.get("lastGroup", number).unwrap_or(0) as u32;
            let groups = node.list("abandonedGroups", number).into_iter().map(|group| GroupId(group as u32));
            catalog.abandoned = groups.zip(node.list("abandonedNodes", number)).collect();
            catalog.members.extend(node.list("voters", number).into_iter().map(|id| (id, true)));
            catalog.members.extend(node.list("learners", number).into_iter().map(|id| (id, false)));
        }
        catalog.has_administrator = catalog.users.iter().any(|(name, user)| {
            let roles = user.roles.iter().cloned().chain([PUBLIC.into()]).collect();
            catalog.rights_of_roles(name, roles, SYSTEM).allows(&Action::CreateUser.into())
        });
        catalog
    }
}
