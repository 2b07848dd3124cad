//! Encodes a transaction without a running writer, for `samyama log salvage`.

use std::io;

use bytes::Bytes;
use samyama_base::clock::{microseconds, now_ns};
use samyama_graph::{Draft, Effect, View};
use samyama_raft::log::LogId;
use samyama_raft::version::FIRST_VERSION;

use crate::entry::{EntryBuilder, WriterEpoch};
use crate::history::changes::CaptureMode;
use crate::history::record::{Description, Origin};

/// Returns the payload of the log entry `id`, which applies the effects to `view`.
///
/// # Errors
/// The effects do not apply, or need more than one entry.
pub fn encode_transaction(view: &View, id: LogId, effects: &[Effect]) -> io::Result<Bytes> {
    let mut draft = Draft::new(view);
    effects.iter().try_for_each(|effect| draft.apply_uncommitted(effect)).map_err(io::Error::other)?;
    let origin = Origin::default();
    let description =
        Description::new(&draft, microseconds(now_ns()), &origin, CaptureMode::Off, &mut |_| true);
    let epoch = WriterEpoch { leader: id.leader, opened_at: id.index.saturating_sub(1) };
    let mut builder = EntryBuilder::new(epoch, view.transaction_number() + 1, FIRST_VERSION);
    match builder.push(effects, None, &description).map(|()| builder.finish().1).as_deref() {
        Ok([payload]) => Ok(payload.clone()),
        _ => Err(io::Error::other("the transaction does not fit in one log entry")),
    }
}
