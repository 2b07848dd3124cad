//! Instants, sleeps and timeouts in virtual time.

use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::pin::Pin;
use std::sync::LazyLock;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use crate::executor::{self, TimerKey};

/// The `Instant` at which virtual time begins. Only differences between instants are used, so the value is
/// arbitrary.
static BASE: LazyLock<Instant> = LazyLock::new(Instant::now);

pub fn now() -> Instant {
    *BASE + executor::elapsed()
}

pub fn sleep(duration: Duration) -> Sleep {
    Sleep((executor::elapsed().saturating_add(duration), executor::next_id()))
}

pub fn sleep_until(at: Instant) -> Sleep {
    sleep(at.saturating_duration_since(now()))
}

/// A future that is ready at its deadline succeeds.
pub fn timeout<F: Future>(duration: Duration, future: F) -> Timeout<F> {
    Timeout { future: Box::pin(future), sleep: sleep(duration) }
}

pub struct Sleep(TimerKey);

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if executor::elapsed() >= self.0.0 {
            return Poll::Ready(());
        }
        executor::set_timer(self.0, context.waker());
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        executor::cancel_timer(self.0);
    }
}

#[derive(Debug, thiserror::Error)]
#[error("timed out")]
pub struct Elapsed;

pub struct Timeout<F> {
    future: Pin<Box<F>>,
    sleep: Sleep,
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => Pin::new(&mut self.sleep).poll(context).map(|()| Err(Elapsed)),
        }
    }
}

/// An instant whose `now`, as openraft calls it, reads the virtual clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VirtualInstant(pub(super) Instant);

impl openraft_rt::Instant for VirtualInstant {
    fn now() -> Self {
        Self(now())
    }

    fn checked_add(&self, duration: Duration) -> Option<Self> {
        self.0.checked_add(duration).map(Self)
    }

    fn checked_sub(&self, duration: Duration) -> Option<Self> {
        self.0.checked_sub(duration).map(Self)
    }
}

impl Add<Duration> for VirtualInstant {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        Self(self.0 + duration)
    }
}

impl AddAssign<Duration> for VirtualInstant {
    fn add_assign(&mut self, duration: Duration) {
        self.0 += duration;
    }
}

impl Sub<Duration> for VirtualInstant {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        Self(self.0 - duration)
    }
}

impl SubAssign<Duration> for VirtualInstant {
    fn sub_assign(&mut self, duration: Duration) {
        self.0 -= duration;
    }
}

impl Sub for VirtualInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0 - earlier.0
    }
}
