//! A model of which frame a connection sends next, for the invariant `links/scheduler`.
//!
//! Two limits hold a lane back. Its window bounds how far it may run ahead of its oldest unacknowledged
//! transfer, and its credit bounds the frames that the receiver has not yet returned credit for. The control
//! lane has priority for [`CONTROL_BURST`] frames in a row, and the other lanes take turns.

use super::Auditor;
use crate::coverage::CoveragePoint;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::lanes::{LanesConfig, Outbound, Outgoing, TransferId};
use smallvec::SmallVec;

/// A lane's credit is this many frames for each transfer of its window.
const CREDIT_FRAMES_PER_TRANSFER: u64 = 2;
/// The number of consecutive control frames after which another lane gets a turn.
const CONTROL_BURST: u32 = 4;
/// The classes whose lanes take turns.
const OTHER_CLASSES: [Class; 3] = [Class::Storage, Class::E2e, Class::Application];

#[derive(Debug, Default)]
struct LaneModel {
    /// The number of transfers queued so far, which is also the number of the next one.
    pushed_transfers: u64,
    /// The number of transfers whose last frame has been sent. Transfers are sent in order, so this is also
    /// the number of the one that the next frame belongs to.
    sent_transfers: u64,
    /// Sent transfers that are not acknowledged, oldest first.
    in_flight: SmallVec<u64, 2>,
    queued_frames: u32,
    /// Sent frames for which the receiver has not returned credit.
    uncredited_frames: u32,
    /// By class: whether that lane has had its turn since this one became ready.
    has_waited_for: [bool; 4],
}

impl LaneModel {
    fn may_send(&self, window: u64) -> bool {
        let has_credit = u64::from(self.uncredited_frames) < CREDIT_FRAMES_PER_TRANSFER * window;
        let is_within_window = |oldest: &u64| self.sent_transfers < oldest + window;
        self.queued_frames > 0 && has_credit && self.in_flight.first().is_none_or(is_within_window)
    }
}

/// The engine's send queue of one connection, whose results are compared with a model. If the engine panics,
/// `Auditor::call` reports that and returns `None`.
#[derive(Debug)]
pub struct CheckedOutbound<T> {
    outbound: Outbound<T>,
    auditor: Auditor,
    lanes: [LaneModel; 4],
    /// The window of each lane, in transfers.
    window: u64,
    channels: u8,
    queue_max_frames: u32,
    /// The number of control frames since the last frame of another lane.
    control_streak: u32,
}

impl<T> CheckedOutbound<T> {
    pub fn new(config: LanesConfig, window: u64, auditor: Auditor) -> Self {
        Self {
            outbound: Outbound::with_window(config, window),
            window,
            auditor,
            lanes: Default::default(),
            channels: config.pool_channels,
            queue_max_frames: config.queue_max_frames,
            control_streak: 0,
        }
    }

    /// Queues a transfer. Returns `None` if it is refused.
    pub fn push(&mut self, class: Class, frames: SmallVec<T, 1>) -> Option<TransferId> {
        let lane = &mut self.lanes[class.index()];
        let length = frames.len() as u32;
        let mut expected = None;
        if length > 0 && lane.queued_frames + length <= self.queue_max_frames {
            expected = Some(TransferId { class, number: lane.pushed_transfers });
            lane.pushed_transfers += 1;
            lane.queued_frames += length;
        }
        let result = self.auditor.call(|| self.outbound.push(class, frames).ok())?;
        self.auditor.compare("the queued transfer", result, expected);
        let queued = self.outbound.queued_frames(class);
        self.auditor.compare("the number of queued frames", queued, lane.queued_frames);
        result
    }

    pub fn next_frame(&mut self) -> Option<Outgoing<T>> {
        let frame = self.auditor.call(|| self.outbound.next_frame())?;
        let expected = self.next_class(frame.as_ref().map(|frame| frame.transfer.class)).map(|class| {
            let number = self.lanes[class.index()].sent_transfers;
            // Each lane is pinned to one channel.
            let channel = class as u8 % self.channels;
            (TransferId { class, number }, channel)
        });
        let actual = frame.as_ref().map(|frame| (frame.transfer, frame.channel));
        self.auditor.compare_in_words("the next frame to send", actual, expected, |next| match next {
            Some((TransferId { class, number }, channel)) => {
                format!("part of {class} transfer {number} on channel {channel}")
            }
            None => "none, since no lane has both a frame and room in its window and credit".to_owned(),
        });
        if let Some(frame) = &frame {
            self.note_sent(frame.transfer, frame.is_last);
        }
        frame
    }

