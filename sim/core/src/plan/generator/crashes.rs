//! Adds the crashes that a scenario asks for. A crash strikes in a group commit, at a disk operation, at a
//! poll of a task, or at a random time.
//!
//! The first three kinds have a [`Trigger`]: the crash waits until its node reaches that point.
//!
//! With steady traffic, the crash is aimed at that traffic. Otherwise the module `crash_times` sets when a
//! trigger starts to wait, once the workload is known.

mod commit;

use super::Draft;
use super::adjust::{FIT_FAULTS, LONGER_CHAOS};
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::keys;
use crate::plan::{Death, Dice, FaultKind, Phase, When};
use crate::units::{FaultId, NodeId};

/// A crash strikes one of this many next disk operations, which covers a commit of a few records.
const OPERATIONS_AHEAD: u64 = 8;

/// A crash strikes one of this many next polls.
const POLLS_AHEAD: u64 = 40;

/// A downtime that cannot be fitted to its start lasts at most one tenth of the fault period.
const FAULT_PERIOD_DIVISOR: u64 = 10;

/// It also lasts at most one eighth of the time to settle.
const SETTLE_TIME_DIVISOR: u64 = 8;

/// The point that a crash waits for.
struct Awaited {
    point: Point,
    /// The occurrence of the point at which the crash strikes, counted from 1.
    occurrence: u32,
}

/// Adds the crashes that the `[crashes]` section asks for.
pub(super) fn add_faults(draft: &mut Draft) {
    commit::add_commit_crashes(draft);
    for mut dice in draft.each_fault(&keys::CRASHES.at_operation, "at-operation") {
        let node = draft.busy_node(&mut dice);
        let awaited = sample_operation(&mut dice);
        let crash_kind = draft.sample_crash_kind(&mut dice);
        draft.add_triggered_crash(awaited, /* earlier_crash */ None, node, crash_kind, &mut dice);
    }
    for mut dice in draft.each_fault(&keys::CRASHES.at_poll, "at-poll") {
        let node = draft.busy_node(&mut dice);
        let awaited = Awaited { point: Point::Poll, occurrence: dice.between(1, POLLS_AHEAD) as u32 };
        let crash_kind = draft.sample_crash_kind(&mut dice);
        draft.add_triggered_crash(awaited, /* earlier_crash */ None, node, crash_kind, &mut dice);
    }
    for mut dice in draft.each_fault(&keys::CRASHES.at_time, "at-time") {
        let node = draft.busy_node(&mut dice);
        // The start need not leave room for the downtime, because `add_crash` shortens that to fit.
        let us = draft.start_us(&mut dice, draft.fault_start_bound_us(), 0);
        let crash_kind = draft.sample_crash_kind(&mut dice);
        draft.add_crash(When::Time { us }, node, crash_kind, &mut dice);
    }
}

/// Samples the number of recent packets that an attacker replays after each crash.
pub(super) fn recent_replays(draft: &Draft) -> u32 {
    let key = &keys::CRASHES.recent_replays;
    draft.roll(key, &mut draft.dice(key.path, 0))
}

/// Reports the keys for downtime and replays if no seed has a crash that uses them. Swarm testing is exempt,
/// because it switches off the crashes of some seeds on purpose.
pub(super) fn report_unused_keys(draft: &Draft) {
    let is_swarm = !draft.levels.is_empty();
    if !draft.uses_down_time && !is_swarm {
        let crashes = &keys::CRASHES;
        draft.check_dependency(
            &[crashes.down_us.path, crashes.recent_replays.path],
            &[crashes.at_time.path, crashes.in_commit.path, crashes.at_operation.path, crashes.at_poll.path],
        );
    }
}

/// Samples one of the next disk operations, and whether the crash strikes before, during or after it. Half of
/// the crashes count every operation. The others count consecutive operations of one kind once, so that a
/// single rename after many writes is still likely to be hit.
fn sample_operation(dice: &mut Dice) -> Awaited {
    let phase = *dice.pick(&[Phase::Before, Phase::Partly, Phase::After]).expect("there are three phases");
    let point = if dice.per_mille(500) { Point::Operation(phase) } else { Point::OperationKind(phase) };
    Awaited { point, occurrence: dice.between(1, OPERATIONS_AHEAD) as u32 }
}

impl Draft {
    #[doc(hidden)]
    pub fn sample_crash_kind(&self, dice: &mut Dice) -> Death {
        if self.chance(&keys::CRASHES.power_per_mille, dice) { Death::Power } else { Death::Process }
    }

    /// Adds a crash with a trigger, and returns its id in the draft. With `earlier_crash`, it strikes during
    /// the recovery from that crash.
    fn add_triggered_crash(
        &mut self,
        awaited: Awaited,
        earlier_crash: Option<FaultId>,
        node: NodeId,
        crash_kind: Death,
        dice: &mut Dice,
    ) -> FaultId {
        // The crash's time is when its trigger starts to wait, and `until_us` is the deadline of that wait.
        // Unless the crash is aimed, both are placeholders that `crash_times` replaces.
        let start_us = dice.aim.map_or(0, |aim| aim.at_us);
        self.add_crash(When::Time { us: start_us }, node, crash_kind, dice);
        let crash = self.faults.last_mut().expect("a crash was just added");
        crash.until_us = dice.aim.map(|aim| aim.deadline_us);
        crash.trigger =
            Some(Trigger { on: awaited.point, count: awaited.occurrence, after: earlier_crash, group: None });
        crash.id
    }

    /// Adds a crash, and limits its downtime so that the node is back well before any message must be
    /// delivered.
    pub fn add_crash(&mut self, at: When, node: NodeId, crash_kind: Death, dice: &mut Dice) {
        // Steady traffic and `time.fit_faults` both size the fault period to hold the faults.
        let is_period_fitted = self.steady.is_some() || self.fits_faults();
        let (max_down_us, remedy) = match at {
            When::Time { us } if is_period_fitted => (self.chaos_us.saturating_sub(us), LONGER_CHAOS),
            _ => {
                // The crash may strike at the very end of the fault period, so only a short downtime is
                // certain to fit.
                let settle_us = self.end_us - self.chaos_us;
                let limit_us = (self.chaos_us / FAULT_PERIOD_DIVISOR).min(settle_us / SETTLE_TIME_DIVISOR);
                (limit_us, FIT_FAULTS)
            }
        };
        let requested_us = self.roll(&keys::CRASHES.down_us, dice);
        let down_us =
            self.limit_and_report(&keys::CRASHES.down_us, requested_us, max_down_us.max(1), remedy).max(1);
        self.uses_down_time = true;
        self.fault(at, None, FaultKind::Crash { node, death: crash_kind, down_us, survivors: None });
    }
}
