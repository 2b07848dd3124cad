//! A digest of the records sent to a client, used to verify that a replay matches.

use samyama_api::RecordSink;
use samyama_graph::Digest;

/// The count and running hash of the records sent to a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    pub count: u64,
    hash: u128,
}

impl Seen {
    /// Adds one record in its encoded form.
    pub fn note(&mut self, record: &[u8]) {
        self.count += 1;
        self.hash = Digest::default().bytes(&self.hash.to_le_bytes()).bytes(record).finish();
    }
}

/// Relays records, skipping the prefix that the client already has.
pub(super) struct Passing<'a, R> {
    records: &'a mut R,
    /// The records received on this connection.
    pub seen: Seen,
    /// The records already sent to the client.
    has: Seen,
    /// Whether the records differ from those that the client has.
    pub differs: bool,
}

impl<'a, R: RecordSink> Passing<'a, R> {
    pub fn new(records: &'a mut R, seen: Seen, has: Seen) -> Self {
        Self { records, seen, has, differs: false }
    }

    /// Relays a record, or compares it if the client has it already.
    pub fn raw(&mut self, record: &[u8]) {
        self.seen.note(record);
        if self.seen.count > self.has.count {
            self.records.raw(record);
        } else if self.seen.count == self.has.count {
            self.differs = self.seen != self.has;
        }
    }

    /// # Errors
    /// The client disconnected.
    pub async fn flush_if_full(&mut self) -> std::io::Result<()> {
        self.records.flush_if_full().await
    }
}
