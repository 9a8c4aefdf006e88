//! `streams/one-digest`: a sender never signs two different transactions with the same stream and sequence,
//! even across restarts.

use super::excuses;
use super::prelude::*;

#[derive(Clone, Copy)]
struct Exposure {
    sequence: u64,
    digest: DigestKey,
    at: SimTime,
    reserved_in: Life,
}

/// Remembers the latest transaction that was exposed with each sequence.
#[derive(Default)]
pub struct OneDigest {
    /// Sorted by sequence. Sequences nearly always rise, so this grows at its end.
    exposed: DenseMap<StreamNumber, Vec<Exposure>>,
}

impl Monitor for OneDigest {
    reads!(Seen { Exposed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Observed::Exposed { node, transaction, .. }) = event else { return };
        let sequence = transaction.sequence.0;
        let digest = DigestKey::of(&transaction.digest);
        let new = Exposure { sequence, digest, at: now.at, reserved_in: now.signers.reserved_in };
        let exposed = self.exposed.at(now.numbers.stream());
        found.checked();
        if exposed.last().is_none_or(|highest| highest.sequence < sequence) {
            return exposed.push(new);
        }
        let old = match exposed.binary_search_by_key(&sequence, |exposure| exposure.sequence) {
            Ok(index) if exposed[index].digest == digest => return,
            Ok(index) => std::mem::replace(&mut exposed[index], new),
            Err(index) => return exposed.insert(index, new),
        };
        let (subject, excuse) =
            excuses::reused_sequence(transaction, old.reserved_in.min(new.reserved_in), now);
        // One incarnation of one node keeps its counter in memory, whatever happens to its disk.
        let is_one_counter = old.reserved_in == new.reserved_in && !now.signers.has_two(now.numbers.stream());
        let excuse = if is_one_counter { None } else { excuse };
        let name = now.names.transaction(transaction);
        let saw = format!("{node} signed two different transactions as {name} (t={}, t={})", old.at, new.at);
        found.broken_unless(excuse, *node, subject, saw);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{Ledger, transaction};

    #[test]
    fn two_digests_for_one_sequence_are_a_violation() {
        let mut ledger = Ledger::checking(OneDigest::ID, Ledger::plan());
        ledger.exposed(1, &transaction(1, 3, 41, 7));
        ledger.exposed(1, &transaction(1, 3, 41, 7));
        ledger.exposed(1, &transaction(1, 2, 41, 8));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::checking(OneDigest::ID, Ledger::plan());
        ledger.exposed(1, &transaction(1, 3, 41, 7));
        ledger.restarted(1);
        ledger.exposed(1, &transaction(1, 3, 41, 9));
        let saw = ledger.finish();
        assert_eq!(saw.len(), 1);
        assert!(
            saw[0].starts_with("node 1 signed two different transactions as n1->n3/application#41"),
            "{saw:?}"
        );
    }
}
