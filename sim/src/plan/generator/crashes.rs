//! Generates crashes: in group commits at the hubs and in the recovery from those, and at disk operations, polls and times.
//!
//! All but the timed ones wait for a [`Trigger`], whose start `crash_times` sets once the workload is known.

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

/// The phases of a batch over which crashes are spread.
const PHASES: [Step; 5] =
    [Step::Gathering, Step::TemporaryFlushed, Step::Renamed, Step::DirectoryFlushed, Step::BeforeRelease];

/// Every combination of crash kind, table and phase of a group commit.
fn commit_crash_points() -> Vec<(Death, Table, Step)> {
    let of = |death| [Table::Sender, Table::Receiver].map(|table| PHASES.map(|step| (death, table, step)));
    [Death::Process, Death::Power].into_iter().flat_map(of).flatten().collect()
}

pub(super) fn draw(draft: &mut Draft) {
    in_commit(draft);
    for mut dice in draft.each_fault(&CRASHES.at_operation, "at-operation") {
        let node = draft.busy_node(&mut dice);
        let point = operation(&mut dice);
        let death = draft.sample_crash_kind(&mut dice);
        draft.add_triggered_crash(point, None, node, death, &mut dice);
    }
    for mut dice in draft.each_fault(&CRASHES.at_poll, "at-poll") {
        let node = draft.busy_node(&mut dice);
        let point = (Point::Poll, dice.between(1, POLLS_AHEAD) as u32);
        let death = draft.sample_crash_kind(&mut dice);
        draft.add_triggered_crash(point, None, node, death, &mut dice);
    }
    for mut dice in draft.each_fault(&CRASHES.at_time, "at-time") {
        let node = draft.busy_node(&mut dice);
        let us = draft.start_us(&mut dice, draft.chaos_us * 9 / 10 + 1, 0);
        let death = draft.sample_crash_kind(&mut dice);
        draft.add_crash(When::Time { us }, node, death, &mut dice);
    }
}

pub(super) fn recent_replays(draft: &Draft) -> u32 {
    let key = &CRASH_REPLAYS.recent_replays;
    draft.roll(key, &mut draft.dice(key.path, 0))
}

/// Reports a down time that no fault uses. Under swarm the crashes of a seed can be off on purpose.
pub(super) fn check_down_time(draft: &Draft) {
    if !draft.uses_down_time && draft.levels.is_empty() {
        draft.unused(
            &[CRASHES.down_us.path, CRASH_REPLAYS.recent_replays.path],
            "the seed has no crash; set crashes.at_time",
        );
    }
}

fn in_commit(draft: &mut Draft) {
    let in_open_intensity = draft.intensity(&CRASHES.in_open_per_mille);
    let mut deck = commit_crash_points();
    draft.dice("deck", 0).shuffle(&mut deck);
    let hubs: Vec<NodeId> = draft.hubs.iter().map(|hub| hub.node).collect();
    let crashes = draft.each_fault(&CRASHES.in_commit, "in-commit");
    for ((mut dice, hub), (death, table, step)) in
        crashes.into_iter().zip(hubs.iter().copied().cycle()).zip(deck.into_iter().cycle())
    {
        let node = dice.aim.and_then(|aim| aim.node).unwrap_or(hub);
        // A node of the steady traffic writes only one of the two tables.
        let table = dice.aim.is_none().then_some(table);
        let point = (Point::Step { step, table }, step_count(step, &mut dice));
        let crash = draft.add_triggered_crash(point, None, node, death, &mut dice);
        // The next open writes a marker only for a record that was renamed and never marked. That state is
        // rare, so usually crash again during the open.
        let unmarked = death == Death::Process && step == Step::Renamed;
        let in_open_per_mille = in_open_intensity.share(draft.roll(&CRASHES.in_open_per_mille, &mut dice));
        let in_open_per_mille = if unmarked { in_open_per_mille.max(700) } else { in_open_per_mille };
        if dice.per_mille(in_open_per_mille) && !in_open_intensity.is_off() {
            let point = if unmarked && dice.per_mille(850) {
                (Point::Step { step: Step::OpenMarked, table: None }, 1)
            } else {
                in_open(&mut dice)
            };
            let is_power = dice.per_mille(if unmarked { 900 } else { 750 });
            let death = if is_power { Death::Power } else { Death::Process };
            draft.add_triggered_crash(point, Some(crash), node, death, &mut dice);
        }
    }
}

