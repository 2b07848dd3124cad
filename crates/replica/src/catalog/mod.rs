//! The users, privileges, databases and aliases of a cluster as typed values, derived from the graph of the database `system`.
//!
//! The procedures in `python/samyama/_engine/admin` write that graph. The state machine derives a new catalog
//! after each change, so that a statement finds its database and its privileges without reading a graph.

mod derive;

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use samyama_base::watch;
use samyama_exec::ExternalUser;
use samyama_exec::IsolationLevel;
use samyama_graph::{Action, Graph, Map, Privilege, Rights, Segment};
use samyama_raft::replicas::DesiredGroup;
use samyama_raft::version::ClusterVersion;
use samyama_raft::{GroupId, MemberId, MemberStatus};

pub use self::derive::{SystemNode, nodes};
use crate::history::changes::CaptureMode;

/// The database whose graph stores the catalog.
pub const SYSTEM: &str = "system";
/// The database used when the client specifies none and the user has no home database. It may not exist.
pub const DEFAULT_DATABASE: &str = "neo4j";
/// The placeholder group id of composite databases, which have no Raft group. Every node opens them with an
/// empty in-memory graph.
pub const NO_GROUP: GroupId = GroupId(u32::MAX);
/// The role that every user has.
const PUBLIC: &str = "PUBLIC";

/// The default is the catalog of a cluster that has not committed its first transaction.
#[derive(Debug, Default)]
pub struct SystemCatalog {
    /// The fingerprint of the graph from which it was derived.
    pub version: u128,
    /// What the members may write. 0 before the first transaction.
    pub cluster_version: ClusterVersion,
    /// The highest group id assigned so far. Ids are never reused.
    pub last_group: u32,
    /// The replicas that promotions have given up on.
    pub abandoned: Vec<(GroupId, MemberId)>,
    /// The id of the archive for which the members retain their history.
    pub archive: Option<Arc<str>>,
    /// The cluster members for which placements were computed, mapped to their voter status.
    members: BTreeMap<MemberId, bool>,
    pub users: BTreeMap<Arc<str>, User>,
    /// Whether any user, suspended or not, may create users.
    pub has_administrator: bool,
    /// All databases except `system`, keyed by lowercase name.
    pub databases: BTreeMap<Arc<str>, Arc<DatabaseRecord>>,
    pub aliases: BTreeMap<Arc<str>, Alias>,
    roles: BTreeMap<Arc<str>, Vec<(DatabaseScope, Privilege)>>,
}

#[derive(Debug)]
pub struct User {
    /// Never reused, and stable across renames.
    pub id: Arc<str>,
    /// Incremented when the user is suspended or renamed, which invalidates existing sessions.
    pub session_epoch: u64,
    /// The hash of the password in the PHC format (`$argon2id$...`).
    pub password: Option<Arc<str>>,
    /// Whether the user must change the password before doing anything else.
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
    /// The id of the seed it was created from, or empty.
    pub seed: Arc<str>,
    /// The member that held the seed when the database was created, if any did.
    pub seed_node: Option<MemberId>,
    /// Whether it was created from a seed, which has not reached a quorum of its primaries yet.
    pub is_unreplicated: bool,
    /// Whether it was created from an uploaded seed, and its access mode has not been set since.
    pub is_seeding: bool,
    pub is_read_only: bool,
    pub capture_mode: CaptureMode,
    pub default_isolation: IsolationLevel,
    /// When it was created, in milliseconds since the epoch.
    pub created_ms: u64,
    /// Whether it has an explicit TOPOLOGY. Otherwise it runs on all cluster members.
    pub has_topology: bool,
    /// The desired state and placement.
    pub desired: DesiredGroup,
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
    pub fn is_initialized(&self) -> bool {
        self.last_group > 0
    }

    /// Returns whether the placements were computed for exactly these members of the cluster.
    pub fn is_placed_on(&self, members: &[MemberStatus]) -> bool {
        self.is_initialized()
            && self.members == members.iter().map(|member| (member.id, member.voter)).collect()
    }

    /// Resolves an alias. Other names are returned unchanged.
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

