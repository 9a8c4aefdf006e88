//! `streams/link-local`: a connection's volatile window judges what that connection brought, and nothing else; and dispatches
//! a transaction at most once.
//!
//! The reference window of each connection begins empty with it. Whether a transaction is its business is seen from outside:
//! the plan declares the namespace, the origin is at the other end, and the connection stands.

use super::prelude::*;
use super::verdict::{Mismatch, Stream};

/// See the module.
#[derive(Default)]
pub struct LinkLocal {
    windows: FxHashMap<(RecordNumber, u32), Stream>,
    dispatched: FxHashSet<(TransactionNumber, u32)>,
}

impl Monitor for LinkLocal {
    reads!(Seen { Arrived Answered Dispatched });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Some(link) = now.link else { return };
        match event {
            Event::Seen(Seen::Arrived { life, transaction, passage, .. }) => {
                let window = self.windows.entry((now.record(), link));
                let window = window.or_insert_with(|| Stream::unwritten(*life));
                window.comes(transaction.sequence.0, DigestKey::word(&transaction.digest), *passage);
            }
            Event::Seen(Seen::Answered { node, transaction, passage, answer, .. }) => {
                let Some(window) = self.windows.get_mut(&(now.record(), link)) else { return };
                let (sequence, word) = (transaction.sequence.0, DigestKey::word(&transaction.digest));
                window.ended(sequence, word, Some(*passage), *answer);
                let Some(Mismatch { sequence, told, expected }) = window.judge(0, found) else { return };
                let (stream, told) = (now.names.stream(&transaction.stream), told.id());
                let expected = expected.as_ref().map_or("nothing", VerdictKind::id);
                let saw = format!(
                    "{node} judged {stream}#{sequence} as {told} on connection {link}, but earlier traffic on that connection makes it {expected}"
                );
                found.broken(*node, saw);
            }
            Event::Seen(Seen::Dispatched { node, transaction, .. })
                if !self.dispatched.insert((now.transaction(), link)) =>
            {
                let name = now.names.transaction(transaction);
                found.broken(*node, format!("{node} dispatched {name} twice on connection {link}"));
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

    /// What is seen where one transaction comes by these connections and is judged so each time.
    fn judged(passages: &[(Passage, u32, VerdictKind)]) -> Vec<String> {
        let mut ledger = Ledger::over(LinkLocal::ID, Ledger::plan());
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
    fn a_second_dispatch_on_one_connection_breaks_it() {
        assert_eq!(judged(&[(HONEST, 1, First), (COPY, 1, First)]).len(), 2, "the verdict and the dispatch");
    }

    #[test]
    fn what_keeps_its_durable_window_is_not_judged() {
        let mut ledger = Ledger::over(LinkLocal::ID, Ledger::plan());
        ledger.admitted(3, &transaction(1, 3, 41, 7), HONEST, First);
        ledger.admitted(3, &transaction(1, 3, 41, 7), COPY, First);
        assert_eq!(ledger.finish(), Vec::<String>::new());
    }
}
