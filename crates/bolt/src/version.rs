//! Protocol versions, and the differences between them.
//!
//! The supported versions are 6.1, 6.0, 5.8 to 5.6, 5.4 to 5.0 and 4.4. No Neo4j server negotiates 5.5, so neither does
//! this one.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    pub major: u8,
    pub minor: u8,
}

/// All supported versions, newest first.
pub const SUPPORTED: [Version; 11] = [
    Version::NEWEST,
    Version::new(6, 0),
    Version::new(5, 8),
    Version::new(5, 7),
    Version::new(5, 6),
    Version::new(5, 4),
    Version::new(5, 3),
    Version::new(5, 2),
    Version::new(5, 1),
    Version::new(5, 0),
    Version::new(4, 4),
];

impl Version {
    /// Supports every value type.
    pub const NEWEST: Self = Self::new(6, 1);

    pub const fn new(major: u8, minor: u8) -> Self {
        Self { major, minor }
    }

    pub const fn is_at_least(self, major: u8, minor: u8) -> bool {
        self.major > major || (self.major == major && self.minor >= minor)
    }

    pub fn is_supported(self) -> bool {
        SUPPORTED.contains(&self)
    }

    /// Returns true if LOGON and LOGOFF exist. In older versions, HELLO authenticates.
    pub const fn has_logon(self) -> bool {
        self.is_at_least(5, 1)
    }

    pub const fn has_telemetry(self) -> bool {
        self.is_at_least(5, 4)
    }

    /// Returns true if summaries have `statuses`. In older versions, they have `notifications`.
    pub const fn has_statuses(self) -> bool {
        self.is_at_least(5, 6)
    }

    /// Returns true if failures have a GQL status and a diagnostic record.
    pub const fn has_gql_failures(self) -> bool {
        self.is_at_least(5, 7)
    }

    /// Returns true if RUN and BEGIN responses include the resolved database name.
    pub const fn reports_home_database(self) -> bool {
        self.is_at_least(5, 8)
    }

    /// Returns true if nodes and relationships have element ids.
    pub const fn has_element_ids(self) -> bool {
        self.is_at_least(5, 0)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

/// How values are encoded. This depends on the version, and in 4.4 also on a patch that the client can ask
/// for in HELLO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dialect {
    pub element_ids: bool,
    /// Whether datetimes are sent with UTC seconds (`I`, `i`). If not, they are sent with the seconds of the
    /// local clock (`F`, `f`).
    pub utc_datetimes: bool,
    /// Whether these types are sent natively rather than as placeholders.
    pub vectors: bool,
    pub uuids: bool,
}

impl Dialect {
    /// Returns the dialect of a version. `utc_patch` matters only in 4.4.
    pub fn new(version: Version, utc_patch: bool) -> Self {
        Self {
            element_ids: version.has_element_ids(),
            utc_datetimes: version.is_at_least(5, 0) || utc_patch,
            vectors: version.is_at_least(6, 0),
            uuids: version.is_at_least(6, 1),
        }
    }

    /// Returns the dialect for parameters. A server must reject an unsupported value rather than store its
    /// placeholder.
    pub fn without_placeholders(self) -> Self {
        Self { vectors: true, uuids: true, ..self }
    }
}
