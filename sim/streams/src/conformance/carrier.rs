//! A model of the engine's mail carrier, for the invariant `streams/relay-inbox`.
//!
//! A carrier stores mail in one inbox per destination. A full inbox evicts its oldest mail, but a carrier
//! that has used up its byte budget refuses new mail. [`CheckedCarrier`] applies each call to both the
//! engine's carrier and the model, and compares the results. If the engine panics, that is reported too, and
//! the carrier continues with an empty result.

use super::Auditor;
use bytes::Bytes;
use groundhog_core::sorted::{SharedSort, SortedMap};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::inbox::{Carrier, CarrierConfig, HoldRefused, PushedOut};
use groundhog_engine::streams::window::Digest;
use groundhog_engine::units::WallMs;
use std::ops::Deref;

const MAX_MAILS_PER_INBOX: usize = 64;

/// A mail in the model. It expires after `until`.
#[derive(Clone, Copy)]
struct StoredMail {
    digest: Digest,
    bytes: u64,
    until: WallMs,
}

/// A [`Carrier`] whose changes are compared with a model.
pub struct CheckedCarrier {
    carrier: Carrier,
    auditor: Auditor,
    config: CarrierConfig,
    /// The model's inbox for each destination, oldest mail first.
    inboxes: SortedMap<Did, Vec<StoredMail>>,
    stored_bytes: u64,
}

impl Deref for CheckedCarrier {
    type Target = Carrier;

    fn deref(&self) -> &Carrier {
        &self.carrier
    }
}

/// The mail that was evicted to make room, or the reason why the new mail was refused.
type HoldResult = Result<Vec<PushedOut>, HoldRefused>;

impl CheckedCarrier {
    pub const fn new(config: CarrierConfig, auditor: Auditor) -> Self {
        Self { carrier: Carrier::new(config), auditor, config, inboxes: SortedMap::new(), stored_bytes: 0 }
    }

    /// Stores a mail for the configured lifetime.
    pub fn hold(&mut self, destination: Did, digest: Digest, mail: &Bytes, now: WallMs) -> HoldResult {
        let result = self.auditor.call(|| self.carrier.hold(destination, digest, mail, now));
        let result = result.unwrap_or(Ok(Vec::new()));
        let until = now.plus_ms(self.config.lifetime_ms);
        self.check_hold(destination, StoredMail { digest, bytes: mail.len() as u64, until }, &result);
        result
    }

    /// Stores a mail with a given expiry time.
    pub fn hold_until(
        &mut self,
        destination: Did,
        digest: Digest,
        mail: &Bytes,
        until: WallMs,
    ) -> HoldResult {
        let result = self.auditor.call(|| self.carrier.hold_until(destination, digest, mail, until));
        let result = result.unwrap_or(Ok(Vec::new()));
        self.check_hold(destination, StoredMail { digest, bytes: mail.len() as u64, until }, &result);
        result
    }

    pub fn remove(&mut self, destination: Did, digest: &Digest) {
        self.auditor.call(|| self.carrier.remove(destination, digest));
        self.discard(destination, |mail| mail.digest == *digest);
        self.check_usage();
    }

    /// Simulates the loss of `destination`'s inbox, and returns the digests of the lost mail.
    pub fn lose(&mut self, destination: Did) -> Vec<Digest> {
        let lost = self.auditor.call(|| self.carrier.lose(destination)).unwrap_or_default();
        let expected = self.discard(destination, |_| true);
        self.auditor.compare("the number of lost mails", lost.len(), expected.len());
        self.check_usage();
        lost
    }

    /// Removes the mail that has expired by `now`, and returns it.
    pub fn expire(&mut self, now: WallMs) -> Vec<PushedOut> {
        let expired = self.auditor.call(|| self.carrier.expire(now)).unwrap_or_default();
        let mut expected = Vec::new();
        for destination in self.inboxes.keys().copied().collect::<Vec<_>>() {
            expected.extend(self.discard(destination, |mail| mail.until < now));
        }
        // The order is the carrier's choice.
        let sorted = |mails: &[PushedOut]| {
            let mut mails = mails.to_vec();
            mails.order_by_key(|mail| (mail.destination, mail.digest));
            mails
        };
        self.auditor.compare("the expired mail", sorted(&expired), sorted(&expected));
        self.check_usage();
        expired
    }

    /// Returns the model's value, so that a faulty carrier cannot disturb the simulator's schedule.
    pub fn earliest_expiry(&self) -> Option<WallMs> {
        let expected = self.inboxes.values().flatten().map(|mail| mail.until).min();
        self.auditor.compare("the earliest expiry of mail", self.carrier.earliest_expiry(), expected);
        expected
    }

