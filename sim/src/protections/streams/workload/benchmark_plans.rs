//! Fault-free plans for measuring simulator speed. Every node has the same load and links to its nearest
//! neighbours, so the work grows linearly with the number of nodes.

use crate::plan::{
    Action, ClockPlan, Costs, Crypto, DiskLatency, DiskProfile, Entry, FORMAT, LinkPlan, NodePlan, Plan,
    Profile,
};
use crate::protections::streams::{Act, Burst, Config, Streams};
use crate::units::{ActionId, NodeId};
use groundhog_engine::streams::key::Class;
use std::collections::BTreeMap;

/// The number of neighbours that a node is linked to on each side.
const REACH: u16 = 4;

/// The fewest nodes whose neighbours on both sides are all different.
pub const FEWEST_NODES: u16 = 2 * REACH + 1;

/// The interval between the messages of one stream. It is about what a lane needs per message, so batches
/// fill but no backlog grows, whose memory would distort the measurement.
const DENSE_EVERY_US: u64 = 400;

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
    let mut plan = empty(nodes, crypto);
    for node in 0..nodes {
        for by in 1..=REACH {
            for class in Class::ALL {
                send(&mut plan, 0, (node, by), class, (messages_per_stream, DENSE_EVERY_US));
            }
        }
    }
    end_after(&mut plan, u64::from(messages_per_stream) * (DENSE_EVERY_US + DRAIN_US_PER_MESSAGE));
    plan
}

/// A plan that measures the network alone. Every node sends a message every `every_us`, to its next four
/// neighbours in turn.
///
/// # Panics
/// With fewer than nine nodes, or when `every_us` is 0.
pub fn messages(nodes: u16, messages_per_node: u32, every_us: u64) -> Plan {
    assert!(every_us > 0, "messages of one node follow each other in time");
    let mut plan = empty(nodes, Crypto::KeyedHash);
    for node in 0..nodes {
        for by in 1..=REACH {
            let class = Class::ALL[usize::from(by - 1)];
            let each = (messages_per_node.div_ceil(u32::from(REACH)), every_us * u64::from(REACH));
            send(&mut plan, every_us * u64::from(by - 1), (node, by), class, each);
        }
    }
    end_after(&mut plan, u64::from(messages_per_node) * every_us);
    plan
}

/// Adds a burst to the `by`-th next neighbour, starting `after_us` after the stores have opened.
fn send(plan: &mut Plan, after_us: u64, (node, by): (u16, u16), class: Class, (count, every_us): (u32, u64)) {
    let id = ActionId(u32::try_from(plan.actions.len()).expect("16 actions a node"));
    let to = NodeId((node + by) % plan.nodes.len() as u16);
    let act = Act::Send(Burst { count, every_us, ..Burst::one(to, class) }).into();
    plan.actions.push(Action { id, at_us: OPEN_US + after_us, node: NodeId(node), act });
}

/// The time by which every store is open.
const OPEN_US: u64 = 100_000;

fn end_after(plan: &mut Plan, us: u64) {
    plan.quiesce_us = OPEN_US + us;
    plan.end_us = plan.quiesce_us + 1_000_000;
}

fn empty(nodes: u16, crypto: Crypto) -> Plan {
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
    Plan {
        format: FORMAT,
        groundhog: env!("CARGO_PKG_VERSION").to_owned(),
        scenario: "yardstick".to_owned(),
        seed: 1,
        schedule_seed: 1,
        bugs: Vec::new(),
        crypto,
        // Close to the default machine profile of scenarios.
        profile: Profile {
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
        },
        protection: Streams.into(),
        shows: None,
        regression: None,
        config: Entry::of(&Config { delegation_lifetime_ms: 86_400_000, ..Config::default() }),
        nodes: (0..nodes)
            .map(|id| NodePlan { id: NodeId(id), cores: 8, clock: ClockPlan::default() })
            .collect(),
        links: (0..nodes).flat_map(|a| (1..=REACH).map(move |by| link(a, (a + by) % nodes))).collect(),
        actions: Vec::new(),
        faults: Vec::new(),
        quiesce_us: 0,
        end_us: 0,
        deviations: BTreeMap::new(),
        swarm: Default::default(),
        own: Entry::default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::run_transport_alone;
    use crate::run::{RunOptions, run};

    #[test]
    fn the_plans_are_valid_at_every_benchmarked_size() {
        for nodes in [FEWEST_NODES, 10, 100, 1_000] {
            admissions(nodes, 3, Crypto::Ed25519).check().unwrap();
            messages(nodes, 7, 10_000).check().unwrap();
        }
    }

    #[test]
    fn the_network_alone_delivers_every_message() {
        let plan = messages(10, 400, 1_000);
        let outcome = run_transport_alone(&plan, RunOptions::default()).unwrap();
        assert!(outcome.held(), "{:?}", outcome.violations);
        // Two events per node (boot, ready), two per frame (sent, delivered), and one for the end of all
        // faults.
        assert_eq!(outcome.events, 2 * 10 + 2 * 10 * 400 + 1);
        assert_eq!((outcome.intended, outcome.dispatched), (0, 0));
    }

    #[test]
    fn every_message_is_admitted_in_large_batches_without_violations() {
        let plan = admissions(10, 40, Crypto::KeyedHash);
        let outcome = run(&plan, RunOptions::default()).unwrap();
        assert!(outcome.held(), "{:?}", outcome.violations);
        assert_eq!(outcome.intended, 10 * 16 * 40);
        assert_eq!(outcome.dispatched, outcome.intended);
        let batches = outcome.counted("durable", "batches");
        assert!(outcome.dispatched > 8 * batches, "{batches} batches for {} messages", outcome.dispatched);
    }
}
