//! GraphML export. As in APOC, the whole document is one row.

use std::collections::BTreeMap;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Map, Value};

use super::entities::{ExportedNode, ExportedRelationship, Subgraph};
use super::{Selection, check_growth, property_text};
use crate::exchange::Progress;
use crate::native::{OpenResult, failed, rows};
use crate::option_map::OptionMap;

const PROLOG: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<graphml xmlns=\"http://graphml.graphdrawing.org/xmlns\" \
    xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:schemaLocation=\"http://graphml.graphdrawing.org/xmlns \
    http://graphml.graphdrawing.org/xmlns/1.0/graphml.xsd\">\n";

/// The attributes `attr.type` and `attr.list` of a key.
type KeyType = (&'static str, Option<&'static str>);

const STRING: KeyType = ("string", None);

/// Key declarations for nodes or edges.
struct GraphmlKeys {
    element: &'static str,
    /// The key that holds the labels or the type.
    reserved: &'static str,
    uses_reserved: bool,
    /// None as long as all values are empty lists.
    types: BTreeMap<Arc<str>, Option<KeyType>>,
}

impl GraphmlKeys {
    fn new(element: &'static str, reserved: &'static str) -> Self {
        Self { element, reserved, uses_reserved: false, types: BTreeMap::new() }
    }

    /// A key whose values have several types is a string.
    fn add(&mut self, properties: &Map) {
        let name = |value: &Value| match value {
            Value::Integer(_) => "long",
            Value::Float(_) => "double",
            Value::Boolean(_) => "boolean",
            _ => "string",
        };
        for (key, value) in properties.iter() {
            let found = match value {
                Value::List(items) => items.first().map(|first| ("string", Some(name(first)))),
                Value::Vector(vector) => {
                    vector.coordinates().next().map(|first| ("string", Some(name(&first))))
                }
                scalar => Some((name(scalar), None)),
            };
            let existing = self.types.entry(Arc::clone(key)).or_insert(found);
            *existing = match (*existing, found) {
                (a, b) if a == b => a,
                (None, list @ Some((_, Some(_)))) | (list @ Some((_, Some(_))), None) => list,
                _ => Some(STRING),
            };
        }
    }

    /// Returns the id of a property's key. It is the name, unless the reserved key has that id.
    fn id(&self, name: &str) -> String {
        let mut id = name.to_owned();
        while name == self.reserved && self.types.contains_key(id.as_str()) {
            id.push('_');
        }
        id
    }
}

struct GraphmlWriter<'a> {
    out: String,
    context: &'a mut dyn ProcedureContext,
}

pub fn export(
    selection: Selection<'_>,
    mut options: OptionMap,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let has_types = options.flag("useTypes", false)?;
    // Labels are always written. Applications pass this import option because APOC's manual does.
    options.always_true("readLabels")?;
    let subgraph = selection.subgraph(options, context)?;
    let mut progress = Progress::new("graphml", subgraph.source());
    let [node_keys, edge_keys] = keys_of(&subgraph, context)?;
    let mut writer = GraphmlWriter { out: PROLOG.to_owned(), context };
    writer.declare(&node_keys, has_types)?;
    writer.declare(&edge_keys, has_types)?;
    writer.out.push_str("<graph id=\"G\" edgedefault=\"directed\">\n");
    for id in &subgraph.nodes {
        let node = ExportedNode::read(*id, writer.context)?;
        if let Some(label) = node.labels.iter().find(|label| label.contains(':')) {
            return Err(failed(
                writer.context,
                &format!("GraphML cannot represent the colon in label `{label}`"),
            ));
        }
        progress.count_node(node.properties.len());
        writer.element(&node_keys, &format!("id=\"n{}\"", id.0), &node.joined_labels(), &node.properties)?;
    }
    for id in &subgraph.relationships {
        let relationship = ExportedRelationship::read(*id, writer.context)?;
        progress.count_relationship(relationship.properties.len());
        let attributes = format!(
            "id=\"e{}\" source=\"n{}\" target=\"n{}\"",
            id.0, relationship.start.0, relationship.end.0
        );
        writer.element(&edge_keys, &attributes, &relationship.type_name, &relationship.properties)?;
    }
    rows(vec![progress.row(true, (writer.out + "</graph>\n</graphml>\n").into())])
}

