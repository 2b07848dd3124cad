//! Adapts the warnings of a plan to one text and one graph.
//!
//! A plan is made from one text, and serves all texts that differ from it only in literals and surrounding
//! comments. So the position of a warning changes from text to text. And a name that was unknown when the
//! plan was made may have been added to the graph since.

use std::sync::Arc;

use samyama_exec::{NameKind, Notification};
use samyama_graph::Graph;

/// A position that is the same in all texts with one key: the index of a token, and the number of characters
/// after the token's beginning.
pub type NotificationPosition = (usize, usize);

/// Returns the places of the warnings in the text from which they were made.
pub fn places(made: &[Notification], tokens: &[usize]) -> Arc<[NotificationPosition]> {
    let place = |one: &Notification| {
        let offset = usize::try_from(one.offset).unwrap_or_default();
        let token = tokens.partition_point(|start| *start <= offset).saturating_sub(1);
        (token, offset - tokens.get(token).copied().unwrap_or_default())
    };
    made.iter().map(place).collect()
}

/// Returns the same warnings, with their positions in another text.
pub fn placed(
    made: &[Notification],
    places: &[NotificationPosition],
    text: &str,
    tokens: &[usize],
) -> Arc<[Notification]> {
    let place = |(one, (token, behind)): (&Notification, &NotificationPosition)| {
        let offset = tokens.get(*token).copied().unwrap_or_default() + behind;
        let next = |(line, column), c| if c == '\n' { (line + 1, 1) } else { (line, column + 1) };
        let (line, column) = text.chars().take(offset).fold((1, 1), next);
        Notification { offset: offset as i64, line, column, ..one.clone() }
    };
    made.iter().zip(places).map(place).collect()
}

/// Returns the warnings that still hold for the graph.
pub fn holding(notifications: &Arc<[Notification]>, graph: &Graph) -> Arc<[Notification]> {
    let holds = |one: &&Notification| {
        one.unknown.as_ref().is_none_or(|unknown| !is_known(graph, unknown.kind, &unknown.name))
    };
    if notifications.iter().all(|one| holds(&one)) {
        return Arc::clone(notifications);
    }
    notifications.iter().filter(holds).cloned().collect()
}

fn is_known(graph: &Graph, kind: NameKind, name: &str) -> bool {
    match kind {
        NameKind::Label => graph.label(name).is_some(),
        NameKind::Type => graph.relationship_type(name).is_some(),
        NameKind::Key => graph.property_key(name).is_some(),
    }
}
