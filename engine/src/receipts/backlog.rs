//! Counts the received messages whose receipt or handler has not ended, and gives each sender a share of them.
//!
//! A sender may add a message only while it has fewer than there are free entries. One sender can therefore take
//! half of the backlog, a second half of the rest, and so on. That needs no list of the senders to expect.

use super::Sender;
use crate::identity::Did;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    total: usize,
    by_share: BTreeMap<Option<Did>, usize>,
}

/// All unproven senders have one share. Otherwise a peer could use up another's by claiming its identity.
const fn share_of(sender: Sender) -> Option<Did> {
    match sender {
        Sender::Bound(peer) => Some(peer),
        Sender::Claimed(_) => None,
    }
}

impl Backlog {
    pub fn total(&self) -> usize {
        self.total
    }

    pub fn shares(&self) -> impl Iterator<Item = (Option<Did>, usize)> {
        self.by_share.iter().map(|(share, messages)| (*share, *messages))
    }

    pub fn has_room_for(&self, sender: Sender, capacity: usize) -> bool {
        let own = self.by_share.get(&share_of(sender)).copied().unwrap_or(0);
        own < capacity.saturating_sub(self.total)
    }

    pub fn add(&mut self, sender: Sender) {
        self.total += 1;
        *self.by_share.entry(share_of(sender)).or_default() += 1;
    }

    pub fn remove(&mut self, sender: Sender) {
        let share = share_of(sender);
        let own = self.by_share.get_mut(&share).expect("the message was added");
        *own -= 1;
        if *own == 0 {
            self.by_share.remove(&share);
        }
        self.total -= 1;
    }
}
