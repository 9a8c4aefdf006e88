//! Mail of the world: carriers that hold it for nodes that are away, and the applications that take it.
//!
//! Promise: a carrier's mail is on its node's durable storage apart from the engines' disk: it survives the node's death and
//! is reached while the node is up. To hand mail over and to read it takes no simulated time; what its holder and its
//! destination do with it does. The world keeps a book of all mail, so that it is told when no carrier keeps one any more.
//! What an application has not taken when its process dies is forgotten, as memory is; a policy of the plan outlives the
//! process.

use super::prelude::*;
use super::traffic::Queued;
use crate::protections::streams::MailAct;
use crate::protections::streams::event::transaction::{Answer, MailGone, MailStep, Transaction};
use groundhog_engine::streams::inbox::{Fetched, HeldMail, PushedOut, copies};
use groundhog_engine::streams::window::Digest;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// Mail that is handed over has no frame on any link: its numbers are beyond those of the network's.
const FRAMES_FROM: u64 = 1 << 61;

/// One mail.
#[derive(Clone, Copy, Debug)]
pub(super) struct Letter {
    /// The workload's message, where it is one.
    pub message: Option<MessageId>,
    /// What was signed.
    pub transaction: Transaction,
}

impl World {
    /// Whether a message that finds no connection is mail: of an application, to a node that is away, straight or by the ring.
    pub(super) fn is_mail(&self, message: MessageId) -> bool {
        let plan = &self.streams().plan;
        let burst = burst_of(plan, message);
        plan.config.mail.is_some()
            && burst.class == Class::Application
            && burst.via.is_none()
            && burst.route != Route::OutOfBand
            && !self.can_be_reached(burst.to)
    }

    /// Whether messages find the node: a ready one, and on a ring a member that has not said that it leaves.
    pub(super) fn can_be_reached(&self, node: NodeId) -> bool {
        let Kept { plan, nodes, .. } = self.streams();
        if plan.ring.is_some() { nodes[node.index()].member.present } else { self.is_ready(node) }
    }

    /// The first carrier that `by` knows gets a mail, to admit it and then to hold it (decision 16); whether there is one.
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

    /// Its holder has judged a mail, and holds it where it admitted it.
    pub(super) fn mail_judged(
        &mut self,
        holder: NodeId,
        inbound: &Inbound,
        transaction: Transaction,
        answer: Answer,
    ) {
        let (message, to) = (inbound.message, inbound.tag.name.destination);
        let letter = Letter { message, transaction };
        let (step, pushed_out) = match answer {
            Answer::Verdict(verdict) if verdict.dispatches() => {
                self.expire_mail();
                self.held_by(holder, inbound, &transaction.digest)
            }
            Answer::Refused(reason) => (MailStep::HoldRefused { reason }, Vec::new()),
            // It is held already, or nobody knows whether it is admitted.
            _ => return,
        };
        if let MailStep::Held { .. } = step {
            let known = self.streams_mut().letters.insert((to, transaction.digest), (letter, true));
            if !known.is_some_and(|(_, is_kept)| is_kept) {
                self.of_node(to).mails_waiting += 1;
            }
        }
        self.tell_of_mail(to, letter, step);
        if answer.dispatches() && matches!(step, MailStep::HoldRefused { .. }) {
            self.not_sent(message, inbound.copy, holder, LossCause::HOLD_REFUSED);
        }
        // After it is told that this one is held.
        self.tell_of_gone(to, pushed_out, MailGone::PushedOut);
    }

