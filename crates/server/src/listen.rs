//! Accepts Bolt connections from clients and forwarding members.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use samyama_base::failpoints::{self, Failpoint};
use samyama_base::log_throttle::LogThrottle;
use samyama_base::panics;
use samyama_bolt::{ConnectionError, ServerConfig, serve_connection, serve_stream};
use samyama_config::Config;
use samyama_raft::network::{Acceptor, MaybeTls, PeerStream};
use samyama_session::forward::zones::BundledZones;
use samyama_session::node::NodeContext;
use samyama_session::security::{Actor, Event, Security};
use samyama_session::shares::connections::{ClientConnection, Connections};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tracing::Instrument;

use crate::encryption::{AcceptError, AcceptedStream, Encryption, respond_and_close};
use crate::files;
use crate::http::Queries;
use crate::keepalive::enable_keepalive;
use crate::origins::OriginAllowlist;
use crate::statements::{ConnectionBackend, MeteredBackend};

/// State shared by all Bolt connections.
pub struct BoltListener {
    backend: Arc<MeteredBackend>,
    connections: Arc<Connections>,
    bolt: Arc<ServerConfig>,
    encryption: Arc<Encryption>,
    node_context: Arc<NodeContext>,
    /// Rate-limits the logging of connection errors.
    error_throttle: LogThrottle,
}

impl BoltListener {
    pub fn new(
        backend: Arc<MeteredBackend>,
        config: &Config,
        encryption: Arc<Encryption>,
        node_context: Arc<NodeContext>,
        files_max: u64,
    ) -> Self {
        let limits = samyama_bolt::ProtocolLimits {
            message_bytes_max: config.limits.message_bytes_max,
            pipelined_bytes_max: config.limits.message_bytes_max.saturating_mul(2),
            ..samyama_bolt::ProtocolLimits::default()
        };
        let scheme = if encryption.serves_plain() { "http" } else { "https" };
        let mut bolt = ServerConfig::new(format!("{scheme}://{}/", config.advertised().http), limits);
        bolt.zones = Arc::new(BundledZones);
        bolt.origins =
            Arc::new(OriginAllowlist::new(config.security.web_origins.clone(), Arc::clone(&node_context)));
        let connections_max = files::connections_max(config, files_max);
        let limit_reason = if connections_max < config.limits.connections_max {
            "the open file limit is reached"
        } else {
            "limits.connections_max is reached"
        };
        Self {
            backend,
            connections: Connections::new(
                &node_context.shares,
                &node_context.connections,
                connections_max as u64,
                limit_reason,
            ),
            bolt: Arc::new(bolt),
            encryption,
            node_context,
            error_throttle: LogThrottle::default(),
        }
    }

    /// Returns the state for HTTP queries, which share the session backend and connection limit with Bolt.
    pub fn for_http(&self) -> Queries {
        Queries::new(
            Arc::clone(&self.backend),
            Arc::clone(&self.connections),
            self.bolt.limits.message_bytes_max,
        )
    }

    /// Serves a connection in a separate task. `forwarded_by` is the member that opened it on behalf of a
    /// client.
    async fn serve(self: &Arc<Self>, stream: PeerStream, forwarded_by: Option<u64>) {
        enable_keepalive(stream.socket());
        samyama_base::polling::watch(stream.socket());
        let bolt_listener = Arc::clone(self);
        // This span identifies the connection in debug logs. It is disabled and free at other levels.
        let address = stream.socket().peer_addr().ok();
        let peer = address.map(|peer| peer.to_string()).unwrap_or_default();
        let span = tracing::debug_span!("connection", peer, forwarded_by);
        let connection = self.connections.admit(address);
        let owner = Arc::clone(&connection);
        let serving = async move {
            let Security { throttle, audit, .. } = &bolt_listener.node_context.security;
            let serving = pin!(async {
                if forwarded_by.is_none() {
                    throttle.pause(address).await;
                }
                failpoints::hit(Failpoint::Connection);
                bolt_listener.serve_bolt(stream, forwarded_by, Arc::clone(&connection)).await
            });
            // Unwind-safe: a connection owns all its state and releases it on drop, as on a disconnect.
            match panics::contained_future(serving).await {
                Err(id) => {
                    tracing::warn!(client = peer, "a connection was closed after an internal error; see {id}")
                }
                Ok(Ok(())) => {}
                Ok(Err(ConnectionError::NeverAuthenticated)) => {
                    throttle.record(address);
                    tracing::debug!("a client disconnected before login");
                }
                // Abrupt disconnects are routine.
                Ok(Err(ConnectionError::Io(error))) => tracing::debug!(%error, "connection lost"),
                Ok(Err(error)) => {
                    throttle.record(address);
                    if let ConnectionError::OriginRejected(reason) = &error {
                        audit.record(Event::LoginFailed, Actor::new("", address), reason);
                    }
                    match bolt_listener.error_throttle.due() {
                        Some(suppressed) => {
                            tracing::info!(client = peer, suppressed, %error, "connection terminated")
                        }
                        None => tracing::debug!(%error, "connection terminated"),
                    }
                }
            }
        };
        tokio::spawn(Arc::clone(&owner).serve(Box::pin(serving.instrument(span))));
        owner.slot.pace_listener().await;
    }

