//! Records frames byte for byte, and replays them.
//!
//! There are two kinds of replay. A [`Replay`] action of the plan names one frame, which the [`Recorder`]
//! keeps. In addition, a node that restarts after a crash is sent the frames that it dispatched last.

use super::Attack;
use crate::Replay;
use crate::world::prelude::*;

/// The recorder's capacity. Frames that do not fit are not recorded.
pub const MAX_RECORDED_BYTES: usize = 64 << 20;

/// The frames that adversaries will replay.
#[derive(Clone, Debug)]
pub struct Recorder {
    /// Has a key for each frame that an action replays. The value is `None` until the frame is recorded.
    frames: SortedMap<FrameName, Option<Bytes>>,
    recorded_bytes: usize,
}

impl Recorder {
    /// Creates a recorder for the frames that these actions replay.
    pub fn new(actions: &[Action]) -> Self {
        let frames = actions.iter().filter_map(|action| match &action.act {
            Act::Replay(Replay { frame, .. }) => Some((*frame, None)),
            _ => None,
        });
        Self { frames: frames.collect(), recorded_bytes: 0 }
    }

    /// Records the first transmission of a frame, if an action will replay it.
    pub fn record_frame(&mut self, name: &FrameName, bytes: &Bytes) {
        // Skip frames that no action replays, and those that are already recorded.
        let Some(slot @ None) = self.frames.get_mut(name) else { return };
        if bytes.len() > MAX_RECORDED_BYTES - self.recorded_bytes {
            return;
        }
        self.recorded_bytes += bytes.len();
        // Copy the bytes, because a slice would keep its whole buffer alive.
        *slot = Some(Bytes::copy_from_slice(bytes));
    }

    /// Returns a recorded frame, or `None` if it was never sent or did not fit.
    pub fn recorded(&self, name: &FrameName) -> Option<&Bytes> {
        self.frames.get(name)?.as_ref()
    }
}

/// A frame that a node has dispatched.
#[derive(Clone, Debug)]
pub struct AcceptedFrame {
    /// The neighbour that delivered it.
    from: NodeId,
    name: FrameName,
    payload: Bytes,
}

impl StreamsWorld<'_> {
    /// Runs a replay action of the plan. The recorded bytes are sent unchanged. If the frame was never
    /// recorded, the action only records `ReplayMissed`.
    pub fn run_replay_action(&mut self, action: &Action, replay: &Replay) {
        let &Replay { frame, to, lane, readdressed } = replay;
        let recorded = self.streams_mut().recorder.recorded(&frame).cloned();
        // No signature covers the routing header, so an adversary can readdress a frame to another node.
        let routed_to = if readdressed { to } else { frame.destination };
        let name = FrameName { destination: routed_to, ..frame };
        let tag = FrameTag::new(name, self.now());
        self.send_as_adversary(action, to, lane.unwrap_or(name.class), tag, recorded);
    }

    /// Records a dispatched frame for [`Self::replay_recent`], if it arrived over a connection and in one
    /// piece.
    pub fn record_accepted(&mut self, node: NodeId, inbound: &Inbound, payload: &Payload) {
        if let Some(path) = inbound.path
            && inbound.tag.chunk_index.is_none()
        {
            let name = inbound.tag.name;
            let sending_neighbour = path.origin_end;
            let frame =
                || AcceptedFrame { from: sending_neighbour, name, payload: payload.encoded().clone() };
            self.streams_mut().recently_accepted.record(node, frame);
        }
    }

    /// Replays the frames that a node dispatched last, if it has just restarted from a crash.
    pub fn replay_recent(&mut self, node: NodeId) {
        // A node is exposed if it has restarted from a planned crash while faults are still active.
        if !self.faults.is_exposed_by_crash(node) {
            return;
        }
        // This attack is not an action of the plan, so it takes an id from the top of the range. The id
        // differs for each boot, because the network derives its random choices from it.
        let id = ActionId(u32::MAX - self.life(node).0);
        for AcceptedFrame { from, name, payload } in self.streams().recently_accepted.packets_of(node) {
            let tag = FrameTag::new(name, self.now());
            let attack = Attack { id, from, to: node, lane: name.class, replayed: Some(name) };
            self.send_attack(attack, tag, Some(payload));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGIN: NodeId = NodeId(1);
    const DESTINATION: NodeId = NodeId(9);
    const ADVERSARY: NodeId = NodeId(3);

    fn frame_at_sequence(sequence: u64) -> FrameName {
        FrameName { origin: ORIGIN, destination: DESTINATION, class: Class::Storage, sequence, copy: 0 }
    }

    /// One action for each frame, which replays it to its destination.
    fn replays(names: &[FrameName]) -> Vec<Action> {
        let act = |frame: &FrameName| Act::Replay(Replay::of(*frame, DESTINATION, None));
        let action = |(id, frame)| Action { id: ActionId(id), at_us: 0, node: ADVERSARY, act: act(frame) };
        (0..).zip(names).map(action).collect()
    }

    #[test]
    fn a_frame_that_no_action_replays_is_not_recorded() {
        let mut recorder = Recorder::new(&replays(&[frame_at_sequence(5)]));
        let bytes = Bytes::from_static(b"frame");
        // These differ from the replayed frame in sequence, origin and copy number.
        for other in [
            frame_at_sequence(6),
            FrameName { origin: NodeId(2), ..frame_at_sequence(5) },
            FrameName { copy: 1, ..frame_at_sequence(5) },
        ] {
            recorder.record_frame(&other, &bytes);
            assert_eq!(recorder.recorded(&other), None);
        }
        assert_eq!(recorder.recorded_bytes, 0);
        recorder.record_frame(&frame_at_sequence(5), &bytes);
        assert_eq!(recorder.recorded_bytes, bytes.len());
    }

    #[test]
    fn a_frame_is_kept_byte_for_byte_as_first_seen() {
        let mut recorder = Recorder::new(&replays(&[frame_at_sequence(5), frame_at_sequence(5)]));
        assert_eq!(recorder.recorded(&frame_at_sequence(5)), None);
        recorder.record_frame(&frame_at_sequence(5), &Bytes::from_static(b"first"));
        recorder.record_frame(&frame_at_sequence(5), &Bytes::from_static(b"relayed"));
        assert_eq!(recorder.recorded(&frame_at_sequence(5)).unwrap(), &b"first"[..]);
    }

    #[test]
    fn a_frame_that_exceeds_the_remaining_capacity_is_skipped() {
        let mut recorder =
            Recorder::new(&replays(&[frame_at_sequence(1), frame_at_sequence(2), frame_at_sequence(3)]));
        // Leave room for 10 bytes. After a frame of 6 bytes, one of 5 does not fit, but one of 4 does.
        recorder.recorded_bytes = MAX_RECORDED_BYTES - 10;
        recorder.record_frame(&frame_at_sequence(1), &Bytes::from_static(&[1; 6]));
        recorder.record_frame(&frame_at_sequence(2), &Bytes::from_static(&[2; 5]));
        recorder.record_frame(&frame_at_sequence(3), &Bytes::from_static(&[3; 4]));
        assert!(recorder.recorded(&frame_at_sequence(1)).is_some());
        assert!(recorder.recorded(&frame_at_sequence(2)).is_none());
        assert!(recorder.recorded(&frame_at_sequence(3)).is_some());
    }
}
