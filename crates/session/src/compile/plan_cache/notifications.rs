//! Adapts a cached plan's warnings to the current query and graph.
//!
//! A plan serves all queries that differ only in literals and surrounding comments, so warning positions
//! vary. A name that was unknown at compile time may also have been added to the graph since.

use std::sync::Arc;

use samyama_exec::{NameKind, Notification};
use samyama_graph::Graph;

/// A position that is stable across queries with the same template: a token index and a character offset from
/// that token.
pub type NotificationPosition = (usize, usize);

/// Returns the token-relative positions of the warnings in their original query.
pub fn positions(original: &[Notification], tokens: &[usize]) -> Arc<[NotificationPosition]> {
    let position = |warning: &Notification| {
        let offset = usize::try_from(warning.offset).unwrap_or_default();
        let token = tokens.partition_point(|start| *start <= offset).saturating_sub(1);
        (token, offset - tokens.get(token).copied().unwrap_or_default())
    };
    original.iter().map(position).collect()
}

/// Returns the warnings, repositioned for another query.
pub fn reposition(
    original: &[Notification],
    positions: &[NotificationPosition],
    text: &str,
    tokens: &[usize],
) -> Arc<[Notification]> {
    let position = |(warning, (token, token_offset)): (&Notification, &NotificationPosition)| {
        let offset = tokens.get(*token).copied().unwrap_or_default() + token_offset;
        Notification { offset: offset as i64, ..warning.clone() }
    };
    let mut notifications: Vec<_> = original.iter().zip(positions).map(position).collect();
    // Use a single pass, because a query can be megabytes long with thousands of warnings.
    let mut by_offset: Vec<_> = notifications.iter_mut().collect();
    by_offset.sort_by_key(|warning| warning.offset);
    let next = |(line, column), c| if c == '\n' { (line + 1, 1) } else { (line, column + 1) };
    let (mut rest, mut offset, mut position) = (text.chars(), 0, (1, 1));
    for warning in by_offset {
        position = rest.by_ref().take((warning.offset - offset) as usize).fold(position, next);
        (warning.line, warning.column) = position;
        offset = warning.offset;
    }
    notifications.into()
}

/// Returns the warnings that still apply to the graph.
pub fn applicable(notifications: &Arc<[Notification]>, graph: &Graph) -> Arc<[Notification]> {
    let applies = |warning: &&Notification| {
        warning.unknown.as_ref().is_none_or(|unknown| !is_known(graph, unknown.kind, &unknown.name))
    };
    if notifications.iter().all(|warning| applies(&warning)) {
        return Arc::clone(notifications);
    }
    notifications.iter().filter(applies).cloned().collect()
}

fn is_known(graph: &Graph, kind: NameKind, name: &str) -> bool {
    match kind {
        NameKind::Label => graph.label(name).is_some(),
        NameKind::Type => graph.relationship_type(name).is_some(),
        NameKind::Key => graph.property_key(name).is_some(),
    }
}
