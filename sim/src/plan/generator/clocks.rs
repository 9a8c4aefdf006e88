//! Generates the nodes of a plan with their clocks, and the clock faults.
//!
//! A protection may declare a *tolerance*: the largest difference between two clocks that it supports. Each
//! node then has an *allowance* of half the tolerance. Every clock error uses up part of it, and an error
//! that exceeds the rest is reduced.
//!
//! [`Draft`] is the plan that is being generated, and [`Dice`] is a seeded random stream. [`Draft::roll`]
//! samples a scenario key, and [`Draft::intensity`] scales a sampled value for swarm testing.

use super::machines::MACHINES;
use super::{Draft, Span};
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::series::keys::Target;
use crate::plan::{ClockFault, ClockPlan, Death, Dice, FaultKind, Key, NodePlan, When};
use crate::units::{EPOCH_MS, MAX_DRIFT_PPM, NodeId};
use std::ops::RangeInclusive;

/// The largest error that a key can request: the time from 1970 to the start of a run.
const MAX_ERROR_MS: i64 = EPOCH_MS.cast_signed();

/// The part of each allowance that is left unused, to absorb rounding: wall clocks count whole milliseconds,
/// which can also delay a correction.
const MARGIN_MS: i64 = 5;

/// A rate error of 1 ppm adds up to 1 ms in this many microseconds.
const US_PER_MS_AT_1_PPM: u64 = 1_000_000_000;

/// The range of a protection's tolerance. Its maximum permits a clock in 1970.
pub const TOLERANCE_MS: RangeInclusive<i64> = 0..=2 * (MAX_ERROR_MS + MARGIN_MS);

/// The configuration field in which a protection declares its tolerance.
const TOLERANCE_FIELD: &str = "clock_tolerance_ms";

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
    /// Indexed by node.
    left_ms: Vec<i64>,
    /// The advice that is reported with a reduced error.
    remedy: String,
}

impl Allowance {
    fn new(draft: &Draft) -> Self {
        let tolerance_ms = draft.config.fields().get(TOLERANCE_FIELD).and_then(serde_json::Value::as_i64);
        let per_node_ms = tolerance_ms.map_or(i64::MAX, |tolerance_ms| (tolerance_ms / 2 - MARGIN_MS).max(0));
        // Find the full path of the tolerance's scenario key, to name it in the remedy.
        let mut paths = draft.scenario.protection.vocabulary().keys().map(|key| key.path);
        let key = paths.find(|path| path.ends_with(TOLERANCE_FIELD)).unwrap_or(TOLERANCE_FIELD);
        // `more` lists the nodes that were added to those of the scenario, such as the senders of steady
        // traffic.
        let extra_nodes = draft.more.len();
        Self {
            left_ms: vec![per_node_ms; draft.scenario.nodes as usize + extra_nodes],
            remedy: format!("raise {key} above twice the sum of a node's clock errors"),
        }
    }

    /// Takes as much of `wanted_ms` as the node has left, and returns that amount. Reports a reduction under
    /// `key`.
    fn take(&mut self, draft: &Draft, key: &Key, node: NodeId, wanted_ms: i64) -> i64 {
        let left_ms = &mut self.left_ms[node.index()];
        let granted_ms = wanted_ms.clamp(-*left_ms, *left_ms);
        *left_ms -= granted_ms.abs();
        draft.report_change(key.path, wanted_ms, granted_ms, &self.remedy);
        granted_ms
    }

    /// Like [`Self::take`], for a rate error that accumulates over `duration_us`.
    fn take_drift(
        &mut self,
        draft: &Draft,
        key: &Key,
        node: NodeId,
        wanted_ppm: i64,
        duration_us: u64,
    ) -> i32 {
        // Swarm can multiply a legal value beyond what a clock supports.
        let wanted_ppm = i128::from(wanted_ppm.clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM));
        let left_ms = &mut self.left_ms[node.index()];
        let duration_us = i128::from(duration_us.max(1));
        let max_ppm = i128::from(*left_ms) * i128::from(US_PER_MS_AT_1_PPM) / duration_us;
        let ppm = wanted_ppm.clamp(-max_ppm, max_ppm);
        let used_ms = (ppm.abs() * duration_us).unsigned_abs().div_ceil(u128::from(US_PER_MS_AT_1_PPM));
        *left_ms = left_ms.saturating_sub(i64::try_from(used_ms).unwrap_or(i64::MAX)).max(0);
        draft.report_change(key.path, wanted_ppm, ppm, &self.remedy);
        i32::try_from(ppm).expect("the key's range fits")
    }
}

