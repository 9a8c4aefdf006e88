//! Computes from the plan how long a message may take if no stall blocks it. The bound assumes the slowest
//! link, the largest frames, and a receiver whose links are all full.

use crate::invariants::prelude::*;

/// The frames in flight on one link: four lanes of eight.
const FRAMES_IN_FLIGHT_PER_LINK: u64 = 32;

/// Signatures verified for one frame: the transaction's, the hop's, and a delegation for each.
const VERIFICATIONS_PER_FRAME: u64 = 4;

/// A frame is hashed twice: its transaction's data, and its whole encoded transaction.
const HASHES_PER_FRAME: u64 = 2;

/// The size of a frame without its data.
const FRAME_OVERHEAD_BYTES: u64 = 1_024;

/// The disk's unit of transfer.
const BLOCK_BYTES: u64 = 4_096;

/// The most metadata operations that writing one record takes.
const METADATA_OPERATIONS_PER_RECORD: u64 = 4;

/// A message waits for the batch that is being written, and then for its own.
const BATCHES_WAITED_FOR: u64 = 2;

/// The margin by which the estimate is multiplied, because a bound that is too low causes false alarms.
const SAFETY_FACTOR: u64 = 2;

/// The longest time from sending a message to its dispatch.
pub(super) fn max_delay_ns(plan: &Plan) -> u64 {
    let frames_per_link =
        FRAMES_IN_FLIGHT_PER_LINK.max(Class::ALL.len() as u64 * plan.config.options.lane_window.get());
    let frames_per_node = max_links_per_node(plan) * frames_per_link;
    let frame_bytes = largest_frame_bytes(plan);

    let network_ns = crossing_ns(plan, frames_per_link * frame_bytes);
    let disk_ns = BATCHES_WAITED_FOR * batch_ns(plan, frames_per_node, frame_bytes);
    let processor_ns = frames_per_node * frame_work_ns(plan, frame_bytes);
    SAFETY_FACTOR * (network_ns + disk_ns + processor_ns)
}

fn max_links_per_node(plan: &Plan) -> u64 {
    let links_of = |node| plan.links.iter().filter(|link| [link.a, link.b].contains(&node)).count() as u64;
    plan.nodes.iter().map(|node| links_of(node.id)).max().unwrap_or(0).max(1)
}

fn largest_frame_bytes(plan: &Plan) -> u64 {
    let bytes = plan.actions.iter().map(|action| match &action.act {
        Act::Send(burst) => u64::from(burst.bytes),
        Act::Flood(flood) => u64::from(flood.bytes),
        Act::Hostile(burst) => u64::from(burst.bytes),
        _ => 0,
    });
    bytes.max().unwrap_or(0) + FRAME_OVERHEAD_BYTES
}

/// The time for `bytes` to cross the slowest link.
fn crossing_ns(plan: &Plan, bytes: u64) -> u64 {
    let latency_us = plan.links.iter().map(|link| link.latency_us + link.jitter_us).max().unwrap_or(0);
    let ns_at_one_byte_per_s = bytes * 1_000_000_000;
    // A bandwidth of 0 is unlimited, so such a link is left out.
    let transmissions_ns =
        plan.links.iter().filter_map(|link| ns_at_one_byte_per_s.checked_div(link.bandwidth_bytes_per_s));
    1_000 * latency_us + transmissions_ns.max().unwrap_or(0)
}

/// The time to write a batch with one record for each of `frames`.
fn batch_ns(plan: &Plan, frames: u64, frame_bytes: u64) -> u64 {
    let disk = plan.disk_latency_bound();
    let blocks = frame_bytes.div_ceil(BLOCK_BYTES);
    let record_ns =
        METADATA_OPERATIONS_PER_RECORD * disk.metadata_ns + blocks * disk.transfer_ns + disk.flush_ns;
    let base_ns = frames * record_ns + disk.flush_directory_ns;
    let jitter_ns = base_ns.saturating_mul(disk.jitter_per_mille.into()) / 1_000;
    base_ns + jitter_ns
}

/// The time to verify, hash, decode and handle one frame.
fn frame_work_ns(plan: &Plan, frame_bytes: u64) -> u64 {
    let frame_kib = frame_bytes.div_ceil(1_024);
    plan.slowest(|machine| {
        let costs = machine.costs;
        VERIFICATIONS_PER_FRAME * costs.verification_ns
            + frame_kib * (HASHES_PER_FRAME * costs.hash_kib_ns + costs.code_kib_ns)
            + machine.processor_model().admission_ns
            + costs.handler_ns
    })
}
