//! Counts the tasks that can run, and limits how often tasks are polled.
//!
//! Simulated time may advance only when no task can run, and the executor does not report that. Each task
//! therefore has its own waker, which keeps a count of the runnable tasks in [`ReadyTasks`]. The driver waits
//! until that count is zero.
//!
//! Two limits stop a run that would never end: a budget of polls for the whole run, and a limit on the polls
//! at one instant of simulated time, which detects livelock.

use crate::outcome::{Cut, LastPoll};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Poll, Waker};

/// The maximum number of polls at one instant. It is far more than the largest plan needs, and takes about a
/// second of real time.
pub const POLLS_AT_ONE_INSTANT: u64 = 4_000_000;

/// Counts the runnable tasks of all nodes, wakes the driver when there are none, and enforces the poll
/// limits.
#[derive(Debug, Default)]
pub struct ReadyTasks {
    ready_count: AtomicU64,
    polls: AtomicU64,
    /// The poll count at which to stop: the run's budget or this instant's limit, whichever is lower.
    limit: AtomicU64,
    poll_budget: u64,
    /// The task that exceeded the limit. Once this is set, no task runs again.
    exhausted_by: OnceLock<LastPoll>,
    driver_waker: OnceLock<Waker>,
    is_driver_waiting: AtomicBool,
    /// Whether each poll must tell the world which task is running. A timeline needs that to show the task
    /// that caused each event.
    pub(in crate::world) tracks_task: bool,
}

impl ReadyTasks {
    /// Allows `poll_budget` polls in total. With `tracks_task`, each poll sets the world's current task.
    pub fn new(poll_budget: u64, tracks_task: bool) -> Arc<Self> {
        Arc::new(Self { poll_budget, tracks_task, ..Self::default() })
    }

    /// Allows `POLLS_AT_ONE_INSTANT` more polls, within the run's budget. The limit starts at 0, so the
    /// driver calls this before the first poll, and again when simulated time has advanced.
    pub fn reset_limit_per_instant(&self) {
        let at_this_instant = self.polls.load(Ordering::Relaxed).saturating_add(POLLS_AT_ONE_INSTANT);
        self.limit.store(at_this_instant.min(self.poll_budget), Ordering::Relaxed);
    }

    /// Completes once no task is ready.
    pub async fn wait_until_idle(&self) {
        std::future::poll_fn(|context| {
            if !self.any_ready() {
                return Poll::Ready(());
            }
            self.driver_waker.get_or_init(|| context.waker().clone());
            self.is_driver_waiting.store(true, Ordering::Relaxed);
            Poll::Pending
        })
        .await;
    }

    pub(in crate::world) fn polls(&self) -> u64 {
        self.polls.load(Ordering::Relaxed)
    }

    /// Whether any task is ready.
    pub fn any_ready(&self) -> bool {
        self.ready_count.load(Ordering::Relaxed) != 0
    }

    /// The reason to stop the run early (a [`Cut`]), if a poll limit was exceeded.
    pub fn exceeded_limit(&self) -> Option<Cut> {
        let last = Some(self.exhausted_by.get()?.clone());
        Some(if self.polls.load(Ordering::Relaxed) > self.poll_budget {
            Cut::Polls { limit: self.poll_budget, last }
        } else {
            Cut::Livelock { limit: POLLS_AT_ONE_INSTANT, last }
        })
    }

    /// Counts one poll, and returns whether it is within the limits.
    pub(in crate::world) fn count_poll(&self, describe_poll: impl FnOnce() -> LastPoll) -> bool {
        if self.exhausted_by.get().is_some() {
            return false;
        }
        if increment(&self.polls) < self.limit.load(Ordering::Relaxed) {
            return true;
        }
        self.exhausted_by.get_or_init(describe_poll);
        false
    }

    pub(in crate::world) fn add_ready(&self) {
        increment(&self.ready_count);
    }

    pub(in crate::world) fn remove_ready(&self) {
        let before = self.ready_count.load(Ordering::Relaxed);
        assert!(before > 0, "a task left the ready set that had not entered it");
        self.ready_count.store(before - 1, Ordering::Relaxed);
    }

    pub(in crate::world) fn wake_driver_if_idle(&self) {
        if !self.any_ready()
            && replace_flag(&self.is_driver_waiting, false)
            && let Some(waker) = self.driver_waker.get()
        {
            waker.wake_by_ref();
        }
    }
}

/// Adds 1 and returns the previous value. A run has one thread, so it needs none of the slow instructions that
/// `fetch_add` and `swap` use. Its counters are atomic only because futures and wakers must be `Send`.
pub(in crate::world) fn increment(counter: &AtomicU64) -> u64 {
    let previous = counter.load(Ordering::Relaxed);
    counter.store(previous + 1, Ordering::Relaxed);
    previous
}

/// Returns the previous value. Like [`increment`], this is for one thread.
pub(in crate::world) fn replace_flag(flag: &AtomicBool, value: bool) -> bool {
    let previous = flag.load(Ordering::Relaxed);
    flag.store(value, Ordering::Relaxed);
    previous
}
