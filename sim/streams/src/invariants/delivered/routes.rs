//! Decides whether the ring's limits explain why a message found no way to its destination.

use crate::event::loss;
use crate::invariants::prelude::*;

#[derive(Default)]
pub(super) struct Routes {
    /// The most hops that any copy of each message has taken.
    hops: FxHashMap<MessageId, u8>,
    /// For each message that found no route, whether that always happened at a member that had been denied a
    /// connection.
    lacked_slot: FxHashMap<MessageId, bool>,
}

impl Routes {
    pub(super) fn observe(&mut self, event: &Event<'_>, now: &Now<'_>) {
        match *event {
            Event::Seen(Observed::Routed { message: Some(message), hops, .. }) => {
                let most = self.hops.entry(message).or_default();
                *most = hops.max(*most);
            }
            Event::World(World::NotSent { message, node, cause: loss::NO_ROUTE }) => {
                *self.lacked_slot.entry(message).or_insert(true) &= now.lacks_slot.get(node) == Some(&true);
            }
            _ => {}
        }
    }

    /// Whether the message took all its hops, on a route that could still have reached its destination.
    pub(super) fn has_spent_hop_budget(&self, message: MessageId, plan: &Plan) -> bool {
        let (Some(&hops), Some(ring)) = (self.hops.get(&message), &plan.ring) else { return false };
        // Greedy routing visits each member at most once.
        hops == ring.hop_budget && usize::from(hops) < plan.nodes.len() - 1
    }

    pub(super) fn has_lacked_slot(&self, message: MessageId) -> bool {
        self.lacked_slot.get(&message) == Some(&true)
    }
}
