//! Chooses the connection on which a signed or relayed message leaves a node, and queues its frames there.
//!
//! A message travels over a link of the plan, over the ring, or over a connection that is opened for it. If
//! there is no route, the message becomes mail or is recorded as not sent.

use super::prelude::*;
use super::sending::QueuedFrame;
use crate::conformance::framing::Form;
use crate::event::loss;

impl StreamsWorld<'_> {
    /// Puts a signed message into the lane of its first hop. The workload may send a message several times,
    /// and `copy` counts those transmissions from 0. Does nothing if the sender is not ready, or if it has
    /// lost the message in a crash.
    pub(super) fn push_copy(&mut self, message: MessageId, copy: u32) {
        let now = self.now();
        let RunState { signed_messages, plan, .. } = self.streams();
        let Some(signed) = signed_messages.get(&message) else { return };
        if !self.is_ready(signed.from) {
            return;
        }
        let &Burst { to, via, route, class, .. } = burst_of(plan, message);
        let from = signed.from;
        // Each account of a node counts from 0, but their frames need different names.
        let account_number = plan.extra_accounts.signer(message, from).number;
        let sequence = signed.transaction.sequence.0 | u64::from(account_number) << u32::BITS;
        let tag = FrameTag {
            intended_at: signed.intended_at,
            // Only an original is sent in signing order. A relay or a holder resets this.
            in_order: copy == 0,
            out_of_band: route == Route::OutOfBand,
            // An honest sender builds its frames without defects.
            form: Some(Form::WellFormed),
            ..FrameTag::new(FrameName { origin: from, destination: to, class, sequence, copy }, now)
        };
        let is_chunked = signed.frames.len() > 1;
        let frames = signed.frames.iter().zip(0_u32..).map(|(bytes, index)| {
            let tag = FrameTag { chunk_index: is_chunked.then_some(index), ..tag };
            QueuedFrame { message: Some(message), bytes: bytes.clone(), tag }
        });
        let frames: SmallVec<_, _> = frames.collect();
        // Only the sender has all chunks of a message, so it must not leave the choice of a holder to the ring.
        let is_chunked_mail = is_chunked && route == Route::Ring && self.is_mail(message);
        match route {
            _ if is_chunked_mail || self.liveness.is_mail_probe(message) => {
                self.handle_unroutable(Direction { from, to }, &frames, loss::NO_ROUTE)
            }
            // A search is a lookup on the ring, whose final node is found by routing.
            Route::Ring | Route::Search => self.push_over_ring(from, frames),
            // Out-of-band signalling opens its own connection, and is lost if it cannot.
            Route::OutOfBand if !self.try_connect(from, to) => {
                self.record_not_sent(Some(message), copy, Direction { from, to }, loss::NO_ROUTE);
            }
            Route::Links | Route::OutOfBand => {
                self.queue_and_send(Direction { from, to: via.unwrap_or(to) }, frames)
            }
        }
    }

    /// Queues a payload that a relay has verified and signed, or the chunks into which it has split one.
    pub(super) fn push_relayed(&mut self, relay: NodeId, inbound: &Inbound, payloads: &[Bytes]) {
        let tag = FrameTag { in_order: false, out_of_band: false, ..inbound.tag };
        let frames = payloads.iter().zip(0_u32..).map(|(bytes, index)| {
            let chunk_index = if payloads.len() > 1 { Some(index) } else { tag.chunk_index };
            QueuedFrame {
                message: inbound.message,
                bytes: bytes.clone(),
                tag: FrameTag { chunk_index, ..tag },
            }
        });
        let frames = frames.collect();
        let came_over_ring = tag.hops > 0;
        if came_over_ring {
            return self.push_over_ring(relay, frames);
        }
        self.queue_and_send(Direction { from: relay, to: tag.name.destination }, frames);
    }

    /// Queues a message for its next hop on the ring. There is none if the node knows no route, or if the
    /// message has already made the maximum number of hops (its hop budget).
    fn push_over_ring(&mut self, node: NodeId, mut frames: SmallVec<QueuedFrame, 1>) {
        let QueuedFrame { message, tag: FrameTag { name, hops, .. }, .. } = frames[0];
        match self.next_hop(node, message, name.destination, hops) {
            Ok(next) => {
                frames.iter_mut().for_each(|queued| queued.tag.hops = hops + 1);
                self.queue_and_send(Direction { from: node, to: next }, frames);
            }
            Err(cause) => {
                self.handle_unroutable(Direction { from: node, to: name.destination }, &frames, cause)
            }
        }
    }

    /// Gives a message without a route to a holder of mail, or else records it as not sent. A message that has
    /// used up its hops never becomes mail. Nor does a single chunk, because a relay cannot know where the others are.
    pub(super) fn handle_unroutable(
        &mut self,
        direction: Direction,
        frames: &[QueuedFrame],
        cause: LossCause,
    ) {
        let node = direction.from;
        let QueuedFrame { message, tag: FrameTag { name, chunk_index, .. }, .. } = frames[0];
        let is_whole = chunk_index.is_none() || frames.len() > 1;
        let may_be_held = is_whole && cause != loss::HOP_BUDGET;
        let mail = match message {
            Some(message)
                if may_be_held && (self.is_mail(message) || self.liveness.is_mail_probe(message)) =>
            {
                message
            }
            _ => return self.record_not_sent(message, name.copy, direction, cause),
        };
        if let Some(metrics) = self.metrics() {
            metrics.became_mail(mail);
        }
        if node == name.origin {
            // `send_frame` normally records the exposure, but mail does not pass through it.
            self.mark_exposed(mail);
        }
        if !frames.iter().all(|queued| self.give_to_holder(node, queued)) {
            self.record_not_sent(message, name.copy, direction, loss::HOLD_REFUSED);
        }
    }
}
