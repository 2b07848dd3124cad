//! Decodes the sections of a snapshot into flat arrays, and hashes their entities.
//!
//! The ids in a section depend on the sections before it. So a section is first decoded on its own, with relative
//! ids, then placed after its predecessor, and then resolved and hashed. Only the short second step is sequential.

use std::io::{self, Read};
use std::sync::Arc;
use std::thread::Scope;

use samyama_bytes::{FormatError, ReadBytes, malformed};

use super::id_codec::{IdGaps, NodeIds};
use super::snapshot::{END, NODES, RELATIONSHIPS, RawSection, SCHEMA, SECTION_BYTES, TOKENS, corrupt};
use super::value::decode_property;
use crate::fingerprint::Fact;
use crate::graph::draft::{property_fact, relationship_fact};
use crate::graph::scrub::node_facts;
use crate::graph::size::VALUE_BYTES;
use crate::limits::ENTITY_BYTES_MAX;
use crate::parallel::map_ahead;
use crate::store::record::Properties;
use crate::{Effect, KeyId, LabelId, NodeId, RelationshipEnds, RelationshipId, TokenKind, TypeId, Value};

/// The records and values that one section can have: a byte for each, and then the largest entity.
const ITEMS_MAX: usize = SECTION_BYTES + (ENTITY_BYTES_MAX / VALUE_BYTES) as usize + 1;

/// Keeps a small section of an untrusted file from decoding to gigabytes.
#[derive(Default)]
struct ItemCount(usize);

impl ItemCount {
    #[inline]
    fn add(&mut self, count: usize) -> Result<(), FormatError> {
        self.0 += count;
        if self.0 <= ITEMS_MAX { Ok(()) } else { malformed("a section has too many values") }
    }
}

pub(super) enum Section {
    Tokens(Vec<(TokenKind, Arc<str>)>),
    Nodes(Records, Lists<LabelId>),
    Relationships(Records, Vec<RelationshipEnds>),
    /// The effects that create indexes and constraints.
    Schema(Vec<Effect>),
}

/// What nodes and relationships have in common.
#[derive(Default)]
pub(super) struct Records {
    /// In ascending order.
    pub ids: Vec<u64>,
    properties: Lists<(KeyId, Value)>,
    /// The sum of all facts about these entities.
    pub fingerprint: u128,
}

/// One list per record, in a single allocation.
pub(super) struct Lists<T> {
    items: Vec<T>,
    /// A section has fewer than 2^32 bytes, and each item takes some of them.
    ends: Vec<u32>,
}

impl<T> Default for Lists<T> {
    fn default() -> Self {
        Self { items: Vec::new(), ends: Vec::new() }
    }
}

impl<T> Lists<T> {
    #[inline]
    pub fn get(&self, record: usize) -> &[T] {
        let start = record.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.items[start as usize..self.ends[record] as usize]
    }

    fn end_record(&mut self) {
        self.ends.push(self.items.len() as u32);
    }
}

impl Records {
    #[inline]
    pub fn properties(&self, record: usize) -> &Properties {
        self.properties.get(record)
    }

    pub fn has_properties(&self) -> bool {
        !self.properties.items.is_empty()
    }

    /// `take_own` reads what a record has between its id and its properties.
    fn decode(
        mut bytes: &[u8],
        mut take_own: impl FnMut(&mut &[u8]) -> Result<(), FormatError>,
    ) -> Result<Self, FormatError> {
        let (mut all, mut gaps, bytes) = (Self::default(), IdGaps::default(), &mut bytes);
        let mut items = ItemCount::default();
        while !bytes.is_empty() {
            items.add(1)?;
            all.ids.push(gaps.take(bytes)?);
            take_own(bytes)?;
            for _ in 0..bytes.take_count()? {
                let key = KeyId(bytes.take_uint_as()?);
                all.properties.items.push((key, decode_property(bytes, |count| items.add(count))?));
            }
            all.properties.end_record();
        }
        Ok(all)
    }

    /// Makes the ids absolute. `next` is the id after the last one of the preceding section.
    fn place(&mut self, next: &mut u64) {
        // An id that is too large is rejected when its entity is created.
        self.ids.iter_mut().for_each(|id| *id = id.saturating_add(*next));
        *next = self.ids.last().map_or(*next, |last| last.saturating_add(1));
    }

    fn hash(&mut self, fact: Fact, own_facts: impl Fn(usize, u64) -> u128) {
        for (record, id) in self.ids.iter().enumerate() {
            let properties = self.properties.get(record).iter();
            let facts = properties.map(|(key, value)| property_fact(fact, *id, *key, value));
            self.fingerprint =
                facts.fold(self.fingerprint.wrapping_add(own_facts(record, *id)), u128::wrapping_add);
        }
    }
}

