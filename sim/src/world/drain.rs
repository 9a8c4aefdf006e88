//! Draining: a run continues past its planned end for as long as its backlog keeps shrinking.
//!
//! This distinguishes a slow system from a stuck one. Messages that are still unresolved after the backlog
//! has stopped shrinking are left to the invariants, which report them as lost without a cause.

use super::World;
use super::timeline::QueueEntry;
use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use crate::units::SimTime;

/// The shortest time without progress after which a backlog counts as stuck: ten minutes.
const MIN_STUCK_AFTER_NS: u64 = 600_000_000_000;

/// One large batch on a slow disk can outlast that time, so a busy disk postpones the verdict by up to this
/// many operations.
const MAX_DISK_OPERATIONS_WITHOUT_PROGRESS: u32 = 1_000_000;

/// The shortest interval between two counts of the backlog.
const MIN_INTERVAL_NS: u64 = 1_000_000;

/// Counting is expensive, so the interval grows: it is the time drained so far, divided by this.
const INTERVAL_DIVISOR: u64 = 16;

/// A run ends after ten simulated years even if it is still making progress.
const TIME_LIMIT: SimTime = SimTime(10 * 365 * 86_400 * 1_000_000_000);

/// The state of a run that has passed its planned end.
pub(super) struct Drain {
    began_at: SimTime,
    /// Messages in progress at the planned end.
    initial_backlog: u64,
    /// The lowest count of unfinished work so far.
    lowest_unfinished: u64,
    /// The start of the current period without progress. Progress is a new low in unfinished work, and the
    /// period starts once the frames that were in flight at that moment have arrived.
    idle_from: SimTime,
    /// The number of disk operations submitted by the time of the last progress.
    disk_operations_at_progress: u32,
    /// The number of disk operations submitted by the latest check.
    latest_disk_operations: u32,
    /// The time of the first check that saw that number.
    disk_active_at: SimTime,
    /// The time without progress after which the backlog counts as stuck.
    stuck_after_ns: u64,
}

impl Drain {
    /// Takes note of the unfinished work and the number of disk operations submitted so far. `idle_from` is
    /// when the frames now in flight will have arrived, and is kept only if there was progress.
    fn record_check(&mut self, now: SimTime, idle_from: SimTime, unfinished: u64, disk_operations: u32) {
        if unfinished < self.lowest_unfinished {
            self.lowest_unfinished = unfinished;
            self.idle_from = idle_from;
            self.disk_operations_at_progress = disk_operations;
        }
        if disk_operations != self.latest_disk_operations {
            self.latest_disk_operations = disk_operations;
            self.disk_active_at = now;
        }
    }

    /// Whether recent disk operations could be one long batch that will still make progress.
    fn may_be_in_long_batch(&self, now: SimTime) -> bool {
        let operations_without_progress =
            self.latest_disk_operations.wrapping_sub(self.disk_operations_at_progress);
        let is_disk_active = now < self.disk_active_at.plus_ns(self.stuck_after_ns);
        is_disk_active && operations_without_progress < MAX_DISK_OPERATIONS_WITHOUT_PROGRESS
    }

    /// Adds the size of the backlog to the outcome.
    pub(super) fn report(&self, outcome: &mut Outcome) {
        let counts = [("backlog", self.initial_backlog)].into();
        let figure = Figure::new("In progress at the planned end", "messages", Shape::Counts(counts));
        let note = "The run continued past its planned end to process these messages.";
        outcome.figures.insert("drained", Figure { note, ..figure });
    }
}

impl World {
    /// Whether a frame that has been sent may still arrive.
    pub(crate) fn has_frames_in_flight(&self) -> bool {
        self.last_arrival_due >= self.now()
    }

    /// The time by which all frames that have been sent will have arrived.
    #[cfg(feature = "external")]
    pub(crate) const fn last_arrival_due(&self) -> SimTime {
        self.last_arrival_due
    }

    /// The number of messages that are neither decided nor lost.
    pub(crate) fn backlog(&self) -> u64 {
        self.ledger.backlog()
    }

    /// Keeps a run with unfinished work from counting as stuck before `deadline`.
    pub(crate) fn await_until(&mut self, deadline: SimTime) {
        self.awaited_until = self.awaited_until.max(deadline);
    }

    /// Ends the run, or schedules another check if work is still in progress.
    pub(super) fn end_or_drain(&mut self) {
        let backlog = self.backlog();
        // Unfinished work is the messages in progress, the nodes that are still starting, and whatever else
        // the protection counts.
        let unfinished = backlog + self.recovering_nodes() + self.protection().unfinished(self);
        if unfinished == 0 {
            self.ended = true;
            return;
        }
        let now = self.now();
        let idle_from = now.max(self.last_arrival_due);
        // Each submitted disk operation opens one slot in `disk_calls`.
        let disk_operations = self.disk_calls.opened_count();
        let plan = &self.plan;
        let drain = self.drain.get_or_insert_with(|| {
            // `settle_us` is the protection's estimate for all the work that remains when the faults end. On
            // slow machines a single step can take that long, so a shorter wait does not show a stuck
            // backlog.
            let work_ends_us = plan.protection.at_rest_us(plan).max(plan.end_us);
            let settle_us = work_ends_us - plan.quiesce_us;
            Drain {
                began_at: now,
                initial_backlog: backlog,
                lowest_unfinished: unfinished,
                idle_from,
                disk_operations_at_progress: disk_operations,
                latest_disk_operations: disk_operations,
                disk_active_at: now,
                stuck_after_ns: settle_us.saturating_mul(1_000).max(MIN_STUCK_AFTER_NS),
            }
        });
        drain.record_check(now, idle_from, unfinished, disk_operations);
        let waits_for_disk = self.disk_calls.any_waiting() && drain.may_be_in_long_batch(now);
        let is_stuck =
            !waits_for_disk && now >= drain.idle_from.max(self.awaited_until).plus_ns(drain.stuck_after_ns);
        self.is_abandoned = !is_stuck && now >= TIME_LIMIT;
        if is_stuck || self.is_abandoned {
            self.ended = true;
            return;
        }
        let interval_ns = ((now.0 - drain.began_at.0) / INTERVAL_DIVISOR).max(MIN_INTERVAL_NS);
        self.timeline.schedule(now.plus_ns(interval_ns), QueueEntry::End);
    }
}
