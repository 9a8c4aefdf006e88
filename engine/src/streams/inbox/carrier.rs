//! A carrier, which stores mail for offline nodes. It keeps one inbox for each destination account (`Did`).
//!
//! Mail stays until its destination has fetched and removed it, it expires, or newer mail displaces it from a
//! full inbox. The caller is told which mail expired or was displaced. The byte budget of all inboxes evicts
//! nothing: mail that would exceed it is refused.

use crate::bugs::{Bug, Bugs};
use crate::identity::Did;
use crate::streams::window::Digest;
use crate::units::WallMs;
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};

/// The maximum number of mails in one inbox. Beyond it, the oldest is displaced.
pub const RELAY_INBOX_MAX_ELEMENTS: usize = 64;

/// The configuration of a [`Carrier`].
#[derive(Clone, Copy, Debug)]
pub struct CarrierConfig {
    /// How long mail is kept, in milliseconds; at most
    /// [`RELAY_INBOX_MAX_MS`](crate::streams::transaction::RELAY_INBOX_MAX_MS).
    pub lifetime_ms: u64,
    /// The limit on the bytes of mail in all inboxes together.
    pub budget_bytes: u64,
    /// The enabled injected bugs.
    pub bugs: Bugs,
}

/// The carrier has no room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the carrier holds {used_bytes} bytes and cannot take {required_bytes} more: its budget is {budget_bytes}"
)]
pub struct HoldRefused {
    /// The bytes of mail that the carrier already stores.
    pub used_bytes: u64,
    /// The length of the refused mail.
    pub required_bytes: u64,
    /// The carrier's [`CarrierConfig::budget_bytes`].
    pub budget_bytes: u64,
}

/// Mail that expired, or was displaced by newer mail for the same inbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PushedOut {
    /// The owner of the inbox.
    pub destination: Did,
    /// The digest of its transaction.
    pub digest: Digest,
}

/// One stored mail, in the form in which its destination fetches it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fetched {
    /// The digest of its transaction, by which it is removed.
    pub digest: Digest,
    /// The encoded [`HeldMail`](super::HeldMail).
    pub mail: Bytes,
    /// The last instant at which it is kept.
    pub until: WallMs,
}

/// The inboxes that one node stores for others, within a byte budget.
#[derive(Clone, Debug)]
pub struct Carrier {
    config: CarrierConfig,
    /// Each destination's mail, oldest first. Empty inboxes are removed.
    inboxes: BTreeMap<Did, VecDeque<Fetched>>,
    used_bytes: u64,
}

impl Carrier {
    /// Bytes of its budget that are in use.
    pub const fn used_bytes(&self) -> u64 {
        self.used_bytes
    }

    /// The number of destinations that it stores mail for.
    pub fn inboxes(&self) -> usize {
        self.inboxes.len()
    }

    /// Creates an empty carrier.
    pub const fn new(config: CarrierConfig) -> Self {
        Self { config, inboxes: BTreeMap::new(), used_bytes: 0 }
    }

    /// Stores `mail` for `destination`, with a lifetime starting at `now`, and returns any mail that it
    /// displaced. Storing the same mail again has no effect.
    ///
    /// # Errors
    /// [`HoldRefused`]. Nothing was changed.
    pub fn hold(
        &mut self,
        destination: Did,
        digest: Digest,
        mail: &Bytes,
        now: WallMs,
    ) -> Result<Vec<PushedOut>, HoldRefused> {
        self.hold_until(destination, digest, mail, now.plus_ms(self.config.lifetime_ms))
    }

    /// Like [`Self::hold`], with an explicit expiry. A copy from another carrier uses that carrier's
    /// [`Self::keeps_until`], so that copying does not extend the mail's lifetime.
    ///
    /// # Errors
    /// As [`Self::hold`].
    pub fn hold_until(
        &mut self,
        destination: Did,
        digest: Digest,
        mail: &Bytes,
        until: WallMs,
    ) -> Result<Vec<PushedOut>, HoldRefused> {
        if self.keeps(destination, &digest) {
            return Ok(Vec::new());
        }
        // A full inbox will drop its oldest mail, so those bytes are available to the new one.
        let freed_bytes = match self.inboxes.get(&destination) {
            Some(inbox) if inbox.len() == RELAY_INBOX_MAX_ELEMENTS => inbox[0].mail.len() as u64,
            _ => 0,
        };
        let budget_bytes = self.config.budget_bytes;
        let required_bytes = mail.len() as u64;
        // Without an injected bug, `evict_silently` does nothing and returns `false`, so the mail is refused.
        if self.used_bytes - freed_bytes + required_bytes > budget_bytes
            && !self.evict_silently(required_bytes)
        {
            return Err(HoldRefused { used_bytes: self.used_bytes, required_bytes, budget_bytes });
        }
        let inbox = self.inboxes.entry(destination).or_default();
        let oldest = if inbox.len() == RELAY_INBOX_MAX_ELEMENTS { inbox.pop_front() } else { None };
        inbox.push_back(Fetched { digest, mail: mail.clone(), until });
        self.used_bytes += required_bytes;
        self.used_bytes -= oldest.as_ref().map_or(0, |oldest| oldest.mail.len() as u64);
        Ok(oldest.into_iter().map(|oldest| PushedOut { destination, digest: oldest.digest }).collect())
    }

