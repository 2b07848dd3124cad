//! Fills a sink from its pipeline, on several threads if the work is large and a core is free.
//!
//! The pipeline is split in two. The statement's thread runs the lower stages, divides their rows into
//! *morsels*, and runs the upper stages on the morsels in order. An idle thread steals the second half of
//! another thread's remaining morsels and fills its own sink.
//!
//! The sinks are merged in morsel order, so the result matches single-threaded execution. If a helper fails
//! for any reason, the statement's thread reruns its morsels.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicIsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use samyama_base::allocator::{add_to_balance, balance_bytes, untracked};

use super::Sink;
use crate::columns::chunk::{Chunk, positions};
use crate::columns::column::ChunkColumn;
use crate::columns::pipeline::Pipeline;
use crate::columns::steps::{PlanStep, StepRole};
use crate::columns::{Result, RuntimeConfig};
use crate::expression::statement::ProfileEntry;
use crate::expression::{Context, Fork};
use crate::plan::{Operator, Parallelism, SlotSet};
use crate::{CancelFlag, SpareCores};

/// Rows are divided into at least this many morsels, so that threads finish at about the same time.
const MORSELS_MIN: usize = 64;
/// The lower stages run ahead by at most this many chunks.
const ROUND_CHUNKS_MAX: usize = 1_024;
/// A chunk with computed values can be large, so it counts as this many.
const COMPUTED_CHUNK_WEIGHT: usize = 128;
/// A cheap filter is applied before the rows are divided if there are no more chunks than this.
const FILTERED_CHUNKS_MAX: usize = 16;
/// The minimum remaining work that justifies waking a helper.
const WORK_MIN: Duration = Duration::from_micros(600);

pub(super) fn fill<'a, S: Sink<'a>>(
    sink: &mut S,
    step: &PlanStep<'a>,
    pipeline: &mut Pipeline<'a>,
    context: &mut Context<'a>,
) -> Result<()> {
    let (chunks, stages) = (pipeline.config.chunks, pipeline.steps.len());
    let is_parallel = context.limits.budget.is_none() && chunks.threads != Parallelism::One;
    let mut input = std::mem::take(&mut pipeline.input);
    let Some(cores) = context.caller.resources.cores.filter(|_| is_parallel) else {
        return run(sink, pipeline, 0, input, context);
    };
    let mut lower =
        0..pipeline.steps.iter().rposition(|step| step.role() != StepRole::EachRow).map_or(0, |at| at + 1);
    loop {
        let (mut round, mut weight) = (Vec::new(), 0);
        while weight < ROUND_CHUNKS_MAX
            && let Some(chunk) =
                pipeline.next_in_range(lower.clone(), &mut input, chunks.rows.get(), context)?
        {
            let is_computed = |column: &ChunkColumn<'_>| match column {
                ChunkColumn::Constant(_) => column.bytes(0) > 1_024,
                _ => matches!(column, ChunkColumn::Values(_)),
            };
            weight += if chunk.columns.iter().any(|(_, column)| is_computed(column)) {
                COMPUTED_CHUNK_WEIGHT
            } else {
                1
            };
            round.push(chunk);
        }
        let (rows, is_last) =
            (round.iter().map(|chunk| chunk.rows).sum::<usize>(), weight < ROUND_CHUNKS_MAX);
        if is_last && lower.end < stages {
            let is_filtered = matches!(pipeline.steps[lower.end].operator, Operator::Filter(o) if !o.predicate.has_subplan());
            // Too few rows to divide evenly. The next stage may produce more.
            if rows <= chunks.rows.get().div_ceil(32) || (is_filtered && round.len() <= FILTERED_CHUNKS_MAX) {
                (input, lower) = (round.into(), lower.end..lower.end + 1);
                continue;
            }
        }
        Round { morsels: morsels(round, rows), step, split_at: lower.end, cores }
            .run(sink, pipeline, context)?;
        if is_last {
            return Ok(());
        }
    }
}

