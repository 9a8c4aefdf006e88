//! Small plans on a ring.

use super::quiet_plan;
use groundhog_sim::plan::{Action, Entry, Plan};
use groundhog_sim::streams::{Act, LinkTemplate, Own, RingPlan, Route};
use groundhog_sim::units::{ActionId, NodeId};

/// A second, in microseconds.
pub const SECOND_US: u64 = 1_000_000;

/// A ring whose members run maintenance once a second.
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
    let links = Vec::new();
    let own = Entry::of(&Own { ring: Some(ring) });
    Plan { links, own, quiesce_us: 20 * SECOND_US, end_us: 40 * SECOND_US, ..quiet_plan(nodes) }
}

/// Sets the route of a burst.
pub fn with_route(route: Route, mut action: Action) -> Action {
    action.act.change(|act: &mut Act| {
        if let Act::Send(burst) = act {
            burst.route = route;
        }
    });
    action
}

/// An action of `node` at `at_us`.
pub fn act(id: u32, at_us: u64, node: u16, act: Act) -> Action {
    Action { id: ActionId(id), at_us, node: NodeId(node), act: act.into() }
}
