//! Imports CSV files whose header has fields of the form `name:type(ID space)`.

use std::sync::{Arc, LazyLock};

use regex::Regex;
use rustc_hash::{FxHashMap, FxHashSet};
use samyama_exec::expression::functions::to_text;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{CsvReader, ExecError};
use samyama_graph::{Map, NodeId, Value};
use samyama_import::{ColumnType, parse_value};

use super::{open, parse_options};
use crate::exchange::Progress;
use crate::native::{OpenResult, failed, rows};
use crate::option_map::{OptionMap, strings_of};

/// Memory overhead per list item, including copies.
const ITEM_BYTES: usize = 96;

static FIELD: LazyLock<Result<Regex, regex::Error>> = LazyLock::new(|| {
    Regex::new(
        r"^([^:{]*)(?::(\w+)(?:\(([^)]*)\))?(\[\])?(?:\{\s*(?:crs|timezone)\s*:\s*'?([^,'}]*?)'?\s*\})?)?$",
    )
});

#[derive(Clone, Copy, PartialEq, Eq)]
enum FieldRole {
    Id,
    StartId,
    EndId,
    Label,
    Type,
    Ignore,
    Property(ColumnType),
}

struct HeaderField {
    name: Arc<str>,
    role: FieldRole,
    space: Arc<str>,
    is_list: bool,
    /// The default time zone or coordinate system.
    default: Option<String>,
}

impl HeaderField {
    fn parse(text: &str) -> Option<Self> {
        let found = FIELD.as_ref().ok()?.captures(text)?;
        let part = |index| found.get(index).map_or("", |part| part.as_str());
        let role = match part(2).to_lowercase().as_str() {
            "id" => FieldRole::Id,
            "start_id" => FieldRole::StartId,
            "end_id" => FieldRole::EndId,
            "label" => FieldRole::Label,
            "type" => FieldRole::Type,
            "ignore" => FieldRole::Ignore,
            _ if part(1).is_empty() => return None,
            "" | "char" => FieldRole::Property(ColumnType::String),
            "int" | "long" | "short" | "byte" => FieldRole::Property(ColumnType::Integer),
            "double" => FieldRole::Property(ColumnType::Float),
            other => FieldRole::Property(ColumnType::from_name(other)?),
        };
        let default = found.get(5).map(|part| part.as_str().to_owned());
        if default.is_some()
            && !matches!(
                role,
                FieldRole::Property(ColumnType::Point | ColumnType::Time | ColumnType::DateTime)
            )
        {
            return None;
        }
        // As in APOC, ids and types are also stored as properties.
        let name = match (part(1), role) {
            ("", FieldRole::Id) => "__csv_id",
            ("", FieldRole::Type) => "__csv_type",
            (name, _) => name,
        };
        Some(Self { name: name.into(), role, space: part(3).into(), is_list: !part(4).is_empty(), default })
    }
}

/// An ID space, and the text of an id in it.
type CsvKey = (Arc<str>, String);

/// A parsed record.
#[derive(Default)]
struct CsvEntity {
    /// The labels, or the type.
    names: Vec<Arc<str>>,
    /// A node's id, or a relationship's start and end ids.
    keys: [Option<CsvKey>; 2],
    properties: Vec<(Arc<str>, Value)>,
}

struct CsvImport {
    delimiter: u8,
    array_delimiter: char,
    id_type: ColumnType,
    /// The number of records between the header and the data.
    skipped_records: usize,
    ignores_duplicates: bool,
    ignores_blank_strings: bool,
    ignores_empty_arrays: bool,
    nodes: FxHashMap<CsvKey, NodeId>,
    progress: Progress,
}

