//! Cleans up after a crash or a closed connection, and records each frame and message that was lost with it.

use super::prelude::*;
use super::sending::{ChangeKind, ConnectionChange};
use groundhog_core::sorted::SharedSort;

impl StreamsWorld<'_> {
    /// Empties the in-memory queues of a crashed node, and removes the node from the ring.
    ///
    /// The entries of hash tables are sorted, so that the order of events is deterministic.
    pub(super) fn discard_volatile_state(&mut self, node: NodeId) {
        let volatile = std::mem::take(self.volatile(node));

        // The frames that the node had received, whether they were still queued or inside the engine.
        let mut unreleased_frames = Vec::from_iter(volatile.unreleased_frames);
        unreleased_frames.order();
        let queued_frames = volatile
            .lanes
            .values()
            .flat_map(|lane| &lane.waiting)
            .filter(|inbound| !inbound.duplicate)
            .map(|inbound| (inbound.frame, inbound.message));
        let cause = LossCause::RECEIVER_CRASH;
        for (frame, message) in queued_frames.chain(unreleased_frames) {
            self.record(&Event::FrameLost { frame, message, cause });
        }

        self.remove_from_ring(node);

        // After its restart, the node cannot resend a message that had not left it yet.
        self.streams_mut().signed_messages.retain(|_, signed| signed.from != node || signed.exposed);
        let mut unsent_messages = Vec::from_iter(volatile.unsent_messages);
        unsent_messages.order();
        let queued_messages = volatile.jobs.iter().flat_map(|queue| &queue.waiting).map(|job| job.message);
        for message in queued_messages.chain(unsent_messages) {
            self.record(&Event::NotSent { message, node, cause: LossCause::SENDER_CRASH });
        }
    }

    /// Closes the lanes at both ends of a connection that `node` has closed, and notifies both nodes.
    /// `frames_in_flight` counts the lost frames of `node` and of its peer, in that order.
    pub(super) fn tear_down_closed_connection(
        &mut self,
        node: NodeId,
        connection: Connection,
        frames_in_flight: [u32; 2],
    ) {
        let Connection { peer, generation, .. } = connection;
        for ((from, to), in_flight) in [(node, peer), (peer, node)].into_iter().zip(frames_in_flight) {
            let cause = self.network().disconnection_cause(from, to);
            let in_lanes = self.close_lanes(Direction { from, to }, cause);
            let kind = ChangeKind::Closed { lost: in_flight + in_lanes };
            self.volatile(from).connection_changes.push(ConnectionChange { peer: to, generation, kind });
        }
        self.members_disconnected(node, peer);
    }

    /// Closes the lanes at both ends of a connection of the crashed `node`, and notifies the peer.
    pub(super) fn tear_down_crashed_connection(&mut self, node: NodeId, connection: Connection) {
        let Connection { peer, generation, .. } = connection;
        self.close_lanes(Direction { from: node, to: peer }, LossCause::SENDER_CRASH);
        self.close_lanes(Direction { from: peer, to: node }, LossCause::RECEIVER_CRASH);
        // `lost` feeds the coverage point `ring/retired-under-way`, which is about closing a working
        // connection with frames in flight. A crash must not reach that point, so it reports no losses here.
        let kind = ChangeKind::Closed { lost: 0 };
        self.volatile(peer).connection_changes.push(ConnectionChange { peer: node, generation, kind });
    }
}
