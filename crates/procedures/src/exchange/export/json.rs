//! JSON export. As in APOC, the whole document is one row.

use std::slice;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{CompiledText, ExecError};
use samyama_graph::{Map, NodeId, RelationshipId, Value};

use super::entities::{ExportedNode, ExportedRelationship, Subgraph, not_stored};
use super::{Selection, check_growth};
use crate::exchange::Progress;
use crate::native::{OpenResult, rows};
use crate::option_map::OptionMap;

#[derive(Clone, Copy, PartialEq, Eq)]
enum JsonLayout {
    Lines,
    Array,
    /// `{"nodes": [...], "rels": [...]}`
    Lists,
    /// The same, with maps by id.
    Maps,
}

const LAYOUTS: &[(&str, JsonLayout)] = &[
    ("JSON_LINES", JsonLayout::Lines),
    ("ARRAY_JSON", JsonLayout::Array),
    ("JSON", JsonLayout::Lists),
    ("JSON_ID_AS_KEYS", JsonLayout::Maps),
];

pub fn export(
    selection: Selection<'_>,
    mut options: OptionMap,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let layout = options.choice("jsonFormat", LAYOUTS)?;
    // JSON values are always typed. Applications pass this key because APOC's manual does.
    options.always_true("useTypes")?;
    let has_node_properties = options.flag("writeNodeProperties", true)?;
    let has_relationship_properties = options.flag("writeRelationshipProperties", has_node_properties)?;
    let mut progress = Progress::new("json", String::new());
    let mut writer = JsonWriter {
        has_node_properties,
        has_relationship_properties,
        ..JsonWriter::new(&mut progress, context)
    };
    if let Some(query) = selection.query(&mut options, writer.context)? {
        options.finish()?;
        writer.result(&query, layout)?;
    } else {
        let subgraph = selection.subgraph(options, writer.context)?;
        writer.subgraph(&subgraph, layout)?;
    }
    let text = writer.out.into();
    rows(vec![progress.row(true, text)])
}

/// Returns a value without nodes and relationships as JSON.
pub fn text_of(value: &Value, context: &mut dyn ProcedureContext) -> Result<String, ExecError> {
    match context.call_function("apoc.convert.tojson", slice::from_ref(value))? {
        // The caller copies it once more.
        Value::String(text) => context.ensure_memory(2 * text.len()).map(|()| text.to_string()),
        _ => Ok("null".to_owned()),
    }
}

pub struct JsonWriter<'a> {
    pub out: String,
    /// Whether to use the CSV cell format, with numeric ids and endpoints reduced to their ids.
    pub is_cell: bool,
    has_node_properties: bool,
    has_relationship_properties: bool,
    progress: &'a mut Progress,
    context: &'a mut dyn ProcedureContext,
}

impl<'a> JsonWriter<'a> {
    pub fn new(progress: &'a mut Progress, context: &'a mut dyn ProcedureContext) -> Self {
        Self {
            out: String::new(),
            is_cell: false,
            has_node_properties: true,
            has_relationship_properties: true,
            progress,
            context,
        }
    }

