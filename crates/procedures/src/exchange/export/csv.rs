//! CSV export. Each result row holds one batch, and the first includes the header.

use std::collections::{BTreeSet, VecDeque};
use std::iter::repeat_n;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};
use samyama_graph::{Map, Value};

use super::entities::{ExportedNode, ExportedRelationship, Subgraph};
use super::json::JsonWriter;
use super::{BATCH_ROWS, Selection, check_growth, property_text};
use crate::exchange::Progress;
use crate::native::OpenResult;
use crate::option_map::OptionMap;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Quoting {
    Always,
    IfNeeded,
    Never,
}

const QUOTINGS: &[(&str, Quoting)] =
    &[("always", Quoting::Always), ("ifNeeded", Quoting::IfNeeded), ("none", Quoting::Never)];

/// None is written as an empty field, even when empty strings are quoted.
type CsvCell = Option<String>;

enum CsvRecords {
    Result {
        cursor: Box<dyn RowCursor>,
        batch: VecDeque<Vec<Value>>,
    },
    /// The entities still to be written, and the property keys of nodes and of relationships.
    Entities {
        pending: Subgraph,
        keys: [BTreeSet<Arc<str>>; 2],
    },
}

struct CsvExport {
    /// None after the last batch.
    records: Option<CsvRecords>,
    out: String,
    delimiter: char,
    quoting: Quoting,
    differentiates_nulls: bool,
    /// Within quotes, LOAD CSV treats a backslash as an escape, and other programs do not.
    escapes_backslashes: bool,
    progress: Progress,
}

pub fn export(
    selection: Selection<'_>,
    mut options: OptionMap,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let mut export = CsvExport {
        records: None,
        out: String::new(),
        delimiter: options.separator("delim", b',')?.into(),
        quoting: options.choice("quotes", QUOTINGS)?,
        differentiates_nulls: options.flag("differentiateNulls", false)?,
        escapes_backslashes: options.flag("escapeBackslashes", false)?,
        progress: Progress::new("csv", String::new()),
    };
    export.progress.batch_size = options.count("batchSize", BATCH_ROWS)? as i64;
    let header: Vec<_> = if let Some(query) = selection.query(&mut options, context)? {
        options.finish()?;
        export.progress.source = format!("statement: cols({})", query.fields.len());
        export.records = Some(CsvRecords::Result { cursor: context.query(&query)?, batch: VecDeque::new() });
        query.fields.to_vec()
    } else {
        let pending = selection.subgraph(options, context)?;
        export.progress.source = pending.source();
        let keys = property_keys(&pending, context)?;
        let fixed = [&["_id", "_labels"][..], &["_start", "_end", "_type"]];
        let header = fixed
            .iter()
            .zip(&keys)
            .flat_map(|(names, keys)| names.iter().map(|name| Arc::from(*name)).chain(keys.iter().cloned()));
        let header = header.collect();
        export.records = Some(CsvRecords::Entities { pending, keys });
        header
    };
    export.write(header.iter().map(|name| Some(name.to_string())).collect(), context)?;
    Ok(Box::new(export))
}

fn property_keys(
    subgraph: &Subgraph,
    context: &mut dyn ProcedureContext,
) -> Result<[BTreeSet<Arc<str>>; 2], ExecError> {
    let mut keys = [BTreeSet::new(), BTreeSet::new()];
    let mut add =
        |kind: usize, properties: Map| keys[kind].extend(properties.iter().map(|(key, _)| Arc::clone(key)));
    for id in &subgraph.nodes {
        add(0, ExportedNode::read(*id, context)?.properties);
    }
    for id in &subgraph.relationships {
        add(1, ExportedRelationship::read(*id, context)?.properties);
    }
    Ok(keys)
}

