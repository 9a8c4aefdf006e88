//! `links/arrival-order`: the frames of a lane reach admission in the order in which they arrived.
//!
//! Checked where frames carry references and none carries a piece of a message: there each frame is one admission.

use super::prelude::*;
use std::collections::VecDeque;

/// A copy of a message at its receiver.
type Carried = (MessageId, u32, NodeId);

struct Delivered {
    frame: FrameNumber,
    lane: Ends,
    place: u64,
}

/// See the module.
#[derive(Default)]
pub struct ArrivalOrder {
    under_way: FxHashMap<FrameNumber, (Ends, Carried)>,
    delivered: FxHashMap<Carried, VecDeque<Delivered>>,
    /// How many frames a lane has brought, and the place of the last that was admitted.
    lanes: FxHashMap<Ends, (u64, u64)>,
}

impl ArrivalOrder {
    fn arrived(&mut self, carried: Carried, found: &mut Found) -> Option<String> {
        let Delivered { frame, lane, place } = self.delivered.get_mut(&carried)?.pop_front()?;
        let (_, last) = self.lanes.get_mut(&lane)?;
        found.checked();
        if place > *last {
            *last = place;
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
            if let Event::Seen(Seen::Arrived { .. }) = event {
                found.skipped();
            }
            return;
        }
        match *event {
            Event::World(World::Died { node, .. }) => self.delivered.retain(|(_, _, at), _| *at != node),
            Event::World(World::FrameSent {
                frame, message: Some(message), copy, from, to, lane, ..
            }) => {
                self.under_way.insert(frame, ((from, to, lane.into()), (message, copy, to)));
            }
            Event::World(World::FrameDelivered { frame, .. }) => {
                let Some((lane, carried)) = self.under_way.get(&frame).copied() else { return };
                let (brought, _) = self.lanes.entry(lane).or_default();
                *brought += 1;
                let delivered = Delivered { frame, lane, place: *brought };
                self.delivered.entry(carried).or_default().push_back(delivered);
            }
            Event::World(World::FrameLost { frame, .. }) => {
                let Some((_, carried)) = self.under_way.remove(&frame) else { return };
                if let Some(delivered) = self.delivered.get_mut(&carried) {
                    delivered.retain(|delivered| delivered.frame != frame);
                }
            }
            Event::Seen(Seen::Arrived { node, message: Some(message), passage, .. }) => {
                let wrong = self.arrived((message, passage.copy, node), found);
                found.broken(node, wrong);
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

    /// Three frames of a lane arrive in their order, these are lost, and these messages are admitted.
    fn admitted(lost: &[u32], order: &[u32]) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.links.references = Some(ReferencesPlan { sent: 1, received: 1 })
        });
        let mut ledger = Ledger::over(ArrivalOrder::ID, plan);
        let (from, to, class) = (NodeId(1), NodeId(3), Class::Application);
        for ordinal in 0..3 {
            let (frame, message) = (FrameNumber(ordinal.into()), Some(message(ordinal)));
            let (copy, channel, bytes) = (0, 0, 64);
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
            let (frame, message) = (FrameNumber((*ordinal).into()), Some(message(*ordinal)));
            ledger.event(&Event::World(World::FrameLost {
                frame,
                message,
                cause: LossCause::REFERENCE_MISS,
            }));
        }
        for ordinal in order {
            ledger.event(&Event::Seen(Seen::Arrived {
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
    fn a_frame_that_is_admitted_after_a_later_one_breaks_it_and_one_that_is_dropped_does_not() {
        assert_eq!((admitted(&[], &[0, 1, 2]), admitted(&[1], &[0, 2])), (0, 0));
        assert_eq!(admitted(&[], &[0, 2, 1]), 1);
    }
}