    /// Returns a user's roles, including `PUBLIC` and any existing roles named by the token. Returns None if
    /// the user cannot log in because it is suspended, or is unknown and has no role from a token.
    pub fn roles_of(&self, name: &str, token: Option<&ExternalUser>) -> Option<Vec<Arc<str>>> {
        let user = self.users.get(name);
        let token_roles =
            token.iter().flat_map(|token| &token.roles).filter(|role| self.roles.contains_key(*role));
        let mut roles: Vec<_> =
            user.iter().flat_map(|user| &user.roles).chain(token_roles).cloned().collect();
        if user.map_or(roles.is_empty(), |user| user.is_suspended) {
            return None;
        }
        roles.push(PUBLIC.into());
        roles.sort_unstable();
        roles.dedup();
        Some(roles)
    }

    /// Returns a user's privileges on a database, or None if the user cannot log in. No privilege exposes the
    /// `system` graph.
    pub fn rights(&self, name: &str, token: Option<&ExternalUser>, database: &str) -> Option<Rights> {
        Some(self.rights_of_roles(name, self.roles_of(name, token)?, database))
    }

    /// Like [`SystemCatalog::rights`], but returns no privileges for a user who cannot log in.
    pub fn rights_or_empty(&self, name: &str, token: Option<&ExternalUser>, database: &str) -> Rights {
        self.rights(name, token, database)
            .unwrap_or_else(|| Rights::new(name, database, Vec::new(), Vec::new()))
    }

    fn rights_of_roles(&self, name: &str, roles: Vec<Arc<str>>, database: &str) -> Rights {
        let home =
            self.users.get(name).and_then(|user| user.home_database.as_deref()).unwrap_or(DEFAULT_DATABASE);
        let applies = |(scope, privilege): &&(DatabaseScope, Privilege)| match (scope, &privilege.segment) {
            (_, Segment::Nodes(_) | Segment::Relationships(_)) if database == SYSTEM => false,
            // Every user may use `system`, so it must not give file access to a user with no other database.
            _ if database == SYSTEM && privilege.action == Action::Load && !privilege.is_denied => false,
            (DatabaseScope::All, _) => true,
            (DatabaseScope::Home, _) => self.resolve(home) == database,
            (DatabaseScope::Named(named), _) => **named == *database,
        };
        let all = roles.iter().filter_map(|role| self.roles.get(role)).flatten();
        let privileges = all.filter(applies).map(|(_, privilege)| privilege.clone()).collect();
        Rights::new(name, database, roles, privileges)
    }

    /// Returns whether any active user is allowed all of these DBMS actions.
    pub fn allows_any_user(&self, actions: &[Action]) -> bool {
        let mut all = self.users.keys().filter_map(|name| self.rights(name, None, SYSTEM));
        all.any(|rights| actions.iter().all(|action| rights.allows(&(*action).into())))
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

    /// Returns a channel with the version of the catalog. It changes once queries on `system` see that version.
    pub fn changes(&self) -> watch::Receiver<u128> {
        self.versions.subscribe()
    }

    /// Derives the catalog again from a scrubbed graph, because it has no checksum.
    pub fn refresh(&self, graph: &Graph) {
        let current = self.current.load_full();
        if graph.fingerprint() == current.version {
            self.current.compare_and_swap(&current, Arc::new(SystemCatalog::of(graph)));
        }
    }

    /// The placeholder graph used while loading a snapshot has the old graph's fingerprint, so the catalog is
    /// preserved.
    pub(crate) fn update(&self, graph: &Graph) {
        if graph.fingerprint() != self.load().version {
            self.current.store(Arc::new(SystemCatalog::of(graph)));
        }
    }

    /// Notifies [`SharedCatalog::changes`] that the view of the catalog has been published.
    pub(crate) fn announce(&self) {
        let version = self.load().version;
        self.versions.send_if_modified(|announced| std::mem::replace(announced, version) != version);
    }

    /// Waits until queries on `system` see the first transaction of the cluster.
    pub async fn wait_until_initialized(&self) {
        let is_ready = |announced: &u128| {
            let catalog = self.load();
            catalog.is_initialized() && catalog.version == *announced
        };
        let _ = self.changes().wait_for(is_ready).await;
    }
}