    /// The mail stored for `destination`, oldest first.
    pub fn read(&self, destination: Did) -> impl Iterator<Item = Fetched> + '_ {
        self.inboxes.get(&destination).into_iter().flatten().cloned()
    }

    /// Whether the mail with this digest is stored for `destination`.
    pub fn keeps(&self, destination: Did, digest: &Digest) -> bool {
        self.keeps_until(destination, digest).is_some()
    }

    /// The last instant at which this mail is kept, by the carrier's clock; `None` if it is not stored.
    pub fn keeps_until(&self, destination: Did, digest: &Digest) -> Option<WallMs> {
        let mut inbox = self.inboxes.get(&destination)?.iter();
        inbox.find(|stored| stored.digest == *digest).map(|stored| stored.until)
    }

    /// Deletes mail that the destination has fetched or can never accept. Returns `false` if it was not
    /// stored.
    pub fn remove(&mut self, destination: Did, digest: &Digest) -> bool {
        let Some(inbox) = self.inboxes.get_mut(&destination) else { return false };
        let Some(index) = inbox.iter().position(|stored| stored.digest == *digest) else { return false };
        let stored = inbox.remove(index).expect("the position was just found");
        self.used_bytes -= stored.mail.len() as u64;
        if inbox.is_empty() {
            self.inboxes.remove(&destination);
        }
        true
    }

    /// Simulates the loss of `destination`'s inbox, and returns the digests of the lost mail.
    pub fn lose(&mut self, destination: Did) -> Vec<Digest> {
        let lost = self.inboxes.remove(&destination).unwrap_or_default();
        self.used_bytes -= lost.iter().map(|stored| stored.mail.len() as u64).sum::<u64>();
        lost.into_iter().map(|stored| stored.digest).collect()
    }

    /// The earliest [`Fetched::until`] of all stored mail, or `None` if there is no mail.
    pub fn earliest_expiry(&self) -> Option<WallMs> {
        self.inboxes.values().flatten().map(|mail| mail.until).min()
    }

    /// Deletes and returns the mail that has expired at `now`.
    pub fn expire(&mut self, now: WallMs) -> Vec<PushedOut> {
        let mut expired = Vec::new();
        for (destination, inbox) in &self.inboxes {
            let expired_mail = inbox.iter().filter(|mail| now > mail.until);
            expired.extend(
                expired_mail.map(|mail| PushedOut { destination: *destination, digest: mail.digest }),
            );
        }
        for PushedOut { destination, digest } in &expired {
            self.remove(*destination, digest);
        }
        expired
    }

    /// The number of stored mails.
    #[cfg(test)]
    pub(in crate::streams) fn len(&self) -> usize {
        self.inboxes.values().map(VecDeque::len).sum()
    }

    /// With [`Bug::RelayInboxEvicts`], makes room by deleting the oldest mail of any inbox without reporting
    /// it. Returns whether it made room.
    fn evict_silently(&mut self, required_bytes: u64) -> bool {
        if !self.config.bugs.has(Bug::RelayInboxEvicts) || required_bytes > self.config.budget_bytes {
            return false;
        }
        while self.used_bytes + required_bytes > self.config.budget_bytes {
            // The oldest mail of each inbox, with the expiry first so that `min` compares by it.
            let candidates = self.inboxes.iter().filter_map(|(destination, inbox)| {
                inbox.front().map(|stored| (stored.until, *destination, stored.digest))
            });
            let (_, destination, digest) = candidates.min().expect("used bytes belong to stored mail");
            self.remove(destination, &digest);
        }
        true
    }
}

#[cfg(test)]
#[path = "carrier_tests.rs"]
mod tests;
