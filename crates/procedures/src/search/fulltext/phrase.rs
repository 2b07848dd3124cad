//! Finds a phrase by the positions of its terms.
//!
//! Each term occurrence implies a start position for the phrase. A match has one occurrence per term, with
//! starts at most `slop` apart, and contributes 1 / (1 + distance).

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::fulltext::Posting;
use samyama_graph::{FieldReader, PostingList};

/// Statement limits are checked after about this many comparisons.
const WORK_PER_CHECK: usize = 1 << 14;

/// The positions of one phrase term in one document.
struct TermPositions {
    /// Equal terms have the same number.
    term: usize,
    offset: i64,
    /// The implied start positions, and the current one.
    starts: Vec<i64>,
    at: usize,
}

struct PhraseMatcher<'a> {
    terms: Vec<TermPositions>,
    slop: i64,
    work: usize,
    context: &'a dyn ProcedureContext,
}

/// Calls `visit` with each matching entity and its phrase frequency. `lists` holds the postings of `terms`.
pub(super) fn for_each_match(
    field: FieldReader<'_>,
    terms: &[(String, u32)],
    counts: &[usize],
    mut lists: Vec<PostingList<'_>>,
    slop: u32,
    context: &dyn ProcedureContext,
    mut visit: impl FnMut(Posting<'_>, f32),
) -> Result<(), ExecError> {
    let Some(((rarest, _), _)) = terms.iter().zip(counts).min_by_key(|(_, count)| *count) else {
        return Ok(());
    };
    let number = |term| terms.iter().take_while(|(other, _)| other != term).count();
    let terms: Vec<_> = terms
        .iter()
        .map(|(term, offset)| TermPositions {
            term: number(term),
            offset: (*offset).into(),
            starts: Vec::new(),
            at: 0,
        })
        .collect();
    let (mut matcher, mut postings) =
        (PhraseMatcher { terms, slop: slop.into(), work: 0, context }, Vec::new());
    field.postings(rarest).iter().try_for_each(|candidate| {
        postings.clear();
        postings.extend(lists.iter_mut().map_while(|list| list.seek(candidate.id())));
        if postings.len() == lists.len() {
            let frequency = matcher.frequency(&postings)?;
            if frequency > 0.0 {
                visit(candidate, frequency);
            }
        }
        matcher.add_work(postings.len())
    })
}

impl TermPositions {
    fn start(&self) -> i64 {
        self.starts[self.at]
    }
}

impl PhraseMatcher<'_> {
    fn add_work(&mut self, work: usize) -> Result<(), ExecError> {
        self.work += work;
        if self.work < WORK_PER_CHECK {
            return Ok(());
        }
        self.work = 0;
        self.context.check()
    }

    fn frequency(&mut self, postings: &[Posting<'_>]) -> Result<f32, ExecError> {
        for (at, posting) in postings.iter().enumerate() {
            let TermPositions { offset, starts, .. } = &mut self.terms[at];
            starts.clear();
            let count = posting.frequency() as usize;
            if count > starts.capacity() {
                self.context.ensure_memory(count * size_of::<i64>())?;
                starts.reserve_exact(count);
            }
            starts.extend(posting.positions().map(|position| i64::from(position) - *offset));
            self.add_work(self.terms[at].starts.len())?;
        }
        if self.slop > 0 {
            return self.sloppy_frequency();
        }
        let is_match =
            |start: &&i64| self.terms[1..].iter().all(|other| other.starts.binary_search(start).is_ok());
        Ok(self.terms[0].starts.iter().filter(is_match).count() as f32)
    }

    /// Slides a window over the document. The trailing term advances until it passes another, and the
    /// narrowest window seen is scored.
    fn sloppy_frequency(&mut self) -> Result<f32, ExecError> {
        for at in 0..self.terms.len() {
            self.terms[at].at =
                self.terms[..at].iter().filter(|other| other.term == self.terms[at].term).count();
            if self.terms[at].at >= self.terms[at].starts.len() {
                return Ok(0.0);
            }
        }
        let (mut frequency, mut has_more) = (0.0, true);
        while has_more {
            let starts = self.terms.iter().map(TermPositions::start).zip(0..);
            let (_, last) = starts.clone().min().unwrap_or_default();
            let (next, _) = starts.filter(|(_, at)| *at != last).min().unwrap_or_default();
            let mut width = i64::MAX;
            while has_more && self.terms[last].start() <= next {
                width = width.min(
                    self.terms.iter().map(TermPositions::start).max().unwrap_or(0) - self.terms[last].start(),
                );
                has_more = self.advance(last)?;
            }
            if width <= self.slop {
                frequency += 1.0 / (1.0 + width as f32);
            }
        }
        Ok(frequency)
    }

    /// Advances a term to its next occurrence, displacing any repeated term at that position. Returns false
    /// when exhausted.
    fn advance(&mut self, first: usize) -> Result<bool, ExecError> {
        let mut moving = Some(first);
        while let Some(current) = moving {
            self.add_work(self.terms.len())?;
            self.terms[current].at += 1;
            let TermPositions { term, at, ref starts, .. } = self.terms[current];
            if at == starts.len() {
                return Ok(false);
            }
            moving = (current + 1..self.terms.len())
                .find(|other| (self.terms[*other].term, self.terms[*other].at) == (term, at));
        }
        Ok(true)
    }
}
