//! GraphML import. The parser ignores DTDs and resolves only predefined XML entities.

use std::collections::HashMap;
use std::sync::Arc;

use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use samyama_exec::ExecError;
use samyama_exec::expression::functions::json::{deserialize, from_json, parsed_bytes};
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Map, NodeId, Value};
use samyama_import::{ColumnType, parse_value};

use super::{new_progress, open, parse_options, read_all};
use crate::exchange::Progress;
use crate::native::{OpenResult, failed, rows};
use crate::option_map::string_of;

/// An open element.
#[derive(Default)]
struct XmlElement {
    name: String,
    attributes: HashMap<String, String>,
    text: String,
    has_children: bool,
    /// The key and text of each `data` child. A `default` child has an empty key.
    data: Vec<(String, String)>,
}

impl XmlElement {
    fn begin(start: &BytesStart<'_>) -> Result<Self, quick_xml::Error> {
        let mut element = Self { name: start.local_name().as_ref().to_owned(), ..Self::default() };
        // The parser's search for duplicates takes quadratic time.
        for attribute in start.attributes().with_checks(false) {
            let attribute = attribute?;
            let value = attribute.normalized_value(XmlVersion::Implicit1_0)?.into_owned();
            element.attributes.insert(attribute.key.as_ref().to_owned(), value);
        }
        Ok(element)
    }

    fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.get(name).map(String::as_str)
    }
}

/// A `key` element, which declares a property.
#[derive(Clone)]
struct DeclaredKey {
    name: Arc<str>,
    kind: ColumnType,
    is_list: bool,
}

impl DeclaredKey {
    fn value(&self, text: &str) -> Result<Value, String> {
        let convert = |text: &str| match (self.kind, text.trim()) {
            (ColumnType::Boolean, digit @ ("0" | "1")) => Ok((digit == "1").into()),
            _ => parse_value(text.as_bytes(), self.kind, None),
        };
        let item = |item: serde_json::Value| match item {
            serde_json::Value::String(text) => convert(&text),
            serde_json::Value::Number(_) if self.kind != ColumnType::Float => from_json(item),
            other => convert(&other.to_string()),
        };
        let list = || match self.kind {
            ColumnType::Float => serde_json::from_str::<Vec<_>>(text).map_err(|error| error.to_string()),
            _ => deserialize(text.as_bytes()),
        };
        let value = if self.is_list {
            list()
                .and_then(|items| items.into_iter().map(item).collect::<Result<Vec<_>, _>>())
                .map(Value::from)
        } else {
            convert(text)
        };
        value.map_err(|reason| format!("{}: {reason}", self.name))
    }
}

/// Key declarations for nodes or edges.
#[derive(Default)]
struct DeclaredKeys {
    by_id: HashMap<String, DeclaredKey>,
    defaults: Vec<(Arc<str>, Value)>,
}

impl DeclaredKeys {
    /// Returns the text of the first data whose key has the name `reserved`, and the other data as properties.
    fn read(&self, element: &XmlElement, reserved: Option<&str>) -> Result<(Option<String>, Map), String> {
        let (mut names, mut properties) = (None, self.defaults.clone());
        for (id, text) in &element.data {
            let undeclared =
                || DeclaredKey { name: id.as_str().into(), kind: ColumnType::String, is_list: false };
            let key = self.by_id.get(id).cloned().unwrap_or_else(undeclared);
            if names.is_none() && reserved == Some(&key.name) {
                names = Some(text.clone());
            } else {
                properties.push((Arc::clone(&key.name), key.value(text)?));
            }
        }
        Ok((names, Map::from_pairs(properties)))
    }
}

struct GraphmlImport<'a> {
    reads_labels: bool,
    stores_ids: bool,
    default_type: Arc<str>,
    node_keys: DeclaredKeys,
    edge_keys: DeclaredKeys,
    nodes: HashMap<String, NodeId>,
    /// Edges that appeared before one of their endpoints.
    early_edges: Vec<XmlElement>,
    progress: Progress,
    context: &'a mut dyn ProcedureContext,
}

