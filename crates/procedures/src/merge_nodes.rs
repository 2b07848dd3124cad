//! `apoc.refactor.mergeNodes`. Already deleted nodes are skipped. When relationships become duplicates, the
//! lowest id survives.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use samyama_exec::expression::functions::{excerpt, names_in};
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read};
use samyama_graph::{Map, Value};

use crate::native::{Native, OpenResult, failed, rows};

pub const PROCEDURES: &[Native] = &[Native {
    signature: "apoc.refactor.mergeNodes(nodes :: LIST<NODE>, config = {} :: MAP) :: (node :: NODE)",
    description: "Merge nodes into the first of them, with labels, properties (`properties`: 'overwrite', 'discard' \
         or 'combine') and relationships (`mergeRels`: merge the resulting duplicates).",
    ..Native::write(merge_nodes)
}];

const LOOPS: &str = "WITH $node AS node MATCH (node)-[loop]->(node) RETURN loop";
const MOVE_RELATIONSHIPS: &str = "
    UNWIND $others AS other MATCH (other)-[old]-()
    WITH DISTINCT old ORDER BY id(old)
    WITH old, type(old) AS type, properties(old) AS properties,
      CASE WHEN startNode(old) IN $others THEN $node ELSE startNode(old) END AS start,
      CASE WHEN endNode(old) IN $others THEN $node ELSE endNode(old) END AS end
    DELETE old CREATE (start)-[new:$(type)]->(end) SET new = properties";
const LABELS: &str = "UNWIND $others AS other UNWIND labels(other) AS label RETURN DISTINCT label";
const PARALLEL_RELATIONSHIPS: &str = "
    WITH $node AS node MATCH (node)-[rel]-() WHERE NOT rel IN $loops
    WITH DISTINCT rel ORDER BY id(rel)
    WITH startNode(rel) AS start, endNode(rel) AS end, type(rel) AS type, collect(rel) AS same WHERE size(same) > 1
    RETURN same";
/// Delete the others first to avoid a transient uniqueness violation.
const REPLACE: &str = "FOREACH (other IN $others | DELETE other) WITH $kept AS kept SET kept += $properties";
const COMBINE: &str = "
    WITH reduce(seen = [], value IN $values |
      CASE WHEN any(old IN seen WHERE old = value AND valueType(old) = valueType(value)) THEN seen ELSE seen +
      [value] END
    ) AS found
    RETURN CASE WHEN size(found) = 1 THEN found[0]
      WHEN all(value IN found WHERE valueType(value) = valueType(found[0])) THEN found
      ELSE [value IN found | toString(value)] END AS combined";

/// How conflicting properties are resolved.
#[derive(Clone, Copy, PartialEq)]
enum Policy {
    Discard,
    Overwrite,
    Combine,
}

#[derive(Default)]
struct MergeOptions {
    policy: Option<Policy>,
    merges_relationships: bool,
}

impl MergeOptions {
    fn read(config: &Value) -> Result<Self, String> {
        let mut options = Self::default();
        let Value::Map(config) = config else { return Ok(options) };
        for (key, value) in config.iter() {
            match (&**key, value) {
                ("properties" | "mergeRels", Value::Null) => {}
                ("properties", Value::String(name)) if &**name == "discard" => {
                    options.policy = Some(Policy::Discard)
                }
                ("properties", Value::String(name)) if matches!(&**name, "overwrite" | "override") => {
                    options.policy = Some(Policy::Overwrite)
                }
                ("properties", Value::String(name)) if &**name == "combine" => {
                    options.policy = Some(Policy::Combine)
                }
                ("properties", other) => {
                    let actual = excerpt(other);
                    return Err(format!("`properties` must be discard, overwrite or combine, got {actual}"));
                }
                ("mergeRels", Value::Boolean(merges)) => options.merges_relationships = *merges,
                ("mergeRels", _) => return Err("`mergeRels` must be true or false".into()),
                _ => return Err(format!("unsupported option {key}; expected `properties` or `mergeRels`")),
            }
        }
        Ok(options)
    }
}

