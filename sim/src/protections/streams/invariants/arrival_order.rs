//! `links/arrival-order`: the frames of a lane reach admission in the order in which they arrived.
//!
//! It is checked only in plans with delegation references and without chunks, so that each frame leads to one
//! admission.

use super::prelude::*;
use std::collections::VecDeque;

/// A message, its copy number and its receiver.
type MessageCopy = (MessageId, u32, NodeId);

struct DeliveredFrame {
    frame: FrameNumber,
    lane: StreamEndpoints,
    position: u64,
}

/// Numbers each lane's frames as they are delivered, and checks that they reach admission in that order.
#[derive(Default)]
pub struct ArrivalOrder {
    in_flight: FxHashMap<FrameNumber, (StreamEndpoints, MessageCopy)>,
    delivered: FxHashMap<MessageCopy, VecDeque<DeliveredFrame>>,
    /// For each lane, the number of delivered frames and the position of the last one that reached admission.
    lanes: FxHashMap<StreamEndpoints, (u64, u64)>,
}

impl ArrivalOrder {
    fn arrived(&mut self, message_copy: MessageCopy, found: &mut Found) -> Option<String> {
        let DeliveredFrame { frame, lane, position } = self.delivered.get_mut(&message_copy)?.pop_front()?;
        let (_, last) = self.lanes.get_mut(&lane)?;
        found.checked();
        if position > *last {
            *last = position;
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
    reads!(World { Died FrameSent FrameDelivered FrameLost } Seen { Arrived });

    fn begin(&mut self, plan: &Plan) -> bool {
        plan.config.links.references.is_some()
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        if now.plan.config.links.chunks.is_some() {
            if let Event::Seen(Observed::Arrived { .. }) = event {
                found.skipped();
            }
            return;
        }
        match *event {
            Event::World(World::Died { node, .. }) => self.delivered.retain(|(_, _, at), _| *at != node),
            Event::World(World::FrameSent {
                frame, message: Some(message), copy, from, to, lane, ..
            }) => {
                self.in_flight.insert(frame, ((from, to, lane.into()), (message, copy, to)));
            }
            Event::World(World::FrameDelivered { frame, .. }) => {
                let Some((lane, message_copy)) = self.in_flight.get(&frame).copied() else { return };
                let (count, _) = self.lanes.entry(lane).or_default();
                *count += 1;
                let delivered = DeliveredFrame { frame, lane, position: *count };
                self.delivered.entry(message_copy).or_default().push_back(delivered);
            }
            Event::World(World::FrameLost { frame, .. }) => {
                let Some((_, message_copy)) = self.in_flight.remove(&frame) else { return };
                if let Some(delivered) = self.delivered.get_mut(&message_copy) {
                    delivered.retain(|delivered| delivered.frame != frame);
                }
            }
            Event::Seen(Observed::Arrived { node, message: Some(message), passage, .. }) => {
                let wrong = self.arrived((message, passage.copy, node), found);
                found.violation(node, wrong);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::loss::LossCause;
    use crate::protections::streams::invariants::fake::{HONEST, Ledger, message, transaction};
    use crate::protections::streams::{Config, ReferencesPlan};
    use crate::units::Life;
    use groundhog_engine::streams::record::Introducer;
    use groundhog_engine::units::WallMs;

    /// Delivers three frames of a lane in order, drops those in `lost`, and admits the messages in `order`.
    /// Returns the number of violations.
    fn violations(lost: &[u32], order: &[u32]) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.links.references = Some(ReferencesPlan { sent: 1, received: 1 })
        });
        let mut ledger = Ledger::checking(ArrivalOrder::ID, plan);
        let from = NodeId(1);
        let to = NodeId(3);
        let class = Class::Application;
        for ordinal in 0..3 {
            let frame = FrameNumber(ordinal.into());
            let message = Some(message(ordinal));
            let copy = 0;
            let channel = 0;
            let bytes = 64;
            ledger.event(&Event::World(World::FrameSent {
                frame,
                message,
                copy,
                from,
                to,
                lane: class.into(),
                channel,
                bytes,
            }));
            ledger.event(&Event::World(World::FrameDelivered { frame, message, to, duplicate: false }));
        }
        for ordinal in lost {
            let frame = FrameNumber((*ordinal).into());
            let message = Some(message(*ordinal));
            ledger.event(&Event::World(World::FrameLost {
                frame,
                message,
                cause: LossCause::REFERENCE_MISS,
            }));
        }
        for ordinal in order {
            ledger.event(&Event::Seen(Observed::Arrived {
                message: Some(message(*ordinal)),
                node: to,
                life: Life(0),
                wall: WallMs(0),
                transaction: transaction(1, 3, u64::from(*ordinal), 1),
                passage: HONEST,
                introducer: Introducer::Own,
            }));
        }
        ledger.finish().len()
    }

    #[test]
    fn frames_may_be_dropped_but_not_admitted_out_of_order() {
        assert_eq!((violations(&[], &[0, 1, 2]), violations(&[1], &[0, 2])), (0, 0));
        assert_eq!(violations(&[], &[0, 2, 1]), 1);
    }
}
