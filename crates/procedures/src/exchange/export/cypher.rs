//! Cypher script export. Each result row holds one batch of statements.
//!
//! Relationships look up their endpoints by unique key. Nodes without one get a temporary label and id
//! property, removed at the end of the script. These use APOC's names, with a numeric suffix on collision.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};
use samyama_graph::{Map, NodeId, RelationshipId, Value};

use super::cypher_text::{labels, literal_bytes, map, name};
use super::entities::{ExportedNode, ExportedRelationship, Subgraph};
use super::{BATCH_ROWS, Selection, check_growth};
use crate::exchange::Progress;
use crate::native::{OpenResult, failed};
use crate::option_map::{OptionMap, string_of, strings_of};

/// The label, the key and the constraint by which a script finds nodes without a unique key.
const TEMPORARY_NAMES: [&str; 3] = ["UNIQUE IMPORT LABEL", "UNIQUE IMPORT ID", "UNIQUE_IMPORT_NAME"];
const UNWIND_ROWS: usize = 20;

/// The lines that begin a transaction, commit it, and wait for indexes.
const SHELLS: &[(&str, [&str; 3])] = &[
    ("cypher-shell", [":begin\n", ":commit\n", "CALL db.awaitIndexes(300);\n"]),
    ("plain", ["", "", ""]),
    ("neo4j-shell", ["BEGIN\n", "COMMIT\n", "SCHEMA AWAIT\n"]),
];

/// The parts of a script, in the order in which they run.
#[derive(Clone, Copy)]
enum ScriptPart {
    Schema,
    Nodes,
    Relationships,
    Cleanup,
}

/// A label, and the properties that are unique among its nodes.
#[derive(Clone)]
struct UniqueKey {
    label: Arc<str>,
    properties: Vec<Arc<str>>,
}

struct CypherExport {
    /// The entities still to be written.
    pending: Subgraph,
    is_done: bool,
    shell: [&'static str; 3],
    /// `CREATE` or `MERGE`.
    verb: &'static str,
    /// How many entities share a statement.
    unwind_rows: usize,
    separates_parts: bool,
    unique_keys: Vec<UniqueKey>,
    /// The number of nodes that get the temporary label.
    temporary_nodes: usize,
    /// [`TEMPORARY_NAMES`], adjusted to avoid collisions with the exported graph.
    temporary_names: [String; 3],
    /// The relationships that were written, if they are merged.
    merged: FxHashSet<(NodeId, Arc<str>, NodeId)>,
    /// The text of the current batch, by [`ScriptPart`].
    parts: [String; 4],
    progress: Progress,
}

pub fn export(
    selection: Selection<'_>,
    mut options: OptionMap,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let shell = options.choice("format", SHELLS)?;
    let verb = options.choice("cypherFormat", &[("create", "CREATE"), ("updateAll", "MERGE")])?;
    let mut optimizations = OptionMap::new(&options.map("useOptimizations")?, context);
    let unwinds = optimizations.choice("type", &[("UNWIND_BATCH", true), ("NONE", false)])?;
    let unwind_rows = if unwinds { optimizations.count("unwindBatchSize", UNWIND_ROWS)? } else { 1 };
    optimizations.finish()?;
    let (separates_parts, if_not_exists) =
        (options.flag("separateFiles", false)?, options.flag("ifNotExists", false)?);
    for key in ["saveIndexNames", "saveConstraintNames"] {
        options.always_true(key)?;
    }
    let batch_size = options.count("batchSize", BATCH_ROWS)? as i64;
    let pending = selection.subgraph(options, context)?;
    let mut export = CypherExport {
        progress: Progress { batch_size, ..Progress::new("cypher", pending.source()) },
        pending,
        is_done: false,
        shell,
        verb,
        unwind_rows,
        separates_parts,
        unique_keys: Vec::new(),
        temporary_nodes: 0,
        temporary_names: Default::default(),
        merged: FxHashSet::default(),
        parts: Default::default(),
    };
    export.write_schema(matches!(selection, Selection::All | Selection::Schema), if_not_exists, context)?;
    Ok(Box::new(export))
}

fn strings(list: &Value) -> Vec<Arc<str>> {
    strings_of(list).unwrap_or_default()
}

fn fetch(query: &str, context: &mut dyn ProcedureContext) -> Result<ProcedureRows, ExecError> {
    context.fetch_all(&context.compile(&query.into(), &Arc::default())?)
}

impl CypherExport {
    /// Writes the indexes and constraints: all of them, or those on the labels and types that are exported.
    fn write_schema(
        &mut self,
        is_full_export: bool,
        if_not_exists: bool,
        context: &mut dyn ProcedureContext,
    ) -> Result<(), ExecError> {
        let keys = "SHOW CONSTRAINTS YIELD name, type, entityType, labelsOrTypes, properties \
            WHERE entityType = 'NODE' AND (type ENDS WITH 'UNIQUENESS' OR type ENDS WITH 'KEY') \
            RETURN labelsOrTypes[0], properties ORDER BY name";
        let key_of =
            |row: &Vec<Value>| Some(UniqueKey { label: string_of(&row[0])?, properties: strings(&row[1]) });
        self.unique_keys = fetch(keys, context)?.iter().filter_map(key_of).collect();
        let (mut names, mut used) = (BTreeSet::new(), BTreeSet::new());
        for id in &self.pending.nodes {
            let node = ExportedNode::read(*id, context)?;
            self.temporary_nodes += usize::from(self.key_of(&node).is_none());
            used.extend(node.properties.iter().map(|(key, _)| Arc::clone(key)));
            names.extend(node.labels);
        }
        for id in &self.pending.relationships {
            let relationship = ExportedRelationship::read(*id, context)?;
            for end in [relationship.start, relationship.end] {
                if !self.pending.nodes.contains(&end)
                    && self.key_of(&ExportedNode::read(end, context)?).is_none()
                {
                    let reason = "the script would not find an endpoint of a relationship, because that node is not \
                         exported and has no unique key. Export the node too, for example with \
                         `nodesOfRelationships: true`";
                    return Err(failed(context, reason));
                }
            }
            names.insert(relationship.type_name);
        }
        let mut text = String::new();
        for listing in
            ["INDEXES YIELD * WHERE owningConstraint IS NULL AND type <> 'LOOKUP'", "CONSTRAINTS YIELD *"]
        {
            let query = format!("SHOW {listing} RETURN name, createStatement, labelsOrTypes ORDER BY name");
            for row in fetch(&query, context)? {
                let (Some(schema_name), Some(statement)) = (string_of(&row[0]), string_of(&row[1])) else {
                    continue;
                };
                used.extend(strings(&row[2]).into_iter().chain([Arc::clone(&schema_name)]));
                if is_full_export || strings(&row[2]).iter().any(|name| names.contains(name)) {
                    let quoted = format!("`{}`", schema_name.replace('`', "``"));
                    let condition = if if_not_exists { " IF NOT EXISTS" } else { "" };
                    text +=
                        &format!("{};\n", statement.replacen(&quoted, &format!("{quoted}{condition}"), 1));
                }
            }
        }
        used.extend(names);
        self.temporary_names = TEMPORARY_NAMES.map(|name| unique_name(name, &used));
        if self.temporary_nodes > 0 {
            let ([label, key, name], condition) =
                (&self.temporary_names, if if_not_exists { " IF NOT EXISTS" } else { "" });
            text += &format!(
                "CREATE CONSTRAINT {name}{condition} FOR (node:`{label}`) REQUIRE (node.`{key}`) IS UNIQUE;\n"
            );
        }
        if !text.is_empty() {
            self.write_transaction(ScriptPart::Schema, &text);
            self.parts[ScriptPart::Schema as usize].push_str(self.shell[2]);
        }
        Ok(())
    }