/// Runs a query that has at most one column, and returns its values.
fn run(
    text: &str,
    parameters: &[(&str, &Value)],
    context: &mut dyn ProcedureContext,
) -> Result<Vec<Value>, ExecError> {
    let parameters =
        Map::from_pairs(parameters.iter().map(|(name, value)| (Arc::from(*name), Value::clone(value))));
    let query = context.compile(&text.into(), &Arc::new(parameters))?;
    Ok(context.fetch_all(&query)?.into_iter().flatten().collect())
}

fn as_list(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { std::slice::from_ref(value) }
}

fn merge_nodes(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let options = MergeOptions::read(&arguments[1]);
    let options = options.map_err(|reason| failed(context, &reason))?;
    if context.graph_for(Read::Names).is_restricted() {
        return Err(failed(
            context,
            "the user cannot read the whole graph, so hidden properties would be lost",
        ));
    }
    let (mut seen, mut nodes) = (BTreeSet::new(), Vec::new());
    for node in as_list(&arguments[0]) {
        match node {
            Value::Node(id) if id.as_label().is_none() && seen.insert(*id) => {
                // As in APOC, skip a node merged by an earlier row, unless it is the survivor.
                if context.graph_for(Read::Node(*id)).node_exists(*id) {
                    nodes.push(node.clone());
                } else if nodes.is_empty() {
                    return Err(failed(
                        context,
                        "the first node has been deleted, perhaps by the merge of an earlier row",
                    ));
                }
            }
            _ => {}
        }
    }
    let [node @ Value::Node(id), others @ ..] = &nodes[..] else { return rows(Vec::new()) };
    if !others.is_empty() {
        let others = Value::from(others.to_vec());
        let loops = Value::from(run(LOOPS, &[("node", node)], context)?);
        let labels = names_in(&run(LABELS, &[("others", &others)], context)?.into())?;
        run(MOVE_RELATIONSHIPS, &[("node", node), ("others", &others)], context)?;
        merge(&nodes, options.policy.unwrap_or(Policy::Overwrite), context)?;
        context.add_labels(*id, &labels)?;
        if options.merges_relationships {
            for duplicates in run(PARALLEL_RELATIONSHIPS, &[("node", node), ("loops", &loops)], context)? {
                merge(as_list(&duplicates), options.policy.unwrap_or(Policy::Combine), context)?;
            }
        }
    }
    rows(vec![vec![node.clone()]])
}

/// Merges all properties into the first entity and deletes the rest.
fn merge(entities: &[Value], policy: Policy, context: &mut dyn ProcedureContext) -> Result<(), ExecError> {
    let [survivor, others @ ..] = entities else { return Ok(()) };
    let (current, mut changes) = (properties(survivor, context)?, BTreeMap::new());
    for other in others {
        for (key, value) in properties(other, context)?.iter() {
            let merged = match (changes.get(key).or(current.get(key)), policy) {
                (None, _) | (_, Policy::Overwrite) => value.clone(),
                (Some(_), Policy::Discard) => continue,
                (Some(old), Policy::Combine) => {
                    let values = Value::from([as_list(old), as_list(value)].concat());
                    run(COMBINE, &[("values", &values)], context)?.pop().unwrap_or_default()
                }
            };
            changes.insert(Arc::clone(key), merged);
        }
    }
    let parameters = [
        ("kept", survivor),
        ("others", &others.to_vec().into()),
        ("properties", &Map::from_pairs(changes).into()),
    ];
    run(REPLACE, &parameters, context).map(drop)
}

fn properties(entity: &Value, context: &mut dyn ProcedureContext) -> Result<Arc<Map>, ExecError> {
    match context.call_function("properties", std::slice::from_ref(entity))? {
        Value::Map(properties) => Ok(properties),
        _ => Err(ExecError::internal("the properties of an entity are not a map")),
    }
}
