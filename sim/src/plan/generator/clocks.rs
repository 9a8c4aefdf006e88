//! Clocks and their faults, limited by the protection's tolerance if it declares one. Each node may then be wrong by half of the
//! tolerance, and each of its faults uses up part of that allowance.

use super::machines::MACHINES;
use super::{Draft, Span};
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::series::keys::Target;
use crate::plan::{ClockFault, ClockPlan, Death, Dice, FaultKind, Key, NodePlan, When};
use crate::units::{EPOCH_MS, MAX_DRIFT_PPM, NodeId};
use std::ops::RangeInclusive;

/// The largest error that a key can request: the time from 1970 to the start of a run.
const MAX_ERROR_MS: i64 = EPOCH_MS.cast_signed();

/// Wall clocks count whole milliseconds, and a correction can be late by a rounding, so each node keeps this margin.
const MARGIN_MS: i64 = 5;

/// The range of a protection's tolerance. Its maximum permits a clock in 1970.
pub const TOLERANCE_MS: RangeInclusive<i64> = 0..=2 * (MAX_ERROR_MS + MARGIN_MS);

/// The configuration field in which a protection declares its tolerance.
const TOLERANCE: &str = "clock_tolerance_ms";

crate::section! {
    /// Clocks. If the protection has a key `clock_tolerance_ms`, faults are reduced so that any two clocks stay within it.
    CLOCKS Clocks clocks {
        /// Share of nodes whose clocks are skewed from the start, per 1,000.
        skewed_per_mille = 0, PER_MILLE;
        /// Wall clock offset of a skewed node, in milliseconds.
        offset_ms = 0, -MAX_ERROR_MS..=MAX_ERROR_MS
            => "clock-offsets" x 2 "Wall clocks that are wrong from the start." with skewed_per_mille;
        /// Clock rate error of a skewed node, in parts per million; positive is fast.
        drift_ppm = 0, -500_000..=500_000
            => "clock-drift" x 3 "Clocks that run too fast or too slow from the start." with skewed_per_mille;
        /// Share of nodes whose wall clock is wrong after each boot until it is corrected, per 1,000.
        wrong_at_boot_per_mille = 0, PER_MILLE
            => "clocks-wrong-at-boot" x 3 "Wall clocks that are wrong after each boot until they are corrected.";
        /// Error of a clock that is wrong at boot, in milliseconds. The minimum sets the clock to 1970.
        wrong_at_boot_ms = 0, -MAX_ERROR_MS..=MAX_ERROR_MS;
        /// Time from a boot until a wrong clock is corrected, in microseconds.
        corrected_after_us = 200_000, TIME_US;
        /// Number of wall clock steps.
        steps = 0, COUNT => "clock-steps" x 3 "Wall clocks that jump forward or back.";
        /// Size of a wall clock step, in milliseconds; negative is backwards.
        step_ms = 0, -MAX_ERROR_MS..=MAX_ERROR_MS;
        /// Periods in which a clock runs too fast or too slow.
        drifts = 0, COUNT => "clock-drift-times" x 3 "Periods in which a clock runs too fast or too slow.";
        /// Clock rate error during a drift period, in parts per million; positive is fast.
        drifts_ppm = 50_000, -500_000..=500_000;
        /// Periods in which a wall clock is frozen.
        freezes = 0, COUNT => "clock-freezes" x 3 "Periods in which a wall clock is frozen.";
        /// Periods in which a machine is paused.
        pauses = 0, COUNT => "clock-pauses" x 3 "Periods in which a machine is paused.";
        /// Restarts from a snapshot: the wall clock is behind when the node boots again.
        snapshots = 0, COUNT => "snapshots" x 3 "Restarts from a snapshot, with a wall clock that is behind.";
        /// Wall clock lag after a restart from a snapshot, in milliseconds.
        snapshot_behind_ms = 500, 0..=MAX_ERROR_MS;
        /// How long a drift, freeze or pause lasts, in milliseconds.
        lasts_ms = 300, TIME_MS;
    }
}

/// The clock error that each node may still be given.
struct Allowance {
    left_ms: Vec<i64>,
    remedy: String,
}

