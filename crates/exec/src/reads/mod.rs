//! The read set: records what a statement read, in enough detail to decide whether the effects of another
//! transaction change its result.
//!
//! It is used for optimistic transactions and locks (`docs/decisions/0501-reads-against-effects.md`). The
//! effects of the transactions that were committed in the meantime are compared with the read set; the store
//! keeps no version numbers for this. An effect only contains the new state. The old state, for example the
//! labels of a deleted node, is looked up in the graph on which the statement ran.

mod between;
mod ids;
mod lookups;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use rustc_hash::FxHashMap;
use samyama_graph::{Direction, Effect, Graph, NodeId, RelationshipId, Value};

use self::between::Between;
use self::ids::Ids;
use self::lookups::{Lookups, add_lookup, add_lookups, lookups_of};

/// What an id and an adjacency take in their hash tables.
const ID_BYTES: usize = 16;
const SIDE_BYTES: usize = 96;
/// Lists of names are searched linearly, and a statement can compute any number of names.
const NAMES_MAX: usize = 1_024;
/// Beyond these sizes, for one adjacency and for all, it is recorded without its types.
const ONE_SIDE_TYPES_BYTES_MAX: usize = 4 << 10;
const SIDE_TYPES_BYTES_MAX: usize = 8 << 20;

/// One thing that a statement read.
#[derive(Clone, Debug)]
pub enum Read {
    /// The existence, labels or properties of a node.
    Node(NodeId),
    Relationship(RelationshipId),
    /// Which relationships a node has.
    Adjacency(Side),
    /// Which nodes exist.
    AllNodes,
    /// Which nodes have a label.
    Label(Arc<str>),
    /// Which labels each node has. What a user with restricted rights sees depends on them.
    AllLabels,
    /// Which relationships with a type exist. None means all types.
    RelationshipType(Option<Arc<str>>),
    /// Which nodes with the label have properties that match the look-up.
    Index {
        label: Arc<str>,
        lookup: Lookup,
    },
    /// Which relationships with the type have properties that match the look-up.
    RelationshipIndex {
        type_name: Arc<str>,
        lookup: Lookup,
    },
    /// Which indexes and constraints exist.
    Schema,
    /// Which names of property keys exist, also those that no entity uses.
    PropertyKeys,
    /// Anything in the graph. Used when the reads cannot be described in more detail.
    Everything,
}

/// The relationships of a node in one direction. `types` restricts them; None means all types.
#[derive(Clone, Debug)]
pub struct Side {
    pub node: NodeId,
    pub direction: Direction,
    pub types: Option<TypeNames>,
}

pub type TypeNames = Arc<[Arc<str>]>;

/// A look-up by properties. It matches an entity that has all keys and whose values of the first keys equal
/// `equal`. A range on the next key is recorded as if it matched every value of that key.
#[derive(Clone, Debug)]
pub struct Lookup {
    pub keys: Arc<[Arc<str>]>,
    pub equal: Vec<Value>,
}

impl Lookup {
    /// Returns a look-up that matches every entity with the key.
    pub fn of_key(key: Arc<str>) -> Self {
        Self { keys: Arc::from([key]), equal: Vec::new() }
    }
}

/// The set of reads of a statement or transaction.
///
/// Its size is limited. With more than `READS_MAX` single nodes, relationships and adjacencies it becomes
/// [`Read::Everything`], which every effect changes.
#[derive(Clone, Debug, Default)]
pub struct ReadSet {
    /// None before the first read. Most statements record no reads, and the struct stays small for them.
    reads: Option<Box<Reads>>,
}

#[derive(Clone, Debug, Default)]
struct Reads {
    nodes: Ids<NodeId>,
    relationships: Ids<RelationshipId>,
    /// For each node and direction, the type restrictions of the reads. None means that all types were read.
    sides: FxHashMap<(NodeId, Direction), Option<Vec<TypeNames>>>,
    /// The memory of those restrictions, as if none were shared.
    side_types_bytes: usize,
    all_nodes: bool,
    all_labels: bool,
    labels: Vec<Arc<str>>,
    types: Vec<Option<Arc<str>>>,
    /// The index look-ups on nodes, by label.
    by_label: Vec<Lookups>,
    /// The index look-ups on relationships, by type.
    by_type: Vec<Lookups>,
    schema: bool,
    property_keys: bool,
    everything: bool,
}

impl ReadSet {
    pub const READS_MAX: usize = 65_536;

    pub fn add(&mut self, read: Read) {
        self.reads.get_or_insert_default().add(read);
    }

    /// Estimates the memory of the set.
    pub fn memory_bytes(&self) -> usize {
        let Some(reads) = &self.reads else { return 0 };
        let lookups = reads.by_label.iter().chain(&reads.by_type).map(|lookups| lookups.bytes);
        let ids = reads.nodes.len_max() + reads.relationships.len_max();
        ID_BYTES * ids
            + SIDE_BYTES * reads.sides.len()
            + reads.side_types_bytes
            + lookups.sum::<usize>()
            + names_bytes(reads.labels.iter().chain(reads.types.iter().flatten()))
    }

    /// Returns whether the set has become [`Read::Everything`].
    pub(crate) fn is_everything(&self) -> bool {
        self.reads.as_ref().is_some_and(|reads| reads.everything)
    }

