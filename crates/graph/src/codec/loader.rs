//! Builds a graph from the sections of a snapshot, in two steps that can run on two threads: [`LoadedRecords::decode`]
//! reads the bytes of a section, and [`Loader::load`] adds its records to the graph.

use samyama_bytes::{FormatError, ReadBytes, malformed};

use super::effect::*;
use super::id_codec::LoadedIds;
use super::snapshot::{NODES, RELATIONSHIPS, SCHEMA, TOKENS};
use crate::{
    ApplyError, Effect, Graph, KeyId, LabelId, NodeId, RelationshipEnds, RelationshipId, TokenKind, TypeId,
    Value,
};

/// A decoded section. Labels and properties are stored in two flat lists to avoid per-record allocations.
#[derive(Default)]
pub(super) struct LoadedRecords {
    records: Vec<LoadedRecord>,
    labels: Vec<LabelId>,
    properties: Vec<(KeyId, Value)>,
}

/// `labels` and `properties` are the record's item counts in those lists.
pub(super) enum LoadedRecord {
    Token(TokenKind, Box<str>),
    Node {
        id: NodeId,
        labels: usize,
        properties: usize,
    },
    Relationship {
        id: RelationshipId,
        ends: RelationshipEnds,
        properties: u32,
    },
    /// An effect that creates an index or a constraint.
    Schema(Box<Effect>),
}

impl LoadedRecords {
    pub(super) fn decode(kind: u8, mut bytes: &[u8], ids: &mut LoadedIds) -> Result<Self, FormatError> {
        let (mut all, bytes) = (LoadedRecords::default(), &mut bytes);
        while !bytes.is_empty() {
            let record = match kind {
                TOKENS => LoadedRecord::Token(bytes.take_borsh()?, bytes.take_str()?.into()),
                NODES => all.take_node(bytes, ids)?,
                RELATIONSHIPS => all.take_relationship(bytes, ids)?,
                SCHEMA => LoadedRecord::Schema(Box::new(take_schema(bytes)?)),
                _ => return malformed(format!("unknown section kind {kind}")),
            };
            all.records.push(record);
        }
        Ok(all)
    }

    /// Yields each record with its labels and properties.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&LoadedRecord, &[LabelId], &[(KeyId, Value)])> {
        let (mut all_labels, mut all_properties) = (&self.labels[..], &self.properties[..]);
        self.records.iter().map(move |record| {
            let (labels, properties) = match *record {
                LoadedRecord::Node { labels, properties, .. } => (labels, properties),
                LoadedRecord::Relationship { properties, .. } => (0, properties as usize),
                LoadedRecord::Token(..) | LoadedRecord::Schema(_) => (0, 0),
            };
            (record, next(&mut all_labels, labels), next(&mut all_properties, properties))
        })
    }

    fn take_node(&mut self, bytes: &mut &[u8], ids: &mut LoadedIds) -> Result<LoadedRecord, FormatError> {
        let id = ids.take_new_node(bytes)?;
        let labels = bytes.take_count()?;
        for _ in 0..labels {
            self.labels.push(LabelId(bytes.take_uint_as()?));
        }
        Ok(LoadedRecord::Node { id, labels, properties: append_properties(bytes, &mut self.properties)? })
    }

    fn take_relationship(
        &mut self,
        bytes: &mut &[u8],
        ids: &mut LoadedIds,
    ) -> Result<LoadedRecord, FormatError> {
        let id = RelationshipId(ids.relationship_gaps.take(bytes)?);
        let (start, end) = (ids.take_known_node(bytes)?, ids.take_known_node(bytes)?);
        let ends = RelationshipEnds { start, end, type_id: TypeId(bytes.take_uint_as()?) };
        // A section has fewer than 2^32 bytes, and each property takes some of them.
        let properties = append_properties(bytes, &mut self.properties)? as u32;
        Ok(LoadedRecord::Relationship { id, ends, properties })
    }
}

fn take_schema(bytes: &mut &[u8]) -> Result<Effect, FormatError> {
    match bytes.take_borsh()? {
        (Some(constraint), index) => Ok(Effect::CreateConstraint { constraint, index }),
        (None, Some(index)) => Ok(Effect::CreateIndex(index)),
        (None, None) => malformed("neither an index nor a constraint"),
    }
}

/// A graph that is being loaded. It has no adjacency and no indexes yet.
#[derive(Default)]
pub(super) struct Loader {
    graph: Graph,
    /// The effects that create indexes and constraints. They are applied last.
    schema: Vec<Effect>,
}

impl Loader {
    pub(super) fn load(&mut self, section: LoadedRecords) -> Result<(), ApplyError> {
        let graph = &mut self.graph;
        for (record, labels, properties) in section.iter() {
            match record {
                LoadedRecord::Token(kind, name) => {
                    let id = graph.tokens.names(*kind).len();
                    graph.change(&Effect::CreateToken { kind: *kind, id, name: (**name).into() })?;
                }
                LoadedRecord::Node { id, .. } => {
                    graph.create_node(*id, labels, properties)?;
                }
                LoadedRecord::Relationship { id, ends, .. } => {
                    graph.record_relationship(*id, *ends, properties)?;
                }
                LoadedRecord::Schema(effect) => self.schema.push((**effect).clone()),
            }
        }
        Ok(())
    }

    /// Builds the adjacency and indexes in parallel.
    pub(super) fn finish(self) -> Result<Graph, ApplyError> {
        let Loader { mut graph, schema } = self;
        graph.build_adjacency(|graph| schema.iter().try_for_each(|effect| graph.change(effect)))?;
        Ok(graph)
    }
}

/// Takes the first `count` items off a slice.
fn next<'a, T>(items: &mut &'a [T], count: usize) -> &'a [T] {
    let (first, rest) = items.split_at(count);
    *items = rest;
    first
}