    /// The class whose lane sends next, or `None` if no lane may send. This follows the engine's `choice` unless that
    /// gives a lane two turns while another waits.
    fn next_class(&self, choice: Option<Class>) -> Option<Class> {
        let is_ready = |class: &Class| self.lanes[class.index()].may_send(self.window);
        let ready = || OTHER_CLASSES.into_iter().filter(is_ready);
        let has_turn =
            |class: &Class| !ready().any(|other| self.lanes[other.index()].has_waited_for[class.index()]);
        let other = ready().filter(has_turn).max_by_key(|class| Some(*class) == choice);
        let control = Some(Class::Control).filter(is_ready);
        if self.control_streak >= CONTROL_BURST { other.or(control) } else { control.or(other) }
    }

    fn note_sent(&mut self, TransferId { class, number }: TransferId, ends_transfer: bool) {
        let lane = &mut self.lanes[class.index()];
        lane.queued_frames = lane.queued_frames.saturating_sub(1);
        lane.uncredited_frames += 1;
        if ends_transfer {
            lane.in_flight.push(number);
            lane.sent_transfers += 1;
        }
        if class == Class::Control {
            self.control_streak = self.control_streak.saturating_add(1);
        } else {
            if self.lanes[Class::Control.index()].may_send(self.window) {
                self.auditor.reached(CoveragePoint::ControlBurst);
            }
            self.control_streak = 0;
            for other in OTHER_CLASSES {
                let lane = &mut self.lanes[other.index()];
                if other != class && lane.may_send(self.window) {
                    lane.has_waited_for[class.index()] = true;
                } else {
                    lane.has_waited_for = [false; 4];
                }
            }
        }
    }

    /// Applies the peer's acknowledgement of a transfer. Returns whether the transfer was in flight.
    pub fn delivered(&mut self, transfer: TransferId) -> bool {
        let in_flight = &mut self.lanes[transfer.class.index()].in_flight;
        let index = in_flight.iter().position(|number| *number == transfer.number);
        if let Some(index) = index {
            in_flight.remove(index);
        }
        if let Some(result) = self.auditor.call(|| self.outbound.delivered(transfer)) {
            self.auditor.require_if_valid("an acknowledgement", result.is_ok(), index.is_some());
        }
        index.is_some()
    }

    /// Applies credit that the peer has returned. Returns whether this much was outstanding.
    pub fn credit(&mut self, class: Class, frames: u32) -> bool {
        let lane = &mut self.lanes[class.index()];
        let is_owed = frames <= lane.uncredited_frames;
        if is_owed {
            lane.uncredited_frames -= frames;
        }
        if let Some(result) = self.auditor.call(|| self.outbound.credit(class, frames)) {
            self.auditor.require_if_valid("returned credit", result.is_ok(), is_owed);
        }
        is_owed
    }

    /// Recent and upcoming transfer numbers that are not in flight. A hostile peer acknowledges one of them.
    pub fn not_in_flight(&self, class: Class) -> Vec<u64> {
        let lane = &self.lanes[class.index()];
        let nearby = lane.sent_transfers.saturating_sub(self.window)..=lane.sent_transfers + 1;
        nearby.filter(|number| !lane.in_flight.contains(number)).collect()
    }

    pub const fn uncredited_frames(&self, class: Class) -> u32 {
        self.lanes[class.index()].uncredited_frames
    }
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;
    use groundhog_engine::bugs::{Bug, Bugs};

    /// Offers each lane more transfers than its queue and its window hold, and sends until all lanes are
    /// blocked. Returns the violated invariants.
    fn saturate(bugs: Bugs) -> Vec<&'static str> {
        violated_by(Component::Scheduler, |auditor| {
            let config = LanesConfig { pool_channels: 4, queue_max_frames: 10, bugs };
            let mut outbound = CheckedOutbound::new(config, 8, auditor);
            // Each lane is offered 11 transfers of one frame, which is one more than its queue holds.
            for class in Class::ALL.repeat(11) {
                _ = outbound.push(class, [()].into());
            }
            while outbound.next_frame().is_some() {}
        })
    }

    #[test]
    fn a_wide_window_or_an_unpinned_lane_is_a_violation() {
        assert!(saturate(Bugs::NONE).is_empty());
        for bug in [Bug::LaneWindow64, Bug::ClassSpreadOverChannels] {
            assert_eq!(saturate(Bugs::NONE.with(bug)), ["links/scheduler"]);
        }
    }

    #[test]
    fn another_lane_gets_its_turn_after_four_control_frames() {
        let violated = violated_by(Component::Scheduler, |auditor| {
            let config = LanesConfig { pool_channels: 4, queue_max_frames: 10, bugs: Bugs::NONE };
            let mut outbound = CheckedOutbound::new(config, 8, auditor);
            for class in [Class::Control, Class::Storage].repeat(8) {
                _ = outbound.push(class, [()].into());
            }
            for control_frames in 0..=CONTROL_BURST {
                let is_allowed = |class| outbound.next_class(Some(class)) == Some(class);
                assert_eq!(is_allowed(Class::Storage), control_frames == CONTROL_BURST);
                assert_eq!(is_allowed(Class::Control), control_frames < CONTROL_BURST);
                outbound.next_frame();
            }
        });
        assert!(violated.is_empty());
    }
}
