//! Generates the nodes of a plan with their clocks, and the clock faults.
//!
//! Every clock error is taken from the node's `Allowance`, which reduces it if the protection's tolerance
//! requires that.

mod allowance;
mod faults;

use super::Draft;
use super::machines::MACHINES;
use crate::plan::scenario::{COUNT, PER_MILLE, TIME_MS, TIME_US};
use crate::plan::series::keys::Target;
use crate::plan::{ClockPlan, NodePlan};
use crate::units::{EPOCH_MS, NodeId};
use allowance::{Allowance, MARGIN_MS};
use std::ops::RangeInclusive;

/// The largest error that a key can request: the time from 1970 to the start of a run.
const MAX_ERROR_MS: i64 = EPOCH_MS.cast_signed();

/// The range of a protection's tolerance. A node's clock may be wrong by half of the tolerance, less a margin
/// for rounding, so the maximum permits a clock in 1970.
pub const TOLERANCE_MS: RangeInclusive<i64> = 0..=2 * (MAX_ERROR_MS + MARGIN_MS);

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

/// Generates the nodes, and adds their clock faults to the draft.
pub(super) fn generate_nodes(draft: &mut Draft) -> Vec<NodePlan> {
    let mut allowance = Allowance::new(draft);
    let scenario_nodes = draft.scenario.nodes as u16;
    let mut nodes: Vec<NodePlan> =
        (0..scenario_nodes).map(|id| sample_node(draft, NodeId(id), &mut allowance)).collect();
    for (original, id) in draft.more.iter().zip(scenario_nodes..) {
        let id = NodeId(id);
        if *original == id {
            nodes.push(sample_node(draft, id, &mut allowance));
        } else {
            allowance.copy_from(*original, id);
            nodes.push(NodePlan { id, ..nodes[original.index()].clone() });
        }
    }
    faults::add_faults(draft, &mut allowance);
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
