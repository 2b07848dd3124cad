//! Lets a Tokio thread busy-poll briefly before it sleeps.
//!
//! Waking a sleeping thread takes up to 50 µs on a virtual machine, and a write passes between threads
//! several times. That is more than the work itself. A thread polls only while its recent waits were short
//! and its core is uncontended, so an idle node and a busy machine do not pay for it
//! (`docs/architecture/replication.md`).

use std::cell::RefCell;
use std::io;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle};

use self::sockets::Sockets;

/// A thread polls if at least this many of its last eight waits were short.
const SHORT_WAITS_MIN: u32 = 6;
/// If one poll takes this long, other threads have run in between, and the core is not free.
const INTERRUPTION_MIN: Duration = Duration::from_micros(150);
/// After being preempted, a thread stops polling for this multiple of the time lost.
const PAUSE_FACTOR: u32 = 20;
/// A process that was stopped for a long time must not pause forever.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The polling state of one runtime. Cheap to clone.
#[derive(Clone)]
pub struct Poller(Option<Arc<PollerState>>);

struct PollerState {
    /// How long a thread polls at most. A wait that ends within this time is short.
    time_max: Duration,
    sockets: Sockets,
    /// Held by the one thread that polls.
    poll_lock: Mutex<()>,
}

thread_local! {
    /// The poller of this thread's runtime, and the thread's own waits.
    static THREAD: RefCell<Option<(Arc<PollerState>, Waits)>> = const { RefCell::new(None) };
}

impl Poller {
    /// Makes the runtime poll for up to `time_max` before a thread sleeps. Each of its threads has to call
    /// [`Poller::enter`]. Nothing polls if the time is zero, if there is only one core, or on systems other
    /// than Linux.
    ///
    /// # Errors
    /// Out of file descriptors.
    pub fn for_runtime(builder: &mut Builder, time_max: Duration) -> io::Result<Self> {
        let has_cores = std::thread::available_parallelism().is_ok_and(|cores| cores.get() > 1);
        if time_max.is_zero() || !has_cores || !cfg!(target_os = "linux") {
            return Ok(Poller(None));
        }
        builder.on_thread_park(|| with_thread(PollerState::before_sleep));
        builder.on_thread_unpark(|| with_thread(|shared, waits| waits.end(Instant::now(), shared.time_max)));
        Ok(Poller(Some(Arc::new(PollerState {
            time_max,
            sockets: Sockets::new()?,
            poll_lock: Mutex::new(()),
        }))))
    }

    /// Declares that the calling thread belongs to the runtime.
    pub fn enter(&self) {
        THREAD.set(self.0.clone().map(|shared| (shared, Waits::default())));
    }
}

/// Lets data on this socket end the polling of the caller's runtime, until the socket is closed. Timers and
/// other sockets are only checked when the polling has ended.
pub fn watch(socket: impl AsFd) {
    with_thread(|shared, _| shared.sockets.add(socket));
}

fn with_thread(work: impl FnOnce(&PollerState, &mut Waits)) {
    THREAD.with_borrow_mut(|thread| {
        if let Some((shared, waits)) = thread {
            work(shared, waits);
        }
    });
}

impl PollerState {
    fn before_sleep(&self, waits: &mut Waits) {
        let started = Instant::now();
        if !waits.begin(started) {
            return;
        }
        let Some(_guard) = self.poll_lock.try_lock() else { return };
        // A task that another thread wakes goes into the runtime's global queue.
        let (runtime, mut now) = (Handle::current().metrics(), started);
        while runtime.global_queue_depth() == 0 && !self.sockets.has_data() && now - started < self.time_max {
            std::thread::yield_now();
            let before = std::mem::replace(&mut now, Instant::now());
            if now - before >= INTERRUPTION_MIN {
                return waits.pause(now, now - before);
            }
        }
    }
}

/// A thread's recent waits, used to decide whether polling is worthwhile.
#[derive(Default)]
struct Waits {
    started: Option<Instant>,
    /// One bit for each of the last eight waits, which is set if the wait was short.
    short: u8,
    paused_until: Option<Instant>,
}

