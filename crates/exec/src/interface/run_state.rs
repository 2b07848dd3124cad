//! Tells procedures with state outside the graph, such as the projections of GDS, how their statement is running.

use std::any::Any;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

static NEXT_STATEMENT: AtomicU64 = AtomicU64::new(0);

/// Shared by all runs of a statement.
#[derive(Default)]
pub struct RunState {
    statement: OnceLock<u64>,
    pipeline: u64,
    write_runs: AtomicU64,
    barriers: AtomicU64,
    cache: Mutex<Option<Box<dyn Any + Send>>>,
    undo: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

pub struct RunPosition {
    /// Numbers the pipelines and batches of a query that runs in several transactions.
    pub pipeline: u64,
    /// Unique in this process.
    pub statement: u64,
    /// How often the writer has started the statement. It is 0 for a read, which never conflicts.
    pub write_runs: u64,
    /// How often an operator has buffered all its input before returning a row.
    pub barriers: u64,
}

impl RunState {
    pub fn in_pipeline(pipeline: u64) -> Self {
        Self { pipeline, ..Self::default() }
    }

    pub fn position(&self) -> RunPosition {
        RunPosition {
            pipeline: self.pipeline,
            statement: *self.statement.get_or_init(|| NEXT_STATEMENT.fetch_add(1, Ordering::Relaxed)),
            write_runs: self.write_runs.load(Ordering::Relaxed),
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
        self.advance(&self.write_runs);
    }

    pub(crate) fn count_barrier(&self) {
        self.advance(&self.barriers);
    }

    fn advance(&self, counter: &AtomicU64) {
        counter.fetch_add(1, Ordering::Relaxed);
        *self.cache.lock() = None;
    }

    /// Runs `work` on a value that lives until the position changes.
    pub fn with_cache<T: Any + Send + Default, R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        let mut slot = self.cache.lock();
        let mut cache: Box<T> = slot.take().and_then(|cache| cache.downcast().ok()).unwrap_or_default();
        let result = work(&mut cache);
        *slot = Some(cache);
        result
    }
}
