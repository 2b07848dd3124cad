//! The state of an execution that expressions and operators use: the graph, the parameters, the clock and
//! random seed, and the memory accounting.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use samyama_base::allocator::untracked;
use samyama_base::ticks;
use samyama_graph::{Graph, KeyId, Value};

use super::membership::Lists;
use super::memory::Memory;
use super::pattern::MatchMode;
use super::pattern_subject::Subject;
use super::regex_cache::RegexCache;
use super::shared_memory::StatementBudget;
use super::statement::Statement;
use super::tokens::{KeyRef, TokenCache};
use crate::limits::{
    INLINE_OPERAND_LENGTH_MAX, INLINE_OPERAND_PARTS_MAX, INLINE_PLAN_BYTES_MAX, INLINE_REGEX_STEPS_MAX,
    LIST_LENGTH_MAX, REGEX_STEPS_MAX,
};
use crate::value_size::{check_items, has_more_parts};
use crate::{Access, Caller, CancelFlag, ClockAndSeed, ExecError, Limits, Parameters, Plan, WaitLimits};

const CHECK_INTERVAL: Duration = Duration::from_millis(1);

/// A subquery expression that runs for one row. Implemented by the operators.
pub trait RowSubplan {
    /// Returns a boolean for EXISTS, an integer for COUNT and a list for COLLECT. Writes only the slots of
    /// the subplan's own variables.
    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<Value, ExecError>;
}

/// The state of one execution that expressions share with the operators.
pub struct Context<'a> {
    pub access: Access<'a>,
    pub parameters: &'a Parameters,
    pub clock_and_seed: ClockAndSeed,
    pub limits: Limits,
    pub cancel: CancelFlag,
    pub caller: Caller<'a>,
    pub memory: Memory<'a>,
    pub tokens: TokenCache,
    /// The subplans of expressions. An entry is None while its subplan runs.
    pub subplans: Vec<Option<Box<dyn RowSubplan>>>,
    /// The state that only operators use.
    pub statement: Statement<'a>,
    /// The statement's random numbers. Created at first use, because seeding takes longer than many queries.
    random: Option<Box<StdRng>>,
    regexes: RegexCache,
    /// See [`Context::check_if_due`].
    check_due: Cell<Option<Instant>>,
    /// The tick of the last [`Context::check`].
    checked_tick: Cell<u32>,
    /// See [`Context::check_addition`].
    added_parts: usize,
    /// Cache of the lists most recently searched by `IN`.
    pub(crate) lists: Lists,
    /// On a helper thread, signals that its work is no longer needed.
    stop: Option<CancelFlag>,
}

/// The state from which helper threads create their own contexts.
pub(crate) struct Fork<'a> {
    graph: &'a Graph,
    parameters: &'a Parameters,
    clock_and_seed: ClockAndSeed,
    limits: Limits,
    cancel: CancelFlag,
    caller: Caller<'a>,
    /// Cancels all forked contexts.
    pub(crate) stop: CancelFlag,
}

impl<'a> Fork<'a> {
    pub(crate) fn context(&self) -> Context<'a> {
        let (clock_and_seed, limits) = (self.clock_and_seed.clone(), self.limits.clone());
        let mut context = Context::new(
            Access::Read(self.graph),
            self.parameters,
            clock_and_seed,
            limits,
            self.cancel.clone(),
            self.caller,
        );
        context.stop = Some(self.stop.clone());

        context
    }
}

impl<'a> Context<'a> {
    pub fn new(
        access: Access<'a>,
        parameters: &'a Parameters,
        clock_and_seed: ClockAndSeed,
        limits: Limits,
        cancel: CancelFlag,
        caller: Caller<'a>,
    ) -> Self {
        let mut context = Context {
            access,
            parameters,
            memory: Memory::new(limits.memory_bytes_max),
            tokens: TokenCache::default(),
            subplans: Vec::new(),

            statement: Statement::default(),
            random: None,
            regexes: RegexCache::default(),
            check_due: Cell::new(None),
            checked_tick: Cell::new(ticks::current()),
            added_parts: 0,
            lists: Lists::default(),
            stop: None,
            clock_and_seed,
            limits,
            cancel,
            caller,
        };
        if let Some(memory) = &caller.resources.memory {
            context.memory.join(StatementBudget::new(
                memory,
                context.wait_limits(),
                context.limits.budget.is_some(),
            ));
        }
        context
    }

    pub(crate) fn wait_limits(&self) -> WaitLimits {
        WaitLimits {
            may_wait: self.limits.budget.is_none(),
            until: self.limits.deadline,
            cancel: self.cancel.clone(),
        }
    }

