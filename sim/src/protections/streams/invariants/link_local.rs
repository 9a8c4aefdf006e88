//! `streams/link-local`: a connection's in-memory window depends only on the traffic of that connection, and
//! dispatches each transaction at most once.
//!
//! Each connection starts with an empty reference window. The simulated world decides which transactions are
//! link-local, independently of the engine: the plan declares the namespace, the origin is the connection's
//! peer, and the connection is still open.

use super::prelude::*;
use super::verdict::{Mismatch, WindowModel};

/// Keeps a reference window for each stream of each connection.
#[derive(Default)]
pub struct LinkLocal {
    windows: FxHashMap<(RecordNumber, u32), WindowModel>,
    dispatched: FxHashSet<(TransactionNumber, u32)>,
}

impl Monitor for LinkLocal {
    reads!(Seen { Arrived Answered Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Some(link) = now.link else { return };
        match event {
            Event::Seen(Observed::Arrived { life, transaction, passage, .. }) => {
                let window = self.windows.entry((now.record(), link));
                let window = window.or_insert_with(|| WindowModel::in_memory(*life));
                window.push_in_memory(transaction.sequence.0, DigestKey::word(&transaction.digest), *passage);
            }
            Event::Seen(Observed::Answered { node, transaction, passage, answer, .. }) => {
                let Some(window) = self.windows.get_mut(&(now.record(), link)) else { return };
                let sequence = transaction.sequence.0;
                let word = DigestKey::word(&transaction.digest);
                window.record_answer(sequence, word, Some(*passage), *answer);
                let Some(Mismatch { sequence, actual, expected }) = window.judge(0, found) else { return };
                let stream = now.names.stream(&transaction.stream);
                let actual = actual.id();
                let expected = expected.as_ref().map_or("nothing", VerdictKind::id);
                let saw = format!(
                    "{node} judged {stream}#{sequence} as {actual} on connection {link}, but earlier traffic on that connection makes it {expected}"
                );
                found.violation(*node, saw);
            }
            Event::Seen(Observed::Dispatched { node, transaction, .. })
                if !self.dispatched.insert((now.transaction(), link)) =>
            {
                let name = now.names.transaction(transaction);
                found.violation(*node, format!("{node} dispatched {name} twice on connection {link}"));
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::event::transaction::Passage;
    use crate::protections::streams::invariants::fake::{COPY, HONEST, Ledger, transaction};
    use VerdictKind::{First, Replay};

    /// Delivers one transaction once per element, over the given connection and with the given verdict.
    /// Returns the violations.
    fn judged(passages: &[(Passage, u32, VerdictKind)]) -> Vec<String> {
        let mut ledger = Ledger::checking(LinkLocal::ID, Ledger::plan());
        for (passage, link, verdict) in passages {
            let passage = Passage { link: Some(*link), ..*passage };
            ledger.admitted(3, &transaction(1, 3, 41, 7), passage, *verdict);
            if verdict.dispatches() {
                ledger.dispatched(3, &transaction(1, 3, 41, 7));
            }
        }
        ledger.finish()
    }

    #[test]
    fn each_connection_has_a_window_of_its_own() {
        assert_eq!(judged(&[(HONEST, 1, First), (COPY, 1, Replay), (COPY, 2, First)]), Vec::<String>::new());
        let outlived = judged(&[(HONEST, 1, First), (COPY, 2, Replay)]);
        assert!(outlived[0].contains("as replay on connection 2"), "{outlived:?}");
    }

    #[test]
    fn a_second_dispatch_on_one_connection_is_a_violation() {
        assert_eq!(judged(&[(HONEST, 1, First), (COPY, 1, First)]).len(), 2, "the verdict and the dispatch");
    }

    #[test]
    fn traffic_of_durable_windows_is_ignored() {
        let mut ledger = Ledger::checking(LinkLocal::ID, Ledger::plan());
        ledger.admitted(3, &transaction(1, 3, 41, 7), HONEST, First);
        ledger.admitted(3, &transaction(1, 3, 41, 7), COPY, First);
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }
}
