//! Change feed cursors. A cursor is a position between two changes of a database and is valid on all its
//! members.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use samyama_api::{codes, gql};
use samyama_bytes::{ReadBytes, put_checksum, to_borsh, verify_checksum};
use samyama_exec::ExecError;
use samyama_graph::Value;
use samyama_replica::history::segment::Position;

use crate::database::Database;
use crate::node::NodeContext;

const VERSION: u8 = 1;
/// The sentinel for all changes of a transaction.
const ALL: u32 = u32::MAX;
const NUMBER_MAX: u64 = i64::MAX.cast_unsigned();

/// Uniquely identifies a database, even against a restored one with the same UUID and transaction numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Source(u32);

impl Source {
    pub fn new(node_context: &NodeContext, database: &Database) -> Self {
        let name = format!("{}/{}/{}", node_context.system().uuid, database.group, database.uuid);
        Self(crc32c::crc32c(name.as_bytes()))
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Cursor {
    pub source: Source,
    pub number: u64,
    /// The number of that transaction's changes before the cursor.
    pub seen: u32,
    /// Part of the fingerprint after that transaction. Detects a cluster whose disks were rolled back.
    fingerprint: u32,
}

impl Cursor {
    /// Returns the cursor after a whole transaction.
    pub fn after(source: Source, position: Position) -> Self {
        Self { source, number: position.number, seen: ALL, fingerprint: position.fingerprint as u32 }
    }

    /// Returns the cursor after the first `seen` changes of its transaction.
    pub fn within(self, seen: u32) -> Self {
        Self { seen, ..self }
    }

    /// Returns the first transaction that can have changes after it.
    pub fn next_number(&self) -> u64 {
        self.number + u64::from(self.seen == ALL)
    }

    pub fn matches(&self, position: Position) -> bool {
        self.fingerprint == position.fingerprint as u32
    }

    pub fn to_value(self) -> Value {
        let mut bytes = to_borsh(&(VERSION, self.source.0, self.number, self.seen, self.fingerprint));
        put_checksum(&mut bytes);
        URL_SAFE_NO_PAD.encode(bytes).into()
    }

    pub fn parse(text: &str) -> Result<Self, ExecError> {
        let bytes = URL_SAFE_NO_PAD.decode(text).unwrap_or_default();
        match verify_checksum(&bytes).and_then(|mut fields| fields.take_borsh().ok()) {
            Some((VERSION, source, number @ 0..=NUMBER_MAX, seen, fingerprint)) => {
                Ok(Self { source: Source(source), number, seen, fingerprint })
            }
            _ => Err(invalid_identifier("is malformed")),
        }
    }
}

pub fn invalid_identifier(reason: &str) -> ExecError {
    let message =
        format!("The change identifier {reason}. Restart from db.cdc.earliest() or db.cdc.current().");
    ExecError::database_error(codes::CDC_INVALID_IDENTIFIER, gql::INVALID_CHANGE_IDENTIFIER, message)
}