/// Runs the stages starting at `split_at` on some input, and adds their rows to the sink.
fn run<'a, S: Sink<'a>>(
    sink: &mut S,
    pipeline: &mut Pipeline<'a>,
    split_at: usize,
    mut input: VecDeque<Chunk<'a>>,
    context: &mut Context<'a>,
) -> Result<()> {
    let target_rows = pipeline.config.chunks.rows.get();
    while let Some(chunk) =
        pipeline.next_in_range(split_at..pipeline.steps.len(), &mut input, target_rows, context)?
    {
        context.steps(chunk.rows)?;
        sink.add(&chunk, context)?;
    }
    Ok(())
}

fn morsels(chunks: Vec<Chunk<'_>>, rows: usize) -> Vec<Chunk<'_>> {
    let (size, mut morsels) = (rows.div_ceil(MORSELS_MIN), Vec::new());
    for chunk in chunks {
        if chunk.rows <= size {
            morsels.push(chunk);
        } else {
            morsels.extend(positions(0..chunk.rows).chunks(size).map(|at| chunk.gather(at, SlotSet::ALL)));
        }
    }
    morsels
}

/// One batch of morsels from the lower stages.
struct Round<'r, 'a> {
    morsels: Vec<Chunk<'a>>,
    step: &'r PlanStep<'a>,
    /// The position of the first upper stage.
    split_at: usize,
    cores: &'a dyn SpareCores,
}

/// State shared by the threads of a round.
struct ParallelState<'a, P> {
    fork: Fork<'a>,
    steps: Vec<PlanStep<'a>>,
    config: RuntimeConfig<'a>,
    /// The remaining morsel ranges, one per sink.
    spans: Mutex<Vec<Range<usize>>>,
    done: Mutex<Vec<PartialResult<P>>>,
    /// Memory allocated by helpers, to be charged to the statement.
    helper_bytes: AtomicIsize,
}

/// A sink that was filled from a range of morsels.
struct PartialResult<P> {
    morsels: Range<usize>,
    part: P,
    hits: u64,
    profile: Vec<ProfileEntry>,
}

/// No code that can panic runs while one of these locks is held.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<P> ParallelState<'_, P> {
    fn next_morsel(&self, span: usize) -> Option<usize> {
        lock(&self.spans)[span].next()
    }

    /// Splits off the second half of the longest range and returns its index.
    fn split(&self) -> Option<usize> {
        let mut spans = lock(&self.spans);
        let longest = spans.iter_mut().max_by_key(|span| span.len()).filter(|span| span.start < span.end)?;
        let half = longest.start + longest.len() / 2..longest.end;
        longest.end = half.start;
        spans.push(half);
        Some(spans.len() - 1)
    }
}

/// Stops the helpers if the statement's own thread fails or panics.
struct StopOnDrop<'f>(&'f CancelFlag);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.raise();
    }
}

