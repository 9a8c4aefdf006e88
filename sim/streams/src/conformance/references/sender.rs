//! A model of how a sender chooses between sending a delegation inline and sending a reference to it.
//!
//! If the receiver answers that it has kept an inline delegation, it echoes its stamp, and the sender holds a
//! lease until [`LEASE_NS`] after the stamp. The sender must use a reference if and only if it holds a lease.
//! A full table evicts its least recently used delegation, or any of several that are equally old.

use super::RecentUses;
use super::link_frame::{Mention, mentions};
use crate::conformance::Auditor;
use bytes::Bytes;
use groundhog_core::sorted::{SortedMap, SortedSet};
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
    /// The delegations in the model's table.
    uses: RecentUses,
    lease_ends_ns: SortedMap<DelegationDigest, u64>,
    /// Equally old delegations of which one was evicted. The next use of each shows whether it has kept its lease.
    maybe_evicted: SortedSet<DelegationDigest>,
}

impl Deref for CheckedSentReferences {
    type Target = SentReferences;

    fn deref(&self) -> &SentReferences {
        &self.table
    }
}

impl CheckedSentReferences {
    pub fn new(capacity: usize, auditor: Auditor) -> Self {
        Self {
            table: SentReferences::new(capacity),
            auditor,
            capacity,
            uses: RecentUses::default(),
            lease_ends_ns: SortedMap::new(),
            maybe_evicted: SortedSet::new(),
        }
    }

    /// Lets the engine encode `payload` as a link frame, and checks the form of both delegations in it.
    pub fn frame(&mut self, payload: &Payload, now: MonotonicNs) -> Bytes {
        // If the engine panics, the auditor catches that, and the frame is empty.
        let frame = self.auditor.call(|| self.table.frame(payload, now)).unwrap_or_default();
        // The frame's two delegations, the origin's and the hop's, or `None` if the frame is malformed.
        let mentions = mentions(&frame);
        self.auditor.require(mentions.is_some(), "a malformed link frame was sent");
        for Mention { digest, stamp } in mentions.into_iter().flatten() {
            if !self.uses.contains(digest) && self.uses.len() >= self.capacity {
                self.evict();
            }
            if self.maybe_evicted.remove(&digest) && stamp.is_some() {
                self.lease_ends_ns.remove(&digest);
            }
            self.uses.touch(digest, now);
            let is_leased = self.lease_ends_ns.get(&digest).is_some_and(|end| now.0 <= *end);
            let expected = if is_leased { None } else { Some(now) };
            self.auditor.compare("a sent delegation's stamp (none for a reference)", stamp, expected);
        }
        self.auditor.compare("the size of the sender's table", self.table.entries(), self.uses.len());
        frame
    }

    fn evict(&mut self) {
        let Some(&(oldest_use, _)) = self.uses.by_time.first() else { return };
        let oldest = self.uses.by_time.iter().take_while(|(last_use, _)| *last_use == oldest_use);
        match Vec::from_iter(oldest.map(|(_, digest)| *digest)).as_slice() {
            [only] => _ = self.lease_ends_ns.remove(only),
            several => self.maybe_evicted.extend(several),
        }
        self.uses.evict_oldest();
    }

    /// Applies the receiver's answer about an inline delegation.
    pub fn answered(&mut self, answer: &Answer, now: MonotonicNs) {
        self.table.answered(answer, now);
        match *answer {
            // The receiver had no room for it.
            Answer::Disclaimed { digest } => _ = self.lease_ends_ns.remove(&digest),
            // A stamp from the future is false, and an evicted delegation gets no lease.
            Answer::Known { stamp, .. } if stamp > now => {}
            Answer::Known { digest, .. }
                if !self.uses.contains(digest) && !self.maybe_evicted.contains(&digest) => {}
            Answer::Known { digest, stamp } => {
                let end = self.lease_ends_ns.entry(digest).or_default();
                *end = stamp.0.saturating_add(LEASE_NS).max(*end);
            }
        }
    }
}
