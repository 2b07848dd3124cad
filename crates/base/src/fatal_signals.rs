//! Runs a report before a fatal signal, such as SIGSEGV, terminates the process (decision 0910).
//!
//! A signal handler must not allocate or lock. So it only wakes a thread that was started in advance, and
//! waits for it. An alarm terminates the process if the report needs a lock that the crashed thread holds.

use std::cell::OnceCell;
use std::ffi::c_int;
use std::io::{self, Read};
use std::mem::MaybeUninit;
use std::os::unix::net::UnixStream;
use std::ptr::null_mut;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

const SIGNALS: [(c_int, &str); 5] = [
    (libc::SIGSEGV, "SIGSEGV"),
    (libc::SIGBUS, "SIGBUS"),
    (libc::SIGILL, "SIGILL"),
    (libc::SIGFPE, "SIGFPE"),
    (libc::SIGABRT, "SIGABRT"),
];
/// The process terminates this long after the signal at the latest.
const DEADLINE_S: u32 = 3;
const SIGNAL_STACK_BYTES: usize = 128 << 10;

struct Handler {
    /// The reporting thread reads the index of a signal from the other end, and closes it when it is done.
    reporter: UnixStream,
    previous: Vec<libc::sigaction>,
    has_alarm: AtomicBool,
}

static HANDLER: OnceLock<Handler> = OnceLock::new();

thread_local! {
    static SIGNAL_STACK: OnceCell<SignalStack> = const { OnceCell::new() };
}

/// Calls `report` with the name of the first fatal signal, and then passes the signal to the previous
/// handler. Only the first call in a process has an effect.
///
/// # Errors
/// Out of threads or file descriptors.
pub fn report_with(report: impl FnOnce(&'static str) + Send + 'static) -> io::Result<()> {
    let (reporter, mut signals) = UnixStream::pair()?;
    std::thread::Builder::new().name("samyama-crash".into()).spawn(move || {
        let mut index = [0];
        if signals.read_exact(&mut index).is_ok() {
            report(SIGNALS[usize::from(index[0])].1);
        }
    })?;
    HANDLER.get_or_init(|| {
        // SAFETY: All zeros are a valid `sigaction` with an empty mask. `handle` has the signature that is
        // expected without SA_SIGINFO, and both pointers are valid during the call.
        let install = |(signal, _): &(c_int, &str)| unsafe {
            let (mut action, mut previous): (libc::sigaction, libc::sigaction) = std::mem::zeroed();
            action.sa_sigaction = handle as extern "C" fn(c_int) as usize;
            action.sa_flags = libc::SA_ONSTACK;
            libc::sigaction(*signal, &raw const action, &raw mut previous);
            previous
        };
        Handler {
            reporter,
            previous: SIGNALS.iter().map(install).collect(),
            has_alarm: AtomicBool::new(false),
        }
    });
    Ok(())
}

extern "C" fn handle(signal: c_int) {
    let index = SIGNALS.iter().position(|(number, _)| *number == signal);
    let (Some(handler), Some(index)) = (HANDLER.get(), index) else { return };
    if !handler.has_alarm.swap(true, Ordering::Relaxed) {
        // SAFETY: `alarm` is async-signal-safe and has no preconditions.
        unsafe { libc::alarm(DEADLINE_S) };
        let _ = rustix::io::write(&handler.reporter, &[index as u8]);
    }
    let _ = rustix::io::retry_on_intr(|| rustix::io::read(&handler.reporter, &mut [0_u8]));
    // SAFETY: Both functions are async-signal-safe, and the action is one that the system returned. The
    // signal stays blocked until this handler returns.
    unsafe {
        libc::sigaction(signal, &raw const handler.previous[index], null_mut());
        libc::raise(signal);
    }
}

/// Gives this thread a separate stack for signal handlers, without which none can run after a stack overflow.
/// Rust does this only in executables. The thread must belong to the engine, not to a host program.
pub fn prepare_thread() {
    SIGNAL_STACK.with(|stack| _ = stack.get_or_init(SignalStack::install));
}

struct SignalStack(Vec<MaybeUninit<u8>>);

impl SignalStack {
    fn install() -> Self {
        let mut stack = Self(Vec::with_capacity(SIGNAL_STACK_BYTES));
        stack.register(0);
        stack
    }

    fn register(&mut self, flags: c_int) {
        let stack =
            libc::stack_t { ss_sp: self.0.as_mut_ptr().cast(), ss_size: SIGNAL_STACK_BYTES, ss_flags: flags };
        // SAFETY: The allocation has this size, and nothing else uses it. It is thread-local, so `drop`
        // unregisters it on the same thread before it is freed.
        unsafe { libc::sigaltstack(&raw const stack, null_mut()) };
    }
}

impl Drop for SignalStack {
    fn drop(&mut self) {
        self.register(libc::SS_DISABLE);
    }
}
