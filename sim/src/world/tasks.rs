//! Wraps every task in a [`Polled`], which counts polls, detects livelock, catches panics and stops the task
//! when its node crashes.

use super::Shared;
use super::machine::SimMachine;
use super::panics::caught;
use crate::ledger::actor::{Doer, Task};
use crate::outcome::{Cut, LastPoll};
use crate::units::{Life, NodeId};
use futures_util::future::BoxFuture;
use futures_util::task::AtomicWaker;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};

/// Polls that tasks may use at one instant: far beyond what the largest plan needs, and about a second of real time.
pub const POLLS_AT_ONE_INSTANT: u64 = 4_000_000;

/// How many tasks are ready over all nodes, and who waits for there to be none.
#[derive(Debug, Default)]
pub struct ReadyTasks {
    ready: AtomicU64,
    polls: AtomicU64,
    /// The poll at which it is enough: of the whole run, or of this instant if that comes first.
    limit: AtomicU64,
    poll_budget: u64,
    /// Who used up the last poll that there was. No task runs any more code from then on.
    exhausted_by: OnceLock<LastPoll>,
    idle: AtomicWaker,
    /// Whether somebody looks on who asks which task is at work.
    pub(super) asks_who: bool,
}

impl ReadyTasks {
    /// No task yet; at most `poll_budget` polls in all. With `asks_who` the world is told which task is at work.
    pub fn new(poll_budget: u64, asks_who: bool) -> Arc<Self> {
        Arc::new(Self { poll_budget, asks_who, ..Self::default() })
    }

    /// Simulated time has moved: tasks may use polls anew.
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

    /// Why the run has to end, once polls are used up.
    pub fn cut(&self) -> Option<Cut> {
        let last = Some(self.exhausted_by.get()?.clone());
        Some(if self.polls.load(Ordering::Relaxed) > self.poll_budget {
            Cut::Polls { limit: self.poll_budget, last }
        } else {
            Cut::Livelock { limit: POLLS_AT_ONE_INSTANT, last }
        })
    }

    /// Takes one poll; whether there was one left.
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

    fn tell_if_idle(&self) {
        if !self.any() {
            self.idle.wake();
        }
    }
}

/// What the tasks of one life share with the world.
#[derive(Debug, Default)]
pub struct LifeState {
    dead: AtomicBool,
    polls: AtomicU64,
    strike_at_poll: AtomicU64,
    engine_tasks: AtomicU64,
}

impl LifeState {
    /// A life that is first struck at this poll; `u64::MAX` for none.
    pub fn new(strike_at_poll: u64) -> Arc<Self> {
        Arc::new(Self { strike_at_poll: strike_at_poll.into(), ..Self::default() })
    }

    /// Whether the life is over.
    pub fn is_dead(&self) -> bool {
        self.dead.load(Ordering::Relaxed)
    }

    /// The life is over.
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

    /// The next strike falls at this poll; `u64::MAX` for none.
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

/// One task of one life.
pub struct Polled {
    inner: Option<BoxFuture<'static, ()>>,
    shared: Shared,
    node: NodeId,
    life: Life,
    task: Task,
    state: Arc<LifeState>,
    wake: Arc<TaskWake>,
    waker: Waker,
}

impl Polled {
    /// A task, ready to be handed to the executor at once: it counts as ready from now on.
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
            // The simulator itself panicked while the task ran: the run ends, and says so.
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
        let asks_who = self.wake.ready.asks_who;
        let due = asks_who.then(|| {
            let doer = Doer::Task { node: self.node, life: self.life, task: self.task };
            self.shared.with(|world| std::mem::replace(&mut world.doer, doer))
        });
        let poll = self.run();
        if poll.is_ready() {
            self.inner = None;
            if let Task::Engine(_) = self.task {
                self.state.engine_tasks.fetch_sub(1, Ordering::Relaxed);
            }
        }
        if let Some(due) = due {
            self.shared.with(|world| world.doer = due);
        }
        self.wake.ready.tell_if_idle();
        poll
    }
}

impl Drop for Polled {
    fn drop(&mut self) {
        // A destructor of a dead life may run code of the engine; its panic is not worth a run.
        let inner = self.inner.take();
        if std::panic::catch_unwind(AssertUnwindSafe(move || drop(inner))).is_err() {
            self.panicked();
        }
        if self.wake.queued.swap(true, Ordering::Relaxed) {
            self.wake.ready.leave();
            self.wake.ready.tell_if_idle();
        }
    }
}