impl<'a> Round<'_, 'a> {
    fn run<S: Sink<'a>>(
        &self,
        sink: &mut S,
        pipeline: &mut Pipeline<'a>,
        context: &mut Context<'a>,
    ) -> Result<()> {
        let (started, count, mut at) = (Instant::now(), self.morsels.len(), 0);
        while at < count {
            let is_large = pipeline.config.chunks.threads == Parallelism::Always
                || (started.elapsed() > WORK_MIN / 8
                    && started.elapsed() * (count - at) as u32 > WORK_MIN * at as u32);
            if is_large && let helpers @ 1.. = self.cores.free().min(count - at - 1) {
                return self.run_parallel(at, helpers, sink, pipeline, context);
            }
            self.run_inline(at..at + 1, sink, pipeline, context)?;
            at += 1;
        }
        Ok(())
    }

    fn run_inline<S: Sink<'a>>(
        &self,
        morsels: Range<usize>,
        sink: &mut S,
        pipeline: &mut Pipeline<'a>,
        context: &mut Context<'a>,
    ) -> Result<()> {
        run(sink, pipeline, self.split_at, self.morsels[morsels].iter().cloned().collect(), context)
    }

    /// Runs the morsels starting at `at`, with helper threads.
    fn run_parallel<S: Sink<'a>>(
        &self,
        mut at: usize,
        helpers: usize,
        sink: &mut S,
        pipeline: &mut Pipeline<'a>,
        context: &mut Context<'a>,
    ) -> Result<()> {
        let shared = &ParallelState {
            fork: context.fork(pipeline.config.graph, helpers + 1),
            steps: pipeline.steps[self.split_at..].to_vec(),
            config: pipeline.config,
            spans: Mutex::new(std::iter::once(at..self.morsels.len()).collect()),
            done: Mutex::default(),
            helper_bytes: AtomicIsize::new(0),
        };
        let spans: Vec<usize> = (0..helpers).map_while(|_| shared.split()).collect();
        let run_helper = |helper: usize| self.run_helper::<S>(Some(spans[helper]), shared);
        let mut outcome = Ok(());
        let times = self.cores.share(spans.len(), &run_helper, &mut || {
            let stop = StopOnDrop(&shared.fork.stop);
            while let Some(morsel) = shared.next_morsel(0) {
                at = morsel + 1;
                outcome = self.run_inline(morsel..at, sink, pipeline, context);
                if outcome.is_err() {
                    return;
                }
            }
            self.run_helper::<S>(shared.split(), shared);
            // Let the helpers finish their current morsels.
            std::mem::forget(stop);
        });
        add_to_balance(shared.helper_bytes.load(Ordering::Relaxed));
        outcome?;
        context.statement.helpers = context.statement.helpers.max(times.len());
        if let Some(number) = self.step.number {
            context.profile_of(number).time += times.into_iter().sum();
        }
        let mut parts = std::mem::take(&mut *lock(&shared.done));
        parts.sort_unstable_by_key(|done| done.morsels.start);
        for done in parts {
            self.run_inline(at..done.morsels.start, sink, pipeline, context)?;
            sink.merge(done.part, context)?;
            context.add_measurements(done.hits, &done.profile);
            at = done.morsels.end;
        }
        self.run_inline(at..self.morsels.len(), sink, pipeline, context)
    }

    /// Processes ranges until none remain or one fails.
    fn run_helper<S: Sink<'a>>(&self, mut span: Option<usize>, shared: &ParallelState<'a, S::Part>) {
        untracked(|| {
            let before = balance_bytes();
            let mut context = shared.fork.context();
            while let Some(current) = span
                && self.fill_part::<S>(current, shared, &mut context).is_ok()
            {
                span = shared.split();
            }
            drop(context);
            shared.helper_bytes.fetch_add(balance_bytes().wrapping_sub(before), Ordering::Relaxed);
        });
    }

    fn fill_part<S: Sink<'a>>(
        &self,
        span: usize,
        shared: &ParallelState<'a, S::Part>,
        context: &mut Context<'a>,
    ) -> Result<()> {
        let mut pipeline = Pipeline::new(shared.steps.clone(), shared.config, context)?;
        let mut sink = S::new(self.step, false, shared.config, context)?;
        let mut morsels = None;
        while let Some(morsel) = shared.next_morsel(span) {
            run(&mut sink, &mut pipeline, 0, [self.morsels[morsel].clone()].into(), context)?;
            morsels.get_or_insert(morsel..morsel).end += 1;
        }
        if let Some(morsels) = morsels {
            let (hits, profile) =
                (std::mem::take(&mut context.statement.hits), std::mem::take(&mut context.statement.profile));
            let done = PartialResult { morsels, part: sink.into_part(), hits, profile };
            lock(&shared.done).push(done);
        }
        Ok(())
    }
}
