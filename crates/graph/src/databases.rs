//! The databases of a cluster and their aliases, as the log and the snapshots contain them. Only the graph of the
//! system database has any. Its own database, which every cluster has, is not listed.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::fingerprint::{Fact, FactHasher};
use crate::{Map, Value};

/// A database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseRecord {
    /// The Raft group that keeps its log. A group is used for one database only, even after that was dropped. A
    /// composite database has no log and the group 0.
    pub group: u32,
    /// The UUID of the database, which is part of every element id.
    pub uuid: Arc<str>,
    /// The first members of its group. All of them write the same first entry, which contains them. There are none
    /// if the database begins with a seed: then the node that has the seed begins the group.
    pub initial_members: Vec<InitialMember>,
    /// How many members keep the database and vote, and how many keep it and do not. None if all members of the
    /// cluster keep it, and vote if they do so in the cluster.
    pub topology: Option<Topology>,
    pub is_composite: bool,
    pub is_stopped: bool,
    pub is_read_only: bool,
    /// Milliseconds since the epoch.
    pub created_ms: i64,
    /// When it was last started or stopped, in milliseconds since the epoch.
    pub changed_ms: i64,
}

/// See [`DatabaseRecord::topology`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Topology {
    pub primaries: u32,
    pub secondaries: u32,
}

/// A node with its addresses at the time when the database was created.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InitialMember {
    pub node: u64,
    pub peer: Arc<str>,
    pub bolt: Arc<str>,
    pub http: Arc<str>,
}

/// What an alias stands for.
#[derive(Clone, Debug, Default)]
pub struct Alias {
    /// The name of the database.
    pub database: Arc<str>,
    /// What the user has noted about a graph of a composite database.
    pub properties: Arc<Map>,
}

/// The members of the cluster that should keep a database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// Those that vote, with the one that should lead first.
    pub primaries: Vec<u64>,
    /// Those that only follow.
    pub secondaries: Vec<u64>,
}

impl DatabaseRecord {
    /// Returns which members of the cluster should keep the database. `members` are all members, each with
    /// whether it votes in the cluster.
    ///
    /// Each database draws its own order of the members. So the databases are spread over them, and few have to
    /// move when a member comes or goes. Their members lead in turn, so that all lead equally many.
    pub fn placement(&self, members: &[(u64, bool)]) -> Placement {
        let rank =
            |node: u64| FactHasher::new(Fact::Database).word(u64::from(self.group)).word(node).finish();
        let mut ranked = members.to_vec();
        ranked.sort_by_key(|(node, _)| rank(*node));
        let voters = ranked.iter().filter(|(_, votes)| *votes).map(|(node, _)| *node);
        let primaries = self.topology.map_or(usize::MAX, |topology| topology.primaries as usize);
        let mut primaries: Vec<u64> = voters.take(primaries).collect();
        primaries.sort_unstable();
        if !primaries.is_empty() {
            let first = self.group as usize % primaries.len();
            primaries.rotate_left(first);
        }
        let others = ranked.iter().map(|(node, _)| *node).filter(|node| !primaries.contains(node));
        let secondaries = self.topology.map_or(usize::MAX, |topology| topology.secondaries as usize);
        Placement { secondaries: others.take(secondaries).collect(), primaries }
    }
}

/// All databases and aliases.
#[derive(Clone, Debug, Default)]
pub struct Databases {
    pub(crate) records: BTreeMap<Arc<str>, Arc<DatabaseRecord>>,
    pub(crate) aliases: BTreeMap<Arc<str>, Alias>,
    /// The highest group that any database has had.
    pub(crate) last_group: u32,
    /// The sum of the hashes of all facts.
    fingerprint: u128,
}

/// What a graph without databases has.
pub(crate) static NO_DATABASES: Databases =
    Databases { records: BTreeMap::new(), aliases: BTreeMap::new(), last_group: 0, fingerprint: 0 };

impl Databases {
    /// Returns the database with this name, which is in lower case.
    pub fn get(&self, name: &str) -> Option<&Arc<DatabaseRecord>> {
        self.records.get(name)
    }