impl CsvExport {
    fn write(&mut self, record: Vec<CsvCell>, context: &dyn ProcedureContext) -> Result<(), ExecError> {
        for (index, cell) in record.into_iter().enumerate() {
            self.out.extend((index > 0).then_some(self.delimiter));
            let Some(text) = cell else { continue };
            // Escaping can double the cell, which is then appended to a buffer that may move.
            context.ensure_memory(self.out.len() + 4 * text.len())?;
            let needs_quotes = text.contains([self.delimiter, '"', '\n', '\r'])
                || (text.is_empty() && self.differentiates_nulls);
            match self.quoting {
                Quoting::Never => self.out.push_str(&text),
                Quoting::IfNeeded if !needs_quotes => self.out.push_str(&text),
                _ if self.escapes_backslashes => {
                    self.out.extend(["\"", &text.replace('\\', "\\\\").replace('"', "\"\""), "\""])
                }
                _ => self.out.extend(["\"", &text.replace('"', "\"\""), "\""]),
            }
        }
        self.out.push('\n');
        Ok(())
    }

    fn next_record(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<Vec<CsvCell>>, ExecError> {
        let (progress, null) = (&mut self.progress, (!self.differentiates_nulls).then(String::new));
        let (mut record, properties, keys, padding) = match &mut self.records {
            None => return Ok(None),
            Some(CsvRecords::Result { cursor, batch }) => loop {
                if let Some(row) = batch.pop_front() {
                    progress.rows += 1;
                    let cells =
                        row.iter().map(|value| Ok(result_cell(value, progress, context)?.or(null.clone())));
                    return cells.collect::<Result<_, _>>().map(Some);
                }
                let Some(rows) = cursor.next(context)? else { return Ok(None) };
                *batch = rows.into();
            },
            Some(CsvRecords::Entities { pending, keys: [node_keys, relationship_keys] }) => {
                if let Some(id) = pending.nodes.pop_first() {
                    let node = ExportedNode::read(id, context)?;
                    progress.count_node(node.properties.len());
                    let record = vec![Some(id.0.to_string()), Some(node.joined_labels())];
                    (record, node.properties, node_keys, 3 + relationship_keys.len())
                } else {
                    let Some(id) = pending.relationships.pop_first() else { return Ok(None) };
                    let relationship = ExportedRelationship::read(id, context)?;
                    progress.count_relationship(relationship.properties.len());
                    let fixed = [
                        relationship.start.0.to_string(),
                        relationship.end.0.to_string(),
                        relationship.type_name.to_string(),
                    ];
                    let record = repeat_n(None, 2 + node_keys.len()).chain(fixed.map(Some)).collect();
                    (record, relationship.properties, relationship_keys, 0)
                }
            }
        };
        for key in keys.iter() {
            let text = properties.get(key).map(|value| property_text(value, context)).transpose()?;
            record.push(text.or(null.clone()));
        }
        record.extend(repeat_n(None, padding));
        Ok(Some(record))
    }
}

/// A column that holds no entity counts as one property.
fn result_cell(
    value: &Value,
    progress: &mut Progress,
    context: &mut dyn ProcedureContext,
) -> Result<CsvCell, ExecError> {
    progress.properties += i64::from(!matches!(value, Value::Node(_) | Value::Relationship(_)));
    match value {
        Value::Null => Ok(None),
        Value::Node(_)
        | Value::Relationship(_)
        | Value::Path(_)
        | Value::List(_)
        | Value::Map(_)
        | Value::Copied(_)
        | Value::VirtualRelationship(_) => {
            let mut writer = JsonWriter::new(progress, context);
            writer.is_cell = true;
            writer.value(value)?;
            Ok(Some(writer.out))
        }
        other => property_text(other, context).map(Some),
    }
}

impl RowCursor for CsvExport {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        if self.records.is_none() {
            return Ok(None);
        }
        for _ in 0..self.progress.batch_size {
            let Some(record) = self.next_record(context)? else {
                self.records = None;
                break;
            };
            self.write(record, context)?;
            check_growth(&self.out, context)?;
        }
        self.progress.batches += 1;
        Ok(Some(vec![self.progress.row(self.records.is_none(), std::mem::take(&mut self.out).into())]))
    }

    fn close(&mut self, context: &mut dyn ProcedureContext) {
        if let Some(CsvRecords::Result { mut cursor, .. }) = self.records.take() {
            cursor.close(context);
        }
    }
}
