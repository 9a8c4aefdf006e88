//! `streams/link-local`: a connection's in-memory window depends only on the traffic of that connection, and
//! dispatches each transaction at most once.
//!
//! Each connection starts with an empty reference window. The simulated world decides which transactions are
//! link-local, independently of the engine: the plan declares the namespace, the origin is the connection's
//! peer, and the connection is still open.

use super::prelude::*;
use super::verdict::{Mismatch, WindowModel};

/// Distinguishes the successive connections from one origin.
type ConnectionNumber = u32;

/// Keeps a reference window for each stream of each connection.
#[derive(Default)]
pub struct LinkLocal {
    windows: FxHashMap<(RecordNumber, ConnectionNumber), WindowModel>,
    dispatched: FxHashSet<(TransactionNumber, ConnectionNumber)>,
}

impl Monitor for LinkLocal {
    reads!(Seen { Arrived Answered Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Some(connection) = now.link else { return };
        match event {
            Event::Seen(Observed::Arrived { life, transaction, passage, .. }) => {
                let window = self.windows.entry((now.record(), connection));
                let window = window.or_insert_with(|| WindowModel::in_memory(*life));
                window.push_in_memory(transaction.sequence.0, DigestKey::word(&transaction.digest), *passage);
            }
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. }) => {
                let Some(window) = self.windows.get_mut(&(now.record(), connection)) else { return };
                let sequence = transaction.sequence.0;
                let digest_word = DigestKey::word(&transaction.digest);
                window.record_answer(sequence, digest_word, Some(*passage), *answer);
                // The window checks answers in order of arrival, so a mismatch can concern another sequence.
                // It is given no disk errors, because they do not affect a window in memory.
                let mismatch = window.check_answers(0, findings);
                let Some(Mismatch { sequence, actual, expected }) = mismatch else { return };
                let stream = now.names.stream(&transaction.stream);
                let actual = actual.id();
                let expected = expected.as_ref().map_or("nothing", VerdictKind::id);
                let description = format!(
                    "{node} judged {stream}#{sequence} as {actual} on connection {connection}, but earlier traffic on that connection makes it {expected}"
                );
                findings.violation(*node, description);
            }
            Event::Seen(Observed::Dispatched { node, transaction, .. })
                if !self.dispatched.insert((now.transaction(), connection)) =>
            {
                let name = now.names.transaction(transaction);
                findings.did_wrong(*node, format!("dispatched {name} twice on connection {connection}"));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::*;
    use VerdictKind::{First, Replay};

    /// Delivers one transaction once per element, over the connection with the given number and with the
    /// given verdict. Returns the violations. A `Passage` is `HONEST` for the original copy, or
    /// `RETRANSMITTED`.
    fn violations(passages: &[(Passage, u32, VerdictKind)]) -> Vec<String> {
        let mut ledger = Ledger::checking(LinkLocal::ID, Ledger::plan());
        for (passage, link, verdict) in passages {
            let passage = Passage { link: Some(*link), ..*passage };
            ledger.arrived_and_judged(RECEIVER, &sample_transaction(), passage, *verdict);
            if verdict.dispatches() {
                ledger.dispatched(RECEIVER, &sample_transaction());
            }
        }
        ledger.finish()
    }

    #[test]
    fn each_connection_has_a_window_of_its_own() {
        assert_eq!(
            violations(&[(HONEST, 1, First), (RETRANSMITTED, 1, Replay), (RETRANSMITTED, 2, First)]),
            Vec::<String>::new()
        );
        // A replay verdict on a new connection shows that the window has outlived the old one.
        let outlived = violations(&[(HONEST, 1, First), (RETRANSMITTED, 2, Replay)]);
        assert!(outlived[0].contains("as replay on connection 2"), "{outlived:?}");
    }

    #[test]
    fn a_second_dispatch_on_one_connection_is_a_violation() {
        assert_eq!(
            violations(&[(HONEST, 1, First), (RETRANSMITTED, 1, First)]).len(),
            2,
            "the verdict and the dispatch"
        );
    }

    #[test]
    fn traffic_of_durable_windows_is_ignored() {
        // Neither passage names a connection, so the second `First` is not this invariant's concern.
        let mut ledger = Ledger::checking(LinkLocal::ID, Ledger::plan());
        ledger.arrived_and_judged(RECEIVER, &sample_transaction(), HONEST, First);
        ledger.arrived_and_judged(RECEIVER, &sample_transaction(), RETRANSMITTED, First);
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }
}
