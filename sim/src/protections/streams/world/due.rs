//! What streams have the world do later.

use super::prelude::*;
use crate::ledger::actor::Doer;
use crate::plan::Death;
use crate::world::network::Signal;
use groundhog_engine::streams::lanes::TransferId;

/// See the module.
#[derive(Clone, Debug)]
pub(super) enum Due {
    /// The sender's transport gives a lost frame up; `ends` where it was the last of its transfer.
    FrameGivenUp { direction: Direction, generation: LinkGeneration, transfer: TransferId, ends: bool },
    /// A credit, a delivery notice or an answer about references reaches the sender.
    Signal(Signal, Notice),
    /// A further copy of a sent message, from 1.
    Copy { message: MessageId, copy: u32 },
    /// A caller gives up waiting: its sending task is woken to notice.
    GiveUp { node: NodeId, life: Life, class: Class },
    /// A member of the ring looks after its view.
    Maintain { node: NodeId, life: Life },
    /// A member that said that it leaves is gone.
    Gone { node: NodeId, life: Life },
    /// What a member answered for has come to another.
    HandOff { from: NodeId, to: NodeId },
}

impl Due {
    const fn word(&self) -> &'static str {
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

impl World {
    /// Has it happen at that time, at the machine of `node` where one does it.
    pub(super) fn later(&mut self, at: SimTime, node: Option<NodeId>, due: Due) {
        let number = self.streams_mut().due.insert(due);
        self.due_at(at, node, number);
    }

    /// Its time has come.
    pub(super) fn streams_due(&mut self, number: u32) {
        let due = self.streams_mut().due.remove(number);
        self.doer = Doer::World(due.word());
        match due {
            // What a life waited for ends with it.
            Due::GiveUp { node, life, .. } | Due::Maintain { node, life } | Due::Gone { node, life }
                if !self.is_alive(node, life) => {}
            Due::FrameGivenUp { direction, generation, transfer, ends } => {
                self.lane_moves(direction, generation, ends.then_some(transfer), Some(transfer.class));
            }
            Due::Signal(signal, notice) => self.signal_arrives(signal, notice),
            Due::Copy { message, copy } => self.push_copy(message, copy),
            Due::GiveUp { node, class, .. } => self.of_life(node).jobs[class.index()].wake(),
            Due::Maintain { node, life } => self.maintain(node, life),
            Due::Gone { node, .. } => {
                self.lose_all_peers(node);
                self.die(node, Death::Process, 0);
            }
            Due::HandOff { from, to } => self.handed_off(from, to),
        }
    }
}