pub fn import(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let mut options = parse_options(&arguments[2], context)?;
    options.choice("quotationCharacter", &[("\"", ())])?;
    options.choice("charset", &[("UTF-8", ())])?;
    let mut import = CsvImport {
        delimiter: options.separator("delimiter", b',')?,
        array_delimiter: options.separator("arrayDelimiter", b';')?.into(),
        id_type: if options.flag("stringIds", true)? { ColumnType::String } else { ColumnType::Integer },
        skipped_records: options.count("skipLines", 1)? - 1,
        ignores_duplicates: options.flag("ignoreDuplicateNodes", false)?,
        ignores_blank_strings: options.flag("ignoreBlankString", false)?,
        ignores_empty_arrays: options.flag("ignoreEmptyCellArray", false)?,
        nodes: FxHashMap::default(),
        progress: Progress::new("csv", "file/binary".to_owned()),
    };
    options.finish()?;
    for (files, has_nodes) in [(&arguments[0], true), (&arguments[1], false)] {
        if let Value::List(files) = files {
            files.iter().try_for_each(|file| import.add_file(file, has_nodes, context))?;
        }
    }
    // APOC counts no rows here.
    rows(vec![Progress { rows: 0, ..import.progress }.row(true, Value::Null)])
}

fn parse_header(texts: &[Option<String>], has_nodes: bool) -> Result<Vec<HeaderField>, String> {
    let parse = |text: &Option<String>| {
        let text = text.as_deref().unwrap_or("");
        HeaderField::parse(text).ok_or_else(|| format!("`{text:.100}` is not of the form name:type"))
    };
    let header = texts.iter().map(parse).collect::<Result<Vec<_>, _>>()?;
    let count = |role| header.iter().filter(|field| field.role == role).count();
    let counts =
        [FieldRole::Id, FieldRole::Label, FieldRole::StartId, FieldRole::EndId, FieldRole::Type].map(count);
    match (has_nodes, counts) {
        (true, [0 | 1, _, 0, 0, 0]) | (false, [0, 0, 1, 1, 0 | 1]) => {}
        (true, _) => {
            return Err(
                "a node file must have at most one :ID, and no :START_ID, :END_ID or :TYPE".to_owned()
            );
        }
        (false, _) => {
            return Err(
                "a relationship file must have one :START_ID, one :END_ID, and no :ID or :LABEL".to_owned()
            );
        }
    }
    let mut names = FxHashSet::default();
    let mut stored = header
        .iter()
        .filter(|field| matches!(field.role, FieldRole::Id | FieldRole::Type | FieldRole::Property(_)));
    match stored.find(|field| !names.insert(&field.name)) {
        Some(field) => Err(format!("duplicate header field `{}`", field.name)),
        None => Ok(header),
    }
}

impl CsvImport {
    fn add_file(
        &mut self,
        description: &Value,
        has_nodes: bool,
        context: &mut dyn ProcedureContext,
    ) -> Result<(), ExecError> {
        let mut options = OptionMap::new(description, context);
        let url = options.string("fileName")?;
        let data =
            options.read("data", "bytes", |value| matches!(value, Value::Bytes(_)).then(|| value.clone()))?;
        let names: Vec<_> = if has_nodes {
            options.read("labels", "a list of strings", strings_of)?.unwrap_or_default()
        } else {
            Vec::from_iter(options.string("type")?)
        };
        options.finish()?;
        let file = match (&url, data) {
            (Some(url), None) => Value::String(Arc::clone(url)),
            (None, Some(data)) => data,
            _ => return Err(failed(context, "a file needs either `fileName` or `data`")),
        };
        let reject = |line: u64, reason: String, context: &dyn ProcedureContext| {
            failed(context, &format!("{}, line {line}: {reason}", url.as_deref().unwrap_or("data")))
        };
        let mut reader = CsvReader::new(open(&file, context)?, self.delimiter)?;
        let header = parse_header(&reader.record()?.unwrap_or_default(), has_nodes)
            .map_err(|reason| reject(1, reason, context))?;
        let mut to_skip = self.skipped_records;
        while let Some(record) = reader.record()? {
            context.step()?;
            if let Some(remaining) = to_skip.checked_sub(1) {
                to_skip = remaining;
                continue;
            }
            let items = record.iter().flatten().map(|text| 1 + text.matches(self.array_delimiter).count());
            context.ensure_memory(items.sum::<usize>() * ITEM_BYTES)?;
            let entity = self
                .entity(&header, record, &names)
                .map_err(|reason| reject(reader.line, reason, context))?;
            let added = if has_nodes {
                self.add_node(entity, context)
            } else {
                self.add_relationship(entity, context)
            };
            added?.map_err(|reason| reject(reader.line, reason, context))?;
            context.ensure_memory(0)?;
        }
        Ok(())
    }