    /// Serves Bolt, over TLS if the client requests it. Forwarded connections come from the peer port, which
    /// has already negotiated any TLS.
    async fn serve_bolt(
        &self,
        stream: PeerStream,
        forwarded_by: Option<u64>,
        connection: Arc<ClientConnection>,
    ) -> Result<(), ConnectionError> {
        let backend = Arc::new(ConnectionBackend { shared: Arc::clone(&self.backend), connection });
        let bolt = Arc::clone(&self.bolt);
        let opened = match stream {
            MaybeTls::Tls(stream) => AcceptedStream::Encrypted(stream),
            MaybeTls::Plain(stream) if forwarded_by.is_some() || self.encryption.is_off() => {
                AcceptedStream::Plain(stream)
            }
            MaybeTls::Plain(stream) => {
                let opening = self.encryption.open(stream, bolt.limits.handshake_timeout);
                opening.await.map_err(|error| match error {
                    AcceptError::Disconnected(_) => ConnectionError::NeverAuthenticated,
                    AcceptError::Rejected(reason) => ConnectionError::Handshake(reason),
                })?
            }
        };
        match opened {
            // The Bolt handshake rejects an unexpected TLS client.
            AcceptedStream::Plain(stream) | AcceptedStream::NoTls(stream) => {
                serve_connection(stream, backend, bolt, forwarded_by).await
            }
            AcceptedStream::Encrypted(stream) => {
                let peer = stream.get_ref().0.0.peer_addr().ok();
                serve_stream(stream, peer, backend, bolt, forwarded_by).await
            }
            AcceptedStream::TlsMissing(stream) => {
                // Close before the client can send a password.
                respond_and_close(stream, &[]).await?;
                Err(ConnectionError::NotBolt(
                    "a client connected without TLS, which this node requires; use bolt+s:// or neo4j+s://",
                ))
            }
        }
    }
}

/// Serves clients until the runtime ends.
pub async fn clients(listener: TcpListener, bolt_listener: Arc<BoltListener>) {
    let acceptor = Acceptor::new(listener, "a Bolt connection");
    loop {
        let stream = acceptor.next().await;
        if bolt_listener.node_context.lifecycle.is_draining() {
            continue;
        }
        bolt_listener.node_context.connections.accepted.fetch_add(1, Ordering::Relaxed);
        // Disable Nagle's algorithm so that small responses are not delayed.
        drop(stream.set_nodelay(true));
        bolt_listener.serve(MaybeTls::Plain(stream), None).await;
    }
}

/// Serves connections from forwarding members.
pub async fn members(
    mut streams: mpsc::UnboundedReceiver<(u64, PeerStream)>,
    bolt_listener: Arc<BoltListener>,
) {
    while let Some((from, stream)) = streams.recv().await {
        bolt_listener.node_context.connections.forwarded_in.fetch_add(1, Ordering::Relaxed);
        // The stream was accepted by the Raft runtime.
        match stream.move_to_current_runtime() {
            Ok(stream) => bolt_listener.serve(stream, Some(from)).await,
            Err(error) => tracing::warn!(from, %error, "could not accept a forwarded connection"),
        }
    }
}
