//! The timers that tasks wait for. A *sleep* ends at a time on the node's clock, and a *charge* when a
//! processor has finished some work. A *stall* ends when the protection releases it; streams uses this for
//! the fault that stalls a handler.
//!
//! A timer occupies a slot in `World::timers`, with its [`Timer`] as the slot's metadata. Filling the slot
//! fires the timer and wakes its task. A timer belongs to one incarnation. A sleep follows the node's
//! monotonic clock even if its rate changes.

use crate::world::World;
use crate::world::completions::SlotKey;
use super::processor::PlacedWork;
use crate::world::timeline::QueueEntry;
use crate::ledger::causes::Queue;
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::time::Duration;

/// A pending sleep, processor charge or stall.
#[derive(Debug)]
pub struct Timer {
    pub(in crate::world) node: NodeId,
    life: Life,
    kind: TimerKind,
}

impl Timer {
    pub(in crate::world) const fn is_sleep(&self) -> bool {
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

impl World {
    /// Reads the node's wall clock.
    pub fn wall_now(&self, node: NodeId) -> WallMs {
        self.nodes[node.index()].clock.wall_now(self.now())
    }

    /// Reads the node's monotonic clock.
    pub fn monotonic_now(&self, node: NodeId) -> MonotonicNs {
        self.nodes[node.index()].clock.monotonic_now(self.now())
    }

    /// Opens a timer, unless the incarnation has ended.
    fn open_timer(&mut self, node: NodeId, life: Life, kind: TimerKind) -> Option<SlotKey> {
        self.is_alive(node, life).then(|| self.timers.open(Timer { node, life, kind }))
    }

    /// Begins a sleep in node-monotonic time.
    pub(in crate::world) fn start_sleep(&mut self, node: NodeId, life: Life, duration: Duration) -> Option<SlotKey> {
        let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        let deadline = MonotonicNs(self.monotonic_now(node).0.saturating_add(ns));
        let key = self.open_timer(node, life, TimerKind::Sleep(deadline))?;
        self.schedule_sleep(key, node, deadline);
        Some(key)
    }

    /// Schedules the end of a sleep. On a paused machine this is deferred until it resumes.
    fn schedule_sleep(&mut self, key: SlotKey, node: NodeId, deadline: MonotonicNs) {
        if let Some(at) = self.nodes[node.index()].clock.monotonic_reaches(self.now(), deadline) {
            self.timeline.schedule(at, QueueEntry::Timer(key));
        }
    }

    /// Occupies one core for `cost_ns`, and returns the timer to wait for. Work of zero duration completes
    /// immediately.
    pub fn start_busy(&mut self, node: NodeId, life: Life, cost_ns: u64) -> Option<SlotKey> {
        let key = self.open_timer(node, life, TimerKind::Charge)?;
        if cost_ns == 0 {
            self.timers.fill(key, ());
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
    #[cfg(feature = "guard")]
    pub(crate) fn work_of_task_ends_at(&self, node: NodeId) -> SimTime {
        self.nodes[node.index()].incarnation.latest_work().ends_at.max(self.now())
    }

    /// Opens a timer that fires when [`World::release`] is called with the same node and `tag`.
    pub fn wait_for_release(&mut self, node: NodeId, life: Life, tag: u8) -> Option<SlotKey> {
        self.open_timer(node, life, TimerKind::Release(tag))
    }

    pub(in crate::world) fn complete_timer(&mut self, key: SlotKey) {
        let Some(timer) = self.timers.meta_if_waiting(key) else { return };
        // A change of the clock schedules a sleep again without cancelling its earlier queue entry, so this
        // entry may be too early.
        if let Timer { node, kind: TimerKind::Sleep(deadline), .. } = *timer
            && self.monotonic_now(node) < deadline
        {
            return self.schedule_sleep(key, node, deadline);
        }
        self.timers.fill(key, ());
    }

    /// Reschedules a node's sleeps after its monotonic clock has changed.
    pub(in crate::world) fn reschedule_sleeps(&mut self, node: NodeId) {
        let sleeping = self.timers.open_slots().filter_map(|(key, timer)| match timer.kind {
            TimerKind::Sleep(deadline) if timer.node == node => Some((key, deadline)),
            _ => None,
        });
        for (key, deadline) in sleeping.collect::<Vec<_>>() {
            self.schedule_sleep(key, node, deadline);
        }
    }

    /// Wakes the node's tasks that wait for `tag`.
    pub fn release(&mut self, node: NodeId, tag: u8) {
        let has_tag = |timer: &Timer| {
            timer.node == node && matches!(timer.kind, TimerKind::Release(awaited) if awaited == tag)
        };
        for key in self.timers.keys(has_tag) {
            if self.timers.is_waiting(key) {
                self.timers.fill(key, ());
            }
        }
    }

    /// The node that a queue entry runs on, if any. The entry must wait while a fault pauses that node.
    pub(in crate::world) fn node_whose_pause_delays(&mut self, entry: QueueEntry) -> Option<NodeId> {
        match entry {
            QueueEntry::Timer(key) => self.timers.meta(key).map(|timer| timer.node),
            QueueEntry::Disk(key) => self.storage.calls.meta(key).map(|meta| meta.node),
            QueueEntry::Deliver { to, .. } => Some(to),
            QueueEntry::Notice { node, .. } => Some(node),
            QueueEntry::Own { node, .. } => node,
            QueueEntry::Boot(node) => Some(node),
            QueueEntry::Act { index, .. } => Some(self.plan.actions[index as usize].node),
            _ => None,
        }
    }

    /// Frees the timers of an incarnation that has ended.
    pub(in crate::world) fn end_timers(&mut self, node: NodeId, life: Life) {
        for key in self.timers.keys(|timer| timer.node == node && timer.life == life) {
            self.timers.free(key);
        }
    }
}
