//! Moves held mail to the ring member that becomes responsible for it when a member joins or leaves.

use crate::world::prelude::*;
use groundhog_engine::streams::inbox::Fetched;

impl StreamsWorld<'_> {
    /// Gives `recipient` a copy of each mail on `source` whose destination is in the recipient's part of the
    /// ring. Returns the number of mails that are new to `recipient`.
    pub fn transfer_mail(&mut self, source: NodeId, recipient: NodeId) -> u32 {
        if self.streams().plan.config.mail.is_none() {
            return 0;
        }
        self.expire_mail();
        let mut new_mails = 0;
        for destination in (0..self.streams().nodes.len()).map(|index| NodeId(index as u16)) {
            if self.is_responsible_for_mail(recipient, destination) {
                new_mails += self.transfer_inbox(source, recipient, destination);
            }
        }
        new_mails
    }

    /// Whether `member` should hold the mail for `destination`, judging by the members that it knows.
    fn is_responsible_for_mail(&self, member: NodeId, destination: NodeId) -> bool {
        let RunState { ring_order, nodes, .. } = self.streams();
        let view = &nodes[member.index()].member.view;
        destination != member && view.is_responsible_for(ring_order, member, ring_order.position(destination))
    }

    /// Hands over the mail for one destination, and returns the number of mails that are new to the
    /// recipient. Each copy keeps the original expiry.
    fn transfer_inbox(&mut self, source: NodeId, recipient: NodeId, destination: NodeId) -> u32 {
        // If not, `source` deletes each mail that it has handed over.
        let source_stays_in_ring = self.can_be_reached(source);
        let account = self.account_of(destination);
        let mails: Vec<Fetched> = self.streams().nodes[source.index()].carrier.read(account).collect();
        let mut new_mails = 0;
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
            let evicted_digests = pushed_out.into_iter().map(|evicted| evicted.digest);
            self.record_mail_gone(destination, evicted_digests, MailGone::PushedOut);
        }
        new_mails
    }
}
