//! The carriers that hold mail for absent nodes.
//!
//! A carrier's storage is separate from the simulated disk. It survives crashes and is reachable while its
//! node is up. Storing and fetching mail take no simulated time; verifying and admitting it do.
//!
//! A node that cannot route a message gives it to a holder, which admits it and replicates it to other
//! carriers. The destination later reads its inbox in a *drain pass*, and deletes each mail once its
//! application has taken it. Each step is recorded as a [`MailStep`].
//!
//! A node's `volatile` state is lost in a crash. On a ring, its `member.view` is what it knows about the
//! other members.

use super::prelude::*;
use super::sending::QueuedFrame;
use crate::protections::streams::MailAct;
use crate::protections::streams::event::transaction::{MailGone, MailStep, Transaction};
use groundhog_engine::streams::inbox::{Fetched, HeldMail, PushedOut, copies};
use groundhog_engine::streams::window::Digest;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// Mail does not cross a link, so its frame numbers start above those of the network.
const FIRST_MAIL_FRAME: u64 = 1 << 61;

/// Identifies one mail.
#[derive(Clone, Copy, Debug)]
pub(super) struct MailId {
    /// The workload's message, or `None` for an adversary's mail.
    pub message: Option<MessageId>,
    /// The signed transaction.
    pub transaction: Transaction,
}

/// A mail that a carrier has held at some time.
pub(super) struct KnownMail {
    mail_id: MailId,
    /// Whether the latest recorded event has it on a carrier.
    is_held: bool,
}

/// The carriers that an action has made unreachable for one node.
pub(super) struct UnreachableCarriers {
    pub until: SimTime,
    pub carriers: Vec<NodeId>,
}

/// What the application should do about its oldest untaken mail.
pub(super) enum NextTake {
    /// Take this mail now.
    Now(MailId),
    /// Ask again when the mail is due.
    Later { wait_ns: u64 },
}

