//! `links/arrival-order`: the frames of a lane reach admission in the order in which they arrived.
//!
//! A frame is *delivered* when the receiver's transport has it. The event `Arrived` follows when its
//! transaction is submitted for admission.
//!
//! Resolving a delegation reference must not let a later frame overtake, so the invariant is checked only in
//! plans with references. It skips plans with chunks, in which several frames lead to one admission.

use super::prelude::*;
use std::collections::VecDeque;

/// One copy of a message at one receiver. This is what links an admission to its frame.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct MessageCopy {
    message: MessageId,
    copy: u32,
    receiver: NodeId,
}

#[derive(Default)]
struct LaneProgress {
    delivered_frames: u64,
    /// The position of the last frame that reached admission, or 0 if none has.
    last_admitted_position: u64,
}

struct DeliveredFrame {
    frame: FrameNumber,
    /// The lane's sender, receiver and class.
    lane: StreamEndpoints,
    /// Its position in the lane's order of delivery, from 1.
    position: u64,
}

/// Numbers each lane's frames as they are delivered, and checks that they reach admission in that order.
#[derive(Default)]
pub struct ArrivalOrder {
    /// The lane and the message of each sent frame. An entry stays after the delivery, because the frame can
    /// still be duplicated or lost.
    in_flight: FxHashMap<FrameNumber, (StreamEndpoints, MessageCopy)>,
    /// The frames that are delivered but have not reached admission.
    delivered: FxHashMap<MessageCopy, VecDeque<DeliveredFrame>>,
    /// The numbers of the copies of each message that were delivered anywhere.
    copies: FxHashMap<MessageId, Vec<u32>>,
    lanes: FxHashMap<StreamEndpoints, LaneProgress>,
}

impl ArrivalOrder {
    /// Forgets the oldest frame of a message at a node, which has passed it on and so will not admit it. A ring can
    /// bring the same copy there again.
    fn forward(&mut self, message: MessageId, node: NodeId) {
        let Some(copies) = self.copies.get(&message) else { return };
        let at_node = copies.iter().map(|copy| MessageCopy { message, copy: *copy, receiver: node });
        let oldest = at_node.filter_map(|copy| Some((self.delivered.get(&copy)?.front()?.frame, copy)));
        if let Some((_, copy)) = oldest.min_by_key(|(frame, _)| *frame) {
            self.delivered.get_mut(&copy).and_then(VecDeque::pop_front);
        }
    }

    /// Describes the violation if a frame that was delivered later has already reached admission.
    fn check_order(&mut self, message_copy: MessageCopy, findings: &mut Found) -> Option<String> {
        let DeliveredFrame { frame, lane, position } = self.delivered.get_mut(&message_copy)?.pop_front()?;
        let progress = self.lanes.get_mut(&lane)?;
        findings.checked();
        if position > progress.last_admitted_position {
            progress.last_admitted_position = position;
            return None;
        }
        let (from, to, class) = lane;
        Some(format!(
            "{to} admitted {class} frame {} from {from} out of order: a frame that arrived later was admitted first",
            frame.0
        ))
    }
}

