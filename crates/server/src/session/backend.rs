//! Makes a session for each connection.

use std::sync::Arc;
use std::time::Instant;

use samyama_bolt::{Backend, ConnectionInfo};

use super::BoltSession;
use super::ahead::Ahead;
use super::databases::Databases;
use super::results::Results;
use crate::forward::Relays;
use crate::interrupt::Interrupt;
use crate::principal::Principal;
use crate::process::Process;
use crate::security::{Identity, LoggedOn};

/// Connects the Bolt server to the databases of this node.
pub struct BoltBackend {
    pub process: Arc<Process>,
    pub relays: Arc<Relays>,
}

impl BoltBackend {
    /// Makes a session for the program in which the database is embedded. It may do everything.
    pub fn connect_program(&self, info: ConnectionInfo) -> BoltSession {
        self.session(Arc::new(info), Principal::Program)
    }

    /// Makes a session for a client that has logged on in another one.
    pub fn connect_as(&self, info: Arc<ConnectionInfo>, logged_on: LoggedOn) -> BoltSession {
        let mut session = self.session(info, Principal::Nobody);
        session.become_client(logged_on);
        session
    }

    fn session(&self, info: Arc<ConnectionInfo>, principal: Principal) -> BoltSession {
        let interrupt = Arc::new(Interrupt::default());
        let presence = self.process.registry.enter(Arc::clone(&info), Arc::clone(&interrupt));
        BoltSession {
            databases: Databases::new(Arc::clone(&self.process), presence.own_transaction()),
            presence,
            process: Arc::clone(&self.process),
            relays: Arc::clone(&self.relays),
            identity: Identity::new(principal, info.forwarded_by.is_some()),
            unchecked: None,
            info,
            interrupt,
            open: None,
            ended: None,
            results: Results::default(),
            next_qid: 0,
            ahead: Ahead::default(),
            written_at: Instant::now(),
            has_relayed_command: false,
        }
    }
}

impl Backend for BoltBackend {
    type Session = BoltSession;

    fn connect(&self, info: ConnectionInfo) -> BoltSession {
        self.session(Arc::new(info), Principal::Nobody)
    }
}
