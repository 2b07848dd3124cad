//! Rate-limits a user's CPU time while other users are active.
//!
//! Each user has a virtual clock (the generic cell rate algorithm). CPU usage advances it, and the user's
//! statements pause while it is ahead of the real one: long ones at their checkpoints, and short ones before
//! they start. Nothing is measured while only one user is active.

use std::any::Any;
use std::cell::Cell;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use samyama_exec::Scheduler;

use super::Shares;
use super::tenant::Tenant;

/// A user is active for this long after running something.
const ACTIVE_MS: u64 = 100;
/// How often a user's activity is published to shared state.
const ACTIVITY_INTERVAL_MS: u64 = 20;
/// A long statement is charged at this interval.
const TIME_SLICE: Duration = Duration::from_millis(1);
/// A new statement starts immediately unless the clock is further ahead, so that short ones do not wait for
/// the user's long ones.
const BURST: Duration = Duration::from_millis(50);
/// The maximum delay that past usage can cause.
const DEBT_MAX: Duration = Duration::from_secs(2);

thread_local! {
    /// When this thread was last charged, and its CPU time at that point. None while metering is off.
    static CHARGED: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) };
}

/// CPU throttling state for a node's users.
pub(super) struct CpuThrottle {
    cores: u32,
    /// The origin of all times in milliseconds.
    started: Instant,
    users: Mutex<HashMap<Arc<str>, Weak<UserClock>>>,
    /// The user who was active last.
    latest: Mutex<Option<Arc<UserClock>>>,
    /// Until when more than one user is active.
    contended_until_ms: AtomicU64,
}

struct UserClock {
    active_at_ms: AtomicU64,
    times: Mutex<ClockTimes>,
}

struct ClockTimes {
    /// The time by which the user's share covers all time used so far.
    virtual_time: Instant,
    /// The earliest start of the next statement that has to wait.
    next_start: Instant,
    /// The moving average of what a run of a statement adds to `virtual_time`.
    mean_cost: Duration,
}

impl Default for CpuThrottle {
    fn default() -> Self {
        Self {
            cores: std::thread::available_parallelism().map_or(1, |cores| cores.get() as u32),
            started: Instant::now(),
            users: Mutex::default(),
            latest: Mutex::default(),
            contended_until_ms: AtomicU64::new(0),
        }
    }
}

impl CpuThrottle {
    fn user_clock(&self, user: &Arc<str>) -> Arc<UserClock> {
        let mut users = self.users.lock();
        users.get(user).and_then(Weak::upgrade).unwrap_or_else(|| {
            let times = ClockTimes {
                virtual_time: self.started,
                next_start: self.started,
                mean_cost: Duration::ZERO,
            };
            let clock = Arc::new(UserClock { active_at_ms: AtomicU64::new(0), times: Mutex::new(times) });
            users.retain(|_, clock| clock.strong_count() > 0);
            users.insert(Arc::clone(user), Arc::downgrade(&clock));
            clock
        })
    }

    /// Records a user's activity. Returns whether another user is also active.
    fn record_activity(&self, clock: &Arc<UserClock>, now: Instant) -> bool {
        let now_ms = now.duration_since(self.started).as_millis() as u64;
        if now_ms >= clock.active_at_ms.load(Ordering::Relaxed) + ACTIVITY_INTERVAL_MS {
            clock.active_at_ms.store(now_ms, Ordering::Relaxed);
            if let Some(other) =
                self.latest.lock().replace(Arc::clone(clock)).filter(|other| !Arc::ptr_eq(other, clock))
            {
                self.contended_until_ms
                    .fetch_max(other.active_at_ms.load(Ordering::Relaxed) + ACTIVE_MS, Ordering::Relaxed);
            }
        }
        now_ms < self.contended_until_ms.load(Ordering::Relaxed)
    }
}

pub struct TenantScheduler {
    shares: Arc<Shares>,
    tenant: Arc<Tenant>,
    /// None if authentication is disabled.
    clock: Option<Arc<UserClock>>,
    /// 100 means no limit.
    percent: u32,
}

impl TenantScheduler {
    pub fn new(shares: &Arc<Shares>, tenant: &Arc<Tenant>) -> Arc<Self> {
        let (user, settings) = (tenant.user.as_ref().map(|user| &user.name), &shares.settings);
        let percent =
            user.and_then(|user| settings.percent_by_user.get(&**user)).unwrap_or(&settings.cpu_percent);
        Arc::new(Self {
            shares: Arc::clone(shares),
            tenant: Arc::clone(tenant),
            clock: user.map(|user| shares.cpu.user_clock(user)),
            percent: if tenant.is_administrator { 100 } else { *percent as u32 },
        })
    }

    /// Returns when a new statement may start, or None if it need not wait. Waiting statements are staggered,
    /// because the clock only moves after they have run.
    pub fn start_time(&self) -> Option<Instant> {
        let clock = self.clock.as_ref().filter(|_| self.percent < 100)?;
        let now = Instant::now();
        let mut times = clock.times.lock();
        let start = times.virtual_time.checked_sub(BURST)?.max(times.next_start);
        (start > now).then(|| {
            times.next_start = (start + times.mean_cost).min(now + DEBT_MAX);
            start
        })
    }

    /// Records activity. Returns the current time if the user is being throttled.
    fn throttled_at(&self) -> Option<Instant> {
        let (clock, now) = (self.clock.as_ref()?, Instant::now());
        (self.shares.cpu.record_activity(clock, now) && self.percent < 100).then_some(now)
    }

    /// Charges the time of this thread since `CHARGED`. Returns how far the user's clock is ahead.
    fn charge(&self, now: Instant) -> Duration {
        let used = thread_time();
        let (Some(clock), Some((since, before))) = (&self.clock, CHARGED.replace(Some((now, used)))) else {
            return Duration::ZERO;
        };
        let cost = used.saturating_sub(before) * 100 / (self.percent * self.shares.cpu.cores);
        let mut times = clock.times.lock();
        times.virtual_time = (times.virtual_time.max(since) + cost).min(now + DEBT_MAX);
        times.mean_cost = (7 * times.mean_cost + cost) / 8;
        times.virtual_time.saturating_duration_since(now)
    }
}

fn thread_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

impl Scheduler for TenantScheduler {
    fn begin_run(&self) {
        CHARGED.set(self.throttled_at().map(|now| (now, thread_time())));
    }

    fn checkpoint(&self) -> Duration {
        match (self.throttled_at(), CHARGED.get()) {
            (None, _) => CHARGED.set(None),
            // A write passes through several threads, and none of them should wait for the end of this slice.
            (Some(now), Some((since, _))) if now < since + TIME_SLICE => std::thread::yield_now(),
            (Some(now), _) => {
                let pause = self.charge(now);
                // The next slice begins after the pause.
                CHARGED.set(CHARGED.get().map(|(_, used)| (now + pause, used)));
                return pause;
            }
        }
        Duration::ZERO
    }

    fn end_run(&self) {
        if CHARGED.get().is_some() {
            self.charge(Instant::now());
            CHARGED.set(None);
        }
    }

    fn reserve_call(&self) -> Option<Box<dyn Any + Send + Sync>> {
        Some(Box::new(self.shares.python_calls.try_acquire(&self.tenant, 1)?))
    }
}
