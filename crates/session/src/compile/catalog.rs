//! The planner's catalog of names, counts and indexes, encoded as MessagePack.

use std::collections::{BTreeMap, HashSet};

use samyama_graph::{Direction, EntityKind, Graph, IndexDefinition, IndexKind, KeyId, LabelId, TypeId};
use serde::Serialize;

type PatternDegrees<'a> = BTreeMap<&'a str, BTreeMap<&'a str, (u64, u64)>>;

#[derive(Serialize)]
pub struct Catalog<'a> {
    nodes: u64,
    relationships: u64,
    labels: BTreeMap<&'a str, u64>,
    types: BTreeMap<&'a str, u64>,
    keys: Vec<&'a str>,
    indexes: Vec<Index<'a>>,
    patterns: PatternDegrees<'a>,
    /// The database name if it is composite, otherwise empty.
    composite: &'a str,
}

/// The maximum number of (label, relationship type) counts in the catalog. Above it, all are omitted.
const PATTERNS_MAX: u32 = 4_096;
/// If the graph has more indexes than this, the catalog has only those that the query may use.
const UNFILTERED_INDEXES_MAX: usize = 64;
/// Labels, types and keys are filtered in the same way above this size.
const NAMES_BYTES_MAX: usize = 1 << 20;

/// Searching a longer query for each name would take too long.
const SEARCHED_TEXT_BYTES_MAX: usize = 1_024;

/// Estimates a name's memory, both encoded and in Python.
fn name_bytes(name: &str) -> usize {
    128 + 8 * name.len()
}

fn names_fit<'a>(mut names: impl Iterator<Item = &'a str>) -> bool {
    names.try_fold(NAMES_BYTES_MAX, |budget, name| budget.checked_sub(name_bytes(name))).is_some()
}

fn pattern_names<'a>(patterns: &PatternDegrees<'a>) -> impl Iterator<Item = &'a str> {
    patterns.iter().flat_map(|(label, types)| types.keys().chain([label])).copied()
}

impl Catalog<'_> {
    /// Estimates the memory that a compilation needs for the catalog.
    pub fn memory_bytes(&self) -> usize {
        let index_bytes =
            self.indexes.iter().flat_map(|index| index.keys.iter().chain([&index.name, &index.label]));
        let names = self.labels.keys().chain(self.types.keys()).chain(&self.keys);
        names.chain(index_bytes).copied().chain(pattern_names(&self.patterns)).map(name_bytes).sum()
    }

    pub fn encode(self) -> Result<Vec<u8>, rmp_serde::encode::Error> {
        rmp_serde::to_vec_named(&self)
    }
}

#[derive(Serialize)]
struct Index<'a> {
    name: &'a str,
    /// `range`, `text`, `point`, `fulltext` or `vector`.
    kind: &'static str,
    /// `node` or `relationship`.
    entity: &'static str,
    /// The label or the relationship type.
    label: &'a str,
    keys: Vec<&'a str>,
    unique: bool,
    entries: u64,
    distinct: u64,
}

pub fn for_query<'a>(graph: &'a Graph, text: &str, composite: &'a str) -> Catalog<'a> {
    let (label_count, type_count, key_count) = graph.token_counts();
    let labels = (0..label_count).map(|id| LabelId(id as u16)).map(|id| (&**graph.label_name(id), id));
    let types =
        (0..type_count).map(|id| TypeId(id as u16)).map(|id| (&**graph.relationship_type_name(id), id));
    let keys = (0..key_count).map(|id| &**graph.property_key_name(KeyId(id)));
    let names =
        labels.clone().map(|entry| entry.0).chain(types.clone().map(|entry| entry.0)).chain(keys.clone());
    let has_few_names = names_fit(names);
    let has_small_indexes = names_fit(graph.indexes().flat_map(|index| {
        key_names(graph, &index.keys).into_iter().chain([&index.name, describe_entity(graph, index.entity).1])
    }));
    let words = QueryWords::new(
        text,
        !has_few_names || !has_small_indexes || graph.indexes().nth(UNFILTERED_INDEXES_MAX).is_some(),
    );
    let is_usable = |index: &IndexDefinition| match index.kind {
        IndexKind::Vector { .. } => words.may_contain(&index.name),
        _ => key_names(graph, &index.keys).iter().all(|key| words.may_contain(key)),
    };
    // The name of a type is repeated for each label.
    let mut patterns = patterns(graph, label_count, type_count, &words);
    if !names_fit(pattern_names(&patterns)) {
        patterns.clear();
    }
    // Any number of stored names can consist of the words of the text. Omitting one changes only estimates and warnings.
    let mut budget_bytes = NAMES_BYTES_MAX + name_bytes(text);
    let mut is_included = |name: &str| {
        if has_few_names || words.contains(name) {
            return true;
        }
        let fits = name.len() <= text.len() && name_bytes(name) <= budget_bytes && words.may_contain(name);
        budget_bytes -= usize::from(fits) * name_bytes(name);
        fits
    };
    Catalog {
        nodes: graph.node_count(),
        relationships: graph.relationship_count(),
        labels: labels
            .filter(|entry| is_included(entry.0))
            .map(|(name, id)| (name, graph.label_count(id)))
            .collect(),
        types: types
            .filter(|entry| is_included(entry.0))
            .map(|(name, id)| (name, graph.type_count(id)))
            .collect(),
        keys: keys.filter(|name| is_included(name)).collect(),
        patterns,
        composite,
        indexes: graph
            .indexes()
            .filter(|index| !index.kind.is_ordered() || graph.is_available(index))
            .map(|index| (index, describe_entity(graph, index.entity)))
            .filter(|(index, (_, label))| words.may_contain(label) && (has_small_indexes || is_usable(index)))
            .map(|(index, entity)| describe_index(graph, index, entity))
            .collect(),
    }
}

