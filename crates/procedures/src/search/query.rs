//! Parser for the query language of full-text search, which is a part of Lucene's classic syntax.
//!
//! It supports words, `"phrases"`, `field:`, `+must`, `-not`, AND, OR, NOT, parentheses, `prefix*`, the
//! wildcards `?` and `*`, `fuzzy~` with a distance of at most 2, `^boost`, and `\` before a character to take
//! it literally. A range of words is `[a TO b]` with its ends, or `{a TO b}` without them; `*` is an open end.
//! Regular expressions are refused with an error that names them.

use std::ops::Bound;

use samyama_exec::ExecError;

/// Maximum nesting depth of parentheses.
const DEPTH_MAX: usize = 32;
/// Maximum length of a query. Parsed, it takes fifty times as much memory.
const TEXT_BYTES_MAX: usize = 64 << 10;
const RANGE_FORM: &str = "a range is written [a TO b] or {a TO b}";

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Query {
    /// A word or phrase, before the analyzer has processed it.
    Text {
        field: Option<String>,
        text: String,
    },
    /// A word with `*` or `?`.
    Pattern {
        field: Option<String>,
        pattern: String,
    },
    Fuzzy {
        field: Option<String>,
        word: String,
        distance: usize,
    },
    /// All words between two words, in the order of their characters.
    Range {
        field: Option<String>,
        lower: Bound<String>,
        upper: Bound<String>,
    },
    /// `*:*`, which matches every entity in the index.
    All,
    Clauses(Vec<Clause>),
}

/// Whether an entity should, must or must not match a clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occur {
    Should,
    Must,
    Not,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Clause {
    pub(crate) occur: Occur,
    pub(crate) query: Query,
    pub(crate) boost: f64,
}

struct Parser<'a> {
    rest: std::iter::Peekable<std::str::Chars<'a>>,
    depth: usize,
}

pub(crate) fn parse(text: &str) -> Result<Query, ExecError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(refused(format!("it is longer than {TEXT_BYTES_MAX} bytes")));
    }
    let mut parser = Parser { rest: text.chars().peekable(), depth: 0 };
    let query = parser.clauses(None)?;
    match parser.rest.peek() {
        None => Ok(query),
        Some(other) => Err(refused(format!("`{other}` does not fit here"))),
    }
}

fn refused(what: impl std::fmt::Display) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", format!("The full-text query cannot be read: {what}"))
}

fn ends_word(character: char) -> bool {
    character.is_whitespace() || "()\"^~:".contains(character)
}

