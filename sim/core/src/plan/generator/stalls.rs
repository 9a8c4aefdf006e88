//! Generates the stalled channels of the `[network]` section, and aims them at traffic.
//!
//! A stall begins with a burst that uses the channel. If possible, a burst on another channel of the same link
//! follows during the stall, and overtakes it.

use super::adjust::Effect;
use super::crash_times::HonestAction;
use super::{Draft, Span};
use crate::plan::keys::NETWORK;
use crate::plan::{Dice, LinkFault};
use crate::sorted::SharedSort;
use crate::units::NodeId;

/// The start of a burst on the first link of its path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LaneBurst {
    /// The sending node and the receiving node.
    pub ends: (NodeId, NodeId),
    pub at_us: u64,
    pub lane: u8,
}

/// A burst that a stall can hold up.
struct Target {
    burst: LaneBurst,
    /// The time until the next burst on another channel of its link, or `u64::MAX` if there is none.
    overtaken_after_us: u64,
}

/// Where and when a channel delivers nothing.
struct Stall {
    ends: (NodeId, NodeId),
    lane: u8,
    span: Span,
}

pub(super) fn add_faults(draft: &mut Draft) {
    let stalls = draft.each_fault(&NETWORK.stalled_channels, "stalled-channel");
    if stalls.is_empty() || (draft.hubs.is_empty() && draft.steady.is_none()) {
        return;
    }
    // As for skewed clocks, only nodes beyond the necessary two show that the author expects other traffic.
    if draft.steady.is_some()
        && draft.scenario.nodes > 2
        && draft.scenario.flows.is_empty()
        && !draft.scenario.draws.contains_key("network.target")
    {
        let remedy = "every stall strikes the steady traffic, which has only one lane; set network.target=any and \
            load.target=any";
        draft.report_effect("stalls that interleave lanes", stalls.len(), 0, remedy, Effect::Harmless);
    }
    let targets = targets(draft);
    let can_overtake = targets.first().is_some_and(|target| target.overtaken_after_us < u64::MAX);
    for mut dice in stalls {
        let is_for_steady_traffic = dice.aim.is_some_and(|aim| aim.link.is_some() || !can_overtake);
        let Stall { ends, lane, span } = if is_for_steady_traffic || targets.is_empty() {
            stall_busy_link(draft, &mut dice)
        } else {
            stall_burst(draft, &targets, &mut dice)
        };
        draft.link_fault(ends, true, span, LinkFault::StallChannel { channel: lane % draft.channels(ends) });
    }
}

/// The bursts of the fault period. Those that are overtaken soonest come first.
fn targets(draft: &Draft) -> Vec<Target> {
    let mut bursts = draft.lane_bursts.clone();
    for action in &draft.actions {
        if let Ok(HonestAction::Send { to, .. }) = serde_json::from_str(&action.act.text) {
            bursts.push(LaneBurst { ends: (action.node, to), at_us: action.at_us, lane: 0 });
        }
    }
    bursts.retain(|burst| burst.at_us < draft.chaos_us && draft.are_linked(burst.ends.0, burst.ends.1));
    bursts.order();
    let mut targets = Vec::new();
    for on_link in bursts.chunk_by(|burst, next| burst.ends == next.ends) {
        let channels = draft.channels(on_link[0].ends);
        let mut on_channels =
            on_link.chunk_by(|burst, next| burst.lane % channels == next.lane % channels).peekable();
        while let Some(on_channel) = on_channels.next() {
            let next_us = on_channels.peek().map(|next| next[0].at_us);
            for &burst in on_channel {
                let gap_us = next_us.map(|next_us| next_us - burst.at_us).filter(|gap_us| *gap_us > 0);
                targets.push(Target { burst, overtaken_after_us: gap_us.unwrap_or(u64::MAX) });
            }
        }
    }
    targets.order_by_key(|target| target.overtaken_after_us);
    targets
}

/// Picks the channel that the steady traffic's lane uses, or the first one if there is no such traffic.
fn stall_busy_link(draft: &Draft, dice: &mut Dice) -> Stall {
    let ends = draft.busy_link(dice);
    let span = draft.sample_span(&NETWORK.lasts_ms, dice);
    Stall { ends, lane: draft.steady.as_ref().map_or(0, |steady| steady.lane), span }
}

fn stall_burst(draft: &Draft, targets: &[Target], dice: &mut Dice) -> Stall {
    let lasts_ms: u64 = draft.roll(&NETWORK.lasts_ms, dice);
    // The other burst must start in the first half of the stall, to arrive before its end.
    let overtaken = targets.partition_point(|target| target.overtaken_after_us <= lasts_ms * 1_000 / 2);
    let candidates = if overtaken > 0 { &targets[..overtaken] } else { targets };
    let LaneBurst { ends, at_us, lane } = dice.pick(candidates).expect("there is a burst").burst;
    let span = draft.report_if_shortened(&NETWORK.lasts_ms, lasts_ms, draft.span_from(at_us, lasts_ms));
    Stall { ends, lane, span }
}
