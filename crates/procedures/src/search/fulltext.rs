//! Full-text search in an index. Each clause of the query gives entities with scores, and the
//! clauses are then combined.

use std::ops::{Bound, RangeBounds};

use rustc_hash::FxHashMap;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read, analyzer_named};
use samyama_graph::analyzer::Analyzer;
use samyama_graph::fulltext::texts;
use samyama_graph::{Graph, IndexDefinition, IndexKind, KeyId, Occurrence, Value};

use super::query::{Clause, Occur, Query, parse};
use super::{Ranked, find, graph_for_index, invalid, keep_best, ranked_rows};
use crate::native::{Native, Opened, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "db.index.fulltext.queryNodes(indexName :: STRING, queryString :: STRING, options = \
            {} :: MAP) :: (node :: NODE, score :: FLOAT)",
        description: "Nodes whose texts fit a full-text query, best first.",
        is_deterministic: true,
        ..Native::read(|arguments, context| search(arguments, true, context))
    },
    Native {
        signature: "db.index.fulltext.queryRelationships(indexName :: STRING, queryString :: STRING, options = \
            {} :: MAP) :: (relationship :: RELATIONSHIP, score :: FLOAT)",
        description: "Relationships whose texts fit a full-text query, best first.",
        is_deterministic: true,
        ..Native::read(|arguments, context| search(arguments, false, context))
    },
    Native {
        signature: "db.index.fulltext.listAvailableAnalyzers() :: (analyzer :: STRING, description :: STRING, \
            stopwords :: LIST<STRING>)",
        description: "The analyzers of full-text indexes.",
        is_deterministic: true,
        ..Native::read(|_, _| rows(analyzers()))
    },
];

/// The usual constants of the BM25 ranking.
const K1: f64 = 1.2;
const B: f64 = 0.75;

/// After so many entries of a word that is not wanted, a search looks up the next word instead of reading on.
const SKIPPED_MAX: usize = 32;

type Scores = FxHashMap<u64, f64>;
/// Tells whether a word of the index is wanted. Returns None if neither it nor any later word is.
type TermMatcher<'a> = &'a dyn Fn(&str) -> Option<bool>;

/// Returns the rows of `db.index.fulltext.queryNodes(index, query, options)`, or of
/// `queryRelationships` if `nodes` is false.
fn search(arguments: &[Value], nodes: bool, context: &mut dyn ProcedureContext) -> Opened {
    let [name, text, options] = arguments else {
        return Err(ExecError::internal("a full-text query has three arguments"));
    };
    let is_fulltext = |kind: &IndexKind| matches!(kind, IndexKind::Fulltext { .. });
    let index = find(context.graph_for(Read::Schema), name, nodes, is_fulltext, "full-text")?.clone();
    let Value::String(text) = text else {
        let got = text.type_name();
        let what = format!("A full-text query is a String, got {got}");
        return Err(ExecError::type_error("InvalidArgumentType", what));
    };
    let (skip, limit) = (option(options, "skip")?.unwrap_or(0), option(options, "limit")?);
    let graph = graph_for_index(&index, &[], context);
    let IndexKind::Fulltext { analyzer, .. } = &index.kind else {
        return Err(ExecError::internal("a full-text index of another kind"));
    };
    let of_texts = analyzer_named(analyzer)?;
    let analyzer = query_analyzer(options)?.unwrap_or(of_texts);
    let query = parse(text)?;
    let scores = IndexSearch { graph, index: &index, analyzer, of_texts }.query(&query)?;
    context.check()?;
    let mut found: Ranked = scores.into_iter().collect();
    keep_best(&mut found, skip.saturating_add(limit.unwrap_or(usize::MAX)));
    ranked_rows(found.into_iter().skip(skip).collect(), nodes)
}

/// Returns the rows of `db.index.fulltext.listAvailableAnalyzers()`.
fn analyzers() -> Vec<Vec<Value>> {
    let row = |analyzer: &Analyzer| {
        let stop_words: Vec<_> = analyzer.stop_words.iter().map(|word| Value::from(*word)).collect();
        vec![analyzer.name.into(), analyzer.description().into(), stop_words.into()]
    };
    Analyzer::all().iter().map(row).collect()
}

