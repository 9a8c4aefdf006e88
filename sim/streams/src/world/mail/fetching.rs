//! How a destination gets its mail from the carriers.
//!
//! In a drain pass, the node reads its inbox and its engine dispatches the mail. The application takes each
//! mail after a delay, and the node then deletes it from the carriers.

use super::MailId;
use crate::world::prelude::*;
use groundhog_engine::streams::inbox::{Fetched, copies};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// What the application should do about its oldest untaken mail.
pub enum NextTake {
    /// Take this mail now.
    Now(MailId),
    /// Ask again when the mail is due.
    Later { wait_ns: u64 },
}

impl StreamsWorld<'_> {
    /// Called at a ring member's periodic maintenance. Starts a drain pass if mail is waiting, or was waiting
    /// at the previous maintenance.
    ///
    /// The second case gives one more pass after the last mail is gone, so the engine also sees an empty
    /// inbox. The injected bug `CustodyDroppedOnAbsentCarrier` acts only on a pass that reads no mail.
    pub fn drain_at_maintenance(&mut self, node: NodeId) {
        let NodeState { volatile, mails_waiting, .. } = self.node_state(node);
        let has_mail = *mails_waiting > 0;
        let had_mail = std::mem::replace(&mut volatile.had_mail_at_maintenance, has_mail);
        let is_requested = !volatile.drain_requests.waiting.is_empty();
        if (has_mail || had_mail) && !is_requested {
            volatile.drain_requests.push(());
        }
    }

    /// Reads a node's mail from the carriers that it can reach.
    pub fn read_inbox(&mut self, node: NodeId) -> Vec<(MailId, Bytes)> {
        self.expire_mail();
        let account = self.account_of(node);
        let mut mail_by_digest: IndexMap<Digest, Bytes, FxBuildHasher> = IndexMap::default();
        // The node looks for carriers among the ring members that it knows itself.
        let carriers = self.carriers(node, node, |carrier| self.can_fetch_from(node, carrier));
        // Mail is stored on the first three carriers, unless an injected bug lowers that number.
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
    fn can_fetch_from(&self, node: NodeId, carrier: NodeId) -> bool {
        let unreachable = &self.streams().nodes[node.index()].unreachable;
        let is_cut_off = || self.now() < unreachable.until && unreachable.carriers.contains(&carrier);
        self.is_ready(carrier) && !is_cut_off()
    }

    /// Deletes a mail from every carrier that its destination can reach.
    pub fn delete_mail(&mut self, node: NodeId, digest: &Digest) {
        let account = self.account_of(node);
        for carrier in (0..self.streams().nodes.len()).map(|index| NodeId(index as u16)) {
            if self.can_fetch_from(node, carrier) {
                self.node_state(carrier).carrier.remove(account, digest);
            }
        }
        self.record_mail_gone(node, [*digest], MailGone::Fetched);
    }

    /// Polls for the next mail that the application takes. A mail is due at a fixed delay after its dispatch.
    /// Pending if there is no mail, or while the application takes none.
    pub fn next_to_take(&mut self, node: NodeId, waker: &Waker) -> Poll<NextTake> {
        let now = self.now();
        let NodeState { volatile, take_delay_us, .. } = self.node_state(node);
        let Some(delay_us) = *take_delay_us else { return volatile.untaken.park(waker) };
        let Some(&(dispatched_at, _)) = volatile.untaken.waiting.front() else {
            return volatile.untaken.park(waker);
        };
        let due_at = dispatched_at.plus_ns(delay_us.saturating_mul(1_000));
        if due_at > now {
            return Poll::Ready(NextTake::Later { wait_ns: due_at.0 - now.0 });
        }
        volatile.untaken.poll_pop(waker).map(|(_, mail_id)| NextTake::Now(mail_id))
    }
}
