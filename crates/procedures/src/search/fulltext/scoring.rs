//! Evaluates a query with BM25 scoring, using statistics from only the documents visible to the user.

use std::ops::{Bound, RangeBounds};

use rustc_hash::FxHashMap;
use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::fulltext::{Posting, length_of_norm};
use samyama_graph::{FieldReader, Graph, IndexId, PostingList};

use super::hits::{Hit, HitUnion, Hits, merge};
use super::query::{Clause, FieldQuery, Occur, Query};
use super::{fuzzy, phrase};

/// The standard BM25 parameters.
const K1: f32 = 1.2;
const B: f32 = 0.75;
/// Memory is checked after this many terms, and not only at each tick.
const TERMS_PER_CHECK: usize = 256;

pub(super) struct Searcher<'a> {
    graph: &'a Graph,
    fields: Vec<FieldScorer<'a>>,
    context: &'a dyn ProcedureContext,
}

struct FieldScorer<'a> {
    reader: FieldReader<'a>,
    entities: f64,
    /// For each norm, the frequency at which a term gets half of its weight.
    saturation: [f32; 256],
    context: &'a dyn ProcedureContext,
}

impl<'a> Searcher<'a> {
    pub(super) fn new(graph: &'a Graph, index: IndexId, context: &'a dyn ProcedureContext) -> Self {
        let scorer = |reader: FieldReader<'a>| {
            let statistics = reader.statistics();
            let per_term = B * statistics.entities as f32 / statistics.terms.max(1) as f32;
            let saturation =
                std::array::from_fn(|norm| K1 * (1.0 - B + per_term * length_of_norm(norm as u8) as f32));
            FieldScorer { reader, entities: statistics.entities as f64, saturation, context }
        };
        Self { graph, fields: graph.fulltext_fields(index).into_iter().map(scorer).collect(), context }
    }

    /// Returns the hits of a query. If there are `candidates`, other entities may be omitted.
    pub(super) fn hits(&self, query: &Query, candidates: Option<&Hits>) -> Result<Hits, ExecError> {
        self.context.check()?;
        match query {
            Query::Boolean(clauses) => self.boolean(clauses),
            Query::All => {
                constant(self.fields.iter().map(|field| Some(field.reader.entities())), self.context)
            }
            Query::Field(name, query) => {
                let mut union = HitUnion::default();
                for field in &self.fields {
                    if name.as_ref().is_none_or(|name| self.graph.property_key_name(field.reader.key) == name)
                    {
                        union.add(field.hits(query, candidates)?);
                    }
                }
                Ok(union.finish())
            }
        }
    }

    /// An entity must match every `Must` and no `MustNot`. If there is no `Must`, it has to match a `Should`.
    fn boolean(&self, clauses: &[Clause]) -> Result<Hits, ExecError> {
        let (mut required, mut optional, mut excluded) = (None, HitUnion::default(), HitUnion::default());
        // Start with the rarest required term, so the other lists are probed only for its matches.
        let frequency = |clause: &Clause| match (&clause.occur, &clause.query) {
            (Occur::Must, Query::Field(_, FieldQuery::Term(term))) => {
                self.fields.iter().map(|field| field.reader.postings(term).count()).sum()
            }
            _ => usize::MAX,
        };
        let ranked =
            clauses.iter().map(|clause| self.context.check_if_ticked().map(|()| (frequency(clause), clause)));
        let mut ranked: Vec<_> = ranked.collect::<Result<_, _>>()?;
        ranked.sort_by_key(|(frequency, _)| *frequency);
        for (_, clause) in ranked {
            let mut hits = self.hits(&clause.query, required.as_ref())?;
            if clause.boost != 1.0 {
                hits.iter_mut().for_each(|hit| hit.1 = hit.1.min(f32::MAX) * clause.boost);
            }
            match clause.occur {
                Occur::Must => required = required.into_iter().chain([hits]).reduce(merge::<false, false>),
                Occur::Should => optional.add(hits),
                Occur::MustNot => excluded.add(hits),
            }
        }
        let mut hits =
            required.into_iter().chain([optional.finish()]).reduce(merge::<true, false>).unwrap_or_default();
        let excluded = excluded.finish();
        if !excluded.is_empty() {
            hits.retain(|hit| excluded.binary_search_by_key(&hit.0, |other| other.0).is_err());
        }
        Ok(hits)
    }
}