fn keys_of(subgraph: &Subgraph, context: &mut dyn ProcedureContext) -> Result<[GraphmlKeys; 2], ExecError> {
    let (mut node_keys, mut edge_keys) =
        (GraphmlKeys::new("node", "labels"), GraphmlKeys::new("edge", "label"));
    for id in &subgraph.nodes {
        let node = ExportedNode::read(*id, context)?;
        node_keys.uses_reserved |= !node.labels.is_empty() || node.properties.contains_key("labels");
        node_keys.add(&node.properties);
    }
    for id in &subgraph.relationships {
        edge_keys.uses_reserved = true;
        edge_keys.add(&ExportedRelationship::read(*id, context)?.properties);
    }
    Ok([node_keys, edge_keys])
}

impl GraphmlWriter<'_> {
    fn declare(&mut self, keys: &GraphmlKeys, has_types: bool) -> Result<(), ExecError> {
        let reserved = keys.uses_reserved.then(|| (keys.reserved.to_owned(), keys.reserved, STRING));
        let others = keys
            .types
            .iter()
            .map(|(name, kind)| (keys.id(name), &**name, kind.unwrap_or(("string", Some("string")))));
        for (id, name, (kind, list)) in others.chain(reserved) {
            self.out.push_str("<key");
            let attributes =
                [("id", Some(id.as_str())), ("for", Some(keys.element)), ("attr.name", Some(name))];
            let types = [("attr.type", Some(kind)), ("attr.list", list)].into_iter().filter(|_| has_types);
            for (attribute, value) in attributes.into_iter().chain(types) {
                value.map_or(Ok(()), |value| self.attribute(attribute, value))?;
            }
            self.out.push_str("/>\n");
        }
        Ok(())
    }

    /// Writes a node or edge. Its labels or type (`names`) come first, so a reader can distinguish them from
    /// a property named like the reserved key.
    fn element(
        &mut self,
        keys: &GraphmlKeys,
        ids: &str,
        names: &str,
        properties: &Map,
    ) -> Result<(), ExecError> {
        self.out.extend(["<", keys.element, " ", ids]);
        if !names.is_empty() {
            self.attribute(keys.reserved, names)?;
        }
        self.out.push('>');
        if !names.is_empty() || properties.contains_key(keys.reserved) {
            self.data(keys.reserved, names)?;
        }
        for (name, value) in properties.iter() {
            let text = property_text(value, self.context)?;
            self.data(&keys.id(name), &text)?;
        }
        self.out.extend(["</", keys.element, ">\n"]);
        check_growth(&self.out, self.context)
    }

    fn data(&mut self, key: &str, text: &str) -> Result<(), ExecError> {
        self.out.push_str("<data");
        self.attribute("key", key)?;
        self.out.push('>');
        self.escape(text, false)?;
        self.out.push_str("</data>");
        Ok(())
    }

    fn attribute(&mut self, name: &str, value: &str) -> Result<(), ExecError> {
        self.out.extend([" ", name, "=\""]);
        self.escape(value, true)?;
        self.out.push('"');
        Ok(())
    }

    fn escape(&mut self, text: &str, is_attribute: bool) -> Result<(), ExecError> {
        self.context.ensure_memory(text.len().saturating_mul("&quot;".len()))?;
        for character in text.chars() {
            match character {
                '<' => self.out.push_str("&lt;"),
                '>' => self.out.push_str("&gt;"),
                '&' => self.out.push_str("&amp;"),
                '"' if is_attribute => self.out.push_str("&quot;"),
                '\n' | '\t' if !is_attribute => self.out.push(character),
                // A reader would turn these into a line feed or a space.
                '\r' | '\n' | '\t' => self.out.push_str(&format!("&#{};", u32::from(character))),
                '\0'..' ' | '\u{FFFE}' | '\u{FFFF}' => {
                    let reason = format!(
                        "XML cannot represent the character U+{:04X}. Export as JSON",
                        u32::from(character)
                    );
                    return Err(failed(self.context, &reason));
                }
                other => self.out.push(other),
            }
        }
        Ok(())
    }
}
