//! The history record of a transaction and its encoding in a log entry (`docs/format/history.md`).

use std::net::SocketAddr;
use std::sync::Arc;

use samyama_base::clock::CLOCK_SKEW_US_MAX;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};
use samyama_graph::{Draft, Effect, Map, Value, decode_effect, decode_value, encode_value};

use super::anomalies::ClockStep;
use super::changes::{self, CaptureMode};
use super::segment::Position;

/// Deeper parts of the metadata are recorded as null.
const METADATA_DEPTH_MAX: usize = 16;

/// Set in the capture mode's byte if the bounds of an unreliable commit time follow.
const HAS_CLOCK: u8 = 0x80;

/// Who ran a transaction. The default denotes an internal transaction.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The executing user. None if authentication is disabled.
    pub user: Option<Arc<str>>,
    /// The authenticated user, if it impersonated `user`.
    pub impersonator: Option<Arc<str>>,
    pub metadata: Option<Arc<Map>>,
    /// Recorded only for the change feed.
    pub connection: OriginConnection,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct OriginConnection {
    /// The node that ran the transaction.
    pub node: u64,
    /// When the transaction began, in microseconds since the epoch.
    pub start_us: u64,
    pub is_bolt: bool,
    /// None if the client has no socket to that node.
    pub client: Option<SocketAddr>,
}

impl Origin {
    /// Merges in metadata set by `tx.setMetaData`.
    pub fn add_metadata(&mut self, extra: &Map) {
        for (key, value) in extra.iter() {
            Arc::make_mut(self.metadata.get_or_insert_default()).insert(Arc::clone(key), value.clone());
        }
    }

    /// Returns the executing user, the authenticated user and the metadata. Without users, the names are empty.
    pub fn users_and_metadata(&self) -> [Value; 3] {
        let name = |name: Option<&Arc<str>>| Value::String(name.cloned().unwrap_or_default());
        let (user, metadata) = (self.user.as_ref(), self.metadata.clone().unwrap_or_default());
        [name(user), name(self.impersonator.as_ref().or(user)), Value::Map(metadata)]
    }

    fn write(&self, has_connection: bool, out: &mut Vec<u8>) {
        out.put_str(self.user.as_deref().unwrap_or_default());
        out.put_str(self.impersonator.as_deref().unwrap_or_default());
        encode_value(
            &self.metadata.clone().map_or(Value::Null, |map| strip_entities(&Value::Map(map), 0)),
            out,
        );
        if has_connection {
            let OriginConnection { node, start_us, is_bolt, client } = self.connection;
            [node, start_us, is_bolt.into()].into_iter().for_each(|number| out.put_uint(number));
            out.put_borsh(&client);
        }
    }

    fn read(mut bytes: &[u8]) -> Result<Self, FormatError> {
        let mut name = || bytes.take_str().map(|name| (!name.is_empty()).then(|| name.into()));
        let (user, impersonator) = (name()?, name()?);
        let metadata = if let Value::Map(map) = decode_value(&mut bytes)? { Some(map) } else { None };
        let mut connection = OriginConnection::default();
        if !bytes.is_empty() {
            let (node, start_us, is_bolt) = (bytes.take_uint()?, bytes.take_uint()?, bytes.take_uint()? != 0);
            connection = OriginConnection { node, start_us, is_bolt, client: bytes.take_borsh()? };
        }
        Ok(Self { user, impersonator, metadata, connection })
    }
}

/// Returns a value with null in place of nodes, relationships and paths, which mean nothing outside of their statement.
fn strip_entities(value: &Value, depth: usize) -> Value {
    match value {
        _ if depth > METADATA_DEPTH_MAX => Value::Null,
        Value::List(items) => {
            items.iter().map(|item| strip_entities(item, depth + 1)).collect::<Vec<_>>().into()
        }
        Value::Map(map) => {
            Map::from_pairs(map.iter().map(|(key, item)| (Arc::clone(key), strip_entities(item, depth + 1))))
                .into()
        }
        Value::Node(_) | Value::Relationship(_) | Value::VirtualRelationship(_) | Value::Path(_) => {
            Value::Null
        }
        _ => value.clone(),
    }
}

/// The names of the numbers in [`Record::counts`].
pub const COUNTER_NAMES: [&str; 7] = [
    "nodesCreated",
    "nodesDeleted",
    "relationshipsCreated",
    "relationshipsDeleted",
    "propertiesSet",
    "labelsChanged",
    "schemaChanges",
];

fn count(effects: &[Effect]) -> [u64; COUNTER_NAMES.len()] {
    let mut counts = [0; COUNTER_NAMES.len()];
    for effect in effects {
        let (kind, properties) = match effect {
            Effect::CreateToken { .. } => continue,
            Effect::CreateNode { properties, .. } => (0, properties.len()),
            Effect::DeleteNode { .. } => (1, 0),
            Effect::CreateRelationship { properties, .. } => (2, properties.len()),
            Effect::DeleteRelationship { .. } => (3, 0),
            Effect::SetNodeProperty { .. } | Effect::SetRelationshipProperty { .. } => (4, 0),
            Effect::AddLabel { .. } | Effect::RemoveLabel { .. } => (5, 0),
            Effect::CreateIndex(_)
            | Effect::DropIndex { .. }
            | Effect::CreateConstraint { .. }
            | Effect::DropConstraint { .. } => (6, 0),
        };
        counts[kind] += 1;
        counts[4] += properties as u64;
    }
    counts
}

/// The leader's input for a history record.
pub(crate) struct Description<'a> {
    /// The graph after the transaction, with its undo log.
    draft: &'a Draft,
    clock_step: Option<ClockStep>,
    commit_us: u64,
    origin: &'a Origin,
    mode: CaptureMode,
    undo_log: Option<&'a [u8]>,
    changes: Option<Vec<u8>>,
}