    fn write_transaction(&mut self, part: ScriptPart, statements: &str) {
        if !statements.is_empty() {
            self.parts[part as usize].extend([self.shell[0], statements, self.shell[1]]);
        }
    }

    fn key_of(&self, node: &ExportedNode) -> Option<&UniqueKey> {
        // MERGE rejects NaN, and no comparison would find it.
        let has = |key: &Arc<str>| node.properties.get(key).is_some_and(|value| !has_nan(value));
        self.unique_keys.iter().find(|key| node.labels.contains(&key.label) && key.properties.iter().all(has))
    }

    /// Extracts a node's identifying label and properties. Returns a pattern that matches them against `row`,
    /// and the properties.
    fn take_key(&self, id: NodeId, node: &mut ExportedNode, row: &str) -> (String, Map) {
        let Some(UniqueKey { label, properties }) = self.key_of(node) else {
            let [label, key, _] = &self.temporary_names;
            let pattern = format!(":`{label}`{{`{key}`: {row}._id}}");
            return (pattern, Map::from_pairs([("_id".into(), Value::Integer(id.0 as i64))]));
        };
        node.labels.retain(|other| other != label);
        let entries: Vec<_> = properties.iter().map(|key| format!("{0}: {row}.{0}", name(key))).collect();
        let extracted =
            properties.iter().filter_map(|key| Some((Arc::clone(key), node.properties.remove(key)?)));
        (format!(":{}{{{}}}", name(label), entries.join(", ")), Map::from_pairs(extracted))
    }

    /// Returns the clauses that create a node from `row`, and that row.
    fn node(
        &mut self,
        id: NodeId,
        context: &mut dyn ProcedureContext,
    ) -> Result<(String, String), ExecError> {
        let mut node = ExportedNode::read(id, context)?;
        self.progress.count_node(node.properties.len());
        let (pattern, key) = self.take_key(id, &mut node, "row.key");
        let extra =
            if node.labels.is_empty() { String::new() } else { format!(" SET n{}", labels(&node.labels)) };
        let row = format!(
            "{{key:{}, properties:{}}}",
            literal(&key, context)?,
            literal(&node.properties, context)?
        );
        Ok((format!("{} (n{pattern}) SET n += row.properties{extra}", self.verb), row))
    }

