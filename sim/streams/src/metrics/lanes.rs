//! Counts the frames in flight in each lane.
//!
//! A lane is identified by its sender, receiver and class. A frame is in flight from when it is handed to a
//! channel until it is delivered or lost. Transport duplicates and adversaries' frames, which carry no
//! message, use no lane's window and are not counted.

use crate::coverage::CoveragePoint;
use crate::invariants::prelude::*;
use groundhog_core::figures::{Figure, LimitUse};
use groundhog_core::metrics::Gauge;
use groundhog_core::units::Lane as LaneNumber;
use groundhog_engine::streams::lanes::credit_frames;

pub(crate) const BUSIEST_LANE: Gauge = Gauge::new("busiest-lane", "busiest lane", "frames");

#[derive(Clone, Copy, Debug, Default)]
struct Lane {
    in_flight: u32,
    /// Frames are numbered in sending order, so a lower one that is delivered later was overtaken.
    highest_delivered: Option<FrameNumber>,
}

/// Every lane's frames in flight.
#[derive(Clone, Debug, Default)]
pub struct Lanes {
    lanes: IndexMap<(NodeId, NodeId, LaneNumber), Lane, FxBuildHasher>,
    /// The index in `lanes` of each frame's lane.
    lane_of_frame: FxHashMap<FrameNumber, usize>,
    /// The most frames that any one lane had in flight.
    peak_in_flight: u32,
}

impl Lanes {
    fn remove_frame(&mut self, frame: FrameNumber) -> Option<&mut Lane> {
        let index = self.lane_of_frame.remove(&frame)?;
        let lane = &mut self.lanes[index];
        lane.in_flight -= 1;
        Some(lane)
    }
}

impl Monitor for Lanes {
    reads!(World { FrameSent FrameDelivered FrameLost });

    fn event(&mut self, event: &Event<'_>, _: &Now<'_>, found: &mut Found) {
        match *event {
            Event::World(World::FrameSent { frame, message: Some(_), from, to, lane, .. }) => {
                let entry = self.lanes.entry((from, to, lane));
                self.lane_of_frame.insert(frame, entry.index());
                let lane = entry.or_default();
                lane.in_flight += 1;
                self.peak_in_flight = self.peak_in_flight.max(lane.in_flight);
            }
            Event::World(World::FrameDelivered { frame, duplicate: false, .. }) => {
                if let Some(lane) = self.remove_frame(frame) {
                    found.reached_if(lane.highest_delivered > Some(frame), CoveragePoint::FrameReordered);
                    lane.highest_delivered = lane.highest_delivered.max(Some(frame));
                }
            }
            Event::World(World::FrameLost { frame, .. }) => _ = self.remove_frame(frame),
            _ => {}
        }
    }

    fn figures(&mut self, now: &Now<'_>) -> Vec<(&'static str, Figure)> {
        // The window limits transfers. Without chunks, each transfer is one frame. With chunks, a transfer
        // can have many frames, so the limit on frames is the receive credit of the lane.
        let has_chunks = now.plan.config.links.chunks.is_some();
        let window = now.plan.config.options.lane_window.get();
        let limit = if has_chunks { u64::from(credit_frames(window)) } else { window };
        let used = LimitUse { most: self.peak_in_flight.into(), limit };
        vec![BUSIEST_LANE.figure(used, Vec::new())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{EMPTY_STORE, TestLedger, message, plan};
    use groundhog_core::ledger::LedgerOptions;

    const ORIGINAL: bool = false;
    const DUPLICATE: bool = true;

    fn sent(frame: u64, class: Class) -> Event<'static> {
        Event::World(World::FrameSent {
            frame: FrameNumber(frame),
            message: Some(message(0)),
            copy: 0,
            from: NodeId(0),
            to: NodeId(1),
            lane: class.into(),
            channel: 0,
            bytes: 1,
        })
    }

    fn delivered(frame: u64, duplicate: bool) -> Event<'static> {
        Event::World(World::FrameDelivered {
            frame: FrameNumber(frame),
            message: None,
            to: NodeId(1),
            duplicate,
        })
    }

    struct Counts {
        /// The frames that were overtaken within their lane.
        overtaken: u64,
        peak_in_flight: u64,
    }

    fn counted(events: &[Event<'_>]) -> Counts {
        let mut ledger = TestLedger::new(&plan(2, 8, vec![]), vec![], LedgerOptions::default());
        events.iter().for_each(|event| ledger.record(SimTime(1), event, &EMPTY_STORE));
        let outcome = ledger.finish(SimTime(2), &EMPTY_STORE);
        let groundhog_core::figures::Shape::Limit { used, .. } = &outcome.figures["busiest-lane"].shape
        else {
            panic!("unexpected shape")
        };
        let overtaken = outcome.coverage.get("frame/reordered-within-class").copied().unwrap_or(0);
        Counts { overtaken, peak_in_flight: used.most }
    }

    #[test]
    fn only_a_frame_overtaken_within_its_lane_counts_as_reordered() {
        let frames = [(0, Class::E2e), (1, Class::E2e), (2, Class::Control), (3, Class::E2e)];
        let mut events = frames.map(|(frame, class)| sent(frame, class)).to_vec();
        // Frame 2 is in another lane, so only frame 0 is overtaken, by frame 1. Delivering frame 0 again
        // changes nothing, because it is no longer in flight.
        // Each pair is a frame to deliver, and the number of overtaken frames after its delivery.
        for (frame, overtaken) in [(2, 0), (1, 0), (0, 1), (3, 1), (0, 1)] {
            events.push(delivered(frame, ORIGINAL));
            assert_eq!(counted(&events).overtaken, overtaken, "frame {frame}");
        }
    }

    #[test]
    fn frames_in_flight_are_counted_by_lane_until_delivered_or_lost() {
        let lost = World::FrameLost { frame: FrameNumber(0), message: None, cause: LossCause::LINK_LOSS };
        let mut events = vec![sent(0, Class::E2e), sent(1, Class::Control)];
        assert_eq!(counted(&events).peak_in_flight, 1);
        events.extend([Event::World(lost), sent(2, Class::E2e)]);
        assert_eq!(counted(&events).peak_in_flight, 1);
        events.extend([delivered(2, DUPLICATE), sent(3, Class::E2e)]);
        assert_eq!(
            counted(&events).peak_in_flight,
            2,
            "delivering a duplicate leaves the original in flight"
        );
    }
}
