//! Parses Lucene's classic query syntax, and analyzes the words of the query.
//! `docs/howto/vector_and_full_text_search.md` describes the language.

use std::ops::Bound;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_graph::fulltext::Analyzer;

use super::fuzzy::EDITS_MAX;
use super::patterns::TermPattern;
use crate::search::failed;

/// Maximum nesting depth of parentheses.
const DEPTH_MAX: usize = 32;
/// Maximum length of a query. Parsed, it takes fifty times as much memory.
const TEXT_BYTES_MAX: usize = 64 << 10;
const PHRASE_TERMS_MAX: usize = 1_024;
const RANGE_FORM: &str = "a range is written [a TO b] or {a TO b}";
const AND: [&str; 2] = ["AND", "&&"];
const OR: [&str; 2] = ["OR", "||"];

/// None means all fields.
type FieldName = Option<Arc<str>>;

#[derive(Debug)]
pub(crate) enum Query {
    Field(FieldName, FieldQuery),
    /// `*:*`, which matches every entity in the index.
    All,
    Boolean(Vec<Clause>),
}

#[derive(Debug)]
pub(crate) enum FieldQuery {
    Term(String),
    /// At least two terms, with their positions.
    Phrase {
        terms: Vec<(String, u32)>,
        slop: u32,
    },
    Fuzzy {
        term: String,
        edits: u8,
    },
    Pattern(TermPattern),
    Range([Bound<String>; 2]),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Occur {
    Should,
    Must,
    MustNot,
}

#[derive(Debug)]
pub(crate) struct Clause {
    pub(crate) occur: Occur,
    pub(crate) query: Query,
    pub(crate) boost: f32,
}

/// `rest` never starts with whitespace.
#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
    analyzer: &'a Analyzer,
}

pub(crate) fn parse(text: &str, analyzer: &Analyzer) -> Result<Query, ExecError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(syntax_error(format!("it is longer than {TEXT_BYTES_MAX} bytes")));
    }
    let mut parser = Parser { rest: text.trim_start_matches(is_blank), analyzer };
    let clauses = parser.clauses(&None, 1)?;
    if parser.rest.is_empty() { Ok(Query::Boolean(clauses)) } else { Err(parser.unexpected()) }
}

fn syntax_error(reason: impl std::fmt::Display) -> ExecError {
    failed(format!("Invalid full-text query: {reason}"))
}

fn is_blank(character: char) -> bool {
    matches!(character, ' ' | '\t' | '\n' | '\r' | '\u{3000}')
}

fn ends_word(character: char) -> bool {
    is_blank(character) || "!():^[]\"{}~/".contains(character)
}

/// Returns the position of the first unescaped character that satisfies `predicate`.
fn find_unescaped(text: &str, predicate: impl Fn(char) -> bool) -> Option<usize> {
    let mut is_escaped = false;
    text.find(|character| {
        let was_escaped = is_escaped;
        is_escaped = !was_escaped && character == '\\';
        !was_escaped && predicate(character)
    })
}

fn has_wildcards(word: &str) -> bool {
    find_unescaped(word, |character| matches!(character, '*' | '?')).is_some()
}

fn unescape(text: &str) -> Result<String, ExecError> {
    let (mut result, mut characters) = (String::new(), text.chars());
    while let Some(character) = characters.next() {
        let unescaped = match (character == '\\').then(|| characters.next()) {
            None => Some(character),
            Some(Some('u')) => u32::from_str_radix(&characters.by_ref().take(4).collect::<String>(), 16)
                .ok()
                .and_then(char::from_u32),
            Some(escaped) => escaped,
        };
        result.push(unescaped.ok_or_else(|| syntax_error("incomplete escape sequence"))?);
    }
    Ok(result)
}

/// Reads what follows `~`: a number of edits, or a similarity below 1.
fn parse_edits(text: &str, word: &str) -> Result<u8, ExecError> {
    let edits = match text.parse::<f32>().unwrap_or(EDITS_MAX as f32) {
        similarity if similarity > 0.0 && similarity < 1.0 => {
            ((1.0 - f64::from(similarity)) * word.chars().count() as f64) as usize
        }
        edits if edits >= 0.0 && edits.fract() == 0.0 => edits as usize,
        _ => return Err(syntax_error("the fuzzy edit distance must be 0, 1 or 2")),
    };
    Ok(edits.min(EDITS_MAX) as u8)
}

/// Returns None if there are no clauses, for example because the analyzer removed all their terms.
fn boolean(clauses: Vec<Clause>) -> Option<Query> {
    (!clauses.is_empty()).then_some(Query::Boolean(clauses))
}

impl<'a> Parser<'a> {
    fn unexpected(&self) -> ExecError {
        match self.rest.chars().next() {
            None => syntax_error("expected a term at the end of the query"),
            Some(_) => syntax_error(format!(
                "unexpected `{:.20}`; escape special characters with a backslash",
                self.rest
            )),
        }
    }

