//! The timers that tasks wait for. A *sleep* ends at a time on the node's clock, and a *charge* when a
//! processor has finished some work. A *stall* ends when the protection releases it; streams uses this for
//! the fault that stalls a handler.
//!
//! A timer occupies a slot in [`Timers`], with its [`Timer`] as the slot's metadata. Filling the slot
//! fires the timer and wakes its task. A timer belongs to one incarnation. A sleep follows the node's
//! monotonic clock even if its rate changes.

use super::NodeState;
use super::processor::PlacedWork;
use crate::ledger::causes::Queue;
use crate::sorted::SharedSort;
use crate::units::{Life, NodeId, SimTime};
use crate::world::World;
use crate::world::clock::Clock;
use crate::world::completions::{SlotKey, Slots};
use crate::world::timeline::{QueueEntry, Timeline};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::task::Waker;
use std::time::Duration;

/// A pending sleep, processor charge or stall.
#[derive(Debug)]
pub(in crate::world) struct Timer {
    pub node: NodeId,
    life: Life,
    kind: TimerKind,
}

impl Timer {
    pub const fn is_sleep(&self) -> bool {
        matches!(self.kind, TimerKind::Sleep(_))
    }
}

#[derive(Debug)]
enum TimerKind {
    /// Ends when the node's monotonic clock reaches this.
    Sleep(MonotonicNs),
    /// Ends when the processor has finished the work.
    Charge,
    /// Ends when the protection calls [`World::release`] with this tag.
    Release(u8),
}

#[derive(Default)]
pub(in crate::world) struct Timers {
    slots: Slots<Timer, ()>,
}

impl Timers {
    pub fn iter(&self) -> impl Iterator<Item = &Timer> {
        self.slots.open_slots().map(|(_, timer)| timer)
    }

    /// `None` if the slot has been freed.
    pub fn node_of(&self, key: SlotKey) -> Option<NodeId> {
        self.slots.meta(key).map(|timer| timer.node)
    }

    pub(super) fn take_or_wait(&mut self, key: SlotKey, waker: &Waker) -> Option<()> {
        self.slots.take_or_wait(key, waker)
    }

    pub(super) fn cancel(&mut self, key: SlotKey) {
        self.slots.free(key);
    }

    /// Begins a sleep of the running incarnation, in node-monotonic time.
    pub(super) fn start_sleep(
        &mut self,
        node: NodeId,
        state: &NodeState,
        duration: Duration,
        timeline: &mut Timeline,
    ) -> SlotKey {
        let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        let deadline = MonotonicNs(state.clock.monotonic_now(timeline.now()).0.saturating_add(ns));
        let key = self.slots.open(Timer { node, life: state.life, kind: TimerKind::Sleep(deadline) });
        schedule_sleep(key, deadline, &state.clock, timeline);
        key
    }

    pub fn complete(&mut self, key: SlotKey, nodes: &[NodeState], timeline: &mut Timeline) {
        let Some(timer) = self.slots.meta_if_waiting(key) else { return };
        // A change of the clock schedules a sleep again without cancelling its earlier queue entry, so this
        // entry may be too early.
        if let TimerKind::Sleep(deadline) = timer.kind
            && let clock = &nodes[timer.node.index()].clock
            && clock.monotonic_now(timeline.now()) < deadline
        {
            return schedule_sleep(key, deadline, clock, timeline);
        }
        self.slots.fill(key, ());
    }

    /// Reschedules a node's sleeps after its monotonic clock has changed.
    pub fn reschedule_sleeps(&self, node: NodeId, clock: &Clock, timeline: &mut Timeline) {
        for (key, timer) in self.slots.open_slots().filter(|(_, timer)| timer.node == node) {
            if let TimerKind::Sleep(deadline) = timer.kind {
                schedule_sleep(key, deadline, clock, timeline);
            }
        }
    }

    /// Schedules charges again, because their work now finishes sooner.
    pub fn reschedule_charges(&self, mut completions: Vec<(SimTime, SlotKey)>, timeline: &mut Timeline) {
        completions.order();
        for (at, key) in completions {
            if self.slots.is_waiting(key) {
                timeline.schedule(at, QueueEntry::Timer(key));
            }
        }
    }

