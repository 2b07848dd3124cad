//! Panic handling.
//!
//! A panic is a bug that affects one thread. There are two cases:
//!
//! - The work that panicked was *contained* ([`contained`]). Its caller drops everything that the work may
//!   have left half done, notifies the client, and continues. A comment at each such call explains why that is safe.
//! - The work was not contained. Then the state is unknown, or a task is missing that the node
//!   needs. So the node stops with that reason ([`set_fatal_handler`]), and another member becomes the leader.
//!
//! So a node never reports that it is ready while one of its threads is dead. The hook that [`install_hook`]
//! installs logs each panic with its location and its backtrace, under a [`PanicId`] that the client gets
//! too, and counts it (`samyama_panics_total`).

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Once, mpsc};
use std::task::Poll;
use std::thread::JoinHandle;
use std::time::{Duration, SystemTime};

/// Identifies one panic, in the node's log and in the response to the client. It is practically unique among
/// all processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PanicId {
    /// The time at which [`install_hook`] was first called, in milliseconds. The lower 32 bits are enough to
    /// distinguish processes.
    process: u32,
    number: u32,
}

impl fmt::Display for PanicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "panic-{:08x}-{}", self.process, self.number)
    }
}

/// Stops the node that owns a thread. It is called by the panicking thread, which may hold any lock, so it
/// must not take a lock that is held during computation.
pub type FatalHandler = Arc<dyn Fn(Fatal) + Send + Sync>;

thread_local! {
    /// The nesting depth of [`contained`] on this thread.
    static DEPTH: Cell<u32> = const { Cell::new(0) };
    /// The last panic of this thread.
    static LAST: Cell<PanicId> = const { Cell::new(PanicId { process: 0, number: 0 }) };
    /// Stops the node that owns this thread, if any.
    static FATAL_HANDLER: RefCell<Option<FatalHandler>> = const { RefCell::new(None) };
}

/// How long a stopping node waits for the backtrace to be written.
const TRACE_TIMEOUT: Duration = Duration::from_millis(200);

/// Whether a backtrace is being written.
static IS_TRACING: AtomicBool = AtomicBool::new(false);
static COUNT: AtomicU64 = AtomicU64::new(0);
static HOOK: Once = Once::new();

/// Starts to log the panics of this process. If a thread belongs to no node and does not contain the panic,
/// the previous hook handles it, because an embedded database shares its process with other code.
pub fn install_hook() {
    HOOK.call_once(|| {
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let process = since.as_millis() as u32;
        let previous = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            let node = FATAL_HANDLER.try_with(|node| node.borrow().clone()).ok().flatten();
            let is_contained = DEPTH.try_with(Cell::get).unwrap_or_default() > 0;
            if node.is_none() && !is_contained {
                return previous(info);
            }
            let number = COUNT.fetch_add(1, Ordering::Relaxed) as u32 + 1;
            report_panic(PanicId { process, number }, info, node.filter(|_| !is_contained));
        }));
    });
}

/// Returns how many panics were logged since the first call of [`install_hook`], whether they were contained or not.
pub fn count() -> u64 {
    COUNT.load(Ordering::Relaxed)
}

/// Returns this thread's last panic, for destructors that run during unwinding.
pub fn last() -> PanicId {
    LAST.try_with(Cell::get).unwrap_or_default()
}

fn report_panic(id: PanicId, info: &PanicHookInfo<'_>, fatal_handler: Option<FatalHandler>) {
    // This fails only during thread exit, when the value is no longer needed.
    let _ = LAST.try_with(|last| last.set(id));
    let thread = std::thread::current().name().unwrap_or("<unnamed>").to_owned();
    let location = info.location().map_or_else(|| "an unknown location".into(), ToString::to_string);
    let message = info.payload_as_str().unwrap_or("no message");
    write_log(&format!("{id}: thread {thread} panicked at {location}: {message}"));
    let traced = write_trace(id);
    if let Some(handler) = fatal_handler {
        // The process may end together with the node, before the backtrace is written. Wait for it briefly,
        // because the other members wait for a new leader.
        let _ = traced.recv_timeout(TRACE_TIMEOUT);
        handler(Fatal::Internal(format!("{id}: thread {thread} panicked at {location}: {message}")));
    }
}

/// Writes the backtrace on a separate thread, because the first symbol resolution is slow. Skipped if another
/// backtrace is being written, since capturing would block. The receiver disconnects on completion.
fn write_trace(id: PanicId) -> mpsc::Receiver<()> {
    let (result, traced) = mpsc::channel();
    if IS_TRACING.swap(true, Ordering::AcqRel) {
        write_log(&format!("{id}: backtrace omitted while another panic's backtrace is being written"));
        return traced;
    }
    let trace = Backtrace::force_capture();
    let spawned = std::thread::Builder::new().name("samyama-backtrace".into()).spawn(move || {
        write_log(&format!("{id}: backtrace\n{trace}"));
        IS_TRACING.store(false, Ordering::Release);
        drop(result);
    });
    if spawned.is_err() {
        IS_TRACING.store(false, Ordering::Release);
    }
    traced
}

/// Writes to the node's log, or to stderr if a program that embeds the database has no log.
fn write_log(text: &str) {
    if tracing::dispatcher::has_been_set() {
        tracing::error!("{text}");
    } else {
        crate::log_queue::write_stderr(format!("samyama: {text}\n").as_bytes());
    }
}

/// Assigns this thread to a node, which an uncontained panic then stops.
pub fn set_fatal_handler(handler: Option<FatalHandler>) {
    crate::fatal_signals::prepare_thread();
    FATAL_HANDLER.with(|node| *node.borrow_mut() = handler);
}

