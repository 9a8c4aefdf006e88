//! Generates the nodes of a plan with their clocks, and the clock faults.
//!
//! Every clock error is taken from the node's `Allowance`, which reduces it if the scenario's tolerance
//! requires that.

mod allowance;
mod faults;

use super::Draft;
use crate::plan::keys;
use crate::plan::series::keys::Target;
use crate::plan::{ClockPlan, FaultKind, NodePlan, Scenario};
use crate::sorted::SortedMap;
use crate::units::{EPOCH_MS, NodeId};
use allowance::{Allowance, MARGIN_MS};
use std::ops::RangeInclusive;

/// The largest error that a key can request: the time from 1970 to the start of a run.
pub(in crate::plan) const MAX_ERROR_MS: i64 = EPOCH_MS.cast_signed();

/// The range of a protection's tolerance. A node's clock may be wrong by half of the tolerance, less a margin
/// for rounding, so the maximum permits a clock in 1970.
pub const TOLERANCE_MS: RangeInclusive<i64> = 0..=2 * (MAX_ERROR_MS + MARGIN_MS);

/// The clock of the sender that tests a horizon is wrong by the tolerance divided by this.
const SENDER_SKEW_DIVISOR: u64 = 5;

/// Generates the nodes, and adds their clock faults to the draft.
pub(super) fn generate_nodes(draft: &mut Draft) -> Vec<NodePlan> {
    let mut allowance = Allowance::new(draft);
    let scenario_nodes = draft.scenario.nodes as u16;
    let roles = draft.role_of_each_node();
    let groups = draft.scenario.network.groups.iter();
    let by_group = SortedMap::from_iter(groups.map(|group| (group.name, draft.scenario.of_group(group))));
    let sample = |node: NodeId, allowance: &mut Allowance| {
        let own = roles[node.index()].and_then(|role| by_group.get(&role.group));
        sample_node(draft, own.map_or(&draft.scenario, |own| own), node, allowance)
    };
    let mut nodes = Vec::from_iter((0..scenario_nodes).map(|id| sample(NodeId(id), &mut allowance)));
    for (original, id) in draft.more.iter().zip(scenario_nodes..) {
        let id = NodeId(id);
        if *original == id {
            nodes.push(sample(id, &mut allowance));
        } else {
            allowance.copy_from(*original, id);
            nodes.push(NodePlan { id, ..nodes[original.index()].clone() });
        }
    }
    drop(by_group);
    faults::add_faults(draft, &mut allowance);
    if let Some(sender) = draft.skewed_sender {
        skew_sender(draft, &mut nodes[sender.index()]);
    }
    nodes
}

/// Sets a sender's clock ahead in even seeds and behind in odd ones, unless it has another error. A protection
/// that declares no tolerance gets no skew.
fn skew_sender(draft: &Draft, sender: &mut NodePlan) {
    let mut faults = draft.faults.iter();
    let has_fault =
        faults.any(|fault| matches!(fault.kind, FaultKind::Clock { node, .. } if node == sender.id));
    if has_fault || sender.clock != ClockPlan::default() {
        return;
    }
    let skew_ms = draft.config.common().clock_tolerance_ms.unwrap_or(0) / SENDER_SKEW_DIVISOR;
    sender.clock.offset_ms = if draft.seed.is_multiple_of(2) {
        skew_ms.cast_signed()
    } else {
        // A clock that is behind steps forward when the faults end, which shortens the TTLs at its node. That
        // must not need a wider margin than the scenario's own steps.
        -skew_ms.min(longest_step_ms(draft)).cast_signed()
    };
}

fn longest_step_ms(draft: &Draft) -> u64 {
    let (_, most_steps) = draft.scenario.distribution(&keys::CLOCKS.steps).bounds();
    let (lowest_ms, highest_ms) = draft.scenario.distribution(&keys::CLOCKS.step_ms).bounds();
    if most_steps > 0 { lowest_ms.unsigned_abs().max(highest_ms.unsigned_abs()) } else { 0 }
}

/// Samples a node's cores, and the clock errors that it has from the start or after each boot.
fn sample_node(draft: &Draft, scenario: &Scenario, node: NodeId, allowance: &mut Allowance) -> NodePlan {
    let mut dice = draft.dice("node", u64::from(node.0));
    let cores = scenario.roll(&keys::MACHINES.cores, &mut dice);
    let mut clock = ClockPlan::default();

    // With steady traffic, skew affects the senders by default.
    let per_mille = scenario.roll(&keys::CLOCKS.skewed_per_mille, &mut dice);
    let is_skewed =
        draft.is_in_share(&keys::CLOCKS.skewed_per_mille, per_mille, Target::Senders, node, &mut dice);
    if is_skewed {
        let offset_ms =
            draft.intensity(&keys::CLOCKS.offset_ms).size(scenario.roll(&keys::CLOCKS.offset_ms, &mut dice));
        clock.offset_ms = allowance.take(draft, &keys::CLOCKS.offset_ms, node, offset_ms);
        let ppm =
            draft.intensity(&keys::CLOCKS.drift_ppm).size(scenario.roll(&keys::CLOCKS.drift_ppm, &mut dice));
        clock.drift_ppm = allowance.take_drift(draft, &keys::CLOCKS.drift_ppm, node, ppm, draft.end_us);
    }

    // With steady traffic, a wrong clock at boot affects the receiver by default.
    let share_key = &keys::CLOCKS.wrong_at_boot_per_mille;
    let per_mille = draft.intensity(share_key).share(scenario.roll(share_key, &mut dice));
    let is_wrong_at_boot = draft.is_in_share(share_key, per_mille, Target::Receiver, node, &mut dice);
    if is_wrong_at_boot {
        let wanted_ms = scenario.roll(&keys::CLOCKS.wrong_at_boot_ms, &mut dice);
        clock.wrong_at_boot_ms = allowance.take(draft, &keys::CLOCKS.wrong_at_boot_ms, node, wanted_ms);
        if clock.wrong_at_boot_ms != 0 {
            // At least 1, because 0 means that the clock is correct at boot.
            let key = &keys::CLOCKS.corrected_after_us;
            clock.corrected_after_us = scenario.roll::<u64>(key, &mut dice).max(1);
            // Every clock is corrected when the faults end.
            let wrong_us = clock.corrected_after_us.min(draft.chaos_us);
            draft.report_adjustment(key, clock.corrected_after_us, wrong_us, draft.longer_run_remedy());
        }
    }
    NodePlan { id: node, cores, clock, role: None }
}
