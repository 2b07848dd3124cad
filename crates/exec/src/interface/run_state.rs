//! Tells procedures with state outside the graph, such as the projections of GDS, how their statement is running.

use std::any::Any;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use samyama_graph::{Map, Value};

static NEXT_STATEMENT: AtomicU64 = AtomicU64::new(0);

/// Shared by all runs of a statement.
#[derive(Default)]
pub struct RunState {
    statement: OnceLock<u64>,
    pipeline: u64,
    pipeline_rows: u64,
    /// If the statement is one call of a statement on another member, the position of that call.
    relayed: Option<Box<RunPosition>>,
    write_runs: AtomicU64,
    calls: AtomicU64,
    held_calls: AtomicU64,
    barriers: AtomicU64,
    cache: Mutex<Option<Box<dyn Any + Send>>>,
    undo: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

#[derive(Clone, Copy)]
pub struct RunPosition {
    /// Identifies the process that runs the statement. It is 0 for this one.
    pub process: u64,
    /// Numbers the pipelines and batches of a query that runs in several transactions.
    pub pipeline: u64,
    /// How many rows have passed through the pipeline, and wait for its end.
    pub pipeline_rows: u64,
    /// Unique in that process.
    pub statement: u64,
    /// How often the writer has started the statement. It is 0 for a read, which never conflicts.
    pub write_runs: u64,
    /// Numbers the procedure calls that have asked for their position.
    pub call: u64,
    /// How many of the directly preceding calls ran while a [`Barrier`] held earlier rows, which it has now released.
    pub held_calls: u64,
    /// How many barriers hold rows now.
    pub barriers: u64,
}

impl RunPosition {
    /// The parameter that passes a position to another member.
    pub const PARAMETER: &str = "\0position";

    pub fn to_value(self) -> Value {
        let Self { process, pipeline, pipeline_rows, statement, write_runs, call, held_calls, barriers } =
            self;
        let numbers = [process, pipeline, pipeline_rows, statement, write_runs, call, held_calls, barriers];
        numbers.map(|number| Value::Integer(number.cast_signed())).to_vec().into()
    }

    fn from_value(value: &Value) -> Option<Self> {
        let Value::List(items) = value else { return None };
        let numbers = items.iter().map(|item| match item {
            Value::Integer(number) => Some(number.cast_unsigned()),
            _ => None,
        });
        let [process, pipeline, pipeline_rows, statement, write_runs, call, held_calls, barriers] =
            numbers.collect::<Option<Vec<_>>>()?[..]
        else {
            return None;
        };
        Some(Self { process, pipeline, pipeline_rows, statement, write_runs, call, held_calls, barriers })
    }
}

/// One run of an operator that reads all its input before it returns a row. It has the number of calls before the first.
#[derive(Default)]
pub(crate) struct Barrier(Option<u64>);

impl Barrier {
    pub(crate) fn hold_row(&mut self, run: &RunState) {
        self.0.get_or_insert_with(|| {
            run.barriers.fetch_add(1, Ordering::Relaxed);
            run.calls.load(Ordering::Relaxed)
        });
    }

    pub(crate) fn release(self, run: &RunState) {
        let Some(before) = self.0 else { return };
        run.barriers.fetch_sub(1, Ordering::Relaxed);
        let held_calls = run.calls.load(Ordering::Relaxed) - before;
        if held_calls > 0 {
            run.held_calls.fetch_max(held_calls, Ordering::Relaxed);
            *run.cache.lock() = None;
        }
    }
}

impl RunState {
    pub fn in_pipeline(pipeline: u64, pipeline_rows: u64) -> Self {
        Self { pipeline, pipeline_rows, ..Self::default() }
    }

    /// Creates the state of a statement that another member has sent.
    pub fn forwarded(parameters: &Map) -> Self {
        let relayed = parameters.get(RunPosition::PARAMETER).and_then(RunPosition::from_value);
        Self { relayed: relayed.map(Box::new), ..Self::default() }
    }

    pub fn begin_call(&self) -> RunPosition {
        if let Some(position) = &self.relayed {
            return **position;
        }
        RunPosition {
            process: 0,
            pipeline: self.pipeline,
            pipeline_rows: self.pipeline_rows,
            statement: *self.statement.get_or_init(|| NEXT_STATEMENT.fetch_add(1, Ordering::Relaxed)),
            write_runs: self.write_runs.load(Ordering::Relaxed),
            call: self.calls.fetch_add(1, Ordering::Relaxed),
            held_calls: self.held_calls.swap(0, Ordering::Relaxed),
            barriers: self.barriers.load(Ordering::Relaxed),
        }
    }

    /// Sets the function that undoes the effects of this run, if the writer starts another.
    pub fn set_undo(&self, undo: impl FnOnce() + Send + 'static) {
        *self.undo.lock() = Some(Box::new(undo));
    }

    pub fn begin_write_run(&self) {
        let undo = self.undo.lock().take();
        if let Some(undo) = undo {
            undo();
        }
        self.write_runs.fetch_add(1, Ordering::Relaxed);
        self.barriers.store(0, Ordering::Relaxed);
        *self.cache.lock() = None;
    }

    /// Runs `work` on a value that lives until the next run, or until a barrier releases rows.
    pub fn with_cache<T: Any + Send + Default, R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        let mut slot = self.cache.lock();
        let mut cache: Box<T> = slot.take().and_then(|cache| cache.downcast().ok()).unwrap_or_default();
        let result = work(&mut cache);
        *slot = Some(cache);
        result
    }
}
