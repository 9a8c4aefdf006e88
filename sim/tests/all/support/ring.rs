//! Small plans whose nodes form a Chord ring, and so find their own connections instead of using a list of
//! links.

use super::{BurstBuilder, burst, idle_plan};
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::{Entry, Plan};
use groundhog_sim::protections::streams::Own;
use groundhog_sim::units::NodeId;
use groundhog_streams::workload::acts::burst::Route;
use groundhog_streams::workload::ring::{LinkTemplate, RingPlan};

/// A second, in microseconds.
pub const SECOND_US: u64 = 1_000_000;

/// A ring whose members run maintenance once a second. Faults end after 20 s, and the run after 40 s.
pub fn ring_plan(nodes: u16) -> Plan {
    let links = LinkTemplate {
        latency_us: (1_000, 20_000),
        jitter_us: (0, 2_000),
        bandwidth_bytes_per_s: (0, 0),
        channels: (1, 4),
        ordered_per_mille: 500,
        loss_per_mille: 0,
        duplicate_per_mille: 0,
    };
    let ring = RingPlan {
        successors: 3,
        maintenance_ms: 1_000,
        hop_budget: 64,
        hand_off_ms: 20,
        outside: Vec::new(),
        links,
    };
    let own = Entry::of(&Own { ring: Some(ring) });
    Plan { links: Vec::new(), own, quiesce_us: 20 * SECOND_US, end_us: 40 * SECOND_US, ..idle_plan(nodes) }
}

/// Begins to build a burst that is routed over the ring.
pub fn ring_burst(count: u32, class: Class, from: NodeId, to: NodeId) -> BurstBuilder {
    burst(count, class).from(from).to(to).route(Route::Ring)
}