    fn entity(
        &self,
        header: &[HeaderField],
        record: Vec<Option<String>>,
        names: &[Arc<str>],
    ) -> Result<CsvEntity, String> {
        if record.len() != header.len() {
            return Err(format!("it has {} fields, but the header has {}", record.len(), header.len()));
        }
        let mut entity = CsvEntity { names: names.to_vec(), ..CsvEntity::default() };
        for (field, text) in header.iter().zip(record) {
            let text = text.unwrap_or_default();
            let convert = |text: &str, kind| {
                parse_value(text.as_bytes(), kind, field.default.as_deref())
                    .map_err(|reason| format!("{}: {reason}", field.name))
            };
            // Java drops trailing empty items.
            let items = text.trim_end_matches(self.array_delimiter).split(self.array_delimiter);
            let value = match field.role {
                FieldRole::Id | FieldRole::StartId | FieldRole::EndId if text.is_empty() => {
                    return Err("an id is missing".to_owned());
                }
                FieldRole::Id | FieldRole::StartId | FieldRole::EndId => {
                    let id = convert(&text, self.id_type)?;
                    entity.keys[usize::from(field.role == FieldRole::EndId)] =
                        Some((Arc::clone(&field.space), to_text(&id)));
                    if field.role == FieldRole::Id { id } else { Value::Null }
                }
                FieldRole::Label => {
                    entity.names.extend(items.filter(|label| !label.is_empty()).map(Arc::from));
                    Value::Null
                }
                FieldRole::Type if !text.is_empty() => {
                    entity.names = vec![text.as_str().into()];
                    text.into()
                }
                FieldRole::Type | FieldRole::Ignore => Value::Null,
                FieldRole::Property(kind) if field.is_list => match kind {
                    _ if text.is_empty() && self.ignores_empty_arrays => Value::Null,
                    _ if text.is_empty() && kind != ColumnType::String => Vec::new().into(),
                    _ => items.map(|item| convert(item, kind)).collect::<Result<Vec<_>, _>>()?.into(),
                },
                FieldRole::Property(_) if self.ignores_blank_strings && text.trim().is_empty() => Value::Null,
                FieldRole::Property(kind) => convert(&text, kind)?,
            };
            entity.properties.extend((!value.is_null()).then(|| (Arc::clone(&field.name), value)));
        }
        Ok(entity)
    }

    /// The inner error means that the record is invalid.
    fn add_node(
        &mut self,
        entity: CsvEntity,
        context: &mut dyn ProcedureContext,
    ) -> Result<Result<(), String>, ExecError> {
        let CsvEntity { names, keys: [key, _], properties } = entity;
        if let Some((_, id)) = key.as_ref().filter(|key| self.nodes.contains_key(*key)) {
            return Ok(if self.ignores_duplicates {
                Ok(())
            } else {
                Err(format!("duplicate node id {id:.100}"))
            });
        }
        self.progress.count_node(properties.len());
        let node = context.create_node(&names, &Map::from_pairs(properties))?;
        self.nodes.extend(key.map(|key| (key, node)));
        Ok(Ok(()))
    }

    /// The inner error means that the record is invalid.
    fn add_relationship(
        &mut self,
        entity: CsvEntity,
        context: &mut dyn ProcedureContext,
    ) -> Result<Result<(), String>, ExecError> {
        let find = |key: Option<CsvKey>| {
            let key = key.unwrap_or_default();
            self.nodes
                .get(&key)
                .copied()
                .ok_or_else(|| format!("no node in this import has the id {:.100}", key.1))
        };
        let (start, end, type_name) = match (entity.keys.map(find), entity.names.first()) {
            ([Ok(start), Ok(end)], Some(type_name)) => (start, end, type_name),
            ([Err(reason), _] | [_, Err(reason)], _) => return Ok(Err(reason)),
            (_, None) => return Ok(Err("the type is missing".to_owned())),
        };
        self.progress.count_relationship(entity.properties.len());
        context
            .create_relationship(start, type_name, end, &Map::from_pairs(entity.properties))
            .map(|_| Ok(()))
    }
}