impl Monitor for ArrivalOrder {
    reads!(World { Died FrameSent FrameDelivered FrameLost } Seen { Arrived Relayed });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.links.references.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        if now.plan.config.links.chunks.is_some() {
            if let Event::Seen(Observed::Arrived { .. }) = event {
                findings.skipped();
            }
            return;
        }
        match *event {
            Event::World(World::Died { node, .. }) => self.delivered.retain(|copy, _| copy.receiver != node),
            Event::World(World::FrameSent {
                frame, message: Some(message), copy, from, to, lane, ..
            }) => {
                let message_copy = MessageCopy { message, copy, receiver: to };
                self.in_flight.insert(frame, ((from, to, lane.into()), message_copy));
            }
            Event::World(World::FrameDelivered { frame, .. }) => {
                let Some((lane, message_copy)) = self.in_flight.get(&frame).copied() else { return };
                let progress = self.lanes.entry(lane).or_default();
                progress.delivered_frames += 1;
                let delivered = DeliveredFrame { frame, lane, position: progress.delivered_frames };
                self.delivered.entry(message_copy).or_default().push_back(delivered);
                let copies = self.copies.entry(message_copy.message).or_default();
                if !copies.contains(&message_copy.copy) {
                    copies.push(message_copy.copy);
                }
            }
            Event::Seen(Observed::Relayed { message: Some(message), node, .. }) => {
                self.forward(message, node)
            }
            Event::World(World::FrameLost { frame, .. }) => {
                // A frame can also be lost after its delivery, if its reference cannot be resolved.
                let Some((_, message_copy)) = self.in_flight.remove(&frame) else { return };
                if let Some(delivered) = self.delivered.get_mut(&message_copy) {
                    delivered.retain(|delivered| delivered.frame != frame);
                }
            }
            Event::Seen(Observed::Arrived { node, message: Some(message), passage, .. }) => {
                let message_copy = MessageCopy { message, copy: passage.copy, receiver: node };
                let description = self.check_order(message_copy, findings);
                findings.violation(node, description);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ReferencesPlan;
    use crate::event::loss;
    use crate::invariants::fake::*;

    /// Delivers three frames of a lane in order, drops those in `lost`, and admits the messages in `order`.
    /// Returns the number of violations.
    fn violations(lost: &[u32], order: &[u32]) -> usize {
        violations_after_forwarding(&[], lost, order)
    }

    /// The receiver has had the messages in `forwarded` before, and has passed them on.
    fn violations_after_forwarding(forwarded: &[u32], lost: &[u32], order: &[u32]) -> usize {
        let mut ledger = Ledger::configured(ArrivalOrder::ID, |config| {
            // Enable the invariant. The sizes of the two reference tables do not matter.
            config.links.references = Some(ReferencesPlan { sent: 1, received: 1 })
        });
        let to = NodeId(RECEIVER);

        for ordinal in forwarded {
            let frame = FrameNumber(100 + u64::from(*ordinal));
            let message = Some(message(*ordinal));
            ledger.frame_sent(frame, message, 0, Class::Application);
            ledger.event(&Event::World(World::FrameDelivered { frame, message, to, duplicate: false }));
            ledger.event(&Event::Seen(Observed::Relayed { message, node: to, life: Life(0) }));
        }
        for ordinal in 0..3 {
            let frame = FrameNumber(ordinal.into());
            let message = Some(message(ordinal));
            ledger.frame_sent(frame, message, 0, Class::Application);
            ledger.event(&Event::World(World::FrameDelivered { frame, message, to, duplicate: false }));
        }
        for ordinal in lost {
            let frame = FrameNumber((*ordinal).into());
            let message = Some(message(*ordinal));
            ledger.event(&Event::World(World::FrameLost { frame, message, cause: loss::REFERENCE_MISS }));
        }
        for ordinal in order {
            ledger.event(&Event::Seen(Observed::Arrived {
                message: Some(message(*ordinal)),
                node: to,
                life: Life(0),
                wall: WallMs(0),
                transaction: transaction(SENDER, RECEIVER, u64::from(*ordinal), DIGEST_TAG),
                passage: HONEST,
                introducer: Introducer::Own,
            }));
        }
        ledger.finish().len()
    }

    #[test]
    fn frames_may_be_dropped_but_not_admitted_out_of_order() {
        let none_lost = &[];
        assert_eq!(violations(none_lost, &[0, 1, 2]), 0);
        assert_eq!(violations(&[1], &[0, 2]), 0, "frame 1 was lost");
        assert_eq!(violations(none_lost, &[0, 2, 1]), 1, "frame 2 overtook frame 1");
    }

    #[test]
    fn a_frame_that_was_forwarded_does_not_stand_for_a_later_one_of_its_message() {
        assert_eq!(violations_after_forwarding(&[1, 0], &[], &[0, 1, 2]), 0);
        assert_eq!(violations_after_forwarding(&[1, 0], &[], &[1, 0, 2]), 1);
    }
}