/// Generates the nodes, and adds their clock faults to the draft.
pub(super) fn generate_nodes(draft: &mut Draft) -> Vec<NodePlan> {
    let mut allowance = Allowance::new(draft);
    let scenario_nodes = draft.scenario.nodes as u16;
    let mut nodes: Vec<NodePlan> =
        (0..scenario_nodes).map(|id| sample_node(draft, NodeId(id), &mut allowance)).collect();
    // `draft.more` has an entry for each extra node: the node that it copies, or its own id if it is
    // independent.
    for (original, id) in draft.more.iter().zip(scenario_nodes..) {
        let id = NodeId(id);
        if *original == id {
            nodes.push(sample_node(draft, id, &mut allowance));
        } else {
            allowance.left_ms[id.index()] = allowance.left_ms[original.index()];
            nodes.push(NodePlan { id, ..nodes[original.index()].clone() });
        }
    }
    add_faults(draft, &mut allowance);
    nodes
}

/// Samples a node's cores, and the clock errors that it has from the start or after each boot.
fn sample_node(draft: &Draft, node: NodeId, allowance: &mut Allowance) -> NodePlan {
    let mut dice = draft.dice("node", u64::from(node.0));
    let cores = draft.roll(&MACHINES.cores, &mut dice);
    let mut clock = ClockPlan::default();

    // With steady traffic, skew affects the senders by default.
    let per_mille = draft.roll(&CLOCKS.skewed_per_mille, &mut dice);
    let is_skewed = draft.is_in_share(&CLOCKS.skewed_per_mille, per_mille, Target::Senders, node, &mut dice);
    if is_skewed {
        let offset_ms = draft.intensity(&CLOCKS.offset_ms).size(draft.roll(&CLOCKS.offset_ms, &mut dice));
        clock.offset_ms = allowance.take(draft, &CLOCKS.offset_ms, node, offset_ms);
        let ppm = draft.intensity(&CLOCKS.drift_ppm).size(draft.roll(&CLOCKS.drift_ppm, &mut dice));
        clock.drift_ppm = allowance.take_drift(draft, &CLOCKS.drift_ppm, node, ppm, draft.end_us);
    }

    // With steady traffic, a wrong clock at boot affects the receiver by default.
    let share_key = &CLOCKS.wrong_at_boot_per_mille;
    let per_mille = draft.intensity(share_key).share(draft.roll(share_key, &mut dice));
    let is_wrong_at_boot = draft.is_in_share(share_key, per_mille, Target::Receiver, node, &mut dice);
    if is_wrong_at_boot {
        let wanted_ms = draft.roll(&CLOCKS.wrong_at_boot_ms, &mut dice);
        clock.wrong_at_boot_ms = allowance.take(draft, &CLOCKS.wrong_at_boot_ms, node, wanted_ms);
        if clock.wrong_at_boot_ms != 0 {
            // At least 1, because 0 means that the clock is correct at boot.
            clock.corrected_after_us = draft.roll::<u64>(&CLOCKS.corrected_after_us, &mut dice).max(1);
        }
    }
    NodePlan { id: node, cores, clock }
}

/// One kind of clock fault.
struct ClockFaultKind {
    /// The key that sets the number of these faults.
    count_key: &'static Key,
    /// The name of their random streams.
    purpose: &'static str,
    build: BuildFault,
}

/// Builds a clock fault for a node within a span of time. Returns `None` if the fault would have no effect,
/// for example because the node's allowance is used up.
type BuildFault = fn(&Draft, &mut Allowance, NodeId, Span, &mut Dice) -> Option<BuiltFault>;

struct BuiltFault {
    fault: ClockFault,
    /// `None` for a fault without a duration.
    until_us: Option<u64>,
}

