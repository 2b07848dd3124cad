//! Summary strings, allocated per thread to avoid contention on their reference counts.

use std::sync::Arc;

use samyama_exec::Counters;

macro_rules! keys {
    ($($name:ident = $text:expr),* $(,)?) => {
        pub struct SummaryKeys { pub counters: [Arc<str>; 12], $(pub $name: Arc<str>),* }

        thread_local! {
            /// Cloning one of these only increments a reference count, which is faster than an allocation.
            pub static KEYS: SummaryKeys = SummaryKeys {
                counters: Counters::default().by_name().map(|(name, _)| Arc::from(name)),
                $($name: Arc::from($text)),*
            };
        }
    };
}

keys! {
    // Keys of summaries.
    t_first = "t_first", t_last = "t_last", type_ = "type", bookmark = "bookmark", db = "db", stats = "stats",
    statuses = "statuses", gql_status = "gql_status", status_description = "status_description",
    diagnostic_record = "diagnostic_record", index = "_samyama_index", level = "_samyama_level", term = "_samyama_term",
    leader = "_samyama_leader", contains_updates = "contains-updates",
    // Values of summaries.
    read = "r", read_write = "rw", write = "w", schema = "s",
    linearizable = "linearizable", lease = "lease", stale = "stale", bookmarked = "bookmark", bounded = "bounded",
    omitted = "00001", omitted_text = "note: successful completion - omitted result",
    success = "00000", success_text = "note: successful completion",
    no_data = "02000", no_data_text = "note: no data",
}
