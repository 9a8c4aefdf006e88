//! `streams/store-required`: a node refuses every call for lack of a store if and only if it has none.
//!
//! The calls are admissions and reservations. The plan lists the nodes that run without a store.

use super::prelude::*;

/// The engine's reason for refusing a call because it has no store.
const STORAGE_UNAVAILABLE: &str = "storage-unavailable";

#[derive(Default)]
pub struct StoreRequired;

impl Monitor for StoreRequired {
    reads!(Seen { Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let (node, is_refused) = match *event {
            Event::Seen(Observed::Answered { node, answer, .. }) => {
                (node, answer == Answer::Refused(STORAGE_UNAVAILABLE))
            }
            Event::Seen(Observed::ReserveAnswered { node, refusal, .. }) => {
                (node, refusal == Some(STORAGE_UNAVAILABLE))
            }
            _ => return,
        };
        let has_store = !now.plan.config.options.nodes_without_store.contains(&node);
        // An ordinary call to a node with a store tests nothing, so it does not count as a case.
        if is_refused || !has_store {
            findings.checked();
        }
        if is_refused && has_store {
            findings.violation(node, format!("{node} refused a call for lack of a store, but it has one"));
        } else if !is_refused && !has_store {
            findings
                .violation(node, format!("{node} has no store, but did not refuse a call for that reason"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{DIGEST_TAG, HONEST, Ledger, SENDER, transaction};

    #[test]
    fn only_a_node_without_a_store_refuses_for_that_reason() {
        let with_store = 2;
        let without_store = 3;
        let violations = |node, answer| {
            // Returns the number of violations if `node` gives `answer` to one ordinary transaction.
            let mut ledger = Ledger::configured(StoreRequired::ID, |config| {
                config.options.nodes_without_store = [NodeId(without_store)].into()
            });
            ledger.answered(node, &transaction(SENDER, node, 0, DIGEST_TAG), HONEST, answer);
            ledger.finish().len()
        };
        let refused = Answer::Refused(STORAGE_UNAVAILABLE);
        let admitted = Answer::Verdict(VerdictKind::First);
        assert_eq!([violations(without_store, refused), violations(with_store, admitted)], [0, 0]);
        assert_eq!([violations(without_store, admitted), violations(with_store, refused)], [1, 1]);
    }
}
