//! Flow control: the *signals* that a receiver sends back, and their effect on the sender's lanes. They are
//! unrelated to the out-of-band signalling that sets up connections.
//!
//! A lane limits both its transfers in flight and its unhandled frames. Each frame uses one credit, which
//! returns when the receiver has handled the frame. A lost frame causes no signal, so the sender gives up on
//! it after a while.
//!
//! A signal follows the frame's `ReturnPath`. Signals for a closed connection are ignored.

use super::prelude::*;
use groundhog_core::ledger::causes::Queue;
use groundhog_core::plan::LinkFault;
use groundhog_core::world::network::{Signal, SignalArrival, SignalKind};
use groundhog_engine::streams::lanes::TransferId;
use groundhog_engine::streams::references::Answer as ReferenceAnswer;

#[derive(Clone, Debug)]
pub(super) enum Notice {
    /// A transfer has reached the receiver's transport.
    Arrived(TransferId),
    /// Returns the credit of a handled frame.
    Handled(Class),
    /// Reports whether the receiver has cached the delegations in a frame.
    Answered(Answers),
}

/// One answer for each delegation that a frame carried in full. Once the receiver has cached a delegation,
/// later frames can carry only a reference to it.
pub(super) type Answers = SmallVec<ReferenceAnswer, 2>;

/// What a sender's lane gets back for one frame.
#[derive(Clone, Debug)]
pub(super) struct LaneProgress {
    /// The transfer that is no longer in flight.
    pub finished_transfer: Option<TransferId>,
    /// The lane that regains one credit.
    pub credit: Option<Class>,
}

impl StreamsWorld<'_> {
    /// Sends a signal back to the sender of a frame.
    pub(super) fn signal(&mut self, path: &ReturnPath, notice: Notice) {
        let now = self.now();
        let kind = match notice {
            Notice::Handled(_) => SignalKind::Credit,
            Notice::Arrived(_) | Notice::Answered(_) => SignalKind::DeliveryNotice,
        };
        if let Some((signal, at)) = self.network().signal(now, kind, path) {
            self.schedule_event(at, Some(path.origin_end), ScheduledEvent::Signal(signal, notice));
        }
    }

    /// Delivers a signal to the sender, or schedules a retry if a partition or a delay holds it up.
    pub(super) fn signal_arrives(&mut self, signal: Signal, notice: Notice) {
        let ReturnPath { origin_end, receiving_end, generation, .. } = signal.path;
        let direction = Direction { from: origin_end, to: receiving_end };
        match self.network().signal_arrives(self.now(), &signal) {
            SignalArrival::Retry(at) => {
                if let Notice::Handled(class) = notice {
                    self.record_held_credit(direction, class, at);
                }
                self.schedule_event(at, Some(origin_end), ScheduledEvent::Signal(signal, notice))
            }
            SignalArrival::Gone => {}
            SignalArrival::Arrived => match notice {
                Notice::Arrived(transfer) => {
                    let progress = LaneProgress { finished_transfer: Some(transfer), credit: None };
                    self.advance_lane(direction, generation, progress);
                }
                Notice::Handled(class) => {
                    let progress = LaneProgress { finished_transfer: None, credit: Some(class) };
                    self.advance_lane(direction, generation, progress);
                }
                Notice::Answered(answers) => self.receive_answers(direction, generation, answers),
            },
        }
    }

    /// Records that a fault in the opposite direction keeps a lane's credit from returning before `until`.
    fn record_held_credit(&mut self, Direction { from, to }: Direction, class: Class, until: SimTime) {
        let holds_signals = |fault| matches!(fault, LinkFault::Partition | LinkFault::Delay { .. });
        if let Some(causes) = self.causes()
            && let Some(by) = causes.link_fault((to, from), 0, holds_signals)
        {
            causes.hold(Queue::Lane { from, to, lane: class.into() }, causes.now..until, by);
        }
    }

    /// Schedules the time at which the sender gives up on a lost frame and its lane continues.
    pub(super) fn frame_lost(&mut self, sent: &Outgoing, given_up_at: SimTime) {
        let FrameTag { transfer, ends_transfer, .. } = *FrameTag::of_frame(sent);
        // An adversary's frame belongs to no transfer, so no lane waits for it.
        if let Some(transfer) = transfer {
            let direction = Direction { from: sent.from, to: sent.to };
            // Unblock the lane as if the frame had been delivered and its credit returned.
            let finished_transfer = ends_transfer.then_some(transfer);
            let progress = LaneProgress { finished_transfer, credit: Some(transfer.class) };
            let due = ScheduledEvent::FrameGivenUp { direction, generation: sent.generation, progress };
            self.schedule_event(given_up_at, Some(sent.from), due);
        }
    }

    /// Completes a transfer, returns credit, or both, and sends the frames that this unblocks.
    pub(super) fn advance_lane(
        &mut self,
        direction: Direction,
        generation: LinkGeneration,
        progress: LaneProgress,
    ) {
        let Some(sending) = self.sending_side(direction, generation) else { return };
        if let Some(transfer) = progress.finished_transfer {
            let was_in_flight = sending.outbound.delivered(transfer);
            assert!(was_in_flight, "each transfer is delivered or given up once");
        }
        if let Some(class) = progress.credit {
            let was_outstanding = sending.outbound.credit(class, 1);
            assert!(was_outstanding, "credit comes back once a frame");
        }
        self.send_ready_frames(direction);
    }
}
