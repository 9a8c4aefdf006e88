//! Fault-free plans for measuring simulator speed. Every node has the same load and links to its nearest
//! neighbours, so the work grows linearly with the number of nodes.

use crate::{Act, Burst, Config, Streams};
use groundhog_core::plan::{
    Action, ClockPlan, Costs, Crypto, DiskLatency, DiskProfile, Entry, LinkPlan, NodePlan, Plan, Profile,
};
use groundhog_core::units::{ActionId, NodeId};
use groundhog_engine::streams::key::Class;

/// The number of neighbours that a node is linked to on each side.
const NEIGHBOURS_PER_SIDE: u16 = 4;

/// The fewest nodes whose neighbours on both sides are all different.
pub const FEWEST_NODES: u16 = 2 * NEIGHBOURS_PER_SIDE + 1;

/// The interval between the messages of one stream. It is about what a lane needs per message, so batches
/// fill but no backlog grows, whose memory would distort the measurement.
const DENSE_EVERY_US: u64 = 400;

/// Traffic starts at this time, by which every store is open.
const OPEN_US: u64 = 100_000;

/// The time allowed per message for a lane to drain after the last send.
const DRAIN_US_PER_MESSAGE: u64 = 5_000;

/// A plan that measures durable admissions. Every node sends to its next four neighbours in all four classes,
/// about as fast as the lanes allow.
///
/// Each node sends `messages_per_stream` messages on each of its 16 streams.
///
/// # Panics
/// With fewer than nine nodes.
pub fn admissions(nodes: u16, messages_per_stream: u32, crypto: Crypto) -> Plan {
    let mut plan = plan_without_actions(nodes, crypto);
    for node in 0..nodes {
        for distance in 1..=NEIGHBOURS_PER_SIDE {
            for class in Class::ALL {
                let to = neighbour(node, distance, nodes);
                let burst =
                    Burst { count: messages_per_stream, every_us: DENSE_EVERY_US, ..Burst::one(to, class) };
                add_burst(&mut plan, OPEN_US, NodeId(node), burst);
            }
        }
    }
    set_duration(&mut plan, u64::from(messages_per_stream) * (DENSE_EVERY_US + DRAIN_US_PER_MESSAGE));
    plan
}

/// A plan that measures the network alone, if `run_transport_alone` runs it. Every node sends a message every
/// `every_us`, to its next four neighbours in turn.
///
/// # Panics
/// With fewer than nine nodes, or when `every_us` is 0.
pub fn messages(nodes: u16, messages_per_node: u32, every_us: u64) -> Plan {
    assert!(every_us > 0, "messages of one node follow each other in time");
    let mut plan = plan_without_actions(nodes, Crypto::KeyedHash);
    for node in 0..nodes {
        for distance in 1..=NEIGHBOURS_PER_SIDE {
            let class = Class::ALL[usize::from(distance - 1)];
            // The node's four bursts interleave: each is four times slower, and starts one interval later.
            let burst = Burst {
                count: messages_per_node.div_ceil(u32::from(NEIGHBOURS_PER_SIDE)),
                every_us: every_us * u64::from(NEIGHBOURS_PER_SIDE),
                ..Burst::one(neighbour(node, distance, nodes), class)
            };
            let start_us = OPEN_US + every_us * u64::from(distance - 1);
            add_burst(&mut plan, start_us, NodeId(node), burst);
        }
    }
    set_duration(&mut plan, u64::from(messages_per_node) * every_us);
    plan
}

/// The node that is `distance` places after `node` in a circle of `nodes` nodes.
fn neighbour(node: u16, distance: u16, nodes: u16) -> NodeId {
    NodeId((node + distance) % nodes)
}

fn add_burst(plan: &mut Plan, at_us: u64, sender: NodeId, burst: Burst) {
    let id = ActionId(u32::try_from(plan.actions.len()).expect("a node has at most 16 actions"));
    plan.actions.push(Action { id, at_us, node: sender, act: Act::Send(burst).into() });
}

/// How long a run continues after its traffic.
const SETTLE_US: u64 = 1_000_000;

