//! Generates crashes: at a step of a hub's group commit, in the recovery from such a crash, at a disk
//! operation, at a poll, and at a random time.
//!
//! All but the last kind have a [`Trigger`]: they wait until their node reaches some point. `crash_times`
//! sets when that wait starts, once the workload is known.
//!
//! Each crash is sampled from its own random stream, a [`Dice`]. With steady traffic, its time and node are
//! chosen in advance, and are in `dice.aim`.
//!
//! A *hub* is a node on which the workload concentrates its traffic. An *open* is a node's reading of its
//! store at boot. `draft.roll` samples the value of a key.

use super::Draft;
use super::adjust::LONGER_CHAOS;
use super::crash_replays::CRASH_REPLAYS;
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_US};
use crate::plan::{Death, Dice, FaultKind, Phase, Table, When};
use crate::units::{FaultId, NodeId};
use groundhog_engine::host::observe::Step;

crate::section! {
    /// Crashes and power failures of nodes.
    CRASHES Crashes crashes {
        /// Crashes and power failures while a batch is committed, spread evenly over its phases and roles.
        in_commit = 0, COUNT
            => "deaths-in-commit" x 2 "Crashes and power failures while a batch is committed.";
        /// Share of crashes in a commit that are followed by another while the store reopens, per 1,000; at least 700 after a rename.
        in_open_per_mille = 0, PER_MILLE
            => "deaths-in-open" x 3 "Crashes and power failures while a store is opened, after another one during a commit."
            with in_commit;
        /// Crashes and power failures at a disk operation.
        at_operation = 0, COUNT
            => "deaths-at-operations" x 3 "Crashes and power failures at a disk operation.";
        /// Crashes and power failures at a poll, which is any point where a task of the node runs.
        at_poll = 0, COUNT
            => "deaths-at-polls" x 3 "Crashes and power failures at any point where a task of a node runs.";
        /// Crashes and power failures at a random time.
        at_time = 0, COUNT
            => "deaths-at-times" x 3 "Crashes and power failures at a random time.";
        /// Share of the at_operation, at_poll and at_time crashes that are power failures, per 1,000.
        power_per_mille = 500, PER_MILLE;
        /// Downtime after a crash, in microseconds.
        down_us = 50_000, TIME_US;
    }
}

/// A crash strikes one of this many next disk operations, which covers a commit of a few records.
const OPERATIONS_AHEAD: u64 = 8;

/// A crash strikes one of this many next polls.
const POLLS_AHEAD: u64 = 40;

/// The least probability of a second crash during the open, after a process crash at a rename.
const MIN_IN_OPEN_AFTER_RENAME_PER_MILLE: u64 = 700;

/// The share of those second crashes that strike just when the open has written the missing marker.
const AT_MARKER_PER_MILLE: u64 = 850;

/// The share of power failures among the second crashes. Only a power failure loses what the open has not
/// flushed yet.
const POWER_IN_OPEN_PER_MILLE: u64 = 750;

/// The same share, after a process crash at a rename.
const POWER_IN_OPEN_AFTER_RENAME_PER_MILLE: u64 = 900;

/// The phases of a batch over which crashes are spread.
const PHASES: [Step; 5] =
    [Step::Gathering, Step::TemporaryFlushed, Step::Renamed, Step::DirectoryFlushed, Step::BeforeRelease];

/// The kind of a crash in a group commit, and where in the commit it strikes.
#[derive(Clone, Copy, PartialEq, Eq)]
struct CommitCrash {
    crash_kind: Death,
    /// Whether the commit writes sender records or receiver records.
    table: Table,
    step: Step,
}

/// The point that a crash waits for.
struct Awaited {
    point: Point,
    /// The occurrence of the point at which the crash strikes, counted from 1.
    occurrence: u32,
}

/// Every combination of crash kind, table and phase of a group commit.
fn all_commit_crashes() -> Vec<CommitCrash> {
    let mut crashes = Vec::new();
    for crash_kind in [Death::Process, Death::Power] {
        for table in [Table::Sender, Table::Receiver] {
            crashes.extend(PHASES.map(|step| CommitCrash { crash_kind, table, step }));
        }
    }
    crashes
}

