//! Sleeps, processor charges and stalls. A sleep follows the node's monotonic clock even if its rate changes.

use super::World;
use super::completions::SlotKey;
use super::timeline::Due;
use crate::units::{Life, NodeId, SimTime};
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::time::Duration;

/// One wait.
#[derive(Debug)]
pub struct Timer {
    pub(super) node: NodeId,
    life: Life,
    kind: TimerKind,
}

impl Timer {
    pub(super) const fn is_sleep(&self) -> bool {
        matches!(self.kind, TimerKind::Sleep(_))
    }
}

#[derive(Debug)]
enum TimerKind {
    /// Ends when the node's monotonic clock reaches this.
    Sleep(MonotonicNs),
    /// Ends when the processors have done what they were charged with.
    Charge,
    /// Ends when the protection releases those who wait for this.
    Release(u8),
}

impl World {
    /// What the node's wall clock says.
    pub fn wall_now(&self, node: NodeId) -> WallMs {
        self.nodes[node.index()].clock.wall_now(self.now())
    }

    /// What the node's monotonic clock says.
    pub fn monotonic_now(&self, node: NodeId) -> MonotonicNs {
        self.nodes[node.index()].clock.monotonic_now(self.now())
    }

    /// A wait of a life, if that goes on.
    fn wait_for(&mut self, node: NodeId, life: Life, kind: TimerKind) -> Option<SlotKey> {
        self.is_alive(node, life).then(|| self.timers.open(Timer { node, life, kind }))
    }

    /// Begins a sleep in node-monotonic time.
    pub(super) fn start_sleep(&mut self, node: NodeId, life: Life, duration: Duration) -> Option<SlotKey> {
        let ns = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
        let deadline = MonotonicNs(self.monotonic_now(node).0.saturating_add(ns));
        let key = self.wait_for(node, life, TimerKind::Sleep(deadline))?;
        self.schedule_sleep(key, node, deadline);
        Some(key)
    }

    /// A paused machine's sleeps are scheduled when it goes on.
    fn schedule_sleep(&mut self, key: SlotKey, node: NodeId, deadline: MonotonicNs) {
        if let Some(at) = self.nodes[node.index()].clock.monotonic_reaches(self.now(), deadline) {
            self.timeline.at(at, Due::Timer(key));
        }
    }

    /// Occupies one core for a time; what takes none is over at once.
    pub fn start_busy(&mut self, node: NodeId, life: Life, ns: u64) -> Option<SlotKey> {
        let key = self.wait_for(node, life, TimerKind::Charge)?;
        if ns == 0 {
            self.timers.fill(key, ());
            return Some(key);
        }
        let state = &mut self.nodes[node.index()];
        let until = state.processor.occupy(key, self.timeline.now(), ns);
        let begins = SimTime(until.0.saturating_sub(ns.saturating_mul(state.processor.factor())));
        self.capacity.use_core(node, begins..until);
        if state.processor.is_slowed() {
            state.record.delays.extend(until);
        }
        self.timeline.at(until, Due::Timer(key));
        Some(key)
    }

    /// Waits until the protection releases those of the node that wait for `what`.
    pub fn wait_for_release(&mut self, node: NodeId, life: Life, what: u8) -> Option<SlotKey> {
        self.wait_for(node, life, TimerKind::Release(what))
    }

    /// A timer's time has come.
    pub(super) fn complete_timer(&mut self, key: SlotKey) {
        let Some(timer) = self.timers.waiting(key) else { return };
        // The clock may have changed since this was scheduled.
        if let Timer { node, kind: TimerKind::Sleep(deadline), .. } = *timer
            && self.monotonic_now(node) < deadline
        {
            return self.schedule_sleep(key, node, deadline);
        }
        self.timers.fill(key, ());
    }

    /// The node's clock runs otherwise from now on: its sleeps are scheduled anew.
    pub(super) fn reschedule_sleeps(&mut self, node: NodeId) {
        let sleeping = self.timers.open_slots().filter_map(|(key, timer)| match timer.kind {
            TimerKind::Sleep(deadline) if timer.node == node => Some((key, deadline)),
            _ => None,
        });
        for (key, deadline) in sleeping.collect::<Vec<_>>() {
            self.schedule_sleep(key, node, deadline);
        }
    }

    /// Those of the node that wait for `what` go on.
    pub fn release(&mut self, node: NodeId, what: u8) {
        let waits =
            |timer: &Timer| timer.node == node && matches!(timer.kind, TimerKind::Release(of) if of == what);
        for key in self.timers.keys(waits) {
            if self.timers.waits(key) {
                self.timers.fill(key, ());
            }
        }
    }

    /// Whose machine a timer or a disk call belongs to, for a machine that is paused.
    pub(super) fn node_of(&mut self, due: Due) -> Option<NodeId> {
        match due {
            Due::Timer(key) => self.timers.meta(key).map(|timer| timer.node),
            Due::Disk(key) => self.disk_answers.meta(key).map(|meta| meta.node),
            Due::Deliver { to, .. } => Some(to),
            Due::Notice { node, .. } => Some(node),
            Due::Own { node, .. } => node,
            Due::Boot(node) => Some(node),
            Due::Act { index, .. } => Some(self.plan.actions[index as usize].node),
            _ => None,
        }
    }

    /// Frees the waits of a life that is over.
    pub(super) fn end_timers(&mut self, node: NodeId, life: Life) {
        for key in self.timers.keys(|timer| timer.node == node && timer.life == life) {
            self.timers.free(key);
        }
    }
}