/// Yields the sections after the header, up to the end section. The caller must stop at the first error.
pub(super) fn read_sections<'scope>(
    scope: &'scope Scope<'scope, '_>,
    threads: usize,
    input: &mut dyn Read,
) -> impl Iterator<Item = io::Result<Section>> {
    let mut is_done = false;
    let raw = std::iter::from_fn(move || {
        let section = (!is_done).then(|| RawSection::read(input))?;
        is_done = section.as_ref().map_or(true, |section| section.kind == END);
        Some(section)
    });
    let decoded = map_ahead(scope, threads, raw, |raw| decode(&raw?));
    let mut preceding = Preceding::default();
    let placed = decoded.filter_map(Result::transpose).map(move |section| preceding.place(section?));
    map_ahead(scope, threads, placed, |placed| {
        let (section, nodes) = placed?;
        resolve(section, &nodes)
    })
}

/// Returns None for the end section.
fn decode(raw: &RawSection) -> io::Result<Option<Section>> {
    let bytes = raw.verified()?;
    let section = match raw.kind {
        TOKENS => {
            take_all(bytes, |bytes| Ok((bytes.take_borsh()?, bytes.take_str()?.into()))).map(Section::Tokens)
        }
        NODES => decode_nodes(bytes),
        RELATIONSHIPS => decode_relationships(bytes),
        SCHEMA => take_all(bytes, take_schema).map(Section::Schema),
        END => return Ok(None),
        kind => malformed(format!("unknown section kind {kind}")),
    };
    section.map(Some).map_err(|error| corrupt(error.to_string()))
}

fn take_all<T>(
    mut bytes: &[u8],
    take: impl Fn(&mut &[u8]) -> Result<T, FormatError>,
) -> Result<Vec<T>, FormatError> {
    let mut items = ItemCount::default();
    std::iter::from_fn(|| (!bytes.is_empty()).then(|| items.add(1).and_then(|()| take(&mut bytes)))).collect()
}

fn take_schema(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    match bytes.take_borsh()? {
        (Some(constraint), index) => Ok(Effect::CreateConstraint { constraint, index }),
        (None, Some(index)) => Ok(Effect::CreateIndex(index)),
        (None, None) => malformed("neither an index nor a constraint"),
    }
}

fn decode_nodes(bytes: &[u8]) -> Result<Section, FormatError> {
    let mut labels = Lists::default();
    let records = Records::decode(bytes, |bytes| {
        for _ in 0..bytes.take_count()? {
            labels.items.push(LabelId(bytes.take_uint_as()?));
        }
        labels.end_record();
        Ok(())
    })?;
    Ok(Section::Nodes(records, labels))
}

/// The ends hold the positions of their nodes until they are resolved.
fn decode_relationships(bytes: &[u8]) -> Result<Section, FormatError> {
    let mut ends = Vec::new();
    let records = Records::decode(bytes, |bytes| {
        let (start, end) = (NodeId(bytes.take_uint()?), NodeId(bytes.take_uint()?));
        ends.push(RelationshipEnds { start, end, type_id: TypeId(bytes.take_uint_as()?) });
        Ok(())
    })?;
    Ok(Section::Relationships(records, ends))
}

/// What a section needs from those before it.
#[derive(Default)]
struct Preceding {
    nodes: Arc<NodeIds>,
    next_node: u64,
    /// None before the first section of relationships.
    next_relationship: Option<u64>,
}

impl Preceding {
    /// Returns the section with absolute ids, and the nodes that it can refer to.
    fn place(&mut self, mut section: Section) -> io::Result<(Section, Arc<NodeIds>)> {
        match &mut section {
            Section::Nodes(..) if self.next_relationship.is_some() => {
                return Err(corrupt("it has nodes after its relationships"));
            }
            Section::Nodes(records, _) => {
                records.place(&mut self.next_node);
                Arc::make_mut(&mut self.nodes).extend(&records.ids);
            }
            Section::Relationships(records, _) => {
                records.place(self.next_relationship.get_or_insert(0));
                return Ok((section, Arc::clone(&self.nodes)));
            }
            Section::Tokens(_) | Section::Schema(_) => {}
        }
        Ok((section, Arc::default()))
    }
}

fn resolve(mut section: Section, nodes: &NodeIds) -> io::Result<Section> {
    match &mut section {
        Section::Nodes(records, labels) => {
            records.hash(Fact::NodeProperty, |record, id| node_facts(NodeId(id), labels.get(record)));
        }
        Section::Relationships(records, ends) => {
            for node in ends.iter_mut().flat_map(|ends| [&mut ends.start, &mut ends.end]) {
                *node =
                    nodes.get(node.0).ok_or_else(|| corrupt(format!("no node at position {}", node.0)))?;
            }
            let own = |record: usize, id| relationship_fact(RelationshipId(id), ends[record]);
            records.hash(Fact::RelationshipProperty, own);
        }
        Section::Tokens(_) | Section::Schema(_) => {}
    }
    Ok(section)
}