pub fn import(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let mut options = parse_options(&arguments[1], context)?;
    // Declared types are always used. Applications pass this export option on import too.
    options.always_true("useTypes")?;
    let mut import = GraphmlImport {
        reads_labels: options.flag("readLabels", false)?,
        stores_ids: options.flag("storeNodeIds", false)?,
        default_type: options.string("defaultRelationshipType")?.unwrap_or_else(|| "RELATED".into()),
        node_keys: DeclaredKeys::default(),
        edge_keys: DeclaredKeys::default(),
        nodes: HashMap::default(),
        early_edges: Vec::new(),
        progress: new_progress("graphml", &arguments[0]),
        context,
    };
    options.finish()?;
    let bytes = read_all(open(&arguments[0], import.context), import.context)?;
    import.read(str::from_utf8(&bytes).map_err(|_| import.reject("the file is not valid UTF-8"))?)?;
    for edge in std::mem::take(&mut import.early_edges) {
        import.context.step()?;
        import.add_edge(&edge)?;
    }
    // APOC counts no rows here.
    rows(vec![Progress { rows: 0, ..import.progress }.row(true, Value::Null)])
}

impl GraphmlImport<'_> {
    fn reject(&self, reason: &str) -> ExecError {
        failed(self.context, reason)
    }

    fn read(&mut self, text: &str) -> Result<(), ExecError> {
        let mut reader = Reader::from_str(text);
        reader.config_mut().expand_empty_elements = true;
        // The first element represents the document.
        let mut open = vec![XmlElement::default()];
        loop {
            self.context.step()?;
            let event = reader.read_event();
            let invalid = |reason: &dyn ToString| {
                self.reject(&format!("byte {}: {:.200}", reader.buffer_position(), reason.to_string()))
            };
            let fragment = match event.map_err(|error| invalid(&error))? {
                Event::Start(start) => {
                    // An attribute takes far more memory than its text.
                    self.context.ensure_memory(start.attributes_raw().len().saturating_mul(32))?;
                    let element = XmlElement::begin(&start).map_err(|error| invalid(&error))?;
                    if (open.len() == 1) != (element.name == "graphml") || element.name == "hyperedge" {
                        return Err(invalid(&format!("<{}> is not expected here", element.name)));
                    }
                    open.push(element);
                    continue;
                }
                Event::End(_) => {
                    if let (Some(element), Some(parent)) = (open.pop(), open.last_mut()) {
                        parent.has_children = true;
                        self.end(element, parent)?;
                    }
                    continue;
                }
                Event::Text(text) => text.xml10_content().into_owned(),
                Event::CData(text) => text.xml10_content().into_owned(),
                Event::GeneralRef(name) => match name.resolve_char_ref().map_err(|error| invalid(&error))? {
                    Some(character) => character.to_string(),
                    None => resolve_xml_entity(&name)
                        .ok_or_else(|| invalid(&"only the predefined XML entities are supported"))?
                        .to_owned(),
                },
                Event::Eof if open.len() == 1 && open[0].has_children => return Ok(()),
                Event::Eof => return Err(invalid(&"the file ends before </graphml>")),
                _ => continue,
            };
            if let Some(element) =
                open.last_mut().filter(|element| ["data", "default"].contains(&element.name.as_str()))
            {
                element.text += &fragment;
            }
        }
    }

    fn end(&mut self, element: XmlElement, parent: &mut XmlElement) -> Result<(), ExecError> {
        let texts = element.data.iter().map(|(_, text)| text).filter(|text| text.starts_with('['));
        self.context.ensure_memory(texts.map(|text| parsed_bytes(text.as_bytes())).sum())?;
        match element.name.as_str() {
            // Data with child elements is not a value. yEd stores shapes there.
            "data" | "default" if !element.has_children => {
                parent.data.push((element.attribute("key").unwrap_or("").to_owned(), element.text));
                Ok(())
            }
            "key" => self.declare(&element).map_err(|reason| self.reject(&reason)),
            "node" => self.add_node(&element),
            "edge" if self.node_at(&element, "source").and(self.node_at(&element, "target")).is_some() => {
                self.add_edge(&element)
            }
            "edge" => {
                self.early_edges.push(element);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn declare(&mut self, element: &XmlElement) -> Result<(), String> {
        let id = element.attribute("id").ok_or("a <key> needs an `id`")?;
        let kind = match element.attribute("attr.list").or(element.attribute("attr.type")).unwrap_or("string")
        {
            "string" => ColumnType::String,
            "int" | "long" => ColumnType::Integer,
            "float" | "double" => ColumnType::Float,
            "boolean" => ColumnType::Boolean,
            other => return Err(format!("GraphML has no type `{other:.100}`")),
        };
        let name = element.attribute("attr.name").unwrap_or(id).into();
        let key = DeclaredKey { name, kind, is_list: element.attribute("attr.list").is_some() };
        for (owner, keys) in [("node", &mut self.node_keys), ("edge", &mut self.edge_keys)] {
            if [owner, "all"].contains(&element.attribute("for").unwrap_or("all")) {
                keys.by_id.insert(id.to_owned(), key.clone());
                for (_, text) in &element.data {
                    keys.defaults.push((Arc::clone(&key.name), key.value(text)?));
                }
            }
        }
        Ok(())
    }

    fn add_node(&mut self, element: &XmlElement) -> Result<(), ExecError> {
        let id = element.attribute("id").ok_or_else(|| self.reject("a <node> needs an `id`"))?;
        let found = self.node_keys.read(element, self.reads_labels.then_some("labels"));
        let (names, mut properties) =
            found.map_err(|reason| self.reject(&format!("node {id:.100}: {reason}")))?;
        self.progress.count_node(element.data.len() - usize::from(names.is_some()));
        if self.stores_ids && !properties.contains_key("id") {
            properties.insert("id".into(), id.into());
        }
        let lists = [element.attribute("labels"), names.as_deref()]
            .into_iter()
            .flatten()
            .filter(|_| self.reads_labels);
        let labels: Vec<_> =
            lists.flat_map(|list| list.split(':')).filter(|label| !label.is_empty()).map(Arc::from).collect();
        match self.nodes.insert(id.to_owned(), self.context.create_node(&labels, &properties)?) {
            Some(_) => Err(self.reject(&format!("duplicate node id {id:.100}"))),
            None => Ok(()),
        }
    }

    fn node_at(&self, edge: &XmlElement, side: &str) -> Option<NodeId> {
        self.nodes.get(edge.attribute(side)?).copied()
    }

    fn add_edge(&mut self, element: &XmlElement) -> Result<(), ExecError> {
        let node = |side| {
            let reason = || {
                format!(
                    "the {side} of an edge is `{:.100}`, but no node has that id",
                    element.attribute(side).unwrap_or("")
                )
            };
            self.node_at(element, side).ok_or_else(|| self.reject(&reason()))
        };
        let (start, end) = (node("source")?, node("target")?);
        let found = self.edge_keys.read(element, self.reads_labels.then_some("label"));
        let (name, properties) = found.map_err(|reason| self.reject(&reason))?;
        self.progress.count_relationship(element.data.len() - usize::from(name.is_some()));
        // Without `readLabels` the data is a property, and still names the type.
        let name = name.map(Arc::from).or_else(|| properties.get("label").and_then(string_of));
        let name = element.attribute("label").or(name.as_deref()).filter(|name| !name.is_empty());
        let type_name = name.map_or_else(|| Arc::clone(&self.default_type), Arc::from);
        self.context.create_relationship(start, &type_name, end, &properties).map(drop)
    }
}
