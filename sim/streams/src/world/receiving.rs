//! The receiving side of the simulated transport: one ordered queue, or lane, per peer and class.
//!
//! A task of the node takes each frame from its lane. When the engine has finished with the frame, its
//! flow-control credit returns to the sender.
//!
//! A dispatched message occupies the application's *mailbox* for its class until it is handled. This is
//! unrelated to mail for offline nodes. A message that does not fit is dropped and counted, and its admission
//! is not undone.

use super::prelude::*;
use groundhog_core::world::queue::Queue;
use std::task::ready;

/// A frame that has reached its receiver.
#[derive(Clone, Debug)]
pub struct Inbound {
    /// Its number in events.
    pub(super) frame: FrameNumber,
    /// The workload's message, or `None` for an adversary's frame.
    pub(super) message: Option<MessageId>,
    /// The workload's copy number, from 0, or [`REPLAYED`] for an adversary's frame.
    pub(super) copy: u32,
    /// Whether it is outside the accounting: it returns no credit, and its loss is not recorded. This is true
    /// for a copy that the network has made, and also for out-of-band signalling.
    pub(super) duplicate: bool,
    pub(super) payload: Bytes,
    pub(super) class: Class,
    /// The return path, if the frame came over a connection.
    pub(super) path: Option<ReturnPath>,
    /// Whether its receiver is to hold it for its destination.
    pub(super) is_mail: bool,
    /// The simulator's metadata, which the engine never sees.
    pub(super) tag: FrameTag,
}

impl Inbound {
    /// A frame that came over a connection.
    pub(super) fn from_frame(frame: &Frame, duplicate: bool) -> Self {
        let sent = &frame.sent;
        Self {
            frame: frame.number,
            message: sent.message,
            copy: sent.copy,
            duplicate,
            payload: sent.bytes.clone(),
            class: sent.lane.into(),
            path: Some(frame.return_path()),
            is_mail: false,
            tag: *FrameTag::of_frame(sent),
        }
    }

    /// A frame that is delivered without a connection.
    pub(super) fn without_connection(frame: FrameNumber, payload: Bytes, tag: FrameTag) -> Self {
        Self {
            frame,
            message: None,
            copy: REPLAYED,
            duplicate: true,
            payload,
            class: tag.name.class,
            path: None,
            is_mail: false,
            tag,
        }
    }
}

impl StreamsWorld<'_> {
    /// Puts a frame from `peer` into the lane of its class at `node`. A new lane is added to `new_lanes`,
    /// so that the node starts a task to read it.
    pub(super) fn push_to_lane(&mut self, peer: NodeId, node: NodeId, inbound: Box<Inbound>) {
        if inbound.tag.name.destination == node
            && let Some(reason) = self.liveness.sabotaged_refusal(node, self.now())
        {
            let life = self.life(node);
            self.record_observed(&Observed::Unverified { message: inbound.message, node, life, reason });
            return self.finish_inbound(node, &inbound);
        }
        let class = inbound.class;
        let volatile = self.volatile(node);
        let lane = volatile.lanes.entry((peer, class)).or_insert_with(|| {
            volatile.new_lanes.push((peer, class));
            Queue::default()
        });
        lane.push(inbound);
    }

    /// Polls for the next frame of the lane `(peer, class)`. A frame's references to cached delegations are
    /// normally resolved on arrival. If an injected bug postpones that, frames that fail here are skipped.
    pub(super) fn take_inbound(
        &mut self,
        node: NodeId,
        lane: (NodeId, Class),
        waker: &Waker,
    ) -> Poll<Box<Inbound>> {
        let inbound = loop {
            let inbound = ready!(self.volatile(node).lanes[&lane].poll_pop(waker));
            if let Some(inbound) = self.resolve_on_dequeue(inbound) {
                break inbound;
            }
        };
        // Track the frame until `finish_inbound`, so that a crash can record it as lost.
        if !inbound.duplicate {
            self.volatile(node).unreleased_frames.insert(inbound.frame, inbound.message);
        }
        Poll::Ready(inbound)
    }

    /// Returns the credit of a frame that was handled, refused or forwarded.
    pub(super) fn finish_inbound(&mut self, node: NodeId, inbound: &Inbound) {
        if inbound.duplicate {
            return;
        }
        self.volatile(node).unreleased_frames.remove(&inbound.frame);
        // A frame without a `transfer` bypassed the sender's lanes, so it used no credit.
        if let Some(path) = inbound.path
            && inbound.tag.transfer.is_some()
        {
            // This notice returns the credit to the sender.
            self.signal(&path, Notice::Handled(inbound.class));
        }
    }

    /// Reserves space in the application's mailbox for `class`. Returns `false` if that mailbox is full. The
    /// capacity applies to each class separately.
    pub(super) fn reserve_mailbox_space(&mut self, node: NodeId, class: Class) -> bool {
        let capacity = self.streams().plan.config.links.mailbox_messages;
        let is_unlimited = capacity == 0;
        let messages = &mut self.volatile(node).in_mailbox[class.index()];
        let has_room = is_unlimited || *messages < capacity;
        if has_room {
            *messages += 1;
        }
        if !is_unlimited {
            let messages = u64::from(*messages);
            self.sample(buffer_gauges::MAILBOX, node, messages);
        }
        has_room
    }
}
