//! Frames at their receiver: out of the network, past a receiver that may be stalled, into the lanes that tasks serve.
//!
//! Promise: a lane's frames are taken in the order in which the transport had them; each frame in hand is finished once. What
//! does not fit the application's mailbox is dropped after its admission, which stands (seed 000: not exactly-once), and is
//! counted.

use super::prelude::*;
use super::queue::Queue;
use std::task::ready;

/// A frame that the receiver's transport has and a receiving task is to take.
#[derive(Clone, Debug)]
pub struct Inbound {
    pub(super) frame: FrameNumber,
    pub(super) message: Option<MessageId>,
    /// The workload's copy, from 0; [`REPLAYED`] for an adversary's.
    pub(super) copy: u32,
    pub(super) duplicate: bool,
    pub(super) payload: Bytes,
    pub(super) class: Class,
    /// The way back over its connection; `None` for what came over none.
    pub(super) path: Option<ReturnPath>,
    /// Whether its receiver is to hold it for its destination.
    pub(super) is_mail: bool,
    pub(super) tag: Tag,
}

impl Inbound {
    /// One that came over a connection.
    pub(super) fn of(frame: &Frame, duplicate: bool) -> Self {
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
            tag: *Tag::of(sent),
        }
    }

    /// One that came over no connection.
    pub(super) fn alone(frame: FrameNumber, payload: Bytes, tag: Tag) -> Self {
        Self {
            frame,
            message: None,
            copy: REPLAYED,
            // Nothing waits for it, and nothing is lost on a link with it.
            duplicate: true,
            payload,
            class: tag.name.class,
            path: None,
            is_mail: false,
            tag,
        }
    }
}

impl World {
    /// Puts a frame into the lane of its peer and class.
    pub(super) fn hand_to_lane(&mut self, peer: NodeId, node: NodeId, inbound: Box<Inbound>) {
        let class = inbound.class;
        let life = self.of_life(node);
        let lane = life.lanes.entry((peer, class)).or_insert_with(|| {
            life.opened.push((peer, class));
            Queue::default()
        });
        lane.push(inbound);
    }

    /// The next frame of a lane for its task.
    pub(super) fn take_inbound(
        &mut self,
        node: NodeId,
        lane: (NodeId, Class),
        waker: &Waker,
    ) -> Poll<Box<Inbound>> {
        let inbound = loop {
            let inbound = ready!(self.of_life(node).lanes[&lane].pop(waker));
            if let Some(inbound) = self.resolved_late(inbound) {
                break inbound;
            }
        };
        if !inbound.duplicate {
            self.of_life(node).frames_in_hand.insert(inbound.frame, inbound.message);
        }
        Poll::Ready(inbound)
    }

    /// A frame is handled, refused or sent on: its credit goes back.
    pub(super) fn finish_inbound(&mut self, node: NodeId, inbound: &Inbound) {
        if !inbound.duplicate {
            self.of_life(node).frames_in_hand.swap_remove(&inbound.frame);
        }
        // The sender's lane waits for the credit of each transfer, once.
        if let Some(path) = inbound.path.filter(|_| !inbound.duplicate && inbound.tag.transfer.is_some()) {
            self.signal(&path, Notice::Handled(inbound.class));
        }
    }

    /// Takes a place in the application's mailbox, which is bounded where the plan says so; `false` where there is none.
    pub(super) fn takes_into_mailbox(&mut self, node: NodeId, class: Class) -> bool {
        let bound = self.streams().plan.config.links.mailbox_messages;
        let held = &mut self.of_life(node).in_mailbox[class.index()];
        let has_place = bound == 0 || *held < bound;
        *held += u32::from(has_place);
        if bound > 0 {
            let held = u64::from(*held);
            self.sample(buffer_gauges::MAILBOX, node, held);
        }
        has_place
    }
}
