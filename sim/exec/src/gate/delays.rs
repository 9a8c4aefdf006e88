//! Records when injected faults really held up a replica, to judge a timeout of its own.
//!
//! A timeout is a fault, and so permits a refusal, only if one of these delays overlaps the replica's wait.
//! Otherwise the replica has given up on a healthy server.

use super::{ConnectionId, Gate, with_gate};
use groundhog_core::program::attacks::holds;
use groundhog_core::units::{NodeId, SimTime};
use groundhog_core::world::World;

/// The delays of one replica. Each time is `None` until there has been one.
#[derive(Default)]
pub(super) struct ReplicaDelays {
    /// When the latest call or reply that a fault delayed or lost was over.
    until: Option<SimTime>,
    /// When the server last finished one of its calls without a reply, as it does if the call needs a lock.
    blocked_at: Option<SimTime>,
}

/// The delays of the server's node, which runs one call at a time.
#[derive(Default)]
pub(super) struct ServerDelays {
    /// Since when it has had calls to run without a break.
    busy_since: Option<SimTime>,
    /// When it last worked on a backlog that a fault of its disk or its clock had caused.
    behind_until: Option<SimTime>,
}

impl Gate {
    /// Records that a fault holds up a call or a reply of the replica until this time.
    pub(super) fn record_delay(&mut self, replica: NodeId, until: SimTime) {
        let delays = &mut self.route(replica).delays;
        delays.until = delays.until.max(Some(until));
    }

    /// Records that the server has run a call, which may have had no reply.
    pub(super) fn record_call_end(&mut self, ConnectionId { replica, server_index, .. }: ConnectionId) {
        let now = self.now;
        let route = self.route(replica);
        if route.last_reply_due[server_index] <= now {
            route.delays.blocked_at = Some(now);
        }
    }

    pub(super) fn record_server_busy(&mut self) {
        self.server_delays.busy_since.get_or_insert(self.now);
    }

    fn is_server_behind(&self, world: &World) -> bool {
        self.server_delays.busy_since.is_some_and(|since| world.was_disturbed(self.server, since))
    }

    fn was_delayed(&self, world: &World, replica: NodeId, since: SimTime) -> bool {
        self.routes[replica.index()].delays.until >= Some(since) || world.was_disturbed(replica, since)
    }
}

/// Records that the server has handled an item of its mailbox.
pub(super) fn record_server_progress(world: &World) {
    with_gate(world, |gate| {
        if gate.is_server_behind(world) {
            gate.server_delays.behind_until = Some(gate.now);
        }
        if gate.calls.first_due().is_none_or(|due| due > gate.now) {
            gate.server_delays.busy_since = None;
        }
    });
}

/// Whether a fault has affected a wait of the replica that began at `since`.
pub(super) fn has_fault_affected(world: &World, replica: NodeId, since: SimTime) -> bool {
    with_gate(world, |gate| {
        let was_server_delayed = world.was_disturbed(gate.server, since)
            || gate.is_server_behind(world)
            || gate.server_delays.behind_until >= Some(since);
        // A call can wait for a lock that a delayed replica holds.
        let was_blocked = gate.route(replica).delays.blocked_at >= Some(since);
        let mut nodes = (0..).map(NodeId).take(gate.routes.len());
        was_server_delayed
            || holds::has_held_since(world, since)
            || gate.was_delayed(world, replica, since)
            || (was_blocked && nodes.any(|other| gate.was_delayed(world, other, since)))
    })
}
