//! Client access to a database's history (`samyama_replica::history`).
//!
//! - [`request`]: the transaction metadata keys for time travel and waiting for changes.
//! - [`time_travel`]: shared historical graphs.
//! - [`cursor`], [`events`] and [`selectors`]: the ids, the maps and the filters of Neo4j's change feed.
//! - [`retention`]: the task that keeps the histories within their limits.

pub(crate) mod cursor;
pub(crate) mod events;
pub(crate) mod request;
pub mod retention;
pub(crate) mod selectors;
pub(crate) mod time_travel;

use samyama_graph::{DateTime, Value, Zone};

/// Converts Unix microseconds to a UTC date-time, and 0 to null.
pub(crate) fn time_value(time_us: u64) -> Value {
    let (seconds, nanoseconds) = ((time_us / 1_000_000).cast_signed(), (time_us % 1_000_000) as u32 * 1_000);
    if time_us == 0 {
        Value::Null
    } else {
        Value::DateTime(DateTime { seconds, nanoseconds, zone: Zone::Offset(0) }.into())
    }
}