/// Returns, by label and by relationship type, how many relationships start at nodes with the label, and how
/// many end there. The empty type stands for any type. A pair is included if the query can name its label or its type.
fn patterns<'a>(graph: &'a Graph, labels: u32, types: u32, words: &QueryWords<'_>) -> PatternDegrees<'a> {
    let mut degrees = BTreeMap::new();
    if labels.saturating_mul(types.max(1)) > PATTERNS_MAX {
        return degrees;
    }
    let all: Vec<_> = (0..types).map(|id| TypeId(id as u16)).collect();
    let named: Vec<_> =
        all.iter().copied().filter(|id| words.may_contain(graph.relationship_type_name(*id))).collect();
    for label in (0..labels).map(|id| LabelId(id as u16)) {
        let is_named = words.may_contain(graph.label_name(label));
        let count = |type_id| {
            let degree = |direction| graph.pattern_count(label, direction, type_id);
            (degree(Direction::Outgoing), degree(Direction::Incoming))
        };
        let mut by_type = BTreeMap::from([("", count(None))]);
        for &type_id in if is_named { &all } else { &named } {
            let counts = count(Some(type_id));
            if counts != (0, 0) {
                by_type.insert(graph.relationship_type_name(type_id).as_ref(), counts);
            }
        }
        if is_named || by_type.len() > 1 {
            degrees.insert(graph.label_name(label).as_ref(), by_type);
        }
    }
    degrees
}

fn describe_index<'a>(
    graph: &'a Graph,
    index: &'a IndexDefinition,
    (entity, label): (&'static str, &'a str),
) -> Index<'a> {
    let unique = index.owner.is_some();
    let (entries, distinct) = match index.entity {
        _ if !unique || !graph.is_populating(index.id) => graph.index_statistics(index.id),
        EntityKind::Node(label) => [graph.label_count(label); 2].into(),
        EntityKind::Relationship(type_id) => [graph.type_count(type_id); 2].into(),
    };
    let kind = match index.kind {
        IndexKind::Range => "range",
        IndexKind::Text => "text",
        IndexKind::Point => "point",
        IndexKind::Fulltext { .. } => "fulltext",
        IndexKind::Vector { .. } => "vector",
    };
    Index {
        name: &index.name,
        kind,
        entity,
        label,
        keys: key_names(graph, &index.keys),
        unique,
        entries,
        distinct,
    }
}

fn describe_entity(graph: &Graph, entity: EntityKind) -> (&'static str, &str) {
    match entity {
        EntityKind::Node(label) => ("node", graph.label_name(label)),
        EntityKind::Relationship(type_id) => ("relationship", graph.relationship_type_name(type_id)),
    }
}

fn key_names<'a>(graph: &'a Graph, keys: &[KeyId]) -> Vec<&'a str> {
    keys.iter().map(|key| graph.property_key_name(*key).as_ref()).collect()
}

/// The words of a query, used to select the indexes and labels for its catalog. The planner cannot use any
/// others, and serializing thousands takes longer than planning. None selects all.
struct QueryWords<'a> {
    text: &'a str,
    selected: Option<HashSet<&'a str>>,
}

impl<'a> QueryWords<'a> {
    /// Returns the words of `text`. Unless the schema is large, all are selected, because the planner caches
    /// a catalog that does not change from one query to the next.
    fn new(text: &'a str, is_large: bool) -> Self {
        // Names that are written with escapes are not among the words.
        let is_plain = !text.contains("\\u");
        Self {
            text,
            selected: (is_plain && is_large).then(|| text.split(|c| !is_word_character(c)).collect()),
        }
    }

    fn contains(&self, word: &str) -> bool {
        word.len() <= self.text.len() && self.selected.as_ref().is_some_and(|words| words.contains(word))
    }

    /// Returns true if the query may contain this name. A name such as `Blood type` is several words of the text.
    fn may_contain(&self, name: &str) -> bool {
        let Some(words) = &self.selected else { return true };
        // Any number of names can consist of the same words and different punctuation.
        let occurs = || {
            self.text.len() > SEARCHED_TEXT_BYTES_MAX
                || self.text.contains(&name.replace('`', "``"))
                || self.text.contains(name)
        };
        name.len() <= self.text.len()
            && name.split(|c| !is_word_character(c)).all(|word| words.contains(word))
            && occurs()
    }
}

fn is_word_character(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_cover_every_name_in_a_query() {
        let text = "MATCH (n:Person&`Blood type`)-[:KNOWS]->(:Größe {`a-b`: 1}) RETURN n:`-x`";
        let words = QueryWords::new(text, true);
        for name in ["Person", "Blood type", "KNOWS", "Größe", "a-b", "-x", ""] {
            assert!(words.may_contain(name), "{name}");
        }
        for name in ["Perso", "Persons", "knows", "Other", "Blood!type", "!?"] {
            assert!(!words.may_contain(name), "{name}");
        }
        assert!(QueryWords::new(text, false).may_contain("Other"));
    }
}
