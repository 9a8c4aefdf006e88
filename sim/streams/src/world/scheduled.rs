//! Events that streams schedules for a later simulated time.
//!
//! The world's timers carry only a number. Each event is therefore stored in a slab, and its key is that
//! number.
//!
//! `life` is the boot of the node that scheduled the event, which is dropped if that boot has ended.

use super::prelude::*;
use super::signals::LaneProgress;
use groundhog_core::world::network::Signal;

#[derive(Clone, Debug)]
pub(super) enum ScheduledEvent {
    /// The sender gives up on a lost frame.
    FrameGivenUp { direction: Direction, generation: LinkGeneration, progress: LaneProgress },
    /// The sender looks at its full send buffer again.
    BufferMayHaveRoom(Direction),
    /// A receiver's signal reaches the sender. The [`Notice`] is its content, such as flow-control credit.
    Signal(Signal, Notice),
    /// Sends another copy of a message. `copy` starts at 1.
    SendCopy { message: MessageId, copy: u32 },
    /// A caller's deadline has passed. Wakes the sending task, which drops the caller's message.
    CallerGivesUp { node: NodeId, life: Life, class: Class },
    /// A ring member runs a maintenance pass, which refreshes its view of the ring.
    Maintain { node: NodeId, life: Life },
    /// A member that announced its departure stops.
    FinishLeaving { node: NodeId, life: Life },
    /// One member hands over the mail for which another has become responsible.
    HandOff { from: NodeId, to: NodeId },
}

impl ScheduledEvent {
    /// What the determinism check prints if two runs diverge during this event.
    const fn description(&self) -> &'static str {
        match self {
            Self::FrameGivenUp { .. } => "a lost frame is abandoned",
            Self::BufferMayHaveRoom(_) => "a sender looks at its send buffer",
            Self::Signal(..) => "a sender learns that a frame arrived or was handled",
            Self::SendCopy { .. } => "the workload sends another copy",
            Self::CallerGivesUp { .. } => "a caller gives up",
            Self::Maintain { .. } => "a member renews its view of the ring",
            Self::FinishLeaving { .. } => "a leaving member is gone",
            Self::HandOff { .. } => "a member takes over from another",
        }
    }
}

impl StreamsWorld<'_> {
    /// Schedules an event. If `node` is given, the event is delayed while that node is paused.
    pub(super) fn schedule_event(&mut self, at: SimTime, node: Option<NodeId>, event: ScheduledEvent) {
        let key = self.streams_mut().scheduled_events.insert(event);
        self.due_at(at, node, key);
    }

    /// Removes the scheduled event with this key, and runs it.
    pub(super) fn run_scheduled(&mut self, key: u32) {
        let event = self.streams_mut().scheduled_events.remove(key);
        self.describe_step(event.description());
        match event {
            // A crash cancels the timers of its boot.
            ScheduledEvent::CallerGivesUp { node, life, .. }
            | ScheduledEvent::Maintain { node, life }
            | ScheduledEvent::FinishLeaving { node, life }
                if !self.is_alive(node, life) => {}
            ScheduledEvent::FrameGivenUp { direction, generation, progress } => {
                self.advance_lane(direction, generation, progress);
            }
            ScheduledEvent::BufferMayHaveRoom(direction) => self.send_ready_frames(direction),
            ScheduledEvent::Signal(signal, notice) => self.signal_arrives(signal, notice),
            ScheduledEvent::SendCopy { message, copy } => self.push_copy(message, copy),
            ScheduledEvent::CallerGivesUp { node, class, .. } => {
                self.volatile(node).jobs[class.index()].wake()
            }
            ScheduledEvent::Maintain { node, life } => self.maintain(node, life),
            ScheduledEvent::FinishLeaving { node, .. } => {
                self.lose_all_peers(node);
                // A crash is how the simulator stops a node. One that has left the ring does not boot again.
                self.crash_without_downtime(node);
            }
            ScheduledEvent::HandOff { from, to } => self.run_hand_off(from, to),
        }
    }
}
