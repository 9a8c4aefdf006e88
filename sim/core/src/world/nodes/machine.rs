//! Implements the engine's [`Machine`] trait (clocks, tasks, disk and processor) on the simulated world.
//!
//! Each incarnation has its own machine. Once the incarnation has crashed, calls to its machine have no
//! effect and their futures never complete.
//!
//! An operation that takes simulated time opens a slot in the world and returns a [`Wait`] future. The world
//! fills the slot with the result when the operation completes, which wakes the task.

use super::processor::cost_ns;
use super::ready_tasks::ReadyTasks;
use super::tasks::{IncarnationState, NodeTask};
use crate::executor;
use crate::ledger::actor::Task;
use crate::ledger::event::Event;
use crate::units::{Life, NodeId};
use crate::world::completions::SlotKey;
use crate::world::disk::Request;
use crate::world::nodes::recreated_directory::Claim;
use crate::world::nodes::unsimulated_notes::UnsimulatedNotes;
use crate::world::{Shared, World};
use futures_util::future::BoxFuture;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskRequest, FileHandle};
use groundhog_engine::host::observe::Reported;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::{Machine, Unscheduled, Work};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::num::NonZeroUsize;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// The machine of one incarnation.
#[derive(Clone)]
pub struct SimMachine {
    pub(in crate::world) shared: Shared,
    pub(in crate::world) node: NodeId,
    pub(in crate::world) life: Life,
    pub(in crate::world) incarnation: Arc<IncarnationState>,
    pub(in crate::world) ready_tasks: Arc<ReadyTasks>,
    /// The handle through which this incarnation spawns tasks.
    pub(in crate::world) executor: executor::NodeHandle,
}

impl SimMachine {
    /// Spawns `future` on this node. `task` identifies it, and need not be a task of the engine.
    pub fn start(&self, task: Task, future: BoxFuture<'static, ()>) {
        executor::spawn(&self.executor, NodeTask::new(self, task, future));
    }

    /// Calls `operation` with the world, unless this incarnation has ended.
    pub(in crate::world) fn if_alive<T>(&self, operation: impl FnOnce(&mut World) -> T) -> Option<T> {
        let if_running = |world: &mut World| {
            if world.is_alive(self.node, self.life) { Some(operation(world)) } else { None }
        };
        // `try_with` returns `None` if the run is over and the world has been released.
        self.shared.try_with(if_running).flatten()
    }

    /// Returns a future that submits a disk operation when it is first polled, and waits for the result.
    pub(in crate::world) fn submit(
        &self,
        request: Request,
    ) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        let (node, life) = (self.node, self.life);
        // Once submitted, the operation executes even if this future is dropped.
        Box::pin(Wait {
            shared: self.shared.clone(),
            open_slot: Some(move |world: &mut World| world.submit_disk_call(node, life, request)),
            key: None,
            take_value: |world, key, waker| world.storage.take_answer(key, waker),
            abandon: |world, key| world.storage.abandon(key),
        })
    }

    /// The claim that `request` belongs to, if the plan replaces the creation of a store's directory.
    fn replaced_claim(&self, request: &DiskRequest) -> Option<Claim> {
        self.if_alive(|world| {
            let is_built_in = || ["streams", "guard", "calls"].contains(&world.plan.protection.id());
            if !world.plan.crashes.legacy.recreated_directory || !is_built_in() {
                return None;
            }
            Claim::follow(&mut world.node(self.node).claim, request)
        })?
    }

    /// Calls `operation` if the plan keeps the notes of stores off the simulated disk.
    fn with_unsimulated_notes<T>(&self, operation: impl FnOnce(&mut UnsimulatedNotes) -> T) -> Option<T> {
        self.if_alive(|world| {
            let is_simulated =
                !world.plan.crashes.legacy.unsimulated_note || world.plan.protection.is_external();
            (!is_simulated).then(|| operation(&mut world.node(self.node).unsimulated_notes))
        })?
    }
}

// Destructors can read the clocks after the world has been released. They get fixed values.
impl Machine for SimMachine {
    fn wall_now(&self) -> WallMs {
        self.shared.try_with(|world| world.wall_now(self.node)).unwrap_or(WallMs(0))
    }

