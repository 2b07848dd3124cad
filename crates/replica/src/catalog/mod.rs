//! The users, privileges, databases and aliases of a cluster as typed values, derived from the graph of the database `system`.
//!
//! The procedures in `python/samyama/_engine/admin` write that graph. The state machine derives a new catalog after each change, so
//! that a statement finds its database and its privileges without reading a graph.

mod derive;

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use samyama_base::watch;
use samyama_exec::ExternalUser;
use samyama_exec::IsolationLevel;
use samyama_graph::{Action, Graph, Map, Privilege, Rights, Segment};
use samyama_raft::replicas::WantedGroup;
use samyama_raft::{GroupId, MemberId, MemberStatus};

pub use self::derive::{SystemNode, nodes};
use crate::history::changes::CaptureMode;

/// The database whose graph has the catalog.
pub const SYSTEM: &str = "system";
/// The database of a client that names none, unless its user has a home database. It may not exist.
pub const DEFAULT_DATABASE: &str = "neo4j";
/// Stands in the place of a Raft group for composite databases, which have none. Every node has each of them open, with
/// an empty graph in memory.
pub const NO_GROUP: GroupId = GroupId(u32::MAX);
/// The role that every user has.
const PUBLIC: &str = "PUBLIC";

/// The default is the catalog of a cluster that has not committed its first transaction.
#[derive(Debug, Default)]
pub struct SystemCatalog {
    /// The fingerprint of the graph from which it was derived.
    pub version: u128,
    /// The highest group that any database has had. A group is never used again.
    pub last_group: u32,
    /// The members of the cluster for which the placements were computed, each with whether it votes.
    members: BTreeMap<MemberId, bool>,
    pub users: BTreeMap<Arc<str>, User>,
    /// Whether any user, suspended or not, may create users.
    pub has_administrator: bool,
    /// All databases but `system`, by their names in lower case.
    pub databases: BTreeMap<Arc<str>, Arc<DatabaseRecord>>,
    pub aliases: BTreeMap<Arc<str>, Alias>,
    roles: BTreeMap<Arc<str>, Vec<(DatabaseScope, Privilege)>>,
}

#[derive(Debug)]
pub struct User {
    /// No other user has this id, before or after. It stays when the user is renamed.
    pub id: Arc<str>,
    /// Grows when the user is suspended or renamed, which ends all sessions of earlier epochs.
    pub session_epoch: u64,
    /// The hash of the password in the PHC format (`$argon2id$...`).
    pub password: Option<Arc<str>>,
    /// Whether the user may do nothing but choose a new password.
    pub must_change_password: bool,
    pub is_suspended: bool,
    pub home_database: Option<Arc<str>>,
    /// The names of the user's roles, without `PUBLIC`.
    pub roles: Vec<Arc<str>>,
}

/// The databases to which a privilege applies.
#[derive(Debug)]
enum DatabaseScope {
    All,
    Home,
    Named(Arc<str>),
}

#[derive(Debug)]
pub struct DatabaseRecord {
    pub group: GroupId,
    /// The UUID of the database, which is part of every element id.
    pub uuid: Arc<str>,
    /// The id of the seed with which it began. It is empty if there was none.
    pub seed: Arc<str>,
    pub is_read_only: bool,
    pub capture_mode: CaptureMode,
    pub default_isolation: IsolationLevel,
    /// When it was created, in milliseconds since 1970.
    pub created_ms: u64,
    /// Whether its members were counted with TOPOLOGY. Otherwise it has those of the cluster.
    pub has_topology: bool,
    /// Whether it should run, and where.
    pub wanted: WantedGroup,
}

impl DatabaseRecord {
    pub fn is_composite(&self) -> bool {
        self.group == NO_GROUP
    }
}

#[derive(Debug)]
pub struct Alias {
    pub database: Arc<str>,
    pub properties: Arc<Map>,
}

impl SystemCatalog {
    /// Returns whether this node has applied the first transaction of the cluster.
    pub fn is_initialised(&self) -> bool {
        self.last_group > 0
    }

    /// Returns whether the placements were computed for exactly these members of the cluster.
    pub fn is_placed_on(&self, members: &[MemberStatus]) -> bool {
        self.is_initialised() && self.members == members.iter().map(|one| (one.id, one.voter)).collect()
    }

    /// Returns the target of an alias, and any other name as it is.
    pub fn resolve<'a>(&'a self, name: &'a str) -> &'a str {
        self.aliases.get(name).map_or(name, |alias| &alias.database)
    }