    /// Returns whether the statement is in a write transaction and so may be retried.
    pub(crate) fn is_retryable(&self) -> bool {
        self.statement.reads.is_some()
    }

    pub(crate) fn open_file(&self, url: &str) -> Result<Box<dyn std::io::Read + Send>, ExecError> {
        let Some(files) = &self.caller.resources.files else {
            return Err(ExecError::argument_error(
                "InvalidArgumentValue",
                "File access is not available in this context",
            ));
        };
        // Downloads outlive the execution and have their own limit.
        untracked(|| {
            files.open(url, &self.wait_limits(), self.is_retryable().then_some(&self.caller.waits.downloads))
        })
    }

    /// Prepares helper contexts, which together may use half of the remaining memory.
    pub(crate) fn fork(&self, graph: &'a Graph, contexts: usize) -> Fork<'a> {
        let available_bytes = self.limits.memory_bytes_max.saturating_sub(self.memory.used_bytes());
        Fork {
            graph,
            parameters: self.parameters,
            clock_and_seed: self.clock_and_seed.clone(),
            limits: Limits { memory_bytes_max: available_bytes / 2 / contexts, ..self.limits.clone() },
            cancel: self.cancel.clone(),
            caller: self.caller,
            stop: CancelFlag::default(),
        }
    }

    /// Resets operator state and measurements before the plan is rerun.
    pub(crate) fn reset_for_rerun(&mut self) {
        self.subplans.clear();
        self.lists = Lists::default();
        self.memory.reset_operators();
        self.statement.profile.clear();
        (self.statement.helpers, self.statement.waits_for_columns) = (0, false);
    }

    #[inline]
    pub fn graph(&self) -> &Graph {
        self.access.graph()
    }

    /// Returns the database's UUID, which is part of every element id.
    pub fn database_uuid(&self) -> Arc<str> {
        Arc::clone(&self.caller.resources.database_uuid)
    }

    /// Looks up a property key in the current graph.
    pub fn key(&mut self, key: KeyRef) -> Option<KeyId> {
        self.tokens.key(key, self.access.graph())
    }

    /// Fails if the statement was cancelled or exceeded its time or memory limit. Called on every batch,
    /// every tick and about every thousand steps. Also throttles a statement that exceeds its CPU share.
    pub fn check(&self) -> Result<(), ExecError> {
        self.memory.check()?;
        self.check_time()
    }

    /// Like [`Context::check`], without the memory limit.
    pub(crate) fn check_time(&self) -> Result<(), ExecError> {
        if self.cancel.is_raised() || self.stop.as_ref().is_some_and(CancelFlag::is_raised) {
            return Err(ExecError::cancelled());
        }
        if let Some(scheduler) =
            self.caller.resources.scheduler.as_ref().filter(|_| self.limits.budget.is_none())
        {
            let pause = scheduler.checkpoint();
            if !pause.is_zero() {
                self.wait_limits().wait(pause)?;
            }
        }
        self.checked_tick.set(ticks::current());
        if self.limits.deadline.is_none() && self.limits.budget.is_none() {
            return Ok(());
        }
        let now = Instant::now();
        if self.limits.deadline.is_some_and(|deadline| now >= deadline) {
            return Err(ExecError::timed_out());
        }
        if self.limits.budget.is_some_and(|budget| now >= budget) {
            return Err(ExecError::budget_exceeded());
        }
        Ok(())
    }

    /// Returns whether the coarse clock has advanced since the last check, however few steps were counted.
    #[inline]
    pub(crate) fn has_ticked(&self) -> bool {
        self.checked_tick.get() != ticks::current()
    }

    #[inline]
    pub(crate) fn check_if_ticked(&self) -> Result<(), ExecError> {
        if self.has_ticked() { self.check() } else { Ok(()) }
    }

    /// Restarts the statement on the pool if it runs on a serving thread, and its next operation `is_slow` and cannot be interrupted.
    #[inline]
    pub(crate) fn move_to_pool_if(&self, is_slow: impl FnOnce() -> bool) -> Result<(), ExecError> {
        if self.limits.budget.is_some() && is_slow() { Err(ExecError::budget_exceeded()) } else { Ok(()) }
    }

    /// Call before building a plan's operators, which is not interruptible.
    pub(crate) fn check_before_build(&self, plan: &Plan) -> Result<(), ExecError> {
        self.move_to_pool_if(|| plan.document_bytes > INLINE_PLAN_BYTES_MAX)
    }

    /// Call before reading a label or type count, which requires a scan if entities are hidden from the user.
    pub(crate) fn check_before_count(&self) -> Result<(), ExecError> {
        if !self.graph().is_restricted() {
            return Ok(());
        }
        self.move_to_pool_if(|| true)?;
        self.check_if_due()
    }

    /// Call before an operation whose cost grows with its operand, where counting steps does not bound the
    /// time between checks. This includes every list and map, because a short one can contain long ones.
    #[inline]
    pub(crate) fn check_if_long(&self, operand: &Value) -> Result<(), ExecError> {
        match operand {
            Value::String(text) if text.len() <= INLINE_OPERAND_LENGTH_MAX => Ok(()),
            Value::String(_)
            | Value::Bytes(_)
            | Value::List(_)
            | Value::Map(_)
            | Value::Path(_)
            | Value::VirtualRelationship(_)
            | Value::Copied(_) => self.check_long(operand),
            _ => Ok(()),
        }
    }

    fn check_long(&self, operand: &Value) -> Result<(), ExecError> {
        self.move_to_pool_if(|| has_more_parts(operand, INLINE_OPERAND_PARTS_MAX))?;
        self.check_if_due()
    }

    /// Checks the depth and size of items that are added to a list. The list itself is checked only after many parts were added, so
    /// that appending in a loop takes linear time.
    pub(crate) fn check_addition(&mut self, list: &[Value], items: &[Value]) -> Result<(), ExecError> {
        self.added_parts += check_items(items)?;
        if self.added_parts > LIST_LENGTH_MAX {
            // With a fixed interval, a query could make every check fall on another, small list.
            self.added_parts = self.random().random_range(..LIST_LENGTH_MAX);
            check_items(list)?;
        }
        Ok(())
    }

    /// A rate-limited [`Context::check`]. It is cheaper because it never yields the core.
    pub(crate) fn check_if_due(&self) -> Result<(), ExecError> {
        let now = Instant::now();
        if self.check_due.get().is_some_and(|due| now < due) {
            return self.memory.check();
        }
        self.check_due.set(Some(now + CHECK_INTERVAL));
        self.check()
    }

    /// Returns the statement's next random number in [0, 1).
    pub fn random_float(&mut self) -> f64 {
        self.random().random::<f64>()
    }

    pub fn random_u128(&mut self) -> u128 {
        self.random().random::<u128>()
    }

    fn random(&mut self) -> &mut StdRng {
        self.random.get_or_insert_with(|| Box::new(StdRng::seed_from_u64(self.clock_and_seed.random_seed)))
    }

    /// Computes `value IN list`. None means null.
    pub(crate) fn is_in(&mut self, value: &Value, list: &Value) -> Result<Option<bool>, ExecError> {
        if let Some(found) = self.lists.look_up(value, list) {
            return Ok(found);
        }
        self.check_if_long(list)?;
        let mut lists = std::mem::take(&mut self.lists);
        let found = lists.contains(value, list, &self.memory, || self.check_if_due());
        self.lists = lists;
        found
    }

    /// Returns whether a Java pattern matches the whole string. Compiling and matching are not interruptible,
    /// so expensive cases move to the pool.
    pub fn matches_regex(&mut self, text: &str, pattern: &Arc<str>) -> Result<bool, ExecError> {
        let subject = Subject::new(text, pattern, &self.memory)?;
        Ok(self.regex_for(&subject, pattern, MatchMode::Whole)?.is_match(&subject.bytes))
    }

    pub(crate) fn regex_for(
        &mut self,
        subject: &Subject<'_>,
        pattern: &Arc<str>,
        mode: MatchMode,
    ) -> Result<&Arc<regex::bytes::Regex>, ExecError> {
        let is_inline = self.limits.budget.is_some();
        self.move_to_pool_if(|| subject.text.len() > INLINE_OPERAND_LENGTH_MAX)?;
        self.check()?;
        let compiled = self.regexes.get(pattern, mode, subject.ending, is_inline, &self.memory)?;
        let lines = subject.before_marker();
        if compiled.unsupported_line_breaks.iter().any(|&line_break| lines.contains(line_break)) {
            let message = "With the flag `m`, `^` and `$` do not support U+0085, U+2028 or U+2029 inside the string, nor a \
                           carriage return under `(?d)`. Replace those characters first.";
            return Err(ExecError::argument_error("InvalidArgumentValue", message));
        }
        let steps = compiled.cost.steps_per_byte.saturating_mul(subject.text.len());
        if steps > REGEX_STEPS_MAX {
            let message = format!(
                "The regular expression is too complex for a string of {} bytes. Use fewer groups and repetitions, or split the string.",
                subject.text.len()
            );
            return Err(ExecError::argument_error("InvalidArgumentValue", message));
        }
        if is_inline && steps > INLINE_REGEX_STEPS_MAX {
            return Err(ExecError::budget_exceeded());
        }
        self.memory.ensure(compiled.cost.search_bytes)?;
        Ok(&compiled.regex)
    }
}
