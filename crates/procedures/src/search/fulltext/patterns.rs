//! Translates Lucene's wildcards and regular expressions into the syntax of the `regex` crate.

use regex::{Regex, RegexBuilder};
use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;

use crate::search::failed;

const REGEX_BYTES_MAX: usize = 1 << 20;
/// The syntax trees of a regular expression take up to this many times its length.
const SYNTAX_TREE_FACTOR: usize = 512;

/// A set of terms.
#[derive(Debug)]
pub(crate) struct TermPattern {
    /// The common prefix of all matches.
    pub(super) prefix: String,
    /// None if the prefix is enough.
    regex: Option<String>,
}

fn literal(character: char) -> String {
    format!("\\x{{{:x}}}", u32::from(character))
}

impl TermPattern {
    /// Reads a term with `*`, `?` and escapes.
    pub(super) fn from_wildcards(text: &str) -> Self {
        let (mut prefix, mut regex, mut characters, mut rest) =
            (String::new(), String::new(), text.chars(), None);
        while let Some(character) = characters.next() {
            if let '*' | '?' = character {
                regex.push_str(if character == '*' { ".*" } else { "." });
                rest.get_or_insert((character, characters.as_str()));
            } else {
                let character =
                    if character == '\\' { characters.next().unwrap_or(character) } else { character };
                regex.push_str(&literal(character));
                prefix.extend(rest.is_none().then_some(character));
            }
        }
        Self { prefix, regex: (rest != Some(('*', ""))).then_some(regex) }
    }

    pub(super) fn from_regex(text: &str) -> Result<Self, ExecError> {
        let (mut regex, mut characters, mut in_class) = (String::new(), text.chars(), false);
        while let Some(character) = characters.next() {
            match character {
                '\\' => {
                    regex += &match characters.next().unwrap_or(character) {
                        'd' => "[0-9]".into(),
                        'D' => "[^0-9]".into(),
                        'w' => "[[:word:]]".into(),
                        'W' => "[[:^word:]]".into(),
                        's' => "[[:space:]]".into(),
                        'S' => "[[:^space:]]".into(),
                        other => literal(other),
                    }
                }
                '[' | ']' if in_class == (character == ']') => {
                    in_class = !in_class;
                    regex.push(character);
                }
                '^' | '-' if in_class => regex.push(character),
                _ if in_class => regex += &literal(character),
                '"' => {
                    regex += &format!(
                        "(?:{})",
                        characters.by_ref().take_while(|next| *next != '"').map(literal).collect::<String>()
                    )
                }
                '(' => regex += "(?:",
                '@' => regex += "(?:.*)",
                '#' => regex += "[a&&b]",
                // After another quantifier, `?` would make that one lazy.
                '?' => regex += "{0,1}",
                '&' | '<' => {
                    return Err(failed(format!(
                        "The operator `{character}` of regular expressions is not supported in full-text queries"
                    )));
                }
                '.' | '*' | '+' | '|' | ')' | '{' | '}' | ',' | '0'..='9' => regex.push(character),
                _ => regex += &literal(character),
            }
        }
        let mut prefix: String = text.chars().take_while(|first| first.is_alphanumeric()).collect();
        if text.contains('|') {
            prefix.clear();
        } else if !text[prefix.len()..].starts_with(['.', '[', '(']) {
            prefix.pop();
        }
        Ok(Self { prefix, regex: Some(regex) })
    }

    pub(super) fn compile(&self, context: &dyn ProcedureContext) -> Result<Option<Regex>, ExecError> {
        context.ensure_memory(SYNTAX_TREE_FACTOR * self.regex.as_ref().map_or(0, String::len))?;
        let compile = |regex| {
            RegexBuilder::new(&format!("^(?s:{regex})$")).size_limit(REGEX_BYTES_MAX).nest_limit(64).build()
        };
        self.regex.as_ref().map(compile).transpose().map_err(|error| {
            failed(format!(
                "Invalid pattern in the full-text query: {}",
                error.to_string().lines().last().unwrap_or_default()
            ))
        })
    }
}