const FAULT_KINDS: [ClockFaultKind; 5] = [
    ClockFaultKind { count_key: &CLOCKS.steps, purpose: "clock-step", build: build_step },
    ClockFaultKind { count_key: &CLOCKS.drifts, purpose: "clock-drift", build: build_drift },
    ClockFaultKind { count_key: &CLOCKS.freezes, purpose: "clock-freeze", build: build_freeze },
    ClockFaultKind { count_key: &CLOCKS.pauses, purpose: "clock-pause", build: build_pause },
    ClockFaultKind { count_key: &CLOCKS.snapshots, purpose: "snapshot", build: build_snapshot },
];

fn build_step(
    draft: &Draft,
    allowance: &mut Allowance,
    node: NodeId,
    _: Span,
    dice: &mut Dice,
) -> Option<BuiltFault> {
    let wanted_ms = draft.roll(&CLOCKS.step_ms, dice);
    let by_ms = allowance.take(draft, &CLOCKS.step_ms, node, wanted_ms);
    (by_ms != 0).then_some(BuiltFault { fault: ClockFault::Step { by_ms }, until_us: None })
}

fn build_drift(
    draft: &Draft,
    allowance: &mut Allowance,
    node: NodeId,
    span: Span,
    dice: &mut Dice,
) -> Option<BuiltFault> {
    let duration_us = span.until_us - span.from_us;
    let wanted_ppm = draft.roll(&CLOCKS.drifts_ppm, dice);
    let ppm = allowance.take_drift(draft, &CLOCKS.drifts_ppm, node, wanted_ppm, duration_us);
    (ppm != 0).then_some(BuiltFault { fault: ClockFault::Drift { ppm }, until_us: Some(span.until_us) })
}

/// A frozen clock falls behind by the duration of the freeze, so the allowance limits that duration.
fn build_freeze(
    draft: &Draft,
    allowance: &mut Allowance,
    node: NodeId,
    span: Span,
    _: &mut Dice,
) -> Option<BuiltFault> {
    let wanted_ms = i64::try_from((span.until_us - span.from_us).div_ceil(1_000)).unwrap_or(i64::MAX);
    let duration_us = allowance.take(draft, &CLOCKS.lasts_ms, node, wanted_ms).unsigned_abs() * 1_000;
    let until_us = span.until_us.min(span.from_us + duration_us);
    (until_us > span.from_us).then_some(BuiltFault { fault: ClockFault::Freeze, until_us: Some(until_us) })
}

/// The wall clock keeps running during a pause, so this takes nothing from the allowance.
fn build_pause(_: &Draft, _: &mut Allowance, _: NodeId, span: Span, _: &mut Dice) -> Option<BuiltFault> {
    Some(BuiltFault { fault: ClockFault::Pause, until_us: Some(span.until_us) })
}

fn build_snapshot(
    draft: &Draft,
    allowance: &mut Allowance,
    node: NodeId,
    _: Span,
    dice: &mut Dice,
) -> Option<BuiltFault> {
    let wanted_ms = draft.roll(&CLOCKS.snapshot_behind_ms, dice);
    let by_ms = allowance.take(draft, &CLOCKS.snapshot_behind_ms, node, wanted_ms).unsigned_abs();
    (by_ms != 0).then_some(BuiltFault { fault: ClockFault::BehindAtBoot { by_ms }, until_us: None })
}

fn add_faults(draft: &mut Draft, allowance: &mut Allowance) {
    for ClockFaultKind { count_key, purpose, build } in FAULT_KINDS {
        // Each fault has its own random stream.
        for mut dice in draft.each_fault(count_key, purpose) {
            // A clock fault matters only at a node that has work.
            let node = draft.busy_node(&mut dice);
            let lasts_ms = draft.roll(&CLOCKS.lasts_ms, &mut dice);
            let span = draft.span(&mut dice, lasts_ms);
            let Some(BuiltFault { fault, until_us }) = build(draft, allowance, node, span, &mut dice) else {
                continue;
            };
            if until_us.is_some() {
                draft.report_if_shortened(&CLOCKS.lasts_ms, lasts_ms, span);
            }
            draft.fault(When::Time { us: span.from_us }, until_us, FaultKind::Clock { node, fault });
            if let ClockFault::BehindAtBoot { .. } = fault {
                // This fault takes effect at the next boot, so cause one.
                draft.add_crash(When::Time { us: span.from_us + 1 }, node, Death::Power, &mut dice);
            }
        }
    }
}
