//! Classifies log entries without applying them.

use std::cell::LazyCell;

use bytes::Bytes;
use samyama_graph::{Effect, View};
use samyama_raft::CommittedEntry;

use crate::entry::{BodyReader, Entry, EntryItem, payload_checksum};
use crate::state::ReplicaState;

/// The maximum size of a batch that counts as quick to apply: about a thousand effects.
const QUICK_BYTES_MAX: usize = 32 << 10;
/// A deletion reads all properties of its entity.
const QUICK_DELETIONS_MAX: usize = 128;

/// Returns whether any effect of a single-part entry matches `predicate`.
fn has_effect(entry: &Entry, mut predicate: impl FnMut(&Effect) -> bool) -> bool {
    let mut is_found = false;
    let read = BodyReader::new(&entry.header, false).feed(&entry.body, &mut |item| {
        is_found |= matches!(&item, EntryItem::Effect(_, effect) if predicate(effect));
    });
    read.is_ok() && is_found
}

/// Returns whether an entry of `system` drops something, as DROP DATABASE does, and so is accepted even if
/// the disk is full.
pub(crate) fn frees_space(payload: &Bytes) -> bool {
    let drops = |effect: &Effect| matches!(effect, Effect::DeleteNode { .. });
    payload.len() <= QUICK_BYTES_MAX
        && Entry::parse(payload).is_ok_and(|entry| entry.header.parts == 1 && has_effect(&entry, drops))
}

/// Returns whether the entries are small and can be applied to `view` in time proportional to their size.
///
/// This is false if they change the schema, which builds or frees an index, or if the graph makes small
/// effects expensive. `uses_prepared` indicates whether the writer's prepared views are used.
pub(crate) fn is_quick(
    entries: &[CommittedEntry],
    view: &View,
    replica: &ReplicaState,
    uses_prepared: bool,
) -> bool {
    if entries.iter().map(|entry| entry.payload.len()).sum::<usize>() > QUICK_BYTES_MAX {
        return false;
    }
    let (mut deletions, has_cheap_effects) = (0, LazyCell::new(|| view.has_cheap_effects()));
    let mut is_slow = |effect: &Effect| match effect {
        Effect::CreateToken { .. }
        | Effect::CreateIndex(_)
        | Effect::DropIndex { .. }
        | Effect::CreateConstraint { .. }
        | Effect::DropConstraint { .. } => true,
        Effect::DeleteNode { .. } | Effect::DeleteRelationship { .. } => {
            deletions += 1;
            deletions > QUICK_DELETIONS_MAX
        }
        other => other.stores_large_value(),
    };
    entries.iter().filter(|entry| !entry.payload.is_empty()).all(|CommittedEntry { payload, .. }| {
        let Some(entry) = Entry::parse(payload).ok().filter(|entry| entry.header.parts == 1) else {
            return false;
        };
        match replica.prepared_epoch(&entry.header, payload_checksum(payload)).filter(|_| uses_prepared) {
            Some(epoch) => epoch == view.schema_epoch(),
            None => *has_cheap_effects && !has_effect(&entry, &mut is_slow),
        }
    })
}