    fn check_hold(&mut self, destination: Did, mail: StoredMail, result: &HoldResult) {
        let expected = self.store(destination, mail);
        let describe = |is_stored| if is_stored { "stored" } else { "a refusal for lack of room" }.to_owned();
        self.auditor.compare_in_words("a new mail", result.is_ok(), expected.is_some(), describe);
        self.auditor.compare("the evicted mail", result.as_ref().ok(), expected.as_ref());
        self.check_usage();

        let inbox = self.inboxes.get(&destination).map_or(&[][..], Vec::as_slice);
        let fetched = self.carrier.read(destination).map(|fetched| (fetched.digest, fetched.until));
        let is_same = fetched.eq(inbox.iter().map(|stored| (stored.digest, stored.until)));
        self.auditor.require(is_same, "a carrier did not return the mail of an inbox, oldest first");
        let expiry = inbox.iter().find(|stored| stored.digest == mail.digest).map(|stored| stored.until);
        self.auditor.compare(
            "the expiry of a mail",
            self.carrier.keeps_until(destination, &mail.digest),
            expiry,
        );
    }

    /// Adds mail to the model. Returns the evicted mail, or `None` if there is no room.
    fn store(&mut self, destination: Did, mail: StoredMail) -> Option<Vec<PushedOut>> {
        let inbox = self.inboxes.get(&destination).map_or(&[][..], Vec::as_slice);
        // Mail that is already stored is accepted, and changes nothing.
        if inbox.iter().any(|stored| stored.digest == mail.digest) {
            return Some(Vec::new());
        }
        // Counting back from the newest mail finds the oldest one if the inbox is full, and `None` otherwise.
        let evicted = inbox.iter().nth_back(MAX_MAILS_PER_INBOX - 1).copied();
        let freed_bytes = evicted.map_or(0, |evicted| evicted.bytes);
        let free_bytes = self.config.budget_bytes - self.stored_bytes + freed_bytes;
        if free_bytes < mail.bytes {
            return None;
        }
        self.inboxes.entry(destination).or_default().push(mail);
        self.stored_bytes += mail.bytes;
        let Some(evicted) = evicted else { return Some(Vec::new()) };
        Some(self.discard(destination, |stored| stored.digest == evicted.digest))
    }

    /// Removes the matching mail from the model and returns it.
    fn discard(&mut self, destination: Did, matches: impl Fn(&StoredMail) -> bool) -> Vec<PushedOut> {
        let mut discarded = Vec::new();
        let Some(inbox) = self.inboxes.get_mut(&destination) else { return discarded };
        for mail in inbox.extract_if(.., |mail| matches(mail)) {
            self.stored_bytes -= mail.bytes;
            discarded.push(PushedOut { destination, digest: mail.digest });
        }
        if inbox.is_empty() {
            self.inboxes.remove(&destination);
        }
        discarded
    }

    fn check_usage(&self) {
        let actual = (self.carrier.inboxes(), self.carrier.used_bytes());
        let expected = (self.inboxes.len(), self.stored_bytes);
        self.auditor.compare("the carrier's usage in inboxes and bytes", actual, expected);
    }
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;
    use groundhog_engine::bugs::{Bug, Bugs};

    /// Offers 70 mails of one byte to one inbox, lets them expire, and returns the violated invariants.
    fn overfill(budget_bytes: u64, bugs: Bugs) -> Vec<&'static str> {
        violated_by(Component::RelayInbox, |auditor| {
            let mut carrier =
                CheckedCarrier::new(CarrierConfig { lifetime_ms: 5, budget_bytes, bugs }, auditor);
            for number in 0..70 {
                _ = carrier.hold(Did([1; 20]), [number; 32], &Bytes::from_static(b"m"), WallMs(0));
            }
            // The mail is still valid at 5 ms, the end of its lifetime. The budget was filled with mails of
            // one byte, so their number equals the budget.
            assert!(carrier.expire(WallMs(5)).is_empty());
            assert_eq!(carrier.expire(WallMs(6)).len() as u64, budget_bytes);
        })
    }

    #[test]
    fn a_full_inbox_evicts_but_a_full_carrier_must_refuse() {
        // A budget of 64 bytes is enough for a full inbox. A budget of 10 bytes runs out first.
        assert!(overfill(64, Bugs::NONE).is_empty());
        assert!(overfill(10, Bugs::NONE).is_empty());
        assert_eq!(overfill(10, Bugs::NONE.with(Bug::RelayInboxEvicts)), ["streams/relay-inbox"]);
    }
}
