//! When a program's nodes are at rest, as far as the plan says how fast they are.
//!
//! Promise: an estimate from above of what links, disks and processors need for what is sent, so that a run that is drawn ends
//! when the slowest are done. Whatever was sent before may still be to do when the last fault has ended.

use super::workload::{Act, Burst};
use crate::plan::{Action, LinkPlan, Plan};
use std::collections::BTreeMap;

/// Signatures that are verified for one message.
const VERIFICATIONS: u64 = 2;

/// Bytes that a packet has beside its message's data, such as names, numbers and a signature.
const MORE_BYTES: u64 = 1_024;

/// What is sent: of an attacker it is one packet.
fn bursts(plan: &Plan) -> impl Iterator<Item = (&Action, Burst)> {
    plan.actions.iter().filter_map(|action| match action.act.read().ok()? {
        Act::Send(burst) => Some((action, burst)),
        Act::Replay(recorded) => {
            Some((action, Burst { to: recorded.goes_to(), count: 1, every_us: 0, bytes: 0 }))
        }
        Act::PutBack(_) => None,
    })
}

/// Bytes of the longest packet.
pub(crate) fn packet_bytes(plan: &Plan) -> u64 {
    let longest = bursts(plan).map(|(_, burst)| burst.bytes).max().unwrap_or(0);
    MORE_BYTES + u64::from(longest)
}

/// When all is done, in microseconds since the run began. `work_ms` says how long a node may work on so many messages.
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
    let way_us = |link: &LinkPlan| {
        let packets = on_links.get(&(link.a, link.b)).copied().unwrap_or(0);
        let bytes = packets.saturating_mul(packet_bytes);
        let leaves_us = bytes.saturating_mul(1_000_000).checked_div(link.bandwidth_bytes_per_s).unwrap_or(0);
        // There, and an answer back.
        link.latency_us.saturating_add(link.jitter_us).saturating_mul(2).saturating_add(leaves_us)
    };
    let way_us = plan.links.iter().map(way_us).max().unwrap_or(0);
    let most = at_nodes.into_values().max().unwrap_or(0);
    last_us.saturating_add(way_us).saturating_add(work_ms(most).saturating_mul(1_000))
}

/// How long a node needs to sign and verify so many messages, and to save so many records one after the other, in milliseconds.
pub(crate) fn work_ms(plan: &Plan, messages: u64, records: u64) -> u64 {
    let bytes = messages.saturating_mul(packet_bytes(plan));
    let on_processors_ns = plan.profile.work_ns((messages, VERIFICATIONS), bytes);
    let on_disks_ns = plan.record_ns().saturating_mul(records);
    on_processors_ns.saturating_add(on_disks_ns).div_ceil(1_000_000)
}
