//! Coverage points of stalls: others went on beside what was stalled.

use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::model::stalls::Stall;

/// See the module.
#[derive(Default)]
pub struct Stalls {
    /// Messages that were dispatched and not handled, by class.
    in_hand: PerNode<[u32; 4]>,
    /// Frames in flight that were sent beside a stalled channel.
    beside: FxHashSet<FrameNumber>,
}

/// Whether another channel between the two is stalled in this direction, and this one is not.
fn is_beside(now: &Now<'_>, from: NodeId, to: NodeId, channel: u8) -> bool {
    let channels = now.stalls.iter().filter(|(_, stall)| matches!(stall, Stall::Channel { .. }));
    let mut held = channels.filter_map(|(_, stall)| stall.channel(from, to, usize::MAX)).peekable();
    held.peek().is_some() && held.all(|held| held != usize::from(channel))
}

impl Monitor for Stalls {
    reads!(World { Booted FrameSent FrameLost FrameDelivered } Seen { Dispatched Handled });

    fn begin(&mut self, plan: &Plan) -> bool {
        // It reads every frame, of which a run has more than of anything else.
        plan.faults.iter().any(|fault| Stall::of(plan, fault).is_some())
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            Event::World(World::Booted { node, .. }) => *self.in_hand.at(node) = [0; 4],
            Event::Seen(Seen::Dispatched { node, transaction, .. }) => {
                self.in_hand.at(node)[transaction.stream.class.index()] += 1;
            }
            Event::Seen(Seen::Handled { node, class, .. }) => {
                let in_hand = self.in_hand.at(node);
                in_hand[class.index()] = in_hand[class.index()].saturating_sub(1);
                let passed = now.stalls.iter().any(|(_, stall)| match stall {
                    Stall::Handler(at, held) => *at == node && *held != class && in_hand[held.index()] > 0,
                    Stall::Channel { .. } => false,
                });
                found.reached_if(passed, Point::StalledHandlerPassed);
            }
            Event::World(World::FrameSent { frame, from, to, channel, .. })
                if is_beside(now, from, to, channel) =>
            {
                self.beside.insert(frame);
            }
            Event::World(World::FrameLost { frame, .. }) if !self.beside.is_empty() => {
                self.beside.remove(&frame);
            }
            Event::World(World::FrameDelivered { frame, .. }) if !self.beside.is_empty() => {
                let is_on = now.stalls.iter().any(|(_, stall)| matches!(stall, Stall::Channel { .. }));
                found.reached_if(self.beside.remove(&frame) && is_on, Point::StalledChannelPassed);
            }
            _ => {}
        }
    }
}