    /// The same for a relationship.
    fn relationship(
        &mut self,
        id: RelationshipId,
        context: &mut dyn ProcedureContext,
    ) -> Result<(String, String), ExecError> {
        let relationship = ExportedRelationship::read(id, context)?;
        self.progress.count_relationship(relationship.properties.len());
        if self.verb == "MERGE"
            && !self.merged.insert((
                relationship.start,
                Arc::clone(&relationship.type_name),
                relationship.end,
            ))
        {
            let reason = format!(
                "`updateAll` would merge parallel relationships of the type `{}`. Use `create`",
                relationship.type_name
            );
            return Err(failed(context, &reason));
        }
        let (mut clauses, mut row) = (String::new(), String::from('{'));
        for (side, node) in [("start", relationship.start), ("end", relationship.end)] {
            let (pattern, key) =
                self.take_key(node, &mut ExportedNode::read(node, context)?, &format!("row.{side}"));
            clauses += &format!("MATCH ({side}{pattern})\n");
            row += &format!("{side}:{}, ", literal(&key, context)?);
        }
        clauses += &format!(
            "{} (start)-[r:{}]->(end) SET r += row.properties",
            self.verb,
            name(&relationship.type_name)
        );
        Ok((clauses, format!("{row}properties:{}}}", literal(&relationship.properties, context)?)))
    }

    /// Writes a transaction with the next entities of one kind, and subtracts their count from `remaining`.
    fn write_entities(
        &mut self,
        part: ScriptPart,
        remaining: &mut i64,
        context: &mut dyn ProcedureContext,
    ) -> Result<(), ExecError> {
        let mut groups = BTreeMap::<String, Vec<String>>::new();
        while *remaining > 0 {
            let next = match part {
                ScriptPart::Nodes => self.pending.nodes.pop_first().map(|id| self.node(id, context)),
                _ => self.pending.relationships.pop_first().map(|id| self.relationship(id, context)),
            };
            let Some((clauses, row)) = next.transpose()? else { break };
            groups.entry(clauses).or_default().push(row);
            context.ensure_memory(0)?;
            *remaining -= 1;
        }
        let mut text = String::new();
        for (clauses, rows) in groups {
            for rows in rows.chunks(self.unwind_rows) {
                text += &format!("UNWIND [{}] AS row\n{clauses};\n", rows.join(", "));
                check_growth(&text, context)?;
            }
        }
        self.write_transaction(part, &text);
        Ok(())
    }

    fn write_cleanup(&mut self) {
        let batch_size = self.progress.batch_size as usize;
        let [label, key, constraint] = self.temporary_names.clone();
        let remove =
            format!("MATCH (n:`{label}`) WITH n LIMIT {batch_size} REMOVE n:`{label}` REMOVE n.`{key}`;\n");
        for _ in 0..self.temporary_nodes.div_ceil(batch_size) {
            self.write_transaction(ScriptPart::Cleanup, &remove);
        }
        if self.temporary_nodes > 0 {
            self.write_transaction(ScriptPart::Cleanup, &format!("DROP CONSTRAINT {constraint};\n"));
        }
    }
}

fn unique_name(name: &str, used: &BTreeSet<Arc<str>>) -> String {
    let mut candidates =
        std::iter::once(name.to_owned()).chain((2..).map(|number: u64| format!("{name}{number}")));
    candidates.find(|candidate| !used.contains(candidate.as_str())).unwrap_or_default()
}

fn has_nan(value: &Value) -> bool {
    match value {
        Value::Float(number) => number.is_nan(),
        Value::List(items) => items.iter().any(has_nan),
        _ => false,
    }
}

fn literal(properties: &Map, context: &dyn ProcedureContext) -> Result<String, ExecError> {
    // Each level of the literal is a copy of the one below, and the script is another.
    context.ensure_memory(
        4 * properties.iter().map(|(key, value)| key.len() + literal_bytes(value)).sum::<usize>(),
    )?;
    map(properties.iter()).map_err(|kind| {
        failed(context, &format!("Cypher has no literal of the type {kind}. Use `samyama backup --logical`"))
    })
}

impl RowCursor for CypherExport {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        if self.is_done {
            return Ok(None);
        }
        let mut remaining = self.progress.batch_size;
        self.write_entities(ScriptPart::Nodes, &mut remaining, context)?;
        self.write_entities(ScriptPart::Relationships, &mut remaining, context)?;
        self.is_done = self.pending.nodes.is_empty() && self.pending.relationships.is_empty();
        if self.is_done {
            self.write_cleanup();
        }
        self.progress.batches += 1;
        let parts = std::mem::take(&mut self.parts);
        let script = parts.concat();
        check_growth(&script, context)?;
        let [schema, nodes, relationships, cleanup] =
            parts.map(|text| if self.separates_parts { text.into() } else { Value::Null });
        let script = if self.separates_parts { Value::Null } else { script.into() };
        let first =
            [Value::Null, Value::Integer(self.progress.batches)].into_iter().chain(self.progress.counts());
        Ok(Some(vec![first.chain([script, nodes, relationships, schema, cleanup]).collect()]))
    }
}
