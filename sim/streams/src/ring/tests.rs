//! Tests of ring arithmetic, views and routing.

use super::*;
use proptest::prelude::*;
use std::collections::BTreeSet;

/// The account whose upper 32 bits are `high` and whose lower 128 bits are `low`.
fn did(high: u32, low: u128) -> Did {
    let mut bytes = [0; 20];
    bytes[..4].copy_from_slice(&high.to_be_bytes());
    bytes[4..].copy_from_slice(&low.to_be_bytes());
    Did(bytes)
}

fn position(high: u32, low: u128) -> Position {
    Position::of(&did(high, low))
}

const SUCCESSORS: usize = 3;

/// Places nodes 0, 1, ... at these positions, in units of 1/256 of the ring.
fn ring_of(positions: &[u8]) -> Order {
    Order::new(positions.iter().map(|position| did(u32::from(*position) << 24, 0)))
}

#[test]
fn distances_are_exact_across_a_carry_and_a_wraparound() {
    // `Distance::power(n)` is 2^n, and the ring has `BITS` = 160 bits. A carry crosses from `low` to `high`.
    let last = position(u32::MAX, u128::MAX);
    let before_carry = position(0, u128::MAX);
    for (from, distance, to) in [
        (position(0, 0), Distance(position(0, 0)), position(0, 0)),
        (before_carry, Distance::power(0), position(1, 0)),
        (last, Distance::power(0), position(0, 0)),
        (position(0, 1), Distance::power(159), position(1 << 31, 1)),
        (position(1 << 31, 1), Distance::power(159), position(0, 1)),
        (position(7, 1 << 127), Distance::power(127), position(8, 0)),
        (position(0, 0), Distance::power(128), position(1, 0)),
    ] {
        assert_eq!(from.plus(distance), to);
        assert_eq!(from.to(to), distance);
    }
    assert!(position(0, 0).to(last) > Distance::power(BITS - 1));
}

#[test]
fn a_member_owns_the_positions_after_its_predecessor_up_to_its_own() {
    for (predecessor, own, queried, expected) in [
        (10, 20, 10, false),
        (10, 20, 11, true),
        (10, 20, 20, true),
        (10, 20, 21, false),
        // The range wraps around position 0.
        (20, 10, 20, false),
        (20, 10, 21, true),
        (20, 10, 0, true),
        (20, 10, 10, true),
        (20, 10, 15, false),
        // A lone member is its own predecessor.
        (10, 10, 10, true),
        (10, 10, 99, true),
    ] {
        let is_owned = position(0, queried).is_answered_by(position(0, predecessor), position(0, own));
        assert_eq!(is_owned, expected, "{queried} in ({predecessor}, {own}]");
    }
}

/// The ring of the tests of views and of `next_hop`.
fn seven_nodes() -> Order {
    // Node:  0  1   2   3   4    5    6
    ring_of(&[0, 16, 32, 64, 128, 200, 250])
}

/// The view of node 0 in `seven_nodes` while it reaches every node.
fn full_view() -> View {
    let mut view = View::default();
    view.refresh(&seven_nodes(), NodeId(0), SUCCESSORS, |_| true);
    view
}

/// `full_view`, refreshed after nodes 1, 3 and 6 have become unreachable. Node 0 still knows 2, 4 and 5.
fn partial_view() -> View {
    let unreachable = [1, 3, 6].map(NodeId);
    let mut view = full_view();
    view.refresh(&seven_nodes(), NodeId(0), SUCCESSORS, |node| !unreachable.contains(&node));
    view
}

#[test]
fn a_view_has_the_nearest_on_either_side_and_a_finger_for_each_power_of_two() {
    let view = full_view();
    assert_eq!(view.predecessor, Some(NodeId(6)));
    assert_eq!(view.successors(), [1, 2, 3].map(NodeId));
    // The fingers are at the positions 128, 64 and 32. Node 1, at 16, would be next, but the first successor
    // is never a finger.
    assert_eq!(view.fingers, [4, 3, 2].map(NodeId));
    assert_eq!(view.peers(), [1, 2, 3, 4, 6].map(NodeId));
}

#[test]
fn a_view_skips_unreachable_nodes() {
    let view = partial_view();
    assert_eq!(view.predecessor, Some(NodeId(5)));
    assert_eq!(view.successors(), [2, 4, 5].map(NodeId));
    // The fingers at 128 and 64 are both node 4, which is listed once. Node 2, at 32, has become the first
    // successor, so it is no longer a finger.
    assert_eq!(view.fingers, [NodeId(4)]);
}

#[test]
fn data_for_an_absent_node_is_held_by_the_known_members_that_follow_it() {
    let order = seven_nodes();
    let view = partial_view();
    // Node 0, whose view this is, counts as a known member too.
    for (absent, expected_holders) in [(3, [4, 5, 0]), (6, [0, 2, 4])] {
        let holders = view.holders_of(&order, NodeId(0), order.position(NodeId(absent))).take(3);
        assert_eq!(holders.collect::<Vec<_>>(), expected_holders.map(NodeId));
    }
}

