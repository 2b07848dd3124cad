//! The offsets of named time zones. The time zone database is in the executor's crate, and this crate
//! accesses it through the trait [`Zones`].

/// Looks up the offsets of named time zones.
pub trait Zones: Send + Sync {
    /// Returns how many seconds east of UTC a zone is at an instant (seconds since the epoch, UTC). Returns
    /// None for an unknown zone.
    fn offset_at_instant(&self, zone: &str, utc_seconds: i64) -> Option<i32>;
    /// Returns the offset at a local time, as sent by Bolt 4.4. An ambiguous time resolves to the earlier
    /// instant.
    fn offset_at_local(&self, zone: &str, local_seconds: i64) -> Option<i32>;
}

/// Supports only UTC and its aliases.
#[derive(Clone, Copy, Debug, Default)]
pub struct UtcOnly;

impl Zones for UtcOnly {
    fn offset_at_instant(&self, zone: &str, _utc_seconds: i64) -> Option<i32> {
        matches!(zone, "UTC" | "Etc/UTC" | "GMT" | "Etc/GMT" | "Z" | "Zulu" | "Etc/Zulu" | "Universal")
            .then_some(0)
    }

    fn offset_at_local(&self, zone: &str, _local_seconds: i64) -> Option<i32> {
        self.offset_at_instant(zone, 0)
    }
}
