//! The types that a column can have.

/// The type of the values that a column's cells become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    String,
    Bytes,
    Integer,
    Float,
    Boolean,
    Date,
    LocalTime,
    Time,
    LocalDateTime,
    DateTime,
    Duration,
    Point,
    Uuid,
}

impl ColumnType {
    pub fn from_name(name: &str) -> Option<Self> {
        NAMES.iter().find(|entry| entry.0 == name).map(|entry| entry.1)
    }

    pub(crate) fn name(self) -> &'static str {
        NAMES.iter().find(|entry| entry.1 == self).map_or("", |entry| entry.0)
    }
}

const NAMES: [(&str, ColumnType); 13] = [
    ("string", ColumnType::String),
    ("bytes", ColumnType::Bytes),
    ("integer", ColumnType::Integer),
    ("float", ColumnType::Float),
    ("boolean", ColumnType::Boolean),
    ("date", ColumnType::Date),
    ("localtime", ColumnType::LocalTime),
    ("time", ColumnType::Time),
    ("localdatetime", ColumnType::LocalDateTime),
    ("datetime", ColumnType::DateTime),
    ("duration", ColumnType::Duration),
    ("point", ColumnType::Point),
    ("uuid", ColumnType::Uuid),
];
