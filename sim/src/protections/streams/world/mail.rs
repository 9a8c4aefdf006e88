//! The carriers that hold mail for absent nodes.
//!
//! A carrier's storage is separate from the simulated disk. It survives crashes and is reachable while its node is
//! up. Storing and fetching mail take no simulated time; verifying and admitting it do.

use super::prelude::*;
use super::traffic::Queued;
use crate::protections::streams::MailAct;
use crate::protections::streams::event::transaction::{MailGone, MailStep, Transaction};
use groundhog_engine::streams::inbox::{Fetched, HeldMail, PushedOut, copies};
use groundhog_engine::streams::window::Digest;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// Mail does not cross a link, so its frame numbers start above those of the network.
const FRAMES_FROM: u64 = 1 << 61;

/// Identifies one mail.
#[derive(Clone, Copy, Debug)]
pub(super) struct Letter {
    /// The workload's message, or `None` for an adversary's mail.
    pub message: Option<MessageId>,
    /// The signed transaction.
    pub transaction: Transaction,
}

impl StreamsWorld<'_> {
    /// Whether a message without a route can be held: an application message for an absent node.
    pub(super) fn is_mail(&self, message: MessageId) -> bool {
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

    /// Gives mail to the first carrier that `by` knows, which admits and holds it. Returns `false` if there is none.
    pub(super) fn hand_over(&mut self, by: NodeId, queued: &Queued) -> bool {
        let &Queued { message, ref bytes, tag: Tag { name, .. } } = queued;
        let holder = self.carriers(by, name.destination, |node| self.is_ready(node)).next();
        let Some(holder) = holder else { return false };
        let handed_over = &mut self.streams_mut().mails_handed_over;
        *handed_over += 1;
        let frame = FrameNumber(FRAMES_FROM + *handed_over);
        let copy = message.map_or(REPLAYED, |_| name.copy);
        let alone = Inbound::alone(frame, bytes.clone(), Tag::alone(name, self.now()));
        let inbound = Inbound { message, copy, duplicate: false, is_mail: true, ..alone };
        self.hand_to_lane(by, holder, Box::new(inbound));
        true
    }

    /// Stores mail that its holder has admitted.
    pub(super) fn hold_mail(&mut self, holder: NodeId, inbound: &Inbound, letter: Letter, payload: &Payload) {
        let Letter { message, transaction } = letter;
        let to = inbound.tag.name.destination;
        self.expire_mail();
        let (step, pushed_out) = self.replicate_mail(holder, to, payload, &transaction.digest);
        if let MailStep::Held { .. } = step {
            let known = self.streams_mut().letters.insert((to, transaction.digest), (letter, true));
            if !known.is_some_and(|(_, is_kept)| is_kept) {
                self.node_state(to).mails_waiting += 1;
            }
        }
        self.record_mail(to, letter, step);
        if matches!(step, MailStep::HoldRefused { .. }) {
            self.not_sent(message, inbound.copy, holder, LossCause::HOLD_REFUSED);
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
        let chain = std::iter::once(holder).chain(others).take(copies(self.streams().bugs));
        let chain: Vec<NodeId> = chain.collect();
        let network_id = NetworkId(self.streams().plan.config.network_id);
        let crypto = self.streams().plan.crypto;
        let signer = self.signer(holder);
        let held = HeldMail::sign(payload.clone(), self.wall_now(holder), &signer, network_id, crypto);
        let did = self.did(to);
        let asked = chain.len() as u8;
        let mut copies = 0;
        let mut pushed_out = Vec::new();
        for node in chain {
            let now = self.wall_now(node);
            match self.node_state(node).carrier.hold(did, *digest, held.encoded(), now) {
                Ok(others) => {
                    copies += 1;
                    self.sample_carrier(node);
                    self.streams_mut().mail_expiry.invalidate(node);
                    pushed_out.extend(others.into_iter().map(|other| other.digest));
                }
                Err(_) if node == holder => return (MailStep::HoldRefused { reason: "no-room" }, pushed_out),
                Err(_) => {}
            }
        }
        (MailStep::Held { owner: holder, copies, asked }, pushed_out)
    }

    /// Starts a drain pass if mail is waiting, or was waiting at the previous maintenance pass.
    pub(super) fn drain_at_maintenance(&mut self, node: NodeId) {
        let NodeState { life, mails_waiting, .. } = self.node_state(node);
        let waits = *mails_waiting > 0;
        let is_due = std::mem::replace(&mut life.drained, waits) || waits;
        if is_due && life.drain.waiting.is_empty() {
            life.drain.push(());
        }
    }

    /// Reads a node's mail from the carriers that it can reach.
    pub(super) fn read_inbox(&mut self, node: NodeId) -> Vec<(Letter, Bytes)> {
        self.expire_mail();
        let did = self.did(node);
        let mut found: IndexMap<Digest, Bytes, FxBuildHasher> = IndexMap::default();
        let carriers = self.carriers(node, node, |carrier| self.reaches(node, carrier));
        for carrier in carriers.take(copies(self.streams().bugs)).collect::<Vec<_>>() {
            for Fetched { digest, mail, .. } in self.node_state(carrier).carrier.read(did) {
                found.entry(digest).or_insert(mail);
            }
        }
        let letters = &self.streams().letters;
        found.into_iter().filter_map(|(digest, mail)| Some((letters.get(&(node, digest))?.0, mail))).collect()
    }

    /// Whether the carrier is up and no action has made it unreachable for the node.
    fn reaches(&self, node: NodeId, carrier: NodeId) -> bool {
        let (until, unreachable) = &self.streams().nodes[node.index()].unreachable;
        self.is_ready(carrier) && !(self.now() < *until && unreachable.contains(&carrier))
    }

    /// The carriers for `of` that are `up`, in ring order according to the view of `by`. Never includes `of`.
    /// Without a ring, every node is a carrier.
    fn carriers(&self, by: NodeId, of: NodeId, up: impl Fn(NodeId) -> bool) -> impl Iterator<Item = NodeId> {
        let RunState { plan, order, nodes, .. } = self.streams();
        let members: Box<dyn Iterator<Item = NodeId>> = if plan.ring.is_some() {
            Box::new(nodes[by.index()].member.view.holders_of(order, by, order.position(of)))
        } else {
            Box::new(order.after(of))
        };
        members.filter(move |node| *node != of && up(*node))
    }

    /// Deletes a mail from every carrier that its destination can reach.
    pub(super) fn delete_mail(&mut self, node: NodeId, digest: &Digest) {
        let did = self.did(node);
        for carrier in (0..self.streams().nodes.len()).map(|index| NodeId(index as u16)) {
            if self.reaches(node, carrier) {
                self.node_state(carrier).carrier.remove(did, digest);
            }
        }
        self.record_mail_gone(node, [*digest], MailGone::Fetched);
    }

    /// Returns the next mail for the application to take, or as `Err` the nanoseconds until it is due.
    pub(super) fn next_to_take(&mut self, node: NodeId, waker: &Waker) -> Poll<Result<Letter, u64>> {
        let now = self.now();
        let NodeState { life, takes_after_us, .. } = self.node_state(node);
        let (Some(after_us), Some((since, _))) = (*takes_after_us, life.untaken.waiting.front()) else {
            return life.untaken.park(waker);
        };
        let due = since.plus_ns(after_us.saturating_mul(1_000));
        if due > now {
            return Poll::Ready(Err(due.0 - now.0));
        }
        life.untaken.pop(waker).map(|(_, letter)| Ok(letter))
    }

    /// Runs an action on a node's mail.
    pub(super) fn mail_act(&mut self, action: &Action, ordinal: u32, act: &MailAct) {
        let node = action.node;
        let did = self.did(node);
        match *act {
            MailAct::Lose {} => {
                let nodes = self.streams_mut().nodes.iter_mut();
                let lost: Vec<Digest> = nodes.flat_map(|node| node.carrier.lose(did)).collect();
                self.record_mail_gone(node, lost, MailGone::LostEverywhere);
            }
            MailAct::LoseOne {} => {
                if let Some(carrier) = self.carriers_holding_for(node).first() {
                    let lost = self.node_state(*carrier).carrier.lose(did);
                    self.record_mail_gone(node, lost, MailGone::CarrierLost);
                }
            }
            MailAct::Unreachable { for_us } => {
                let until = self.now().plus_ns(for_us.saturating_mul(1_000));
                self.node_state(node).unreachable = (until, self.carriers_holding_for(node));
            }
            MailAct::Taking { after_us } => {
                let state = self.node_state(node);
                state.takes_after_us = after_us;
                state.life.untaken.wake();
            }
            MailAct::Flood { .. } => self.flood_with_mail(action, ordinal),
        }
    }

    /// The carriers that hold mail for a node, in ring order.
    fn carriers_holding_for(&self, node: NodeId) -> Vec<NodeId> {
        let did = self.did(node);
        let RunState { order, nodes, .. } = self.streams();
        let keeps = |carrier: &NodeId| nodes[carrier.index()].carrier.read(did).next().is_some();
        order.after(node).filter(keeps).collect()
    }

    fn expire_mail(&mut self) {
        for PushedOut { destination, digest } in self.take_expired_mail() {
            let node = self.streams().nodes.iter().position(|node| node.identity.did == destination);
            if let Some(node) = node {
                self.record_mail_gone(NodeId(node as u16), [digest], MailGone::Expired);
            }
        }
    }

    /// Records which of these mails are no longer on any carrier.
    fn record_mail_gone(&mut self, node: NodeId, mails: impl IntoIterator<Item = Digest>, why: MailGone) {
        for digest in mails {
            if self.is_kept((node, digest)) {
                continue;
            }
            if let Some((letter, is_kept @ true)) = self.streams_mut().letters.get_mut(&(node, digest)) {
                *is_kept = false;
                let letter = *letter;
                self.node_state(node).mails_waiting -= 1;
                self.record_mail(node, letter, MailStep::Gone { why });
            }
        }
    }

    fn sample_carrier(&mut self, node: NodeId) {
        let used = self.node_state(node).carrier.used_bytes();
        self.sample(buffer_gauges::CARRIER_BYTES, node, used);
    }

    fn is_kept(&self, (node, digest): (NodeId, Digest)) -> bool {
        let did = self.did(node);
        self.streams().nodes.iter().any(|node| node.carrier.keeps(did, &digest))
    }

    /// Records the mail that carriers still hold at the end of the run.
    pub(super) fn record_stored_mail(&mut self) {
        let letters = self.streams().letters.iter().map(|(key, (letter, _))| (*key, *letter));
        for (key, letter) in letters.collect::<Vec<_>>() {
            if self.is_kept(key) {
                self.record_mail(key.0, letter, MailStep::Stored);
            }
        }
    }

    pub(super) fn record_mail(&mut self, node: NodeId, letter: Letter, step: MailStep) {
        let Letter { message, transaction } = letter;
        let life = self.life(node);
        self.see(&Observed::Mail { message, node, life, transaction, step });
    }

    /// Copies the mail that `to` is responsible for from `from`, keeping its expiry. Returns the number of new mails.
    /// If `from` has left the ring, it deletes the mail that was copied.
    pub(super) fn hand_mail_over(&mut self, from: NodeId, to: NodeId) -> u32 {
        if self.streams().plan.config.mail.is_none() {
            return 0;
        }
        self.expire_mail();
        let giver_stays = self.can_be_reached(from);
        let mut taken = 0;
        for of in (0..self.streams().nodes.len()).map(|index| NodeId(index as u16)) {
            let did = self.did(of);
            let RunState { order, nodes, .. } = self.streams();
            if of == to || !nodes[to.index()].member.view.answers_for(order, to, order.position(of)) {
                continue;
            }
            let kept: Vec<Fetched> = nodes[from.index()].carrier.read(did).collect();
            for Fetched { digest, mail, .. } in kept {
                let Some(until) = self.node_state(from).carrier.keeps_until(did, &digest) else { continue };
                let taker = &mut self.node_state(to).carrier;
                let had_it = taker.keeps(did, &digest);
                // If the recipient has no room, `from` keeps the mail.
                let Ok(pushed_out) = taker.hold_until(did, digest, &mail, until) else { continue };
                self.streams_mut().mail_expiry.invalidate(to);
                self.sample_carrier(to);
                if !giver_stays {
                    self.node_state(from).carrier.remove(did, &digest);
                }
                taken += u32::from(!had_it);
                self.record_mail_gone(
                    of,
                    pushed_out.into_iter().map(|other| other.digest),
                    MailGone::PushedOut,
                );
            }
        }
        taken
    }
}