    fn take(&mut self, bytes: usize) -> &'a str {
        let (token, rest) = self.rest.split_at(bytes);
        self.rest = rest.trim_start_matches(is_blank);
        token
    }

    fn accept(&mut self, signs: &[char]) -> Option<&'a str> {
        self.rest.starts_with(signs).then(|| self.take(1))
    }

    /// Returns the word or keyword that comes next. A sign followed by a space is a word too, as in `Alien -
    /// Resurrection`.
    fn peek(&self) -> &'a str {
        match self.rest.strip_prefix(['+', '-', '!']) {
            Some(after) => &self.rest[..usize::from(after.starts_with(is_blank))],
            None => &self.rest[..find_unescaped(self.rest, ends_word).unwrap_or(self.rest.len())],
        }
    }

    fn keyword(&mut self, spellings: &[&str]) -> bool {
        spellings.contains(&self.peek()).then(|| self.take(self.peek().len())).is_some()
    }

    fn word(&mut self) -> Option<&'a str> {
        let word = self.peek();
        (![AND, OR, ["NOT", ""]].as_flattened().contains(&word)).then(|| self.take(word.len()))
    }

    /// Reads a word to which no operator applies.
    fn plain_word(&mut self) -> Option<&'a str> {
        let mut lookahead = *self;
        let word =
            lookahead.word().filter(|word| !has_wildcards(word) && !word.starts_with(['+', '-', '!']))?;
        let has_operator =
            lookahead.rest.starts_with([':', '~', '^']) || lookahead.keyword(&AND) || lookahead.keyword(&OR);
        (!has_operator).then(|| self.take(word.len()))
    }

    /// Reads a section delimited by quotes or slashes, if one comes next.
    fn enclosed(&mut self, delimiter: char) -> Result<Option<&'a str>, ExecError> {
        let Some(inside) = self.rest.strip_prefix(delimiter) else { return Ok(None) };
        let end = find_unescaped(inside, |character| character == delimiter).ok_or_else(|| {
            syntax_error(format!("a `{delimiter}` is not closed; write `\\{delimiter}` to search for it"))
        })?;
        Ok(Some(&self.take(end + 2)[1..=end]))
    }

    /// Reads clauses up to the end or to a closing parenthesis.
    fn clauses(&mut self, field: &FieldName, depth: usize) -> Result<Vec<Clause>, ExecError> {
        if depth > DEPTH_MAX {
            return Err(syntax_error(format!("it nests more than {DEPTH_MAX} levels deep")));
        }
        let (mut clauses, mut is_first) = (Vec::<Clause>::new(), true);
        while is_first || !(self.rest.is_empty() || self.rest.starts_with(')')) {
            let may_join = !std::mem::take(&mut is_first);
            // Consecutive words are analyzed together, so that the `keyword` analyzer finds `New York`.
            let words: Vec<_> = std::iter::from_fn(|| self.plain_word()).collect();
            if !words.is_empty() {
                let terms = self.terms(field, &words.join(" "))?;
                if words.len() > 1 {
                    clauses.extend(terms);
                } else {
                    clauses.extend(boolean(terms).map(|query| Clause {
                        occur: Occur::Should,
                        query,
                        boost: 1.0,
                    }));
                }
                continue;
            }
            let is_and = may_join && !self.keyword(&OR) && self.keyword(&AND);
            if let Some(last) = clauses.last_mut().filter(|last| is_and && last.occur == Occur::Should) {
                last.occur = Occur::Must;
            }
            let occur = match self.peek().is_empty().then(|| self.accept(&['+', '-', '!'])).flatten() {
                Some("+") => Occur::Must,
                Some(_) => Occur::MustNot,
                None if self.keyword(&["NOT"]) => Occur::MustNot,
                None if is_and => Occur::Must,
                None => Occur::Should,
            };
            let field = self.field()?.or_else(|| field.clone());
            let (query, boost) = self.operand(field, depth)?;
            clauses.extend(query.map(|query| Clause { occur, query, boost: boost.unwrap_or(1.0) }));
        }
        Ok(clauses)
    }

    fn field(&mut self) -> Result<FieldName, ExecError> {
        let mut lookahead = *self;
        let Some(name) = lookahead
            .word()
            .filter(|name| (*name == "*" || !has_wildcards(name)) && lookahead.accept(&[':']).is_some())
        else {
            return Ok(None);
        };
        *self = lookahead;
        Ok(Some(unescape(name)?.into()))
    }

    /// Returns the query of one clause, and its boost.
    fn operand(&mut self, field: FieldName, depth: usize) -> Result<(Option<Query>, Option<f32>), ExecError> {
        if self.accept(&['(']).is_some() {
            let clauses = self.clauses(&field, depth + 1)?;
            self.accept(&[')']).ok_or_else(|| syntax_error("a parenthesis is not closed"))?;
            return Ok((boolean(clauses), self.boost()?));
        }
        let (query, boost) = if let Some(opening) = self.accept(&['[', '{']) {
            (Some(self.range(opening)?), self.boost()?)
        } else if let Some(text) = self.enclosed('"')? {
            let (slop, boost) = self.suffixes()?;
            let slop = slop.and_then(|slop| slop.parse::<f32>().ok()).unwrap_or(0.0) as i32;
            let slop = u32::try_from(slop).map_err(|_| syntax_error("phrase slop cannot be negative"))?;
            (self.phrase(text, slop)?, boost)
        } else if let Some(text) = self.enclosed('/')? {
            (
                Some(FieldQuery::Pattern(TermPattern::from_regex(&self.analyzer.normalize_pattern(text))?)),
                self.suffixes()?.1,
            )
        } else {
            let word = self.word().ok_or_else(|| self.unexpected())?;
            match self.suffixes()? {
                (_, boost) if word == "*" && field.as_deref() == Some("*") => {
                    return Ok((Some(Query::All), boost));
                }
                (_, boost) if has_wildcards(word) => (
                    Some(FieldQuery::Pattern(TermPattern::from_wildcards(
                        &self.analyzer.normalize_pattern(word),
                    ))),
                    boost,
                ),
                (Some(distance), boost) => {
                    let term = self.analyzer.normalize_pattern(&unescape(word)?);
                    (Some(FieldQuery::Fuzzy { edits: parse_edits(distance, &term)?, term }), boost)
                }
                (None, boost) => return Ok((boolean(self.terms(&field, word)?), boost)),
            }
        };
        Ok((query.map(|query| Query::Field(field, query)), boost))
    }

    fn analyze(&self, text: &str) -> Result<Vec<(String, u32)>, ExecError> {
        let mut terms = Vec::new();
        self.analyzer
            .analyze(&unescape(text)?, &mut |term, position| terms.push((term.to_owned(), position)));
        Ok(terms)
    }

    /// Returns an optional clause per term, so `wi-fi` matches `wi` or `fi`.
    fn terms(&self, field: &FieldName, text: &str) -> Result<Vec<Clause>, ExecError> {
        let clause = |(term, _)| Clause {
            occur: Occur::Should,
            query: Query::Field(field.clone(), FieldQuery::Term(term)),
            boost: 1.0,
        };
        Ok(self.analyze(text)?.into_iter().map(clause).collect())
    }

    fn phrase(&self, text: &str, slop: u32) -> Result<Option<FieldQuery>, ExecError> {
        let mut terms = self.analyze(text)?;
        match terms.len() {
            0 | 1 => Ok(terms.pop().map(|(term, _)| FieldQuery::Term(term))),
            2..=PHRASE_TERMS_MAX => Ok(Some(FieldQuery::Phrase { terms, slop })),
            _ => Err(syntax_error(format!("a phrase has more than {PHRASE_TERMS_MAX} words"))),
        }
    }

    fn range(&mut self, opening: &str) -> Result<FieldQuery, ExecError> {
        let (lower, between, upper) = (self.range_word()?, self.range_word()?, self.range_word()?);
        let closing = self
            .accept(&[']', '}'])
            .filter(|_| between.as_deref() == Some("TO"))
            .ok_or_else(|| syntax_error(RANGE_FORM))?;
        Ok(FieldQuery::Range([(lower, opening), (upper, closing)].map(|(word, bracket)| match word {
            None => Bound::Unbounded,
            Some(word) if matches!(bracket, "[" | "]") => {
                Bound::Included(self.analyzer.normalize_pattern(&word))
            }
            Some(word) => Bound::Excluded(self.analyzer.normalize_pattern(&word)),
        })))
    }

    /// Reads a word inside a range. Returns None for `*`.
    fn range_word(&mut self) -> Result<Option<String>, ExecError> {
        if let Some(text) = self.enclosed('"')? {
            return unescape(text).map(Some);
        }
        match self.take(self.rest.find([' ', ']', '}']).unwrap_or(0)) {
            "" => Err(syntax_error(RANGE_FORM)),
            "*" => Ok(None),
            word => unescape(word).map(Some),
        }
    }

    /// Reads `~distance` and `^boost`, in either order.
    fn suffixes(&mut self) -> Result<(Option<&'a str>, Option<f32>), ExecError> {
        let before = self.boost()?;
        let distance = self
            .rest
            .strip_prefix('~')
            .map(|rest| &self.take(1 + find_unescaped(rest, ends_word).unwrap_or(rest.len()))[1..]);
        Ok((distance, if before.is_some() { before } else { self.boost()? }))
    }

    fn boost(&mut self) -> Result<Option<f32>, ExecError> {
        let Some(rest) = self.rest.strip_prefix('^') else { return Ok(None) };
        let digits = rest
            .find(|character: char| !character.is_ascii_digit() && character != '.')
            .unwrap_or(rest.len());
        let boost = self.take(1 + digits)[1..].parse().ok().filter(|boost: &f32| boost.is_finite());
        boost.map(Some).ok_or_else(|| syntax_error("expected a number after ^"))
    }
}
