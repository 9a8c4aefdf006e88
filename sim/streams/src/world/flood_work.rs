//! Records when the frames of a flood occupy a node, a link or a lane, so that a wait for those is traced to the flood.

use super::adversary::FIRST_FLOOD_SEQUENCE;
use super::attacks;
use super::prelude::*;
use groundhog_core::ledger::causes::Queue;
use groundhog_core::ledger::spans::Attack;
use groundhog_core::metrics::Site;
use std::ops::Range;

/// A flood holds a node while it has at least one frame there for this many honest ones.
const HONEST_PER_FLOOD_FRAME: u64 = 2;

/// The frames that a node has finished with since its boot.
#[derive(Clone, Copy, Default)]
pub(super) struct FinishedFrames {
    honest: u64,
    of_floods: u64,
}

/// The state of a node at the time when it took a frame from its lane.
#[derive(Clone, Copy)]
pub(super) struct Taken {
    at: SimTime,
    finished: FinishedFrames,
}

impl FrameTag {
    /// The kind of flood that the frame belongs to.
    pub fn flood(&self) -> Option<Attack> {
        match self.attack {
            _ if self.out_of_band => Some(attacks::SIGNAL_FLOOD),
            Some(_) if self.name.sequence >= FIRST_FLOOD_SEQUENCE => Some(attacks::FLOOD),
            Some(_) if self.form.is_some() => Some(attacks::HOSTILE_PEER),
            _ => None,
        }
    }
}

impl StreamsWorld<'_> {
    /// Records that a frame occupies a queue, if it belongs to a flood.
    pub(super) fn hold_for_flood(&mut self, tag: &FrameTag, queue: Queue, during: Range<SimTime>) {
        if let Some(flood) = tag.flood()
            && let Some(causes) = self.causes()
            && let Some(period) = causes.spans.latest(Site::Node(tag.name.destination), flood.kind)
        {
            causes.hold(queue, during, period);
        }
    }

    pub(super) fn begin_frame_work(&mut self, node: NodeId) -> Taken {
        Taken { at: self.now(), finished: self.volatile(node).finished_frames }
    }

    /// A few frames of a flood among many honest ones wait for the node as those do, and have not caused that wait.
    pub(super) fn end_frame_work(&mut self, node: NodeId, tag: &FrameTag, taken: Taken) {
        let finished = &mut self.volatile(node).finished_frames;
        if tag.flood().is_none() {
            finished.honest += 1;
            return;
        }
        finished.of_floods += 1;
        let of_floods = finished.of_floods - taken.finished.of_floods;
        if of_floods * HONEST_PER_FLOOD_FRAME >= finished.honest - taken.finished.honest {
            self.hold_for_flood(tag, Queue::Work(node), taken.at..self.now());
        }
    }
}
