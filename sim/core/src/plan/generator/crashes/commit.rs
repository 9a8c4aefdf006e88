//! Generates crashes at a step of a group commit, and second crashes in the recovery from them.
//!
//! These crashes strike the hubs.

use super::{Awaited, sample_operation};
use crate::plan::crash_model::Point;
use crate::plan::keys::CRASHES;
use crate::plan::{Death, Dice, Draft, Table};
use crate::units::NodeId;
use groundhog_engine::host::observe::Step;

/// The least probability of a second crash during the open, after a process crash at a rename.
const MIN_IN_OPEN_AFTER_RENAME_PER_MILLE: u64 = 700;

/// After a process crash at a rename, the share of second crashes that strike just when the open has written
/// the missing marker.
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

impl CommitCrash {
    /// Whether this crash leaves a record without its marker, which is created after the record's rename.
    /// Only then does the next open write a marker. That state is rare, so the generator usually adds a
    /// second crash during that open.
    fn leaves_unmarked_record(self) -> bool {
        self.crash_kind == Death::Process && self.step == Step::Renamed
    }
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

/// Adds the crashes in group commits, some of them with a second crash while the node reopens its store.
pub(super) fn add_commit_crashes(draft: &mut Draft) {
    let mut combinations = all_commit_crashes();
    draft.dice("deck", 0).shuffle(&mut combinations);
    let hubs: Vec<NodeId> = draft.hubs.iter().map(|hub| hub.node).collect();
    // The crashes go to the hubs in turn, so there are none without a hub. Cycling through the shuffled list
    // covers every combination before any repeats.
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
    let leaves_unmarked_record = first.leaves_unmarked_record();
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
