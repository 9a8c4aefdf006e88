//! Adversaries, which replay recorded frames or flood a node from newly generated accounts.
//!
//! This file puts an adversary's frames on the network. They bypass the sender's lanes, so flow control does
//! not limit them, and signing them takes no simulated time.

mod flood;
mod replay;

pub(super) use flood::FIRST_FLOOD_SEQUENCE;

pub(super) use replay::{AcceptedFrame, Recorder};

use super::attacks;
use super::prelude::*;
use crate::Replay;
use groundhog_core::metrics;
use groundhog_core::metrics::Site;

/// How an adversary sends one frame.
#[derive(Clone, Copy)]
struct Attack {
    /// The id of the plan's action. The replays that follow a crash are not actions, and use a spare id.
    id: ActionId,
    from: NodeId,
    to: NodeId,
    lane: Class,
    /// The recorded frame, if the attack is a replay.
    replayed: Option<FrameName>,
}

/// Where an adversary's frame enters the network.
struct FirstHop {
    connection: Connection,
    /// 0 for a direct connection to the victim, and 1 for a route over the ring.
    ring_hops: u8,
}

impl StreamsWorld<'_> {
    /// Sends an adversary's frame from the action's node.
    pub(super) fn send_as_adversary(
        &mut self,
        action: &Action,
        to: NodeId,
        lane: Class,
        tag: FrameTag,
        bytes: Option<Bytes>,
    ) {
        let replayed = if let Act::Replay(Replay { frame, .. }) = action.act { Some(frame) } else { None };
        self.send_attack(Attack { id: action.id, from: action.node, to, lane, replayed }, tag, bytes);
    }

    /// Sends an adversary's frame. `bytes` is `None` if the frame to replay was never recorded. In that case,
    /// or if there is no route, this only records `ReplayMissed`.
    fn send_attack(&mut self, attack: Attack, tag: FrameTag, bytes: Option<Bytes>) {
        let Attack { id, from, to, lane, replayed } = attack;
        let Some(bytes) = bytes else { return self.record(&Event::ReplayMissed { node: from }) };
        let Some(FirstHop { connection, ring_hops }) = self.first_hop(from, to, tag.name.destination) else {
            return self.record(&Event::ReplayMissed { node: from });
        };
        if let Some(FrameName { origin, destination, class, sequence, .. }) = replayed {
            // Label the frame in the timeline.
            self.name_replayed(|| format!("n{}->n{}/{class}#{sequence}", origin.0, destination.0));
        }
        let kind = if replayed.is_some() { metrics::Attack::REPLAY } else { attacks::FLOOD };
        self.count_attack(kind, Site::Node(tag.name.destination));
        let tag = FrameTag { attack: Some(id), hops: ring_hops, ..tag };
        self.send_frame(tag.into_unscheduled_frame(&connection, from, lane, bytes));
    }

    /// Finds the first hop of an adversary's frame from `node` to `to`.
    ///
    /// An adversary has only its node's connections. Without a direct one, it can reach only the
    /// transaction's `destination`, through the ring. The victim then charges the stream to the slot of the
    /// last relay's connection.
    fn first_hop(&mut self, node: NodeId, to: NodeId, destination: NodeId) -> Option<FirstHop> {
        if let Some(connection) = self.connection(node, to) {
            return Some(FirstHop { connection, ring_hops: 0 });
        }
        if self.streams().plan.ring.is_none() || to != destination || !self.can_be_reached(node) {
            return None;
        }
        let next = self.next_hop(node, None, to, 0).ok()?;
        Some(FirstHop { connection: self.connection(node, next)?, ring_hops: 1 })
    }
}