impl Parser<'_> {
    fn blanks(&mut self) {
        while self.rest.next_if(|c| c.is_whitespace()).is_some() {}
    }

    /// Reads clauses up to the end or to a closing parenthesis.
    fn clauses(&mut self, field: Option<&str>) -> Result<Query, ExecError> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(refused(format!("it nests more than {DEPTH_MAX} levels deep")));
        }
        let mut clauses: Vec<Clause> = Vec::new();
        let mut is_and = false;
        let mut is_not = false;
        loop {
            self.blanks();
            let Some(next) = self.rest.peek().copied() else { break };
            if next == ')' {
                break;
            }
            let mut occur = Occur::Should;
            match next {
                '+' => occur = Occur::Must,
                '-' | '!' => occur = Occur::Not,
                _ => {}
            }
            if occur != Occur::Should {
                self.rest.next();
            }
            match self.operator(next) {
                Some("AND") => {
                    is_and = true;
                    if let Some(last) = clauses.last_mut().filter(|last| last.occur == Occur::Should) {
                        last.occur = Occur::Must;
                    }
                    continue;
                }
                Some("NOT") => {
                    is_not = true;
                    continue;
                }
                Some(_) => continue,
                None => {}
            }
            if std::mem::take(&mut is_and) && occur == Occur::Should {
                occur = Occur::Must;
            }
            if std::mem::take(&mut is_not) {
                occur = Occur::Not;
            }
            let query = self.primary(field, true)?;
            let boost = self.boost()?;
            clauses.push(Clause { occur, query, boost });
        }
        self.depth -= 1;
        Ok(Query::Clauses(clauses))
    }

    /// Reads AND, OR or NOT, or one of the signs `&&` and `||`. Reads nothing if the
    /// next word is none of them.
    fn operator(&mut self, next: char) -> Option<&'static str> {
        let mut ahead = self.rest.clone();
        if next == '&' || next == '|' {
            ahead.next();
            if ahead.next() == Some(next) {
                self.rest = ahead;
                return Some(if next == '&' { "AND" } else { "OR" });
            }
            return None;
        }
        let word: String = std::iter::from_fn(|| ahead.next_if(|c| !ends_word(*c))).collect();
        let found = ["AND", "OR", "NOT"].into_iter().find(|operator| *operator == word)?;
        self.rest = ahead;
        Some(found)
    }

    /// Reads one clause. Only its first word may name a field, so that the depth of parentheses bounds the recursion.
    fn primary(&mut self, field: Option<&str>, may_name_field: bool) -> Result<Query, ExecError> {
        self.blanks();
        match self.rest.peek() {
            Some('(') => {
                self.rest.next();
                let query = self.clauses(field)?;
                if self.rest.next() != Some(')') {
                    return Err(refused("a parenthesis is not closed"));
                }
                Ok(query)
            }
            Some('"') => self.phrase(field),
            Some('[' | '{') => self.range(field),
            Some('/') => Err(refused("regular expressions are not supported; use =~ in WHERE")),
            _ => self.word(field, may_name_field),
        }
    }

    fn range(&mut self, field: Option<&str>) -> Result<Query, ExecError> {
        let opening = self.rest.next();
        let (lower, between, upper) = (self.range_word()?, self.range_word()?, self.range_word()?);
        self.blanks();
        let closing = self.rest.next();
        if between.as_deref() != Some("TO") || !matches!(closing, Some(']' | '}')) {
            return Err(refused(RANGE_FORM));
        }
        let bound = |word, bracket| match (word, bracket) {
            (None, _) => Bound::Unbounded,
            (Some(word), Some('[' | ']')) => Bound::Included(word),
            (Some(word), _) => Bound::Excluded(word),
        };
        let field = field.map(str::to_owned);
        Ok(Query::Range { field, lower: bound(lower, opening), upper: bound(upper, closing) })
    }

    /// Reads a word inside a range. Returns None for `*`.
    fn range_word(&mut self) -> Result<Option<String>, ExecError> {
        self.blanks();
        let first = self.rest.peek().copied();
        if first == Some('"') {
            return self.quoted().map(Some);
        }
        let mut word = String::new();
        while let Some(next) = self.rest.next_if(|c| !c.is_whitespace() && !matches!(c, ']' | '}')) {
            word.extend(if next == '\\' { self.rest.next() } else { Some(next) });
        }
        match (first, word.as_str()) {
            (_, "") => Err(refused(RANGE_FORM)),
            (Some('*'), "*") => Ok(None),
            _ => Ok(Some(word)),
        }
    }

    fn quoted(&mut self) -> Result<String, ExecError> {
        self.rest.next();
        let mut text = String::new();
        loop {
            match self.rest.next() {
                None => return Err(refused("a phrase is not closed")),
                Some('"') => return Ok(text),
                Some('\\') => text.extend(self.rest.next()),
                Some(other) => text.push(other),
            }
        }
    }

    fn phrase(&mut self, field: Option<&str>) -> Result<Query, ExecError> {
        let text = self.quoted()?;
        if self.rest.next_if_eq(&'~').is_some() {
            return Err(refused("phrases with a distance are not supported"));
        }
        Ok(Query::Text { field: field.map(str::to_owned), text })
    }

    fn word(&mut self, field: Option<&str>, may_name_field: bool) -> Result<Query, ExecError> {
        let (mut text, mut is_pattern) = (String::new(), false);
        while let Some(next) = self.rest.next_if(|c| !ends_word(*c)) {
            match next {
                '\\' => text.extend(self.rest.next()),
                '*' | '?' => {
                    is_pattern = true;
                    text.push(next);
                }
                other => text.push(other),
            }
        }
        if self.rest.next_if_eq(&':').is_some() {
            if !may_name_field {
                return Err(refused(
                    "a field is followed by a second `:`; write `\\:` to search for a colon",
                ));
            }
            if text == "*" && self.rest.next_if_eq(&'*').is_some() {
                return Ok(Query::All);
            }
            return self.primary(Some(&text), false);
        }
        let field = field.map(str::to_owned);
        if text.is_empty() {
            return Err(refused("a word is missing"));
        }
        if self.rest.next_if_eq(&'~').is_some() {
            let digits: String =
                std::iter::from_fn(|| self.rest.next_if(|c| c.is_ascii_digit() || *c == '.')).collect();
            let distance = match digits.as_str() {
                "" | "2" => 2,
                "1" => 1,
                "0" => 0,
                _ => return Err(refused("the distance of a fuzzy word is 0, 1 or 2")),
            };
            return Ok(Query::Fuzzy { field, word: text, distance });
        }
        if is_pattern {
            return Ok(Query::Pattern { field, pattern: text });
        }
        Ok(Query::Text { field, text })
    }

    fn boost(&mut self) -> Result<f64, ExecError> {
        if self.rest.next_if_eq(&'^').is_none() {
            return Ok(1.0);
        }
        let digits: String =
            std::iter::from_fn(|| self.rest.next_if(|c| c.is_ascii_digit() || *c == '.')).collect();
        digits.parse().map_err(|_| refused("a number is missing behind ^"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clauses(text: &str) -> Vec<(Occur, String)> {
        let Ok(Query::Clauses(clauses)) = parse(text) else { panic!("{text} is a query") };
        let name = |query: Query| match query {
            Query::Text { field, text, .. } => {
                format!("{}{text}", field.map(|f| f + ":").unwrap_or_default())
            }
            other => format!("{other:?}"),
        };
        clauses.into_iter().map(|clause| (clause.occur, name(clause.query))).collect()
    }

    #[test]
    fn operators_decide_how_clauses_occur() {
        use Occur::{Must, Not, Should};
        let text = |occur, text: &str| (occur, text.to_owned());
        assert_eq!(clauses("a b"), [text(Should, "a"), text(Should, "b")]);
        assert_eq!(clauses("a AND b"), [text(Must, "a"), text(Must, "b")]);
        assert_eq!(clauses("+a -b"), [text(Must, "a"), text(Not, "b")]);
        assert_eq!(clauses("a NOT b"), [text(Should, "a"), text(Not, "b")]);
        assert_eq!(clauses("a && t:b"), [text(Must, "a"), text(Must, "t:b")]);
        assert_eq!(clauses("\"x y\" OR ANDY"), [text(Should, "x y"), text(Should, "ANDY")]);
    }

    #[test]
    fn what_is_not_read_is_refused() {
        for text in [
            "(a",
            "\"a",
            "[a TO b",
            "[a b c]",
            "[a TO ]",
            "{",
            "/a.*/",
            "a^",
            "t:",
            "t:t:a",
            "a)",
            "\"a b\"~2",
        ] {
            assert!(parse(text).is_err(), "{text} was read");
        }
    }
}
