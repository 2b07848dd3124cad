//! Imports `apoc.export.json` documents, concatenated or in a list.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use samyama_exec::ExecError;
use samyama_exec::expression::functions::json::{deserialize, from_json, parsed_bytes};
use samyama_exec::expression::functions::{parse_temporal, point_from_map, to_text};
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Map, NodeId, Value};

use super::{json_documents, new_progress, open, parse_options, read_all};
use crate::exchange::Progress;
use crate::native::{OpenResult, failed, rows};
use crate::option_map::{OptionMap, string_of, strings_of};
use crate::queries::quoted_name;

/// Mapping type names and their Cypher constructor functions.
const MAPPED_TYPES: [(&str, &str); 7] = [
    ("point", "point"),
    ("localdate", "date"),
    ("localtime", "localtime"),
    ("localdatetime", "localdatetime"),
    ("offsettime", "time"),
    ("zoneddatetime", "datetime"),
    ("duration", "duration"),
];

/// Conversion and filter rules, keyed by label or type and then by property.
#[derive(Default)]
struct PropertyRules {
    constructors: FxHashMap<(Arc<str>, Arc<str>), &'static str>,
    /// The `_all` entry is the default for unlisted labels and types.
    omitted: FxHashMap<Arc<str>, FxHashSet<Arc<str>>>,
}

impl PropertyRules {
    fn read(
        options: &mut OptionMap,
        mappings: &'static str,
        filter: &'static str,
    ) -> Result<Self, ExecError> {
        let mut rules = Self::default();
        let names = MAPPED_TYPES.map(|(name, _)| name).join(", ");
        options.read(
            mappings,
            &format!("a map such as {{Person: {{born: 'localdate'}}}}, with the types {names}"),
            |all| {
                for (name, types) in map_of(all)?.iter() {
                    for (key, kind) in map_of(types)?.iter() {
                        let kind = string_of(kind)?;
                        let (_, constructor) =
                            MAPPED_TYPES.iter().find(|(name, _)| name.eq_ignore_ascii_case(&kind))?;
                        rules.constructors.insert((Arc::clone(name), Arc::clone(key)), constructor);
                    }
                }
                Some(())
            },
        )?;
        options.read(filter, "a map such as {Person: ['age'], _all: ['secret']}", |all| {
            for (name, keys) in map_of(all)?.iter() {
                rules.omitted.insert(Arc::clone(name), FxHashSet::from_iter(strings_of(keys)?));
            }
            Some(())
        })?;
        Ok(rules)
    }

    /// Converts a property of an entity with these labels or this type. Returns None if it is filtered out.
    fn apply(&self, key: &Arc<str>, value: &Value, names: &[Arc<str>]) -> Result<Option<Value>, String> {
        let mut filters = names.iter().filter_map(|name| self.omitted.get(name)).peekable();
        let for_all = self.omitted.get("_all").filter(|_| filters.peek().is_none());
        if filters.chain(for_all).any(|keys| keys.contains(key)) {
            return Ok(None);
        }
        let mapped =
            names.iter().find_map(|name| self.constructors.get(&(Arc::clone(name), Arc::clone(key))));
        mapped.map_or_else(|| Ok(value.clone()), |constructor| construct(constructor, value)).map(Some)
    }
}

fn map_of(value: &Value) -> Option<&Map> {
    if let Value::Map(map) = value { Some(map) } else { None }
}

fn construct(constructor: &str, value: &Value) -> Result<Value, String> {
    match (constructor, value) {
        (_, Value::Null) => Ok(Value::Null),
        (_, Value::List(items)) => items
            .iter()
            .map(|item| construct(constructor, item))
            .collect::<Result<Vec<_>, _>>()
            .map(Value::from),
        ("point", Value::Map(map)) => {
            let supplied = map
                .iter()
                .filter(|(_, part)| !part.is_null())
                .map(|(key, part)| (Arc::clone(key), part.clone()));
            point_from_map(&Map::from_pairs(supplied))
                .map(|point| Value::Point(Arc::new(point)))
                .map_err(|reason| reason.to_string())
        }
        (_, Value::String(text)) => {
            parse_temporal(constructor, text, None).map_err(|reason| reason.to_string())
        }
        _ => Err(format!("{:.100} is not a valid {constructor}", to_text(value))),
    }
}

/// A property cannot be a map, so `{a: {b: 1}}` becomes the property `a.b`. Each key repeats those above it, so the keys can take far
/// more memory than the document.
fn flatten(mut nested: Vec<(Arc<str>, Value)>, context: &mut dyn ProcedureContext) -> Result<Map, ExecError> {
    let mut flat = Vec::new();
    while let Some((key, value)) = nested.pop() {
        let Value::Map(map) = value else {
            flat.push((key, value));
            continue;
        };
        for (inner, item) in map.iter() {
            context.step()?;
            context.ensure_memory(2 * key.len())?;
            nested.push((format!("{key}.{inner}").into(), item.clone()));
        }
    }
    Map::from_distinct(flat)
        .map_err(|key| failed(context, &format!("two properties would have the key `{key:.100}`")))
}

struct JsonImport {
    /// The property that holds the id of a node in the file.
    id_key: Arc<str>,
    keeps_ids: bool,
    node_rules: PropertyRules,
    relationship_rules: PropertyRules,
    nodes: FxHashMap<String, NodeId>,
    /// The number of the current document, from 1.
    position: usize,
    progress: Progress,
}