impl Allowance {
    fn new(draft: &Draft) -> Self {
        let tolerance_ms = draft.config.fields().get(TOLERANCE).and_then(serde_json::Value::as_i64);
        let per_node_ms = tolerance_ms.map_or(i64::MAX, |tolerance_ms| (tolerance_ms / 2 - MARGIN_MS).max(0));
        let mut paths = draft.scenario.protection.vocabulary().keys().map(|key| key.path);
        let key = paths.find(|path| path.ends_with(TOLERANCE)).unwrap_or(TOLERANCE);
        Self {
            left_ms: vec![per_node_ms; draft.scenario.nodes as usize + draft.more.len()],
            remedy: format!("raise {key} above twice the sum of a node's clock errors"),
        }
    }

    /// Takes as much of `wanted_ms` as the node has left, and reports a cut under `key`.
    fn take(&mut self, draft: &Draft, key: &Key, node: NodeId, wanted_ms: i64) -> i64 {
        let left = &mut self.left_ms[node.index()];
        let given = wanted_ms.clamp(-*left, *left);
        *left -= given.abs();
        draft.changed(key.path, wanted_ms, given, &self.remedy);
        given
    }

    /// Like [`Self::take`], for a rate error that accumulates over `lasts_us`.
    fn take_drift(&mut self, draft: &Draft, key: &Key, node: NodeId, wanted_ppm: i64, lasts_us: u64) -> i32 {
        // Swarm can multiply a legal value beyond what a clock supports.
        let wanted_ppm = i128::from(wanted_ppm.clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM));
        let left_ms = &mut self.left_ms[node.index()];
        let lasts_us = i128::from(lasts_us.max(1));
        let most_ppm = i128::from(*left_ms) * 1_000_000_000 / lasts_us;
        let ppm = wanted_ppm.clamp(-most_ppm, most_ppm);
        let used_ms = (ppm.abs() * lasts_us).unsigned_abs().div_ceil(1_000_000_000);
        *left_ms = left_ms.saturating_sub(i64::try_from(used_ms).unwrap_or(i64::MAX)).max(0);
        draft.changed(key.path, wanted_ppm, ppm, &self.remedy);
        i32::try_from(ppm).expect("the key's range fits")
    }
}

/// Generates the nodes, and adds their clock faults to the draft.
pub(super) fn draw(draft: &mut Draft) -> Vec<NodePlan> {
    let mut allowance = Allowance::new(draft);
    let nodes = (0..draft.scenario.nodes as u16).map(NodeId);
    let mut nodes: Vec<NodePlan> = nodes.map(|node| node_plan(draft, node, &mut allowance)).collect();
    for (like, id) in draft.more.iter().zip(draft.scenario.nodes as u16..) {
        let id = NodeId(id);
        if *like == id {
            nodes.push(node_plan(draft, id, &mut allowance));
        } else {
            allowance.left_ms[id.index()] = allowance.left_ms[like.index()];
            nodes.push(NodePlan { id, ..nodes[like.index()].clone() });
        }
    }
    faults(draft, &mut allowance);
    nodes
}

fn node_plan(draft: &Draft, node: NodeId, allowance: &mut Allowance) -> NodePlan {
    let mut dice = draft.dice("node", u64::from(node.0));
    let cores = draft.roll(&MACHINES.cores, &mut dice);
    let mut clock = ClockPlan::default();
    let per_mille = draft.roll(&CLOCKS.skewed_per_mille, &mut dice);
    if draft.is_in_share(&CLOCKS.skewed_per_mille, per_mille, Target::Senders, node, &mut dice) {
        let offset_ms = draft.intensity(&CLOCKS.offset_ms).size(draft.roll(&CLOCKS.offset_ms, &mut dice));
        clock.offset_ms = allowance.take(draft, &CLOCKS.offset_ms, node, offset_ms);
        let ppm = draft.intensity(&CLOCKS.drift_ppm).size(draft.roll(&CLOCKS.drift_ppm, &mut dice));
        clock.drift_ppm = allowance.take_drift(draft, &CLOCKS.drift_ppm, node, ppm, draft.end_us);
    }
    let wrong_at_boot = &CLOCKS.wrong_at_boot_per_mille;
    let per_mille = draft.intensity(wrong_at_boot).share(draft.roll(wrong_at_boot, &mut dice));
    if draft.is_in_share(wrong_at_boot, per_mille, Target::Receiver, node, &mut dice) {
        clock.wrong_at_boot_ms = allowance.take(
            draft,
            &CLOCKS.wrong_at_boot_ms,
            node,
            draft.roll(&CLOCKS.wrong_at_boot_ms, &mut dice),
        );
        if clock.wrong_at_boot_ms != 0 {
            clock.corrected_after_us = draft.roll::<u64>(&CLOCKS.corrected_after_us, &mut dice).max(1);
        }
    }
    NodePlan { id: node, cores, clock }
}

