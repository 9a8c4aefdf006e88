//! Coverage points for traffic that makes progress while another handler or channel is stalled.

use crate::protections::streams::invariants::prelude::*;
use crate::protections::streams::model::stalls::Stall;

/// Counts the messages and frames that bypass a stall.
#[derive(Default)]
pub struct Stalls {
    /// The number of messages that are dispatched but not yet handled, by class.
    unhandled: PerNode<[u32; 4]>,
    /// Frames in flight that were sent while another channel of their link was stalled.
    bypassing: FxHashSet<FrameNumber>,
}

/// Whether another channel between the two is stalled in this direction, and this one is not.
fn bypasses_stall(now: &Now<'_>, from: NodeId, to: NodeId, channel: u8) -> bool {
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
            Event::World(World::Booted { node, .. }) => *self.unhandled.at(node) = [0; 4],
            Event::Seen(Observed::Dispatched { node, transaction, .. }) => {
                self.unhandled.at(node)[transaction.stream.class.index()] += 1;
            }
            Event::Seen(Observed::Handled { node, class, .. }) => {
                let unhandled = self.unhandled.at(node);
                unhandled[class.index()] = unhandled[class.index()].saturating_sub(1);
                let passed = now.stalls.iter().any(|(_, stall)| match stall {
                    Stall::Handler(at, held) => *at == node && *held != class && unhandled[held.index()] > 0,
                    Stall::Channel { .. } => false,
                });
                found.reached_if(passed, Point::StalledHandlerPassed);
            }
            Event::World(World::FrameSent { frame, from, to, channel, .. })
                if bypasses_stall(now, from, to, channel) =>
            {
                self.bypassing.insert(frame);
            }
            Event::World(World::FrameLost { frame, .. }) if !self.bypassing.is_empty() => {
                self.bypassing.remove(&frame);
            }
            Event::World(World::FrameDelivered { frame, .. }) if !self.bypassing.is_empty() => {
                let is_stall_active =
                    now.stalls.iter().any(|(_, stall)| matches!(stall, Stall::Channel { .. }));
                found.reached_if(
                    self.bypassing.remove(&frame) && is_stall_active,
                    Point::StalledChannelPassed,
                );
            }
            _ => {}
        }
    }
}
