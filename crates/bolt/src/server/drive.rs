//! Awaits backend calls while continuing to read from the client.
//!
//! A RESET or disconnect interrupts the call. During a slow call, the task flushes earlier responses and
//! sends keep-alives if they were advertised.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, Sleep, sleep_until};

use super::input::InputBuffer;
use super::output::Output;

/// Maximum time a response is held back for batching.
const FLUSH_DELAY: Duration = Duration::from_millis(5);
/// How often the output is checked during a long wait.
const TICK: Duration = Duration::from_millis(500);

pub(super) struct WaitOptions<'a> {
    /// Interrupts the running call. None if only the client can end the wait.
    pub interrupter: Option<&'a (dyn Fn() + Send + Sync)>,
    /// Whether to send empty chunks as keep-alives when there is no other output.
    pub sends_noops: bool,
    pub write_stall_timeout: Duration,
}

/// Runs `call` to completion while reading from the client. The caller pins the future in place, because
/// moving it costs more than most calls do.
pub(super) async fn drive<R, W, T>(
    input: &mut InputBuffer<R>,
    output: &Mutex<Output<W>>,
    options: WaitOptions<'_>,
    mut call: Pin<&mut impl Future<Output = T>>,
) -> T
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let mut interrupted = false;
    let mut started = false;
    poll_fn(|cx| {
        // A call that writes records can exhaust the task's cooperative budget on every poll. After the first
        // poll, read input before polling the call, or a disconnect would never be noticed.
        let mut has_polled_io = started;
        if started {
            poll_io(input, output, &options, &mut started, &mut interrupted, cx);
        }
        loop {
            if let Poll::Ready(result) = call.as_mut().poll(cx) {
                return Poll::Ready(result);
            }
            // After an interrupt, the call is polled once more: it may be able to end now, and the interrupt
            // does not necessarily wake it.
            if has_polled_io || !poll_io(input, output, &options, &mut started, &mut interrupted, cx) {
                return Poll::Pending;
            }
            has_polled_io = true;
        }
    })
    .await
}

/// Reads available input and flushes pending output. Returns true if it interrupted the call.
fn poll_io<R, W>(
    input: &mut InputBuffer<R>,
    output: &Mutex<Output<W>>,
    options: &WaitOptions<'_>,
    started: &mut bool,
    interrupted: &mut bool,
    cx: &mut Context<'_>,
) -> bool
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    input.fill_now(cx);
    let lost = poll_ticker(input, output, options, started, cx);
    if *interrupted || !(lost || input.has_ended() || input.reset_is_queued()) {
        return false;
    }
    *interrupted = true;
    if let Some(interrupter) = options.interrupter {
        interrupter();
    }
    true
}

/// Flushes pending output during a long wait. Returns true if the connection failed or the write stall
/// timeout expired.
fn poll_ticker<R, W>(
    input: &mut InputBuffer<R>,
    output: &Mutex<Output<W>>,
    options: &WaitOptions<'_>,
    started: &mut bool,
    cx: &mut Context<'_>,
) -> bool
where
    W: AsyncWrite + Unpin,
{
    let ticker = input.ticker.get_or_insert_with(|| Box::pin(sleep_until(Instant::now() + FLUSH_DELAY)));
    if !*started {
        *started = true;
        let first = Instant::now() + FLUSH_DELAY;
        if ticker.is_elapsed() || ticker.deadline() > first {
            ticker.as_mut().reset(first);
        }
    }
    let mut lost = false;
    while Future::poll(ticker.as_mut(), cx).is_ready() {
        Sleep::reset(ticker.as_mut(), Instant::now() + TICK);
        let mut output = output.lock();
        if output.stalled_since().is_some_and(|since| since.elapsed() >= options.write_stall_timeout) {
            output.fail();
            lost = true;
        }
        if options.sends_noops && output.is_empty() {
            output.push(&mut vec![0, 0]);
        }
        // The error is reported by the next flush, which fails too.
        if !output.is_empty() && matches!(output.poll_flush(cx), Poll::Ready(Err(_))) {
            lost = true;
        }
    }
    lost
}