/// Returns the union of the lists with a constant score of 1. None marks a term that was examined but did not
/// match.
fn constant<'a>(
    lists: impl Iterator<Item = Option<PostingList<'a>>>,
    context: &dyn ProcedureContext,
) -> Result<Hits, ExecError> {
    let (mut bitmap, mut ids, mut hits) = (FxHashMap::<u64, u64>::default(), Vec::new(), Hits::new());
    for (number, list) in lists.enumerate() {
        if number.is_multiple_of(TERMS_PER_CHECK) { context.check() } else { context.check_if_ticked() }?;
        list.inspect(|list| list.map_into(&mut ids, |posting| posting.id()));
        ids.drain(..).for_each(|id| *bitmap.entry(id / 64).or_default() |= 1 << (id % 64));
    }
    let mut words = Vec::from_iter(bitmap);
    words.sort_unstable();
    for (at, mut word) in words {
        while word != 0 {
            hits.push((64 * at + u64::from(word.trailing_zeros()), 1.0));
            word &= word - 1;
        }
    }
    Ok(hits)
}

impl<'a> FieldScorer<'a> {
    fn hits(&self, query: &FieldQuery, candidates: Option<&Hits>) -> Result<Hits, ExecError> {
        match query {
            FieldQuery::Term(term) => {
                let mut list = self.reader.postings(term);
                let weight = self.idf(list.count());
                Ok(match candidates {
                    Some(candidates) => candidates
                        .iter()
                        .filter_map(|hit| list.seek(hit.0))
                        .map(|posting| self.hit(posting, weight))
                        .collect(),
                    None => self.scored(&list, weight),
                })
            }
            FieldQuery::Phrase { terms, slop } => {
                let lists: Vec<_> = terms.iter().map(|(term, _)| self.reader.postings(term)).collect();
                let counts = lists.iter().map(|list| self.context.check_if_ticked().map(|()| list.count()));
                let counts: Vec<_> = counts.collect::<Result<_, _>>()?;
                let (weight, mut hits) = (counts.iter().map(|count| self.idf(*count)).sum(), Hits::new());
                phrase::for_each_match(
                    self.reader,
                    terms,
                    &counts,
                    lists,
                    *slop,
                    self.context,
                    |posting, frequency| {
                        hits.push((posting.id(), self.score(weight, frequency, posting.norm())));
                    },
                )?;
                Ok(hits)
            }
            FieldQuery::Fuzzy { term, edits } => {
                let similar = fuzzy::most_similar(self.reader.terms(), term, *edits, self.context)?;
                let lists: Vec<_> = similar.iter().map(|(term, _)| self.reader.postings(term)).collect();
                // Use the most frequent term's IDF for all, or a rare misspelling would outrank the exact
                // term.
                let (idf, mut union) =
                    (self.idf(lists.iter().map(PostingList::count).max().unwrap_or(0)), HitUnion::default());
                lists.iter().zip(similar).for_each(|(list, (_, similarity))| {
                    union.add(self.scored(list, idf * similarity.max(0.0)))
                });
                Ok(union.finish())
            }
            FieldQuery::Pattern(pattern) => {
                let regex = pattern.compile(self.context)?;
                let terms =
                    self.terms_from(&pattern.prefix).take_while(|term| term.starts_with(&pattern.prefix));
                constant(
                    terms.map(|term| {
                        regex
                            .as_ref()
                            .is_none_or(|regex| regex.is_match(term))
                            .then(|| self.reader.postings(term))
                    }),
                    self.context,
                )
            }
            FieldQuery::Range(ends) => {
                let [lower, upper] = ends.each_ref().map(|end| end.as_ref().map(String::as_str));
                let first = if let Bound::Included(term) | Bound::Excluded(term) = lower { term } else { "" };
                let terms = self
                    .terms_from(first)
                    .take_while(|term| RangeBounds::<str>::contains(&(Bound::Unbounded, upper), *term));
                constant(
                    terms.map(|term| (lower != Bound::Excluded(term)).then(|| self.reader.postings(term))),
                    self.context,
                )
            }
        }
    }

    fn terms_from(&self, first: &str) -> impl Iterator<Item = &'a str> {
        let (mut cursor, mut lower_bound) = (self.reader.terms(), first.as_bytes().to_vec());
        std::iter::from_fn(move || {
            let term = cursor.seek(&lower_bound)?;
            term.as_bytes().clone_into(&mut lower_bound);
            lower_bound.push(0);
            Some(term)
        })
    }

    /// Computes the IDF from a term's document frequency.
    fn idf(&self, count: usize) -> f32 {
        ((self.entities - count as f64 + 0.5) / (count as f64 + 0.5)).ln_1p() as f32
    }

    #[inline]
    fn score(&self, weight: f32, frequency: f32, norm: u8) -> f32 {
        weight * frequency / (frequency + self.saturation[usize::from(norm)])
    }

    #[inline]
    fn hit(&self, posting: Posting<'_>, weight: f32) -> Hit {
        (posting.id(), self.score(weight, posting.frequency() as f32, posting.norm()))
    }

    fn scored(&self, list: &PostingList<'_>, weight: f32) -> Hits {
        let mut hits = Hits::new();
        list.map_into(&mut hits, |posting| self.hit(posting, weight));
        hits
    }
}