impl Waits {
    /// Records that a wait begins. Returns true if the thread should poll.
    fn begin(&mut self, now: Instant) -> bool {
        self.started = Some(now);
        self.short.count_ones() >= SHORT_WAITS_MIN && self.paused_until.is_none_or(|until| now >= until)
    }

    fn end(&mut self, now: Instant, time_max: Duration) {
        let is_short = self.started.take().is_some_and(|started| now - started < time_max);
        self.short = self.short << 1 | u8::from(is_short);
    }

    fn pause(&mut self, now: Instant, interruption: Duration) {
        self.paused_until = Some(now + (interruption * PAUSE_FACTOR).min(PAUSE_MAX));
    }
}

#[cfg(target_os = "linux")]
mod sockets {
    use std::io;
    use std::mem::MaybeUninit;
    use std::os::fd::{AsFd, OwnedFd};

    use rustix::event::{Timespec, epoll};

    /// A second epoll instance, because Tokio does not expose its own.
    pub(super) struct Sockets(OwnedFd);

    impl Sockets {
        pub(super) fn new() -> io::Result<Self> {
            Ok(Sockets(epoll::create(epoll::CreateFlags::CLOEXEC)?))
        }

        pub(super) fn add(&self, socket: impl AsFd) {
            // If this fails, the data of the socket is only noticed a little later.
            let _ = epoll::add(&self.0, socket, epoll::EventData::new_u64(0), epoll::EventFlags::IN);
        }

        pub(super) fn has_data(&self) -> bool {
            let mut events = [MaybeUninit::uninit()];
            let ready = epoll::wait(&self.0, &mut events, Some(&Timespec::default()));
            !ready.is_ok_and(|(ready, _)| ready.is_empty())
        }
    }
}

#[cfg(not(target_os = "linux"))]
mod sockets {
    pub(super) struct Sockets;

    impl Sockets {
        pub(super) fn new() -> std::io::Result<Self> {
            Err(std::io::ErrorKind::Unsupported.into())
        }

        pub(super) fn add(&self, _: impl std::os::fd::AsFd) {}

        pub(super) fn has_data(&self) -> bool {
            true
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME_MAX: Duration = Duration::from_micros(500);

    /// Simulates consecutive waits of these lengths. Returns a `p` for each one that polled.
    fn simulate(waits: &mut Waits, now: &mut Instant, lengths_us: &[u64]) -> String {
        let wait = |length_us: &u64| {
            let polls = waits.begin(*now);
            *now += Duration::from_micros(*length_us);
            waits.end(*now, TIME_MAX);
            if polls { 'p' } else { '-' }
        };
        lengths_us.iter().map(wait).collect()
    }

    #[test]
    fn a_thread_polls_only_while_most_waits_are_short_and_its_core_is_free() {
        let (waits, now) = (&mut Waits::default(), &mut Instant::now());
        assert_eq!(simulate(waits, now, &[100, 2_000].repeat(5)), "----------", "a slow disk");
        assert_eq!(simulate(waits, now, &[100; 8]), "----pppp");
        assert_eq!(simulate(waits, now, &[50_000; 5]), "ppp--", "the clients disconnected");
        assert_eq!(simulate(waits, now, &[100; 8]), "------pp");
        waits.pause(*now, INTERRUPTION_MIN);
        assert_eq!(simulate(waits, now, &[400; 10]), "--------pp", "the core is contended");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_socket_is_readable_until_drained_or_closed() {
        use std::io::{Read, Write};
        let (sockets, (mut socket, mut other)) =
            (Sockets::new().unwrap(), std::os::unix::net::UnixStream::pair().unwrap());
        sockets.add(&socket);
        assert!(!sockets.has_data());
        other.write_all(b"ab").unwrap();
        for _ in 0..2 {
            assert!(sockets.has_data());
            socket.read_exact(&mut [0]).unwrap();
        }
        assert!(!sockets.has_data());
        other.write_all(b"c").unwrap();
        drop(socket);
        assert!(!sockets.has_data());
    }
}
