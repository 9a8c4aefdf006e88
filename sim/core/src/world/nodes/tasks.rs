//! Wraps every task in a [`NodeTask`], which counts polls, detects livelock, catches panics and stops the
//! task when its node crashes.

use super::machine::SimMachine;
use super::panics::last_panic;
use super::processor::PlacedWork;
use super::ready_tasks::{ReadyTasks, increment, replace_flag};
use crate::executor;
use crate::ledger::actor::{Actor, Task};
use crate::outcome::LastPoll;
use crate::units::{Life, NodeId, SimTime};
use crate::world::{Shared, World};
use futures_util::future::BoxFuture;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::task::{Context, Poll, Wake, Waker};

/// What the world needs to start tasks and to wait for them.
pub(in crate::world) struct Tasks {
    /// The world's reference to itself, from which it creates [`Shared`] handles.
    pub shared: Weak<Mutex<Option<Box<World>>>>,
    pub ready: Arc<ReadyTasks>,
    pub executor: executor::Handle,
    /// What a timeline names as the cause of an event: the task being polled, or else the latest queue entry.
    /// Tracked only if the ledger lists its events for a timeline.
    pub actor: Actor,
}

/// The state that an incarnation's tasks share with the world.
#[derive(Debug, Default)]
pub struct IncarnationState {
    has_ended: AtomicBool,
    polls: AtomicU64,
    /// The number of the next poll that triggers a fault, or `u64::MAX` for none.
    fault_poll: AtomicU64,
    engine_tasks: AtomicU64,
    /// The fields of [`Self::latest_work`].
    work_core: AtomicUsize,
    work_ends_at: AtomicU64,
}

impl IncarnationState {
    /// `fault_poll` is the first poll that triggers a fault, or `u64::MAX` for none.
    pub fn new(fault_poll: u64) -> Arc<Self> {
        Arc::new(Self { fault_poll: fault_poll.into(), ..Self::default() })
    }

    /// Whether the incarnation has ended.
    pub fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Relaxed)
    }

    /// Marks the incarnation as ended.
    pub fn mark_ended(&self) {
        self.has_ended.store(true, Ordering::Relaxed);
    }

    /// The number of the next poll.
    pub fn next_poll_number(&self) -> u64 {
        self.polls.load(Ordering::Relaxed)
    }

    /// The number of tasks that the engine has spawned and that have not finished.
    pub(in crate::world) fn engine_tasks(&self) -> u64 {
        self.engine_tasks.load(Ordering::Relaxed)
    }

    /// The latest processor work of the task that is being polled.
    pub(in crate::world) fn latest_work(&self) -> PlacedWork {
        let core = self.work_core.load(Ordering::Relaxed);
        PlacedWork { core, ends_at: SimTime(self.work_ends_at.load(Ordering::Relaxed)) }
    }

    pub(in crate::world) fn set_latest_work(&self, work: PlacedWork) {
        self.work_core.store(work.core, Ordering::Relaxed);
        self.work_ends_at.store(work.ends_at.0, Ordering::Relaxed);
    }

    /// Sets the next poll that triggers a fault, or `u64::MAX` for none.
    pub fn set_fault_poll(&self, poll: u64) {
        self.fault_poll.store(poll, Ordering::Relaxed);
    }
}

/// Counts a task as ready when it is woken, then passes the wake-up to the executor.
#[derive(Debug)]
struct TaskWaker {
    is_counted_as_ready: AtomicBool,
    ready_tasks: Arc<ReadyTasks>,
    /// The executor passes the same waker to every poll of a task.
    executor_waker: OnceLock<Waker>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if replace_flag(&self.is_counted_as_ready, true) {
            return;
        }
        self.ready_tasks.add_ready();
        if let Some(waker) = self.executor_waker.get() {
            waker.wake_by_ref();
        }
    }
}

/// One task of an incarnation.
pub struct NodeTask {
    /// `None` once it has finished.
    future: Option<BoxFuture<'static, ()>>,
    /// The handle through which it locks the world.
    shared: Shared,
    node: NodeId,
    life: Life,
    /// Identifies the task in events and reports.
    task: Task,
    incarnation: Arc<IncarnationState>,
    task_waker: Arc<TaskWaker>,
    /// `task_waker` as a [`Waker`], built once instead of for each poll.
    waker: Waker,
    latest_work: PlacedWork,
}

