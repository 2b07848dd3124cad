//! Procedures about the connections and transactions of this node.

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Action, Value};
use samyama_procedures::native::{Native, Opened, rows};

use super::{listed, session};
use crate::failures::as_error;

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "samyama.connections() :: (connectionId :: STRING, connectMillis :: INTEGER, connector :: STRING, \
            username :: STRING, userAgent :: STRING, clientAddress :: STRING)",
        description: "The connections of this node.",
        privileges: &[Action::ShowConnection],
        ..Native::dbms(|_, context| listed(context, |session| session.node_context.registry.connections()))
    },
    Native {
        signature: "show.transactions(names :: LIST<ANY>, kinds :: LIST<STRING>) :: (database :: STRING, \
                    transactionId :: STRING, currentQueryId :: STRING, connectionId :: STRING, clientAddress :: STRING, \
                    username :: STRING, currentQuery :: STRING, startTime :: STRING, status :: STRING, \
                    elapsedTime :: DURATION, metaData :: MAP, outerTransactionId :: STRING, parameters :: MAP)",
        ..Native::internal(transactions)
    },
    Native {
        signature: "show.terminate(names :: LIST<ANY>, kinds :: LIST<STRING>) :: (transactionId :: STRING, \
                    username :: STRING, message :: STRING)",
        ..Native::internal(terminate)
    },
    Native {
        signature: "tx.getMetaData() :: (metadata :: MAP)",
        description: "The metadata that the client gave to this transaction.",
        ..Native::dbms(|_, context| rows(vec![vec![Value::Map(session(context)?.transaction.metadata())]]))
    },
    Native {
        signature: "tx.setMetaData(data :: MAP)",
        description: "Add to the metadata of this transaction; SHOW TRANSACTIONS shows them.",
        ..Native::dbms(set_metadata)
    },
];

fn transactions(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let [Value::List(ids), _] = arguments else { return rows(Vec::new()) };
    listed(context, |session| session.node_context.registry.transactions(ids))
}

fn terminate(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let [Value::List(ids), _] = arguments else { return rows(Vec::new()) };
    listed(context, |session| session.node_context.registry.terminate(ids))
}

fn set_metadata(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let [Value::Map(more)] = arguments else {
        return Err(ExecError::type_error("InvalidArgumentValue", "tx.setMetaData takes a Map"));
    };
    session(context)?.transaction.add_metadata(more).map_err(as_error)?;
    rows(Vec::new())
}
