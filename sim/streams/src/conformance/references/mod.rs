//! Models of the delegation tables at both ends of a connection, for the invariant `links/reference-tables`.
//!
//! A sender first sends a delegation in full. If the receiver answers that it has kept it, the sender gets a
//! 25 s lease, during which it sends only a reference: the delegation's digest. The receiver must keep the
//! delegation for 75 s after its last use, so that every reference still in flight can be resolved.

mod link_frame;
mod receiver;
mod sender;

pub use receiver::ResolverModel;
pub use sender::CheckedSentReferences;

use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_engine::streams::references::DelegationDigest;
use groundhog_engine::units::MonotonicNs;

/// Delegations by the time of their last use. Digests break ties.
#[derive(Debug, Default)]
struct RecentUses {
    by_digest: SortedMap<DelegationDigest, MonotonicNs>,
    by_time: SortedSet<(MonotonicNs, DelegationDigest)>,
}

impl RecentUses {
    fn len(&self) -> usize {
        self.by_digest.len()
    }

    fn contains(&self, digest: DelegationDigest) -> bool {
        self.by_digest.contains_key(&digest)
    }

    /// Records a use of the delegation at `now`, and adds it if it is new.
    fn touch(&mut self, digest: DelegationDigest, now: MonotonicNs) {
        if let Some(previous) = self.by_digest.insert(digest, now) {
            self.by_time.remove(&(previous, digest));
        }
        self.by_time.insert((now, digest));
    }

    fn evict_oldest(&mut self) {
        if let Some((_, digest)) = self.by_time.pop_first() {
            self.by_digest.remove(&digest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;
    use groundhog_core::accounts::key_pair;
    use groundhog_core::units::NodeId;
    use groundhog_engine::bugs::{Bug, Bugs};
    use groundhog_engine::identity::Did;
    use groundhog_engine::identity::NetworkId;
    use groundhog_engine::identity::delegation::{Delegation, Signer};
    use groundhog_engine::identity::signing::Crypto;
    use groundhog_engine::streams::message::MessageKind;
    use groundhog_engine::streams::payload::Payload;
    use groundhog_engine::streams::references::{Resolver, SentReferences};
    use groundhog_engine::streams::transaction::{Draft, Transaction, TransactionId};
    use groundhog_engine::units::{Sequence, WallMs};

    /// A minimal payload, signed with a delegation that differs for each `key_number`.
    fn payload(key_number: u64) -> Payload {
        let key = key_pair(0, NodeId(1), key_number);
        let network = NetworkId(1);
        let delegation =
            Delegation::sign(&key, *key.public(), (WallMs(0), WallMs(999)), network, Crypto::KeyedHash);
        let signer = Signer::new(key, delegation);
        let draft = Draft {
            destination: Did([0; 20]),
            id: TransactionId([0; 16]),
            sequence: Sequence(0),
            reply_via: None,
            data: &[MessageKind::Custom as u8],
            issued: WallMs(0),
            lifetime_ms: 1,
        };
        let transaction = Transaction::sign(&draft, &signer, network, Crypto::KeyedHash).unwrap();
        Payload::sign(transaction, &signer, network, Crypto::KeyedHash)
    }

    /// Sends frames under two successive keys through tables of one entry, and returns the violated
    /// invariants.
    fn rotate_keys(bugs: Bugs) -> Vec<&'static str> {
        violated_by(Component::References, |auditor| {
            let peer = NodeId(1);
            let capacity = 1;
            // All frames use the same connection.
            let generation = 0;
            let mut sender = CheckedSentReferences::new(capacity, auditor.clone());
            // The resolver is the engine's table at the receiver, which `model` checks.
            let mut resolver = Resolver::new(capacity, bugs);
            let mut model = ResolverModel::new(capacity, auditor);
            // Key 0 is last used at 26 s, so the receiver must keep it until 101 s. Key 1 may replace it only
            // at 102 s.
            for (seconds, key_number) in [(0, 0), (25, 0), (26, 0), (101, 1), (102, 1)] {
                let now = MonotonicNs(seconds * 1_000_000_000);
                let frame = sender.frame(&payload(key_number), now);
                let no_tag = || ();
                let resolution = resolver.on_arrival(peer, generation, &frame, now, no_tag);
                model.check(peer, generation, &frame, now, &resolution);
                resolution.answers.iter().for_each(|answer| sender.answered(answer, now));
            }
            // This checks that a disconnection leaves no table behind.
            model.disconnect_all(&mut resolver);
        })
    }

    #[test]
    fn an_early_eviction_is_a_violation() {
        assert!(rotate_keys(Bugs::NONE).is_empty());
        // With the bug, key 1 evicts key 0 at 101 s, while the receiver must still keep it.
        assert_eq!(rotate_keys(Bugs::NONE.with(Bug::ReferenceTableLru)), ["links/reference-tables"]);
    }

    #[test]
    fn a_receiver_may_evict_any_delegation_that_was_unused_for_75_seconds() {
        // The engine is told that key 1 is older than key 0, so key 2 evicts key 1. For the model, key 1 is newer.
        for (last_use_of_key_1, is_allowed) in [(24, true), (25, false)] {
            let violated = violated_by(Component::References, |auditor| {
                let peer = NodeId(1);
                let at = |seconds: u64| MonotonicNs(seconds * 1_000_000_000);
                let mut sender = SentReferences::new(3);
                let mut resolver = Resolver::new(2, Bugs::NONE);
                let mut model = ResolverModel::new(2, auditor);
                // The sender's clock stands still, so its last two frames are references.
                for (key_number, engine_s, model_s) in
                    [(0, 1, 1), (1, 0, last_use_of_key_1), (2, 100, 100), (1, 100, 100), (0, 100, 100)]
                {
                    let frame = sender.frame(&payload(key_number), at(0));
                    let resolution = resolver.on_arrival(peer, 0, &frame, at(engine_s), || ());
                    model.check(peer, 0, &frame, at(model_s), &resolution);
                    resolution.answers.iter().for_each(|answer| sender.answered(answer, at(0)));
                }
            });
            assert_eq!(violated.is_empty(), is_allowed, "{last_use_of_key_1}");
        }
    }
}
