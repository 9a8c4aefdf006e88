//! Estimates when a program's nodes have finished their work, which sets the length of a generated run.
//!
//! The estimate is an upper bound: it assumes that all work is still queued when the last fault ends
//! (`quiesce_us`) or the last message is due, and adds the time of the slowest link and of the busiest node.

use super::workload::Burst;
use crate::plan::{Action, LinkPlan, Plan};
use crate::program::workload::Act;
use crate::sorted::SortedMap;

/// The number of signature verifications that the estimate allows for each message, besides one signature. It
/// is an allowance for the upper bound, not a count of what a program does.
const VERIFICATIONS_PER_MESSAGE: u64 = 2;

/// Bytes that a packet has in addition to its payload, such as names, numbers and a signature.
const OVERHEAD_BYTES: u64 = 1_024;

/// All bursts of the plan. A replay, forgery, retry or race counts as a burst of one packet.
fn bursts(plan: &Plan) -> impl Iterator<Item = (&Action, Burst)> {
    plan.actions.iter().filter_map(|action| match action.act.read_cached().ok()? {
        Act::Send(burst) => Some((action, burst)),
        Act::NumberGaps { to, count, every_us } => Some((action, Burst::new(to, count, every_us, 0))),
        replay @ (Act::Replay(_) | Act::Redirect { .. }) => {
            Some((action, Burst::new(replay.replayed()?.1, 1, 0, 0)))
        }
        Act::SendAhead { to, .. }
        | Act::Forge { to, .. }
        | Act::Alter { to, .. }
        | Act::Retry { to, .. }
        | Act::Race { to, .. } => Some((action, Burst::new(to, 1, 0, 0))),
        // A restore sends nothing. Replays of accepted packets need no estimate, and neither do drills, because
        // the run is extended until they have ended.
        Act::Probe { .. }
        | Act::Stall { .. }
        | Act::Hold(_)
        | Act::Jobs { .. }
        | Act::LateCrashes
        | Act::ReplayAccepted(_)
        | Act::PutBack(_) => None,
    })
}

/// Bytes of the longest packet.
pub(crate) fn packet_bytes(plan: &Plan) -> u64 {
    let longest = bursts(plan).map(|(_, burst)| burst.bytes).max().unwrap_or(0);
    OVERHEAD_BYTES + u64::from(longest)
}

/// When all work is done, in microseconds. `work_ms` bounds the time that one node needs for a number of
/// messages.
pub(super) fn estimate_idle_us(plan: &Plan, work_ms: impl FnOnce(u64) -> u64) -> u64 {
    let mut last_due_us = plan.quiesce_us;
    let mut packets_per_node = SortedMap::<_, u64>::new();
    let mut packets_per_link = SortedMap::<_, u64>::new();
    for (action, Burst { to, count, every_us, .. }) in bursts(plan) {
        // The time from the burst's first packet to its last.
        let duration_us = every_us.saturating_mul(u64::from(count) - 1);
        last_due_us = last_due_us.max(action.at_us.saturating_add(duration_us));
        for node in [action.node, to] {
            *packets_per_node.entry(node).or_default() += u64::from(count);
        }
        // A link's end `a` has the lower id.
        let link_ends = (action.node.min(to), action.node.max(to));
        *packets_per_link.entry(link_ends).or_default() += u64::from(count);
    }
    let packet_bytes = packet_bytes(plan);
    let bytes_on = |link: &LinkPlan| {
        let packets = packets_per_link.get(&(link.a, link.b)).copied().unwrap_or(0);
        packets.saturating_mul(packet_bytes)
    };
    let slowest_link_us = plan.links.iter().map(|link| link_time_us(link, bytes_on(link))).max().unwrap_or(0);
    let most_packets = packets_per_node.into_values().max().unwrap_or(0);
    let busiest_node_us = work_ms(most_packets).saturating_mul(1_000);
    let idle_us = last_due_us.saturating_add(slowest_link_us).saturating_add(busiest_node_us);
    // Replays of accepted packets extend the run only once they have begun.
    let is_replay = |action: &&Action| matches!(action.act.read_cached(), Ok(Act::ReplayAccepted(_)));
    let later_replays = plan.actions.iter().filter(|action| action.at_us >= idle_us).filter(is_replay);
    later_replays.map(|action| action.at_us.saturating_add(1)).max().unwrap_or(idle_us)
}

/// The time that a link needs to carry `bytes`, in microseconds.
fn link_time_us(link: &LinkPlan, bytes: u64) -> u64 {
    // A bandwidth of 0 is unlimited.
    let transmission_us =
        bytes.saturating_mul(1_000_000).checked_div(link.bandwidth_bytes_per_s).unwrap_or(0);
    // Allow for a reply.
    let round_trip_us = link.latency_us.saturating_add(link.jitter_us).saturating_mul(2);
    round_trip_us.saturating_add(transmission_us)
}

/// Milliseconds that a node needs to sign and verify `messages`, and to save `records` sequentially.
pub fn work_ms(plan: &Plan, messages: u64, records: u64) -> u64 {
    let bytes = messages.saturating_mul(packet_bytes(plan));
    let processor_ns =
        plan.slowest(|machine| machine.processor_time_ns(messages, VERIFICATIONS_PER_MESSAGE, bytes));
    let disk_ns = plan.record_commit_ns().saturating_mul(records);
    processor_ns.saturating_add(disk_ns).div_ceil(1_000_000)
}