/// Adds the crashes that the `[crashes]` section asks for.
pub(super) fn add_faults(draft: &mut Draft) {
    add_commit_crashes(draft);
    for mut dice in draft.each_fault(&CRASHES.at_operation, "at-operation") {
        let node = draft.busy_node(&mut dice);
        let awaited = sample_operation(&mut dice);
        let crash_kind = draft.sample_crash_kind(&mut dice);
        draft.add_triggered_crash(awaited, None, node, crash_kind, &mut dice);
    }
    for mut dice in draft.each_fault(&CRASHES.at_poll, "at-poll") {
        let node = draft.busy_node(&mut dice);
        let awaited = Awaited { point: Point::Poll, occurrence: dice.between(1, POLLS_AHEAD) as u32 };
        let crash_kind = draft.sample_crash_kind(&mut dice);
        draft.add_triggered_crash(awaited, None, node, crash_kind, &mut dice);
    }
    for mut dice in draft.each_fault(&CRASHES.at_time, "at-time") {
        let node = draft.busy_node(&mut dice);
        let duration_us = 0;
        let us = draft.start_us(&mut dice, draft.fault_start_bound_us(), duration_us);
        let crash_kind = draft.sample_crash_kind(&mut dice);
        draft.add_crash(When::Time { us }, node, crash_kind, &mut dice);
    }
}

/// Samples the number of packets that are replayed after each crash.
pub(super) fn recent_replays(draft: &Draft) -> u32 {
    let key = &CRASH_REPLAYS.recent_replays;
    draft.roll(key, &mut draft.dice(key.path, 0))
}

/// Reports the keys for downtime and replays if no fault uses them. Swarm testing is exempt, because it
/// switches off the crashes of some seeds on purpose.
pub(super) fn check_down_time(draft: &Draft) {
    // `levels` holds the swarm level of each kind of fault.
    let is_swarm = !draft.levels.is_empty();
    if !draft.uses_down_time && !is_swarm {
        draft.report_unused(
            &[CRASHES.down_us.path, CRASH_REPLAYS.recent_replays.path],
            "the seed has no crash; set crashes.at_time",
        );
    }
}

/// Adds the crashes in group commits, some of them with a second crash while the node reopens its store.
fn add_commit_crashes(draft: &mut Draft) {
    // Cycling through a shuffled list covers every combination before any repeats.
    let mut combinations = all_commit_crashes();
    draft.dice("deck", 0).shuffle(&mut combinations);
    let hubs: Vec<NodeId> = draft.hubs.iter().map(|hub| hub.node).collect();
    let assignments = hubs.iter().copied().cycle().zip(combinations.into_iter().cycle());
    let dice_per_crash = draft.each_fault(&CRASHES.in_commit, "in-commit");
    for (mut dice, (hub, combination)) in dice_per_crash.into_iter().zip(assignments) {
        let CommitCrash { crash_kind, table, step } = combination;
        let node = dice.aim.and_then(|aim| aim.node).unwrap_or(hub);
        // A node of the steady traffic writes only one of the two tables, so accept either.
        let table = if dice.aim.is_some() { None } else { Some(table) };
        let awaited =
            Awaited { point: Point::Step { step, table }, occurrence: sample_occurrence(step, &mut dice) };
        let first_crash = draft.add_triggered_crash(awaited, None, node, crash_kind, &mut dice);
        if let Some((awaited, second_kind)) = sample_crash_in_open(draft, combination, &mut dice) {
            draft.add_triggered_crash(awaited, Some(first_crash), node, second_kind, &mut dice);
        }
    }
}

/// Decides whether the node crashes again while it reopens its store after `first`. If so, returns the point
/// and the kind of that second crash.
fn sample_crash_in_open(draft: &Draft, first: CommitCrash, dice: &mut Dice) -> Option<(Awaited, Death)> {
    // A record's marker is an empty file that is created after the record's rename. The next open writes a
    // marker only if the crash came between the two. That state is rare, so make the most of it by usually
    // crashing again during the open.
    let leaves_unmarked_record = first.crash_kind == Death::Process && first.step == Step::Renamed;
    // Swarm testing can scale this probability, or switch these crashes off.
    let swarm_intensity = draft.intensity(&CRASHES.in_open_per_mille);
    let mut in_open_per_mille = swarm_intensity.share(draft.roll(&CRASHES.in_open_per_mille, dice));
    if leaves_unmarked_record {
        in_open_per_mille = in_open_per_mille.max(MIN_IN_OPEN_AFTER_RENAME_PER_MILLE);
    }
    if !dice.per_mille(in_open_per_mille) || swarm_intensity.is_off() {
        return None;
    }
    let awaited = if leaves_unmarked_record && dice.per_mille(AT_MARKER_PER_MILLE) {
        Awaited { point: Point::Step { step: Step::OpenMarked, table: None }, occurrence: 1 }
    } else {
        sample_point_in_open(dice)
    };
    let power_per_mille =
        if leaves_unmarked_record { POWER_IN_OPEN_AFTER_RENAME_PER_MILLE } else { POWER_IN_OPEN_PER_MILLE };
    let crash_kind = if dice.per_mille(power_per_mille) { Death::Power } else { Death::Process };
    Some((awaited, crash_kind))
}