    /// Yields the databases that have a Raft group.
    pub fn standard_databases(&self) -> impl Iterator<Item = &Arc<DatabaseRecord>> {
        self.databases.values().filter(|record| !record.is_composite())
    }

    /// Yields the aliases in a composite database, such as `shop.europe` for `shop`.
    pub fn constituents(&self, composite: &str) -> impl Iterator<Item = (&Arc<str>, &Alias)> {
        self.aliases
            .iter()
            .filter(move |(name, _)| name.strip_prefix(composite).is_some_and(|rest| rest.starts_with('.')))
    }

    /// Returns the roles of a user with `PUBLIC`, and with those of the user's token that exist. Returns None if the user may
    /// not log on: the user is suspended, or is unknown and gets no role from a token.
    pub fn roles_of(&self, name: &str, token: Option<&ExternalUser>) -> Option<Vec<Arc<str>>> {
        let user = self.users.get(name);
        let of_token =
            token.iter().flat_map(|token| &token.roles).filter(|role| self.roles.contains_key(*role));
        let mut roles: Vec<_> = user.iter().flat_map(|user| &user.roles).chain(of_token).cloned().collect();
        if user.map_or(roles.is_empty(), |user| user.is_suspended) {
            return None;
        }
        roles.push(PUBLIC.into());
        roles.sort_unstable();
        roles.dedup();
        Some(roles)
    }

    /// Returns what a user may do in a database, or None if the user may not log on. No privilege shows the graph of `system`.
    pub fn rights(&self, name: &str, token: Option<&ExternalUser>, database: &str) -> Option<Rights> {
        Some(self.rights_of_roles(name, self.roles_of(name, token)?, database))
    }

    /// Like [`SystemCatalog::rights`], but a user who may not log on gets rights that allow nothing.
    pub fn rights_or_empty(&self, name: &str, token: Option<&ExternalUser>, database: &str) -> Rights {
        self.rights(name, token, database)
            .unwrap_or_else(|| Rights::new(name, database, Vec::new(), Vec::new()))
    }

    fn rights_of_roles(&self, name: &str, roles: Vec<Arc<str>>, database: &str) -> Rights {
        let home =
            self.users.get(name).and_then(|user| user.home_database.as_deref()).unwrap_or(DEFAULT_DATABASE);
        let applies = |(scope, privilege): &&(DatabaseScope, Privilege)| match (scope, &privilege.segment) {
            (_, Segment::Nodes(_) | Segment::Relationships(_)) if database == SYSTEM => false,
            // Every user may use `system`, which must not open files to one who has access to nothing.
            _ if database == SYSTEM && privilege.action == Action::Load && !privilege.is_denied => false,
            (DatabaseScope::All, _) => true,
            (DatabaseScope::Home, _) => self.resolve(home) == database,
            (DatabaseScope::Named(named), _) => **named == *database,
        };
        let all = roles.iter().filter_map(|role| self.roles.get(role)).flatten();
        let privileges = all.filter(applies).map(|(_, privilege)| privilege.clone()).collect();
        Rights::new(name, database, roles, privileges)
    }

    /// Returns whether a user who may log on has the privileges for all of these actions on the DBMS.
    pub fn allows_anybody(&self, actions: &[Action]) -> bool {
        let mut all = self.users.keys().filter_map(|name| self.rights(name, None, SYSTEM));
        all.any(|rights| actions.iter().all(|action| rights.allow(&(*action).into())))
    }
}

/// The newest catalog. The state machine of `system` updates it before it publishes the view that it belongs to.
pub struct SharedCatalog {
    current: ArcSwap<SystemCatalog>,
    versions: watch::Sender<u128>,
}

impl SharedCatalog {
    pub fn new() -> Arc<Self> {
        Arc::new(Self { current: ArcSwap::default(), versions: watch::Sender::new(0) })
    }

    pub fn load(&self) -> Guard<Arc<SystemCatalog>> {
        self.current.load()
    }

    /// Returns a channel with the version of the catalog.
    pub fn changes(&self) -> watch::Receiver<u128> {
        self.versions.subscribe()
    }

    /// The outline that stands in for a graph while a snapshot is loaded has its fingerprint, so the catalog then stays.
    pub(crate) fn update(&self, graph: &Graph) {
        if graph.fingerprint() != self.load().version {
            self.current.store(Arc::new(SystemCatalog::of(graph)));
            self.versions.send_replace(graph.fingerprint());
        }
    }
}