/// Builds a clock fault for a node, with its end time if it has one. Returns `None` if the fault would have
/// no effect, for example because the node's allowance is used up.
type BuildFault = fn(&Draft, &mut Allowance, NodeId, Span, &mut Dice) -> Option<(ClockFault, Option<u64>)>;

/// Each kind of clock fault: its key, the purpose of its random stream, and its constructor.
const FAULT_KINDS: [(&Key, &str, BuildFault); 5] = [
    (&CLOCKS.steps, "clock-step", |draft, allowance, node, _, dice| {
        let by_ms = allowance.take(draft, &CLOCKS.step_ms, node, draft.roll(&CLOCKS.step_ms, dice));
        (by_ms != 0).then_some((ClockFault::Step { by_ms }, None))
    }),
    (&CLOCKS.drifts, "clock-drift", |draft, allowance, node, span, dice| {
        let lasts_us = span.until_us - span.from_us;
        let ppm = allowance.take_drift(
            draft,
            &CLOCKS.drifts_ppm,
            node,
            draft.roll(&CLOCKS.drifts_ppm, dice),
            lasts_us,
        );
        (ppm != 0).then_some((ClockFault::Drift { ppm }, Some(span.until_us)))
    }),
    (&CLOCKS.freezes, "clock-freeze", |draft, allowance, node, span, _| {
        let wanted_ms = i64::try_from((span.until_us - span.from_us).div_ceil(1_000)).unwrap_or(i64::MAX);
        let lasts_us = allowance.take(draft, &CLOCKS.lasts_ms, node, wanted_ms).unsigned_abs() * 1_000;
        let until_us = span.until_us.min(span.from_us + lasts_us);
        (until_us > span.from_us).then_some((ClockFault::Freeze, Some(until_us)))
    }),
    (&CLOCKS.pauses, "clock-pause", |_, _, _, span, _| Some((ClockFault::Pause, Some(span.until_us)))),
    (&CLOCKS.snapshots, "snapshot", |draft, allowance, node, _, dice| {
        let by_ms = allowance
            .take(draft, &CLOCKS.snapshot_behind_ms, node, draft.roll(&CLOCKS.snapshot_behind_ms, dice))
            .unsigned_abs();
        (by_ms != 0).then_some((ClockFault::BehindAtBoot { by_ms }, None))
    }),
];

fn faults(draft: &mut Draft, allowance: &mut Allowance) {
    for (key, purpose, build_fault) in FAULT_KINDS {
        for mut dice in draft.each_fault(key, purpose) {
            let node = draft.busy_node(&mut dice);
            let lasts_ms = draft.roll(&CLOCKS.lasts_ms, &mut dice);
            let span = draft.span(&mut dice, lasts_ms);
            let Some((fault, until_us)) = build_fault(draft, allowance, node, span, &mut dice) else {
                continue;
            };
            if until_us.is_some() {
                draft.reported(&CLOCKS.lasts_ms, lasts_ms, span);
            }
            draft.fault(When::Time { us: span.from_us }, until_us, FaultKind::Clock { node, fault });
            if let ClockFault::BehindAtBoot { .. } = fault {
                draft.add_crash(When::Time { us: span.from_us + 1 }, node, Death::Power, &mut dice);
            }
        }
    }
}
