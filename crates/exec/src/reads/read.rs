//! The kinds of reads.

use std::sync::Arc;

use samyama_graph::{Direction, EntityKind, Graph, IndexRange, KeyId, NodeId, RelationshipId, Value};

/// A node or a relationship.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Entity {
    Node(NodeId),
    Relationship(RelationshipId),
}

impl Entity {
    pub(crate) fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Node(id) => Some(Entity::Node(*id)),
            Value::Relationship(id) => Some(Entity::Relationship(*id)),
            _ => None,
        }
    }

    /// Returns its number in a bitmap that holds both kinds.
    pub(super) fn number(self) -> u64 {
        match self {
            Entity::Node(id) => id.0,
            Entity::Relationship(id) => id.0 | 1 << 62,
        }
    }

    pub fn exists(self, graph: &Graph) -> bool {
        match self {
            Entity::Node(id) => graph.node_exists(id),
            Entity::Relationship(id) => graph.relationship(id).is_some(),
        }
    }

    pub fn property(self, graph: &Graph, key: KeyId) -> Value {
        match self {
            Entity::Node(id) => graph.node_property(id, key),
            Entity::Relationship(id) => graph.relationship_property(id, key),
        }
    }

    /// Yields its labels or its type.
    pub(crate) fn kinds(self, graph: &Graph) -> impl Iterator<Item = EntityKind> {
        let (labels, ends) = match self {
            Entity::Node(id) => (Some(graph.labels(id)), None),
            Entity::Relationship(id) => (None, graph.relationship(id)),
        };
        let labels = labels.into_iter().flatten().map(EntityKind::Node);
        labels.chain(ends.map(|ends| EntityKind::Relationship(ends.type_id)))
    }
}

/// A dependency of a statement's result.
#[derive(Clone, Debug)]
pub enum Read {
    /// The existence and the labels of a node, but not its properties.
    Node(NodeId),
    /// The existence of a relationship, but not its properties.
    Relationship(RelationshipId),
    Property(Entity, Arc<str>),
    /// The existence, the labels and all properties.
    Content(Entity),
    /// The same, with the intent to change or delete the entity.
    ForUpdate(Entity),
    /// Which relationships a node has.
    Adjacency(AdjList),
    /// Which of those lead to one neighbor.
    AdjacencyTowards(AdjList, NodeId),
    /// Which nodes exist.
    AllNodes,
    /// Which nodes have a label.
    Label(Arc<str>),
    /// That no existing node gains or loses a label. None means any label.
    LabelChanges(Option<Arc<str>>),
    /// Which relationships with a type exist. None means all types.
    RelationshipType(Option<Arc<str>>),
    /// Which nodes match, and their values of the lookup's keys. None means any label.
    NodesMatching(Option<Arc<str>>, Lookup),
    /// The same for the relationships of a type.
    RelationshipsMatching(Arc<str>, Lookup),
    /// Only non-transactional state, such as token names. Never conflicts.
    Names,
    /// Which indexes and constraints exist.
    Schema,
    /// That a label or type gets no new constraint.
    SchemaOf(EntityKind),
    /// That an index is not dropped.
    Index(Arc<str>),
    /// For a procedure that does not declare its reads.
    Everything,
}

impl Read {
    pub(crate) fn existence(entity: Entity) -> Self {
        match entity {
            Entity::Node(id) => Read::Node(id),
            Entity::Relationship(id) => Read::Relationship(id),
        }
    }
}

/// The class of the read that was in a conflict. It selects the reads that take update locks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadKind {
    Existence,
    Property(Arc<str>),
    Content,
    Adjacency,
    Predicate,
    /// The schema, changes of a label, or everything.
    Global,
}

/// The relationships of a node in one direction. `types` restricts them; None means all types.
#[derive(Clone, Debug)]
pub struct AdjList {
    pub node: NodeId,
    pub direction: Direction,
    pub types: Option<Arc<[Arc<str>]>>,
}

/// A predicate that matches an entity which has all keys, with values in the range.
#[derive(Clone, Debug, Default)]
pub struct Lookup {
    pub keys: Arc<[Arc<str>]>,
    pub range: IndexRange,
}

impl Lookup {
    /// Returns a lookup that matches every entity with the key.
    pub fn for_key(key: Arc<str>) -> Self {
        Self { keys: Arc::from([key]), range: IndexRange::default() }
    }
}
