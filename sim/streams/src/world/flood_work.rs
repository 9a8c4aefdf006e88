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

/// The frames that a node has taken from its lanes, and not released.
#[derive(Clone, Copy, Default)]
pub(super) struct FramesInWork {
    honest: u64,
    of_floods: u64,
    latest_of_flood: Option<FrameTag>,
    /// Until when their hold on the node has been recorded.
    recorded_until: SimTime,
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

    /// Records the time since the last change. A few frames of a flood among many honest ones wait for the node as those
    /// do, and have not caused that wait.
    pub(super) fn record_flood_work(&mut self, node: NodeId) {
        let now = self.now();
        let frames = &mut self.volatile(node).frames_in_work;
        let since = std::mem::replace(&mut frames.recorded_until, now);
        let is_held = frames.of_floods > 0 && frames.of_floods * HONEST_PER_FLOOD_FRAME >= frames.honest;
        if is_held && let Some(tag) = frames.latest_of_flood {
            self.hold_for_flood(&tag, Queue::Work(node), since..now);
        }
    }

    /// `change` is 1 if the node takes the frame, and -1 if it releases it.
    pub(super) fn count_frame_in_work(&mut self, node: NodeId, tag: &FrameTag, change: i64) {
        self.record_flood_work(node);
        let frames = &mut self.volatile(node).frames_in_work;
        if tag.flood().is_some() {
            frames.of_floods = frames.of_floods.saturating_add_signed(change);
            frames.latest_of_flood = Some(*tag);
        } else {
            frames.honest = frames.honest.saturating_add_signed(change);
        }
    }
}
