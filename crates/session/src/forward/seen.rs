//! What a client has received of a result, in a form that shows whether another run gives the same.

use samyama_api::RecordSink;
use samyama_graph::Digest;

/// The records that were sent to a client, as their number and a hash of all of them in order.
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

/// Passes records on to a client that may have the first ones already.
pub(super) struct Passing<'a, R> {
    records: &'a mut R,
    /// What has come over this connection.
    pub seen: Seen,
    /// What the client has already.
    has: Seen,
    /// Whether the records differ from those that the client has.
    pub differs: bool,
}

impl<'a, R: RecordSink> Passing<'a, R> {
    pub fn new(records: &'a mut R, seen: Seen, has: Seen) -> Self {
        Self { records, seen, has, differs: false }
    }

    /// Passes a record on, or compares it if the client has it already.
    pub fn raw(&mut self, record: &[u8]) {
        self.seen.note(record);
        if self.seen.count > self.has.count {
            self.records.raw(record);
        } else if self.seen.count == self.has.count {
            self.differs = self.seen != self.has;
        }
    }

    /// # Errors
    /// The client has gone away.
    pub async fn flush_if_full(&mut self) -> std::io::Result<()> {
        self.records.flush_if_full().await
    }
}
