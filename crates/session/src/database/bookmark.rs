//! Formats and parses bookmarks.
//!
//! A bookmark has the form `samyama:<database>:<index>`, where the database is identified by
//! [`Database::bookmark_prefix`](crate::database::Database::bookmark_prefix). A driver sends it with its next
//! transaction, which then sees at least that log index. Indexes are per database, so a bookmark has one
//! comma-separated part for each database used. Drivers replace their bookmarks with the one they receive, so
//! it also carries over the parts for other databases.

use std::collections::HashMap;
use std::fmt::Write;
use std::sync::Arc;

use samyama_api::{Failure, codes, gql};
use samyama_raft::{GroupId, LogIndex};
use samyama_replica::catalog::NO_GROUP;

use crate::limits::BOOKMARK_DATABASES_MAX;

pub fn write_bookmark(database: &str, index: LogIndex) -> String {
    let mut text = String::with_capacity(36);
    // Writing to a string cannot fail.
    let _ = write!(text, "samyama:{database}:{index}");
    text
}

/// Returns the database and the log index of one part of a bookmark.
fn parse_part(part: &str) -> Option<(&str, LogIndex)> {
    let (database, index) = part.strip_prefix("samyama:")?.rsplit_once(':')?;
    Some((database, index.parse().ok()?))
}

/// Returns the log index of a bookmark, or None if the text is not a bookmark of this database.
pub fn parse_bookmark(database: &str, text: &str) -> Option<LogIndex> {
    text.split(',').filter_map(parse_part).filter(|(name, _)| *name == database).map(|(_, index)| index).max()
}

/// Returns the part of a bookmark that refers to a database with this name that is newer than this group.
pub fn newer_incarnation<'a>(text: &'a str, name: &str, group: GroupId) -> Option<&'a str> {
    let group_of =
        |part| parse_part(part)?.0.strip_prefix(name)?.strip_prefix('/')?.parse().ok().map(GroupId);
    text.split(',').find(|part| group_of(part).is_some_and(|later| later > group && later != NO_GROUP))
}

/// Returns the failure for a bookmark part that is ahead of the leader. `samyama.connect` discards the quoted
/// part.
pub fn obsolete_bookmark(part: &str) -> Failure {
    let message = format!(
        "The bookmark `{part}` refers to transactions that the database does not have: the cluster was \
         restored or rebuilt. Retry without it."
    );
    Failure::new(codes::INVALID_BOOKMARK, gql::INVALID_BOOKMARK, message)
}

/// Returns whether the text is a bookmark of any database.
pub fn is_bookmark(text: &str) -> bool {
    text.split(',').all(|part| parse_part(part).is_some())
}

/// Merges bookmarks, keeping the highest index per database and omitting `except`. Returns None if nothing
/// remains.
///
/// Each bookmark lists its databases most recently used first. The result preserves that order, so truncation
/// drops the least recently used.
pub fn merge_bookmarks(texts: &[Arc<str>], except: Option<&str>) -> Option<Arc<str>> {
    let parts = texts.iter().flat_map(|text| text.split(',').filter_map(parse_part).enumerate());
    let mut parts: Vec<_> = parts.filter(|(_, (database, _))| Some(*database) != except).collect();
    if parts.is_empty() {
        return None;
    }
    parts.sort_by_key(|(age, _)| *age);
    let (mut order, mut highest) = (Vec::new(), HashMap::new());
    for (_, (database, index)) in parts {
        let entry = highest.entry(database).or_insert_with(|| {
            order.push(database);
            index
        });
        *entry = index.max(*entry);
    }
    let recent = order.into_iter().take(BOOKMARK_DATABASES_MAX);
    Some(
        recent
            .map(|database| write_bookmark(database, highest[database]))
            .collect::<Vec<_>>()
            .join(",")
            .into(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_keeps_the_highest_indexes_and_evicts_the_oldest_databases() {
        let texts = ["samyama:a:1,samyama:b:9,samyama:c:3".into(), "samyama:d:4,samyama:b:2".into()];
        assert_eq!(
            merge_bookmarks(&texts, Some("c")).as_deref(),
            Some("samyama:a:1,samyama:d:4,samyama:b:9")
        );
        assert_eq!(merge_bookmarks(&["samyama:a:1".into()], Some("a")), None);
        let many: Vec<_> = (0..=BOOKMARK_DATABASES_MAX).map(|n| write_bookmark(&n.to_string(), 1)).collect();
        let merged = merge_bookmarks(&[many.join(",").into()], None);
        assert_eq!(merged.as_deref(), Some(&*many[..BOOKMARK_DATABASES_MAX].join(",")));
    }

    #[test]
    fn a_bookmark_is_read_by_its_own_database_only() {
        let bookmark = write_bookmark("films", 12);
        assert_eq!(parse_bookmark("films", &bookmark), Some(12));
        assert_eq!(parse_bookmark("books", &bookmark), None);
        for text in ["FB:kcwQ", "samyama:films:", "samyama:films:-1", "films:3", ""] {
            assert_eq!(parse_bookmark("films", text), None, "{text}");
        }
        let several = "samyama:books:7,samyama:films:3,samyama:films:5";
        assert_eq!((parse_bookmark("films", several), parse_bookmark("books", several)), (Some(5), Some(7)));
        assert!(is_bookmark(several) && !is_bookmark("samyama:books:7,FB:kcwQ"));
    }
}
