//! Awaits backend calls while continuing to read from the client.
//!
//! A RESET or disconnect interrupts the call. During a slow call, the task flushes earlier responses and
//! sends keep-alives.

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
    /// After how long to start sending empty chunks as keep-alives, when there is no other output.
    pub noops_after: Option<Duration>,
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
    let mut started_at = None;
    poll_fn(|cx| {
        // A call that writes records can exhaust the task's cooperative budget on every poll. After the first
        // poll, read input before polling the call, or a disconnect would never be noticed.
        let mut has_polled_io = started_at.is_some();
        if has_polled_io {
            poll_io(input, output, &options, &mut started_at, &mut interrupted, cx);
        }
        loop {
            if let Poll::Ready(result) = call.as_mut().poll(cx) {
                return Poll::Ready(result);
            }
            // After an interrupt, the call is polled once more: it may be able to end now, and the interrupt
            // does not necessarily wake it.
            if has_polled_io || !poll_io(input, output, &options, &mut started_at, &mut interrupted, cx) {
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
    started_at: &mut Option<Instant>,
    interrupted: &mut bool,
    cx: &mut Context<'_>,
) -> bool
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    input.fill_now(cx);
    let lost = poll_ticker(input, output, options, started_at, cx);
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
    started_at: &mut Option<Instant>,
    cx: &mut Context<'_>,
) -> bool
where
    W: AsyncWrite + Unpin,
{
    let ticker = input.ticker.get_or_insert_with(|| Box::pin(sleep_until(Instant::now() + FLUSH_DELAY)));
    let started_at = *started_at.get_or_insert_with(|| {
        let now = Instant::now();
        if ticker.is_elapsed() || ticker.deadline() > now + FLUSH_DELAY {
            ticker.as_mut().reset(now + FLUSH_DELAY);
        }
        now
    });
    let mut lost = false;
    while Future::poll(ticker.as_mut(), cx).is_ready() {
        Sleep::reset(ticker.as_mut(), Instant::now() + TICK);
        let mut output = output.lock();
        if output.stalled_since().is_some_and(|since| since.elapsed() >= options.write_stall_timeout) {
            output.fail();
            lost = true;
        }
        if options.noops_after.is_some_and(|delay| started_at.elapsed() >= delay) && output.is_empty() {
            output.push(&mut vec![0, 0]);
        }
        // The error is reported by the next flush, which fails too.
        if !output.is_empty() && matches!(output.poll_flush(cx), Poll::Ready(Err(_))) {
            lost = true;
        }
    }
    lost
}
