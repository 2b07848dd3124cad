//! Truncates statements and redacts possible passwords for logs and listings.

use std::sync::Arc;

/// Replaces the password in the text of a command.
pub const MASK: &str = "'******'";
/// The maximum displayed length.
const TEXT_BYTES_MAX: usize = 2_000;

/// Redacts an admitted statement. A command's own password is already masked, but a string or comment may
/// contain another command.
pub fn redact_admitted(query: &str) -> String {
    let prefix = &query[..query.floor_char_boundary(TEXT_BYTES_MAX)];
    let secret = [password_position(prefix), url_password_position(query)].into_iter().flatten().min();
    let visible = &prefix[..secret.unwrap_or(usize::MAX).min(prefix.len())];
    if visible.len() < query.len() { format!("{visible}…") } else { visible.into() }
}

/// Returns as much of a statement as [`redact_admitted`] can show, so that an idle transaction does not retain a
/// long query.
pub fn retained(query: &Arc<str>) -> Arc<str> {
    if query.len() <= TEXT_BYTES_MAX { Arc::clone(query) } else { redact_admitted(query).into() }
}

/// Redacts a rejected statement to its first word. After a typo, anything else could be a password.
pub fn redact_rejected(query: &str) -> String {
    let first =
        query.split_whitespace().next().filter(|word| word.len() < query.trim().len()).unwrap_or_default();
    let word: String = first.chars().take_while(char::is_ascii_alphabetic).take(12).collect();
    format!("{word}… (rejected, {} bytes)", query.len())
}

/// Returns where the password begins in the first URL that has one, such as `https://user:password@host/file.csv`.
fn url_password_position(text: &str) -> Option<usize> {
    let prefix = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
    prefix.match_indices("://").find_map(|(at, separator)| {
        let start = at + separator.len();
        let authority = text[start..].split(['/', ' ']).next()?;
        let (credentials, _) = authority.rsplit_once('@')?;
        Some(start + credentials.find(':').map_or(0, |colon| colon + 1))
    })
}

/// Returns the end of the first `SET PASSWORD` whose password is not masked.
pub fn password_position(text: &str) -> Option<usize> {
    let lower = text.to_ascii_lowercase();
    lower.match_indices("password").find_map(|(at, word)| {
        let (before, after) = (lower[..at].trim_end(), lower[at + word.len()..].trim_start());
        let is_command =
            before.len() < at && ["set", "plaintext", "encrypted"].iter().any(|word| before.ends_with(word));
        let is_masked =
            after.trim_start_matches("from").trim_start().starts_with(MASK) || after.starts_with("change");
        (is_command && !is_masked).then_some(at + word.len())
    })
}