    fn release(&mut self, node: NodeId, tag: u8) {
        let has_tag = |timer: &Timer| {
            timer.node == node && matches!(timer.kind, TimerKind::Release(awaited) if awaited == tag)
        };
        for key in self.slots.keys(has_tag) {
            if self.slots.is_waiting(key) {
                self.slots.fill(key, ());
            }
        }
    }

    pub(super) fn end_incarnation(&mut self, node: NodeId, life: Life) {
        for key in self.slots.keys(|timer| timer.node == node && timer.life == life) {
            self.slots.free(key);
        }
    }
}

/// Schedules the end of a sleep. On a paused machine this is deferred until it resumes.
fn schedule_sleep(key: SlotKey, deadline: MonotonicNs, clock: &Clock, timeline: &mut Timeline) {
    if let Some(at) = clock.monotonic_reaches(timeline.now(), deadline) {
        timeline.schedule(at, QueueEntry::Timer(key));
    }
}

impl World {
    /// Reads the node's wall clock.
    pub fn wall_now(&self, node: NodeId) -> WallMs {
        self.nodes[node.index()].clock.wall_now(self.now())
    }

    /// Reads the node's monotonic clock.
    pub fn monotonic_now(&self, node: NodeId) -> MonotonicNs {
        self.nodes[node.index()].clock.monotonic_now(self.now())
    }

    /// Occupies one core for `cost_ns`, and returns the timer to wait for. Work of zero duration completes
    /// immediately.
    pub fn start_busy(&mut self, node: NodeId, life: Life, cost_ns: u64) -> Option<SlotKey> {
        if !self.is_alive(node, life) {
            return None;
        }
        let key = self.timers.slots.open(Timer { node, life, kind: TimerKind::Charge });
        if cost_ns == 0 {
            self.timers.slots.fill(key, ());
            return Some(key);
        }
        let state = &mut self.nodes[node.index()];
        // A real task runs on one core at a time, which matters if capacity is measured. Other runs let its
        // work overlap, because the stored cases of releases depend on that timing.
        let previous = if self.meters.capacity.has_steady_traffic() {
            state.incarnation.latest_work()
        } else {
            PlacedWork::default()
        };
        let work = state.processor.occupy_after(previous, key, self.timeline.now(), cost_ns);
        state.incarnation.set_latest_work(work);
        let ends_at = work.ends_at;
        // The work may queue for a core first. Only the time on the core counts for the capacity metrics.
        let slowed_ns = cost_ns.saturating_mul(state.processor.slowdown_factor());
        let starts_at = SimTime(ends_at.0.saturating_sub(slowed_ns));
        self.meters.capacity.use_core(node, starts_at..ends_at);
        if let Some(busy) = self.meters.busy_times() {
            busy.set_processor(self.timeline.now(), node, state.processor.idle_at());
        }
        if let Some(fault) = state.processor.slowed_by() {
            // Record that a fault delays this node until `ends_at`, so that invariants can allow for it.
            state.fault_record.delays.extend(ends_at);
            let slowed = starts_at..ends_at.min(SimTime::from_us(self.plan.quiesce_us));
            self.record_cause(fault, |causes, by| causes.hold(Queue::Work(node), slowed, by));
        }
        self.timeline.occupy_hardware(ends_at);
        self.timeline.schedule(ends_at, QueueEntry::Timer(key));
        Some(key)
    }

    /// When the processors finish the work of the task that is being polled, or now if they have.
    pub fn work_of_task_ends_at(&self, node: NodeId) -> SimTime {
        self.nodes[node.index()].incarnation.latest_work().ends_at.max(self.now())
    }

    /// Opens a timer that fires when [`World::release`] is called with the same node and `tag`.
    pub fn wait_for_release(&mut self, node: NodeId, life: Life, tag: u8) -> Option<SlotKey> {
        let timer = Timer { node, life, kind: TimerKind::Release(tag) };
        self.is_alive(node, life).then(|| self.timers.slots.open(timer))
    }

    /// Wakes the node's tasks that wait for `tag`.
    pub fn release(&mut self, node: NodeId, tag: u8) {
        self.timers.release(node, tag);
    }
}