/// Samples which occurrence of a step triggers the crash. Early ones are preferred, so that most triggers
/// fire.
fn step_count(step: Step, dice: &mut Dice) -> u32 {
    match step {
        Step::Gathering => dice.weighted(&[(1, 3), (2, 3), (3, 2), (4, 1), (6, 1)]),
        // The first batch of an incarnation often has only one record, so prefer a later temporary file.
        Step::TemporaryFlushed => dice.weighted(&[(1, 1), (2, 4), (3, 3), (4, 1), (6, 1)]),
        Step::Renamed => dice.weighted(&[(1, 3), (2, 3), (3, 2), (5, 1)]),
        _ => dice.weighted(&[(1, 5), (2, 3), (3, 1)]),
    }
}

/// A point in the opening of a store, and which occurrence of it.
fn in_open(dice: &mut Dice) -> (Point, u32) {
    let step = |step, count| (Point::Step { step, table: None }, count);
    match dice.weighted(&[(0, 6), (1, 2), (2, 2), (3, 1), (4, 1)]) {
        0 => operation(dice),
        1 => step(Step::OpenDirectoryFlushed, dice.weighted(&[(1, 2), (2, 1), (3, 1)])),
        2 => step(Step::OpenMarked, dice.weighted(&[(1, 2), (2, 1)])),
        3 => step(Step::OpenTemporaryRemoved, 1),
        _ => step(Step::Opened, 1),
    }
}

/// One of the next disk operations. Half of the crashes are spread over operations, and half over their kinds.
fn operation(dice: &mut Dice) -> (Point, u32) {
    let phase = phase(dice);
    let point = if dice.per_mille(500) { Point::Operation(phase) } else { Point::OperationKind(phase) };
    (point, dice.between(1, OPERATIONS_AHEAD) as u32)
}

fn phase(dice: &mut Dice) -> Phase {
    *dice.pick(&[Phase::Before, Phase::Partly, Phase::After]).expect("there are three phases")
}

impl Draft {
    fn sample_crash_kind(&self, dice: &mut Dice) -> Death {
        if self.chance(&CRASHES.power_per_mille, dice) { Death::Power } else { Death::Process }
    }

    /// Adds a crash with a trigger, and returns its id in the draft.
    fn add_triggered_crash(
        &mut self,
        (on, count): (Point, u32),
        after: Option<FaultId>,
        node: NodeId,
        death: Death,
        dice: &mut Dice,
    ) -> FaultId {
        self.add_crash(When::Time { us: dice.aim.map_or(0, |aim| aim.at_us) }, node, death, dice);
        let crash = self.faults.last_mut().expect("a crash was just added");
        crash.until_us = dice.aim.map(|aim| aim.deadline_us);
        let fault = crash.id;
        self.triggers.push(Trigger { fault, on, count, after });
        fault
    }

    /// Adds a crash, and limits its downtime so that the node is back well before any message must be
    /// delivered.
    pub fn add_crash(&mut self, at: When, node: NodeId, death: Death, dice: &mut Dice) {
        let (longest, remedy) = match at {
            When::Time { us } if self.steady.is_some() || self.restart_margin_us.is_some() => {
                (self.chaos_us.saturating_sub(us), LONGER_CHAOS)
            }
            _ => ((self.chaos_us / 10).min((self.end_us - self.chaos_us) / 8), "set time.fit_faults to 1"),
        };
        let longest = longest.max(1);
        let down_us =
            self.at_most(&CRASHES.down_us, self.roll(&CRASHES.down_us, dice), longest, remedy).max(1);
        self.uses_down_time = true;
        self.fault(at, None, FaultKind::Crash { node, death, down_us, survivors: None });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_combination_of_kind_table_and_phase_occurs_once() {
        let points = commit_crash_points();
        assert_eq!(points.len(), 20);
        assert!(points.iter().enumerate().all(|(at, point)| !points[..at].contains(point)));
    }
}
