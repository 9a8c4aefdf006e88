//! Decides when crashes start to wait for their triggers. A crash in a commit or at a disk operation needs a node with work ahead.

use super::Draft;
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::{Dice, FaultKind, Table, When};
use crate::units::NodeId;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The fields that the honest traffic of all protections shares. Floods do not count, because the amount of one kind of fault
/// must not move the faults of another.
#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case")]
enum Messages {
    Send { to: NodeId, count: u64, every_us: u64 },
}

/// The start and the length of each burst, in order of start.
type Bursts = Vec<(u64, u64)>;

#[derive(Default)]
struct Work {
    sent: Bursts,
    received: Bursts,
}

/// Sets the start and the deadline of each crash that has a trigger. Fault ids are still indices into the draft's faults.
pub(super) fn sample(draft: &mut Draft) {
    if draft.triggers.is_empty() {
        return;
    }
    let work = work_by_node(draft);
    let idle = Work::default();
    for trigger in draft.triggers.clone() {
        let index = trigger.fault.0 as usize;
        let FaultKind::Crash { node, .. } = draft.faults[index].kind else {
            unreachable!("only a crash has a trigger");
        };
        if trigger.after.is_none() && draft.faults[index].until_us.is_some() {
            // It is aimed at steady traffic.
            continue;
        }
        let (at, until_us) = if let Some(earlier) = trigger.after {
            let earlier = &draft.faults[earlier.0 as usize];
            (earlier.at, earlier.until_us)
        } else {
            let mut dice = draft.dice("crash-start", trigger.fault.0.into());
            let us = start_us(trigger, work.get(&node).unwrap_or(&idle), &mut dice);
            let us = us.min(draft.fault_horizon_us() * 8 / 10);
            let left_us = draft.fault_horizon_us() - us;
            (When::Time { us }, Some(us + dice.between(left_us * 3 / 4, left_us * 9 / 10)))
        };
        draft.faults[index].at = at;
        draft.faults[index].until_us = until_us;
    }
}

fn work_by_node(draft: &Draft) -> BTreeMap<NodeId, Work> {
    let mut work: BTreeMap<NodeId, Work> = BTreeMap::new();
    for action in draft.actions.iter().filter(|action| action.at_us < draft.chaos_us) {
        if let Ok(Messages::Send { to, count, every_us }) = serde_json::from_str(&action.act.text) {
            let length_us = count.saturating_sub(1).saturating_mul(every_us);
            let burst = (action.at_us, length_us.min(draft.chaos_us - action.at_us));
            work.entry(action.node).or_default().sent.push(burst);
            work.entry(to).or_default().received.push(burst);
        }
    }
    for Work { sent, received } in work.values_mut() {
        sent.sort_unstable();
        received.sort_unstable();
    }
    work
}

/// A time in one of the node's earlier bursts, so that the later ones can still reach the trigger.
fn start_us(trigger: Trigger, work: &Work, dice: &mut Dice) -> u64 {
    let is_lease = matches!(trigger.on, Point::Step { table: Some(Table::Sender), .. });
    let bursts = if is_lease || work.received.is_empty() { &work.sent } else { &work.received };
    // A sender may write only at its first message of a boot, while a receiver keeps writing.
    let candidates = if is_lease { bursts.len().div_ceil(8) } else { bursts.len().div_ceil(2) };
    let Some(&(at_us, length_us)) = dice.pick(&bursts[..candidates]) else { return 0 };
    if is_lease || work.received.is_empty() { at_us } else { at_us + dice.below(length_us / 2 + 1) }
}