    /// The holder signs that it holds a mail, and replicates it along its chain, unless it has no room itself. With what that
    /// pushed out.
    fn held_by(&mut self, holder: NodeId, inbound: &Inbound, digest: &Digest) -> (MailStep, Vec<Digest>) {
        let to = inbound.tag.name.destination;
        let others = self.carriers(holder, to, |node| node != holder && self.is_ready(node));
        let chain = std::iter::once(holder).chain(others).take(copies(self.streams().bugs));
        let chain: Vec<NodeId> = chain.collect();
        let payload = Payload::decode(inbound.payload.clone()).expect("its holder has verified it");
        let network_id = NetworkId(self.streams().plan.config.network_id);
        let (now, signer, crypto) = (self.wall_now(holder), self.signer(holder), self.streams().plan.crypto);
        let held = HeldMail::sign(payload, now, &signer, network_id, crypto);
        let (did, asked) = (self.did(to), chain.len() as u8);
        let (mut copies, mut pushed_out) = (0, Vec::new());
        for node in chain {
            let now = self.wall_now(node);
            match self.of_node(node).carrier.hold(did, *digest, held.encoded(), now) {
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

    /// A member looks around: it reads its inbox, too, if something waits there. A pass that would read nothing, after one
    /// that read nothing, is not begun.
    pub(super) fn drain_at_maintenance(&mut self, node: NodeId) {
        let OfNode { life, mails_waiting, .. } = self.of_node(node);
        let waits = *mails_waiting > 0;
        let is_due = std::mem::replace(&mut life.drained, waits) || waits;
        if is_due && life.drain.waiting.is_empty() {
            life.drain.push(());
        }
    }

    /// What is held for a node, as its drain pass reads it: from the carriers of its place that it reaches.
    pub(super) fn read_inbox(&mut self, node: NodeId) -> Vec<(Letter, Bytes)> {
        self.expire_mail();
        let did = self.did(node);
        let mut found: IndexMap<Digest, Bytes, FxBuildHasher> = IndexMap::default();
        let carriers = self.carriers(node, node, |carrier| self.reaches(node, carrier));
        for carrier in carriers.take(copies(self.streams().bugs)).collect::<Vec<_>>() {
            for Fetched { digest, mail, .. } in self.of_node(carrier).carrier.read(did) {
                found.entry(digest).or_insert(mail);
            }
        }
        let letters = &self.streams().letters;
        found.into_iter().filter_map(|(digest, mail)| Some((letters.get(&(node, digest))?.0, mail))).collect()
    }

    /// Whether the carrier is up, and no act of the plan keeps the node from it.
    fn reaches(&self, node: NodeId, carrier: NodeId) -> bool {
        let (until, unreachable) = &self.streams().nodes[node.index()].unreachable;
        self.is_ready(carrier) && !(self.now() < *until && unreachable.contains(&carrier))
    }

    /// The carriers of the mail for `of`, as far as `by` knows: the owner of its place first, of those that are `up`; never
    /// the node itself. Where the plan has no ring all nodes are members all the time.
    fn carriers(&self, by: NodeId, of: NodeId, up: impl Fn(NodeId) -> bool) -> impl Iterator<Item = NodeId> {
        let Kept { plan, order, nodes, .. } = self.streams();
        let members: Box<dyn Iterator<Item = NodeId>> = if plan.ring.is_some() {
            Box::new(nodes[by.index()].member.view.holders_of(order, by, order.position(of)))
        } else {
            Box::new(order.after(of))
        };
        members.filter(move |node| *node != of && up(*node))
    }

    /// The destination has done with a mail: every carrier that it reaches lets it go.
    pub(super) fn fetched(&mut self, node: NodeId, digest: &Digest) {
        let did = self.did(node);
        for carrier in (0..self.nodes.len()).map(|index| NodeId(index as u16)) {
            if self.reaches(node, carrier) {
                self.of_node(carrier).carrier.remove(did, digest);
            }
        }
        self.tell_of_gone(node, [*digest], MailGone::Fetched);
    }

    /// The next mail that a node's application takes, or how long until then, in nanoseconds.
    pub(super) fn next_to_take(&mut self, node: NodeId, waker: &Waker) -> Poll<Result<Letter, u64>> {
        let now = self.now();
        let OfNode { life, takes_after_us, .. } = self.of_node(node);
        let (Some(after_us), Some((since, _))) = (*takes_after_us, life.untaken.waiting.front()) else {
            return life.untaken.wakes_later(waker);
        };
        let due = since.plus_ns(after_us.saturating_mul(1_000));
        if due > now {
            return Poll::Ready(Err(due.0 - now.0));
        }
        life.untaken.pop(waker).map(|(_, letter)| Ok(letter))
    }

    /// An act of the plan on a node's mail.
    pub(super) fn mail_act(&mut self, action: &Action, ordinal: u32, act: &MailAct) {
        let (node, did) = (action.node, self.did(action.node));
        match *act {
            MailAct::Lose {} => {
                let nodes = self.streams_mut().nodes.iter_mut();
                let lost: Vec<Digest> = nodes.flat_map(|node| node.carrier.lose(did)).collect();
                self.tell_of_gone(node, lost, MailGone::LostEverywhere);
            }
            MailAct::LoseOne {} => {
                if let Some(carrier) = self.keeping_for(node).first() {
                    let lost = self.of_node(*carrier).carrier.lose(did);
                    self.tell_of_gone(node, lost, MailGone::CarrierLost);
                }
            }
            MailAct::Unreachable { for_us } => {
                let until = self.now().plus_ns(for_us.saturating_mul(1_000));
                self.of_node(node).unreachable = (until, self.keeping_for(node));
            }
            MailAct::Taking { after_us } => {
                let of_node = self.of_node(node);
                of_node.takes_after_us = after_us;
                of_node.life.untaken.wake();
            }
            MailAct::Flood { .. } => self.flood_with_mail(action, ordinal),
        }
    }

    /// Every carrier that keeps something for a node, in ring order.
    fn keeping_for(&self, node: NodeId) -> Vec<NodeId> {
        let (did, Kept { order, nodes, .. }) = (self.did(node), self.streams());
        let keeps = |carrier: &NodeId| nodes[carrier.index()].carrier.read(did).next().is_some();
        order.after(node).filter(keeps).collect()
    }

    fn expire_mail(&mut self) {
        for PushedOut { destination, digest } in self.take_expired_mail() {
            let node = self.streams().nodes.iter().position(|node| node.identity.did == destination);
            if let Some(node) = node {
                self.tell_of_gone(NodeId(node as u16), [digest], MailGone::Expired);
            }
        }
    }

    /// Tells of those of a node's mails that no carrier keeps any more. What a carrier let go without a word is told by
    /// nobody.
    fn tell_of_gone(&mut self, node: NodeId, mails: impl IntoIterator<Item = Digest>, why: MailGone) {
        for digest in mails {
            if self.is_kept((node, digest)) {
                continue;
            }
            if let Some((letter, is_kept @ true)) = self.streams_mut().letters.get_mut(&(node, digest)) {
                *is_kept = false;
                let letter = *letter;
                self.of_node(node).mails_waiting -= 1;
                self.tell_of_mail(node, letter, MailStep::Gone { why });
            }
        }
    }

    fn sample_carrier(&mut self, node: NodeId) {
        let used = self.of_node(node).carrier.used_bytes();
        self.sample(buffer_gauges::CARRIER_BYTES, node, used);
    }

    fn is_kept(&self, (node, digest): (NodeId, Digest)) -> bool {
        let did = self.did(node);
        self.streams().nodes.iter().any(|node| node.carrier.keeps(did, &digest))
    }

    /// The run is over: what carriers still keep.
    pub(super) fn tell_of_stored_mail(&mut self) {
        let letters = self.streams().letters.iter().map(|(key, (letter, _))| (*key, *letter));
        for (key, letter) in letters.collect::<Vec<_>>() {
            if self.is_kept(key) {
                self.tell_of_mail(key.0, letter, MailStep::Stored);
            }
        }
    }

    pub(super) fn tell_of_mail(&mut self, node: NodeId, letter: Letter, step: MailStep) {
        let (Letter { message, transaction }, life) = (letter, self.nodes[node.index()].life);
        self.see(&Seen::Mail { message, node, life, transaction, step });
    }

    /// What `from` keeps of what `to` answers for by its own view goes over; how many mails `to` took. They are kept no longer
    /// than their first carrier would have kept them. A giver that is still a member keeps its copy, as the next of the chain
    /// does; one that has left lets go of what was taken.
    pub(super) fn hand_mail_over(&mut self, from: NodeId, to: NodeId) -> u32 {
        if self.streams().plan.config.mail.is_none() {
            return 0;
        }
        self.expire_mail();
        let giver_stays = self.can_be_reached(from);
        let mut taken = 0;
        for of in (0..self.nodes.len()).map(|index| NodeId(index as u16)) {
            let (did, Kept { order, nodes, .. }) = (self.did(of), self.streams());
            if of == to || !nodes[to.index()].member.view.answers_for(order, to, order.position(of)) {
                continue;
            }
            let kept: Vec<Fetched> = nodes[from.index()].carrier.read(did).collect();
            for Fetched { digest, mail, .. } in kept {
                let Some(until) = self.of_node(from).carrier.keeps_until(did, &digest) else { continue };
                let taker = &mut self.of_node(to).carrier;
                let had_it = taker.keeps(did, &digest);
                // Where there is no room for it, the giver keeps it.
                let Ok(pushed_out) = taker.hold_until(did, digest, &mail, until) else { continue };
                self.streams_mut().mail_expiry.invalidate(to);
                self.sample_carrier(to);
                if !giver_stays {
                    self.of_node(from).carrier.remove(did, &digest);
                }
                taken += u32::from(!had_it);
                self.tell_of_gone(of, pushed_out.into_iter().map(|other| other.digest), MailGone::PushedOut);
            }
        }
        taken
    }
}