impl<'a> Description<'a> {
    /// Includes the undo log and the changes as far as `admit` accepts their total size.
    pub(crate) fn new(
        draft: &'a Draft,
        commit_us: u64,
        origin: &'a Origin,
        mode: CaptureMode,
        admit: &mut dyn FnMut(usize) -> bool,
    ) -> Self {
        let undo_log = draft.undo_log().filter(|undo_log| admit(undo_log.len()));
        let changes = undo_log.filter(|_| mode != CaptureMode::Off).and_then(|undo_log| {
            changes::encode(draft, undo_log, mode, &mut |bytes| admit(undo_log.len() + bytes))
        });
        Self { draft, clock_step: None, commit_us, origin, mode, undo_log, changes }
    }

    /// See [`Record::clock_step`].
    pub(crate) fn with_clocks(self, clock_us: u64, rival_us: Option<u64>) -> Self {
        let (other_us, until_us) = (rival_us.unwrap_or(clock_us), self.commit_us);
        // If all clocks are behind the previous commit, none of them may be right.
        let is_behind = clock_us.max(other_us) + CLOCK_SKEW_US_MAX < until_us;
        let error_us = if is_behind { u64::MAX } else { clock_us.abs_diff(other_us) };
        let step = ClockStep { from_us: clock_us.min(other_us).min(until_us - 1), until_us, error_us };
        Self { clock_step: (error_us > 0).then_some(step), ..self }
    }

    /// Returns whether committing it would leave a gap in the change feed.
    pub(crate) fn lacks_changes(&self) -> bool {
        self.mode != CaptureMode::Off && self.changes.is_none()
    }

    /// Appends the bytes that [`Record::parse`] reads.
    pub(crate) fn write(&self, effects: &[Effect], out: &mut Vec<u8>) {
        let Self { draft, clock_step, commit_us, origin, mode, undo_log, ref changes } = *self;
        // One allocation, because growing a large buffer in steps copies it.
        let large_bytes = undo_log.map_or(0, <[u8]>::len) + changes.as_ref().map_or(0, Vec::len);
        out.reserve(large_bytes + large_bytes / 64);
        out.put_uint(commit_us);
        out.put_slice(&draft.fingerprint().to_le_bytes());
        out.push(mode as u8 | clock_step.map_or(0, |_| HAS_CLOCK));
        if let Some(step) = clock_step {
            out.put_uint(step.from_us);
            out.put_uint(step.error_us);
        }
        count(effects).into_iter().for_each(|count| out.put_uint(count));
        put_optional(undo_log, out);
        put_optional(changes.as_deref(), out);
        origin.write(mode != CaptureMode::Off, out);
    }
}

fn put_optional(bytes: Option<&[u8]>, out: &mut Vec<u8>) {
    out.put_uint(bytes.map_or(0, |bytes| bytes.len() as u64 + 1));
    out.put_slice(bytes.unwrap_or_default());
}

fn take_optional<'a>(bytes: &mut &'a [u8]) -> Result<Option<&'a [u8]>, FormatError> {
    bytes.take_uint_as::<usize>()?.checked_sub(1).map(|length| bytes.take_slice(length)).transpose()
}

/// A transaction in the history.
#[derive(Clone, Copy)]
pub struct Record<'a> {
    /// The state after it.
    pub position: Position,
    /// Set if the leader's clock was in doubt or far behind the previous commit time.
    pub clock_step: Option<ClockStep>,
    pub mode: CaptureMode,
    /// How many of its effects are of each kind in [`COUNTER_NAMES`].
    pub counts: [u64; COUNTER_NAMES.len()],
    pub effects: &'a [u8],
    /// See [`Draft::undo_log`]. None if the leader lacked the memory for it.
    pub undo_log: Option<&'a [u8]>,
    /// The input to [`changes::take`]. None if capture is off.
    pub changes: Option<&'a [u8]>,
    origin: &'a [u8],
}

impl<'a> Record<'a> {
    pub(crate) fn parse(number: u64, effects: &'a [u8], mut bytes: &'a [u8]) -> Result<Self, FormatError> {
        let position = Position {
            number,
            commit_us: bytes.take_uint()?,
            fingerprint: u128::from_le_bytes(bytes.take_array()?),
        };
        let flags = bytes.take_u8()?;
        let clock_step = match flags & HAS_CLOCK {
            0 => None,
            _ => Some(ClockStep {
                from_us: bytes.take_uint()?,
                until_us: position.commit_us,
                error_us: bytes.take_uint()?,
            }),
        };
        let Some(&mode) = CaptureMode::ALL.get(usize::from(flags & !HAS_CLOCK)) else {
            return malformed("a transaction has an unknown capture mode");
        };
        let mut counts = [0; COUNTER_NAMES.len()];
        for count in &mut counts {
            *count = bytes.take_uint()?;
        }
        let (undo_log, changes) = (take_optional(&mut bytes)?, take_optional(&mut bytes)?);
        Ok(Self { position, clock_step, mode, counts, effects, undo_log, changes, origin: bytes })
    }

    pub fn origin(&self) -> Result<Origin, FormatError> {
        Origin::read(self.origin)
    }
}

/// Yields encoded effects, each with its offset. The caller has to stop at the first error.
pub(super) fn decoded(bytes: &[u8]) -> impl Iterator<Item = Result<(usize, Effect), FormatError>> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let offset = bytes.len() - rest.len();
        (!rest.is_empty()).then(|| Ok((offset, decode_effect(&mut rest)?)))
    })
}