#[test]
fn a_dropped_member_is_removed_everywhere_and_not_replaced() {
    let mut view = partial_view();
    view.drop_member(NodeId(4));
    assert_eq!(view.successors(), [2, 5].map(NodeId));
    assert!(view.fingers.is_empty());
    assert!(!view.holds(NodeId(4)), "it is no longer in the view");
}

#[test]
fn a_member_that_reaches_nobody_owns_every_position() {
    let order = seven_nodes();
    let mut view = partial_view();
    view.refresh(&order, NodeId(0), SUCCESSORS, |_| false);
    assert_eq!(view, View::default());
    assert!(view.is_responsible_for(&order, NodeId(0), order.position(NodeId(3))));
}

#[test]
fn the_next_hop_is_the_closest_predecessor_of_the_destination() {
    let order = seven_nodes();
    // The next hop from node `own` to node `to`, if `own` knows only the nodes in `known`. Node ids increase
    // around this ring, so the hop is the last known node on the way up from `own` to `to`.
    let hop = |own: u16, to: u16, known: &[u16]| {
        next_hop(&order, NodeId(own), order.position(NodeId(to)), known.iter().copied().map(NodeId))
    };
    assert_eq!(hop(0, 5, &[1, 2, 4]), Some(NodeId(4)));
    assert_eq!(hop(0, 5, &[1, 5, 4]), Some(NodeId(5)));
    assert_eq!(hop(4, 1, &[5, 3, 6]), Some(NodeId(6)), "the route wraps around position 0");
    assert_eq!(hop(0, 2, &[3, 4, 6]), None, "all candidates are past the destination");
    assert_eq!(hop(0, 2, &[]), None);
}

/// A ring of random accounts. Each list of flags is indexed by node id.
#[derive(Debug)]
struct RandomRing {
    order: Order,
    /// Which nodes are really members.
    is_member: Vec<bool>,
    /// For each node, which nodes it believes to be members. These beliefs are unrelated to the truth.
    beliefs: Vec<Vec<bool>>,
}

impl RandomRing {
    fn nodes(&self) -> impl Iterator<Item = NodeId> {
        (0..).map(NodeId).take(self.is_member.len())
    }
}

fn random_rings() -> impl Strategy<Value = RandomRing> {
    (2_usize..24).prop_flat_map(|count| {
        let accounts = prop::collection::vec(any::<[u8; 20]>(), count);
        let is_member = prop::collection::vec(any::<bool>(), count);
        let beliefs = prop::collection::vec(prop::collection::vec(any::<bool>(), count), count);
        (accounts, is_member, beliefs).prop_map(|(accounts, is_member, beliefs)| {
            let order = Order::new(accounts.into_iter().map(Did));
            RandomRing { order, is_member, beliefs }
        })
    })
}

proptest! {
    #[test]
    fn converged_views_route_every_message_to_its_destination(ring in random_rings()) {
        // Every member's view is built from the true membership.
        let RandomRing { order, is_member, .. } = &ring;
        let members: Vec<NodeId> = ring.nodes().filter(|node| is_member[node.index()]).collect();
        let mut views = vec![View::default(); is_member.len()];
        for node in &members {
            views[node.index()].refresh(order, *node, SUCCESSORS, |other| is_member[other.index()]);
        }

        // Every member reaches every other.
        for &from in &members {
            for &to in &members {
                let mut current = from;
                let mut hops = 0_usize;
                while current != to {
                    let peers = views[current.index()].peers().iter().copied();
                    let next = next_hop(order, current, order.position(to), peers);
                    current = next.expect("a converged view has a next hop");
                    hops += 1;
                }
                prop_assert!(hops <= members.len(), "{hops} hops among {}", members.len());
            }
        }

        // The position of each node, present or not, has exactly one owner, unless the ring is empty.
        for node in ring.nodes() {
            let target = order.position(node);
            let is_owner = |member: &NodeId| views[member.index()].is_responsible_for(order, *member, target);
            let owners: Vec<NodeId> = members.iter().copied().filter(is_owner).collect();
            prop_assert_eq!(owners.len(), usize::from(!members.is_empty()), "one member owns each position");
            for owner in owners {
                prop_assert_eq!(views[owner.index()].owner_of(order, owner, target), owner);
            }
        }
    }

    #[test]
    fn inconsistent_views_cause_no_routing_loop(ring in random_rings(), to in any::<prop::sample::Index>()) {
        let RandomRing { order, beliefs, .. } = &ring;
        let to = NodeId(to.index(beliefs.len()) as u16);
        for start in ring.nodes() {
            let mut visited = BTreeSet::from([start]);
            let mut current = start;
            loop {
                let mut view = View::default();
                view.refresh(order, current, SUCCESSORS, |other| beliefs[current.index()][other.index()]);
                let peers = view.peers().iter().copied();
                let Some(next) = next_hop(order, current, order.position(to), peers) else { break };
                prop_assert!(visited.insert(next), "{next} twice on the way to {to}");
                current = next;
            }
        }
    }
}
