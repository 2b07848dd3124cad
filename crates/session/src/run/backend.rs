//! Creates a session for each connection.

use std::sync::Arc;

use samyama_api::ConnectionInfo;

use super::ClientSession;
use super::pipeline::Pipeline;
use super::results::Results;
use crate::admit::client::ClientContext;
use crate::forward::Forwarder;
use crate::node::NodeContext;
use crate::node::resources::SessionClient;
use crate::security::principal::Principal;
use crate::shares::connections::ClientConnection;

/// Connects the Bolt server to the databases of this node.
pub struct SessionFactory {
    pub node_context: Arc<NodeContext>,
    pub forwarder: Arc<Forwarder>,
}

impl SessionFactory {
    /// Creates an unrestricted session for the embedding application.
    pub fn connect_embedded(&self, info: ConnectionInfo) -> ClientSession {
        self.session(Arc::new(info), Principal::Embedded, None)
    }

    /// Creates a session for a client that authenticated in another session.
    pub fn connect_as(&self, info: Arc<ConnectionInfo>, principal: Principal) -> ClientSession {
        self.session(info, principal, None)
    }

    /// Creates an unauthenticated session for a network client.
    pub fn connect(&self, info: ConnectionInfo, connection: Arc<ClientConnection>) -> ClientSession {
        self.session(Arc::new(info), Principal::Unauthenticated, Some(connection))
    }

    fn session(
        &self,
        info: Arc<ConnectionInfo>,
        principal: Principal,
        connection: Option<Arc<ClientConnection>>,
    ) -> ClientSession {
        let client = SessionClient { forwarder: Arc::clone(&self.forwarder), info, principal };
        ClientSession {
            client: ClientContext::new(&self.node_context, client, connection),
            forwarder: Arc::clone(&self.forwarder),
            open: None,
            ended: None,
            results: Results::default(),
            next_qid: 0,
            pipeline: Pipeline::default(),
            is_committed: false,
            has_procedure_commits: false,
            has_forwarded_command: false,
        }
    }
}
