//! The part of `samyama import` that runs for each row: it converts values, finds nodes by their keys, and encodes
//! records. `python/samyama/_transfer/importer` reads the files and decides what their columns mean.
//!
//! A row that cannot be imported is rejected as a whole, and the rows after it are still imported.

mod column;
mod keys;
mod kind;
mod text;

use samyama_graph::{KeyId, LabelId, NodeId, SnapshotBuilder, TypeId, Value};

pub use column::{Cells, Column, ColumnDefault};
use keys::{ImportKey, KeyIndex};
pub use kind::ColumnType;
pub use text::value as parse_value;

/// A batch of node or relationship rows.
pub struct EncodedRows<'a> {
    pub count: usize,
    /// The distinct sets of labels, or the distinct types, as sorted token ids.
    pub names: Vec<Vec<u16>>,
    /// Each row's index into `names`. None if all rows use the first entry.
    pub name_positions: Option<Column<'a>>,
    /// For nodes, all keys by which they can be found. For relationships, the keys of the start and of the end.
    pub keys: Vec<KeyColumn<'a>>,
    /// Sorted by key.
    pub properties: Vec<(KeyId, Column<'a>)>,
}

pub struct KeyColumn<'a> {
    /// The number of the ID space. Equal values in different spaces are different keys.
    pub space: usize,
    /// Whether every node must have a unique value.
    pub is_id: bool,
    pub column: Column<'a>,
}

/// The positions of rejected rows, each with the reason.
pub type RejectedRows = Vec<(usize, RejectReason)>;

/// Why a row is not imported. Each variant holds the message. An option skips rows rejected for the first two
/// reasons.
pub enum RejectReason {
    /// An earlier node has the same id.
    DuplicateNode(String),
    /// A relationship endpoint does not exist.
    MissingNode(String),
    Other(String),
}

impl<T: Into<String>> From<T> for RejectReason {
    fn from(message: T) -> Self {
        Self::Other(message.into())
    }
}

/// Accepts all nodes, then all relationships.
pub struct Encoder {
    pub snapshot: SnapshotBuilder,
    spaces: Vec<KeyIndex>,
}

impl Encoder {
    pub fn new(spaces: usize) -> Self {
        Self {
            snapshot: SnapshotBuilder::default(),
            spaces: (0..spaces).map(|_| KeyIndex::default()).collect(),
        }
    }

    pub fn add_nodes(&mut self, rows: &EncodedRows<'_>) -> RejectedRows {
        let labels: Vec<Vec<_>> =
            rows.names.iter().map(|ids| ids.iter().copied().map(LabelId).collect()).collect();
        let (mut properties, mut keys) = (Vec::new(), Vec::new());
        rows.process(|row| {
            let node = next_id(self.snapshot.counts().0)?;
            rows.read_properties(row, &mut properties)?;
            keys.clear();
            for KeyColumn { space, is_id, column } in &rows.keys {
                match column.key(row)? {
                    Some(key) if *is_id && self.spaces[*space].get(key) != keys::MISSING => {
                        let message = format!("{}: duplicate node id {key}", column.name);
                        return Err(RejectReason::DuplicateNode(message));
                    }
                    Some(key) => keys.push((*space, key)),
                    None if *is_id => return Err(format!("{}: the id is missing", column.name).into()),
                    None => {}
                }
            }
            keys.iter().for_each(|(space, key)| self.spaces[*space].insert(*key, node));
            self.snapshot.add_node(&labels[rows.name_position(row)], &properties);
            Ok(())
        })
    }

    pub fn add_relationships(&mut self, rows: &EncodedRows<'_>) -> RejectedRows {
        let found = [0, 1].map(|side| self.find_all(&rows.keys[side], rows.count));
        let mut properties = Vec::new();
        rows.process(|row| {
            next_id(self.snapshot.counts().1)?;
            let node = |side: usize| match found[side][row] {
                keys::MISSING => {
                    Err(RejectReason::MissingNode(not_found(&rows.keys[side].column, row, "no node has")))
                }
                keys::AMBIGUOUS => Err(not_found(&rows.keys[side].column, row, "several nodes have").into()),
                id => Ok(NodeId(id.into())),
            };
            let (start, end) = (node(0)?, node(1)?);
            let type_id = rows.names[rows.name_position(row)].first().ok_or("the type is missing")?;
            rows.read_properties(row, &mut properties)?;
            self.snapshot.add_relationship(start, end, TypeId(*type_id), &properties);
            Ok(())
        })
    }

    /// Looks up a whole column in a tight loop, so that cache misses overlap.
    fn find_all(&self, keys: &KeyColumn<'_>, count: usize) -> Vec<u32> {
        const BATCH_ROWS: usize = 512;
        let (space, mut found) = (&self.spaces[keys.space], Vec::with_capacity(count));
        let mut parsed: Vec<Option<ImportKey<'_>>> = Vec::with_capacity(BATCH_ROWS);
        for first in (0..count).step_by(BATCH_ROWS) {
            parsed.extend(
                (first..count.min(first + BATCH_ROWS)).map(|row| keys.column.key(row).ok().flatten()),
            );
            found.extend(parsed.drain(..).map(|key| key.map_or(keys::MISSING, |key| space.get(key))));
        }
        found
    }
}

/// Returns the next id, unless ids are exhausted.
fn next_id(count: u64) -> Result<u32, &'static str> {
    if count < keys::AMBIGUOUS.into() {
        Ok(count as u32)
    } else {
        Err("an import is limited to 4.29 billion nodes, and as many relationships")
    }
}

#[cold]
fn not_found(column: &Column<'_>, row: usize, subject: &str) -> String {
    match column.key(row) {
        Ok(Some(key)) => format!("{}: {subject} the key {key}", column.name),
        Ok(None) => format!("{}: the key is missing", column.name),
        Err(reason) => reason,
    }
}

impl EncodedRows<'_> {
    fn process(&self, mut add: impl FnMut(usize) -> Result<(), RejectReason>) -> RejectedRows {
        (0..self.count).filter_map(|row| Some((row, add(row).err()?))).collect()
    }

    fn name_position(&self, row: usize) -> usize {
        match &self.name_positions {
            Some(Column { cells: Cells::Numbers(numbers), .. }) => u64::from_ne_bytes(numbers[row]) as usize,
            _ => 0,
        }
    }

    #[inline]
    fn read_properties(&self, row: usize, properties: &mut Vec<(KeyId, Value)>) -> Result<(), String> {
        properties.clear();
        for (key, column) in &self.properties {
            match column.value(row) {
                Ok(Value::Null) => {}
                Ok(value) => properties.push((*key, value)),
                Err(reason) => return Err(format!("{}: {reason}", column.name)),
            }
        }
        samyama_graph::check_entity_size(properties).map_err(|error| error.to_string())
    }
}
