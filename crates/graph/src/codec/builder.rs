//! Writes a new graph in the format of `docs/format/snapshot_content.md`, record by record, without building the
//! graph in memory. The header and the tokens come first in that format, but are known last, so
//! [`SnapshotBuilder::start`] returns them separately.

use samyama_bytes::{WriteBytes, to_borsh};

use super::effect::put_properties;
use super::snapshot::{
    END, HEADER, Header, MAGIC, NODES, RELATIONSHIPS, SECTION_BYTES, TOKENS, VERSION, section_header,
};
use crate::fingerprint::{Fact, FactHasher};
use crate::{KeyId, LabelId, NodeId, TokenKind, TypeId, Value};

/// No id is skipped, so the position of a node is its id (`id_codec.rs`).
const NO_GAP: u64 = 0;

/// Accepts all nodes, then all relationships. Validation is left to `read_snapshot`.
#[derive(Default)]
pub struct SnapshotBuilder {
    nodes: u64,
    relationships: u64,
    fingerprint: u128,
    /// The records of the section that is being filled.
    records: Vec<u8>,
    /// Finished sections that have not been taken yet.
    sections: Vec<u8>,
}

impl SnapshotBuilder {
    /// Returns the numbers of nodes and of relationships so far.
    pub fn counts(&self) -> (u64, u64) {
        (self.nodes, self.relationships)
    }

    /// Adds a node with the next id. Labels and keys are sorted and distinct, and no value is null.
    pub fn add_node(&mut self, labels: &[LabelId], properties: &[(KeyId, Value)]) {
        assert!(self.relationships == 0, "all nodes come before the first relationship");
        let id = self.nodes;
        self.nodes += 1;
        self.track_fact(FactHasher::new(Fact::Node).word(id));
        self.records.put_uint(NO_GAP);
        self.records.put_uint(labels.len() as u64);
        for label in labels.iter().map(|label| u64::from(label.0)) {
            self.records.put_uint(label);
            self.track_fact(FactHasher::new(Fact::Label).word(id).word(label));
        }
        self.end_record(Fact::NodeProperty, id, properties);
    }

    /// Adds a relationship with the next id. Keys are sorted and distinct, and no value is null.
    pub fn add_relationship(
        &mut self,
        start: NodeId,
        end: NodeId,
        type_id: TypeId,
        properties: &[(KeyId, Value)],
    ) {
        let (id, type_id) = (self.relationships, u64::from(type_id.0));
        if id == 0 {
            self.end_section();
        }
        self.relationships += 1;
        self.track_fact(FactHasher::new(Fact::Relationship).word(id).word(start.0).word(end.0).word(type_id));
        self.records.put_uint(NO_GAP);
        for number in [start.0, end.0, type_id] {
            self.records.put_uint(number);
        }
        self.end_record(Fact::RelationshipProperty, id, properties);
    }

    /// Returns the sections with the records that were added since the last call.
    pub fn take_sections(&mut self) -> Vec<u8> {
        self.end_section();
        // The next sections will be about as long.
        let buffer = Vec::with_capacity(self.sections.len() + SECTION_BYTES);
        std::mem::replace(&mut self.sections, buffer)
    }

    /// Returns the snapshot preamble and the graph's fingerprint. `tokens` are the labels, the relationship
    /// types and the property keys, each in the order of their ids.
    pub fn start(&self, tokens: &[Vec<String>; 3]) -> (Vec<u8>, u128) {
        let (mut fingerprint, mut records) = (self.fingerprint, Vec::new());
        let kinds = [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey];
        for (kind, names) in kinds.map(|kind| kind as u8).into_iter().zip(tokens) {
            for (id, name) in (0..).zip(names) {
                records.push(kind);
                records.put_str(name);
                let fact =
                    FactHasher::new(Fact::Token).word(kind.into()).word(id).bytes(name.as_bytes()).finish();
                fingerprint = fingerprint.wrapping_add(fact);
            }
        }
        // Count the import as one transaction, so it is not mistaken for an empty graph.
        let header = Header {
            fingerprint,
            transaction_number: 1,
            schema_epoch: 1,
            next_node: self.nodes,
            next_relationship: self.relationships,
            next_index: 0,
            nodes: self.nodes,
            relationships: self.relationships,
        };
        let mut out = to_borsh(&(MAGIC, VERSION));
        put_section(&mut out, HEADER, &to_borsh(&header));
        put_section(&mut out, TOKENS, &records);
        (out, fingerprint)
    }

    pub fn end() -> Vec<u8> {
        section_header(END, &[])
    }

    fn track_fact(&mut self, fact: &FactHasher) {
        self.fingerprint = self.fingerprint.wrapping_add(fact.finish());
    }

    fn end_record(&mut self, fact: Fact, id: u64, properties: &[(KeyId, Value)]) {
        put_properties(&mut self.records, properties);
        for (key, value) in properties {
            self.track_fact(FactHasher::new(fact).word(id).word(u64::from(key.0)).value(value));
        }
        if self.records.len() >= SECTION_BYTES {
            self.end_section();
        }
    }

    fn end_section(&mut self) {
        if !self.records.is_empty() {
            let kind = if self.relationships == 0 { NODES } else { RELATIONSHIPS };
            put_section(&mut self.sections, kind, &self.records);
            self.records.clear();
        }
    }
}

fn put_section(out: &mut Vec<u8>, kind: u8, records: &[u8]) {
    out.put_slice(&section_header(kind, records));
    out.put_slice(records);
}