/// Makes the run long enough for traffic that lasts `traffic_us`.
fn set_duration(plan: &mut Plan, traffic_us: u64) {
    plan.quiesce_us = OPEN_US + traffic_us;
    plan.end_us = plan.quiesce_us + SETTLE_US;
}

/// A plan whose nodes form a circle, each linked to its nearest neighbours.
fn plan_without_actions(nodes: u16, crypto: Crypto) -> Plan {
    assert!(nodes >= FEWEST_NODES, "{nodes} nodes on a ring, and {FEWEST_NODES} have neighbours that differ");
    let link = |a: u16, b: u16| LinkPlan {
        a: NodeId(a.min(b)),
        b: NodeId(a.max(b)),
        number: 0,
        latency_us: 500,
        jitter_us: 500,
        bandwidth_bytes_per_s: 125_000_000,
        channels: 4,
        ordered: true,
        loss_per_mille: 0,
        duplicate_per_mille: 0,
    };
    // Close to the default machine profile of scenarios.
    let profile = Profile {
        disk: DiskProfile::Strict,
        disk_latency: DiskLatency {
            metadata_ns: 15_000,
            transfer_ns: 8_000,
            flush_ns: 300_000,
            flush_directory_ns: 300_000,
            jitter_per_mille: 500,
        },
        costs: Costs {
            signature_ns: 20_000,
            verification_ns: 53_000,
            hash_kib_ns: 2_500,
            code_kib_ns: 600,
            handler_ns: 20_000,
        },
        disk_capacity_bytes: 0,
        disk_ignores_case: false,
    };
    Plan {
        seed: 1,
        schedule_seed: 1,
        crypto,
        config: Entry::of(&Config { delegation_lifetime_ms: 86_400_000, quota: None, ..Config::default() }),
        nodes: (0..nodes)
            .map(|id| NodePlan { id: NodeId(id), cores: 8, clock: ClockPlan::default(), role: None })
            .collect(),
        links: (0..nodes)
            .flat_map(|a| (1..=NEIGHBOURS_PER_SIDE).map(move |distance| link(a, (a + distance) % nodes)))
            .collect(),
        ..Plan::new("yardstick", Streams.into(), profile)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run_transport_alone;
    use groundhog_core::run::{RunOptions, run};

    #[test]
    fn the_plans_are_valid_at_every_benchmarked_size() {
        for nodes in [FEWEST_NODES, 10, 100, 1_000] {
            admissions(nodes, 3, Crypto::Ed25519).check().unwrap();
            messages(nodes, 7, 10_000).check().unwrap();
        }
    }

    #[test]
    fn the_network_alone_delivers_every_message() {
        const NODES: u16 = 10;
        const MESSAGES_PER_NODE: u32 = 400;
        const EVERY_US: u64 = 1_000;
        let plan = messages(NODES, MESSAGES_PER_NODE, EVERY_US);
        let outcome = run_transport_alone(&plan, RunOptions::default()).unwrap();
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        // Two events per node (boot, ready), two per frame (sent, delivered), and one for the end of all
        // faults.
        let frames = u64::from(NODES) * u64::from(MESSAGES_PER_NODE);
        assert_eq!(outcome.events, 2 * u64::from(NODES) + 2 * frames + 1);
        assert_eq!((outcome.intended, outcome.dispatched), (frames, frames));
    }

    #[test]
    fn every_message_is_admitted_in_large_batches_without_violations() {
        const NODES: u16 = 10;
        const STREAMS_PER_NODE: u64 = 16;
        const MESSAGES_PER_STREAM: u32 = 12;
        let plan = admissions(NODES, MESSAGES_PER_STREAM, Crypto::KeyedHash);
        let outcome = run(&plan, RunOptions::default()).unwrap();
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        assert_eq!(outcome.intended, u64::from(NODES) * STREAMS_PER_NODE * u64::from(MESSAGES_PER_STREAM));
        assert_eq!(outcome.dispatched, outcome.intended);
        let batches = outcome.counted("durable", "batches");
        // On average, a batch commits more than 8 messages.
        assert!(outcome.dispatched > 8 * batches, "{batches} batches for {} messages", outcome.dispatched);
    }
}