    /// Yields all databases, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<DatabaseRecord>)> {
        self.records.iter()
    }

    /// Returns the database that an alias stands for.
    pub fn target(&self, alias: &str) -> Option<&Arc<str>> {
        self.aliases.get(alias).map(|alias| &alias.database)
    }

    /// Returns the properties of an alias.
    pub fn properties(&self, alias: &str) -> Option<&Arc<Map>> {
        self.aliases.get(alias).map(|alias| &alias.properties)
    }

    /// Yields all aliases with the databases that they stand for, by name.
    pub fn aliases(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<str>)> {
        self.aliases.iter().map(|(name, alias)| (name, &alias.database))
    }

    /// Returns the group for the next database.
    pub fn next_group(&self) -> u32 {
        self.last_group + 1
    }

    /// Returns a number that differs between different databases and aliases.
    pub fn fingerprint(&self) -> u128 {
        self.fingerprint
    }

    /// Creates, replaces or (with None) removes a database.
    pub(crate) fn set(&mut self, name: &Arc<str>, record: Option<&Arc<DatabaseRecord>>) {
        let before = match record {
            Some(record) => self.records.insert(Arc::clone(name), Arc::clone(record)),
            None => self.records.remove(name),
        };
        self.note(before.map(|one| fact(name, &one)), record.map(|one| fact(name, one)));
        let last = record.map_or(0, |record| record.group).max(self.last_group);
        let before = std::mem::replace(&mut self.last_group, last);
        self.note(group_fact(before), group_fact(last));
    }

    /// Creates, replaces or (with None) removes an alias.
    pub(crate) fn set_alias(&mut self, name: &Arc<str>, target: Option<&Alias>) {
        let before = match target {
            Some(target) => self.aliases.insert(Arc::clone(name), target.clone()),
            None => self.aliases.remove(name),
        };
        self.note(before.map(|one| alias_fact(name, &one)), target.map(|one| alias_fact(name, one)));
    }

    fn note(&mut self, before: Option<u128>, after: Option<u128>) {
        let change = after.unwrap_or(0).wrapping_sub(before.unwrap_or(0));
        self.fingerprint = self.fingerprint.wrapping_add(change);
    }

    /// Computes the fingerprint again, to check it.
    pub(crate) fn recomputed_fingerprint(&self) -> u128 {
        let databases = self.records.iter().map(|(name, record)| fact(name, record));
        let aliases = self.aliases.iter().map(|(name, target)| alias_fact(name, target));
        databases.chain(aliases).chain(group_fact(self.last_group)).fold(0, u128::wrapping_add)
    }
}

fn fact(name: &str, record: &DatabaseRecord) -> u128 {
    let mut hasher = FactHasher::new(Fact::Database);
    hasher.bytes(name.as_bytes()).word(u64::from(record.group)).bytes(record.uuid.as_bytes());
    for initial_member in &record.initial_members {
        hasher.word(initial_member.node);
        for address in [&initial_member.peer, &initial_member.bolt, &initial_member.http] {
            hasher.bytes(address.as_bytes());
        }
    }
    let topology = record.topology.map_or([0, 0], |topology| [topology.primaries + 1, topology.secondaries]);
    for number in topology {
        hasher.word(u64::from(number));
    }
    for flag in [record.is_composite, record.is_stopped, record.is_read_only] {
        hasher.word(u64::from(flag));
    }
    hasher.word(record.created_ms as u64).word(record.changed_ms as u64).finish()
}

fn alias_fact(name: &str, target: &Alias) -> u128 {
    let mut hasher = FactHasher::new(Fact::Alias);
    hasher.bytes(name.as_bytes()).bytes(target.database.as_bytes());
    if !target.properties.is_empty() {
        hasher.value(&Value::Map(Arc::clone(&target.properties)));
    }
    hasher.finish()
}