/// Returns the analyzer that the options name for the words of the query.
fn query_analyzer(options: &Value) -> Result<Option<&'static Analyzer>, ExecError> {
    let Value::Map(options) = options else { return Ok(None) };
    match options.get("analyzer") {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(name)) => analyzer_named(name).map(Some),
        Some(other) => {
            Err(invalid(format!("the name of an analyzer is a String, got {}", other.type_name())))
        }
    }
}

/// Reads a number from the options map. Returns None if it is not given.
fn option(options: &Value, name: &str) -> Result<Option<usize>, ExecError> {
    let Value::Map(options) = options else { return Ok(None) };
    match options.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Integer(count)) if *count >= 0 => Ok(Some(*count as usize)),
        Some(other) => Err(ExecError::argument_error(
            "InvalidArgumentValue",
            format!(
                "`{name}` of a full-text query is an integer that is not negative, got {}",
                other.type_name()
            ),
        )),
    }
}

/// A search in one index.
struct IndexSearch<'a> {
    graph: &'a Graph,
    index: &'a IndexDefinition,
    /// The analyzer of the query.
    analyzer: &'a Analyzer,
    /// The analyzer of the index.
    of_texts: &'a Analyzer,
}

impl IndexSearch<'_> {
    fn query(&self, query: &Query) -> Result<Scores, ExecError> {
        Ok(match query {
            Query::Clauses(clauses) => self.clauses(clauses)?,
            Query::All => self.unranked(None, "", &|_| Some(true)),
            Query::Text { field, text } => {
                let field = self.field(field.as_deref())?;
                let words = self.analyzer.words(text);
                match &words[..] {
                    [] => Scores::default(),
                    [word] => self.word(field, word),
                    // The analyzer may split one word of the query into several. They
                    // are searched as a phrase.
                    words => self.phrase(field, words),
                }
            }
            Query::Pattern { field, pattern } => {
                let field = self.field(field.as_deref())?;
                let pattern = self.analyzer.normalize(pattern);
                let start = pattern.split(['*', '?']).next().unwrap_or_default();
                let pattern: Vec<char> = pattern.chars().collect();
                let judge = |found: &str| {
                    found
                        .starts_with(start)
                        .then(|| matches_wildcards(&pattern, &found.chars().collect::<Vec<_>>()))
                };
                self.unranked(field, start, &judge)
            }
            Query::Fuzzy { field, word, distance } => {
                let field = self.field(field.as_deref())?;
                let word: Vec<char> = self.analyzer.normalize(word).chars().collect();
                let near = |found: &str| Some(within(&word, &found.chars().collect::<Vec<_>>(), *distance));
                self.ranked(field, "", &near)
            }
            Query::Range { field, lower, upper } => {
                let ends = [lower, upper].map(|end| end.as_ref().map(|word| self.analyzer.normalize(word)));
                let [lower, upper] = ends.each_ref().map(|end| end.as_ref().map(String::as_str));
                let start = if let Bound::Included(word) | Bound::Excluded(word) = lower { word } else { "" };
                let judge = |found: &str| {
                    let is_below = RangeBounds::<str>::contains(&(Bound::Unbounded, upper), found);
                    is_below.then(|| lower != Bound::Excluded(found))
                };
                self.unranked(self.field(field.as_deref())?, start, &judge)
            }
        })
    }

    /// Returns whether the analyzer leaves nothing of a query, for example of a stop word.
    fn is_empty(&self, query: &Query) -> bool {
        match query {
            Query::Text { text, .. } => self.analyzer.words(text).is_empty(),
            Query::Clauses(clauses) => clauses.iter().all(|clause| self.is_empty(&clause.query)),
            _ => false,
        }
    }

    /// Returns the position of a field among the keys of the index. Returns None if no name is
    /// given, which means all fields.
    fn field(&self, name: Option<&str>) -> Result<Option<usize>, ExecError> {
        let Some(name) = name else { return Ok(None) };
        let is_it = |key: &KeyId| self.graph.property_key_name(*key).as_ref() == name;
        self.index.keys.iter().position(is_it).map(Some).ok_or_else(|| {
            let what = format!("the index `{}` does not cover the property `{name}`", self.index.name);
            ExecError::argument_error("InvalidArgumentValue", what)
        })
    }

    /// Combines clauses: an entity must match every `Must` and no `Not`. If there is no `Must`, it
    /// needs to match one `Should`. A clause without words requires nothing.
    fn clauses(&self, clauses: &[Clause]) -> Result<Scores, ExecError> {
        let mut scores: Option<Scores> = None;
        for clause in
            clauses.iter().filter(|clause| clause.occur == Occur::Must && !self.is_empty(&clause.query))
        {
            let found = self.query(&clause.query)?;
            scores = Some(match scores {
                None => found.into_iter().map(|(id, score)| (id, score * clause.boost)).collect(),
                Some(mut scores) => {
                    scores.retain(|id, _| found.contains_key(id));
                    scores.iter_mut().for_each(|(id, score)| *score += found[id] * clause.boost);
                    scores
                }
            });
        }
        let has_must = scores.is_some();
        let mut scores = scores.unwrap_or_default();
        for clause in clauses.iter().filter(|clause| clause.occur == Occur::Should) {
            let found = self.query(&clause.query)?;
            if !has_must && scores.is_empty() && clause.boost == 1.0 {
                scores = found;
                continue;
            }
            scores.reserve(if has_must { 0 } else { found.len() });
            for (id, score) in found {
                match scores.get_mut(&id) {
                    Some(sum) => *sum += score * clause.boost,
                    None if !has_must => drop(scores.insert(id, score * clause.boost)),
                    None => {}
                }
            }
        }
        for clause in clauses.iter().filter(|clause| clause.occur == Occur::Not) {
            for id in self.query(&clause.query)?.keys() {
                scores.remove(id);
            }
        }
        Ok(scores)
    }

    /// Calls `take` for each wanted word from `start` on, with all its occurrences.
    fn each_word(
        &self,
        field: Option<usize>,
        start: &str,
        judge: TermMatcher<'_>,
        mut take: impl FnMut(&[Occurrence<'_>]),
    ) {
        let (mut word, mut is_wanted, mut skipped) = (String::new(), false, 0);
        let mut same = Vec::new();
        let mut next = Some(start.to_owned());
        while let Some(from) = next.take() {
            self.graph.fulltext_words(self.index.id, &from, |found| {
                if found.word != word {
                    let Some(verdict) = judge(found.word) else { return false };
                    if !same.is_empty() {
                        take(&same);
                        same.clear();
                    }
                    found.word.clone_into(&mut word);
                    (is_wanted, skipped) = (verdict, 0);
                }
                if is_wanted && field.is_none_or(|field| field == found.field) {
                    let Occurrence { entity, field, count, length, .. } = found;
                    same.push(Occurrence { entity, field, count, length, word: "" });
                }
                skipped += usize::from(!is_wanted);
                next = (skipped > SKIPPED_MAX).then(|| format!("{word}\0"));
                next.is_none()
            });
        }
        take(&same);
    }

    fn word(&self, field: Option<usize>, word: &str) -> Scores {
        self.ranked(field, word, &|found| (found == word).then_some(true))
    }

    /// Returns the entities that contain a wanted word, with their BM25 scores.
    fn ranked(&self, field: Option<usize>, start: &str, judge: TermMatcher<'_>) -> Scores {
        let fields = self.graph.fulltext_fields(self.index.id);
        let mut scores = Scores::default();
        self.each_word(field, start, judge, |same| {
            scores.reserve(same.len());
            for (place, statistics) in fields.iter().enumerate() {
                let (count, words) = (statistics.entities as f64, statistics.words as f64);
                let df = same.iter().filter(|one| one.field == place).count() as f64;
                let idf = (1.0 + (count - df + 0.5) / (df + 0.5)).ln();
                for one in same.iter().filter(|one| one.field == place) {
                    let (tf, norm) =
                        (one.count as f64, K1 * (1.0 - B + B * one.length as f64 * count / words));
                    *scores.entry(one.entity).or_default() += idf * tf / (tf + norm);
                }
            }
        });
        scores
    }

    /// Returns the entities that contain a wanted word, each with the score 1.
    fn unranked(&self, field: Option<usize>, start: &str, judge: TermMatcher<'_>) -> Scores {
        let mut scores = Scores::default();
        self.each_word(field, start, judge, |same| scores.extend(same.iter().map(|one| (one.entity, 1.0))));
        scores
    }

    /// Returns the entities in which all words of the phrase follow each other in one field. The words are
    /// looked up in the index, their order is then checked in the texts.
    fn phrase(&self, field: Option<usize>, phrase: &[String]) -> Scores {
        let mut sums: Option<Scores> = None;
        for word in phrase {
            let found = self.word(field, word);
            sums = Some(match sums {
                None => found,
                Some(mut sums) => {
                    sums.retain(|id, _| found.contains_key(id));
                    sums.iter_mut().for_each(|(id, score)| *score += found[id]);
                    sums
                }
            });
        }
        let mut sums = sums.unwrap_or_default();
        sums.retain(|id, _| self.has_phrase(*id, field, phrase));
        sums
    }

    fn has_phrase(&self, id: u64, field: Option<usize>, phrase: &[String]) -> bool {
        let keys = self.index.keys.iter().enumerate().filter(|(place, _)| field.is_none_or(|f| f == *place));
        keys.into_iter().any(|(_, key)| {
            let value = self.graph.entity_property(self.index.entity, id, *key);
            texts(&value)
                .into_iter()
                .any(|text| self.of_texts.words(text).windows(phrase.len()).any(|window| window == phrase))
        })
    }
}

/// Returns whether a word matches a pattern with `*` and `?`.
fn matches_wildcards(pattern: &[char], word: &[char]) -> bool {
    let (mut p, mut w, mut star) = (0, 0, None);
    while w < word.len() {
        match pattern.get(p) {
            Some('*') => {
                star = Some((p, w));
                p += 1;
            }
            Some(c) if *c == '?' || *c == word[w] => {
                p += 1;
                w += 1;
            }
            _ => match star {
                // Let the last `*` match one character more.
                Some((at, taken)) => {
                    star = Some((at, taken + 1));
                    (p, w) = (at + 1, taken + 1);
                }
                None => return false,
            },
        }
    }
    pattern[p..].iter().all(|c| *c == '*')
}

/// Returns whether the edit distance (insertions, deletions and replacements) is at most `limit`.
fn within(a: &[char], b: &[char], limit: usize) -> bool {
    if a.len().abs_diff(b.len()) > limit {
        return false;
    }
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.iter().enumerate() {
        let mut diagonal = std::mem::replace(&mut row[0], i + 1);
        for (j, y) in b.iter().enumerate() {
            let distance = (diagonal + usize::from(x != y)).min(row[j + 1] + 1).min(row[j] + 1);
            diagonal = std::mem::replace(&mut row[j + 1], distance);
        }
        if row.iter().all(|distance| *distance > limit) {
            return false;
        }
    }
    row[b.len()] <= limit
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chars(text: &str) -> Vec<char> {
        text.chars().collect()
    }

    #[test]
    fn patterns_and_distances() {
        for (pattern, word, wanted) in [
            ("qu*", "quick", true),
            ("q?ick", "quick", true),
            ("*ck", "quick", true),
            ("q*c*", "quick", true),
            ("q?ck", "quick", false),
            ("*", "", true),
        ] {
            assert_eq!(matches_wildcards(&chars(pattern), &chars(word)), wanted, "{pattern} on {word}");
        }
        assert!(within(&chars("kitten"), &chars("sitten"), 1));
        assert!(!within(&chars("kitten"), &chars("sitting"), 2));
        assert!(within(&chars("kitten"), &chars("sittin"), 2));
    }
}