impl NodeTask {
    /// Wraps a task. It counts as ready from now on, so the caller must spawn it immediately.
    pub fn new(machine: &SimMachine, task: Task, future: BoxFuture<'static, ()>) -> Self {
        let shared = machine.shared.clone();
        let incarnation = Arc::clone(&machine.incarnation);
        let ready_tasks = Arc::clone(&machine.ready_tasks);
        ready_tasks.add_ready();
        if let Task::Engine(_) = task {
            incarnation.engine_tasks.fetch_add(1, Ordering::Relaxed);
        }
        let task_waker = Arc::new(TaskWaker {
            is_counted_as_ready: AtomicBool::new(true),
            ready_tasks,
            executor_waker: OnceLock::new(),
        });
        let waker = Waker::from(Arc::clone(&task_waker));
        Self {
            future: Some(future),
            shared,
            node: machine.node,
            life: machine.life,
            task,
            incarnation,
            task_waker,
            waker,
            latest_work: PlacedWork::default(),
        }
    }

    fn report_panic(&self) {
        let panic = last_panic();
        if self.shared.is_broken() {
            // The world's lock is poisoned: the simulator itself panicked while the task ran. Abort the run.
            self.shared.with(|world| world.abort(panic.to_string()));
        } else {
            self.shared.with(|world| world.handle_task_panic(self.node, self.life, self.task, &panic));
        }
    }

    /// Polls the task's future, unless a poll limit is exceeded or the node has crashed. A fault that waits
    /// for this poll begins first.
    fn poll_future(&mut self) -> Poll<()> {
        let Self { node, life, task, .. } = *self;
        let describe_poll = || LastPoll { node, life, task: task.to_string() };
        if !self.task_waker.ready_tasks.count_poll(describe_poll) || self.incarnation.has_ended() {
            return Poll::Pending;
        }
        let poll_number = increment(&self.incarnation.polls);
        if poll_number == self.incarnation.fault_poll.load(Ordering::Relaxed) {
            self.shared.with(|world| world.begin_faults_at_poll(node, life, poll_number));
            if self.incarnation.has_ended() {
                return Poll::Pending;
            }
        }
        let Some(future) = self.future.as_mut() else { return Poll::Ready(()) };
        let mut context = Context::from_waker(&self.waker);
        match std::panic::catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(&mut context))) {
            Ok(poll) => poll,
            Err(_) => {
                self.report_panic();
                Poll::Ready(())
            }
        }
    }
}

impl Future for NodeTask {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        self.task_waker.executor_waker.get_or_init(|| context.waker().clone());
        if replace_flag(&self.task_waker.is_counted_as_ready, false) {
            self.task_waker.ready_tasks.remove_ready();
        }
        let tracks_task = self.task_waker.ready_tasks.tracks_task;
        // If the timeline needs the task that caused each event, make this task the world's actor for the
        // duration of the poll.
        let previous_actor = tracks_task.then(|| {
            let actor = Actor::Task { node: self.node, life: self.life, task: self.task };
            self.shared.with(|world| std::mem::replace(&mut world.tasks.actor, actor))
        });
        self.incarnation.set_latest_work(self.latest_work);
        let poll = self.poll_future();
        self.latest_work = self.incarnation.latest_work();
        if poll.is_ready() {
            self.future = None;
            if let Task::Engine(_) = self.task {
                self.incarnation.engine_tasks.fetch_sub(1, Ordering::Relaxed);
            }
        }
        if let Some(previous_actor) = previous_actor {
            self.shared.with(|world| world.tasks.actor = previous_actor);
        }
        self.task_waker.ready_tasks.wake_driver_if_idle();
        poll
    }
}

impl Drop for NodeTask {
    fn drop(&mut self) {
        // Dropping the future can run engine code. Catch its panics, so that they do not take down the run.
        let future = self.future.take();
        if std::panic::catch_unwind(AssertUnwindSafe(move || drop(future))).is_err() {
            self.report_panic();
        }
        // Leave the flag set, so that a waker that outlives the task cannot count it as ready again.
        if replace_flag(&self.task_waker.is_counted_as_ready, true) {
            self.task_waker.ready_tasks.remove_ready();
            self.task_waker.ready_tasks.wake_driver_if_idle();
        }
    }
}
