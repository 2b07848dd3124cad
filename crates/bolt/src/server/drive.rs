//! Waits for calls of the backend, and continues to read from the client.
//!
//! While a call runs, the same task reads. If a RESET arrives or the connection ends, it interrupts the call.
//! If the call takes long, it sends the answers to earlier requests, and also signs of life if the client was
//! promised any.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, Sleep, sleep_until};

use super::input::InputBuffer;
use super::output::Output;

/// Answers that wait to be sent together with others are sent after this time at the latest.
const FLUSH_DELAY: Duration = Duration::from_millis(5);
/// How often the output is checked during a long wait.
const TICK: Duration = Duration::from_millis(500);

/// What to do during a wait.
pub(super) struct Watch<'a> {
    /// Interrupts the running call. None if only the client can end the wait.
    pub interrupter: Option<&'a (dyn Fn() + Send + Sync)>,
    /// Whether to send an empty chunk as a sign of life whenever nothing else is to be sent.
    pub sends_noops: bool,
    pub write_stall_timeout: Duration,
}

/// Runs `call` to its end, and reads from the client meanwhile. The call is pinned where it was created,
/// because moving a call of the backend costs more than most calls do.
pub(super) async fn drive<R, W, T>(
    input: &mut InputBuffer<R>,
    output: &Mutex<Output<W>>,
    watch: Watch<'_>,
    mut call: Pin<&mut impl Future<Output = T>>,
) -> T
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let mut interrupted = false;
    let mut started = false;
    poll_fn(|cx| {
        // The runtime limits how much a task may do in one turn, and a call that writes records can use up
        // this budget in every turn. From the second turn on, the client's input is therefore read before the
        // call is polled. Otherwise the server would never notice that the client has gone.
        let mut has_looked = started;
        if started {
            look(input, output, &watch, &mut started, &mut interrupted, cx);
        }
        loop {
            if let Poll::Ready(result) = call.as_mut().poll(cx) {
                return Poll::Ready(result);
            }
            // After an interrupt, the call is polled once more: it may be able to end now, and the interrupt
            // does not necessarily wake it.
            if has_looked || !look(input, output, &watch, &mut started, &mut interrupted, cx) {
                return Poll::Pending;
            }
            has_looked = true;
        }
    })
    .await
}

/// Reads what has arrived and sends waiting output. Returns true if it has just interrupted the call.
fn look<R, W>(
    input: &mut InputBuffer<R>,
    output: &Mutex<Output<W>>,
    watch: &Watch<'_>,
    started: &mut bool,
    interrupted: &mut bool,
    cx: &mut Context<'_>,
) -> bool
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    input.fill_now(cx);
    let lost = poll_ticker(input, output, watch, started, cx);
    if *interrupted || !(lost || input.has_ended() || input.reset_is_queued()) {
        return false;
    }
    *interrupted = true;
    if let Some(interrupter) = watch.interrupter {
        interrupter();
    }
    true
}

/// Sends waiting output when the wait takes long. Returns true if the connection has failed, or if the client
/// has read nothing for so long that it is given up.
fn poll_ticker<R, W>(
    input: &mut InputBuffer<R>,
    output: &Mutex<Output<W>>,
    watch: &Watch<'_>,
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
        if output.stuck_since().is_some_and(|since| since.elapsed() >= watch.write_stall_timeout) {
            output.fail();
            lost = true;
        }
        if watch.sends_noops && output.is_empty() {
            output.push(&mut vec![0, 0]);
        }
        // The error is reported by the next flush, which fails too.
        if !output.is_empty() && matches!(output.poll_flush(cx), Poll::Ready(Err(_))) {
            lost = true;
        }
    }
    lost
}
