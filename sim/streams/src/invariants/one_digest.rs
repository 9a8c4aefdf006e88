//! `streams/one-digest`: a sender never signs two different transactions with the same stream and sequence,
//! even across restarts.

use super::excuses;
use super::prelude::*;
use groundhog_core::ledger::paged_map::PagedMap;

#[derive(Clone, Copy)]
struct Exposure {
    digest_word: u64,
    at: SimTime,
    /// The boot that reserved its sequence.
    reserved_in: Life,
}

/// Remembers the latest transaction that was exposed with each sequence.
#[derive(Default)]
pub struct OneDigest {
    exposed: PagedMap<(StreamNumber, u64), Exposure>,
}

impl Monitor for OneDigest {
    reads!(Seen { Exposed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Exposed { node, transaction, .. }) = event else { return };
        let digest_word = DigestKey::word(&transaction.digest);
        // The shared model `signers` knows which boot reserved the current transaction's sequence.
        let new = Exposure { digest_word, at: now.at, reserved_in: now.signers.reserved_in };
        findings.checked();
        let latest = self.exposed.get_or_insert_with((now.numbers.stream(), transaction.sequence.0), || new);
        if latest.digest_word == digest_word {
            return;
        }
        let old = std::mem::replace(latest, new);
        // The sequence now has two digests.
        // The reuse is excused if a second node signs with the same account, or if a fault since the earlier
        // reservation has lost a lease that covered the sequence.
        let first_life = old.reserved_in.min(new.reserved_in);
        let (subject, excuse) = excuses::reused_sequence(transaction, first_life, now);
        // If one boot of one node reserved the sequence both times, its counter was in memory throughout. No
        // fault of its disk is an excuse then.
        let has_two_signers = now.signers.has_two_signers(now.numbers.stream());
        let is_one_counter = old.reserved_in == new.reserved_in && !has_two_signers;
        let excuse = if is_one_counter { None } else { excuse };
        let name = now.names.transaction(transaction);
        let description =
            format!("{node} signed two different transactions as {name} (t={}, t={})", old.at, new.at);
        findings.violation_unless_excused(excuse, *node, subject, description);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{Ledger, RECEIVER, SENDER, transaction};

    #[test]
    fn two_digests_for_one_sequence_are_a_violation() {
        let sequence = 41;
        // Transactions with different tags have different digests.
        let [first_tag, second_tag, third_tag] = [7, 8, 9];

        // Neither a repeat of one transaction nor the same sequence in another stream is a violation.
        let mut ledger = Ledger::checking(OneDigest::ID, Ledger::plan());
        ledger.exposed(SENDER, &transaction(SENDER, RECEIVER, sequence, first_tag));
        ledger.exposed(SENDER, &transaction(SENDER, RECEIVER, sequence, first_tag));
        ledger.exposed(SENDER, &transaction(SENDER, 2, sequence, second_tag));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(OneDigest::ID, Ledger::plan());
        ledger.exposed(SENDER, &transaction(SENDER, RECEIVER, sequence, first_tag));
        ledger.restarted(SENDER);
        ledger.exposed(SENDER, &transaction(SENDER, RECEIVER, sequence, third_tag));
        let descriptions = ledger.finish();
        assert_eq!(descriptions.len(), 1);
        assert!(
            descriptions[0].starts_with("node 1 signed two different transactions as n1->n3/application#41"),
            "{descriptions:?}"
        );
    }
}