    fn monotonic_now(&self) -> MonotonicNs {
        self.shared.try_with(|world| world.monotonic_now(self.node)).unwrap_or(MonotonicNs(u64::MAX))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let (node, life) = (self.node, self.life);
        Box::pin(Wait::new(self.shared.clone(), move |world| {
            let state = &world.nodes[node.index()];
            state.is_alive(life).then(|| world.timers.start_sleep(node, state, duration, &mut world.timeline))
        }))
    }

    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>) -> Result<(), Unscheduled> {
        if self.incarnation.has_ended() {
            return Err(Unscheduled);
        }
        self.start(Task::Engine(name), task);
        Ok(())
    }

    fn disk(&self, request: DiskRequest) -> BoxFuture<'static, Result<DiskAnswer, DiskError>> {
        if let (Some(claim), DiskRequest::List { path }) = (self.replaced_claim(&request), &request) {
            let machine = self.clone();
            return Box::pin(
                claim.list(path.clone(), move |request| machine.submit(Request::Basic(request))),
            );
        }
        let Some(answer) = self.with_unsimulated_notes(|notes| notes.perform(&request)) else {
            return self.submit(Request::Basic(request));
        };
        if let Some(answer) = answer {
            return Box::pin(std::future::ready(Ok(answer)));
        }
        let DiskRequest::List { path } = request.clone() else { return self.submit(Request::Basic(request)) };
        let machine = self.clone();
        Box::pin(async move {
            let mut answer = machine.submit(Request::Basic(request)).await?;
            if let DiskAnswer::Entries(entries) = &mut answer {
                machine.with_unsimulated_notes(|notes| notes.add_to_listing(&path, entries));
            }
            Ok(answer)
        })
    }

    fn concurrent_files(&self) -> Option<NonZeroUsize> {
        self.shared.try_with(|world| world.plan.disk_model()?.concurrent_files).flatten()
    }

    fn close(&self, file: FileHandle) {
        if self.with_unsimulated_notes(|notes| notes.has_handle(file)) != Some(true) {
            self.if_alive(|world| world.storage.disk_mut(self.node).close(file));
        }
    }

    // The work occupies a simulated core, and a timer fires when it is done.
    fn charge(&self, work: Work) -> BoxFuture<'static, ()> {
        let (node, life) = (self.node, self.life);
        Box::pin(Wait::new(self.shared.clone(), move |world| {
            world.start_busy(node, life, cost_ns(&work, world.plan.machine(node).costs))
        }))
    }

    fn charge_admission(&self) -> Option<BoxFuture<'static, ()>> {
        let (node, life) = (self.node, self.life);
        let cost_ns =
            self.shared.try_with(|world| world.plan.machine(node).processor_model().admission_ns)?;
        // Even a wait of no time would let other tasks run, and so change the runs of plans without this cost.
        if cost_ns == 0 {
            return None;
        }
        Some(Box::pin(Wait::new(self.shared.clone(), move |world| world.start_busy(node, life, cost_ns))))
    }

    // A digest reads every record. A large store may fail most of its batches, so only a sample of them gets one.
    // A wrong rollback usually lasts until the next sample.
    fn needs_state_digest(&self, failed_batches: u64, records: usize) -> bool {
        const ALWAYS_UP_TO_RECORDS: usize = 256;
        const RECORDS_PER_FAILURE: usize = 4;
        records <= ALWAYS_UP_TO_RECORDS
            || failed_batches.is_power_of_two()
            || failed_batches.is_multiple_of((records / RECORDS_PER_FAILURE) as u64)
    }

    fn observe(&self, event: CommitEvent<'_>) {
        self.if_alive(|world| world.record_commit_event(self.node, self.life, event));
    }

    fn report(&self, event: &dyn Reported) {
        self.if_alive(|world| world.record(&Event::Engine { node: self.node, life: self.life, event }));
    }

    fn report_choice(&self, choice: &dyn std::any::Any) {
        self.if_alive(|world| world.observe(self.node, choice));
    }
}

/// A future that waits for a slot in the world to be filled. It opens the slot when it is first polled.
pub struct Wait<F, T = ()> {
    shared: Shared,
    /// Starts the operation and returns its slot. `None` after the first poll.
    open_slot: Option<F>,
    /// The slot, while it is open.
    key: Option<SlotKey>,
    /// Takes the slot's value, or registers the waker if it has none yet.
    take_value: fn(&mut World, SlotKey, &Waker) -> Option<T>,
    /// Called if the future is dropped while its slot is open.
    abandon: fn(&mut World, SlotKey),
}

impl<F: FnOnce(&mut World) -> Option<SlotKey> + Unpin> Wait<F> {
    /// Waits for the timer that `open_slot` opens. Never completes if `open_slot` returns `None`, which means
    /// that the incarnation has ended.
    pub fn new(shared: Shared, open_slot: F) -> Self {
        Self {
            shared,
            open_slot: Some(open_slot),
            key: None,
            take_value: |world, key, waker| world.timers.take_or_wait(key, waker),
            abandon: |world, key| world.timers.cancel(key),
        }
    }
}

impl<F: FnOnce(&mut World) -> Option<SlotKey> + Unpin, T> Future for Wait<F, T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let wait = &mut *self;
        wait.shared.with(|world| {
            if let Some(open_slot) = wait.open_slot.take() {
                wait.key = open_slot(world);
            }
            let Some(key) = wait.key else { return Poll::Pending };
            let Some(value) = (wait.take_value)(world, key, context.waker()) else { return Poll::Pending };
            wait.key = None;
            Poll::Ready(value)
        })
    }
}

impl<F, T> Drop for Wait<F, T> {
    fn drop(&mut self) {
        if let Some(key) = self.key.take() {
            self.shared.try_with(|world| (self.abandon)(world, key));
        }
    }
}
