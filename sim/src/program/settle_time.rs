//! Estimates when a program's nodes have finished their work, which sets the length of a generated run.
//!
//! The estimate is an upper bound: it assumes that all work is still queued when the last fault ends.

use super::workload::{Burst, Step};
use crate::plan::{Action, LinkPlan, Plan};
use std::collections::BTreeMap;

/// Signatures that are verified for one message.
const VERIFICATIONS: u64 = 2;

/// Bytes that a packet has in addition to its payload, such as names, numbers and a signature.
const OVERHEAD_BYTES: u64 = 1_024;

/// All bursts. A replay counts as a burst of one packet.
fn bursts(plan: &Plan) -> impl Iterator<Item = (&Action, Burst)> {
    plan.actions.iter().filter_map(|action| match Step::read(&action.act).ok()? {
        Step::Send(burst) => Some((action, burst)),
        Step::NumberGaps { to, count, every_us } => Some((action, Burst { to, count, every_us, bytes: 0 })),
        Step::Replay { target: to, .. }
        | Step::Forge { to, .. }
        | Step::Retry { to, .. }
        | Step::Race { to, .. } => Some((action, Burst { to, count: 1, every_us: 0, bytes: 0 })),
        // A run drains until these replays are decided.
        Step::ReplayAccepted(_) | Step::Restore(_) => None,
    })
}

/// Bytes of the longest packet.
pub(crate) fn packet_bytes(plan: &Plan) -> u64 {
    let longest = bursts(plan).map(|(_, burst)| burst.bytes).max().unwrap_or(0);
    OVERHEAD_BYTES + u64::from(longest)
}

/// When all work is done, in microseconds. `work_ms` bounds the time that one node needs for a number of messages.
pub(super) fn at_rest_us(plan: &Plan, work_ms: impl FnOnce(u64) -> u64) -> u64 {
    let mut last_us = plan.quiesce_us;
    let (mut at_nodes, mut on_links) = (BTreeMap::<_, u64>::new(), BTreeMap::<_, u64>::new());
    for (action, Burst { to, count, every_us, .. }) in bursts(plan) {
        let lasts_us = every_us.saturating_mul(u64::from(count) - 1);
        last_us = last_us.max(action.at_us.saturating_add(lasts_us));
        for node in [action.node, to] {
            *at_nodes.entry(node).or_default() += u64::from(count);
        }
        *on_links.entry((action.node.min(to), action.node.max(to))).or_default() += u64::from(count);
    }
    let packet_bytes = packet_bytes(plan);
    let network_us = |link: &LinkPlan| {
        let packets = on_links.get(&(link.a, link.b)).copied().unwrap_or(0);
        let bytes = packets.saturating_mul(packet_bytes);
        let leaves_us = bytes.saturating_mul(1_000_000).checked_div(link.bandwidth_bytes_per_s).unwrap_or(0);
        // A round trip, to allow for a reply.
        link.latency_us.saturating_add(link.jitter_us).saturating_mul(2).saturating_add(leaves_us)
    };
    let network_us = plan.links.iter().map(network_us).max().unwrap_or(0);
    let most = at_nodes.into_values().max().unwrap_or(0);
    last_us.saturating_add(network_us).saturating_add(work_ms(most).saturating_mul(1_000))
}

/// Milliseconds that a node needs to sign and verify `messages`, and to save `records` sequentially.
pub(crate) fn work_ms(plan: &Plan, messages: u64, records: u64) -> u64 {
    let bytes = messages.saturating_mul(packet_bytes(plan));
    let on_processors_ns = plan.profile.work_ns((messages, VERIFICATIONS), bytes);
    let on_disks_ns = plan.record_ns().saturating_mul(records);
    on_processors_ns.saturating_add(on_disks_ns).div_ceil(1_000_000)
}
