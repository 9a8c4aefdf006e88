//! Generates the clock faults that occur during a run: steps, drifts, freezes, pauses and restarts from a
//! snapshot.
//!
//! Each fault takes its error from the node's `Allowance`, and is reduced if too little is left.

use super::allowance::Allowance;
use crate::plan::keys::CLOCKS;
use crate::plan::{ClockFault, Death, Dice, Draft, FaultKind, Key, Span, When};
use crate::units::NodeId;

pub(super) fn add_faults(draft: &mut Draft, allowance: &mut Allowance) {
    for ClockFaultKind { count_key, purpose, build } in FAULT_KINDS {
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

struct ClockFaultKind {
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

/// Models a machine that restarts from an old snapshot, so that its wall clock is behind. The fault has no
/// end of its own, so the error lasts until all faults end.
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
