//! Wraps every task in a [`Polled`], which counts polls, detects livelock, catches panics and stops the task
//! when its node crashes.

use super::Shared;
use super::machine::SimMachine;
use super::panics::caught;
use crate::ledger::actor::{Actor, Task};
use crate::outcome::{Cut, LastPoll};
use crate::units::{Life, NodeId};
use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

/// The maximum number of polls at one instant. It is far more than the largest plan needs, and takes about a
/// second of real time.
pub const POLLS_AT_ONE_INSTANT: u64 = 4_000_000;

/// Counts the runnable tasks of all nodes, wakes the driver when there are none, and enforces the poll
/// limits.
#[derive(Debug, Default)]
pub struct ReadyTasks {
    ready: AtomicU64,
    polls: AtomicU64,
    /// The poll count at which to stop: the run's budget or this instant's limit, whichever is lower.
    limit: AtomicU64,
    poll_budget: u64,
    /// The task that exceeded the limit. Once this is set, no task runs again.
    exhausted_by: OnceLock<LastPoll>,
    idle: AtomicWaker,
    /// Whether the world must track which task is running.
    pub(super) tracks_task: bool,
}

impl ReadyTasks {
    /// Allows `poll_budget` polls in total. With `tracks_task`, each poll sets the world's current task.
    pub fn new(poll_budget: u64, tracks_task: bool) -> Arc<Self> {
        Arc::new(Self { poll_budget, tracks_task, ..Self::default() })
    }

    /// Resets the limit per instant. Call this when simulated time advances.
    pub fn time_moved(&self) {
        let at_this_instant = self.polls.load(Ordering::Relaxed).saturating_add(POLLS_AT_ONE_INSTANT);
        self.limit.store(at_this_instant.min(self.poll_budget), Ordering::Relaxed);
    }

    /// Completes once no task is ready.
    pub async fn idle(&self) {
        std::future::poll_fn(|context| {
            if !self.any() {
                return Poll::Ready(());
            }
            self.idle.register(context.waker());
            Poll::Pending
        })
        .await;
    }

    /// Whether any task is ready.
    pub fn any(&self) -> bool {
        self.ready.load(Ordering::Relaxed) != 0
    }

    /// The reason to end the run, if a poll limit was exceeded.
    pub fn cut(&self) -> Option<Cut> {
        let last = Some(self.exhausted_by.get()?.clone());
        Some(if self.polls.load(Ordering::Relaxed) > self.poll_budget {
            Cut::Polls { limit: self.poll_budget, last }
        } else {
            Cut::Livelock { limit: POLLS_AT_ONE_INSTANT, last }
        })
    }

    /// Counts one poll, and returns whether it is within the limits.
    fn take_poll(&self, by: impl FnOnce() -> LastPoll) -> bool {
        if self.exhausted_by.get().is_some() {
            return false;
        }
        if self.polls.fetch_add(1, Ordering::Relaxed) < self.limit.load(Ordering::Relaxed) {
            return true;
        }
        self.exhausted_by.get_or_init(by);
        false
    }

    fn enter(&self) {
        self.ready.fetch_add(1, Ordering::Relaxed);
    }

    fn leave(&self) {
        let before = self.ready.fetch_sub(1, Ordering::Relaxed);
        assert!(before > 0, "a task left the ready set that had not entered it");
    }

    fn wake_driver_if_idle(&self) {
        if !self.any() {
            self.idle.wake();
        }
    }
}

/// The state that an incarnation's tasks share with the world.
#[derive(Debug, Default)]
pub struct IncarnationState {
    dead: AtomicBool,
    polls: AtomicU64,
    strike_at_poll: AtomicU64,
    engine_tasks: AtomicU64,
}

impl IncarnationState {
    /// `strike_at_poll` is the first poll that triggers a fault, or `u64::MAX` for none.
    pub fn new(strike_at_poll: u64) -> Arc<Self> {
        Arc::new(Self { strike_at_poll: strike_at_poll.into(), ..Self::default() })
    }

    /// Whether the incarnation has ended.
    pub fn is_dead(&self) -> bool {
        self.dead.load(Ordering::Relaxed)
    }

    /// Marks the incarnation as ended.
    pub fn end(&self) {
        self.dead.store(true, Ordering::Relaxed);
    }

    /// The number of the next poll.
    pub fn polls(&self) -> u64 {
        self.polls.load(Ordering::Relaxed)
    }

