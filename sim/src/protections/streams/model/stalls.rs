//! Stalled handlers and channels.

use super::prelude::*;
use crate::plan::{Fault, FaultKind, LinkFault};
use crate::protections::streams::OwnFault;

/// What a stall holds up while it lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stall {
    /// The handler of a class at a node.
    Handler(NodeId, Class),
    /// A channel between two nodes, in one direction or both.
    Channel {
        /// One of them.
        from: NodeId,
        /// The other.
        to: NodeId,
        /// Whether only in this direction.
        one_way: bool,
        /// Which.
        channel: u8,
    },
}

impl Stall {
    /// The stall that a fault is, if it is one.
    pub fn of(plan: &Plan, fault: &Fault) -> Option<Self> {
        match fault.kind {
            FaultKind::Link {
                from,
                to,
                one_way,
                fault: LinkFault::StallChannel { channel } | LinkFault::StallReceiver { channel },
                ..
            } => Some(Self::Channel { from, to, one_way, channel }),
            _ => match plan.own(fault)? {
                OwnFault::StallHandler { node, class } => Some(Self::Handler(*node, *class)),
                OwnFault::Store { .. } => None,
            },
        }
    }

    /// The channel that it holds up from one node to another, on a link with this many channels.
    pub fn channel(self, sender: NodeId, receiver: NodeId, channels: usize) -> Option<usize> {
        match self {
            Self::Handler(node, class) => (node == receiver).then_some(class.index() % channels),
            Self::Channel { from, to, one_way, channel } => {
                let there = (from, to) == (sender, receiver) || !one_way && (to, from) == (sender, receiver);
                there.then_some(channel.into())
            }
        }
    }
}
