//! A digest of the records sent to a client, used to verify that a replay matches.

use samyama_api::RecordSink;
use samyama_graph::Digest;

/// The count and running hash of the records sent to a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecordDigest {
    pub count: u64,
    hash: u128,
}

impl RecordDigest {
    /// Adds one record in its encoded form.
    pub fn record(&mut self, record: &[u8]) {
        self.count += 1;
        self.hash = Digest::default().bytes(&self.hash.to_le_bytes()).bytes(record).finish();
    }
}

/// Relays records, skipping the prefix that the client already has.
pub(super) struct RecordRelay<'a, R> {
    records: &'a mut R,
    /// The records received on this connection.
    pub seen: RecordDigest,
    /// The records already sent to the client.
    delivered: RecordDigest,
    /// Whether the records differ from those that the client has.
    pub differs: bool,
}

impl<'a, R: RecordSink> RecordRelay<'a, R> {
    pub fn new(records: &'a mut R, seen: RecordDigest, delivered: RecordDigest) -> Self {
        Self { records, seen, delivered, differs: false }
    }

    /// Relays a record, or compares it if the client has it already.
    pub fn raw(&mut self, record: &[u8]) {
        self.seen.record(record);
        if self.seen.count > self.delivered.count {
            self.records.raw(record);
        } else if self.seen.count == self.delivered.count {
            self.differs = self.seen != self.delivered;
        }
    }

    /// # Errors
    /// The client disconnected.
    pub async fn flush_if_full(&mut self) -> std::io::Result<()> {
        self.records.flush_if_full().await
    }
}
