//! Decides when a run ends. It *drains* first: it continues past its planned end while it has
//! unfinished work, to tell a slow system from a stuck one.
//!
//! Finishing work is *progress*, and a run is stuck once it has been idle for a timeout without any. The
//! invariants then report the unresolved messages as lost without a cause.

use super::World;
use super::timeline::{QueueEntry, Timeline};
use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use crate::plan::Plan;
use crate::units::SimTime;

/// The shortest timeout: ten minutes.
pub(super) const MIN_TIMEOUT_NS: u64 = 600_000_000_000;

/// Waiting for a disk, a processor or a link is not idleness, however slow they are. Endless retries can keep
/// them busy for ever, so this many such waits add up to the timeout.
const WAITS_PER_TIMEOUT: u64 = 1_000_000;

/// The shortest interval between two counts of the backlog.
const MIN_INTERVAL_NS: u64 = 1_000_000;

/// Counting is expensive, so the interval grows: it is the time drained so far, divided by this.
const INTERVAL_DIVISOR: u64 = 16;

/// A run ends after ten simulated years even if it is still making progress.
const TIME_LIMIT: SimTime = SimTime(10 * 365 * 86_400 * 1_000_000_000);

#[derive(Default)]
pub struct RunEnd {
    pub(super) has_come: bool,
    /// Present once the run has passed its planned end with unfinished work.
    pub(super) drain: Option<Drain>,
    /// The latest time given to [`World::await_until`].
    progress_at: SimTime,
    /// Whether the run ended with work in progress, which is then not a violation.
    pub(super) is_abandoned: bool,
    /// Why the run was aborted, such as the message of a panic in the simulator.
    pub failure: Option<String>,
}

/// The state of a run that has passed its planned end.
pub(super) struct Drain {
    began_at: SimTime,
    /// Messages in progress at the planned end.
    initial_backlog: u64,
    /// The lowest count of unfinished work so far. Only a new low is progress, so new work cannot prolong a run.
    lowest_unfinished: u64,
    /// The idle time since the last progress.
    idle_ns: u64,
    timeout_ns: u64,
}

impl Drain {
    /// Adds the size of the backlog to the outcome.
    pub(super) fn report(&self, outcome: &mut Outcome) {
        let counts = [("backlog", self.initial_backlog)].into();
        let figure = Figure::new("In progress at the planned end", "messages", Shape::Counts(counts));
        let note = "The run continued past its planned end to process these messages.";
        outcome.figures.insert("drained", Figure { note, ..figure });
    }
}

/// One step of a program may sleep for all the time that its plan or its protection allows for settling.
fn timeout_ns(plan: &Plan) -> u64 {
    let settle_us = plan.protection.at_rest_us(plan).max(plan.end_us) - plan.quiesce_us;
    settle_us.saturating_mul(1_000).max(MIN_TIMEOUT_NS)
}

impl RunEnd {
    pub const fn is_aborted(&self) -> bool {
        self.failure.is_some()
    }

    /// Accounts for the time from the previous queue entry to the one that is about to be processed.
    #[inline]
    pub(super) fn count_idle_time(&mut self, previous: SimTime, timeline: &Timeline) {
        let Some(drain) = &mut self.drain else { return };
        if self.progress_at >= previous {
            drain.idle_ns = 0;
        }
        let waited_ns = timeline.now().0.saturating_sub(previous.max(self.progress_at).0);
        drain.idle_ns += if timeline.is_hardware_busy() {
            waited_ns.min(drain.timeout_ns / WAITS_PER_TIMEOUT)
        } else {
            waited_ns
        };
    }
}

impl World {
    /// Ends the run without an outcome. The first cause is reported.
    pub fn abort(&mut self, cause: String) {
        self.end.failure.get_or_insert(cause);
        self.end.has_come = true;
    }

    /// Ends the run if it has a violation and its faults have ended. In a minimal case, only the invariant
    /// that it shows counts.
    pub fn end_if_failed(&mut self) {
        let counts = |invariant: &str| self.plan.shows.as_ref().is_none_or(|shown| shown == invariant);
        let has_failed = self.ledger.violations().iter().any(|violation| counts(violation.invariant));
        if has_failed && self.now().as_us() >= self.plan.quiesce_us {
            self.end.is_abandoned = true;
            self.end.has_come = true;
        }
    }

    /// The number of messages that are neither decided nor lost.
    pub(crate) fn backlog(&self) -> u64 {
        self.ledger.backlog()
    }

    /// Records progress at `at`, which is now or the end of a wait that the protection has scheduled.
    pub fn await_until(&mut self, at: SimTime) {
        self.end.progress_at = self.end.progress_at.max(at);
    }

    /// Ends the run, or schedules another check if work is still in progress.
    pub(super) fn end_or_drain(&mut self) {
        let backlog = self.backlog();
        // Unfinished work is the messages in progress, the nodes that are still starting, and whatever else
        // the protection counts.
        let unfinished = backlog + self.recovering_nodes() + self.protection().unfinished(self);
        if unfinished == 0 {
            return self.end_work();
        }
        let now = self.now();
        let drain = self.end.drain.get_or_insert_with(|| Drain {
            began_at: now,
            initial_backlog: backlog,
            lowest_unfinished: unfinished,
            idle_ns: 0,
            timeout_ns: timeout_ns(&self.plan),
        });
        if unfinished < drain.lowest_unfinished {
            drain.lowest_unfinished = unfinished;
            drain.idle_ns = 0;
        }
        let is_stuck = now > self.end.progress_at && drain.idle_ns >= drain.timeout_ns;
        self.end.is_abandoned = !is_stuck && now >= TIME_LIMIT;
        if is_stuck {
            return self.end_work();
        }
        if self.end.is_abandoned {
            self.end.has_come = true;
            return;
        }
        let interval_ns = ((now.0 - drain.began_at.0) / INTERVAL_DIVISOR).max(MIN_INTERVAL_NS);
        self.timeline.schedule(now.plus_ns(interval_ns), QueueEntry::End);
    }
}