    /// The number of tasks that the engine has spawned and that have not finished.
    pub(super) fn engine_tasks(&self) -> u64 {
        self.engine_tasks.load(Ordering::Relaxed)
    }

    /// Sets the next poll that triggers a fault, or `u64::MAX` for none.
    pub fn strike_at(&self, poll: u64) {
        self.strike_at_poll.store(poll, Ordering::Relaxed);
    }
}

#[derive(Debug)]
struct TaskWake {
    queued: AtomicBool,
    ready: Arc<ReadyTasks>,
    executor: AtomicWaker,
}

impl Wake for TaskWake {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.queued.swap(true, Ordering::Relaxed) {
            return;
        }
        self.ready.enter();
        self.executor.wake();
    }
}

/// One task of an incarnation.
pub struct Polled {
    inner: Option<BoxFuture<'static, ()>>,
    shared: Shared,
    node: NodeId,
    life: Life,
    task: Task,
    state: Arc<IncarnationState>,
    wake: Arc<TaskWake>,
    waker: Waker,
}

impl Polled {
    /// Wraps a task. It counts as ready from now on, so the caller must spawn it immediately.
    pub fn new(machine: &SimMachine, task: Task, inner: BoxFuture<'static, ()>) -> Self {
        let (shared, state) = (machine.shared.clone(), Arc::clone(&machine.state));
        let ready = Arc::clone(&machine.ready);
        ready.enter();
        if let Task::Engine(_) = task {
            state.engine_tasks.fetch_add(1, Ordering::Relaxed);
        }
        let wake = Arc::new(TaskWake { queued: AtomicBool::new(true), ready, executor: AtomicWaker::new() });
        let waker = Waker::from(Arc::clone(&wake));
        Self { inner: Some(inner), shared, node: machine.node, life: machine.life, task, state, wake, waker }
    }

    fn panicked(&self) {
        let panic = caught();
        if self.shared.is_broken() {
            // The simulator itself panicked while the task ran, so abort the run.
            self.shared.with(|world| world.abort(panic.to_string()));
        } else {
            self.shared.with(|world| world.panicked(self.node, self.life, self.task, &panic));
        }
    }

    fn run(&mut self) -> Poll<()> {
        let Self { node, life, task, .. } = *self;
        let this_poll = || LastPoll { node, life, task: task.to_string() };
        if !self.wake.ready.take_poll(this_poll) || self.state.is_dead() {
            return Poll::Pending;
        }
        let poll = self.state.polls.fetch_add(1, Ordering::Relaxed);
        if poll == self.state.strike_at_poll.load(Ordering::Relaxed) {
            self.shared.with(|world| world.struck_at_poll(node, life, poll));
            if self.state.is_dead() {
                return Poll::Pending;
            }
        }
        let Some(inner) = self.inner.as_mut() else { return Poll::Ready(()) };
        let mut context = Context::from_waker(&self.waker);
        match std::panic::catch_unwind(AssertUnwindSafe(|| inner.as_mut().poll(&mut context))) {
            Ok(poll) => poll,
            Err(_) => {
                self.panicked();
                Poll::Ready(())
            }
        }
    }
}

impl Future for Polled {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.wake.executor.register(context.waker());
        if self.wake.queued.swap(false, Ordering::Relaxed) {
            self.wake.ready.leave();
        }
        let tracks_task = self.wake.ready.tracks_task;
        let previous_actor = tracks_task.then(|| {
            let actor = Actor::Task { node: self.node, life: self.life, task: self.task };
            self.shared.with(|world| std::mem::replace(&mut world.actor, actor))
        });
        let poll = self.run();
        if poll.is_ready() {
            self.inner = None;
            if let Task::Engine(_) = self.task {
                self.state.engine_tasks.fetch_sub(1, Ordering::Relaxed);
            }
        }
        if let Some(previous_actor) = previous_actor {
            self.shared.with(|world| world.actor = previous_actor);
        }
        self.wake.ready.wake_driver_if_idle();
        poll
    }
}

impl Drop for Polled {
    fn drop(&mut self) {
        // Dropping the future can run engine code. Catch its panics, so that they do not take down the run.
        let inner = self.inner.take();
        if std::panic::catch_unwind(AssertUnwindSafe(move || drop(inner))).is_err() {
            self.panicked();
        }
        if self.wake.queued.swap(true, Ordering::Relaxed) {
            self.wake.ready.leave();
            self.wake.ready.wake_driver_if_idle();
        }
    }
}
