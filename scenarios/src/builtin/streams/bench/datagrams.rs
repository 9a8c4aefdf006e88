//! The workload of `groundhog bench world --tasks`: each node of a ring sends datagrams to the next.
//!
//! It does the same work as the tasks in `scenarios/benchmarks/peers`, to compare with other simulators.

use bytes::Bytes;
use groundhog_core::plan::hardware::LinkPlan;
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use groundhog_sim::protections::streams::benchmark_plans;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const INTERVAL_US: u64 = 10_000;
const PAYLOAD: [u8; 64] = [0; 64];

/// A datagram takes 1 to 10 ms, as in madsim, one of the simulators that are compared.
const LATENCY_US: u64 = 1_000;
const JITTER_US: u64 = 9_000;

/// On each node, one task sends a datagram to the next node at every interval, and another task receives. The
/// datagrams are control messages, outside the plan's workload.
struct Datagrams {
    nodes: u16,
    datagrams_per_node: u32,
    received: Arc<AtomicU64>,
}

impl Program for Datagrams {
    const ID: &'static str = "datagrams";

    /// Runs one boot of one node.
    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let next_node = NodeId((peer.id().0 + 1) % self.nodes);
        let datagrams_per_node = self.datagrams_per_node;
        let received = Arc::clone(&self.received);
        Box::pin(async move {
            peer.ready();
            let sender = peer.clone();
            peer.start("sender", async move {
                for _ in 0..datagrams_per_node {
                    sender.host().sleep(Duration::from_micros(INTERVAL_US)).await;
                    sender.send_control_message(next_node, Bytes::copy_from_slice(&PAYLOAD));
                }
            });
            loop {
                peer.next_control_message().await;
                received.fetch_add(1, Ordering::Relaxed);
            }
        })
    }
}

/// A fault-free plan on a ring. Its runs add the number of datagrams that arrive to `received`.
pub fn plan(nodes: u16, datagrams_per_node: u32, received: &Arc<AtomicU64>) -> Plan {
    let protection = protected(Datagrams { nodes, datagrams_per_node, received: Arc::clone(received) });
    // Take the nodes and timing from the network benchmark, without its workload.
    let base = benchmark_plans::messages(nodes, datagrams_per_node, INTERVAL_US);
    // Keep the links between consecutive nodes, and the one from the first node to the last. A link's end `a`
    // has the lower id.
    let is_on_ring = |link: &&LinkPlan| {
        let distance = link.b.0 - link.a.0;
        distance == 1 || distance == nodes - 1
    };
    let links = base.links.iter().filter(is_on_ring).map(|link| LinkPlan {
        latency_us: LATENCY_US,
        jitter_us: JITTER_US,
        channels: 1,
        ordered: false,
        ..link.clone()
    });
    let links = links.collect();
    Plan { protection, config: protection.vocabulary().config.clone(), links, actions: Vec::new(), ..base }
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::run::{RunOptions, run};

    #[test]
    fn every_datagram_is_recorded_and_received() {
        const NODES: u16 = 10;
        const PER_NODE: u32 = 20;
        let sent = u64::from(NODES) * u64::from(PER_NODE);
        let received = Arc::default();
        let outcome = run(&plan(NODES, PER_NODE, &received), RunOptions::default()).unwrap();
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        assert_eq!(received.load(Ordering::Relaxed), sent);
        // Each datagram has one event for its departure and one for its arrival.
        assert!(outcome.events >= 2 * sent, "{}", outcome.events);
    }
}