/// Returns None if no database was ever created.
fn group_fact(last_group: u32) -> Option<u128> {
    (last_group > 0).then(|| FactHasher::new(Fact::LastGroup).word(u64::from(last_group)).finish())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Effect;
    use crate::{Draft, decode_effect, encode_effect, read_snapshot};

    fn set(name: &str, group: u32) -> Effect {
        let initial_member =
            InitialMember { node: 3, peer: "h:7688".into(), bolt: "h:7687".into(), http: "".into() };
        let record = DatabaseRecord {
            group,
            uuid: "u".into(),
            initial_members: vec![initial_member],
            topology: Some(Topology { primaries: 3, secondaries: 1 }),
            is_read_only: true,
            created_ms: 5,
            changed_ms: -6,
            ..DatabaseRecord::default()
        };
        Effect::SetDatabase { name: name.into(), database: Some(Arc::new(record)) }
    }

    #[test]
    fn databases_are_spread_and_few_move_when_a_member_comes() {
        let place = |group, members: u64, topology| {
            let record = DatabaseRecord { group, topology, ..DatabaseRecord::default() };
            // The last member does not vote.
            let members: Vec<_> = (1..=members).map(|node| (node, node < members)).collect();
            record.placement(&members)
        };
        let all = place(1, 4, None);
        assert_eq!((all.primaries.len(), &all.secondaries[..]), (3, &[4][..]));
        let two = Some(Topology { primaries: 2, secondaries: 1 });
        let (mut leads, mut moved) = ([0; 6], 0);
        for group in 1..=300 {
            let placement = place(group, 6, two);
            assert!(placement.primaries.len() == 2 && placement.secondaries.len() == 1);
            leads[placement.primaries[0] as usize] += 1;
            let before = place(group, 5, two).primaries;
            moved += before.iter().filter(|node| !placement.primaries.contains(node)).count();
        }
        assert!(leads[1..].iter().all(|count| (30..90).contains(count)), "{leads:?}");
        assert!((60..180).contains(&moved), "{moved} of 600 places have moved, and a fifth is expected");
    }

    #[test]
    fn effects_and_snapshots_keep_databases_and_never_give_a_group_twice() {
        let drop_films = Effect::SetDatabase { name: "films".into(), database: None };
        let alias = |target: Option<&str>, properties: Map| {
            let properties = Arc::new(properties);
            let target = target.map(|name| Alias { database: name.into(), properties });
            Effect::SetAlias { name: "b".into(), target }
        };
        let noted = Map::from_pairs([("region".into(), Value::from("north"))]);
        let plain = alias(Some("books"), Map::new());
        let effects = [set("books", 1), plain, alias(Some("books"), noted), set("films", 2), drop_films];
        let mut draft = Draft::default();
        for effect in &effects {
            let (mut bytes, mut again) = (Vec::new(), Vec::new());
            encode_effect(effect, &mut bytes);
            let decoded = decode_effect(&mut &bytes[..]).expect("an effect");
            encode_effect(&decoded, &mut again);
            assert_eq!(bytes, again);
            draft.apply(&decoded).expect("it fits every graph");
            let snapshot = draft.view().to_snapshot_bytes().expect("it fits into memory");
            let loaded = read_snapshot(&mut &snapshot[..]).expect("a snapshot");
            loaded.verify().expect("the fingerprint is right");
            assert_eq!(loaded.fingerprint(), draft.fingerprint());
            assert_eq!(loaded.databases().next_group(), draft.databases().next_group());
        }
        let databases = draft.databases();
        assert_eq!(databases.next_group(), 3);
        assert_eq!(databases.target("b").map(|name| &**name), Some("books"));
        assert!(
            databases.get("films").is_none() && databases.get("books").is_some_and(|one| one.is_read_only)
        );
        assert!(databases.properties("b").is_some_and(|map| map.contains_key("region")));
        let empty = Draft::default().fingerprint();
        for effect in [alias(None, Map::new()), Effect::SetDatabase { name: "books".into(), database: None }]
        {
            draft.apply(&effect).expect("it fits");
        }
        assert_ne!(draft.fingerprint(), empty, "the last group is remembered");
    }
}