    pub fn extend(&mut self, other: &ReadSet) {
        if let Some(more) = &other.reads {
            self.reads.get_or_insert_default().extend(more);
        }
    }

    /// Does the same as adding a [`Read::Index`], without cloning the names.
    pub(crate) fn add_node_lookup(&mut self, label: &Arc<str>, keys: &Arc<[Arc<str>]>, equal: Vec<Value>) {
        let reads = self.reads.get_or_insert_default();
        if !reads.everything {
            lookups_of(&mut reads.by_label, label, keys).add(equal);
        }
    }

    /// Returns whether `effects` change the result of any read.
    ///
    /// `before` is the graph on which the reads were made, without the reader's own changes (whatever the
    /// reader changes, it has also read). `after` is the graph with the effects.
    ///
    /// If the effects change a result, this always returns true, provided that `effects` are all effects
    /// between `before` and `after`. It can also return true when no result changes, because some reads are
    /// recorded coarsely: a range as every value of its key, a node with all its properties.
    pub fn changed_by(&self, effects: &[Effect], before: &Graph, after: &Graph) -> bool {
        let Some(reads) = &self.reads else { return false };
        let between = Between { reads, before, after };
        effects.iter().any(|effect| between.touches(effect))
    }
}

impl Reads {
    fn add(&mut self, read: Read) {
        match read {
            Read::PropertyKeys => self.property_keys = true,
            _ if self.everything => return,
            Read::Node(id) => self.nodes.insert(id),
            Read::Relationship(id) => self.relationships.insert(id),
            Read::Adjacency(Side { node, direction, types }) => {
                self.add_side((node, direction), types.as_ref());
            }
            Read::AllNodes => self.all_nodes = true,
            Read::AllLabels => self.all_labels = true,
            Read::Label(name) => add_new(&mut self.labels, name),
            Read::RelationshipType(name) => add_new(&mut self.types, name),
            Read::Index { label, lookup } => add_lookup(&mut self.by_label, label, lookup),
            Read::RelationshipIndex { type_name, lookup } => {
                add_lookup(&mut self.by_type, type_name, lookup);
            }
            Read::Schema => self.schema = true,
            Read::Everything => self.add_everything(),
        }
        self.keep_bounds();
    }

    fn add_side(&mut self, side: (NodeId, Direction), types: Option<&TypeNames>) {
        let known = self.sides.entry(side).or_insert_with(|| Some(Vec::new()));
        let Some(restrictions) = known else { return };
        if types.is_some_and(|types| restrictions.contains(types)) {
            return;
        }
        let bytes = types.map_or(0, |types| names_bytes(types.iter()));
        let has_room = names_bytes(restrictions.iter().flat_map(|types| types.iter())) + bytes
            <= ONE_SIDE_TYPES_BYTES_MAX
            && self.side_types_bytes + bytes <= SIDE_TYPES_BYTES_MAX;
        match types {
            Some(types) if has_room => {
                self.side_types_bytes += bytes;
                restrictions.push(Arc::clone(types));
            }
            _ => *known = None,
        }
    }

    fn add_everything(&mut self) {
        // PropertyKeys stays separate from `everything`: a transaction often creates property keys itself and
        // would otherwise conflict with that.
        *self = Self { everything: true, property_keys: self.property_keys, ..Self::default() };
    }

    fn keep_bounds(&mut self) {
        let exceeds = |nodes: usize, relationships: usize| {
            nodes + relationships + self.sides.len() > ReadSet::READS_MAX
        };
        let names = self.labels.len() + self.types.len() + self.by_label.len() + self.by_type.len();
        if names > NAMES_MAX
            || exceeds(self.nodes.len_max(), self.relationships.len_max())
                && exceeds(self.nodes.len(), self.relationships.len())
        {
            self.add_everything();
        }
    }

    fn extend(&mut self, other: &Reads) {
        self.property_keys |= other.property_keys;
        if other.everything {
            self.add_everything();
        }
        if self.everything {
            return;
        }
        self.nodes.extend(&other.nodes);
        self.relationships.extend(&other.relationships);
        for (side, types) in &other.sides {
            match types {
                None => self.add_side(*side, None),
                Some(types) => types.iter().for_each(|types| self.add_side(*side, Some(types))),
            }
        }
        self.all_nodes |= other.all_nodes;
        self.all_labels |= other.all_labels;
        self.schema |= other.schema;
        other.labels.iter().for_each(|name| add_new(&mut self.labels, name.clone()));
        other.types.iter().for_each(|name| add_new(&mut self.types, name.clone()));
        other.by_label.iter().for_each(|lookups| add_lookups(&mut self.by_label, lookups));
        other.by_type.iter().for_each(|lookups| add_lookups(&mut self.by_type, lookups));
        self.keep_bounds();
    }
}

fn names_bytes<'n>(names: impl Iterator<Item = &'n Arc<str>>) -> usize {
    names.map(|name| 2 * size_of_val(name) + name.len()).sum()
}

fn add_new<T: PartialEq>(list: &mut Vec<T>, name: T) {
    if !list.contains(&name) {
        list.push(name);
    }
}
