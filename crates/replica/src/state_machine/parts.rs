//! Applies entries that are too large for one log record.
//!
//! A large entry arrives in parts. The state machine buffers them ([`PartialEntry`]) and applies each on
//! arrival to a private draft, which keeps every step short. The last part publishes the draft. Buffered
//! parts are discarded if the sequence is broken by another entry that passes the fence, a missing part, or
//! any entry from another leader.

use samyama_graph::{Draft, View};
use samyama_raft::LogIndex;

use super::snapshot::PartialEntry;
use super::work::ApplyWork;
use super::{Machine, feed, unreadable};
use crate::entry::{BodyReader, Entry};
use crate::keys::KeyRecord;

/// The result of applying a prefix of the buffered parts.
pub(super) struct PartialApply {
    reader: BodyReader,
    draft: Box<Draft>,
    key_record: Vec<(KeyRecord, u64)>,
    /// The number of parts that have been read.
    read: usize,
}

impl Machine {
    pub(super) fn drop_parts(&mut self) {
        self.state.parts = None;
        self.partial = None;
    }

    /// Buffers a part. Returns false if it is out of sequence, in which case its entry can never complete.
    pub(super) fn buffer_part(&mut self, entry: Entry) -> bool {
        if entry.part == 0 {
            self.drop_parts();
            self.state.parts = Some(PartialEntry { header: entry.header, bodies: Vec::new() });
        }
        let parts = self.state.parts.as_mut();
        let Some(parts) =
            parts.filter(|parts| parts.header == entry.header && parts.bodies.len() == entry.part as usize)
        else {
            self.drop_parts();
            return false;
        };
        parts.bodies.push(entry.body);
        true
    }

    pub(super) fn is_complete(&self) -> bool {
        self.state.parts.as_ref().is_some_and(|parts| parts.bodies.len() == parts.header.parts as usize)
    }

    /// Applies the pending buffered parts to a private draft.
    pub(super) fn apply_buffered_parts(&mut self, work: &ApplyWork, index: LogIndex) {
        let Some(parts) = &self.state.parts else { return };
        let partial = self.partial.get_or_insert_with(|| PartialApply {
            reader: BodyReader::new(&parts.header, false),
            draft: Box::new(work.copy()),
            key_record: Vec::new(),
            read: 0,
        });
        let PartialApply { reader, draft, key_record, read } = partial;
        for body in &parts.bodies[*read..] {
            if let Err(error) = feed(reader, body, Some(&mut *draft), index, key_record) {
                unreadable(index, &error);
            }
            *read += 1;
        }
    }

    /// Applies an entry whose last part has arrived.
    pub(super) fn apply_parts(&mut self, work: &mut ApplyWork, index: LogIndex, prepared: Option<View>) {
        if prepared.is_none() || self.verify {
            self.apply_buffered_parts(work, index);
        }
        let Some(parts) = self.state.parts.take() else { return };
        let (reader, key_record) = match self.partial.take() {
            Some(PartialApply { reader, draft, key_record, .. }) => {
                *work = ApplyWork::Draft(draft);
                (reader, key_record)
            }
            None => {
                let (mut reader, mut key_record) = (BodyReader::new(&parts.header, true), Vec::new());
                for body in &parts.bodies {
                    if let Err(error) = feed(&mut reader, body, None, index, &mut key_record) {
                        unreadable(index, &error);
                    }
                }
                (reader, key_record)
            }
        };
        if let Err(error) = reader.finish() {
            unreadable(index, &error);
        }
        self.key_record
            .extend(key_record.into_iter().map(|(key_record, number)| (key_record, index, number)));
        self.record(index, &parts.header, parts.bodies);
        self.adopt_prepared(work, index, &parts.header, prepared);
    }
}
