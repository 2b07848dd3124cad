//! What only an embedded database does: it listens on request, and compacts its files when it stops.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use samyama_raft::NodeAddress;

use super::{Node, accept_clients, bind};
use crate::http;

impl Node {
    /// Opens Bolt and HTTP on loopback until the node stops, and returns their addresses. Port 0 selects a free one.
    pub async fn listen(&self, bolt_port: u16, http_port: u16) -> io::Result<[SocketAddr; 2]> {
        let bolt = bind("Bolt address", &format!("127.0.0.1:{bolt_port}")).await?;
        let http = bind("HTTP address", &format!("127.0.0.1:{http_port}")).await?;
        let addresses = [bolt.local_addr()?, http.local_addr()?];
        let served = NodeAddress {
            bolt: addresses[0].to_string(),
            http: addresses[1].to_string(),
            peer: String::new(),
        };
        let recorded = self.node_context.settings.served_address.set(served);
        recorded.map_err(|_| io::Error::other("the database is already served"))?;
        accept_clients(bolt, &self.bolt_listener, &self.node_context, &self.initial_password_file);
        tokio::spawn(http::serve(http, Arc::clone(&self.http_state)));
        Ok(addresses)
    }

    pub(super) async fn compact(&self) {
        for database in self.node_context.databases() {
            if let Some(member) = database.raft.member()
                && let Err(error) = member.compact(database.published().view.size_bytes()).await
            {
                tracing::warn!(database = %database.name, "could not compact the log: {error}");
            }
        }
    }
}
