//! Chooses the period in which each triggered crash waits for its trigger.
//!
//! A node reaches the point of a trigger only while it has messages to handle, so the wait starts in one of
//! the node's bursts. This therefore runs after the workload has been generated.

use super::Draft;
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::{Dice, FaultKind, Table, When};
use crate::sorted::{SharedSort, SortedMap};
use crate::units::NodeId;
use serde::Deserialize;

/// The fields that a send action has in every protection. Floods are not read, because changing the amount of
/// flooding must not move the crashes.
#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
pub(super) enum HonestAction {
    Send { to: NodeId, count: u64, every_us: u64 },
}

/// The period in which one action sends its messages.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Burst {
    start_us: u64,
    length_us: u64,
}

/// The bursts of one node, in order of start.
#[derive(Default)]
struct NodeBursts {
    sent: Vec<Burst>,
    received: Vec<Burst>,
}

/// Sets the start and the deadline of each crash that has a trigger. At this stage of generation, a fault's
/// id is still its index in `draft.faults`.
pub(super) fn sample(draft: &mut Draft) {
    if draft.faults.iter().all(|fault| fault.trigger.is_none()) {
        return;
    }
    let bursts = bursts_by_node(draft);
    let no_bursts = NodeBursts::default();
    for index in 0..draft.faults.len() {
        let Some(trigger) = draft.faults[index].trigger else { continue };
        let FaultKind::Crash { node, .. } = draft.faults[index].kind else {
            unreachable!("only a crash has a trigger");
        };
        if trigger.after.is_none() && draft.faults[index].until_us.is_some() {
            // With steady traffic, the crash got its start and deadline when it was added.
            continue;
        }
        let (start, deadline_us) = if let Some(earlier_id) = trigger.after {
            // A crash in the recovery from an earlier crash shares that crash's period.
            let earlier = &draft.faults[earlier_id.0 as usize];
            (earlier.at, earlier.until_us)
        } else {
            let mut dice = draft.dice("crash-start", index as u64);
            let in_burst_us = sample_start_us(trigger, bursts.get(&node).unwrap_or(&no_bursts), &mut dice);
            // Start within the first 80 % of the time in which a crash may strike, and wait for 75 to 90 % of
            // the rest.
            let start_us = in_burst_us.min(draft.fault_horizon_us() * 8 / 10);
            let remaining_us = draft.fault_horizon_us() - start_us;
            let max_wait_us = dice.between(remaining_us * 3 / 4, remaining_us * 9 / 10);
            (When::Time { us: start_us }, Some(start_us + max_wait_us))
        };
        draft.faults[index].at = start;
        draft.faults[index].until_us = deadline_us;
    }
}

/// Collects the bursts of the fault period, and cuts them off at its end.
fn bursts_by_node(draft: &Draft) -> SortedMap<NodeId, NodeBursts> {
    let mut bursts: SortedMap<NodeId, NodeBursts> = SortedMap::new();
    for action in draft.actions.iter().filter(|action| action.at_us < draft.chaos_us) {
        if let Ok(HonestAction::Send { to, count, every_us }) = serde_json::from_str(&action.act.text) {
            let length_us = count.saturating_sub(1).saturating_mul(every_us);
            let burst =
                Burst { start_us: action.at_us, length_us: length_us.min(draft.chaos_us - action.at_us) };
            bursts.entry(action.node).or_default().sent.push(burst);
            bursts.entry(to).or_default().received.push(burst);
        }
    }
    for NodeBursts { sent, received } in bursts.values_mut() {
        sent.order();
        received.order();
    }
    bursts
}

/// Picks a time in one of the node's earlier bursts, so that the later ones can still reach the trigger.
/// Returns 0 if the node has no suitable burst.
fn sample_start_us(trigger: Trigger, node_bursts: &NodeBursts, dice: &mut Dice) -> u64 {
    let NodeBursts { sent, received } = node_bursts;
    let waits_for_sender_commit = matches!(trigger.on, Point::Step { table: Some(Table::Sender), .. });
    if waits_for_sender_commit {
        // One write leases many sequences, so a sender might write only at its first message of a boot.
        // Therefore use the first eighth of its bursts.
        let earliest = &sent[..sent.len().div_ceil(8)];
        return dice.pick(earliest).map_or(0, |burst| burst.start_us);
    }
    if received.is_empty() {
        return dice.pick(first_half(sent)).map_or(0, |burst| burst.start_us);
    }
    // A receiver keeps writing, so any time in the first half of a burst will do.
    let burst = dice.pick(first_half(received)).expect("the node receives a burst");
    burst.start_us + dice.below(burst.length_us / 2 + 1)
}

fn first_half(bursts: &[Burst]) -> &[Burst] {
    &bursts[..bursts.len().div_ceil(2)]
}