pub fn import(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let mut options = parse_options(&arguments[1], context)?;
    let mut import = JsonImport {
        id_key: options.string("importIdName")?.unwrap_or_else(|| "neo4jImportId".into()),
        keeps_ids: !options.flag("cleanup", false)?,
        node_rules: PropertyRules::read(&mut options, "nodePropertyMappings", "nodePropFilter")?,
        relationship_rules: PropertyRules::read(&mut options, "relPropertyMappings", "relPropFilter")?,
        nodes: FxHashMap::default(),
        position: 0,
        progress: new_progress("json", &arguments[0]),
    };
    options.finish()?;
    let text = read_all(open(&arguments[0], context), context)?;
    for document in json_documents(&text) {
        let document = document.map_err(|error| failed(context, &error.to_string()))?;
        context.ensure_memory(parsed_bytes(document))?;
        match deserialize(document).and_then(from_json).map_err(|reason| failed(context, &reason))? {
            Value::List(items) => items.iter().try_for_each(|item| import.add(item, context))?,
            single => import.add(&single, context)?,
        }
    }
    rows(vec![import.progress.row(true, Value::Null)])
}

impl JsonImport {
    fn reject(&self, reason: &str, context: &dyn ProcedureContext) -> ExecError {
        failed(context, &format!("document {}: {reason}", self.position))
    }

    fn add(&mut self, document: &Value, context: &mut dyn ProcedureContext) -> Result<(), ExecError> {
        context.step()?;
        self.position += 1;
        let kind = map_of(document).and_then(|map| Some((string_of(map.get("type")?)?, map)));
        match kind.as_ref().map(|(kind, map)| (&**kind, *map)) {
            Some(("node", map)) => self.add_node(map, context),
            Some(("relationship", map)) => self.add_relationship(map, context),
            _ => {
                Err(self.reject("it must be an object whose `type` is \"node\" or \"relationship\"", context))
            }
        }
    }

    /// Returns the id and the labels of a node.
    fn identity<'d>(
        &self,
        node: Option<&'d Map>,
        context: &dyn ProcedureContext,
    ) -> Result<(&'d Value, Vec<Arc<str>>), ExecError> {
        let found = node.and_then(|node| {
            let id = node.get("id").filter(|id| matches!(id, Value::String(_) | Value::Integer(_)))?;
            Some((id, node.get("labels").map_or(Some(Vec::new()), strings_of)?))
        });
        found.ok_or_else(|| self.reject("a node needs an `id`, and its `labels` must be strings", context))
    }

    fn properties(
        &self,
        rules: &PropertyRules,
        document: &Map,
        names: &[Arc<str>],
        context: &mut dyn ProcedureContext,
    ) -> Result<Map, ExecError> {
        let Some(supplied) = document.get("properties") else { return Ok(Map::new()) };
        let mut retained = Vec::new();
        for (key, value) in
            map_of(supplied).ok_or_else(|| self.reject("`properties` must be an object", context))?.iter()
        {
            names.iter().try_for_each(|_| context.step())?;
            let value = rules
                .apply(key, value, names)
                .map_err(|reason| self.reject(&format!("{key:.100}: {reason}"), context))?;
            retained.extend(value.map(|value| (Arc::clone(key), value)));
        }
        flatten(retained, context)
    }

    fn add_node(&mut self, document: &Map, context: &mut dyn ProcedureContext) -> Result<(), ExecError> {
        let (id, labels) = self.identity(Some(document), context)?;
        let mut properties = self.properties(&self.node_rules, document, &labels, context)?;
        self.progress.count_node(properties.len());
        if self.keeps_ids {
            // Neither value can be dropped: one is user data, and later imports need the other to find the
            // node.
            if properties.get(&self.id_key).is_some_and(|existing| existing != id) {
                let reason = format!(
                    "the node has a property `{}`. Choose another `importIdName`, or `cleanup: true`",
                    self.id_key
                );
                return Err(self.reject(&reason, context));
            }
            properties.insert(Arc::clone(&self.id_key), id.clone());
        }
        match self.nodes.insert(to_text(id), context.create_node(&labels, &properties)?) {
            Some(_) => Err(self.reject(&format!("duplicate node id {:.100}", to_text(id)), context)),
            None => context.ensure_memory(0),
        }
    }

    fn add_relationship(
        &mut self,
        document: &Map,
        context: &mut dyn ProcedureContext,
    ) -> Result<(), ExecError> {
        let Some(type_name) = document.get("label").and_then(string_of) else {
            return Err(self.reject("a relationship needs its type as `label`", context));
        };
        let (start, end) =
            (self.find(document.get("start"), context)?, self.find(document.get("end"), context)?);
        let properties =
            self.properties(&self.relationship_rules, document, std::slice::from_ref(&type_name), context)?;
        self.progress.count_relationship(properties.len());
        context.create_relationship(start, &type_name, end, &properties).map(drop)
    }

    /// Finds a node from this file or, failing that, from an earlier import.
    fn find(
        &mut self,
        node: Option<&Value>,
        context: &mut dyn ProcedureContext,
    ) -> Result<NodeId, ExecError> {
        let (id, labels) = self.identity(node.and_then(map_of), context)?;
        if let Some(found) = self.nodes.get(&to_text(id)) {
            return Ok(*found);
        }
        let labels: String = labels.iter().map(|label| format!(":{}", quoted_name(label))).collect();
        let text = format!("MATCH (n{labels} {{{}: $id}}) RETURN n LIMIT 2", quoted_name(&self.id_key));
        let query = context.compile(&text.into(), &Arc::new(Map::from_pairs([("id".into(), id.clone())])))?;
        let reason = match context.fetch_all(&query)?.concat()[..] {
            [Value::Node(found)] => return Ok(*self.nodes.entry(to_text(id)).or_insert(found)),
            [] => "no node has",
            _ => "several nodes have",
        };
        Err(self.reject(&format!("{reason} the id {:.100}", to_text(id)), context))
    }
}
