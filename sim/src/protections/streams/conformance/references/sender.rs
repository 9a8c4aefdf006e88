//! A model of when a sender may send a reference to a delegation instead of the delegation itself.
//!
//! If the receiver answers that it has kept an inline delegation, it echoes its stamp, and the sender holds a
//! lease until [`LEASE_NS`] after the stamp. A reference needs a lease. An inline delegation is always allowed, so
//! the sender's table may evict any entry.

use super::link_frame::{Mention, mentions};
use crate::protections::streams::conformance::Auditor;
use crate::sorted::SortedMap;
use bytes::Bytes;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::references::{Answer, DelegationDigest, SentReferences};
use groundhog_engine::units::MonotonicNs;
use std::ops::Deref;

/// The longest time that the transport takes to deliver a frame. The model has its own copy of the engine's
/// value, so that it detects a change.
const LEASE_NS: u64 = 25_000_000_000;

/// [`SentReferences`] whose frames are compared with a model.
#[derive(Debug)]
pub struct CheckedSentReferences {
    /// The engine's table. The fields after `auditor` are the model.
    table: SentReferences,
    auditor: Auditor,
    capacity: usize,
    lease_ends_ns: SortedMap<DelegationDigest, u64>,
}

impl Deref for CheckedSentReferences {
    type Target = SentReferences;

    fn deref(&self) -> &SentReferences {
        &self.table
    }
}

impl CheckedSentReferences {
    pub fn new(capacity: usize, auditor: Auditor) -> Self {
        Self { table: SentReferences::new(capacity), auditor, capacity, lease_ends_ns: SortedMap::new() }
    }

    /// Lets the engine encode `payload` as a link frame, and checks the form of both delegations in it.
    pub fn frame(&mut self, payload: &Payload, now: MonotonicNs) -> Bytes {
        // If the engine panics, the auditor catches that, and the frame is empty.
        let frame = self.auditor.call(|| self.table.frame(payload, now)).unwrap_or_default();
        // The frame's two delegations, the origin's and the hop's, or `None` if the frame is malformed.
        let mentions = mentions(&frame);
        self.auditor.require(mentions.is_some(), "a malformed link frame was sent");
        mentions.into_iter().flatten().for_each(|mention| self.check_mention(mention, now));
        self.auditor.require(self.table.entries() <= self.capacity, "a sender's table exceeded its size");
        frame
    }

    fn check_mention(&self, Mention { digest, stamp }: Mention, now: MonotonicNs) {
        match stamp {
            Some(stamp) => self.auditor.compare("a sent delegation's stamp", stamp, now),
            None => {
                let is_leased = self.lease_ends_ns.get(&digest).is_some_and(|end| now.0 <= *end);
                self.auditor.require(is_leased, "a reference was sent without a lease");
            }
        }
    }

    /// Applies the receiver's answer about an inline delegation.
    pub fn answered(&mut self, answer: &Answer, now: MonotonicNs) {
        self.table.answered(answer, now);
        match *answer {
            // The receiver had no room for it.
            Answer::Disclaimed { digest } => _ = self.lease_ends_ns.remove(&digest),
            // A stamp from the future is false.
            Answer::Known { stamp, .. } if stamp > now => {}
            Answer::Known { digest, stamp } => {
                let end = self.lease_ends_ns.entry(digest).or_default();
                *end = stamp.0.saturating_add(LEASE_NS).max(*end);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::conformance::audit::{Component, violated_by};

    #[test]
    fn only_a_reference_needs_a_lease() {
        let digest = DelegationDigest([1; 20]);
        for (now_ns, is_inline, is_allowed) in [
            (LEASE_NS, true, true),
            (LEASE_NS, false, true),
            (LEASE_NS + 1, true, true),
            (LEASE_NS + 1, false, false),
        ] {
            let violated = violated_by(Component::References, |auditor| {
                let mut sender = CheckedSentReferences::new(1, auditor);
                sender.answered(&Answer::Known { digest, stamp: MonotonicNs(0) }, MonotonicNs(0));
                let now = MonotonicNs(now_ns);
                sender.check_mention(Mention { digest, stamp: is_inline.then_some(now) }, now);
            });
            assert_eq!(violated.is_empty(), is_allowed, "{now_ns} {is_inline}");
        }
    }
}
