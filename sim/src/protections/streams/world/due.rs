//! Events that streams schedules on the world's timeline.

use super::prelude::*;
use crate::plan::Death;
use crate::world::network::Signal;
use groundhog_engine::streams::lanes::TransferId;

#[derive(Clone, Debug)]
pub(super) enum Due {
    /// The sender gives up on a lost frame. `ends` is set if it was the last frame of its transfer.
    FrameGivenUp { direction: Direction, generation: LinkGeneration, transfer: TransferId, ends: bool },
    /// A credit, a delivery notice or an answer about references reaches the sender.
    Signal(Signal, Notice),
    /// Sends another copy of a message. `copy` starts at 1.
    Copy { message: MessageId, copy: u32 },
    /// A caller's deadline has passed. Wakes the sending task, which drops the job.
    GiveUp { node: NodeId, life: Life, class: Class },
    /// A ring member runs a maintenance pass.
    Maintain { node: NodeId, life: Life },
    /// A member that announced its departure stops.
    Gone { node: NodeId, life: Life },
    /// One member hands its part of the ring to another.
    HandOff { from: NodeId, to: NodeId },
}

impl Due {
    const fn description(&self) -> &'static str {
        match self {
            Self::FrameGivenUp { .. } => "a lost frame is abandoned",
            Self::Signal(..) => "a sender learns that a frame arrived or was handled",
            Self::Copy { .. } => "the workload sends another copy",
            Self::GiveUp { .. } => "a caller gives up",
            Self::Maintain { .. } => "a member renews its view of the ring",
            Self::Gone { .. } => "a leaving member is gone",
            Self::HandOff { .. } => "a member takes over from another",
        }
    }
}

impl StreamsWorld<'_> {
    /// Schedules an event. If `node` is given, the event is delayed while that node is paused.
    pub(super) fn schedule_event(&mut self, at: SimTime, node: Option<NodeId>, due: Due) {
        let number = self.streams_mut().due.insert(due);
        self.due_at(at, node, number);
    }

    /// Runs a scheduled event.
    pub(super) fn run_scheduled(&mut self, number: u32) {
        let due = self.streams_mut().due.remove(number);
        self.describe_step(due.description());
        match due {
            // An incarnation's timers end with it.
            Due::GiveUp { node, life, .. } | Due::Maintain { node, life } | Due::Gone { node, life }
                if !self.is_alive(node, life) => {}
            Due::FrameGivenUp { direction, generation, transfer, ends } => {
                self.advance_lane(direction, generation, ends.then_some(transfer), Some(transfer.class));
            }
            Due::Signal(signal, notice) => self.signal_arrives(signal, notice),
            Due::Copy { message, copy } => self.push_copy(message, copy),
            Due::GiveUp { node, class, .. } => self.volatile(node).jobs[class.index()].wake(),
            Due::Maintain { node, life } => self.maintain(node, life),
            Due::Gone { node, .. } => {
                self.lose_all_peers(node);
                self.crash_and_reboot(node, Death::Process, 0);
            }
            Due::HandOff { from, to } => self.run_hand_off(from, to),
        }
    }
}
