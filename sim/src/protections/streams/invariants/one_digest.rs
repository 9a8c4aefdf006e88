//! `streams/one-digest`: over all lives, one sequence of one stream is exposed with one transaction digest.

use super::prelude::*;

/// See the module.
#[derive(Default)]
pub struct OneDigest {
    /// Sorted by sequence. Sequences nearly always rise, so this grows at its end.
    exposed: Each<StreamNumber, Vec<(u64, DigestKey, SimTime)>>,
}

impl Monitor for OneDigest {
    reads!(Seen { Exposed });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Seen::Exposed { node, transaction, .. }) = event else { return };
        let (digest, at) = (DigestKey::of(&transaction.digest), now.at);
        let sequence = transaction.sequence.0;
        let exposed = self.exposed.at(now.numbers.stream());
        found.checked();
        if exposed.last().is_none_or(|(highest, ..)| *highest < sequence) {
            return exposed.push((sequence, digest, at));
        }
        let (_, first, before) = match exposed.binary_search_by_key(&sequence, |(sequence, ..)| *sequence) {
            Ok(index) => exposed[index],
            Err(index) => return exposed.insert(index, (sequence, digest, at)),
        };
        if first != digest {
            let name = now.names.transaction(transaction);
            let saw = format!("{node} signed two different transactions as {name} (t={before}, t={at})");
            found.broken(*node, saw);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{Ledger, transaction};

    #[test]
    fn a_sequence_of_one_digest_holds_and_of_two_breaks() {
        let mut ledger = Ledger::over(OneDigest::ID, Ledger::plan());
        ledger.exposed(1, &transaction(1, 3, 41, 7));
        ledger.exposed(1, &transaction(1, 3, 41, 7));
        ledger.exposed(1, &transaction(1, 2, 41, 8));
        assert_eq!(ledger.finish(), Vec::<String>::new());

        let mut ledger = Ledger::over(OneDigest::ID, Ledger::plan());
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
