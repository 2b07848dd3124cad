//! Runs the steps of loading a snapshot on several threads. No result depends on their number or timing.

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::sync::mpsc;
use std::thread::{self, Scope};

/// Each thread must have at least this many entities to load.
const ENTITIES_PER_THREAD_MIN: u64 = 10_000;
/// Beyond this, the sequential steps take most of the time.
const THREADS_MAX: u64 = 8;

/// Returns the number of threads for a graph with this many entities. With 1, no thread is started.
pub(crate) fn threads_for(entities: u64) -> usize {
    match (entities / ENTITIES_PER_THREAD_MIN).min(THREADS_MAX) as usize {
        0 | 1 => 1,
        wanted => wanted.min(thread::available_parallelism().map_or(1, usize::from)),
    }
}

/// Returns `items.map(work)`, computed ahead on `threads` threads, each of which holds one item at a time.
///
/// If no thread can be started, the caller does the work. A panic of `work` continues in the caller.
pub(crate) fn map_ahead<'scope, T: Send + 'scope, R: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    threads: usize,
    items: impl Iterator<Item = T>,
    work: impl Fn(T) -> R + Copy + Send + 'scope,
) -> impl Iterator<Item = R> {
    let start = |_| {
        let ((input, inputs), (outputs, output)) = (mpsc::channel(), mpsc::channel());
        let run = move || _ = inputs.into_iter().try_for_each(|item| outputs.send(work(item)));
        let thread = thread::Builder::new().name("samyama-load".into()).spawn_scoped(scope, run).ok()?;
        Some((input, output, thread))
    };
    let mut idle: Vec<_> = (0..threads).filter(|_| threads > 1).filter_map(start).collect();
    let (mut items, mut busy, is_parallel) = (items.fuse(), VecDeque::new(), !idle.is_empty());
    let mut result = None;
    std::iter::from_fn(move || {
        if !is_parallel {
            return items.next().map(work);
        }
        // A thread gets its next item before the caller gets the previous result.
        loop {
            while let Some(worker) = idle.pop() {
                let Some(item) = items.next() else { break };
                // A thread that has panicked is noticed below.
                drop(worker.0.send(item));
                busy.push_back(worker);
            }
            if result.is_some() {
                return result.take();
            }
            let (input, output, thread) = busy.pop_front()?;
            result = output.recv().ok();
            if result.is_none() {
                return thread.join().map_or_else(|panic| resume_unwind(panic), |()| None);
            }
            idle.push((input, output, thread));
        }
    })
}

/// Returns the result of `work` for each part, each computed on a thread of its own.
pub(crate) fn map_each<T: Send, R: Send>(parts: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    thread::scope(|scope| map_ahead(scope, parts.len(), parts.into_iter(), &work).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_their_order_and_the_caller_may_stop_early() {
        for threads in 1..5 {
            let squares: Vec<_> =
                thread::scope(|scope| map_ahead(scope, threads, 0_u64.., |n| n * n).take(100).collect());
            assert!(squares.into_iter().eq((0..100).map(|n| n * n)));
            assert_eq!(map_each((0..threads).collect(), |n| n + 1), (1..=threads).collect::<Vec<_>>());
        }
    }

    #[test]
    #[should_panic = "the second part"]
    fn a_panic_reaches_the_caller() {
        map_each(vec![1, 2, 3], |n| assert!(n != 2, "the second part"));
    }
}