/// Stops this thread's node. Use it when a contained panic turns out to be unrecoverable.
pub fn stop_node(reason: Fatal) {
    if let Some(handler) = FATAL_HANDLER.with(|node| node.borrow().clone()) {
        handler(reason);
    }
}

/// Runs `work` as if this thread belonged to the node. Threads that `work` starts belong to the node too.
pub fn with_fatal_handler<T>(handler: FatalHandler, work: impl FnOnce() -> T) -> T {
    let previous = FATAL_HANDLER.replace(Some(handler));
    let result = work();
    FATAL_HANDLER.set(previous);
    result
}

/// Wraps `work` so that a pool thread runs it on behalf of the current thread's node.
pub fn with_current_handler(work: impl FnOnce()) -> impl FnOnce() {
    let node = FATAL_HANDLER.with(|node| node.borrow().clone());
    move || match node {
        Some(node) => with_fatal_handler(node, work),
        None => work(),
    }
}

/// Starts a thread that belongs to the same node as the current one.
///
/// # Errors
/// When the system cannot start a thread.
pub fn spawn_thread<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> std::io::Result<JoinHandle<T>> {
    spawn(std::thread::Builder::new().name(name.into()), work)
}

/// Like [`spawn_thread`], with a stack of `stack_bytes` instead of the system's default.
///
/// # Errors
/// When the system cannot start a thread.
pub fn spawn_thread_with_stack<T: Send + 'static>(
    name: &str,
    stack_bytes: usize,
    work: impl FnOnce() -> T + Send + 'static,
) -> std::io::Result<JoinHandle<T>> {
    spawn(std::thread::Builder::new().name(name.into()).stack_size(stack_bytes), work)
}

fn spawn<T: Send + 'static>(
    thread: std::thread::Builder,
    work: impl FnOnce() -> T + Send + 'static,
) -> std::io::Result<JoinHandle<T>> {
    let node = FATAL_HANDLER.with(|node| node.borrow().clone());
    thread.spawn(move || {
        set_fatal_handler(node);
        work()
    })
}

/// Runs `work` and returns an error if it panics. The caller must make sure that everything that `work` may
/// have left half done is dropped or created again.
///
/// # Errors
/// The id of the panic.
pub fn contained<T>(work: impl FnOnce() -> T) -> Result<T, PanicId> {
    DEPTH.set(DEPTH.get() + 1);
    let result = catch_unwind(AssertUnwindSafe(work));
    DEPTH.set(DEPTH.get() - 1);
    result.map_err(|_| last())
}

/// Like [`contained`], for a future. It is not polled again after a panic. The caller pins it, so that it
/// does not have to be moved.
///
/// # Errors
/// The id of the panic.
pub async fn contained_future<F: Future>(mut work: Pin<&mut F>) -> Result<F::Output, PanicId> {
    poll_fn(|cx| match contained(|| work.as_mut().poll(cx)) {
        Ok(polled) => polled.map(Ok),
        Err(id) => Poll::Ready(Err(id)),
    })
    .await
}

/// The reason why a node must be stopped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fatal {
    /// The disk has failed, or its content cannot be used.
    #[error("{0}")]
    Disk(String),
    /// The cluster uses formats that this release does not know.
    #[error("{0}")]
    Outdated(String),
    /// Any other reason. It is a bug in the program.
    #[error("{0}")]
    Internal(String),
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::pin::pin;

    use parking_lot::Mutex;

    use super::*;

    #[test]
    fn a_contained_panic_has_an_id_and_the_thread_continues() {
        install_hook();
        let previous = count();
        let first = contained(|| panic!("injected")).map(|(): ()| ()).unwrap_err();
        let second =
            contained(|| contained(|| panic!("nested panic")).map(|(): ()| ())).unwrap().unwrap_err();
        assert_ne!(first, second);
        assert_eq!(second, last());
        assert!(count() >= previous + 2 && second.to_string().starts_with("panic-"));
        assert_eq!(DEPTH.get(), 0);
    }

    #[test]
    fn an_uncontained_panic_stops_the_node() {
        install_hook();
        let reasons = Arc::new(Mutex::new(Vec::new()));
        let sender = Arc::clone(&reasons);
        let node: FatalHandler = Arc::new(move |reason| sender.lock().push(reason.to_string()));
        let thread = std::thread::spawn(move || {
            set_fatal_handler(Some(node));
            contained(|| panic!("contained panic")).map(|(): ()| ()).unwrap_err();
            let inner = spawn_thread("samyama-test", || panic!("uncontained panic")).unwrap();
            inner.join().map(|(): ()| ()).unwrap_err();
        });
        thread.join().unwrap();
        let reasons = reasons.lock();
        assert_eq!(reasons.len(), 1, "{reasons:?}");
        assert!(reasons[0].contains("samyama-test panicked at") && reasons[0].ends_with("uncontained panic"));
    }

    #[test]
    fn a_contained_future_ends_with_its_panic() {
        install_hook();
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let (result, panicked) = runtime.block_on(async {
            let (mut succeeding, mut panicking) = (
                pin!(async { 7 }),
                pin!(async {
                    tokio::task::yield_now().await;
                    panic!("injected")
                }),
            );
            let panicked: Result<(), PanicId> = contained_future(panicking.as_mut()).await;
            (contained_future(succeeding.as_mut()).await, panicked)
        });
        assert_eq!(result.unwrap(), 7);
        panicked.unwrap_err();
    }
}