    fn subgraph(&mut self, subgraph: &Subgraph, layout: JsonLayout) -> Result<(), ExecError> {
        self.progress.source = subgraph.source();
        let [before, between, after] = match layout {
            JsonLayout::Lines => ["", "", ""],
            JsonLayout::Array => ["[", "", "]"],
            JsonLayout::Lists => [r#"{"nodes":["#, r#"],"rels":["#, "]}"],
            JsonLayout::Maps => [r#"{"nodes":{"#, r#"},"rels":{"#, "}}"],
        };
        self.out.push_str(before);
        for id in &subgraph.nodes {
            self.begin_document(layout, id.0);
            self.node(*id)?;
        }
        self.out.push_str(between);
        for id in &subgraph.relationships {
            self.begin_document(layout, id.0);
            self.relationship(*id)?;
        }
        self.out.push_str(after);
        Ok(())
    }

    fn begin_document(&mut self, layout: JsonLayout, id: u64) {
        if self.out.ends_with('}') {
            self.out.push(if layout == JsonLayout::Lines { '\n' } else { ',' });
        }
        if layout == JsonLayout::Maps {
            self.out.push_str(&format!("\"{id}\":"));
        }
    }

    fn result(&mut self, query: &CompiledText, layout: JsonLayout) -> Result<(), ExecError> {
        self.progress.source = format!("statement: cols({})", query.fields.len());
        let layout = if layout == JsonLayout::Array { layout } else { JsonLayout::Lines };
        self.out.extend((layout == JsonLayout::Array).then_some('['));
        let mut cursor = self.context.query(query)?;
        while let Some(batch) = cursor.next(self.context)? {
            for row in batch {
                self.begin_document(layout, 0);
                self.object(query.fields.iter().map(|name| &**name).zip(&row))?;
                self.progress.rows += 1;
            }
        }
        self.out.extend((layout == JsonLayout::Array).then_some(']'));
        Ok(())
    }

    /// Writes a value of a result. Each scalar in it counts as a property.
    pub fn value(&mut self, value: &Value) -> Result<(), ExecError> {
        match value {
            Value::Node(id) => self.node(*id),
            Value::Relationship(id) => self.relationship(*id),
            Value::Path(path) => {
                self.out.push_str(&format!("{{\"length\":{},\"rels\":", path.steps.len()));
                self.array(path.steps.iter().map(|step| Value::Relationship(step.relationship)))?;
                self.out.push_str(",\"nodes\":");
                self.array(
                    [path.start].into_iter().chain(path.steps.iter().map(|step| step.node)).map(Value::Node),
                )?;
                self.out.push('}');
                Ok(())
            }
            Value::List(items) => self.array(items.iter().cloned()),
            Value::Map(map) => self.object(map.iter().map(|(key, item)| (&**key, item))),
            Value::Copied(_) | Value::VirtualRelationship(_) => Err(not_stored(self.context)),
            scalar => {
                self.progress.properties += i64::from(!self.is_cell);
                self.put("", scalar)
            }
        }
    }

    fn array(&mut self, items: impl Iterator<Item = Value>) -> Result<(), ExecError> {
        self.out.push('[');
        for (index, item) in items.enumerate() {
            self.out.extend((index > 0).then_some(','));
            self.value(&item)?;
        }
        self.out.push(']');
        check_growth(&self.out, self.context)
    }

    fn object<'v>(&mut self, entries: impl Iterator<Item = (&'v str, &'v Value)>) -> Result<(), ExecError> {
        self.out.push('{');
        for (index, (key, item)) in entries.enumerate() {
            self.put(if index > 0 { "," } else { "" }, &key.into())?;
            self.out.push(':');
            self.value(item)?;
        }
        self.out.push('}');
        check_growth(&self.out, self.context)
    }

    /// Writes `before`, and a value that has no nodes and relationships.
    fn put(&mut self, before: &str, value: &Value) -> Result<(), ExecError> {
        self.out.push_str(before);
        self.out.push_str(&text_of(value, self.context)?);
        check_growth(&self.out, self.context)
    }

    fn properties(&mut self, properties: Map, is_included: bool) -> Result<(), ExecError> {
        if self.is_cell || (is_included && !properties.is_empty()) {
            self.put(",\"properties\":", &properties.into())?;
        }
        Ok(())
    }

    fn node(&mut self, id: NodeId) -> Result<(), ExecError> {
        let properties = self.node_object(if self.is_cell { "{" } else { r#"{"type":"node","# }, id)?;
        self.progress.count_node(if self.is_cell { 0 } else { properties });
        Ok(())
    }

    /// Writes the rest of an already opened node object, and returns its property count.
    fn node_object(&mut self, prefix: &str, id: NodeId) -> Result<usize, ExecError> {
        let ExportedNode { labels, properties } = ExportedNode::read(id, self.context)?;
        let (count, quote) = (properties.len(), if self.is_cell { "" } else { "\"" });
        self.out.push_str(&format!("{prefix}\"id\":{quote}{}{quote}", id.0));
        if self.is_cell || !labels.is_empty() {
            self.put(",\"labels\":", &labels.into_iter().map(Value::String).collect::<Vec<_>>().into())?;
        }
        self.properties(properties, self.has_node_properties)?;
        self.out.push('}');
        check_growth(&self.out, self.context).map(|()| count)
    }

    fn relationship(&mut self, id: RelationshipId) -> Result<(), ExecError> {
        let ExportedRelationship { start, end, type_name, properties } =
            ExportedRelationship::read(id, self.context)?;
        self.progress.count_relationship(if self.is_cell { 0 } else { properties.len() });
        if self.is_cell {
            self.put(&format!("{{\"id\":{},\"type\":", id.0), &Value::String(type_name))?;
            self.out.push_str(&format!(",\"start\":{},\"end\":{}", start.0, end.0));
            self.properties(properties, true)?;
        } else {
            self.put(
                &format!(r#"{{"type":"relationship","id":"{}","label":"#, id.0),
                &Value::String(type_name),
            )?;
            self.properties(properties, self.has_relationship_properties)?;
            self.node_object(",\"start\":{", start)?;
            self.node_object(",\"end\":{", end)?;
        }
        self.out.push('}');
        Ok(())
    }
}