/// Samples which occurrence of a step triggers the crash. Early ones are preferred, so that most triggers
/// fire.
fn sample_occurrence(step: Step, dice: &mut Dice) -> u32 {
    // Each pair is (occurrence, weight).
    match step {
        Step::Gathering => dice.weighted(&[(1, 3), (2, 3), (3, 2), (4, 1), (6, 1)]),
        // The first batch of a boot often has only one record, so prefer a later temporary file.
        Step::TemporaryFlushed => dice.weighted(&[(1, 1), (2, 4), (3, 3), (4, 1), (6, 1)]),
        Step::Renamed => dice.weighted(&[(1, 3), (2, 3), (3, 2), (5, 1)]),
        _ => dice.weighted(&[(1, 5), (2, 3), (3, 1)]),
    }
}

/// Samples a point that a node reaches while it opens its store.
fn sample_point_in_open(dice: &mut Dice) -> Awaited {
    // `None` is a disk operation instead of a step.
    let weighted_steps = [
        (None, 6),
        (Some(Step::OpenDirectoryFlushed), 2),
        (Some(Step::OpenMarked), 2),
        (Some(Step::OpenTemporaryRemoved), 1),
        (Some(Step::Opened), 1),
    ];
    let Some(step) = dice.weighted(&weighted_steps) else { return sample_operation(dice) };
    // Each pair is (occurrence, weight).
    let occurrence = match step {
        Step::OpenDirectoryFlushed => dice.weighted(&[(1, 2), (2, 1), (3, 1)]),
        Step::OpenMarked => dice.weighted(&[(1, 2), (2, 1)]),
        _ => 1,
    };
    Awaited { point: Point::Step { step, table: None }, occurrence }
}

/// Samples one of the next disk operations. Half of the crashes count every operation, and half count
/// consecutive operations of one kind once.
fn sample_operation(dice: &mut Dice) -> Awaited {
    let phase = *dice.pick(&[Phase::Before, Phase::Partly, Phase::After]).expect("there are three phases");
    let point = if dice.per_mille(500) { Point::Operation(phase) } else { Point::OperationKind(phase) };
    Awaited { point, occurrence: dice.between(1, OPERATIONS_AHEAD) as u32 }
}

impl Draft {
    fn sample_crash_kind(&self, dice: &mut Dice) -> Death {
        if self.chance(&CRASHES.power_per_mille, dice) { Death::Power } else { Death::Process }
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
        // Without steady traffic, the start and deadline are placeholders that `crash_times` replaces.
        let start_us = dice.aim.map_or(0, |aim| aim.at_us);
        self.add_crash(When::Time { us: start_us }, node, crash_kind, dice);
        let crash = self.faults.last_mut().expect("a crash was just added");
        crash.until_us = dice.aim.map(|aim| aim.deadline_us);
        let fault = crash.id;
        self.triggers.push(Trigger {
            fault,
            on: awaited.point,
            count: awaited.occurrence,
            after: earlier_crash,
        });
        fault
    }

    /// Adds a crash, and limits its downtime so that the node is back well before any message must be
    /// delivered.
    pub fn add_crash(&mut self, at: When, node: NodeId, crash_kind: Death, dice: &mut Dice) {
        // Steady traffic and `time.fit_faults` both size the fault period to hold the faults.
        let is_period_fitted = self.steady.is_some() || self.fits_faults();
        // `remedy` is the advice to report if the downtime has to be shortened.
        let (max_down_us, remedy) = match at {
            When::Time { us } if is_period_fitted => (self.chaos_us.saturating_sub(us), LONGER_CHAOS),
            _ => {
                // A small part of both the fault period and the fault-free period after it.
                let settle_us = self.end_us - self.chaos_us;
                ((self.chaos_us / 10).min(settle_us / 8), "set time.fit_faults to 1")
            }
        };
        let requested_us = self.roll(&CRASHES.down_us, dice);
        let down_us =
            self.limit_and_report(&CRASHES.down_us, requested_us, max_down_us.max(1), remedy).max(1);
        self.uses_down_time = true;
        self.fault(at, None, FaultKind::Crash { node, death: crash_kind, down_us, survivors: None });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_combination_of_kind_table_and_phase_occurs_once() {
        let crashes = all_commit_crashes();
        // 2 kinds of crash, 2 tables and 5 phases.
        assert_eq!(crashes.len(), 20);
        assert!(crashes.iter().enumerate().all(|(index, crash)| !crashes[..index].contains(crash)));
    }
}
