//! `apoc.lock.*`: locks entities until the transaction ends.

use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Map, Value};

use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.lock.nodes(nodes :: LIST<NODE>)",
        description: "Locks the nodes until the transaction ends.",
        ..Native::write(lock)
    },
    Native {
        signature: "apoc.lock.rels(rels :: LIST<RELATIONSHIP>)",
        description: "Locks the relationships until the transaction ends.",
        ..Native::write(lock)
    },
    Native {
        signature: "apoc.lock.all(nodes :: LIST<NODE>, rels :: LIST<RELATIONSHIP>)",
        description: "Locks the nodes and relationships until the transaction ends.",
        ..Native::write(lock)
    },
];

fn lock(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    for argument in arguments {
        let Value::List(entities) = argument else { continue };
        for entity in entities.iter() {
            context.step()?;
            context.set_properties(entity, &Map::new())?;
        }
    }
    rows(Vec::new())
}
