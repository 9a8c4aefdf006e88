//! Turns a message for an absent node into mail.
//!
//! A node that cannot route the message gives it to a holder. The holder's engine admits the message. The
//! holder then signs it, and stores it on several carriers: itself and the next available nodes.

use super::{KnownMail, MailId};
use crate::event::loss;
use crate::world::prelude::*;
use crate::world::sending::QueuedFrame;
use groundhog_engine::streams::inbox::{HeldMail, copies};
use std::collections::BTreeSet;

/// Mail does not cross a link, so the network does not number its frames. Their numbers start here, far above
/// any that the network uses.
const FIRST_MAIL_FRAME: u64 = 1 << 61;

/// The result of storing one mail on its carriers.
struct Replication {
    /// Either `Held` or `HoldRefused`.
    step: MailStep,
    /// The mail that carriers evicted to make room.
    pushed_out: Vec<Digest>,
}

impl StreamsWorld<'_> {
    /// Whether a message without a route can be held: an application message for an absent node.
    pub fn is_mail(&self, message: MessageId) -> bool {
        // The burst is the action that sends the message. It sets `via` if it uses a fixed relay.
        let plan = &self.streams().plan;
        let burst = burst_of(plan, message);
        plan.config.mail.is_some()
            && burst.class == Class::Application
            && burst.via.is_none()
            && burst.route != Route::OutOfBand
            && !self.can_be_reached(burst.to)
    }

    /// Gives mail to the first carrier that `sender` knows, which admits and holds it. Returns `false` if
    /// there is none.
    pub fn give_to_holder(&mut self, sender: NodeId, queued: &QueuedFrame) -> bool {
        let &QueuedFrame { message, ref bytes, tag: FrameTag { name, chunk_index, .. } } = queued;
        let holder = self.carriers(sender, name.destination, |node| self.is_ready(node)).next();
        let Some(holder) = holder else { return false };
        let handed_over = &mut self.streams_mut().mails_handed_over;
        *handed_over += 1;
        let frame = FrameNumber(FIRST_MAIL_FRAME + *handed_over);
        // Only an adversary's mail has no workload message. `REPLAYED` is the copy number that marks it.
        let copy = if message.is_some() { name.copy } else { REPLAYED };
        // The mail goes straight into the holder's receiving lane, without crossing the network.
        let tag = FrameTag { chunk_index, ..FrameTag::new(name, self.now()) };
        let defaults = Inbound::without_connection(frame, bytes.clone(), tag);
        let inbound = Inbound { message, copy, duplicate: false, is_mail: true, ..defaults };
        self.push_to_lane(sender, holder, Box::new(inbound));
        true
    }

    /// Stores mail that its holder has admitted.
    pub fn hold_mail(&mut self, holder: NodeId, inbound: &Inbound, mail_id: MailId, payload: &Payload) {
        let MailId { message, transaction } = mail_id;
        let to = inbound.tag.name.destination;
        // Mail reaches its holder without crossing a link, so this is where an attacker can record it.
        if inbound.tag.chunk_index.is_none() {
            self.streams_mut().recorder.record_frame(&inbound.tag.name, payload.encoded());
        }
        self.expire_mail();
        let Replication { step, pushed_out } = self.replicate_mail(holder, to, payload, &transaction.digest);
        if let MailStep::Held { .. } = step {
            self.mark_mail_held(to, mail_id);
        }
        self.record_mail(to, mail_id, step);
        if matches!(step, MailStep::HoldRefused { .. }) {
            self.record_not_sent(message, inbound.copy, Direction { from: holder, to }, loss::HOLD_REFUSED);
        }
        // The ledger must see the new mail before the evictions that it caused.
        self.record_mail_gone(to, pushed_out, MailGone::PushedOut);
    }

    /// Remembers that a carrier holds this mail. The mail is counted as waiting, unless it already was.
    fn mark_mail_held(&mut self, to: NodeId, mail_id: MailId) {
        let known = KnownMail { mail_id, is_held: true };
        let previous = self.streams_mut().known_mail.insert((to, mail_id.transaction.digest), known);
        let was_held = previous.is_some_and(|previous| previous.is_held);
        if !was_held {
            self.node_state(to).mails_waiting += 1;
        }
    }

    /// The workload's messages that `node` really stores, whatever its carrier has reported. Empty unless the
    /// timeline shows logs.
    fn mail_for_timeline(&self, node: NodeId) -> BTreeSet<MessageId> {
        if !self.shows_logs() {
            return BTreeSet::new();
        }
        let carrier = &self.streams().nodes[node.index()].carrier;
        let known_mail = self.streams().known_mail.iter();
        let stored = known_mail.filter(|((to, digest), _)| carrier.keeps(self.account_of(*to), digest));
        stored.filter_map(|(_, known)| known.mail_id.message).collect()
    }

    /// Signs mail and stores it on the holder and the next carriers, unless the holder is full.
    fn replicate_mail(
        &mut self,
        holder: NodeId,
        to: NodeId,
        payload: &Payload,
        digest: &Digest,
    ) -> Replication {
        let others = self.carriers(holder, to, |node| node != holder && self.is_ready(node));
        // There are three copies, unless an injected bug changes that.
        let max_copies = copies(self.streams().bugs);
        let replicas: Vec<NodeId> = std::iter::once(holder).chain(others).take(max_copies).collect();
        let network_id = NetworkId(self.streams().plan.config.network_id);
        let crypto = self.streams().plan.crypto;
        // The holder signs the mail together with the current time. The destination verifies this proof.
        let signer = self.signer(holder);
        let held = HeldMail::sign(payload.clone(), self.wall_now(holder), &signer, network_id, crypto);
        let account = self.account_of(to);
        let asked_carriers = replicas.len() as u8;
        let mut stored_copies = 0;
        let mut pushed_out = Vec::new();
        for node in replicas {
            let now = self.wall_now(node);
            let stored_before = self.mail_for_timeline(node);
            match self.node_state(node).carrier.hold(account, *digest, held.encoded(), now) {
                Ok(evicted) => {
                    for message in stored_before.difference(&self.mail_for_timeline(node)) {
                        self.log(node, format!("evicts mail {message} to store a new one"));
                    }
                    stored_copies += 1;
                    self.sample_carrier(node);
                    // The new mail may expire sooner than the next planned check of this carrier.
                    self.streams_mut().mail_expiry.invalidate(node);
                    pushed_out.extend(evicted.into_iter().map(|mail| mail.digest));
                }
                Err(_) if node == holder => {
                    return Replication { step: MailStep::HoldRefused { reason: "no-room" }, pushed_out };
                }
                // Another carrier that is full only lowers the number of copies.
                Err(_) => {}
            }
        }
        let step = MailStep::Held { owner: holder, copies: stored_copies, asked: asked_carriers };
        Replication { step, pushed_out }
    }
}
