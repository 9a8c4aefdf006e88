//! The carriers that hold mail for absent nodes.
//!
//! A carrier's storage is separate from the simulated disk. It survives crashes and is reachable while its
//! node is up. Storing and fetching mail take no simulated time; verifying and admitting it do.
//!
//! This file finds the carriers for a destination, tracks which mail they still hold, and records each
//! [`MailStep`]. The submodules store, fetch and move the mail.

mod actions;
mod fetching;
mod hand_off;
mod holding;
mod idle;

pub(super) use actions::UnreachableCarriers;
pub(super) use fetching::NextTake;

use super::prelude::*;
use crate::event::transaction::Transaction;
use groundhog_engine::streams::inbox::PushedOut;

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
    /// True from the mail's `Held` event until its `Gone` event.
    is_held: bool,
}

impl StreamsWorld<'_> {
    /// Whether the node is ready and, on a ring, has not announced its departure.
    pub(super) fn can_be_reached(&self, node: NodeId) -> bool {
        let RunState { plan, nodes, .. } = self.streams();
        if plan.ring.is_some() { nodes[node.index()].member.present } else { self.is_ready(node) }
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

    /// Removes expired mail from the carriers, and records the mail of which no copy is left.
    fn expire_mail(&mut self) {
        // `PushedOut` identifies any mail that a carrier has removed, whatever the cause.
        for PushedOut { destination, digest } in self.take_expired_mail() {
            let index = self.streams().nodes.iter().position(|node| node.identity.did == destination);
            if let Some(index) = index {
                self.record_mail_gone(NodeId(index as u16), [digest], MailGone::Expired);
            }
        }
    }

    /// Records a `Gone` event for each of these mails for `destination` that is no longer on any carrier.
    fn record_mail_gone(
        &mut self,
        destination: NodeId,
        mails: impl IntoIterator<Item = Digest>,
        why: MailGone,
    ) {
        for digest in mails {
            if self.is_on_any_carrier(destination, digest) {
                continue;
            }
            if let Some(known) = self.streams_mut().known_mail.get_mut(&(destination, digest))
                && known.is_held
            {
                known.is_held = false;
                let mail_id = known.mail_id;
                self.node_state(destination).mails_waiting -= 1;
                self.record_mail(destination, mail_id, MailStep::Gone { why });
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

    /// Records one step in the handling of a mail whose destination is `node`.
    pub(super) fn record_mail(&mut self, node: NodeId, mail_id: MailId, step: MailStep) {
        let MailId { message, transaction } = mail_id;
        let life = self.life(node);
        self.record_observed(&Observed::Mail { message, node, life, transaction, step });
        self.resume_passes(node);
    }
}
