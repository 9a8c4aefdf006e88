//! Coverage points for traffic that makes progress while another handler or channel is stalled.

use crate::invariants::prelude::*;
use crate::model::stalls::Stall;

const CLASSES: usize = 4;

/// Counts the messages and frames that bypass a stall.
#[derive(Default)]
pub struct Stalls {
    /// The number of messages that are dispatched but not yet handled, by class.
    unhandled: PerNode<[u32; CLASSES]>,
    /// Frames in flight that were sent while another channel of their link was stalled.
    bypassing: FxHashSet<FrameNumber>,
}

/// Whether another channel from `from` to `to` is stalled, and `channel` is not.
fn bypasses_stall(now: &Now<'_>, from: NodeId, to: NodeId, channel: u8) -> bool {
    let mut stalled_channels =
        now.stalls.iter().filter_map(|(_, stall)| stall.stalled_channel(from, to)).peekable();
    stalled_channels.peek().is_some() && stalled_channels.all(|stalled| stalled != channel)
}

impl Monitor for Stalls {
    reads!(World { Booted FrameSent FrameLost FrameDelivered } Seen { Dispatched Handled });

    fn begin(&mut self, plan: &Plan) -> bool {
        // Frames are the most frequent events, so this monitor runs only if the plan has a stall.
        plan.faults.iter().any(|fault| Stall::of(plan, fault).is_some())
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match *event {
            // A new boot has no messages waiting for a handler.
            Event::World(World::Booted { node, .. }) => *self.unhandled.at(node) = [0; CLASSES],
            Event::Seen(Observed::Dispatched { node, transaction, .. }) => {
                self.unhandled.at(node)[transaction.stream.class.index()] += 1;
            }
            // A handler has finished. That counts if the stalled handler of another class has work waiting.
            Event::Seen(Observed::Handled { node, class, .. }) => {
                let unhandled = self.unhandled.at(node);
                unhandled[class.index()] = unhandled[class.index()].saturating_sub(1);
                let is_other_handler_blocked = now.stalls.iter().any(|(_, stall)| match stall {
                    Stall::Handler(stalled_node, stalled_class) => {
                        *stalled_node == node
                            && *stalled_class != class
                            && unhandled[stalled_class.index()] > 0
                    }
                    Stall::Channel { .. } => false,
                });
                found.reached_if(is_other_handler_blocked, Point::StalledHandlerPassed);
            }
            // A frame counts if it bypasses a stall when it is sent, and arrives while a channel is stalled.
            Event::World(World::FrameSent { frame, from, to, channel, .. })
                if bypasses_stall(now, from, to, channel) =>
            {
                self.bypassing.insert(frame);
            }
            // Here and below, the test for an empty set only saves a lookup for most frames.
            Event::World(World::FrameLost { frame, .. }) if !self.bypassing.is_empty() => {
                self.bypassing.remove(&frame);
            }
            Event::World(World::FrameDelivered { frame, .. }) if !self.bypassing.is_empty() => {
                let is_stall_active =
                    now.stalls.iter().any(|(_, stall)| matches!(stall, Stall::Channel { .. }));
                let was_bypassing = self.bypassing.remove(&frame);
                found.reached_if(was_bypassing && is_stall_active, Point::StalledChannelPassed);
            }
            _ => {}
        }
    }
}
