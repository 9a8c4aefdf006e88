//! Describes the faults that stall a handler or a channel.

use super::prelude::*;
use crate::OwnFault;
use groundhog_core::plan::{Fault, FaultKind, LinkFault};

/// What a stall blocks while it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// The handler of a class at a node.
    Handler(NodeId, Class),
    /// A channel between two nodes, in one direction or both.
    Channel { from: NodeId, to: NodeId, one_way: bool, channel: u8 },
}

impl Stall {
    /// The stall that `fault` causes, if any.
    pub fn of(plan: &Plan, fault: &Fault) -> Option<Self> {
        match fault.kind {
            FaultKind::Link {
                from,
                to,
                one_way,
                fault: LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel },
                ..
            } => Some(Self::Channel { from, to, one_way, channel }),
            _ => match plan.own_faults.get(&fault.id)? {
                OwnFault::StallHandler { node, class } => Some(Self::Handler(*node, *class)),
                OwnFault::Store { .. } | OwnFault::Shutdown { .. } => None,
            },
        }
    }

    /// The channel from `sender` to `receiver` that the stall blocks, if any, on a link with `channels`
    /// channels.
    pub fn channel(self, sender: NodeId, receiver: NodeId, channels: usize) -> Option<usize> {
        match self {
            // A stalled handler blocks the channel to which its class's lane is pinned.
            Self::Handler(node, class) => (node == receiver).then_some(class.index() % channels),
            Self::Channel { .. } => self.stalled_channel(sender, receiver).map(usize::from),
        }
    }

    /// Like [`Self::channel`], but `None` for a stalled handler.
    pub fn stalled_channel(self, sender: NodeId, receiver: NodeId) -> Option<u8> {
        let Self::Channel { from, to, one_way, channel } = self else { return None };
        let is_forward = (from, to) == (sender, receiver);
        let is_backward = (to, from) == (sender, receiver);
        (is_forward || (is_backward && !one_way)).then_some(channel)
    }
}
