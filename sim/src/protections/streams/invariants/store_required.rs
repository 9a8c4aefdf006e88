//! `streams/store-required`: a node refuses every call for lack of a store if and only if it has none.

use super::prelude::*;

const STORAGE_UNAVAILABLE: &str = "storage-unavailable";

#[derive(Default)]
pub struct StoreRequired;

impl Monitor for StoreRequired {
    reads!(Seen { Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let (node, is_refused) = match *event {
            Event::Seen(Observed::Answered { node, answer, .. }) => {
                (node, answer == Answer::Refused(STORAGE_UNAVAILABLE))
            }
            Event::Seen(Observed::ReserveAnswered { node, refusal, .. }) => {
                (node, refusal == Some(STORAGE_UNAVAILABLE))
            }
            _ => return,
        };
        let has_store = !now.plan.nodes_without_store.contains(&node);
        if is_refused || !has_store {
            found.checked();
        }
        if is_refused && has_store {
            found.violation(node, format!("{node} refused a call for lack of a store, but it has one"));
        } else if !is_refused && !has_store {
            found.violation(node, format!("{node} has no store, but did not refuse a call for that reason"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::{HONEST, Ledger, transaction};

    #[test]
    fn only_a_node_without_a_store_refuses_for_that_reason() {
        let violations = |node, answer| {
            let mut plan = Ledger::plan();
            plan.config = plan.config.with_options(&serde_json::json!({ "nodes_without_store": [3] }));
            let mut ledger = Ledger::checking(StoreRequired::ID, plan);
            ledger.answered(node, &transaction(1, node, 0, 1), HONEST, answer);
            ledger.finish().len()
        };
        let refused = Answer::Refused(STORAGE_UNAVAILABLE);
        let admitted = Answer::Verdict(VerdictKind::First);
        assert_eq!([violations(3, refused), violations(2, admitted)], [0, 0]);
        assert_eq!([violations(3, admitted), violations(2, refused)], [1, 1]);
    }
}