impl StreamsWorld<'_> {
    /// Whether a message without a route can be held: an application message for an absent node.
    pub(super) fn is_mail(&self, message: MessageId) -> bool {
        // The burst is the action that sends the message. It sets `via` if it uses a fixed relay.
        let plan = &self.streams().plan;
        let burst = burst_of(plan, message);
        plan.config.mail.is_some()
            && burst.class == Class::Application
            && burst.via.is_none()
            && burst.route != Route::OutOfBand
            && !self.can_be_reached(burst.to)
    }

    /// Whether the node is ready and, on a ring, has not announced its departure.
    pub(super) fn can_be_reached(&self, node: NodeId) -> bool {
        let RunState { plan, nodes, .. } = self.streams();
        if plan.ring.is_some() { nodes[node.index()].member.present } else { self.is_ready(node) }
    }

    /// Gives mail to the first carrier that `sender` knows, which admits and holds it. Returns `false` if
    /// there is none.
    pub(super) fn give_to_holder(&mut self, sender: NodeId, queued: &QueuedFrame) -> bool {
        let &QueuedFrame { message, ref bytes, tag: FrameTag { name, .. } } = queued;
        let holder = self.carriers(sender, name.destination, |node| self.is_ready(node)).next();
        let Some(holder) = holder else { return false };
        let handed_over = &mut self.streams_mut().mails_handed_over;
        *handed_over += 1;
        let frame = FrameNumber(FIRST_MAIL_FRAME + *handed_over);
        // Only an adversary's mail has no workload message. `REPLAYED` is the copy number that marks it.
        let copy = if message.is_some() { name.copy } else { REPLAYED };
        // The mail goes straight into the holder's receiving lane, without crossing the network.
        let defaults = Inbound::without_connection(frame, bytes.clone(), FrameTag::new(name, self.now()));
        let inbound = Inbound { message, copy, duplicate: false, is_mail: true, ..defaults };
        self.push_to_lane(sender, holder, Box::new(inbound));
        true
    }

    /// Stores mail that its holder has admitted.
    pub(super) fn hold_mail(
        &mut self,
        holder: NodeId,
        inbound: &Inbound,
        mail_id: MailId,
        payload: &Payload,
    ) {
        let MailId { message, transaction } = mail_id;
        let to = inbound.tag.name.destination;
        self.expire_mail();
        let (step, pushed_out) = self.replicate_mail(holder, to, payload, &transaction.digest);
        if let MailStep::Held { .. } = step {
            let known = KnownMail { mail_id, is_held: true };
            let previous = self.streams_mut().known_mail.insert((to, transaction.digest), known);
            let was_held = previous.is_some_and(|previous| previous.is_held);
            if !was_held {
                self.node_state(to).mails_waiting += 1;
            }
        }
        self.record_mail(to, mail_id, step);
        if matches!(step, MailStep::HoldRefused { .. }) {
            self.record_not_sent(message, inbound.copy, holder, LossCause::HOLD_REFUSED);
        }
        // The ledger must see the new mail before the evictions that it caused.
        self.record_mail_gone(to, pushed_out, MailGone::PushedOut);
    }

    /// Signs mail and stores it on the holder and its successors, unless the holder is full.
    /// Returns the result and the digests of any evicted mail.
    fn replicate_mail(
        &mut self,
        holder: NodeId,
        to: NodeId,
        payload: &Payload,
        digest: &Digest,
    ) -> (MailStep, Vec<Digest>) {
        let others = self.carriers(holder, to, |node| node != holder && self.is_ready(node));
        // There are three copies, unless an injected bug changes that.
        let max_copies = copies(self.streams().bugs);
        let replicas: Vec<NodeId> = std::iter::once(holder).chain(others).take(max_copies).collect();
        let network_id = NetworkId(self.streams().plan.config.network_id);
        let crypto = self.streams().plan.crypto;
        // The holder signs the mail with the time at which it took it. The destination verifies this proof.
        let signer = self.signer(holder);
        let held = HeldMail::sign(payload.clone(), self.wall_now(holder), &signer, network_id, crypto);
        let account = self.account_of(to);
        let asked_carriers = replicas.len() as u8;
        let mut stored_copies = 0;
        let mut pushed_out = Vec::new();
        for node in replicas {
            let now = self.wall_now(node);
            match self.node_state(node).carrier.hold(account, *digest, held.encoded(), now) {
                Ok(evicted) => {
                    stored_copies += 1;
                    self.sample_carrier(node);
                    // The new mail may expire sooner than the next planned check of this carrier.
                    self.streams_mut().mail_expiry.invalidate(node);
                    pushed_out.extend(evicted.into_iter().map(|mail| mail.digest));
                }
                Err(_) if node == holder => return (MailStep::HoldRefused { reason: "no-room" }, pushed_out),
                // Another carrier that is full only lowers the number of copies.
                Err(_) => {}
            }
        }
        (MailStep::Held { owner: holder, copies: stored_copies, asked: asked_carriers }, pushed_out)
    }

    /// Called at a ring member's periodic maintenance. Starts a drain pass if mail is waiting, or was waiting
    /// at the previous maintenance.
    ///
    /// The second case gives one more pass after the last mail is gone, so the engine also sees an empty
    /// inbox. The injected bug `CustodyDroppedOnAbsentCarrier` acts only on a pass that reads no mail.
    pub(super) fn drain_at_maintenance(&mut self, node: NodeId) {
        let NodeState { volatile, mails_waiting, .. } = self.node_state(node);
        let has_mail = *mails_waiting > 0;
        let had_mail = std::mem::replace(&mut volatile.had_mail_at_maintenance, has_mail);
        let is_requested = !volatile.drain_requests.waiting.is_empty();
        if (has_mail || had_mail) && !is_requested {
            volatile.drain_requests.push(());
        }
    }

    /// Reads a node's mail from the carriers that it can reach.
    pub(super) fn read_inbox(&mut self, node: NodeId) -> Vec<(MailId, Bytes)> {
        self.expire_mail();
        let account = self.account_of(node);
        let mut mail_by_digest: IndexMap<Digest, Bytes, FxBuildHasher> = IndexMap::default();
        let carriers = self.carriers(node, node, |carrier| self.reaches(node, carrier));
        let max_copies = copies(self.streams().bugs);
        for carrier in carriers.take(max_copies).collect::<Vec<_>>() {
            for Fetched { digest, mail, .. } in self.node_state(carrier).carrier.read(account) {
                mail_by_digest.entry(digest).or_insert(mail);
            }
        }
        let known_mail = &self.streams().known_mail;
        let identify = |(digest, bytes): (Digest, Bytes)| {
            let known = known_mail.get(&(node, digest))?;
            Some((known.mail_id, bytes))
        };
        mail_by_digest.into_iter().filter_map(identify).collect()
    }

    /// Whether the carrier is up and no action has made it unreachable for the node.
    fn reaches(&self, node: NodeId, carrier: NodeId) -> bool {
        let unreachable = &self.streams().nodes[node.index()].unreachable;
        let is_cut_off = || self.now() < unreachable.until && unreachable.carriers.contains(&carrier);
        self.is_ready(carrier) && !is_cut_off()
    }

    /// The available carriers of mail for `destination`, in ring order according to the members that `viewer`
    /// knows. Never includes `destination`. Without a ring, every node is a carrier.
    fn carriers(
        &self,
        viewer: NodeId,
        destination: NodeId,
        is_available: impl Fn(NodeId) -> bool,
    ) -> impl Iterator<Item = NodeId> {
        let RunState { plan, ring_order, nodes, .. } = self.streams();
        let members: Box<dyn Iterator<Item = NodeId>> = if plan.ring.is_some() {
            let view = &nodes[viewer.index()].member.view;
            Box::new(view.holders_of(ring_order, viewer, ring_order.position(destination)))
        } else {
            Box::new(ring_order.after(destination))
        };
        members.filter(move |node| *node != destination && is_available(*node))
    }

    /// Deletes a mail from every carrier that its destination can reach.
    pub(super) fn delete_mail(&mut self, node: NodeId, digest: &Digest) {
        let account = self.account_of(node);
        for carrier in (0..self.streams().nodes.len()).map(|index| NodeId(index as u16)) {
            if self.reaches(node, carrier) {
                self.node_state(carrier).carrier.remove(account, digest);
            }
        }
        self.record_mail_gone(node, [*digest], MailGone::Fetched);
    }

    /// Polls for the next mail that the application takes. A mail is due at a fixed delay after its dispatch.
    /// Pending if there is no mail, or while the application takes none.
    pub(super) fn next_to_take(&mut self, node: NodeId, waker: &Waker) -> Poll<NextTake> {
        let now = self.now();
        let NodeState { volatile, take_delay_us, .. } = self.node_state(node);
        // `untaken` queues the dispatched mail. `park` registers the waker and returns `Pending`.
        let Some(delay_us) = *take_delay_us else { return volatile.untaken.park(waker) };
        let Some(&(dispatched_at, _)) = volatile.untaken.waiting.front() else {
            return volatile.untaken.park(waker);
        };
        let due_at = dispatched_at.plus_ns(delay_us.saturating_mul(1_000));
        if due_at > now {
            return Poll::Ready(NextTake::Later { wait_ns: due_at.0 - now.0 });
        }
        volatile.untaken.pop(waker).map(|(_, mail_id)| NextTake::Now(mail_id))
    }

    /// Runs repetition `ordinal` of an action of the plan on a node's mail.
    pub(super) fn run_mail_action(&mut self, action: &Action, ordinal: u32, act: &MailAct) {
        let node = action.node;
        let account = self.account_of(node);
        match *act {
            // All carriers lose the node's mail.
            MailAct::Lose {} => {
                let nodes = self.streams_mut().nodes.iter_mut();
                let lost: Vec<Digest> = nodes.flat_map(|node| node.carrier.lose(account)).collect();
                self.record_mail_gone(node, lost, MailGone::LostEverywhere);
            }
            // Only the first carrier that has any loses it.
            MailAct::LoseOne {} => {
                if let Some(carrier) = self.carriers_holding_for(node).first() {
                    let lost = self.node_state(*carrier).carrier.lose(account);
                    self.record_mail_gone(node, lost, MailGone::CarrierLost);
                }
            }
            MailAct::Unreachable { for_us } => {
                let until = self.now().plus_ns(for_us.saturating_mul(1_000));
                let carriers = self.carriers_holding_for(node);
                self.node_state(node).unreachable = UnreachableCarriers { until, carriers };
            }
            // Sets how long the application waits before it takes a mail. With `None`, it takes none.
            MailAct::Taking { after_us } => {
                let state = self.node_state(node);
                state.take_delay_us = after_us;
                state.volatile.untaken.wake();
            }
            MailAct::Flood { .. } => self.flood_with_mail(action, ordinal),
        }
    }

    /// The carriers that hold mail for a node, in ring order.
    fn carriers_holding_for(&self, node: NodeId) -> Vec<NodeId> {
        let account = self.account_of(node);
        let RunState { ring_order, nodes, .. } = self.streams();
        let holds_mail = |carrier: &NodeId| nodes[carrier.index()].carrier.read(account).next().is_some();
        ring_order.after(node).filter(holds_mail).collect()
    }

    fn expire_mail(&mut self) {
        for PushedOut { destination, digest } in self.take_expired_mail() {
            let index = self.streams().nodes.iter().position(|node| node.identity.did == destination);
            if let Some(index) = index {
                self.record_mail_gone(NodeId(index as u16), [digest], MailGone::Expired);
            }
        }
    }

    /// Records which of these mails are no longer on any carrier.
    fn record_mail_gone(&mut self, node: NodeId, mails: impl IntoIterator<Item = Digest>, why: MailGone) {
        for digest in mails {
            if self.is_on_any_carrier(node, digest) {
                continue;
            }
            if let Some(known) = self.streams_mut().known_mail.get_mut(&(node, digest))
                && known.is_held
            {
                known.is_held = false;
                let mail_id = known.mail_id;
                self.node_state(node).mails_waiting -= 1;
                self.record_mail(node, mail_id, MailStep::Gone { why });
            }
        }
    }

    /// Updates the gauge of a carrier's storage.
    fn sample_carrier(&mut self, node: NodeId) {
        let used = self.node_state(node).carrier.used_bytes();
        self.sample(buffer_gauges::CARRIER_BYTES, node, used);
    }

    fn is_on_any_carrier(&self, destination: NodeId, digest: Digest) -> bool {
        let account = self.account_of(destination);
        self.streams().nodes.iter().any(|node| node.carrier.keeps(account, &digest))
    }

    /// Records the mail that carriers still hold at the end of the run, so that the invariants can tell it
    /// from lost mail.
    pub(super) fn record_stored_mail(&mut self) {
        let all_mail = self.streams().known_mail.iter().map(|(key, known)| (*key, known.mail_id));
        for ((destination, digest), mail_id) in all_mail.collect::<Vec<_>>() {
            if self.is_on_any_carrier(destination, digest) {
                self.record_mail(destination, mail_id, MailStep::Stored);
            }
        }
    }

    pub(super) fn record_mail(&mut self, node: NodeId, mail_id: MailId, step: MailStep) {
        let MailId { message, transaction } = mail_id;
        let life = self.life(node);
        self.record_observed(&Observed::Mail { message, node, life, transaction, step });
    }

    /// Hands mail over between two ring members, and returns the number of mails that are new to `recipient`.
    ///
    /// `recipient` gets a copy of each mail on `source` whose destination is in its part of the ring. The
    /// copy keeps the original expiry. If `source` has left the ring, it deletes each mail that was copied.
    pub(super) fn transfer_mail(&mut self, source: NodeId, recipient: NodeId) -> u32 {
        if self.streams().plan.config.mail.is_none() {
            return 0;
        }
        self.expire_mail();
        let source_stays_in_ring = self.can_be_reached(source);
        let mut new_mails = 0;
        for destination in (0..self.streams().nodes.len()).map(|index| NodeId(index as u16)) {
            let account = self.account_of(destination);
            let RunState { ring_order, nodes, .. } = self.streams();
            let view = &nodes[recipient.index()].member.view;
            let is_responsible = destination != recipient
                && view.answers_for(ring_order, recipient, ring_order.position(destination));
            if !is_responsible {
                continue;
            }
            let mails: Vec<Fetched> = nodes[source.index()].carrier.read(account).collect();
            for Fetched { digest, mail, .. } in mails {
                let Some(expiry) = self.node_state(source).carrier.keeps_until(account, &digest) else {
                    continue;
                };
                let recipient_carrier = &mut self.node_state(recipient).carrier;
                let already_held = recipient_carrier.keeps(account, &digest);
                // If the recipient has no room, `source` keeps the mail.
                let Ok(pushed_out) = recipient_carrier.hold_until(account, digest, &mail, expiry) else {
                    continue;
                };
                self.streams_mut().mail_expiry.invalidate(recipient);
                self.sample_carrier(recipient);
                if !source_stays_in_ring {
                    self.node_state(source).carrier.remove(account, &digest);
                }
                new_mails += u32::from(!already_held);
                self.record_mail_gone(
                    destination,
                    pushed_out.into_iter().map(|other| other.digest),
                    MailGone::PushedOut,
                );
            }
        }
        new_mails
    }
}
