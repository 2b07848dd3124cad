//! Tells from the bytes of a log entry how it must be treated, without applying it.

use bytes::Bytes;
use samyama_graph::{Effect, IndexKind, View};
use samyama_raft::CommittedEntry;

use crate::entry::{BodyReader, Entry, EntryPiece, checksum_of};
use crate::state::ReplicaState;

/// A batch of entries that is larger than this is not quick. These are about a thousand effects.
const QUICK_BYTES_MAX: usize = 32 << 10;

/// Returns whether one of the effects of an entry in one piece fulfils `is_wanted`.
fn has_effect(entry: &Entry, is_wanted: fn(&Effect) -> bool) -> bool {
    let mut is_found = false;
    let read = BodyReader::new(&entry.header, false).feed(&entry.body, &mut |piece| {
        is_found |= matches!(&piece, EntryPiece::Effect(_, effect) if is_wanted(effect));
    });
    read.is_ok() && is_found
}

/// Returns whether an entry of `system` drops something, as DROP DATABASE does, and so is accepted although the disk is full.
pub(crate) fn frees_space(payload: &Bytes) -> bool {
    let drops = |effect: &Effect| matches!(effect, Effect::DeleteNode { .. });
    payload.len() <= QUICK_BYTES_MAX
        && Entry::parse(payload).is_ok_and(|entry| entry.header.parts == 1 && has_effect(&entry, drops))
}

/// Returns whether the time to apply entries to `view` is bounded by their size, and that is small.
///
/// It is not if they change the schema, which builds or frees an index. And with an index of words or trigrams, an effect of
/// a few bytes can add or remove a long text. With many labels and types, it can change many counts.
/// `uses_prepared` tells whether the views of the writer are taken as they are.
pub(crate) fn is_quick(
    entries: &[CommittedEntry],
    view: &View,
    replica: &ReplicaState,
    uses_prepared: bool,
) -> bool {
    if entries.iter().map(|entry| entry.payload.len()).sum::<usize>() > QUICK_BYTES_MAX {
        return false;
    }
    let changes_schema = |effect: &Effect| {
        use Effect::{CreateConstraint, CreateIndex, DropConstraint, DropIndex};
        matches!(effect, CreateIndex(_) | DropIndex { .. } | CreateConstraint { .. } | DropConstraint { .. })
    };
    let indexes_texts =
        || view.indexes().any(|index| matches!(index.kind, IndexKind::Fulltext { .. } | IndexKind::Text));
    entries.iter().filter(|entry| !entry.payload.is_empty()).all(|CommittedEntry { payload, .. }| {
        let Some(entry) = Entry::parse(payload).ok().filter(|entry| entry.header.parts == 1) else {
            return false;
        };
        match replica.prepared_epoch(&entry.header, checksum_of(payload)).filter(|_| uses_prepared) {
            Some(epoch) => epoch == view.schema_epoch(),
            None => !view.has_many_names() && !indexes_texts() && !has_effect(&entry, changes_schema),
        }
    })
}
