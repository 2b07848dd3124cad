//! Resolves an APOC argument to nodes or relationships. Accepts an entity, an id, an element id, or a list of
//! these.

use samyama_exec::expression::functions::{element_id, excerpt};
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read};
use samyama_graph::{NodeId, RelationshipId, Value};

use crate::native::{Native, failed, rows};

/// Memory per list item: its read set entry, and its row or traversal start.
const ITEM_BYTES: usize = 256;

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.nodes.get(nodes :: ANY) :: (node :: NODE)",
        description: "Look up nodes given as nodes, ids or element ids.",
        ..Native::read(|arguments, context| {
            rows(nodes_in(&arguments[0], context)?.into_iter().map(|id| vec![Value::Node(id)]).collect())
        })
    },
    Native {
        signature: "apoc.nodes.rels(rels :: ANY) :: (rel :: RELATIONSHIP)",
        description: "Look up relationships given as relationships, ids or element ids.",
        ..Native::read(|arguments, context| {
            let find = |id| {
                let id = RelationshipId(id);
                context.graph_for(Read::Relationship(id)).relationship(id).map(|_| Value::Relationship(id))
            };
            rows(
                resolve_all(&arguments[0], "relationship", find, context)?
                    .into_iter()
                    .map(|entity| vec![entity])
                    .collect(),
            )
        })
    },
];

pub fn nodes_in(argument: &Value, context: &dyn ProcedureContext) -> Result<Vec<NodeId>, ExecError> {
    let find = |id| {
        context.graph_for(Read::Node(NodeId(id))).node_exists(NodeId(id)).then_some(Value::Node(NodeId(id)))
    };
    let id = |node| if let Value::Node(id) = node { Some(id) } else { None };
    Ok(resolve_all(argument, "node", find, context)?.into_iter().filter_map(id).collect())
}

fn resolve_all(
    argument: &Value,
    kind: &str,
    find: impl Fn(u64) -> Option<Value>,
    context: &dyn ProcedureContext,
) -> Result<Vec<Value>, ExecError> {
    let uuid = &context.caller().resources.database_uuid;
    let resolve = |argument: &Value| {
        let entity = match argument {
            Value::Node(NodeId(id)) | Value::Relationship(RelationshipId(id)) => {
                find(*id).filter(|candidate| candidate == argument)
            }
            Value::Integer(id) => u64::try_from(*id).ok().and_then(&find),
            Value::String(text) => {
                let entity = text.rsplit(':').next().and_then(|id| id.parse().ok()).and_then(&find);
                entity.filter(|candidate| element_id(candidate, uuid).as_ref() == Some(argument))
            }
            _ => None,
        };
        entity.ok_or_else(|| {
            failed(context, &format!("{} is not a {kind} in the graph or the id of one", excerpt(argument)))
        })
    };
    match argument {
        Value::Null => Ok(Vec::new()),
        Value::List(items) => {
            context.ensure_memory(ITEM_BYTES * items.len())?;
            items.iter().map(resolve).collect()
        }
        single => Ok(vec![resolve(single)?]),
    }
}
